//! Checks the plans and probes of a plugin against the permissions in its manifest.

mod checks;
mod drill;
pub mod offers;

use std::collections::{BTreeMap, BTreeSet};

use arcus_contract::actions::{Action, Command, Desired, GroupKind, Step};
use arcus_contract::facts::{Probe, Request};
use arcus_contract::files::{Content, File, Part, Piece};
use arcus_contract::types::{Node, Problem};

use crate::manifest::{Concern, Manifest, Permissions};
use crate::{file_match, pattern};

pub use checks::{checks, quick_checks};
pub use drill::{drill, drill_steps};

/// Files whose content no plugin can read, whatever its permissions are. Their metadata is readable.
const PRIVATE: [&str; 7] = [
    "/etc/shadow",
    "/etc/shadow-",
    "/etc/gshadow",
    "/etc/ssh",
    "/root/.ssh",
    "/var/lib/arcus",
    "/proc",
];
/// Harmless files below `/proc`.
const PROC: [&str; 4] = [
    "/proc/cmdline",
    "/proc/meminfo",
    "/proc/modules",
    "/proc/filesystems",
];

/// Parts of files are made in memory, and an artifact can have several GB.
const ARTIFACT_IS_WHOLE: &str = "an artifact is always a whole file";

/// Whether the content of a path is hidden from all plugins, diffs, journals and reports.
pub fn is_private(path: &str) -> bool {
    let home_keys = path
        .strip_prefix("/home/")
        .is_some_and(|rest| rest.split('/').nth(1) == Some(".ssh"));
    home_keys
        || (PRIVATE.iter().any(|prefix| pattern::is_under(path, prefix))
            && !PROC.contains(&path)
            && !path.ends_with(".pub"))
}

/// Something that a plugin may not do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{plugin}: {}{reason}", if step.is_empty() { String::new() } else { format!("step `{step}`: ") })]
pub struct Denial {
    pub plugin: String,
    /// The step's id. Empty if the whole plan is wrong.
    pub step: String,
    /// The missing permission as in the manifest, such as `permissions.write = "/etc"`. `None`: the plan is wrong, and no
    /// permission would allow it.
    pub permission: Option<String>,
    /// Why it is denied.
    pub reason: String,
}

/// Checks the structure of a plan, and every step against the manifest.
///
/// # Errors
/// All denials.
pub fn plan(manifest: &Manifest, nodes: &[Node], desired: &Desired) -> Result<(), Vec<Denial>> {
    let mut denials = Vec::new();
    let known: BTreeMap<&str, &Node> = nodes
        .iter()
        .map(|node| (node.name.as_str(), node))
        .collect();
    let ids: BTreeSet<&str> = desired.steps.iter().map(|step| step.id.as_str()).collect();
    let mut seen = BTreeSet::new();
    let mut groups: BTreeMap<&str, GroupKind> = BTreeMap::new();
    for step in &desired.steps {
        let mut deny = |permission: Option<String>, reason: String| {
            denials.push(Denial {
                plugin: manifest.name.clone(),
                step: step.id.clone(),
                permission,
                reason,
            });
        };
        if !seen.insert(&step.id) {
            deny(None, "its id is used twice".into());
        }
        if step.id.is_empty()
            || step.id.len() > 200
            || step
                .id
                .chars()
                .any(|c| c.is_control() || c.is_whitespace() || c == '/')
        {
            deny(
                None,
                "an id must have 1 to 200 characters, without blanks, slashes and control characters"
                    .into(),
            );
        }
        if let Some(group) = &step.group
            && *groups.entry(&group.name).or_insert(group.kind) != group.kind
        {
            deny(None, format!("its group `{}` has two kinds", group.name));
        }
        for after in &step.after {
            if !ids.contains(after.as_str()) {
                deny(
                    None,
                    format!("it runs after `{after}`, which is not in the plan"),
                );
            } else if *after == step.id {
                deny(None, "it runs after itself".into());
            }
        }
        match known.get(step.node.as_str()) {
            None => deny(None, format!("the cluster has no node `{}`", step.node)),
            Some(node) if !may_change(&manifest.permissions, node) => {
                deny(
                    Some(format!("permissions.roles = {:?}", node.roles)),
                    format!("{} has none of the roles this plugin may touch", step.node),
                );
            }
            Some(_) => {}
        }
        for milestone in step
            .provides
            .iter()
            .filter(|milestone| !may_provide(manifest.concern, milestone))
        {
            deny(
                None,
                format!("it provides `{milestone}`, which belongs to another kind of plugin"),
            );
        }
        self::step(manifest, step, &mut deny);
    }
    all_allowed(denials)
}

