//! Steps of a plan. The host checks, compares, journals and executes them. No functions.
//!
//! A plan describes the complete desired state, not the differences. **The host skips each step that is already in sync.** Each
//! action below says when it is in sync. A step with a goal is in sync when its goal is met, and its action is in sync too.
//!
//! The host compares most steps before the run. It compares two kinds of steps only when it is their turn: a step whose target
//! (path, unit, mount point, file in `newer-than`) an earlier step of the plan also changes, and a `wait` after a remaining step.
//! A skipped step counts as done, even if steps before it are not. So a node that fails after its steps were done blocks no other.
//! But steps that run keep their order through skipped steps. Within one node, a failure also blocks through them.
//!
//! Some states are temporary, for example a unit that is stopped during a copy. The plugin omits such steps when they are no
//! longer needed.
//!
//! Generated from `wit/actions.wit` by `cargo xtask contract`.

/// A package. In sync: it is installed, in this version if one is given. A version that ends in `-*`, such as `1.34.3-*`, accepts
/// every revision. Before the first change of a run, the host looks for each package whose step waits for no other step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Package {
    /// `name`.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// `version`.
    #[cfg_attr(feature = "host", component(name = "version"))]
    pub version: Option<String>,
}

/// A directory. In sync: it exists with this mode and owner. Its parent must exist.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Directory {
    /// `path`.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
    /// `mode`.
    #[cfg_attr(feature = "host", component(name = "mode"))]
    pub mode: u32,
    /// `owner`.
    #[cfg_attr(feature = "host", component(name = "owner"))]
    pub owner: String,
    /// `group`.
    #[cfg_attr(feature = "host", component(name = "group"))]
    pub group: String,
}

/// A systemd unit. In sync: it is running, enabled and blocked as stated, and started (or reloaded) after the last change of
/// each file in `newer-than`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Service {
    /// With its suffix, for example `keepalived.service`.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// Active now. False: stopped.
    #[cfg_attr(feature = "host", component(name = "running"))]
    pub running: bool,
    /// Starts at boot.
    #[cfg_attr(feature = "host", component(name = "enabled"))]
    pub enabled: bool,
    /// Cannot be started, by hand or by a reboot, until another service step unblocks it. Cannot be combined with `running`.
    /// Unlike masking, this works for units in /etc and keeps the operator's own masks.
    #[cfg_attr(feature = "host", component(name = "blocked"))]
    pub blocked: bool,
    /// Files that the unit reads when it starts. The node records their digests at each start, so a run that stopped between
    /// writing a file and restarting the unit is completed by the next run.
    #[cfg_attr(feature = "host", component(name = "newer-than"))]
    pub newer_than: Vec<String>,
    /// Reload instead of restart if `newer-than` is the only reason.
    #[cfg_attr(feature = "host", component(name = "reload"))]
    pub reload: bool,
}

/// What may be at the mount point now. If something else is there, the step fails and changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum MayReplace {
    /// Nothing, or an empty directory.
    #[cfg_attr(feature = "host", component(name = "nothing"))]
    Nothing,
    /// A mount of this source. The host unmounts it first, and removes it from fstab.
    #[cfg_attr(feature = "host", component(name = "mount"))]
    Mount(String),
    /// A directory with files. The files stay there, hidden by the mount.
    #[cfg_attr(feature = "host", component(name = "files"))]
    Files,
}

impl MayReplace {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Mount(_) => "mount",
            Self::Files => "files",
        }
    }
}

/// A mount. In sync: it is mounted (if `live`) and in fstab (if `persist`) with this source, type and options.
/// A bind mount has the option `bind`, a directory as source and the type `none`. Source and target may be the same.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Mount {
    /// Mounted now. False: not mounted. With `persist` and the option `noauto` it also stays unmounted after a reboot.
    #[cfg_attr(feature = "host", component(name = "live"))]
    pub live: bool,
    /// As in fstab: a device, `host:/path` or `host:/volume`.
    #[cfg_attr(feature = "host", component(name = "source"))]
    pub source: String,
    /// Mount point. Created if it does not exist.
    #[cfg_attr(feature = "host", component(name = "target"))]
    pub target: String,
    /// As in fstab: `glusterfs`, `nfs`, `none`.
    #[cfg_attr(feature = "host", component(name = "fstype"))]
    pub fstype: String,
    /// As in fstab. The kernel changes options of mounted file systems, so the host compares only those in fstab.
    #[cfg_attr(feature = "host", component(name = "options"))]
    pub options: Vec<String>,
    /// Has a line in fstab. False: it has none.
    #[cfg_attr(feature = "host", component(name = "persist"))]
    pub persist: bool,
    /// What may be at the mount point now.
    #[cfg_attr(feature = "host", component(name = "may-replace"))]
    pub may_replace: crate::actions::MayReplace,
}

