//! Arguments of the command line, and their help.

use std::path::PathBuf;

use arcus_cluster::Concern;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Args, CommandFactory as _, Parser, Subcommand, ValueEnum, ValueHint};
use clap_complete::engine::ArgValueCompleter;

use crate::cli::complete;

/// Turn Linux machines into a highly available cluster and keep it that way
#[derive(Debug, Parser)]
#[command(
    name = "arcus",
    version = LONG_VERSION,
    propagate_version = false,
    disable_help_subcommand = true,
    max_term_width = 100,
    after_help = AFTER_HELP
)]
pub struct Cli {
    #[command(flatten)]
    pub global: Global,
    #[command(subcommand)]
    pub command: Command,
}

/// Version of this binary, such as `0.5.0`.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The same with the commit, where the build knew it: `0.5.0 (1a2b3c4d)`.
pub const LONG_VERSION: &str = env!("ARCUS_LONG_VERSION");

const AFTER_HELP: &str = "\
First steps: arcus init, then arcus trust, arcus plan and arcus apply

Exit codes:
  0 success                1 a step failed          2 changes or risks pending
  3 invalid input          4 a node not reached     5 locked by another run
  6 a check failed         7 permission denied      130 interrupted";

/// Last line of the help of each command.
const COMMON: &str = "Options of all commands: arcus help options";

/// The command line definition. The help of each command ends with [`COMMON`].
pub fn command() -> clap::Command {
    fn with_common(command: clap::Command) -> clap::Command {
        let help = match command.get_after_help() {
            Some(example) => format!("{example}\n\n{COMMON}"),
            None => COMMON.to_owned(),
        };
        command.after_help(help).mut_subcommands(with_common)
    }
    with_common(Cli::command())
}

/// The common options with their help, for `arcus help options`.
pub fn common_options() -> clap::Command {
    Global::augment_args(clap::Command::new("arcus"))
        .about("Options of all commands")
        .override_usage("arcus [OPTIONS] COMMAND")
        .disable_help_flag(true)
        .max_term_width(100)
        .mut_args(|argument| argument.hide(false))
}

/// Options of all commands. They are hidden, so that the help of a command shows only its own options.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Common options")]
pub struct Global {
    /// Cluster file
    #[arg(short, long, global = true, hide = true, value_name = "FILE", default_value = "cluster.yaml", value_hint = ValueHint::FilePath)]
    pub file: PathBuf,
    /// Output format
    #[arg(
        short,
        long,
        global = true,
        hide = true,
        value_enum,
        default_value_t,
        value_name = "FORMAT"
    )]
    pub output: Format,
    /// Same as `--output json`
    #[arg(long, global = true, hide = true, conflicts_with = "output")]
    pub json: bool,
    /// When to use colours
    #[arg(
        long,
        global = true,
        hide = true,
        value_enum,
        default_value_t,
        value_name = "WHEN"
    )]
    pub color: Colour,
    /// Show all details; `-vv` and `-vvv` also show logs
    #[arg(short, long, global = true, hide = true, action = clap::ArgAction::Count, conflicts_with = "quiet")]
    pub verbose: u8,
    /// Show no progress and no notes
    #[arg(short, long, global = true, hide = true)]
    pub quiet: bool,
    #[command(flatten)]
    pub pace: Pace,
    #[command(flatten)]
    pub reach: Reach,
    #[command(flatten)]
    pub bind: Bind,
}

impl Format {
    /// Finds the output format in arguments that clap rejected, so that the error has that format too.
    pub fn guess(arguments: impl IntoIterator<Item = std::ffi::OsString>) -> Self {
        let words: Vec<String> = arguments
            .into_iter()
            .map(|word| word.to_string_lossy().into_owned())
            .collect();
        let json = |at: usize, word: &String| match word.as_str() {
            "-o" | "--output" => words.get(at + 1).is_some_and(|next| next == "json"),
            _ => matches!(
                word.as_str(),
                "-ojson" | "-o=json" | "--output=json" | "--json"
            ),
        };
        if words.iter().enumerate().any(|(at, word)| json(at, word)) {
            Self::Json
        } else {
            Self::Text
        }
    }
}

/// Options for the login on nodes.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Login")]
pub struct Reach {
    /// Private key; repeatable. Default: the keys in ~/.ssh [env: ARCUS_IDENTITY, separated by colons]
    #[arg(short, long = "identity", global = true, hide = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub identities: Vec<PathBuf>,
    /// SSH configuration file; `none`: use none. Default: as `ssh`
    #[arg(short = 'F', long, global = true, hide = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub ssh_config: Option<PathBuf>,
    /// Do not use ssh-agent
    #[arg(long, global = true, hide = true)]
    pub no_agent: bool,
    /// Ask for the login password, for nodes that accept no key [env: ARCUS_PASSWORD]
    #[arg(long, global = true, hide = true, conflicts_with = "password_file")]
    pub ask_pass: bool,
    /// Read the login password from the first line of a file
    #[arg(long, global = true, hide = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub password_file: Option<PathBuf>,
    /// Ask for the sudo password. Default: the login password [env: ARCUS_SUDO_PASSWORD]
    #[arg(long, global = true, hide = true)]
    pub ask_sudo_pass: bool,
}