fn all_allowed(denials: Vec<Denial>) -> Result<(), Vec<Denial>> {
    if denials.is_empty() {
        Ok(())
    } else {
        Err(denials)
    }
}

/// Checks whether a plugin may send a probe.
///
/// # Errors
/// `node.denied` with the missing permission; the plugin gets it as the answer.
pub fn permit(manifest: &Manifest, request: &Request) -> Result<(), Problem> {
    let refuse = |reason: String| {
        let message = format!("{} may not run this probe: {reason}", manifest.name);
        Err(request.problem("node.denied", message).help(format!(
            "add the permission to the plugin's manifest, then run `arcus plugin approve {}`",
            manifest.name
        )))
    };
    let denied = |permission: String| refuse(format!("missing permission {permission}"));
    match &request.probe {
        Probe::File(file) if file.content > 0 && is_private(&file.path) => {
            refuse(format!("no plugin may read {}", file.path))
        }
        Probe::File(file) if !may_read(manifest, &file.path) => {
            denied(format!("permissions.read = {:?}", file.path))
        }
        Probe::FileIs(file) if !may_read(manifest, &file.path) => {
            denied(format!("permissions.read = {:?}", file.path))
        }
        Probe::FileIs(file) if is_part_of_artifact(file) => refuse(ARTIFACT_IS_WHOLE.into()),
        Probe::FileIs(file) => missing_for_comparison(manifest, file).map_or(Ok(()), denied),
        Probe::FileChange((path, _)) if !may_read(manifest, path) => {
            denied(format!("permissions.read = {path:?}"))
        }
        Probe::Directory(path) if !may_read(manifest, path) => {
            denied(format!("permissions.read = {path:?}"))
        }
        Probe::OpenFiles(path) if !may_read(manifest, path) => {
            denied(format!("permissions.read = {path:?}"))
        }
        Probe::Query(query) => match manifest.query(&query.id) {
            None => denied(format!("permissions.query with id = {:?}", query.id)),
            Some(known) => known.filled(&query.args).map(drop).or_else(|reason| {
                refuse(format!(
                    "query {:?} does not accept these arguments: {reason}",
                    query.id
                ))
            }),
        },
        Probe::Objects(probe) => {
            crate::objects::permit(&manifest.permissions, probe).or_else(refuse)
        }
        // Allowed by the guards above.
        Probe::File(_) | Probe::FileChange(_) | Probe::Directory(_) | Probe::OpenFiles(_) => Ok(()),
        // Every plugin may send these. Add a new probe here, or above with its permission.
        Probe::Os
        | Probe::Hardware
        | Probe::Mounts
        | Probe::BlockDevices
        | Probe::Interfaces
        | Probe::Routes
        | Probe::Sockets
        | Probe::Clock
        | Probe::Package(_)
        | Probe::Service(_)
        | Probe::KernelModule(_)
        | Probe::Sysctl(_)
        | Probe::Neighbour(_)
        | Probe::VrrpHeard(_)
        | Probe::Reach(_)
        | Probe::Job(_)
        | Probe::AtBoot(_) => Ok(()),
    }
}

/// The missing permission for the desired content. Comparing a file reveals whether it has this content.
fn missing_for_comparison(manifest: &Manifest, file: &File) -> Option<String> {
    let permissions = &manifest.permissions;
    match &file.content {
        Content::NodeFile((_, path)) if !may_read(manifest, path) => {
            Some(format!("permissions.read = {path:?}"))
        }
        Content::Artifact(name) if !permissions.artifacts.contains(name) => {
            Some(format!("permissions.artifacts = [{name:?}]"))
        }
        Content::Pieces(pieces) => pieces
            .iter()
            .filter_map(Piece::secret)
            .find(|name| !permissions.secrets.contains_key(*name))
            .map(|name| format!("permissions.secrets.{name}")),
        _ => None,
    }
}

