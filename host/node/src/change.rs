//! The changes that a node can perform, and their outcomes.
use std::{fmt, io, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::Hidden;
use crate::watch::{DrillNote, Watch};

/// One complete change. The node decides only whether the expected state still exists.
#[derive(Debug, Clone)]
pub enum Change {
    /// Installs a package with apt, dnf or yum from the configured repositories. The installation does not start the
    /// package's services.
    Package {
        /// Without architecture, version or pattern.
        name: String,
        /// Exact version; `None` installs the default one.
        version: Option<String>,
    },
    /// Creates a directory, or sets mode and owner of an existing one. Its parent must exist.
    Directory {
        /// Absolute path.
        path: String,
        /// Permission bits.
        mode: u32,
        /// Owner's name.
        owner: String,
        /// Group's name.
        group: String,
        /// Allows a parent directory in which other users than root can write.
        shared_parent: bool,
    },
    /// Replaces the whole file: writes a temporary file beside it, then renames it. Follows symbolic links in folders of
    /// the system that only root can change, and refuses others.
    WriteFile {
        /// Absolute path.
        path: String,
        content: Source,
        /// Permission bits.
        mode: u32,
        /// Owner's name.
        owner: String,
        /// Group's name.
        group: String,
        /// Copies the original file to `<path>.arcus-original` before the first change. The copy is never replaced.
        keep_original: bool,
        /// The plan has the whole content, not a part of it. Then the node records the digest: as long as the file has this
        /// content, it provides nothing to others.
        whole: bool,
        /// What must exist at the path before the change.
        expect: Expect,
        /// Allows a parent directory in which other users than root can write.
        shared_parent: bool,
    },
    /// Removes a file or a symbolic link (not its target), never a directory. Succeeds if nothing exists at the path.
    Remove {
        /// Absolute path.
        path: String,
        /// What must exist at the path before the change. `Absent` counts as `Any`.
        expect: Expect,
        /// Allows a parent directory in which other users than root can write.
        shared_parent: bool,
    },
    /// Performs the actions in order. Runs `systemctl daemon-reload` first if systemd needs it.
    Service {
        /// Name of the unit with its suffix.
        name: String,
        /// Files that the unit reads when it starts. The node records their digests.
        reads: Vec<String>,
        actions: Vec<ServiceAction>,
    },
    /// Mounts a file system now, and adds it to fstab if `persist` is set. Refuses to replace an unexpected mount.
    Mount {
        /// If false, unmounts it now and keeps only the fstab line.
        live: bool,
        /// In the format of fstab.
        source: String,
        /// Mount point. Created if it does not exist. Identifies the line in fstab.
        target: String,
        /// In the format of fstab.
        fstype: String,
        /// In the format of fstab.
        options: Vec<String>,
        /// Whether fstab has a line for it.
        persist: bool,
        /// What the mount may replace.
        may_replace: MayReplace,
    },
    /// Unmounts a file system and removes its line from fstab.
    Unmount {
        /// Mount point.
        target: String,
        /// Refuses if another source is mounted there, or fstab names another source.
        source: Option<String>,
    },
    /// Changes a setting of the running kernel, then writes the file that repeats this after each boot. If the file cannot
    /// be written, undoes the change.
    KernelSetting {
        /// Program and arguments that change the setting, without a shell. Empty: it is already active.
        argv: Vec<String>,
        /// Program and arguments that restore the previous setting. Empty: nothing to restore.
        undo: Vec<String>,
        /// Absolute path of the file. Its directory must exist.
        path: String,
        /// The whole content of the file.
        text: String,
    },
    /// Runs a command. When its time is over or the connection is lost, it gets SIGTERM, then SIGKILL.
    Command {
        /// Program and arguments, without a shell.
        argv: Vec<String>,
        stdin: Hidden,
        /// Whether any exit status is a success.
        ignore_exit_status: bool,
    },
    /// Starts a job: a command in a transient unit that continues without a connection. Does not wait for its end;
    /// `NodeRequest::Probe(Probe::Job)` reads its state. If a job with this id already runs, starts nothing.
    Job {
        /// Step id. Also the name of the job's folder.
        id: String,
        /// Program and arguments, without a shell.
        argv: Vec<String>,
        stdin: Hidden,
        /// Start the job again if an earlier one ended or the machine restarted. Otherwise the earlier result counts.
        again: bool,
        /// Addresses, ranges and names for which it uses no proxy of the node.
        direct: Vec<String>,
    },
    /// Copies a directory tree to another place on the same node, as a job, and then writes a receipt.
    CopyTree {
        /// Step id. Also the name of the job's folder.
        id: String,
        /// Absolute path of the directory whose content is copied.
        source: String,
        /// Absolute path.
        target: String,
        /// Remove files that the source does not have.
        mirror: bool,
        /// Compare both trees after the copy.
        compare: bool,
        /// Path of the receipt, which is written last. Its directory must exist.
        receipt: String,
    },
    /// Takes the cluster's lock on this node. Refuses with `lock.held` if another run holds it, unless that run has
    /// been silent for `stale_after_s` or is the run `over`. Refuses with `lock.epoch` if the fencing token is not
    /// higher than the stored one.
    LockTake {
        owner: LockOwner,
        /// Seconds without a heartbeat after which the lock can be taken over.
        stale_after_s: u32,
        /// Run whose lock can be taken over at once: its process is dead, or the operator has confirmed it.
        over: Option<String>,
    },
    /// Sends a heartbeat: the run still uses the lock. Ends as `Fenced` if the run no longer holds the lock.
    LockBeat {
        /// Id of the run.
        run: String,
    },
    /// Ends the scripts of the run on this node after their current task. Later tasks are `NotReached`.
    StopRun {
        /// Id of the run.
        run: String,
    },
    /// Releases the lock. Succeeds without a change if the run does not hold the lock.
    LockRelease {
        /// Id of the run.
        run: String,
    },
    /// Stores a secret on the node. Succeeds if the same value is stored; another value is `Stale`.
    KeepSecret {
        /// Name in the manifest.
        name: String,
        value: Hidden,
    },
    /// Sets a timer on the node that runs a command, unless it is disarmed first. Drills restore nodes with it.
    Arm {
        /// Name of the timer. Replaces a timer with the same name.
        id: String,
        /// Delay in seconds.
        after_s: u32,
        /// Program and arguments, without a shell.
        argv: Vec<String>,
    },
    /// Removes the timer. Succeeds if it does not exist.
    Disarm {
        /// Name of the timer.
        id: String,
    },
    /// Runs the timer's command now and removes the timer. Succeeds if it does not exist.
    Fire {
        /// Name of the timer.
        id: String,
    },
    /// Sets a network interface down. A timer on the node sets it up again and restores its addresses and routes.
    Isolate {
        /// Name of the interface.
        interface: String,
        /// Seconds until the timer restores it.
        for_s: u32,
        /// Addresses that move between nodes. The timer does not restore them.
        movable: Vec<String>,
    },
    /// Restores an isolated interface now.
    Rejoin {
        /// Name of the interface.
        interface: String,
    },
    /// Kills all processes of a unit and blocks it from starting. A timer on the node removes the block and starts it.
    HoldDown {
        /// Name of the unit with its suffix.
        unit: String,
        /// Name of the timer. [`Change::Fire`] restores the unit now.
        id: String,
        /// Seconds until the timer restores it.
        for_s: u32,
    },
    /// Starts an observer. Replaces an observer with the same id.
    Watch(Watch),
    /// Stops an observer. Its measurements stay on the node.
    EndWatch {
        /// Id of the observer.
        id: String,
    },
    /// Stops an observer and removes its files. Succeeds if it does not exist.
    ForgetWatch {
        /// Id of the observer.
        id: String,
    },
    /// Records on the node that a drill is running.
    NoteDrill(DrillNote),
    /// Removes the record of this run's drill. Succeeds if there is none, or if it belongs to another run.
    ForgetDrill {
        /// Id of the run.
        run: String,
    },
    /// No change: the step only waits for its goal.
    Nothing,
}

/// The desired content of a file.
#[derive(Clone)]
pub enum Source {
    /// Bytes, with secrets filled in.
    Bytes(Hidden),
    /// Content of an artifact. It is read while it is sent, and the node checks its digest. Nothing is sent if the file
    /// on the node is larger than 64 MiB and already has this digest.
    Stream {
        /// In bytes.
        size: u64,
        /// Lower-case hex.
        sha256: String,
        /// Opens the content from its beginning. Called again if the batch is sent again.
        open: Arc<dyn Fn() -> io::Result<Box<dyn io::Read + Send>> + Send + Sync>,
    },
}

impl Source {
    /// SHA-256 of the content, lower-case hex.
    pub fn sha256(&self) -> String {
        match self {
            Self::Bytes(bytes) => bytes.sha256(),
            Self::Stream { sha256, .. } => sha256.clone(),
        }
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bytes(bytes) => bytes.fmt(f),
            Self::Stream { size, sha256, .. } => write!(f, "<{size} bytes, sha256 {sha256}>"),
        }
    }
}