/// Files and secrets that plugins request by name.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Artifacts and secrets")]
pub struct Bind {
    /// File for the artifact NAME of a plugin [env: ARCUS_ARTIFACT_NAME]
    #[arg(long = "artifact", global = true, hide = true, value_name = "NAME=PATH", value_hint = ValueHint::FilePath)]
    pub artifacts: Vec<String>,
    /// Take packages, images and artifacts from this file of `arcus bundle create`
    #[arg(long, global = true, hide = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub bundle: Option<PathBuf>,
    /// Source of the secret NAME of a plugin: env:VARIABLE, file:PATH or prompt [env: ARCUS_SECRET_NAME]
    #[arg(
        long = "secret",
        global = true,
        hide = true,
        value_name = "NAME=SOURCE"
    )]
    pub secrets: Vec<String>,
}

/// The name of a node means the same here as in the cluster file.
fn node(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(arcus_cluster::clean_name(text))
}

/// Options for the execution of steps.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Execution")]
pub struct Pace {
    /// Maximum number of steps at the same time
    #[arg(short, long, global = true, hide = true, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=1000))]
    pub jobs: u16,
    /// Change only these nodes; all nodes are still read
    #[arg(
        long,
        global = true,
        hide = true,
        value_name = "NODE",
        value_parser = node,
        value_delimiter = ',',
        add = ArgValueCompleter::new(complete::nodes)
    )]
    pub limit: Vec<String>,
    /// Change and verify only these sections of the cluster file; the plan names the others
    #[arg(
        long,
        global = true,
        hide = true,
        value_name = "SECTION",
        value_delimiter = ',',
        value_parser = PossibleValuesParser::new(selectable().map(Concern::as_str)).map(concern)
    )]
    pub only: Vec<Concern>,
}

fn selectable() -> impl Iterator<Item = Concern> {
    Concern::SELECTABLE
        .into_iter()
        .chain([Concern::Agent, Concern::Machines, Concern::Addons])
}