fn is_part_of_artifact(file: &File) -> bool {
    matches!(file.content, Content::Artifact(_)) && file.part != Part::Whole
}

/// Whether a kind of plugin may provide a milestone. The contract's milestones each belong to one; others are free.
fn may_provide(concern: Concern, milestone: &str) -> bool {
    match milestone.split('.').next() {
        Some("storage") => matches!(concern, Concern::Storage | Concern::Migration),
        Some("vip") => concern == Concern::Gateway,
        Some("kubernetes") => concern == Concern::Kubernetes,
        Some("network") => concern == Concern::Network,
        Some("platform") => concern == Concern::Platform,
        _ => true,
    }
}

fn step(manifest: &Manifest, step: &Step, deny: &mut impl FnMut(Option<String>, String)) {
    let permissions = &manifest.permissions;
    action(manifest, &step.action, deny);
    if let Some(undo) = &step.undo {
        action(manifest, undo, deny);
    }
    if let Action::Deferred(later) = &step.action {
        for kind in &later.kinds {
            if kind != "wait" && !permissions.actions.contains(kind) {
                deny(
                    Some(format!("permissions.actions = [{kind:?}]")),
                    format!("it may become the action `{kind}`, which the plugin may not use"),
                );
            }
        }
        if later.kinds.is_empty() {
            deny(
                None,
                "a deferred step must name the kinds of action it may become".into(),
            );
        }
    }
    if matches!(step.action, Action::Command(_) | Action::Job(_)) && step.goal.is_none() {
        deny(None, "a command or job needs a goal".into());
    }
    if step.once && step.goal.is_none() {
        deny(
            None,
            "a step with `once` needs a goal, which shows whether it was done".into(),
        );
    }
    for request in step.goal.iter().flat_map(|goal| &goal.requests) {
        if let Err(problem) = permit(manifest, request) {
            deny(
                None,
                format!(
                    "its goal has a probe without permission: {}",
                    problem.message
                ),
            );
        }
    }
}

