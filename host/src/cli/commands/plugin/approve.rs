//! `arcus plugin approve`: records that the operator approves a plugin's permissions for one cluster.

use arcus_cluster::Cluster;
use arcus_engine::{Admission, Error, Kind, now, refused};
use arcus_plugin::{Approval, Inspection, Pin, Refusal, Signer, statement_place, statement_text};

use super::{add, not_third_party, read, read_component, signed, third_party_path};
use crate::cli::Context;
use crate::cli::folder::Folder;
use crate::cli::output::permissions;
use crate::cli::session::approvals;
use crate::cli::untrusted::Untrusted;
use crate::safe;

#[derive(Clone, Copy)]
struct Candidate<'a> {
    inspection: &'a Inspection,
    /// Path of its component, from the folder of the cluster file.
    origin: &'a str,
}

/// Shows the plugin's permissions, asks, and records the approval. `draft`: writes an unsigned approval instead.
pub fn run(context: &Context, name: &str, digest: Option<&str>, draft: bool) -> Result<(), Error> {
    let folder = Folder::open(&context.global.file)?;
    let cluster = folder.cluster()?;
    let mut admission = Admission::open(&folder.dir, approvals(context, &folder, &cluster)?)?;
    let path = third_party_path(&admission, &cluster, name).ok_or_else(|| not_third_party(name))?;
    let inspection = inspect(&folder, name, &path)?;
    let candidate = Candidate {
        inspection: &inspection,
        origin: &path,
    };
    let console = &context.console;
    let refusal = match admission.admit(&cluster, &inspection) {
        Ok(_) if draft => None,
        // Approved before it was signed: approve it again, so that the approval contains the signer.
        Ok(approval)
            if approval.signed_by.is_none()
                && (digest.is_some() || console.terminal().person)
                && check_component(context, &folder, &admission, candidate)?.is_some() =>
        {
            Some(Refusal::NotApproved(None))
        }
        Ok(_) => {
            console.data(safe!(
                "{} {} is already approved",
                Untrusted::word(name),
                Untrusted::word(&inspection.manifest.version)
            ));
            return Ok(());
        }
        Err(Refusal::NotPinned) => {
            admission.lock.pins.insert(
                name.to_owned(),
                Pin::of(
                    &inspection,
                    &format!("./{}", path.trim_start_matches("./")),
                    None,
                ),
            );
            // The pin exists only in memory until the plugin is approved.
            match admission.admit(&cluster, &inspection) {
                Ok(_) => None,
                Err(refusal @ Refusal::NotApproved(_)) => Some(refusal),
                Err(other) => return Err(refused(&inspection, &other)),
            }
        }
        Err(refusal @ Refusal::NotApproved(_)) => Some(refusal),
        Err(other) => return Err(refused(&inspection, &other)),
    };
    if draft {
        return write_draft(context, &folder, &cluster, &admission, candidate);
    }
    if let Some(refusal) = refusal {
        decide(
            context, &folder, &cluster, &admission, candidate, &refusal, digest,
        )?;
    }
    admission.lock.write(&folder.dir)?;
    console.report("approved", &serde_json::json!({ "plugin": name, "version": inspection.manifest.version, "digest": inspection.digest }));
    console.data(safe!(
        "{} {} is approved for the cluster {}",
        Untrusted::word(name),
        Untrusted::word(&inspection.manifest.version),
        Untrusted::word(&cluster.name)
    ));
    match add::example(&inspection.manifest)
        .filter(|_| !cluster.uses().any(|used| used.plugin == name))
    {
        Some(line) => console.data(safe!(
            "to use it, add to the cluster file: `{}`",
            Untrusted::line(&line)
        )),
        None => console.data(safe!("next: arcus validate, arcus plan")),
    }
    Ok(())
}

/// Asks for approval of the plugins that the cluster uses and the operator has not approved.
/// Without a terminal it does nothing; the command then fails when it loads the plugin.
pub fn ask(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    admission: &Admission,
) -> Result<(), Error> {
    if !context.console.terminal().person {
        return Ok(());
    }
    for used in cluster.uses() {
        let Some(path) = third_party_path(admission, cluster, &used.plugin) else {
            continue;
        };
        // Other problems are reported when the plugin is loaded.
        let Ok(inspection) = inspect(folder, &used.plugin, &path) else {
            continue;
        };
        if let Err(refusal @ Refusal::NotApproved(_)) = admission.admit(cluster, &inspection) {
            decide(
                context,
                folder,
                cluster,
                admission,
                Candidate {
                    inspection: &inspection,
                    origin: &path,
                },
                &refusal,
                None,
            )?;
        }
    }
    Ok(())
}

