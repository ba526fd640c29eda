//! Decides whether a step is in sync: which probes it needs, and how to evaluate the answers.

use arcus_contract::actions::{Action, Mount, Service, Step};
use arcus_contract::boot::is_read_after;
use arcus_contract::checks::Verdict;
use arcus_contract::facts::{
    Answer, Fact, FileFact, FileMatch, FileProbe, Mounted, Probe, Request, ServiceFact,
    ServiceProbe,
};
use arcus_contract::files::{File, Part};
use arcus_contract::types::Problem;

use crate::boot_file::BootFile;
use crate::file_match::{Contents, Missing, digest, file_match};

/// Number of bytes of a file that are compared. Longer files are compared by digest, and only as a whole.
pub const CONTENT_LIMIT: u32 = 65_536;

const FSTAB: &str = "/etc/fstab";
/// The kernel's error for every access to a FUSE mount whose program has ended.
const NO_CLIENT: &str = "Transport endpoint is not connected";

/// State of a step after comparison with the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StepStatus {
    /// The node is in the desired state: the step is skipped.
    InSync,
    /// The node differs. The text says how.
    OutOfSync(String),
    /// Known only after other steps: shown, never executed.
    Deferred(String),
    /// The node did not answer.
    Unknown(Problem),
    /// The node has something else in this place, and the step may not replace it.
    Conflict(Problem),
}

/// The probes that show whether the action of a plugin's step is in sync. The requests of its goal are separate.
pub fn requests(plugin: &str, step: &Step) -> Vec<Request> {
    let file = |path: &str, content: u32| {
        let path = path.to_owned();
        Probe::File(FileProbe { path, content })
    };
    let change = |path: &str, is_replaced: bool| Probe::FileChange((path.to_owned(), is_replaced));
    let probes = match &step.action {
        Action::Package(package) => vec![Probe::Package(package.name.clone())],
        Action::Directory(directory) => vec![
            Probe::Directory(directory.path.clone()),
            change(&directory.path, false),
        ],
        Action::File(wanted) => vec![
            file(&wanted.path, CONTENT_LIMIT),
            // Other parts of the file stay, with all that they provide.
            change(&wanted.path, wanted.part == Part::Whole),
        ],
        Action::Absent(path) => vec![file(path, 0), change(path, true)],
        Action::Service(service) => {
            vec![Probe::Service(ServiceProbe {
                name: service.name.clone(),
                newer_than: service.newer_than.clone(),
            })]
        }
        Action::Mount(mount) => vec![
            Probe::Mounts,
            Probe::Directory(mount.target.clone()),
            change(FSTAB, false),
            change(&mount.target, false),
        ],
        Action::Unmount(_) => vec![Probe::Mounts, change(FSTAB, false)],
        Action::Sysctl(sysctl) => vec![
            Probe::Sysctl(sysctl.key.clone()),
            Probe::AtBoot(sysctl.key.clone()),
        ],
        Action::KernelModule(name) => vec![
            Probe::KernelModule(name.clone()),
            Probe::AtBoot(name.clone()),
        ],
        Action::CopyTree(copy) => vec![file(&copy.receipt, CONTENT_LIMIT)],
        Action::Fetch(fetch) => vec![file(&fetch.path, 0)],
        // Shows whether the step attaches to a job that runs.
        Action::Job(_) => vec![Probe::Job(step.id.clone())],
        Action::Command(_) | Action::Wait | Action::Deferred(_) => Vec::new(),
    };
    let boot_file = BootFile::of(plugin, &step.action).map(|boot_file| file(&boot_file.path, 0));
    probes
        .into_iter()
        .chain(boot_file)
        .map(|probe| Request {
            node: step.node.clone(),
            probe,
        })
        .collect()
}

