//! Executes steps on the fake cluster. They fail as on a real node.

use super::answer::directory;
use super::machine::{Document, Unit};
use super::world::{Invocation, World};
use arcus_contract::actions::{Action, Command, CopyTree, Package, Service, Step};
use arcus_contract::facts::JobFact;
use arcus_contract::files::{File, Part};
use arcus_plan::boot_file::BootFile;
use arcus_plan::file_match::{Contents, pieces_body, render};

/// Executes the action of a plugin's step. `Err`: the error of the node.
pub(super) fn perform(
    world: &mut World,
    contents: &dyn Contents,
    plugin: &str,
    step: &Step,
) -> Result<(), String> {
    let node = step.node.as_str();
    if !world.at(node).reachable {
        return Err("no answer".into());
    }
    world.advance_clock();
    if let Some(file) = BootFile::of(plugin, &step.action) {
        parent_exists(world, node, &file.path)?;
        world.write(node, &file.path, file.text);
    }
    match &step.action {
        Action::Job(command) => job(world, contents, step, command),
        Action::CopyTree(copy) => copy_tree(world, step, copy),
        action => act(world, contents, node, action),
    }
}

/// Executes an action that is no job.
pub(super) fn act(
    world: &mut World,
    contents: &dyn Contents,
    node: &str,
    action: &Action,
) -> Result<(), String> {
    match action {
        Action::Package(wanted) => install(world, node, wanted),
        Action::Directory(wanted) => {
            parent_exists(world, node, &wanted.path)?;
            let kept = (wanted.mode, wanted.owner.clone(), wanted.group.clone());
            world
                .machine(node)
                .directories
                .insert(wanted.path.clone(), kept);
            Ok(())
        }
        Action::File(wanted) => write(world, contents, node, wanted),
        Action::Absent(path) => {
            world.remove(node, path);
            Ok(())
        }
        Action::Service(wanted) => service(world, node, wanted),
        Action::Mount(wanted) => {
            if wanted.live {
                world.run_mount_hooks(node, wanted)?;
            }
            world.directory(node, &wanted.target);
            world.machine(node).mount(wanted);
            Ok(())
        }
        Action::Unmount(target) => {
            world.machine(node).unmount(target);
            Ok(())
        }
        Action::Sysctl(sysctl) => {
            let (key, value) = (sysctl.key.clone(), sysctl.value.clone());
            world.machine(node).sysctls.insert(key, value);
            Ok(())
        }
        Action::KernelModule(name) => {
            world.machine(node).modules.insert(name.clone());
            Ok(())
        }
        Action::Command(command) => run(world, contents, node, command),
        Action::Job(_) | Action::CopyTree(_) => Err("a job needs its step".into()),
        Action::Fetch(fetch) => {
            let Some(file) = world.read(node, &fetch.path) else {
                return Err(format!("{} does not exist", fetch.path));
            };
            let content = file.content.clone();
            world
                .kept
                .insert((node.to_owned(), fetch.name.clone()), content);
            Ok(())
        }
        Action::Wait => Ok(()),
        Action::Deferred(_) => Err("a deferred step was executed".into()),
    }
}

fn install(world: &mut World, node: &str, wanted: &Package) -> Result<(), String> {
    let is_named = |it: &&super::Package| {
        it.name == wanted.name
            && wanted
                .version
                .as_ref()
                .is_some_and(|version| arcus_plan::status::is_version(&it.version, version))
    };
    let named = world.packages.values().find(is_named);
    let package = named
        .or(world.packages.get(&wanted.name))
        .cloned()
        .ok_or_else(|| format!("no package {}", wanted.name))?;
    if wanted
        .version
        .as_ref()
        .is_some_and(|version| !arcus_plan::status::is_version(&package.version, version))
    {
        return Err(format!(
            "{} is only available in version {}",
            package.name, package.version
        ));
    }
    for (path, content) in &package.files {
        let parent = path.rsplit_once('/').map_or("/", |(parent, _)| parent);
        world.directory(node, parent);
        // Packages keep a configuration file that already exists.
        if world.read(node, path).is_none() {
            world.write(node, path, content.as_str());
        }
    }
    world
        .machine(node)
        .packages
        .insert(package.name.clone(), package.version.clone());
    for (name, reads) in &package.units {
        let unit = world.machine(node).unit(name);
        unit.reads.extend(
            reads
                .iter()
                .filter(|path| !unit.reads.contains(path))
                .cloned()
                .collect::<Vec<_>>(),
        );
    }
    if package.started {
        for (name, _) in &package.units {
            world.machine(node).unit(name).enabled = true;
            if !world.at(node).runs(name) {
                // The package is installed even if its unit cannot start without configuration.
                let _ = start(world, node, name);
            }
        }
    }
    Ok(())
}

fn parent_exists(world: &World, node: &str, path: &str) -> Result<(), String> {
    let parent = match path.rsplit_once('/') {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    };
    match directory(world, node, parent) {
        Some(_) => Ok(()),
        None => Err(format!("{parent} does not exist")),
    }
}