/// Shows the permissions, asks, and records the approval. A `digest` replaces the prompt.
fn decide(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    admission: &Admission,
    Candidate { inspection, origin }: Candidate,
    refusal: &Refusal,
    digest: Option<&str>,
) -> Result<(), Error> {
    let console = &context.console;
    let paint = console.terminal().err;
    let name = &inspection.manifest.name;
    if let Some(given) = digest
        && given != inspection.digest
    {
        return Err(Error::new(
            Kind::Denied,
            "plugin.other-digest",
            format!("the digest of {name} is {}, not {given}", inspection.digest),
        )
        .help("the component has changed since you read its digest"));
    }
    let signer = check_component(context, folder, admission, Candidate { inspection, origin })?;
    console.say(permissions::plugin(inspection, origin, paint));
    if let Some(signer) = &signer {
        console.say(safe!(
            "It is signed by {}, a key of your policy.",
            Untrusted::word(&signer.name)
        ));
    }
    if let Refusal::NotApproved(Some(before)) = refusal {
        console.say(permissions::difference(before, inspection, paint));
    }
    let statement = statement_place(name);
    if matches!(refusal, Refusal::NotApproved(_))
        && folder.dir.exists(signed::file_name(&statement))
    {
        console.say(safe!("{} is ignored: its key is not an approver in your policy, or it is for another component or cluster.", Untrusted::line(&statement)));
    }
    if digest.is_none() {
        if !console.terminal().person {
            return Err(refused(inspection, refusal).help(format!(
                "approve it at a terminal: arcus plugin approve {name}; or, after you have checked it: arcus plugin approve {name} --digest {}",
                inspection.digest
            )));
        }
        let question = safe!(
            "To approve these permissions on the nodes of {}, type the name of the plugin ({}):",
            Untrusted::word(&cluster.name),
            Untrusted::word(name)
        );
        if !console.ask_word(question, name) {
            return Err(refused(inspection, refusal));
        }
    }
    let Some(approvals) = &admission.approvals else {
        return Err(Error::new(
            Kind::Input,
            "approvals.nowhere",
            "no folder for approvals: neither XDG_STATE_HOME nor HOME is set",
        )
        .help("set XDG_STATE_HOME to a folder of your own"));
    };
    approvals.keep(&approval(context, cluster, inspection, signer))?;
    Ok(())
}

/// Checks that the component did not change since it was inspected, and has the signature that the lock file requires.
/// Returns the signer.
fn check_component(
    context: &Context,
    folder: &Folder,
    admission: &Admission,
    Candidate { inspection, origin }: Candidate,
) -> Result<Option<Signer>, Error> {
    let name = &inspection.manifest.name;
    let bytes = read_component(folder, name, origin)?;
    if arcus_plugin::digest(&bytes) != inspection.digest {
        return Err(Error::new(
            Kind::Denied,
            "plugin.changed-meanwhile",
            format!("{origin} changed while it was read"),
        )
        .help("check which program writes it"));
    }
    let signature = signed::read(folder.dir.open(signed::file_name(origin)))?;
    let signer = signed::signer(context, name, &bytes, signature.as_deref())?;
    // Somebody may have deleted the signature that the lock file requires.
    if let Some(key) = admission
        .lock
        .pins
        .get(name)
        .and_then(|pin| pin.key.as_deref())
        && signer.as_ref().is_none_or(|signer| signer.key != key)
    {
        return Err(Error::new(Kind::Denied, "plugin.signature-missing", format!("arcus.lock requires a signature for {name}, but no key of your policy signed it"))
            .help(format!("add the author's key to your policy and write the signature to {}; or `arcus plugin update {name} --accept other-key`", signed::file_name(origin))));
    }
    Ok(signer)
}

fn write_draft(
    context: &Context,
    folder: &Folder,
    cluster: &Cluster,
    admission: &Admission,
    Candidate { inspection, origin }: Candidate,
) -> Result<(), Error> {
    let name = &inspection.manifest.name;
    let signer = check_component(context, folder, admission, Candidate { inspection, origin })?;
    let console = &context.console;
    console.say(permissions::plugin(
        inspection,
        origin,
        console.terminal().err,
    ));
    let approval = approval(context, cluster, inspection, signer);
    let place = statement_place(name);
    // Never replace a file that this version cannot read.
    if let Ok(text) = folder.dir.read(&place) {
        arcus_plugin::parse_statement(&place, &text).map_err(|error| {
            Error::one(Kind::Input, arcus_engine::ErrorDetail::of_error(&error))
        })?;
    }
    add::put(folder, &place, statement_text(&approval).as_bytes())?;
    admission.lock.write(&folder.dir)?;
    console.report("statement", &place);
    console.data(safe!(
        "{} contains these permissions. An approver signs it:\n  minisign -Sm {}",
        Untrusted::line(&place),
        Untrusted::line(&place)
    ));
    console.data(safe!(
        "It is valid for operators whose policy has that key in [approvers]."
    ));
    Ok(())
}

/// The approval that this operator gives now.
fn approval(
    context: &Context,
    cluster: &Cluster,
    inspection: &Inspection,
    signer: Option<Signer>,
) -> Approval {
    let by = context.environment.operator();
    Approval {
        signed_by: signer.map(|signer| signer.name),
        ..Approval::of(inspection, &cluster.id.to_string(), &by, &now())
    }
}

/// Inspects the component at a path in the cluster's folder. Fails if it is another plugin.
fn inspect(folder: &Folder, name: &str, path: &str) -> Result<Inspection, Error> {
    let inspection = read(path, &read_component(folder, name, path)?)?;
    if inspection.manifest.name == name {
        return Ok(inspection);
    }
    Err(Error::new(
        Kind::Input,
        "plugin.other-name",
        format!(
            "{path} is the plugin `{}`, not `{name}`",
            inspection.manifest.name
        ),
    )
    .help("use the plugin's own name in the cluster file"))
}
