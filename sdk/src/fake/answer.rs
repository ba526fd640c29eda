//! Answers probes from the state of the fake cluster.

use super::world::{Invocation, World};
use arcus_contract::facts::{
    Answer, DirectoryFact, Fact, FileChange, FileFact, FileProbe, Output, Probe, Reachability,
    Request, ServiceFact, ServiceProbe,
};
use arcus_plan::file_match::{Contents, Missing, digest, file_match};
use arcus_plan::manifest::{Manifest, Secret};
use arcus_plan::vet;
use std::cell::RefCell;
use std::collections::BTreeSet;

/// Largest file content in a fact, in bytes.
const MAX_CONTENT_BYTES: usize = 65_536;

/// Answers a probe of a plugin if its manifest permits it.
pub(super) fn answer(
    world: &RefCell<World>,
    manifest: &Manifest,
    contents: &dyn Contents,
    request: &Request,
) -> Answer {
    vet::permit(manifest, request)?;
    plain_answer(world, manifest, contents, request)
}

/// Answers a probe without checking permissions, as for the host's own probes.
pub(super) fn plain_answer(
    world: &RefCell<World>,
    manifest: &Manifest,
    contents: &dyn Contents,
    request: &Request,
) -> Answer {
    let node = request.node.as_str();
    match world.borrow().machines.get(node) {
        None => return Err(request.problem("node.unknown", format!("there is no node {node}"))),
        Some(machine) if !machine.reachable => {
            return Err(request.problem("node.unreachable", "no answer").retryable());
        }
        Some(machine) if machine.has_conflict => {
            return Err(request.problem("node.conflict", format!("{node} has a conflict")));
        }
        Some(_) => {}
    }
    if let Some(fact) = world.borrow().answers(node, &request.probe) {
        return Ok(fact);
    }
    if let Probe::Objects(probe) = &request.probe {
        return super::objects::answer(&mut world.borrow_mut(), manifest, request, probe);
    }
    if let Probe::Query(query) = &request.probe {
        let known = manifest
            .query(&query.id)
            .ok_or_else(|| request.problem("node.denied", format!("no query {}", query.id)))?;
        let (argv, stdin) = known
            .filled(&query.args)
            .map_err(|reason| request.problem("node.denied", reason))?;
        let missing = request.problem("query.missing", format!("{} is not installed", argv[0]));
        let invocation = Invocation {
            node: node.to_owned(),
            argv,
            stdin: stdin.into_bytes(),
        };
        return world
            .borrow_mut()
            .run(&invocation)
            .map(|output| Fact::Query(truncated(output, known.max_output() as usize)))
            .ok_or(missing);
    }
    if let Probe::FileIs(file) = &request.probe
        && let Err(missing) = file_match(file, None, contents)
    {
        // As for the host, no file has a value that is not generated yet.
        let secrets = &manifest.permissions.secrets;
        let is_new = matches!(&missing, Missing::Secret(name)
            if matches!(secrets.get(name), Some(Secret::Generated { .. })));
        if !is_new {
            return Err(request.problem("file.content-unknown", missing.to_string()));
        }
    }
    // `contents` also reads the world, so borrow it immutably.
    Ok(from_state(&world.borrow(), contents, node, &request.probe))
}

/// The output as the host returns it, with at most `limit` bytes of each stream.
fn truncated(mut output: Output, limit: usize) -> Output {
    output.truncated |= output.stdout.len().max(output.stderr.len()) > limit;
    output.stdout.truncate(limit);
    output.stderr.truncate(limit);
    output
}

pub(super) fn from_state(
    world: &World,
    contents: &dyn Contents,
    node: &str,
    probe: &Probe,
) -> Fact {
    let machine = world.at(node);
    match probe {
        Probe::Os => Fact::Os(machine.os.clone()),
        Probe::Hardware => Fact::Hardware(machine.hardware.clone()),
        Probe::Mounts => Fact::Mounts(machine.mounts.clone()),
        Probe::BlockDevices => Fact::BlockDevices(machine.block_devices.clone()),
        Probe::Interfaces => Fact::Interfaces(machine.interfaces.clone()),
        Probe::Routes => Fact::Routes(machine.routes.clone()),
        Probe::Sockets => Fact::Sockets(machine.sockets.clone()),
        Probe::Clock => Fact::Clock(machine.clock.clone()),
        Probe::File(probe) => Fact::File(file(world, node, probe)),
        Probe::FileIs(probe) => {
            let fact = file(
                world,
                node,
                &FileProbe {
                    path: probe.path.clone(),
                    content: MAX_CONTENT_BYTES as u32,
                },
            );
            // If a secret does not exist yet, the file cannot match it.
            Fact::FileIs(
                file_match(probe, fact.as_ref(), contents)
                    .unwrap_or(arcus_contract::facts::FileMatch::Differs),
            )
        }
        // Tests set it with `World::on_probe`.
        Probe::FileChange(_) => Fact::FileChange(FileChange::default()),
        Probe::Directory(path) => Fact::Directory(directory(world, node, path)),
        Probe::Package(name) => Fact::Package(machine.packages.get(name).cloned()),
        Probe::Service(probe) => Fact::Service(service(world, node, probe)),
        Probe::KernelModule(name) => Fact::KernelModule(machine.modules.contains(name)),
        Probe::Sysctl(key) => Fact::Sysctl(machine.sysctls.get(key).cloned()),
        Probe::AtBoot(name) => {
            let text = |(path, file): (&String, &super::Document)| {
                (
                    path.clone(),
                    String::from_utf8_lossy(&file.content).into_owned(),
                )
            };
            let files = machine
                .files
                .iter()
                .filter(|(path, _)| path.ends_with(".conf"));
            Fact::AtBoot(arcus_contract::boot::line(name, &files.map(text).collect()))
        }
        Probe::Neighbour(address) => Fact::Neighbour(neighbour(world, node, address)),
        Probe::VrrpHeard(interface) => {
            Fact::VrrpHeard(machine.heard.get(interface).cloned().unwrap_or_default())
        }
        Probe::Reach((address, port)) => Fact::Reach(reach(world, node, address, *port)),
        Probe::Job(step) => Fact::Job(machine.jobs.get(step).cloned()),
        Probe::OpenFiles(path) => {
            Fact::OpenFiles(machine.open_files.get(path).cloned().unwrap_or_default())
        }
        Probe::Query(_) | Probe::Objects(_) => unreachable!("these run a program"),
    }
}