/// A kernel parameter. In sync: the kernel has this value, and so has the host's file `/etc/sysctl.d/60-arcus-PLUGIN-KEY.conf`.
/// A file that sets another value later in the boot is a conflict.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Sysctl {
    /// With dots, for example `net.ipv4.ip_forward`.
    #[cfg_attr(feature = "host", component(name = "key"))]
    pub key: String,
    /// As in the kernel. Several numbers are separated by spaces.
    #[cfg_attr(feature = "host", component(name = "value"))]
    pub value: String,
}

/// A command. The host cannot know its effect, so a plan must give it a goal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Command {
    /// Program and arguments, without a shell. The manifest must permit them. Runs with LC_ALL=C.
    #[cfg_attr(feature = "host", component(name = "argv"))]
    pub argv: Vec<String>,
    /// Standard input. Empty: end of file at once.
    #[cfg_attr(feature = "host", component(name = "stdin"))]
    pub stdin: Vec<crate::files::Piece>,
    /// The exit status means nothing (`grctl`), so only the goal decides. False: a status other than 0 is a failure.
    #[cfg_attr(feature = "host", component(name = "ignore-exit-status"))]
    pub ignore_exit_status: bool,
}

/// A copy of a directory on one node. In sync: the receipt exists and names this source and target.
///
/// A rollback must remove the receipt (`absent`) before all else. Otherwise the next attempt skips the copy and loses what was
/// written in between. The copy keeps modes, owners, times, links, extended attributes, ACLs and holes. It needs rsync on the
/// node and runs as a job. It fails before it starts if the target has too little space.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct CopyTree {
    /// Absolute path of an existing directory.
    #[cfg_attr(feature = "host", component(name = "source"))]
    pub source: String,
    /// Absolute path of an existing directory. The content of the source is copied into it.
    #[cfg_attr(feature = "host", component(name = "target"))]
    pub target: String,
    /// Remove files that the source does not have.
    #[cfg_attr(feature = "host", component(name = "mirror"))]
    pub mirror: bool,
    /// Compare both directories after the copy. A difference fails the step. The host reads all content on both sides, except
    /// for files that did not change since an earlier copy read them. False: the source may change during the copy.
    #[cfg_attr(feature = "host", component(name = "compare"))]
    pub compare: bool,
    /// File on this node, outside both directories. Written last, with counts and digests.
    #[cfg_attr(feature = "host", component(name = "receipt"))]
    pub receipt: String,
}

/// Copies a file to the local machine, to `.arcus/kept/`, with mode 0600. Use it before a step that puts the file's content at
/// risk. In sync: the last copy with this name has the same content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Fetch {
    /// Absolute path of a regular file.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
    /// Letters, digits, `.`, `_` and `-`. Earlier copies with this name are kept.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
}

/// A step that is only known after others are done.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Deferred {
    /// Shown as "known after ...".
    #[cfg_attr(feature = "host", component(name = "why"))]
    pub why: String,
    /// Names of cases of `action`.
    #[cfg_attr(feature = "host", component(name = "kinds"))]
    pub kinds: Vec<String>,
}