fn concern(name: String) -> Concern {
    let mut all = selectable();
    all.find(|concern| concern.as_str() == name)
        .expect("clap allows no other names")
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Write a commented cluster.yaml
    #[command(
        after_help = "Example:\n  arcus init --nodes 10.0.0.11,10.0.0.12,10.0.0.13 --vip 10.0.0.100"
    )]
    Init(Init),
    /// Write a cluster file that describes a running cluster
    #[command(after_help = "Examples:\n  arcus adopt root@10.0.0.11\n  arcus adopt inventory.ini")]
    Adopt(Adopt),
    /// Check the cluster file without connecting to nodes
    #[command(after_help = "Example:\n  arcus validate examples/rainbond-5/ha/cluster.yaml")]
    Validate {
        /// The cluster file; `-` reads standard input. Default: the value of `--file`
        #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
        path: Option<PathBuf>,
    },
    /// Show the nodes' host keys and accept them
    #[command(after_help = "Example:\n  arcus trust --from ~/.ssh/known_hosts")]
    Trust(Trust),
    /// Check whether the machines meet the requirements
    #[command(after_help = "Example:\n  arcus preflight -v")]
    Preflight,
    /// Show what apply would change
    #[command(
        after_help = "Example:\n  arcus plan manage01\n\n+ create   ~ change   - remove   > run   ! risk, needs --accept"
    )]
    Plan(Plan),
    /// Change the cluster to its desired state, then verify it
    #[command(after_help = "Example:\n  arcus apply --yes --accept data-loss:data")]
    Apply(Apply),
    /// Check that the cluster works as configured
    #[command(after_help = "Example:\n  arcus verify --no-wait")]
    Verify(Verify),
    /// Show the cluster's health, pending work and running commands
    #[command(after_help = "Example:\n  arcus status --health")]
    Status(Status),
    /// Print a kubeconfig file, to use `kubectl` from this machine
    #[command(
        after_help = "Without a command, it prints the administrator's file, which cannot be revoked.\n\nExample:\n  arcus kubeconfig create ann --role cluster-admin --out ~/.kube/demo\n  kubectl --kubeconfig ~/.kube/demo get nodes"
    )]
    Kubeconfig(Kubeconfig),
    /// Inject a fault, measure the outage, and restore
    #[command(after_help = "Example:\n  arcus drill vip --accept outage")]
    Drill(Drill),
    /// Repair what apply cannot, such as etcd or a reinstalled node
    #[command(
        after_help = "Examples:\n  arcus repair --dry-run\n  arcus repair --artifact etcd-snapshot=FILE"
    )]
    Repair(ApplyFlags),
    /// Move the shared directory to another storage
    #[command(
        subcommand,
        after_help = "Example:\n  arcus migrate start --accept outage"
    )]
    Migrate(Migrate),
    /// Remove and reboot nodes
    #[command(subcommand, after_help = "Example:\n  arcus node remove compute02")]
    Node(Node),
    /// Remove what Arcus has installed, and restore replaced files
    #[command(
        after_help = "The files of applications stay in the storage. All objects of Kubernetes are lost.\n\nExamples:\n  arcus reset --dry-run\n  arcus reset --yes --accept data-loss:CLUSTER"
    )]
    Reset {
        /// Also delete the files of applications in the storage
        #[arg(long)]
        delete_data: bool,
        #[command(flatten)]
        flags: ApplyFlags,
    },
    /// Collect all downloads in one file, for offline machines
    #[command(
        subcommand,
        after_help = "Example:\n  arcus bundle create cluster.bundle --images-of shop.yaml"
    )]
    Bundle(Bundle),
    /// Save a backup now, and print its id
    #[command(
        after_help = "Examples:\n  arcus backup --keep 30d\n  arcus backup --claim default/shop"
    )]
    Backup(Backup),
    /// List the PVCs, their use and backups, and deleted copies
    #[command(
        after_help = "Examples:\n  arcus volumes\n  arcus volumes --delete-copies --accept data-loss:deleted-claims"
    )]
    Volumes(Volumes),
    /// Restore a file, a PVC, a namespace or the whole cluster
    #[command(
        after_help = "Examples:\n  arcus restore --secret backup-password=prompt\n  arcus restore --claim default/shop --list\n  arcus restore --claim default/shop --before '2026-05-01 10:00'\n  arcus restore --claim default/shop --into staging/shop\n  arcus restore --claim default/shop --path uploads/logo.png --out .\n  arcus restore --namespace blog"
    )]
    Restore(Restore),
    /// Release the lock of a run that has died
    #[command(after_help = "Example:\n  arcus unlock --run 20260501-100000-ab")]
    Unlock(Unlock),
    /// Show earlier runs
    #[command(after_help = "Example:\n  arcus log 20260501-100000-ab")]
    Log(Log),
    /// Write a report of the cluster as one HTML file
    #[command(after_help = "Example:\n  arcus report --lang zh --out cluster.html")]
    Report(Report),
    /// Write versions, checks and logs to a file, without secrets
    #[command(after_help = "Example:\n  arcus support-bundle --out support.tar")]
    SupportBundle {
        /// File to write. Default: CLUSTER-support.tar
        #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
        out: Option<PathBuf>,
    },
    /// Manage plugins
    #[command(
        subcommand,
        after_help = "Example:\n  arcus plugin inspect storage-glusterfs"
    )]
    Plugin(Plugin),
    /// Print the JSON schema of the cluster file, for editors
    #[command(after_help = "Example:\n  arcus schema > cluster.schema.json")]
    Schema,
    /// Write the manual pages
    #[command(hide = true)]
    Man {
        /// Folder to write to
        folder: PathBuf,
    },
    /// Print the completions for a shell
    #[command(after_help = "Example:\n  source <(arcus completion bash)")]
    Completion {
        /// Shell
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
    /// Show the help of a command, or the options of all commands
    #[command(after_help = "Examples:\n  arcus help plan\n  arcus help options")]
    Help {
        /// A command, or `options`
        #[arg(value_name = "COMMAND|options", add = ArgValueCompleter::new(complete::commands))]
        topic: Vec<String>,
    },
}

#[derive(Debug, Args)]
pub struct Init {
    /// Name of the cluster. Default: the name of the folder
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// Addresses of three or more machines, or of one for a trial. The first three get every role, the others are workers
    #[arg(long, value_name = "ADDRESSES")]
    pub nodes: Option<String>,
    /// An unused address in their network, for applications and the API
    #[arg(long, value_name = "ADDRESS", requires = "nodes")]
    pub vip: Option<String>,
    /// User for SSH, with sudo. Default: that of ~/.ssh/config, else root
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// Network of the pods
    #[arg(long, value_name = "NAME", value_parser = ["routes", "flannel", "calico"], default_value = "routes")]
    pub network: String,
    /// A platform for applications. It replaces the ingress
    #[arg(long, value_name = "NAME", value_parser = ["rainbond"])]
    pub platform: Option<String>,
}

#[derive(Debug, Args)]
pub struct Adopt {
    /// A control plane; or a kubeconfig, an Ansible inventory, or the file of KubeKey or of Rainbond's installer
    #[arg(value_name = "NODE|FILE", value_hint = ValueHint::AnyPath)]
    pub source: String,
    /// File to write. Default: the value of `--file`
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub out: Option<PathBuf>,
    /// `host-keys`: accept the presented host key without a prompt
    #[arg(long, value_name = "RISK", value_delimiter = ',')]
    pub accept: Vec<String>,
}