/// The status of a plugin's step. `answers` belong to [`requests`], in the same order; `verdict` is the plugin's evaluation of
/// the goal.
pub fn step_status(
    plugin: &str,
    step: &Step,
    answers: &[Answer],
    verdict: Option<&Verdict>,
    contents: &dyn Contents,
) -> StepStatus {
    if let Action::Deferred(later) = &step.action {
        return StepStatus::Deferred(later.why.clone());
    }
    let action = match action_status(plugin, step, answers, contents) {
        Ok(status) => undone_at_boot(plugin, step, answers)
            .unwrap_or_else(|| with_obstacle(step, answers, status)),
        Err(problem)
            if matches!(&step.action, Action::Mount(mount) if mount.live)
                && problem.message.contains(NO_CLIENT) =>
        {
            differs("mounted, but its client has ended or has no connection")
        }
        Err(problem) => StepStatus::Unknown(problem),
    };
    match (action, verdict) {
        (StepStatus::InSync, Some(verdict)) => match verdict {
            Verdict::Met => StepStatus::InSync,
            Verdict::Unmet(what) => StepStatus::OutOfSync(what.clone()),
            Verdict::Remaining(work) => StepStatus::OutOfSync(work.missing.clone()),
            // Executing a step again can repair it, unless it may run only once.
            Verdict::Failed(problem) if step.once => StepStatus::Conflict(problem.clone()),
            Verdict::Failed(problem) => StepStatus::OutOfSync(problem.message.clone()),
        },
        (status, _) => status,
    }
}

/// A conflict if the step must change a file that cannot be changed, or mount below a symbolic link.
fn with_obstacle(step: &Step, answers: &[Answer], status: StepStatus) -> StepStatus {
    let StepStatus::OutOfSync(what) = &status else {
        return status;
    };
    let mut changes = answers.iter().filter_map(|answer| match answer {
        Ok(Fact::FileChange(change)) => Some(change),
        _ => None,
    });
    let obstacle = changes.next().and_then(|file| file.obstacle.as_ref());
    if let (Some(obstacle), Some(path)) = (obstacle, changed_path(step, answers)) {
        return refused(
            step,
            "file.fixed",
            format!(
                "{path} on {} must change ({what}), but {obstacle}",
                step.node
            ),
            "make it writable (`chattr -i`, or remount its file system), or use a bind mount instead of the link; then plan again",
        );
    }
    // The kernel lists the mount with its real path, so it would never be in sync.
    let link = changes.next().and_then(|target| target.link.as_ref());
    match (&step.action, link) {
        (Action::Mount(mount), Some(link)) if mount.live => refused(
            step,
            "file.symlink",
            format!(
                "{} cannot be mounted on {}: {link} is a symbolic link",
                mount.target, step.node
            ),
            "use a bind mount instead of the link, then plan again",
        ),
        _ => status,
    }
}

/// A conflict if a file of the operator undoes a kernel setting at each boot.
fn undone_at_boot(plugin: &str, step: &Step, answers: &[Answer]) -> Option<StepStatus> {
    let line = answers.iter().find_map(|answer| match answer {
        Ok(Fact::AtBoot(line)) => line.as_ref(),
        _ => None,
    })?;
    let own = BootFile::of(plugin, &step.action)?;
    let (file, value, node) = (&line.file, &line.value, &step.node);
    let message = match &step.action {
        Action::Sysctl(wanted)
            if same_value(value, &wanted.value) || !is_read_after(file, &own.path) =>
        {
            return None;
        }
        Action::Sysctl(wanted) => format!(
            "{file} on {node} sets {} to {value} at each boot, but it must be {}",
            wanted.key, wanted.value
        ),
        _ => {
            format!("{file} on {node} keeps a required kernel module from loading at boot: {value}")
        }
    };
    let help = format!("remove that line from {file}, then plan again");
    Some(refused(step, "kernel.undone-at-boot", message, &help))
}

/// The file or directory that a step changes. `None`: the step only mounts or unmounts.
fn changed_path<'a>(step: &'a Step, answers: &[Answer]) -> Option<&'a str> {
    let mounts = || match answers.first() {
        Some(Ok(Fact::Mounts(mounts))) => mounts.as_slice(),
        _ => &[],
    };
    match &step.action {
        Action::Directory(directory) => Some(&directory.path),
        Action::File(file) => Some(&file.path),
        Action::Absent(path) => Some(path),
        Action::Mount(wanted) => {
            let is_listed = mounts().iter().any(|mount| {
                mount.target == wanted.target && mount.fstab.as_ref() == Some(&wanted.options)
            });
            (is_listed != wanted.persist).then_some(FSTAB)
        }
        Action::Unmount(target) => mounts()
            .iter()
            .any(|mount| mount.target == *target && mount.fstab.is_some())
            .then_some(FSTAB),
        _ => None,
    }
}