fn file(world: &World, node: &str, probe: &FileProbe) -> Option<FileFact> {
    let file = world.read(node, &probe.path)?;
    let length = file
        .content
        .len()
        .min(probe.content as usize)
        .min(MAX_CONTENT_BYTES);
    Some(FileFact {
        mode: file.mode,
        owner: file.owner.clone(),
        group: file.group.clone(),
        size_bytes: file.content.len() as u64,
        sha256: digest(&file.content),
        content: file.content[..length].to_vec(),
    })
}

pub(super) fn directory(world: &World, node: &str, path: &str) -> Option<DirectoryFact> {
    let machine = world.at(node);
    let first = |rest: &str| {
        rest.trim_start_matches('/')
            .split('/')
            .next()
            .map(str::to_owned)
    };
    let mut entries: BTreeSet<String> = world
        .below(node, path)
        .keys()
        .filter_map(|rest| first(rest))
        .collect();
    let mounted = machine.mounted_above(path);
    if mounted.is_none() {
        let under = |other: &String| {
            other
                .strip_prefix(path.trim_end_matches('/'))
                .filter(|rest| rest.starts_with('/') && rest.len() > 1)
                .and_then(first)
        };
        entries.extend(machine.directories.keys().filter_map(under));
    }
    let known = machine.directories.get(path).cloned();
    let (mode, owner, group) = match known {
        Some(known) => known,
        None if mounted.is_some_and(|mount| mount.target == path) || !entries.is_empty() => {
            (0o755, "root".into(), "root".into())
        }
        None => return None,
    };
    Some(DirectoryFact {
        mode,
        owner,
        group,
        entries: entries.len() as u64,
    })
}

fn service(world: &World, node: &str, probe: &ServiceProbe) -> Option<ServiceFact> {
    let machine = world.at(node);
    let unit = machine.units.get(&probe.name)?;
    let own = format!("/etc/systemd/system/{}", probe.name);
    let overrides = format!("{own}.d/");
    let changed_since = |path: &str| {
        world
            .read(node, path)
            .is_some_and(|file| file.changed > unit.started)
    };
    let overridden = machine
        .files
        .iter()
        .filter(|(path, _)| !path.ends_with("arcus-no-restart.conf"))
        .any(|(path, file)| path.starts_with(&overrides) && file.changed > unit.started);
    let stale = changed_since(&own)
        || overridden
        || probe.newer_than.iter().any(|path| changed_since(path));
    Some(ServiceFact {
        active: unit.active,
        enabled: unit.enabled,
        masked: unit.masked,
        blocked: unit.blocked,
        failed: unit.failed,
        since_s: if unit.active {
            world.now - unit.started
        } else {
            0
        },
        stale: unit.active && stale,
    })
}

fn neighbour(world: &World, node: &str, address: &str) -> Option<String> {
    use crate::Interfaces;
    let others = world
        .machines
        .iter()
        .filter(|(name, machine)| *name != node && machine.reachable);
    let holder = others
        .filter_map(|(_, machine)| machine.interfaces.with_address(address))
        .find(|interface| interface.up);
    holder
        .map(|interface| interface.mac.clone())
        .or_else(|| world.at(node).neighbours.get(address).cloned())
}

fn reach(world: &World, node: &str, address: &str, port: u16) -> Reachability {
    let mut outside = world.servers.iter().filter(|it| it.0 == address).peekable();
    if outside.peek().is_some() {
        return match outside.any(|it| it.1 == port) {
            true => Reachability::Open,
            false => Reachability::Refused,
        };
    }
    let machine = if address.starts_with("127.") || address == "::1" || address == "localhost" {
        world.at(node)
    } else {
        match world.by_address(address).map(|name| world.at(name)) {
            Some(machine) if machine.reachable => machine,
            _ => return Reachability::Silent,
        }
    };
    let any = ["*", "0.0.0.0", "::", address];
    let open = machine
        .sockets
        .iter()
        .any(|socket| socket.tcp && socket.port == port && any.contains(&socket.address.as_str()));
    if open {
        Reachability::Open
    } else {
        Reachability::Refused
    }
}