#[derive(Debug, Default, Args)]
pub struct Trust {
    /// Only these nodes. Default: all
    #[arg(value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
    pub nodes: Vec<String>,
    /// Replace the accepted key of a node whose key has changed
    #[arg(long, value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
    pub replace: Vec<String>,
    /// Import host keys from a known_hosts file, if the nodes present the same keys
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub from: Option<PathBuf>,
    /// Accept this key of a node without a prompt, e.g. manage01=SHA256:...
    #[arg(long = "fingerprint", value_name = "NODE=FINGERPRINT")]
    pub fingerprints: Vec<String>,
    /// `host-keys`: accept all presented keys without a prompt
    #[arg(long, value_name = "RISK", value_delimiter = ',')]
    pub accept: Vec<String>,
}

#[derive(Debug, Args)]
pub struct Plan {
    /// Show all details of the steps of these nodes
    #[arg(value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
    pub nodes: Vec<String>,
    /// Also show the differences of files
    #[arg(long)]
    pub diff: bool,
    /// Save the plan for `arcus apply FILE`
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub out: Option<PathBuf>,
    /// Exit with code 2 if changes are pending
    #[arg(long)]
    pub detailed_exitcode: bool,
}

#[derive(Debug, Args)]
pub struct Apply {
    /// Apply this saved plan without a prompt; fails if the plan has changed
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub saved: Option<PathBuf>,
    /// Do not check the machines first
    #[arg(long)]
    pub no_preflight: bool,
    /// Do not verify afterwards
    #[arg(long)]
    pub no_verify: bool,
    #[command(flatten)]
    pub flags: ApplyFlags,
}

#[derive(Debug, Subcommand)]
pub enum Bundle {
    /// Download what the cluster file needs; run it on a connected machine with the system of the nodes
    #[command(
        after_help = "Files given with --artifact are included.\n\nExamples:\n  arcus bundle create cluster.bundle --images-of shop.yaml\n  arcus apply --bundle cluster.bundle"
    )]
    Create(CreateBundle),
}

#[derive(Debug, Args)]
pub struct CreateBundle {
    /// The file to write
    #[arg(value_name = "BUNDLE", default_value = "cluster.bundle", value_hint = ValueHint::FilePath)]
    pub out: PathBuf,
    /// Also include this container image
    #[arg(long, value_name = "IMAGE")]
    pub image: Vec<String>,
    /// Also include the images of the Kubernetes objects in this YAML file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub images_of: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub struct Backup {
    /// Save only this PVC, with the other disks and the dump of its pod
    #[arg(long, value_name = "NAMESPACE/NAME")]
    pub claim: Option<String>,
    /// Save only the volumes of this namespace, and Kubernetes
    #[arg(long, value_name = "NAME", conflicts_with = "claim")]
    pub namespace: Option<String>,
    /// Protect the backup from expiry for so many days or weeks, such as 30d or 8w
    #[arg(long, value_name = "TIME")]
    pub keep: Option<String>,
}

#[derive(Debug, Args)]
pub struct Volumes {
    /// Delete these copies in deleted-claims for good, or all of them
    #[arg(long, value_name = "COPY", num_args = 0..)]
    pub delete_copies: Option<Vec<String>>,
    #[command(flatten)]
    pub flags: ApplyFlags,
}

#[derive(Debug, Args)]
pub struct Restore {
    /// Restore only the files of this PVC, into the running cluster
    #[arg(long, value_name = "NAMESPACE/NAME", group = "part")]
    pub claim: Option<String>,
    /// Restore the objects of this namespace that no longer exist, and their data
    #[arg(long, value_name = "NAME", group = "part", conflicts_with_all = ["deleted", "list", "path"])]
    pub namespace: Option<String>,
    /// Restore into this other PVC or namespace, and create it if necessary
    #[arg(long, value_name = "NAME", requires = "part", conflicts_with_all = ["list", "deleted", "path"])]
    pub into: Option<String>,
    /// Bring only this file or folder of the PVC to this machine
    #[arg(long, value_name = "PATH", requires_all = ["claim", "out"], conflicts_with_all = ["list", "deleted"])]
    pub path: Option<String>,
    /// The folder for --path
    #[arg(long, value_name = "DIR", requires = "path")]
    pub out: Option<PathBuf>,
    /// Use the last backup before this time, in the time zone of this machine
    #[arg(long, value_name = "TIME")]
    pub before: Option<String>,
    /// List the backups of the cluster or of the PVC, and restore nothing
    #[arg(long, conflicts_with_all = ["before", "from", "deleted"])]
    pub list: bool,
    /// Use the backup with this id, as --list shows it
    #[arg(long, value_name = "ID", conflicts_with_all = ["before", "deleted"])]
    pub from: Option<String>,
    /// Take the files of the PVC from deleted-claims instead of the backup. If there are several copies, name one
    #[arg(
        long,
        value_name = "COPY",
        requires = "claim",
        conflicts_with = "before"
    )]
    pub deleted: Option<Option<String>>,
    #[command(flatten)]
    pub flags: ApplyFlags,
}