fn write(
    world: &mut World,
    contents: &dyn Contents,
    node: &str,
    wanted: &File,
) -> Result<(), String> {
    parent_exists(world, node, &wanted.path)?;
    let current = world.read(node, &wanted.path).cloned();
    let before = current.as_ref().map(|file| file.content.as_slice());
    let content = render(wanted, before, contents).map_err(|missing| missing.to_string())?;
    let original = format!("{}.arcus-original", wanted.path);
    if let Some(current) = current.as_ref().filter(|_| wanted.keep_original)
        && world.read(node, &original).is_none()
    {
        world.put(node, &original, current.clone());
    }
    let changed = world.advance_clock();
    let (mode, owner, group) = match (&wanted.part, &current) {
        (Part::Block(_) | Part::Line(_) | Part::Hosts, Some(current)) => {
            (current.mode, current.owner.clone(), current.group.clone())
        }
        _ => (wanted.mode, wanted.owner.clone(), wanted.group.clone()),
    };
    world.put(
        node,
        &wanted.path,
        Document {
            content,
            mode,
            owner,
            group,
            changed,
        },
    );
    // The host reloads systemd after it writes a unit file.
    let unit = wanted
        .path
        .strip_prefix("/etc/systemd/system/")
        .filter(|name| !name.contains('/'));
    if let Some(unit) = unit {
        world.machine(node).unit(unit);
    }
    Ok(())
}

fn service(world: &mut World, node: &str, wanted: &Service) -> Result<(), String> {
    let unit = world.at(node).units.get(&wanted.name).cloned();
    let Some(unit) = unit else {
        return if wanted.running || wanted.enabled {
            Err(format!("there is no unit {}", wanted.name))
        } else {
            Ok(())
        };
    };
    if unit.masked && wanted.running {
        return Err(format!("{} is masked", wanted.name));
    }
    (
        world.machine(node).unit(&wanted.name).enabled,
        world.machine(node).unit(&wanted.name).blocked,
    ) = (wanted.enabled, wanted.blocked);
    let newer = |path: &String| {
        world
            .read(node, path)
            .is_some_and(|file| file.changed > unit.started)
    };
    let own = format!("/etc/systemd/system/{}", wanted.name);
    let stale = wanted.newer_than.iter().chain([&own]).any(newer);
    match (unit.active, wanted.running) {
        (false, true) => start(world, node, &wanted.name),
        (true, true) if stale => start(world, node, &wanted.name),
        (true, false) => {
            world.machine(node).unit(&wanted.name).active = false;
            Ok(())
        }
        _ => Ok(()),
    }
}

/// Starts, restarts or reloads a unit. It reads its files now.
pub(super) fn start(world: &mut World, node: &str, name: &str) -> Result<(), String> {
    let started = world.advance_clock();
    let reads = world
        .at(node)
        .units
        .get(name)
        .map(|unit| unit.reads.clone())
        .unwrap_or_default();
    let read = |path: &String| Some((path.clone(), world.read(node, path)?.content.clone()));
    let loaded = reads.iter().filter_map(read).collect();
    let unit = world.machine(node).unit(name);
    let starts = unit.starts + 1;
    *unit = Unit {
        active: true,
        failed: false,
        started,
        starts,
        loaded,
        ..unit.clone()
    };
    world.run_start_hooks(node, name).map_err(|error| {
        let unit = world.machine(node).unit(name);
        (unit.active, unit.failed) = (false, true);
        format!("{name} did not start: {error}")
    })
}

fn invocation(
    contents: &dyn Contents,
    node: &str,
    command: &Command,
) -> Result<Invocation, String> {
    let stdin = pieces_body(&command.stdin, contents).map_err(|missing| missing.to_string())?;
    Ok(Invocation {
        node: node.to_owned(),
        argv: command.argv.clone(),
        stdin,
    })
}

fn run(
    world: &mut World,
    contents: &dyn Contents,
    node: &str,
    command: &Command,
) -> Result<(), String> {
    let invocation = invocation(contents, node, command)?;
    let output = world
        .run(&invocation)
        .ok_or_else(|| format!("nothing simulates `{}`", command.argv.join(" ")))?;
    if output.status != 0 && !command.ignore_exit_status {
        return Err(format!(
            "`{}` ended with status {}: {}",
            command.argv.join(" "),
            output.status,
            String::from_utf8_lossy(&output.stderr)
        ));
    }
    Ok(())
}

/// Starts a job unless it is already running. Its effect comes one second later.
fn job(
    world: &mut World,
    contents: &dyn Contents,
    step: &Step,
    command: &Command,
) -> Result<(), String> {
    let invocation = invocation(contents, &step.node, command)?;
    if !world
        .at(&step.node)
        .jobs
        .get(&step.id)
        .is_some_and(|job| job.running)
    {
        world.start_job(&step.id, invocation);
    }
    Ok(())
}

/// Copies a tree. On the host this is a job, so the error stays on the node.
fn copy_tree(world: &mut World, step: &Step, copy: &CopyTree) -> Result<(), String> {
    let node = step.node.as_str();
    let source = world.below(node, &copy.source);
    let bytes: u64 = source
        .values()
        .map(|document| document.content.len() as u64)
        .sum();
    let room = world
        .at(node)
        .mounts
        .iter()
        .rev()
        .find(|mounted| mounted.live && mounted.target == copy.target)
        .map(|mounted| mounted.free_bytes);
    if room.is_some_and(|room| room < bytes) {
        let message = format!("{} is too small", copy.target);
        let job = JobFact {
            running: false,
            status: Some(1),
            started_s: world.advance_clock(),
            tail: message.clone().into_bytes(),
        };
        world.machine(node).jobs.insert(step.id.clone(), job);
        return Err(message);
    }
    world.machine(node).jobs.remove(&step.id);
    if copy.mirror {
        for rest in world
            .below(node, &copy.target)
            .into_keys()
            .filter(|rest| !source.contains_key(rest))
        {
            world.remove(node, &format!("{}{rest}", copy.target));
        }
    }
    let files = source.len();
    for (rest, document) in source {
        world.put(node, &format!("{}{rest}", copy.target), document);
    }
    let receipt = format!(
        "source: {}\ntarget: {}\nfiles: {files}\n",
        copy.source, copy.target
    );
    world.write(node, &copy.receipt, receipt);
    Ok(())
}
