//! `arcus plugin update`: replaces a pinned plugin. An older version or another source needs `--accept`.

use arcus_engine::{Admission, Error, Kind};
use arcus_plugin::{Inspection, Pin, beyond};

use super::add::{put, put_signature, version};
use super::source::Component;
use super::{not_third_party, read, signed, source};
use crate::cli::args::PluginUpdate;
use crate::cli::folder::Folder;
use crate::cli::output::permissions;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, prompts};
use crate::safe;

const RISKS: [&str; 3] = ["lower-version", "other-source", "other-key"];

/// Loads the new component, compares it with the pinned one, copies it and pins it.
pub fn run(context: &Context, args: &PluginUpdate) -> Result<(), Error> {
    let help = format!("risks: {}", RISKS.join(", "));
    prompts::check_accepted(&args.accept, |word| RISKS.contains(&word), &help)?;
    let folder = Folder::open(&context.global.file)?;
    let cluster = folder.cluster()?;
    let mut admission = Admission::open(&folder.dir, None)?;
    let name = &args.plugin;
    let (Some(before), Some(path)) = (
        admission.lock.pins.get(name).cloned(),
        admission.path(&cluster, name),
    ) else {
        return Err(not_third_party(name));
    };
    let given = match &args.source {
        Some(given) => given.clone(),
        None => source::from_lock(&folder, name, &before.source)?,
    };
    let (
        Component {
            bytes,
            signature,
            source,
            ..
        },
        inspection,
    ) = find(name, source::load(context, Some(&folder), &given)?)?;
    let signer = signed::signer(context, name, &bytes, signature.as_deref())?;
    let now = Pin::of(&inspection, &source, signer.map(|signer| signer.key));
    check_risks(
        &folder,
        &args.accept,
        name,
        &before,
        &now,
        &version(&inspection)?,
    )?;
    let console = &context.console;
    if now == before && folder.dir.read(&path).is_ok_and(|current| current == bytes) {
        console.data(safe!(
            "{} {} is already pinned",
            Untrusted::word(name),
            Untrusted::word(&before.version)
        ));
        return Ok(());
    }
    put(&folder, &path, &bytes)?;
    put_signature(&folder, &path, signature.as_deref())?;
    admission.lock.pins.insert(name.clone(), now.clone());
    admission.lock.write(&folder.dir)?;
    console.report_all(&super::json(&inspection, &path));
    console.report("beyond", &beyond(&before.permissions, &now.permissions));
    show(context, &inspection, &before, &now);
    Ok(())
}

/// Fails if the new component differs from the pinned one in a way that the operator must accept.
fn check_risks(
    folder: &Folder,
    accept: &[String],
    name: &str,
    before: &Pin,
    now: &Pin,
    offered: &semver::Version,
) -> Result<(), Error> {
    let risk = |risk: &str, message: String| -> Result<(), Error> {
        if accept.iter().any(|word| word == risk) {
            return Ok(());
        }
        Err(Error::new(Kind::Denied, &format!("plugin.{risk}"), message)
            .help(format!("to accept it: --accept {risk}")))
    };
    // The name of a release's file has its version. The author's key says more than that name.
    let has_same_author = before.key.is_some() && now.key == before.key;
    // Earlier releases pinned a relative path as an absolute one.
    let file = |pin: &Pin| folder.path.join(&pin.source).canonicalize().ok();
    let is_same_file = file(now).is_some() && file(now) == file(before);
    if now.source != before.source && !is_same_file && !has_same_author {
        risk(
            "other-source",
            format!(
                "{name} is pinned from {}, but this one comes from {}",
                before.source, now.source
            ),
        )?;
    }
    if before.key.is_some() && now.key != before.key {
        let by = if now.key.is_some() {
            "the new one is signed by another key"
        } else {
            "the new one is not signed by a key of your policy"
        };
        risk(
            "other-key",
            format!("{name} is pinned with a signature, but {by}"),
        )?;
    }
    // An invalid pinned version cannot be compared, so the new one may be lower.
    let pinned = semver::Version::parse(&before.version).ok();
    if pinned.as_ref().is_none_or(|pinned| *offered < *pinned) {
        risk(
            "lower-version",
            format!(
                "{name} is pinned at {}, but this one is {offered}",
                before.version
            ),
        )?;
    }
    Ok(())
}

fn show(context: &Context, inspection: &Inspection, before: &Pin, now: &Pin) {
    let (console, name) = (&context.console, &inspection.manifest.name);
    if now.digest == before.digest {
        console.data(safe!(
            "{} {} is the same component, now pinned from {}; its approval remains valid",
            Untrusted::word(name),
            Untrusted::word(&now.version),
            Untrusted::line(&now.source)
        ));
        if now.key.is_some() && before.key.is_none() {
            console.data(safe!(
                "it is now signed; to record the signature: arcus plugin approve {}",
                Untrusted::word(name)
            ));
        }
        return;
    }
    console.data(safe!(
        "{}: updated from {} to {}",
        Untrusted::word(name),
        Untrusted::word(&before.version),
        Untrusted::word(&now.version)
    ));
    if now.version == before.version {
        console.say(
            console
                .terminal()
                .err
                .yellow("the version is the same, but the component is different"),
        );
    }
    console.data(permissions::change(
        &before.version,
        &before.permissions,
        inspection,
        console.terminal().out,
    ));
    console.data(safe!(
        "now approve it again: arcus plugin approve {}",
        Untrusted::word(name)
    ));
}

fn find(name: &str, all: Vec<Component>) -> Result<(Component, Inspection), Error> {
    let mut others = Vec::new();
    for component in all {
        let inspection = read(&component.shown, &component.bytes)?;
        if inspection.manifest.name == name {
            return Ok((component, inspection));
        }
        others.push(format!(
            "{} is the plugin `{}`",
            component.shown, inspection.manifest.name
        ));
    }
    Err(Error::new(
        Kind::Input,
        "plugin.other-name",
        format!("{}, not `{name}`", others.join(", ")),
    )
    .help("`arcus plugin add` adds another plugin"))
}