/// Options of all commands that apply a plan.
#[derive(Debug, Clone, Args)]
pub struct ApplyFlags {
    /// Show the plan and apply no step
    #[arg(long)]
    pub dry_run: bool,
    /// Skip the confirmation prompt. Does not accept risks
    #[arg(short, long)]
    pub yes: bool,
    /// Accept a risk of the plan: data-loss:NAME, quorum, outage, replace:NAME, adopt:NAME, abandon:SECTION, defaults
    #[arg(long, value_name = "RISK", value_delimiter = ',', add = ArgValueCompleter::new(complete::risks))]
    pub accept: Vec<String>,
    /// Apply even if many nodes are not reached
    #[arg(long)]
    pub despite_unreachable: bool,
}

#[derive(Debug, Args)]
pub struct Verify {
    /// Do not wait for checks that need time to settle; they count as pending
    #[arg(long)]
    pub no_wait: bool,
    /// Change nothing, not even for a moment: skip the checks with a test pod or a test file
    #[arg(long)]
    pub read_only: bool,
}

#[derive(Debug, Default, Args)]
pub struct Status {
    /// Show only the health. Exit with code 6 if a check fails or has no result
    #[arg(long)]
    pub health: bool,
    /// Time limit of --health. Default: 5, and 1 more for every 10 nodes
    #[arg(long, value_name = "SECONDS", requires = "health", value_parser = clap::value_parser!(u16).range(1..))]
    pub timeout: Option<u16>,
}

#[derive(Debug, Args)]
pub struct Kubeconfig {
    #[command(subcommand)]
    pub named: Option<Credential>,
    /// File to write, with mode 0600. Default: standard output
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub out: Option<PathBuf>,
}

#[derive(Debug, Subcommand)]
pub enum Credential {
    /// Create a kubeconfig file for one person or program
    #[command(
        after_help = "Examples:\n  arcus kubeconfig create ann --role view --lifetime 30d --out ann.conf\n  arcus kubeconfig create bo --role edit --namespace shop --out bo.conf"
    )]
    Create {
        /// Name of the credential
        #[arg(value_parser = credential_name)]
        name: String,
        /// What it may do
        #[arg(long, value_parser = ["view", "edit", "cluster-admin"])]
        role: String,
        /// Limit it to these namespaces, and enforce the Pod Security level baseline there. Default: all namespaces
        #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = namespace_name)]
        namespace: Vec<String>,
        /// Accept that running pods which violate this level cannot start again: outage
        #[arg(long, value_name = "RISK", requires = "namespace")]
        accept: Vec<String>,
        /// How long it is valid, such as 30m, 8h or 90d
        #[arg(long, value_name = "TIME", default_value = "90d", value_parser = lifetime_s)]
        lifetime: u64,
        /// File to write, with mode 0600. Default: standard output
        #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
        out: Option<PathBuf>,
    },
    /// List the named credentials
    #[command(after_help = "Example:\n  arcus kubeconfig list")]
    List,
    /// End a named credential at once
    #[command(after_help = "Example:\n  arcus kubeconfig revoke ann")]
    Revoke {
        /// Name of the credential
        #[arg(value_parser = credential_name)]
        name: String,
    },
}

/// Each namespace has its own account `default`.
fn credential_name(text: &str) -> Result<String, &'static str> {
    let is_word = |it: &str| !it.is_empty() && it.bytes().all(is_lower_or_digit);
    (text.len() <= 63 && text != "default" && text.split(['-', '.']).all(is_word))
        .then(|| text.to_owned())
        .ok_or("use up to 63 lower-case letters and digits, with `-` or `.` between them; not `default`")
}

/// An empty name, as from a variable that is not set, must not stand for all namespaces.
fn namespace_name(text: &str) -> Result<String, &'static str> {
    let is_name = text.bytes().all(|it| is_lower_or_digit(it) || it == b'-');
    (is_name && (1..=63).contains(&text.len()) && text.trim_matches('-') == text)
        .then(|| text.to_owned())
        .ok_or("use up to 63 lower-case letters and digits, with `-` between them")
}

fn is_lower_or_digit(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

/// Kubernetes issues no token for less than 10 minutes.
fn lifetime_s(text: &str) -> Result<u64, &'static str> {
    let mut units = [('m', 60), ('h', 3600), ('d', 86_400)].into_iter();
    let seconds = units.find_map(|(unit, seconds)| {
        text.strip_suffix(unit)?
            .parse::<u64>()
            .ok()?
            .checked_mul(seconds)
    });
    seconds
        .filter(|it| (600..=3650 * 86_400).contains(it))
        .ok_or("use a time from 10m to 3650d, such as 8h")
}