fn action(manifest: &Manifest, action: &Action, deny: &mut impl FnMut(Option<String>, String)) {
    let permissions = &manifest.permissions;
    let kind = action.word();
    if !matches!(action, Action::Wait | Action::Deferred(_))
        && !permissions.actions.iter().any(|have| have == kind)
    {
        deny(
            Some(format!("permissions.actions = [{kind:?}]")),
            format!("it may not use the action `{kind}`"),
        );
        return;
    }
    let mut write = |path: &str| {
        if !may_write(manifest, path) {
            deny(
                Some(format!("permissions.write = {path:?}")),
                format!("it may not write {path}"),
            );
        }
    };
    match action {
        Action::Package(package) if !permissions.packages.contains(&package.name) => {
            deny(
                Some(format!("permissions.packages = {:?}", package.name)),
                format!("it may not install {}", package.name),
            );
        }
        Action::Directory(directory) => write(&directory.path),
        Action::Absent(path) | Action::Unmount(path) => write(path),
        Action::Mount(mount) => {
            write(&mount.target);
            // A mount makes the source writable at its target.
            local_directories(&mount.source, &mount.fstype, &mount.options).for_each(write);
        }
        Action::CopyTree(copy) => {
            write(&copy.target);
            write(&copy.receipt);
            if !may_read(manifest, &copy.source) {
                deny(
                    Some(format!("permissions.read = {:?}", copy.source)),
                    format!("it may not read {}", copy.source),
                );
            }
            if let Some(private) = is_private(&copy.source)
                .then_some(copy.source.as_str())
                .or_else(|| private_below(&copy.source))
            {
                deny(None, format!("no plugin may copy {private}"));
            }
        }
        Action::Fetch(fetch) => {
            if !may_read(manifest, &fetch.path) {
                deny(
                    Some(format!("permissions.read = {:?}", fetch.path)),
                    format!("it may not read {}", fetch.path),
                );
            }
            if is_private(&fetch.path) {
                deny(None, format!("no plugin may read {}", fetch.path));
            }
            let ok = |b: u8| b.is_ascii_alphanumeric() || b"._-".contains(&b);
            if fetch.name.is_empty()
                || fetch.name.len() > 100
                || fetch.name.starts_with('.')
                || !fetch.name.bytes().all(ok)
            {
                deny(
                    None,
                    format!("{:?} is not a valid name for a fetched file", fetch.name),
                );
            }
        }
        Action::File(file) => {
            write(&file.path);
            self::file(manifest, file, deny);
        }
        Action::Service(service) if !permissions.services.contains(&service.name) => {
            deny(
                Some(format!("permissions.services = {:?}", service.name)),
                format!("it may not change {}", service.name),
            );
        }
        Action::Sysctl(sysctl) => {
            if !permissions.sysctls.contains(&sysctl.key) {
                deny(
                    Some(format!("permissions.sysctls = {:?}", sysctl.key)),
                    format!("it may not set {}", sysctl.key),
                );
            }
            if sysctl.value.trim().is_empty() || sysctl.value.chars().any(char::is_control) {
                deny(
                    None,
                    format!("{:?} is not a value for {}", sysctl.value, sysctl.key),
                );
            }
        }
        Action::KernelModule(name) if !permissions.kernel_modules.contains(name) => {
            deny(
                Some(format!("permissions.kernel-modules = {name:?}")),
                format!("it may not load the kernel module {name}"),
            );
        }
        Action::Command(command) | Action::Job(command) => {
            secrets(manifest, &command.stdin, deny);
            if !allows_command(manifest, command) {
                deny(
                    Some(format!(
                        "permissions.command with argv = {:?}",
                        command.argv
                    )),
                    format!(
                        "its manifest does not allow the command `{}`",
                        command.argv.join(" ")
                    ),
                );
            }
        }
        // Allowed by the guards above; `wait` and `deferred` change nothing. Add a new action above, with its permission.
        Action::Package(_)
        | Action::Service(_)
        | Action::KernelModule(_)
        | Action::Wait
        | Action::Deferred(_) => {}
    }
}

fn file(manifest: &Manifest, file: &File, deny: &mut impl FnMut(Option<String>, String)) {
    match &file.content {
        Content::Pieces(pieces) => secrets(manifest, pieces, deny),
        Content::Artifact(name) if !manifest.permissions.artifacts.contains(name) => {
            deny(
                Some(format!("permissions.artifacts = [{name:?}]")),
                format!("it may not use the artifact `{name}`"),
            );
        }
        Content::NodeFile((_, path)) if !may_read(manifest, path) => {
            deny(
                Some(format!("permissions.read = {path:?}")),
                format!("it may not copy {path}"),
            );
        }
        // A private file may only be copied to a private path.
        Content::NodeFile((_, path)) if is_private(path) && !is_private(&file.path) => {
            deny(
                None,
                format!(
                    "{path} is private, but {} is readable for plugins",
                    file.path
                ),
            );
        }
        _ => {}
    }
    if is_part_of_artifact(file) {
        deny(None, ARTIFACT_IS_WHOLE.into());
    }
    if file.mode > 0o7777 {
        deny(None, format!("{:o} is not a file mode", file.mode));
    }
}

/// Directories of the node that a mount makes accessible at its target. Devices and network sources are not included.
fn local_directories<'a>(
    source: &'a str,
    fstype: &str,
    options: &'a [String],
) -> impl Iterator<Item = &'a str> {
    let overlay = fstype == "overlay";
    let options = options
        .iter()
        .filter(move |_| overlay)
        .filter_map(|option| option.split_once('='));
    let layers = options
        .filter(|(key, _)| key.ends_with("dir"))
        .flat_map(|(_, paths)| paths.split(':'));
    std::iter::once(source)
        .chain(layers)
        .filter(|place| place.starts_with('/') && !pattern::is_under(place, "/dev"))
}

/// A path below this directory that no plugin may read.
fn private_below(folder: &str) -> Option<&'static str> {
    let homes = (pattern::is_under(folder, "/home") && folder.matches('/').count() < 3)
        .then_some("/home/*/.ssh");
    PRIVATE
        .into_iter()
        .find(|private| pattern::is_under(private, folder))
        .or(homes)
}