/// What a step does.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Action {
    /// Installs a package.
    #[cfg_attr(feature = "host", component(name = "package"))]
    Package(crate::actions::Package),
    /// Creates a directory.
    #[cfg_attr(feature = "host", component(name = "directory"))]
    Directory(crate::actions::Directory),
    /// Writes a file, or part of one. In sync: that part has this content, mode and owner. The file is replaced atomically.
    #[cfg_attr(feature = "host", component(name = "file"))]
    File(crate::files::File),
    /// Removes the file at this path. Never removes a directory.
    #[cfg_attr(feature = "host", component(name = "absent"))]
    Absent(String),
    /// Starts, stops, enables or blocks a systemd unit.
    #[cfg_attr(feature = "host", component(name = "service"))]
    Service(crate::actions::Service),
    /// Mounts a file system.
    #[cfg_attr(feature = "host", component(name = "mount"))]
    Mount(crate::actions::Mount),
    /// Unmounts this mount point, and removes it from fstab.
    #[cfg_attr(feature = "host", component(name = "unmount"))]
    Unmount(String),
    /// Sets a kernel parameter, now and after each boot.
    #[cfg_attr(feature = "host", component(name = "sysctl"))]
    Sysctl(crate::actions::Sysctl),
    /// Loads the kernel module with this name, now and after each boot. In sync: it is loaded or built in, and the host's file
    /// `/etc/modules-load.d/arcus-PLUGIN-NAME.conf` has its name.
    #[cfg_attr(feature = "host", component(name = "kernel-module"))]
    KernelModule(String),
    /// Runs a command. The command ends when the run ends.
    #[cfg_attr(feature = "host", component(name = "command"))]
    Command(crate::actions::Command),
    /// Runs a command that may take long. It runs as a transient systemd unit and continues when the connection ends. A later
    /// run attaches to it and does not start it again.
    #[cfg_attr(feature = "host", component(name = "job"))]
    Job(crate::actions::Command),
    /// Copies a directory with its content.
    #[cfg_attr(feature = "host", component(name = "copy-tree"))]
    CopyTree(crate::actions::CopyTree),
    /// Copies a file to the local machine.
    #[cfg_attr(feature = "host", component(name = "fetch"))]
    Fetch(crate::actions::Fetch),
    /// Does nothing. The steps after it start when its goal is met. Without a goal it joins several steps into one.
    #[cfg_attr(feature = "host", component(name = "wait"))]
    Wait,
    /// A step that is only known after others are done. The host shows it and does not execute it. Steps after it also wait.
    /// After the other steps, a new plan must have an action of one of these kinds with the same id, node and disruptions.
    #[cfg_attr(feature = "host", component(name = "deferred"))]
    Deferred(crate::actions::Deferred),
}

impl Action {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Package(_) => "package",
            Self::Directory(_) => "directory",
            Self::File(_) => "file",
            Self::Absent(_) => "absent",
            Self::Service(_) => "service",
            Self::Mount(_) => "mount",
            Self::Unmount(_) => "unmount",
            Self::Sysctl(_) => "sysctl",
            Self::KernelModule(_) => "kernel-module",
            Self::Command(_) => "command",
            Self::Job(_) => "job",
            Self::CopyTree(_) => "copy-tree",
            Self::Fetch(_) => "fetch",
            Self::Wait => "wait",
            Self::Deferred(_) => "deferred",
        }
    }
}

/// The condition that decides whether a step is done, if its action cannot. The host evaluates it while it plans, and skips the
/// step if it is met. After the action it evaluates the goal until it is met, has failed, or the time is over.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Goal {
    /// What to read, from any nodes.
    #[cfg_attr(feature = "host", component(name = "requests"))]
    pub requests: Vec<crate::facts::Request>,
    /// Plain words that the operator sees as "until ...". `evaluate-goals` gets them back.
    #[cfg_attr(feature = "host", component(name = "expect"))]
    pub expect: String,
    /// Seconds to wait after the action has ended.
    #[cfg_attr(feature = "host", component(name = "within-s"))]
    pub within_s: u32,
}

/// A risk while a step runs. The operator accepts each one separately (`--accept`).
#[derive(Debug, Clone, Copy, PartialOrd, Ord, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(enum)
)]
#[repr(u8)]
pub enum Disruption {
    /// Stored data may be lost. The operator accepts it by name. That is the subject of the step's id, unless it is the
    /// step's node (`wipe:data` loses `data`). Otherwise it is the path in the action (`web1:/srv/data`), or else the node.
    #[cfg_attr(feature = "host", component(name = "data"))]
    Data,
    /// A group may lose its majority.
    #[cfg_attr(feature = "host", component(name = "quorum"))]
    Quorum,
    /// Users may be interrupted for a short time.
    #[cfg_attr(feature = "host", component(name = "outage"))]
    Outage,
    /// The host manages from now on what others have set up. The operator accepts it by name, as for `data`.
    #[cfg_attr(feature = "host", component(name = "adopt"))]
    Adopt,
}

impl Disruption {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Data => "data",
            Self::Quorum => "quorum",
            Self::Outage => "outage",
            Self::Adopt => "adopt",
        }
    }

    /// Lifts a guest's value.
    ///
    /// # Safety
    /// The canonical ABI has checked the range.
    #[doc(hidden)]
    #[allow(unsafe_code, reason = "wit-bindgen expects an unsafe function")]
    pub unsafe fn _lift(value: u8) -> Self {
        match value {
            0 => Self::Data,
            1 => Self::Quorum,
            2 => Self::Outage,
            3 => Self::Adopt,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// What a group runs one at a time.
#[derive(Debug, Clone, Copy, PartialOrd, Ord, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(enum)
)]
#[repr(u8)]
pub enum GroupKind {
    /// One step, until its goal is met. The next one can be on any node.
    #[cfg_attr(feature = "host", component(name = "step"))]
    Step,
    /// One node, for rolling restarts and upgrades. The steps of the next node start when all steps of the node before are done
    /// and their goals are met. A step belongs to the node that it concerns (`about`).
    #[cfg_attr(feature = "host", component(name = "node"))]
    Node,
}