#[derive(Debug, Subcommand)]
pub enum Migrate {
    /// Copy, freeze writes, compare and switch; or continue an interrupted migration
    #[command(after_help = "Example:\n  arcus migrate start --accept outage")]
    Start(ApplyFlags),
    /// Show the phase and the progress, and how to roll back
    #[command(after_help = "Example:\n  arcus migrate status")]
    Status,
    /// Return to the old storage
    #[command(after_help = "Example:\n  arcus migrate rollback --accept outage")]
    Rollback(ApplyFlags),
    /// Disconnect the old storage. After this, there is no rollback
    #[command(after_help = "Example:\n  arcus migrate confirm")]
    Confirm(ApplyFlags),
}

#[derive(Debug, Subcommand)]
pub enum Node {
    /// Remove a node from the cluster, or show how to do it by hand if Arcus cannot
    #[command(after_help = "Example:\n  arcus node remove compute02")]
    Remove {
        /// Name in the cluster file
        #[arg(value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
        node: String,
        #[command(flatten)]
        flags: ApplyFlags,
    },
    /// Reboot nodes one at a time, and wait until all checks pass after each
    #[command(after_help = "Examples:\n  arcus node reboot\n  arcus node reboot k2 k3 --yes")]
    Reboot {
        /// Names in the cluster file. Default: all
        #[arg(value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
        nodes: Vec<String>,
        /// Install the system's updates on each drained node. The packages of Kubernetes stay as they are
        #[arg(long)]
        update: bool,
        /// Show the steps before each reboot, and change nothing
        #[arg(long)]
        dry_run: bool,
        /// Skip the confirmation prompt
        #[arg(short, long)]
        yes: bool,
        /// `outage`: also reboot a node without which the cluster stops
        #[arg(long, value_name = "RISK", value_delimiter = ',')]
        accept: Vec<String>,
    },
    /// Prepare a machine for hours or days of work, or take it back
    #[command(
        after_help = "Examples:\n  arcus node maintenance k3\n  arcus node maintenance k3 --end"
    )]
    Maintenance(Maintenance),
    /// Declare that a lost node is off, so that its pods with state start elsewhere
    #[command(
        after_help = "Switch the machine off first. If it still runs, two pods can write to the same files.\n\nExample:\n  arcus node fence k3 --accept data-loss:k3"
    )]
    Fence {
        /// Name in the cluster file
        #[arg(value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
        node: String,
        #[command(flatten)]
        flags: ApplyFlags,
    },
}

#[derive(Debug, Args)]
pub struct Maintenance {
    /// Name in the cluster file
    #[arg(value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
    pub node: String,
    /// Let the node work again, and wait until its storage is healed
    #[arg(long, conflicts_with_all = ["dry_run", "accept"])]
    pub end: bool,
    /// Show the steps, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// `outage`: also for a node without which the cluster stops
    #[arg(long, value_name = "RISK", value_delimiter = ',', add = ArgValueCompleter::new(complete::outage))]
    pub accept: Vec<String>,
}

#[derive(Debug, Args)]
pub struct Drill {
    /// `all`, or the start of a drill's name, e.g. vip or vip-stop. `restore` only undoes the faults that an earlier run
    /// left
    #[arg(value_name = "DRILL|restore", required = true, add = ArgValueCompleter::new(complete::drills))]
    pub what: Vec<String>,
    /// Measure from this node; `local` is this machine
    #[arg(long, value_name = "NODE", value_parser = node, add = ArgValueCompleter::new(complete::nodes))]
    pub vantage: Option<String>,
    /// Include power failures. Arcus runs this program as `COMMAND off|on NODE`, without a shell
    #[arg(long, value_name = "COMMAND")]
    pub power_hook: Option<String>,
    /// `outage`: accept that users may be disconnected for a moment
    #[arg(long, value_name = "RISK", value_delimiter = ',', add = ArgValueCompleter::new(complete::outage))]
    pub accept: Vec<String>,
    /// Skip the confirmation prompt. Does not accept an outage
    #[arg(short, long)]
    pub yes: bool,
}

#[derive(Debug, Args)]
pub struct Unlock {
    /// Id of the run that has died; skips the prompt
    #[arg(long, value_name = "RUN", add = ArgValueCompleter::new(complete::runs))]
    pub run: Option<String>,
}

#[derive(Debug, Args)]
pub struct Log {
    /// Show the steps of this run. Default: a list of all runs
    #[arg(value_name = "RUN", add = ArgValueCompleter::new(complete::runs))]
    pub run: Option<String>,
}