/// What must exist at a path before it is changed: the state that the operator saw in the diff.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Expect {
    /// No file.
    Absent,
    /// A file with this SHA-256, lower-case hex.
    Digest(String),
    /// Anything. For files whose diff is not shown.
    Any,
}

/// An action on a systemd unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ServiceAction {
    /// Start the unit at boot.
    Enable,
    /// Do not start the unit at boot.
    Disable,
    Start,
    Stop,
    /// Restart the unit, or start it if it does not run.
    Restart,
    /// Reload the unit, and record that it has read its current files.
    Reload,
    /// Block the unit from starting.
    Hold,
    /// Remove the block.
    Release,
}

/// What a mount may replace at its mount point.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MayReplace {
    /// Only an empty directory.
    Nothing,
    /// A mount of this source, which is unmounted first.
    Mount(String),
    /// A directory with files. The mount hides them; they are not removed.
    Files,
}

/// The run that holds the cluster's lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockOwner {
    /// Id of the run.
    pub run: String,
    /// Fencing token of the run, higher than all earlier ones.
    pub epoch: u64,
    /// Login name of the operator.
    pub user: String,
    /// Host name of the operator's machine.
    pub host: String,
    /// Process id on that machine.
    pub pid: u32,
    /// Start time in seconds since 1970, by the clock of that machine.
    pub since: u64,
    /// Command of the run: `apply`, `drill`.
    pub verb: String,
}