fn action_status(
    plugin: &str,
    step: &Step,
    answers: &[Answer],
    contents: &dyn Contents,
) -> Result<StepStatus, Problem> {
    if matches!(
        step.action,
        Action::Command(_) | Action::Job(_) | Action::Wait
    ) {
        // Only their goals decide.
        return Ok(StepStatus::InSync);
    }
    let mut facts = Vec::with_capacity(answers.len());
    for answer in answers {
        let fact = answer.as_ref().map_err(Clone::clone)?;
        // `with_obstacle` and `undone_at_boot` evaluate these.
        if !matches!(fact, Fact::FileChange(_) | Fact::AtBoot(_)) {
            facts.push(fact);
        }
    }
    Ok(match (&step.action, facts.as_slice()) {
        (Action::Package(wanted), [Fact::Package(installed)]) => match (installed, &wanted.version)
        {
            (None, _) => differs("not installed"),
            (Some(have), Some(want)) if !is_version(have, want) => {
                differs(format!("installed version is {have}"))
            }
            _ => StepStatus::InSync,
        },
        (Action::Directory(wanted), [Fact::Directory(fact)]) => match fact {
            None => differs("does not exist"),
            Some(fact) if fact.mode != wanted.mode => differs(format!("mode is {:04o}", fact.mode)),
            Some(fact) if fact.owner != wanted.owner || fact.group != wanted.group => {
                differs(format!("owned by {}:{}", fact.owner, fact.group))
            }
            Some(_) => StepStatus::InSync,
        },
        (Action::File(file), [Fact::File(fact)]) => {
            file_status(step, file, fact.as_ref(), contents)
        }
        (Action::Absent(_), [Fact::File(None)]) => StepStatus::InSync,
        (Action::Absent(_), [Fact::File(Some(_))]) => differs("exists"),
        (Action::Service(wanted), [Fact::Service(fact)]) => {
            service_status(step, wanted, fact.as_ref())
        }
        (Action::Mount(wanted), [Fact::Mounts(mounts), Fact::Directory(directory)]) => {
            let entries = directory.as_ref().map(|fact| fact.entries);
            mount_status(step, wanted, mounts, entries)
        }
        (Action::Unmount(target), [Fact::Mounts(mounts)]) => unmount_status(step, target, mounts),
        (Action::Sysctl(wanted), [Fact::Sysctl(value), Fact::File(file)]) => match value {
            None => differs("the kernel does not have it"),
            Some(value) if !same_value(value, &wanted.value) => differs(format!("is {value}")),
            Some(_) => boot_status(plugin, step, file.as_ref()),
        },
        (Action::KernelModule(_), [Fact::KernelModule(true), Fact::File(file)]) => {
            boot_status(plugin, step, file.as_ref())
        }
        (Action::KernelModule(_), [Fact::KernelModule(false), Fact::File(_)]) => {
            differs("not loaded")
        }
        (Action::CopyTree(copy), [Fact::File(receipt)]) => match receipt {
            Some(fact)
                if mentions(&fact.content, &copy.source)
                    && mentions(&fact.content, &copy.target) =>
            {
                StepStatus::InSync
            }
            _ => differs("not copied yet"),
        },
        (Action::Fetch(fetch), [Fact::File(fact)]) => {
            match (fact, contents.kept(&step.node, &fetch.name)) {
                (None, _) => differs("the file does not exist yet"),
                (Some(_), None) => differs("not fetched yet"),
                // The node may not know the digest of a large file.
                (Some(fact), Some(kept))
                    if fact.sha256 == kept.sha256
                        || (fact.sha256.is_empty() && fact.size_bytes == kept.size) =>
                {
                    StepStatus::InSync
                }
                (Some(_), Some(_)) => differs("the fetched file is outdated"),
            }
        }

        _ => {
            return Err(step.problem(
                "answer.shape",
                "an answer does not match the type of its probe",
            ));
        }
    })
}