#[derive(Debug, Args)]
pub struct Report {
    /// File to write. Default: CLUSTER-report.html
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub out: Option<PathBuf>,
    /// Language. Default: that of the locale
    #[arg(long, value_enum)]
    pub lang: Option<Language>,
    /// Replace names and addresses, to show the report in public
    #[arg(long)]
    pub redact: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Language {
    /// English
    En,
    /// Chinese
    Zh,
}

#[derive(Debug, Subcommand)]
pub enum Plugin {
    /// List the built-in plugins and those of this cluster
    #[command(after_help = "Example:\n  arcus plugin list")]
    List,
    /// Show a plugin's purpose and permissions without running it
    #[command(after_help = "Example:\n  arcus plugin inspect storage-glusterfs")]
    Inspect {
        /// Name of a plugin, path of a component, or a place in a registry
        #[arg(value_name = "NAME|PATH|oci://…", value_hint = ValueHint::FilePath)]
        plugin: String,
    },
    /// Add a third-party plugin to this cluster and pin it in arcus.lock
    #[command(after_help = "Example:\n  arcus plugin add oci://registry.example/storage-moosefs")]
    Add {
        /// A component, a folder with one, an archive, or oci://HOST/REPOSITORY[:VERSION]. Default: the highest version
        #[arg(value_name = "FILE|FOLDER|oci://…", value_hint = ValueHint::AnyPath)]
        source: PathBuf,
    },
    /// Show a third-party plugin's permissions and approve them
    #[command(after_help = "Example:\n  arcus plugin approve storage-moosefs")]
    Approve {
        /// Name of the plugin
        #[arg(value_name = "NAME")]
        plugin: String,
        /// Approve the component with this digest without a prompt
        #[arg(long, value_name = "SHA256")]
        digest: Option<String>,
        /// Write an unsigned approval to approvals/NAME.json for a reviewer to sign
        #[arg(long, conflicts_with = "digest")]
        draft: bool,
    },
    /// Replace a plugin with another version, which must be approved again
    #[command(after_help = "Example:\n  arcus plugin update storage-moosefs")]
    Update(PluginUpdate),
    /// Remove a plugin's pin and approvals
    #[command(after_help = "Example:\n  arcus plugin remove storage-moosefs")]
    Remove {
        /// Name of the plugin
        #[arg(value_name = "NAME")]
        plugin: String,
    },
    /// Create the crate of a new plugin
    #[command(after_help = "Example:\n  arcus plugin new storage-site --concern storage")]
    New(PluginNew),
    /// Compile a plugin's crate to a component that contains its manifest
    #[command(after_help = "Example:\n  arcus plugin build storage-site")]
    Build {
        /// Folder of the crate
        #[arg(value_name = "FOLDER", default_value = ".", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
        /// Do not use the network
        #[arg(long)]
        offline: bool,
        /// Add the manifest to this module or component of another toolchain; compile nothing
        #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, conflicts_with = "offline")]
        module: Option<PathBuf>,
    },
    /// Test a component on a simulated cluster, in the same sandbox as apply
    #[command(after_help = "Example:\n  arcus plugin test storage-site.wasm")]
    Test(PluginTest),
    /// Write components to an OCI archive, for `plugin add` without a network
    #[command(after_help = "Example:\n  arcus plugin pack --out plugins.tar")]
    Pack {
        /// Same as for `add`. Default: all plugins that arcus.lock pins
        #[arg(value_name = "FILE|FOLDER|oci://…", value_hint = ValueHint::AnyPath)]
        sources: Vec<PathBuf>,
        /// File to write. Default: NAME-VERSION.tar, or plugins.tar for several
        #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
        out: Option<PathBuf>,
        /// Public key of minisign that checks the signatures. Default: the keys of your policy
        #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
        key: Option<PathBuf>,
    },
    /// Push a component and its signature to a registry
    #[command(
        after_help = "Example:\n  arcus plugin publish storage-site.wasm oci://registry.example/storage-site"
    )]
    Publish {
        /// The component, or a folder with one
        #[arg(value_name = "FILE|FOLDER", value_hint = ValueHint::AnyPath)]
        component: PathBuf,
        /// Destination. Default tag: the plugin's version
        #[arg(value_name = "oci://HOST/REPOSITORY[:TAG]")]
        to: String,
    },
}

#[derive(Debug, Args)]
pub struct PluginTest {
    /// The component, or a folder with one
    #[arg(value_name = "FILE|FOLDER", value_hint = ValueHint::AnyPath)]
    pub component: PathBuf,
    /// Description of the simulated machines and programs. Default: derived from the manifest
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub world: Option<PathBuf>,
    /// Number of random node-failure orders to test
    #[arg(long, value_name = "N", default_value_t = 8)]
    pub seeds: u64,
    /// Print the first plan as a customer sees it, and test nothing
    #[arg(long)]
    pub plan: bool,
}