fn secrets(manifest: &Manifest, pieces: &[Piece], deny: &mut impl FnMut(Option<String>, String)) {
    for piece in pieces {
        if let Some(name) = piece.secret()
            && !manifest.permissions.secrets.contains_key(name)
        {
            deny(
                Some(format!("permissions.secrets.{name}")),
                format!("it may not use the secret `{name}`"),
            );
        }
    }
}

fn allows_command(manifest: &Manifest, command: &Command) -> bool {
    let text = command.stdin.iter().map(|piece| match piece {
        Piece::Text(text) => Some(text.clone()),
        Piece::Secret(name) => Some(format!("secret-{name}")),
        // A fallback is text of the plugin that the template would not restrict.
        Piece::EncodedSecret(secret) if secret.fallback.is_some() => None,
        Piece::EncodedSecret(secret) => {
            let example = format!("{}secret-{}", secret.prefix, secret.name);
            file_match::encode(secret.encoding, example.as_bytes())
        }
    });
    let Some(stdin) = text.collect::<Option<String>>() else {
        return false;
    };
    manifest.permissions.command.iter().any(|known| {
        pattern::matches(&known.argv, &known.options, &command.argv)
            && match &known.stdin {
                Some(template) => pattern::matches_text(template, &stdin),
                None => command.stdin.is_empty(),
            }
    })
}

fn may_read(manifest: &Manifest, path: &str) -> bool {
    let permissions = &manifest.permissions;
    permissions
        .read
        .iter()
        .chain(&permissions.write)
        .any(|prefix| pattern::is_under(path, prefix))
}

fn may_write(manifest: &Manifest, path: &str) -> bool {
    manifest
        .permissions
        .write
        .iter()
        .any(|prefix| pattern::is_under(path, prefix))
}

