//! `arcus plugin list`: lists the built-in plugins and those of the cluster.

use std::collections::BTreeSet;

use arcus_cluster::Cluster;
use arcus_embedded::embedded;
use arcus_engine::{Admission, Error};
use arcus_plugin::{Inspection, Refusal};

use super::{EMBEDDED, json, read, read_component};
use crate::cli::folder::Folder;
use crate::cli::output::table::table;
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::session::approvals;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, tell};
use crate::safe;

/// Lists the built-in plugins. With a cluster file, also the plugins that it names or that arcus.lock pins.
pub fn run(context: &Context) -> Result<(), Error> {
    let console = &context.console;
    let paint = console.terminal().out;
    let (mut rows, mut report) = (vec![], vec![]);
    for plugin in embedded() {
        match read(plugin.name, plugin.bytes) {
            Ok(inspection) => {
                rows.push(row(&inspection, EMBEDDED, "built-in", paint));
                report.push(json(&inspection, EMBEDDED));
            }
            Err(error) => tell(console, &error),
        }
    }
    if embedded().is_empty() {
        console.say(
            console
                .terminal()
                .err
                .yellow("this binary was built without plugins; run `cargo xtask build`"),
        );
    }
    if let Ok(folder) = Folder::open(&context.global.file)
        && folder.dir.exists(&folder.name)
    {
        match folder.cluster() {
            Ok(cluster) => {
                third_party(context, &folder, &cluster, &mut rows, &mut report)?;
            }
            Err(_) => console
                .note("the cluster file is invalid (`arcus validate`); its plugins are not listed"),
        }
    }
    console.report("plugins", &report);
    if !rows.is_empty() {
        console.data(table(&rows));
    }
    Ok(())
}

/// Adds the plugins that the cluster file names or that arcus.lock pins.
fn third_party(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    rows: &mut Vec<Vec<Safe>>,
    report: &mut Vec<serde_json::Value>,
) -> Result<(), Error> {
    let paint = context.console.terminal().out;
    let admission = Admission::open(&folder.dir, approvals(context, folder, cluster)?)?;
    let pins = &admission.lock.pins;
    let names: BTreeSet<&String> = cluster.plugins.keys().chain(pins.keys()).collect();
    for name in names {
        let Some(path) = admission.path(cluster, name) else {
            continue;
        };
        let bytes = read_component(folder, name, &path);
        let inspection = match bytes.and_then(|bytes| read(&path, &bytes)) {
            Ok(inspection) => inspection,
            Err(error) => {
                tell(&context.console, &error);
                continue;
            }
        };
        let admitted = admission.admit(cluster, &inspection);
        let approval = admitted.as_ref().ok();
        let signed_by = approval.and_then(|approval| approval.signed_by.clone());
        let state = admitted.as_ref().err().map_or("approved", state);
        let signed = signed_by.as_ref().map_or("unsigned", |_| "signed");
        let shown_state = safe!("{}, {}", state, signed);
        let shown_state = if admitted.is_ok() {
            paint.green(shown_state)
        } else {
            paint.yellow(shown_state)
        };
        rows.push(shown(&inspection, &path, shown_state, paint));
        let mut one = json(&inspection, &path);
        one["state"] = state.into();
        one["source"] = pins.get(name).map(|pin| pin.source.clone()).into();
        one["approved_by"] = approval.map(|approval| approval.by.clone()).into();
        one["signed_by"] = signed_by.into();
        report.push(one);
    }
    Ok(())
}

fn state(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::NotPinned => "not pinned",
        Refusal::OtherThanPinned(_) => "changed",
        Refusal::LockEdited(_) => "arcus.lock was edited",
        Refusal::NotApproved(_) => "not approved",
        Refusal::Unknown(_) => "unknown",
    }
}

fn row(inspection: &Inspection, origin: &str, state: &'static str, paint: Paint) -> Vec<Safe> {
    shown(inspection, origin, safe!("{}", state), paint)
}

fn shown(inspection: &Inspection, origin: &str, state: Safe, paint: Paint) -> Vec<Safe> {
    let manifest = &inspection.manifest;
    vec![
        paint.bold(Untrusted::word(&manifest.name)),
        Safe::of(&Untrusted::word(&manifest.version)),
        Safe::of(&Untrusted::capped(&inspection.digest, 12)),
        Safe::of(&Untrusted::word(origin)),
        state,
        Safe::of(&Untrusted::line(&manifest.summary)),
    ]
}