#[derive(Debug, Args)]
pub struct PluginNew {
    /// Concern of the plugin
    #[arg(long, value_enum)]
    pub concern: NewConcern,
    /// Name of the plugin
    #[arg(value_name = "NAME")]
    pub name: String,
    /// Folder of the SDK in Arcus's sources, or the URL of their git repository. Default: a copy in the new crate
    #[arg(long, value_name = "PATH|URL", value_hint = ValueHint::DirPath)]
    pub sdk: Option<String>,
}

/// What a plugin provides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum NewConcern {
    /// A directory that several nodes share
    Storage,
    /// A network between pods
    Network,
    /// A virtual address for users
    Gateway,
    /// The Kubernetes cluster that a platform is installed on
    Kubernetes,
    /// A controller that brings HTTP requests to applications
    Ingress,
    /// Saves and restores a cluster
    Backup,
    /// Software that runs the applications
    Platform,
    /// Checks of the machines before an installation
    Preflight,
}

#[derive(Debug, Args)]
pub struct PluginUpdate {
    /// Name of the plugin
    #[arg(value_name = "NAME")]
    pub plugin: String,
    /// Same as for `add`. Default: where the plugin came from
    #[arg(value_name = "FILE|FOLDER|oci://…", value_hint = ValueHint::AnyPath)]
    pub source: Option<PathBuf>,
    /// Accept a risk: lower-version, other-source, other-key
    #[arg(long, value_name = "RISK", value_delimiter = ',')]
    pub accept: Vec<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Text for people
    #[default]
    Text,
    /// One JSON object
    Json,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Colour {
    /// On a terminal, unless NO_COLOR is set
    #[default]
    Auto,
    /// Always
    Always,
    /// Never
    Never,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clap_accepts_the_definition() {
        command().debug_assert();
    }

    /// Collects all commands with their full names, in the order of the help.
    fn collect(command: &clap::Command, name: &str, found: &mut Vec<(String, clap::Command)>) {
        found.push((name.to_owned(), command.clone()));
        for sub in command.get_subcommands().filter(|sub| !sub.is_hide_set()) {
            collect(sub, &format!("{name} {}", sub.get_name()), found);
        }
    }

    #[test]
    fn the_help_of_each_command_fits_on_one_page() {
        let mut root = command().term_width(80);
        root.build();
        let mut found = Vec::new();
        collect(&root, "arcus", &mut found);
        for (name, mut command) in found {
            let help = command.render_help().to_string();
            let about = help.lines().next().unwrap();
            assert!(
                about.len() <= 80 && !about.ends_with('.'),
                "{name}: {about}"
            );
            assert!(help.lines().count() <= 45, "{name}: longer than a page");
            assert!(help.trim_end().ends_with(COMMON), "{name}: {help}");
            let is_leaf = command.get_subcommands().next().is_none();
            assert!(
                !is_leaf || help.contains("Example"),
                "{name} has no example"
            );
        }
    }

    /// `INSTA_UPDATE=always` writes the page.
    #[test]
    fn the_reference_of_commands_has_todays_help() {
        let mut root = command().term_width(100);
        root.build();
        let mut found = Vec::new();
        collect(&root, "arcus", &mut found);
        let mut page =
            "# Commands\n\n<!-- A test in host/src/cli/args.rs generates this page. -->\n\n\
 The same text as `arcus COMMAND --help`. See also the [exit codes](exit-codes.md).\n"
                .to_owned();
        let mut add = |title: &str, help: String| {
            let lines = help.trim_end().trim_end_matches(COMMON).trim_end().lines();
            let help = Vec::from_iter(lines.map(str::trim_end)).join("\n");
            page += &format!("\n## {title}\n\n```text\n{help}\n```\n");
        };
        for (name, mut command) in found {
            add(&name, command.render_help().to_string());
        }
        add(
            "Options of all commands",
            common_options().term_width(100).render_help().to_string(),
        );
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/commands.md");
        if std::env::var_os("INSTA_UPDATE").is_some_and(|mode| mode == "always") {
            std::fs::write(path, &page).unwrap();
        }
        assert!(
            std::fs::read_to_string(path).is_ok_and(|old| old == page),
            "docs/reference/commands.md is out of date: run this test with INSTA_UPDATE=always"
        );
    }

    #[test]
    fn errors_for_invalid_arguments_have_the_requested_format() {
        let guess = |words: &[&str]| Format::guess(words.iter().map(std::ffi::OsString::from));
        for words in [
            &["nonsense", "-o", "json"][..],
            &["-ojson", "x"],
            &["--output=json"],
            &["x", "--output", "json", "--y"],
            &["x", "--json"],
        ] {
            assert_eq!(guess(words), Format::Json, "{words:?}");
        }
        for words in [
            &["nonsense"][..],
            &["-o"],
            &["-o", "text", "json"],
            &["json"],
        ] {
            assert_eq!(guess(words), Format::Text, "{words:?}");
        }
    }
}