fn may_change(permissions: &Permissions, node: &Node) -> bool {
    let by_role = permissions.roles.iter().any(|role| node.has_role(role));
    match &permissions.nodes {
        None => by_role || permissions.roles.is_empty(),
        Some(nodes) => by_role || nodes.contains(&node.name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arcus_contract::actions::{CopyTree, MayReplace, Mount, Sysctl};

    const MANIFEST: &str = "name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n\
        [permissions]\nactions = [\"file\"]\nwrite = [\"/srv\"]\nartifacts = [\"mine\"]\n[permissions.secrets.mine]\norigin = \"operator\"\n";

    #[test]
    fn comparing_a_file_needs_permission_for_its_content() {
        let manifest = Manifest::from_toml(MANIFEST).unwrap();
        let asked_part = |part: Part, content: Content| {
            let file = File {
                path: "/srv/x".into(),
                part,
                content,
                mode: 0o644,
                owner: "root".into(),
                group: "root".into(),
                keep_original: false,
            };
            permit(
                &manifest,
                &Request {
                    node: "one".into(),
                    probe: Probe::FileIs(file),
                },
            )
            .map_err(|problem| problem.message)
        };
        let asked = |content: Content| asked_part(Part::Whole, content);
        let secret =
            |name: &str| Content::Pieces(vec![Piece::Text("a".into()), Piece::Secret(name.into())]);
        for good in [
            secret("mine"),
            Content::Artifact("mine".into()),
            Content::NodeFile(("two".into(), "/srv/y".into())),
        ] {
            assert_eq!(asked(good), Ok(()));
        }
        for (bad, missing) in [
            (secret("theirs"), "permissions.secrets.theirs"),
            (Content::Artifact("theirs".into()), "permissions.artifacts"),
            (
                Content::NodeFile(("two".into(), "/etc/shadow".into())),
                "permissions.read",
            ),
        ] {
            assert!(asked(bad).unwrap_err().contains(missing), "{missing}");
        }
        let part = asked_part(Part::Block("x".into()), Content::Artifact("mine".into()));
        assert!(part.unwrap_err().ends_with(ARTIFACT_IS_WHOLE));
    }

    #[test]
    fn private_files_cannot_be_made_readable() {
        let text = MANIFEST
            .replace("\"file\"", "\"file\", \"copy-tree\", \"mount\"")
            .replace("[permissions]\n", "[permissions]\nread = [\"/\"]\n");
        let manifest = Manifest::from_toml(&text).unwrap();
        let denied = |wanted: Action| {
            let mut all = Vec::new();
            action(&manifest, &wanted, &mut |_, reason| all.push(reason));
            all
        };
        let carried = |from: &str| {
            Action::File(File {
                path: "/srv/x".into(),
                part: Part::Whole,
                content: Content::NodeFile(("two".into(), from.into())),
                mode: 0o600,
                owner: "root".into(),
                group: "root".into(),
                keep_original: false,
            })
        };
        let copied = |from: &str| {
            Action::CopyTree(CopyTree {
                source: from.into(),
                target: "/srv/x".into(),
                mirror: false,
                compare: false,
                receipt: "/srv/receipt".into(),
            })
        };
        let mounted = |source: &str, fstype: &str, options: &[&str]| {
            let options = options.iter().map(|option| (*option).to_owned()).collect();
            Action::Mount(Mount {
                live: true,
                source: source.into(),
                target: "/srv/x".into(),
                fstype: fstype.into(),
                options,
                persist: false,
                may_replace: MayReplace::Nothing,
            })
        };
        for good in [
            carried("/etc/hosts"),
            copied("/opt/data"),
            mounted("10.0.0.9:/etc", "nfs4", &[]),
            mounted("/srv/y", "none", &["bind"]),
            mounted("/dev/sdb", "xfs", &[]),
        ] {
            assert_eq!(denied(good), Vec::<String>::new());
        }
        for (bad, words) in [
            (
                carried("/root/.ssh/id_rsa"),
                "/root/.ssh/id_rsa is private, but /srv/x is readable for plugins",
            ),
            (copied("/root/.ssh"), "no plugin may copy /root/.ssh"),
            (copied("/root"), "no plugin may copy /root/.ssh"),
            (copied("/home/eva"), "no plugin may copy /home/*/.ssh"),
            (mounted("/", "none", &["bind"]), "it may not write /"),
            (mounted("/etc", "none", &["rbind"]), "it may not write /etc"),
            (
                mounted(
                    "overlay",
                    "overlay",
                    &["lowerdir=/srv/l:/root", "upperdir=/srv/u", "workdir=/srv/w"],
                ),
                "it may not write /root",
            ),
        ] {
            assert_eq!(denied(bad), [words]);
        }
    }

    #[test]
    fn kernel_settings_need_permission() {
        let text = MANIFEST
            .replace("\"file\"", "\"sysctl\", \"kernel-module\"")
            .replace(
                "[permissions]\n",
                "[permissions]\nsysctls = [\"vm.swappiness\"]\nkernel-modules = [\"ipip\"]\n",
            );
        let manifest = Manifest::from_toml(&text).unwrap();
        let denied = |wanted: Action| {
            let mut all = Vec::new();
            action(&manifest, &wanted, &mut |_, reason| all.push(reason));
            all
        };
        let sysctl = |key: &str, value: &str| {
            Action::Sysctl(Sysctl {
                key: key.into(),
                value: value.into(),
            })
        };
        assert!(denied(sysctl("vm.swappiness", "10")).is_empty());
        assert!(denied(Action::KernelModule("ipip".into())).is_empty());
        for (bad, words) in [
            (sysctl("vm.panic_on_oom", "1"), "may not set"),
            (sysctl("vm.swappiness", "1\nkernel.x = 1"), "is not a value"),
            (Action::KernelModule("dccp".into()), "may not load"),
        ] {
            let reasons = denied(bad);
            assert!(
                reasons.len() == 1 && reasons[0].contains(words),
                "{reasons:?}"
            );
        }
    }

    #[test]
    fn a_plugin_cannot_provide_milestones_of_other_concerns() {
        let mine = |milestone: &str| may_provide(Concern::Storage, milestone);
        assert!(mine("storage.mounted") && mine("storage-x.filled"));
        assert!(!mine("vip.answering") && !mine("platform.initialised") && !mine("network.ready"));
        assert!(
            may_provide(Concern::Migration, "storage.mounted")
                && !may_provide(Concern::Gateway, "storage.mounted")
        );
    }
}
