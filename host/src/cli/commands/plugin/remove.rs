//! `arcus plugin remove`: removes a plugin's pin and approvals.

use arcus_engine::{Admission, Error, Kind};
use arcus_plugin::digest;

use super::add::put_signature;
use super::not_third_party;
use crate::cli::Context;
use crate::cli::folder::Folder;
use crate::cli::session::approvals;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Removes the pin, the approvals, and the component that `add` copied.
pub fn run(context: &Context, name: &str) -> Result<(), Error> {
    let folder = Folder::open(&context.global.file)?;
    let cluster = folder.cluster()?;
    let mut admission = Admission::open(&folder.dir, approvals(context, &folder, &cluster)?)?;
    let Some(pin) = admission.lock.pins.get(name).cloned() else {
        return Err(not_third_party(name));
    };
    if let Some(used) = cluster.uses().find(|used| used.plugin == name) {
        return Err(Error::new(
            Kind::Input,
            "plugin.in-use",
            format!("the cluster file uses {name}"),
        )
        .help(format!(
            "choose another plugin first: `{}: {{ use: … }}`",
            used.concern
        )));
    }
    admission.lock.pins.remove(name);
    admission.lock.write(&folder.dir)?;
    if let Some(approvals) = &admission.approvals {
        approvals.forget(&cluster.id.to_string(), name)?;
    }
    // Delete only the copy that `add` made. The operator may have replaced it, or named another file.
    let usual = Admission::usual(name);
    if !cluster.plugins.contains_key(name)
        && folder
            .dir
            .read(&usual)
            .is_ok_and(|current| digest(&current) == pin.digest)
    {
        folder.dir.remove_file(&usual).map_err(|error| {
            Error::new(
                Kind::Input,
                "plugin.not-removed",
                format!("cannot delete {usual}: {error}"),
            )
            .help("delete it by hand")
        })?;
        put_signature(&folder, &usual, None)?;
    }
    context.console.data(safe!(
        "removed the pin and the approvals of {} {}",
        Untrusted::word(name),
        Untrusted::word(&pin.version)
    ));
    context.console.report("removed", &name);
    Ok(())
}