/// Whether a package has the wanted version. One that ends in `-*` accepts every revision.
pub fn is_version(have: &str, wanted: &str) -> bool {
    let without_epoch = have.split_once(':').map_or(have, |(_, own)| own);
    match wanted.strip_suffix('*') {
        Some(start) => have.starts_with(start) || without_epoch.starts_with(start),
        None => have == wanted,
    }
}

fn differs(how: impl Into<String>) -> StepStatus {
    StepStatus::OutOfSync(how.into())
}

fn file_status(
    step: &Step,
    file: &File,
    fact: Option<&FileFact>,
    contents: &dyn Contents,
) -> StepStatus {
    if let Some(fact) = fact
        && file.part != Part::Whole
        && fact.size_bytes > u64::from(CONTENT_LIMIT)
    {
        let message = format!(
            "{} is longer than {CONTENT_LIMIT} bytes, so Arcus cannot manage a part of it",
            file.path
        );
        let help = "shorten the file or move it away";
        return refused(step, "file.too-long", message, help);
    }
    match file_match(file, fact, contents) {
        Ok(FileMatch::Same) => StepStatus::InSync,
        Ok(FileMatch::Absent) => differs("does not exist"),
        // The node hashes a large file only when the step runs. It is not sent if it is already there.
        Ok(FileMatch::Differs) if fact.is_some_and(|fact| fact.sha256.is_empty()) => {
            differs("too large to be compared before apply")
        }
        Ok(FileMatch::Differs) => differs("differs"),
        Err(missing @ Missing::Secret(_)) => differs(missing.to_string()),
        Err(Missing::Artifact(name)) => {
            let mut help = format!("name the file on the local machine: `--artifact {name}=PATH`");
            // Arcus supplies these itself, but only a build of `cargo xtask dist` has both.
            if matches!(name.as_str(), "agent-amd64" | "agent-arm64") {
                help += "; it is in the folder `agents` of the archive that `cargo xtask dist` builds on Debian or Ubuntu";
            }
            let message = Missing::Artifact(name).to_string();
            refused(step, "artifact.missing", message, &help)
        }
        Err(missing @ Missing::Text(_)) => {
            let help = "give the secret as UTF-8 text";
            refused(step, "secret.unusable", missing.to_string(), help)
        }
        Err(missing @ Missing::NodeFile(..)) => StepStatus::Deferred(missing.to_string()),
    }
}

fn service_status(step: &Step, wanted: &Service, fact: Option<&ServiceFact>) -> StepStatus {
    let Some(fact) = fact else {
        return if wanted.running || wanted.enabled {
            differs("the unit does not exist yet")
        } else {
            StepStatus::InSync
        };
    };
    if wanted.running && wanted.blocked {
        let message = format!("{} cannot be both running and blocked", wanted.name);
        let help = "this is a mistake in the plugin; report it to the author";
        return refused(step, "service.blocked-running", message, help);
    }
    if fact.masked && wanted.running {
        let message = format!("{} is masked on {}", wanted.name, step.node);
        let help = format!(
            "find out why it is masked, then run `systemctl unmask {}` on the node",
            wanted.name
        );
        return refused(step, "service.masked", message, &help);
    }
    for (is, should_be, yes, no) in [
        (fact.active, wanted.running, "running", "not running"),
        (fact.blocked, wanted.blocked, "blocked", "not blocked"),
        (fact.enabled, wanted.enabled, "enabled", "not enabled"),
    ] {
        if is != should_be {
            return differs(if is { yes } else { no });
        }
    }
    if wanted.running && fact.stale {
        return differs("running with an outdated configuration");
    }
    StepStatus::InSync
}

/// Whether two values of a kernel parameter are the same. The kernel separates several numbers by tabs.
pub fn same_value(left: &str, right: &str) -> bool {
    left.split_whitespace().eq(right.split_whitespace())
}

