//! `arcus adopt`: writes a cluster file that describes a running cluster.

use arcus_adopt::{self as adopt, Machine, RunningCluster, Wishes};
use arcus_cluster::{Cluster, File, Member, Ssh};
use arcus_contract::types::Node;
use arcus_engine::{Error, Kind, endpoint};
use uuid::Uuid;

use crate::cli::args::{Adopt, Trust};
use crate::cli::commands::init::folder_name;
use crate::cli::commands::trust::accept_keys;
use crate::cli::folder::Folder;
use crate::cli::output::adopted;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, prompts, ssh, write};
use crate::safe;

/// Asks a control plane about its cluster, and the operator about the rest. Changes nothing on the nodes.
pub async fn run(context: &Context, args: &Adopt) -> Result<(), Error> {
    let (machines, unusable) = adopt::machines(&args.source)?;
    let path = args.out.as_ref().unwrap_or(&context.global.file);
    let folder = Folder::open(path)?;
    let shown = path.display().to_string();
    may_write(context, &folder, &shown)?;
    let (asked, mut running) = ask(context, args, &folder, &machines).await?;
    running.left_out.extend(unusable);
    let strangers = running.strangers(asked, &machines);
    running.left_out.extend(strangers);
    let wishes = wishes(context, &running);
    let name = folder_name(&folder.path);
    let id = running.id.unwrap_or_else(Uuid::new_v4);
    let text = running.file(&name, id, asked, &machines, &wishes);
    // A mistake here would come from an answer of the node that nobody expected.
    File::parse(&folder.name, &text)
        .and_then(|file| file.cluster())
        .map_err(Error::file)?;
    write::replace(path, 0o644, text.as_bytes()).map_err(|error| {
        let message = format!("cannot write {shown}: {error}");
        Error::new(Kind::Input, "adopt.unwritable", message)
            .help("choose a file in a writable folder: --out FILE")
    })?;
    let missing = running.missing();
    let console = &context.console;
    console
        .report_all(&serde_json::json!({ "file": shown, "running": running, "missing": missing }));
    console.data(adopted::missing(&missing, context.out()));
    for setting in &running.left_out {
        console.note(safe!("left out of the file: {}", Untrusted::line(setting)));
    }
    console.note(safe!(
        "{} written; nothing has changed on the nodes. Next:",
        Untrusted::line(&shown)
    ));
    console.note("  arcus trust                  accept the host keys of all nodes");
    console.note("  arcus plan                   show what apply would change");
    console.note("  arcus apply --only gateway   change one section of the file");
    Ok(())
}

/// Asks before a file is replaced.
fn may_write(context: &Context, folder: &Folder, shown: &str) -> Result<(), Error> {
    if !folder.dir.exists(&folder.name) {
        return Ok(());
    }
    if !context.console.terminal().person {
        let message = format!("{shown} already exists");
        return Err(Error::new(Kind::Input, "adopt.exists", message)
            .help("to write another file: --out FILE"));
    }
    let question = safe!(
        "{} already exists. Replace it? [y/N]",
        Untrusted::line(shown)
    );
    prompts::yes(&context.console, question, "--out FILE")
}

/// The first control plane that answers, and what it says.
async fn ask<'a>(
    context: &Context,
    args: &Adopt,
    folder: &Folder,
    machines: &'a [Machine],
) -> Result<(&'a Machine, RunningCluster), Error> {
    let mut unreachable = Error::many(Kind::Unreachable, vec![]);
    for machine in machines.iter().filter(|machine| machine.is_control_plane) {
        match ask_one(context, args, folder, machine).await {
            Ok(running) => return Ok((machine, running)),
            Err(error) if error.kind == Kind::Unreachable => {
                unreachable.troubles.extend(error.troubles);
            }
            Err(error) => return Err(error),
        }
    }
    Err(unreachable)
}

async fn ask_one(
    context: &Context,
    args: &Adopt,
    folder: &Folder,
    machine: &Machine,
) -> Result<RunningCluster, Error> {
    let member = Member {
        node: Node {
            name: machine.name.clone(),
            address: machine.address.clone(),
            roles: vec![],
            labels: vec![],
        },
        ssh: Ssh {
            address: machine.address.clone(),
            port: machine.port,
            user: machine.user.clone(),
            bastion: None,
        },
        pointer: String::new(),
    };
    let cluster = Cluster {
        // The operator types this name to accept a host key.
        name: folder_name(&folder.path),
        nodes: vec![member],
        ..Cluster::default()
    };
    let trust = Trust {
        accept: args.accept.clone(),
        ..Trust::default()
    };
    accept_keys(context, folder, &cluster, &trust)
        .await
        .map_err(|error| explain(error, machine))?;
    let settings = ssh::settings(context, &cluster).await?;
    let console = context.console.clone();
    let notes = std::sync::Arc::new(move |text: String| {
        console.note(safe!("{}", Untrusted::line(&text)));
    });
    let (transport, _) = ssh::transport(context, folder, &cluster, &settings, notes).await?;
    let endpoint = endpoint(&cluster.nodes[0], &settings);
    adopt::read(&transport, &endpoint, &roles()).await
}

/// The roles that the plugin for a running Rainbond declares. None in a build without plugins.
fn roles() -> adopt::Roles {
    let plugin = arcus_embedded::embedded()
        .iter()
        .find(|plugin| plugin.name == adopt::PLUGIN);
    let inspection = plugin.and_then(|plugin| arcus_component::inspect(plugin.bytes).ok());
    inspection
        .map(|found| found.manifest.roles.clone())
        .unwrap_or_default()
}

/// `arcus trust` has more options for host keys than this command.
fn explain(mut error: Error, machine: &Machine) -> Error {
    for trouble in &mut error.troubles {
        if trouble.code == "trust.unconfirmed" {
            trouble.help = Some(format!(
                "log in once with `ssh {}`, and compare the key; or add --accept host-keys, if you trust the network",
                machine.address
            ));
        }
    }
    error
}

/// Asks for what no node knows. Without a terminal, the file has comments to fill in.
fn wishes(context: &Context, running: &RunningCluster) -> Wishes {
    let console = &context.console;
    let ask = |question, is_valid: fn(&str) -> bool, hint: &'static str| {
        loop {
            let answer = console.ask(question)?;
            if answer.is_empty() {
                return None;
            }
            if is_valid(&answer) {
                return Some(answer);
            }
            console.say(hint);
        }
    };
    let mut wishes = Wishes::default();
    if running.virtual_address.is_none() {
        wishes.virtual_address = ask(
            "Unused address for applications and the API, such as 10.0.0.100/24 (Enter: later):",
            adopt::is_virtual_address,
            "write an address with the prefix length of its network, such as 10.0.0.100/24",
        );
    }
    if running.storage.is_none() && running.nodes.len() > 1 {
        wishes.brick = ask(
            "Folder for replicated storage, on a disk of its own on each node, such as /data/brick (Enter: later):",
            adopt::is_folder,
            "write an absolute path, such as /data/brick",
        );
    }
    wishes
}