impl LockOwner {
    /// An apply has asked for consent to the safe defaults. Empty machines need none.
    pub(crate) fn brings_defaults(&self) -> bool {
        self.verb == "apply" || self.verb.starts_with("reset") || self.epoch == 1
    }
}

/// The lock as stored on one node.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LockFact {
    /// The highest fencing token that this node has seen; 0 if none.
    pub epoch: u64,
    /// `None` if the lock is free.
    pub owner: Option<LockOwner>,
    /// Seconds since the owner's last heartbeat, by the node's clock.
    pub idle_s: u64,
    /// The node has state, but no run with the safe defaults has locked it.
    pub lacks_defaults: bool,
}

/// Result of a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// Succeeded.
    Done(Ended),
    /// Failed. The node may have changed partly.
    Failed(Failure),
    /// The expected state no longer exists. Nothing was changed.
    Stale {
        /// SHA-256 of the file that exists; `None` if there is no file.
        found: Option<String>,
    },
    /// A precondition does not hold. Nothing was changed.
    Refused(Failure),
    /// A newer run has taken over. Nothing was changed.
    Fenced {
        /// Fencing token of the newer run.
        epoch: u64,
    },
    /// Killed because its time was over.
    Timeout(Ended),
    /// Not started, because an earlier task of the batch did not succeed.
    NotReached,
}

impl Outcome {
    pub fn is_done(&self) -> bool {
        matches!(self, Self::Done(_))
    }
}

/// Exit status and output of a command that ended.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ended {
    /// Exit status; 0 if the change has no command of its own.
    pub status: i32,
    /// The end of its output, stdout and stderr together, at most 8 KiB. Untrusted text: escape it for the terminal.
    pub tail: Vec<u8>,
}

/// Why a change failed or was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// Stable: `command.failed`, `package.not-found`, `package.failed`, `package.lists`, `package.locked`, `service.failed`,
    /// `service.masked`, `mount.foreign`, `mount.busy`, `mount.failed`, `file.symlink`, `file.shared-parent`,
    /// `file.not-a-file`, `file.no-parent`, `file.failed`, `node.no-space`, `job.failed`, `lock.held`, `lock.epoch`,
    /// `state.failed`, `drill.failed`, `tool.missing`.
    pub code: String,
    /// What happened.
    pub message: String,
    /// Exit status of the command that failed, if one ran.
    pub status: Option<i32>,
    /// The end of its output, stdout and stderr together, at most 8 KiB. Untrusted text: escape it for the terminal.
    pub tail: Vec<u8>,
}