/// Whether a kernel setting that is active now will also be after a boot. `file` is its file on the node.
fn boot_status(plugin: &str, step: &Step, file: Option<&FileFact>) -> StepStatus {
    let wanted = BootFile::of(plugin, &step.action).map(|file| digest(file.text.as_bytes()));
    if file.map(|file| &file.sha256) == wanted.as_ref() {
        StepStatus::InSync
    } else {
        differs("does not survive a reboot")
    }
}

fn mentions(receipt: &[u8], path: &str) -> bool {
    let receipt = String::from_utf8_lossy(receipt);
    receipt.lines().any(|line| {
        line.split_once(": ")
            .is_some_and(|(_, value)| value == path)
    })
}

fn mount_status(
    step: &Step,
    wanted: &Mount,
    mounts: &[Mounted],
    entries: Option<u64>,
) -> StepStatus {
    use arcus_contract::actions::MayReplace;
    let refused = |message: String, help: &str| refused(step, "mount.foreign", message, help);
    // A bind mount has the type of its source's file system.
    let bound = wanted.options.iter().any(|option| option == "bind");
    let same = |mount: &&Mounted| {
        // The kernel names the device of a label. The node compares the two before it changes anything.
        let is_device = wanted.source.starts_with("LABEL=") && mount.source.starts_with("/dev/");
        (is_device || mount.source.trim_end_matches('/') == wanted.source.trim_end_matches('/'))
            && (bound || same_type(&mount.fstype, &wanted.fstype))
    };
    let replaced = |mount: &&Mounted| matches!(&wanted.may_replace, MayReplace::Mount(source) if *source == mount.source);
    let here = |mount: &&Mounted| mount.target == wanted.target;

    let live = mounts.iter().filter(here).rfind(|mount| mount.live);
    let persistent = mounts
        .iter()
        .filter(here)
        .find(|mount| mount.fstab.is_some() || mount.boot_file.is_some());
    if let Some(mount) = persistent.filter(|mount| mount.boot_file.is_some())
        && !(wanted.live && same(&mount))
    {
        return defined_elsewhere(step, mount);
    }
    for mount in [live, persistent].into_iter().flatten() {
        if !same(&mount) && !replaced(&mount) {
            let is = if mount.live { "is" } else { "is in fstab as" };
            let message = format!(
                "{} on {} {is} {} ({}), not {} ({}); Arcus does not replace it",
                wanted.target, step.node, mount.source, mount.fstype, wanted.source, wanted.fstype
            );
            let help = "if it is no longer needed, unmount it and remove its line from /etc/fstab; to move a shared directory to another storage, run `arcus migrate`";
            return refused(message, help);
        }
    }
    match live {
        None if !wanted.live => {}
        Some(_) if !wanted.live => return differs("mounted"),
        None if entries.is_some_and(|entries| entries > 0)
            && wanted.may_replace == MayReplace::Nothing =>
        {
            let message = format!(
                "{} on {} is not a mount point but has files, which a mount would hide",
                wanted.target, step.node
            );
            return refused(
                message,
                "move the files away; to move a shared directory to another storage, run `arcus migrate`",
            );
        }
        None => return differs("not mounted"),
        Some(mount) if !same(&mount) => {
            return differs(format!("{} is mounted", mount.source));
        }
        Some(_) => {}
    }
    if wanted.persist {
        match persistent {
            None => return differs("not in fstab"),
            Some(mount) if mount.fstab.is_none() => {
                return differs("not mounted at boot");
            }
            // Its options are the operator's.
            Some(mount) if mount.boot_file.is_some() => {}
            Some(mount) if !same(&mount) => {
                return differs(format!("fstab has {}", mount.source));
            }
            Some(mount) if mount.fstab.as_ref() != Some(&wanted.options) => {
                return differs("fstab has other options");
            }
            Some(_) => {}
        }
    }
    StepStatus::InSync
}