impl GroupKind {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Step => "step",
            Self::Node => "node",
        }
    }

    /// Lifts a guest's value.
    ///
    /// # Safety
    /// The canonical ABI has checked the range.
    #[doc(hidden)]
    #[allow(unsafe_code, reason = "wit-bindgen expects an unsafe function")]
    pub unsafe fn _lift(value: u8) -> Self {
        match value {
            0 => Self::Step,
            1 => Self::Node,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// Steps of a plugin that never run at the same time in the whole cluster. A failure stops the group. Steps and nodes start in
/// the order of the plan, so put the holder of an address, or a leader, last.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Group {
    /// The same for all steps of the group.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// The same for all steps of the group.
    #[cfg_attr(feature = "host", component(name = "kind"))]
    pub kind: crate::actions::GroupKind,
}

/// A milestone, and the nodes that must have reached it. Without nodes: any node. A milestone is reached when at least one step
/// provides it and all steps that provide it are done or skipped. So a node without a plan never reaches one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Need {
    /// `milestone`.
    #[cfg_attr(feature = "host", component(name = "milestone"))]
    pub milestone: String,
    /// `nodes`.
    #[cfg_attr(feature = "host", component(name = "nodes"))]
    pub nodes: Vec<crate::types::NodeName>,
}

/// One step of a plan.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Step {
    /// `VERB:SUBJECT`, for example `mount:web1`. Unique in the plugin, and the same in every plan for the same thing.
    #[cfg_attr(feature = "host", component(name = "id"))]
    pub id: String,
    /// Node that executes the step. A node executes one step at a time, in the order of the plan. Jobs without a group that
    /// concern different nodes run in parallel. Use `after` or `needs` for every order that matters.
    #[cfg_attr(feature = "host", component(name = "node"))]
    pub node: crate::types::NodeName,
    /// Node that the step concerns, if it is another one: a manager adds a compute node. Used by `--limit` and in reports.
    #[cfg_attr(feature = "host", component(name = "about"))]
    pub about: Option<crate::types::NodeName>,
    /// An imperative with its object: `mount /srv/shared`.
    #[cfg_attr(feature = "host", component(name = "title"))]
    pub title: String,
    /// What to do.
    #[cfg_attr(feature = "host", component(name = "action"))]
    pub action: crate::actions::Action,
    /// Ids of steps of this plan that must be done first, on any node. An unknown id is an error.
    #[cfg_attr(feature = "host", component(name = "after"))]
    pub after: Vec<String>,
    /// Milestones that must be reached first. See `inputs`.
    #[cfg_attr(feature = "host", component(name = "needs"))]
    pub needs: Vec<crate::actions::Need>,
    /// Milestones that this node reaches when the step is done.
    #[cfg_attr(feature = "host", component(name = "provides"))]
    pub provides: Vec<String>,
    /// Limits the steps that run at the same time.
    #[cfg_attr(feature = "host", component(name = "group"))]
    pub group: Option<crate::actions::Group>,
    /// Runs once per cluster. The host executes it only if it got an answer to every request of its goal in this run.
    #[cfg_attr(feature = "host", component(name = "once"))]
    pub once: bool,
    /// When the step is done. None: when its action is.
    #[cfg_attr(feature = "host", component(name = "goal"))]
    pub goal: Option<crate::actions::Goal>,
    /// How to undo a step that a drill applies before its fault. None: the step stays. An apply never undoes a step.
    #[cfg_attr(feature = "host", component(name = "undo"))]
    pub undo: Option<crate::actions::Action>,
    /// Risks. Empty: none.
    #[cfg_attr(feature = "host", component(name = "disrupts"))]
    pub disrupts: Vec<crate::actions::Disruption>,
    /// Time limit of the action in seconds.
    #[cfg_attr(feature = "host", component(name = "timeout-s"))]
    pub timeout_s: u32,
}

/// A plan.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct Desired {
    /// All steps of the desired state, in the preferred order.
    #[cfg_attr(feature = "host", component(name = "steps"))]
    pub steps: Vec<crate::actions::Step>,
    /// Shown with every plan: accepted risks, untested combinations.
    #[cfg_attr(feature = "host", component(name = "warnings"))]
    pub warnings: Vec<crate::types::Problem>,
}