fn unmount_status(step: &Step, target: &str, mounts: &[Mounted]) -> StepStatus {
    let here: Vec<&Mounted> = mounts
        .iter()
        .filter(|mount| mount.target == target && (mount.live || mount.fstab.is_some()))
        .collect();
    let by_unit = here
        .iter()
        .find(|mount| mount.fstab.is_some() && mount.boot_file.is_some());
    match by_unit {
        Some(mount) => defined_elsewhere(step, mount),
        None if here.is_empty() => StepStatus::InSync,
        None => differs("mounted, or in fstab"),
    }
}

/// The conflict with a unit of the operator, which decides what is mounted at the next boot.
fn defined_elsewhere(step: &Step, mount: &Mounted) -> StepStatus {
    let file = mount.boot_file.as_deref().unwrap_or_default();
    let (node, source, target) = (&step.node, &mount.source, &mount.target);
    let (message, help) = if source.is_empty() {
        (
            format!("{file} on {node} is masked: nothing is mounted on {target} at boot"),
            format!(
                "run `systemctl unmask {}` on the node",
                file.rsplit('/').next().unwrap_or_default()
            ),
        )
    } else {
        (
            format!(
                "{file} on {node} mounts {source} on {target} at boot; Arcus does not change it"
            ),
            format!(
                "if nobody needs that mount, remove it from {file}, and run `systemctl daemon-reload` on the node"
            ),
        )
    };
    refused(step, "mount.at-boot", message, &help)
}

/// Whether two file system types are the same: the kernel calls `glusterfs` `fuse.glusterfs`, and `nfs` `nfs4`.
pub fn same_type(left: &str, right: &str) -> bool {
    let plain = |name: &str| match name.strip_prefix("fuse.").unwrap_or(name) {
        "nfs4" => "nfs".to_owned(),
        other => other.to_owned(),
    };
    plain(left) == plain(right)
}

/// A conflict that the operator must resolve.
fn refused(step: &Step, code: &str, message: String, help: &str) -> StepStatus {
    StepStatus::Conflict(step.problem(code, message).help(help))
}

#[cfg(test)]
mod tests {
    use arcus_contract::actions::{MayReplace, Sysctl};
    use arcus_contract::facts::FileChange;
    use arcus_contract::files::{Content, File, Part};

    use super::*;
    use crate::file_match::Plain;
    use crate::samples;

    #[test]
    fn a_unit_of_the_operator_decides_what_is_mounted_at_boot() {
        let wanted = Mount {
            live: true,
            source: "new:/v".into(),
            target: "/srv/data".into(),
            fstype: "nfs".into(),
            options: vec!["hard".into()],
            persist: true,
            may_replace: MayReplace::Nothing,
        };
        let mounted = |source: &str, live: bool, fstab: bool, file: Option<&str>| Mounted {
            source: source.into(),
            target: "/srv/data".into(),
            fstype: "nfs4".into(),
            live,
            fstab: fstab.then(|| vec!["rw".into()]),
            boot_file: file.map(Into::into),
            ..Mounted::default()
        };
        let status = |action: Action, mounts: Vec<Mounted>| {
            let step = samples::step("x", "one", action);
            let change = || Ok(Fact::FileChange(FileChange::default()));
            let answers = match &step.action {
                Action::Unmount(_) => vec![Ok(Fact::Mounts(mounts)), change()],
                _ => vec![
                    Ok(Fact::Mounts(mounts)),
                    Ok(Fact::Directory(None)),
                    change(),
                    change(),
                ],
            };
            match step_status("x", &step, &answers, None, &Plain) {
                StepStatus::InSync => "in sync".to_owned(),
                StepStatus::OutOfSync(what) => what,
                StepStatus::Conflict(problem) => format!("{}: {}", problem.code, problem.message),
                other => panic!("{other:?}"),
            }
        };
        let unit = Some("/etc/systemd/system/srv-data.mount");
        let live = || mounted("new:/v", true, false, None);
        let other = "mount.at-boot: /etc/systemd/system/srv-data.mount on one mounts old:/v on /srv/data at boot; Arcus does not change it";
        for (mounts, expected) in [
            (vec![live()], "not in fstab"),
            (
                vec![mounted("new:/v", true, true, None)],
                "fstab has other options",
            ),
            (vec![mounted("new:/v", true, true, unit)], "in sync"),
            (
                vec![mounted("new:/v", true, false, unit)],
                "not mounted at boot",
            ),
            (vec![live(), mounted("old:/v", false, true, unit)], other),
            (vec![live(), mounted("old:/v", false, false, unit)], other),
            (
                vec![live(), mounted("", false, false, unit)],
                "mount.at-boot: /etc/systemd/system/srv-data.mount on one is masked: nothing is mounted on /srv/data at boot",
            ),
        ] {
            assert_eq!(status(Action::Mount(wanted.clone()), mounts), expected);
        }
        let unmount = |mounts| status(Action::Unmount("/srv/data".into()), mounts);
        assert_eq!(unmount(vec![live()]), "mounted, or in fstab");
        assert_eq!(
            unmount(vec![mounted("old:/v", false, false, unit)]),
            "in sync"
        );
        assert_eq!(unmount(vec![mounted("old:/v", true, true, unit)]), other);
    }

    fn refused(action: Action, answers: Fact) -> Problem {
        let step = Step {
            title: "Do it".into(),
            ..samples::step("x", "one", action)
        };
        match step_status("x", &step, &[Ok(answers)], None, &Plain) {
            StepStatus::Conflict(problem) => problem,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_file_that_cannot_be_changed_is_a_conflict() {
        let fixed = Fact::FileChange(FileChange {
            obstacle: Some("/etc/x is read-only or immutable".into()),
            ..FileChange::default()
        });
        let status = |current: Option<FileFact>| {
            let step = samples::step("x", "one", Action::Absent("/etc/x".into()));
            let answers = [Ok(Fact::File(current)), Ok(fixed.clone())];
            step_status("storage-x", &step, &answers, None, &Plain)
        };
        assert_eq!(status(None), StepStatus::InSync);
        let StepStatus::Conflict(problem) = status(Some(FileFact::default())) else {
            panic!()
        };
        assert_eq!(problem.code, "file.fixed");
        assert_eq!(
            problem.message,
            "/etc/x on one must change (exists), but /etc/x is read-only or immutable"
        );
    }

    #[test]
    fn a_mount_point_below_a_link_is_a_conflict() {
        let change = |link: Option<&str>| {
            Ok(Fact::FileChange(FileChange {
                link: link.map(str::to_owned),
                ..FileChange::default()
            }))
        };
        let mount = Mount {
            live: true,
            source: "nas:/data".into(),
            target: "/srv/shared".into(),
            fstype: "nfs".into(),
            options: vec![],
            persist: false,
            may_replace: MayReplace::Nothing,
        };
        let step = samples::step("x", "one", Action::Mount(mount));
        let status = |link| {
            let mounts = [Ok(Fact::Mounts(vec![])), Ok(Fact::Directory(None))];
            let answers = [&mounts[..], &[change(None), change(link)]].concat();
            step_status("storage-x", &step, &answers, None, &Plain)
        };
        assert!(matches!(status(None), StepStatus::OutOfSync(_)));
        let StepStatus::Conflict(problem) = status(Some("/srv")) else {
            panic!()
        };
        assert_eq!(
            problem.message,
            "/srv/shared cannot be mounted on one: /srv is a symbolic link"
        );
    }

    #[test]
    fn a_conflict_names_its_node_and_a_solution() {
        let file = |part, content| {
            Action::File(File {
                path: "/etc/x".into(),
                part,
                content,
                mode: 0o644,
                owner: "root".into(),
                group: "root".into(),
                keep_original: false,
            })
        };
        let unit = |running, blocked| {
            Action::Service(Service {
                name: "x.service".into(),
                running,
                enabled: true,
                blocked,
                newer_than: vec![],
                reload: false,
            })
        };
        let stopped = |masked| ServiceFact {
            active: false,
            enabled: false,
            masked,
            blocked: false,
            failed: false,
            since_s: 0,
            stale: false,
        };
        let long = FileFact {
            size_bytes: u64::from(CONTENT_LIMIT) + 1,
            ..FileFact::default()
        };
        let all = [
            (
                "artifact.missing",
                "--artifact grctl=PATH",
                refused(
                    file(Part::Whole, Content::Artifact("grctl".into())),
                    Fact::File(None),
                ),
            ),
            (
                "file.too-long",
                "shorten",
                refused(
                    file(Part::Block("x".into()), Content::Pieces(vec![])),
                    Fact::File(Some(long)),
                ),
            ),
            (
                "service.masked",
                "systemctl unmask x.service",
                refused(unit(true, false), Fact::Service(Some(stopped(true)))),
            ),
            (
                "service.blocked-running",
                "author",
                refused(unit(true, true), Fact::Service(Some(stopped(false)))),
            ),
        ];
        for (code, words, problem) in all {
            assert_eq!(
                (problem.code.as_str(), problem.node.as_deref()),
                (code, Some("one"))
            );
            assert!(
                problem
                    .help
                    .as_deref()
                    .is_some_and(|help| help.contains(words)),
                "{problem:?}"
            );
        }
    }

    #[test]
    fn a_kernel_setting_must_be_active_and_survive_a_reboot() {
        let status = |action: &Action, kernel: Fact, has_file: bool| {
            let file = BootFile::of("x", action)
                .filter(|_| has_file)
                .map(|file| FileFact {
                    sha256: digest(file.text.as_bytes()),
                    ..FileFact::default()
                });
            let step = samples::step("set", "one", action.clone());
            step_status(
                "x",
                &step,
                &[Ok(kernel), Ok(Fact::File(file))],
                None,
                &Plain,
            )
        };
        let buffers = Action::Sysctl(Sysctl {
            key: "net.ipv4.tcp_rmem".into(),
            value: "4096 87380 6291456".into(),
        });
        let value = |text: &str| Fact::Sysctl(Some(text.into()));
        let ipip = Action::KernelModule("ipip".into());
        for (action, kernel, has_file, wanted) in [
            (&buffers, value("4096\t87380\t6291456"), true, None),
            (
                &buffers,
                value("4096\t87380\t6291456"),
                false,
                Some("does not survive a reboot"),
            ),
            (&buffers, value("1 2 3"), true, Some("is 1 2 3")),
            (
                &buffers,
                Fact::Sysctl(None),
                true,
                Some("the kernel does not have it"),
            ),
            (&ipip, Fact::KernelModule(true), true, None),
            (
                &ipip,
                Fact::KernelModule(true),
                false,
                Some("does not survive a reboot"),
            ),
            (&ipip, Fact::KernelModule(false), true, Some("not loaded")),
        ] {
            let wanted = wanted.map_or(StepStatus::InSync, |why| {
                StepStatus::OutOfSync(why.to_owned())
            });
            assert_eq!(status(action, kernel, has_file), wanted);
        }
    }

    #[test]
    fn a_file_that_undoes_a_kernel_setting_at_boot_is_a_conflict() {
        let status = |file: &str, value: &str| {
            let (key, wanted) = ("net.ipv4.ip_forward".into(), "1".into());
            let step = samples::step("set", "one", Action::Sysctl(Sysctl { key, value: wanted }));
            let line = arcus_contract::facts::BootLine {
                file: file.into(),
                value: value.into(),
            };
            let facts = [
                Fact::Sysctl(Some("1".into())),
                Fact::AtBoot(Some(line)),
                Fact::File(None),
            ];
            step_status("x", &step, &facts.map(Ok), None, &Plain)
        };
        for file in ["/etc/sysctl.conf", "/etc/sysctl.d/99-hardening.conf"] {
            let StepStatus::Conflict(problem) = status(file, "0") else {
                panic!("{file}")
            };
            assert_eq!(
                problem.message,
                format!(
                    "{file} on one sets net.ipv4.ip_forward to 0 at each boot, but it must be 1"
                )
            );
            assert!(matches!(status(file, "1"), StepStatus::OutOfSync(_)));
        }
        assert!(matches!(
            status("/etc/sysctl.d/10-early.conf", "0"),
            StepStatus::OutOfSync(_)
        ));
    }
}
