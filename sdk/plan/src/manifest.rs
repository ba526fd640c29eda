//! The manifest: what a plugin is and which permissions it needs. Arcus reads it without running the plugin.
//!
//! It is `manifest.toml` in the source and JSON in the component's custom section [`SECTION`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::defaults::{self, DefaultEntry};
use crate::marks::{self, FromSettings, MarkedFile};
use crate::pattern;
use crate::schema::{self, Schema};

/// Name of the component's custom section.
pub const SECTION: &str = "arcus:manifest";

/// The contract version of this build.
pub const CONTRACT: &str = "0.5";

/// Identity, settings and permissions of a plugin.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Manifest {
    /// `<concern>-<name>`, such as `storage-glusterfs`. The built-in preflight plugin is `preflight`.
    pub name: String,
    /// Semantic version of the plugin.
    pub version: String,
    /// What the plugin is for; decides which functions it exports.
    pub concern: Concern,
    /// Version of the contract, such as `0.5`.
    pub contract: String,
    /// One sentence for `arcus plugin list`.
    pub summary: String,
    /// Systems it was tested on, such as `debian 12`. Shown, not enforced.
    #[serde(default)]
    pub tested_on: Vec<String>,
    /// Steps that come due although the cluster has not changed, such as a weekly snapshot. Each is the id of a step, or its
    /// verb before the `:`. `apply` runs them, but `plan --detailed-exitcode` and `status` count them only if they have a risk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routine_steps: Vec<String>,
    /// Verbs of steps that only improve a working cluster. If one fails, the apply skips it and goes on, so give it a short time,
    /// and let `verify` warn. They are no drift. Never list a step that protects data or access; one with a risk does not count.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub improvement_steps: Vec<String>,
    /// Verbs of steps whose effect may be known only during an apply, such as the upgrade of a chart. If a later round gives
    /// such a step another title or more risks, Arcus shows it and asks again. Describe the effect in warnings whose code ends
    /// in `.changes`: a plan shows all of those.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub confirm_steps: Vec<String>,
    /// The last day of fixes for each minor version that the setting `version` can have: `"1.34" = "2026-10-27"`. The
    /// oldest entry also stands for all before it. After that day, `validate` warns, and so does the check `maintained`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub maintained_until: BTreeMap<String, String>,
    /// JSON Schema of the plugin's section in the cluster file; see [`crate::schema`].
    #[serde(default = "any_schema")]
    pub schema: serde_json::Value,
    /// Defaults that depend on the rest of the cluster file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub defaults: Vec<DefaultEntry>,
    /// The plugin protects its pods with network policies. If the network plugin has the setting `policies`, Arcus turns
    /// it on, and refuses `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_policies: bool,
    /// Titles of the plugin's checks, by id. Every check needs one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub checks: BTreeMap<String, Title>,
    /// Lines of the acceptance page of `arcus report`. If no plugin has any, the page lists all checks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub acceptance: Vec<Acceptance>,
    /// Roles of nodes that the plugin declares, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, Role>,
    /// Where artifacts are published, by their name in `permissions.artifacts`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub publishers: BTreeMap<String, Publisher>,
    /// Where systems get a package that their own repositories lack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repositories: Vec<Repository>,
    /// What `arcus support-bundle` collects for the plugin, beside the logs of its services.
    #[serde(default, skip_serializing_if = "Support::is_empty")]
    pub support: Support,
    /// The plugin's permissions.
    #[serde(default)]
    pub permissions: Permissions,
    /// The files that the settings name. Set by [`marks::grant`].
    #[serde(skip)]
    pub files: Vec<MarkedFile>,
    /// The secrets that take a whole file. Set by [`marks::grant`].
    #[serde(skip)]
    pub secret_files: Vec<String>,
}

/// What a check checks, in at most five words: `free space for packages`. Values such as addresses belong in the check's
/// detail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Title {
    /// English.
    pub en: String,
    /// Chinese.
    pub zh: String,
    /// `arcus preflight` runs the check, so `preflight.relax` accepts its id. A `preflight` plugin has only such checks, and
    /// does not need this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preflight: bool,
    /// What to do if the check fails: a next step that works. `NODE` stands for the node of the check. The SDK's tests
    /// try one that begins with "run `arcus apply`".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// A systemd unit. If the check fails on a node, Arcus shows the line of its log there that says why it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<String>,
    /// The check is quick and only reads, so the function `health` may return it. The value names its line in
    /// `arcus status`: `nodes`, `etcd`, `address`, `storage`, `volumes`, `backup`, `certificates`, or another word. Needs `remedy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<String>,
    /// Checks whose failure makes this one fail too: `ID` in this plugin, or `CONCERN/ID`. Arcus then shows only the cause.
    #[serde(default, rename = "depends-on", skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<String>,
}

impl Title {
    /// The next step for a check on this node. `own`: the remedy that the check has returned.
    pub fn advice(&self, own: Option<&str>, node: Option<&str>) -> Option<String> {
        let general = || {
            Some(
                self.remedy
                    .as_ref()?
                    .replace("NODE", node.unwrap_or("NODE")),
            )
        };
        own.map(String::from).or_else(general)
    }
}

/// What people check by hand when they accept a cluster, with the checks that prove it. Checks that the cluster does not
/// have are left out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acceptance {
    /// English.
    pub en: String,
    /// Chinese.
    pub zh: String,
    /// Checks of any plugin, as `CONCERN/ID`: `storage/mounted`.
    pub checks: Vec<String>,
    /// Drills by the start of their names: `vip`. Without one that was run, the line is not proven.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drills: Vec<String>,
}

/// A role that nodes can have in the cluster file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Role {
    /// What nodes with this role do, in a few words.
    pub summary: String,
    /// These nodes store Arcus's lock, which needs a majority of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stores_lock: bool,
    /// If no node has this role, nodes with that one get it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback: Option<String>,
}

/// Where an artifact is published. If a step needs the artifact and the operator gives none, Arcus downloads it for a
/// built-in plugin. For other plugins, the error names the file and the page. In `url`, `checksum` and `member`,
/// `<version>` is the version, and `<arch>` the node's processor: `amd64` or `arm64`. A bundle includes the artifact if
/// `downloads` has the word `artifact:NAME` in its `images` or `image-lists`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Publisher {
    /// The page where people find the file.
    pub page: String,
    /// URL of the file, with `https://`. With `chart`, that of the repository's `index.yaml`.
    pub url: String,
    /// The default version, such as `1.2.3`.
    pub version: String,
    /// The setting that chooses another version, if it has three numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setting: Option<String>,
    /// URL of the file's SHA-256, as `sha256sum` prints it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<String>,
    /// The file is the Helm chart of this name. The repository's index has its URL and SHA-256.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chart: Option<String>,
    /// The file is a `.tar.gz`, and the artifact is this path in it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member: Option<String>,
    /// From the settings; see [`crate::marks`].
    #[serde(skip)]
    pub login: Option<Login>,
}

/// The operator's login for the host of a publisher.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub user: String,
    /// Name of the secret with the password.
    pub secret: String,
}

/// If a node finds no such package, the error shows these commands. Arcus does not run them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Repository {
    /// A name in `permissions.packages`.
    pub package: String,
    /// `ID` of os-release, alone or with a major version: `rocky 9`.
    pub systems: Vec<String>,
    /// The commands that add the repository.
    pub commands: String,
}

/// Further content of a support bundle, from every node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Support {
    /// Folders below `/var/log` that `permissions.read` includes. The bundle gets the end of each file `*.log` in them.
    pub logs: Vec<String>,
    /// Ids of queries without placeholders and without `redact`. The bundle gets their output.
    pub queries: Vec<String>,
}

impl Support {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

fn any_schema() -> serde_json::Value {
    serde_json::json!({ "type": "object", "additionalProperties": false })
}

/// The worlds of `wit/worlds.wit`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Concern {
    Preflight,
    Storage,
    Gateway,
    Kubernetes,
    Network,
    Platform,
    Migration,
    Ingress,
    Agent,
    Machines,
    Backup,
    Addons,
}

impl std::fmt::Display for Concern {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(self.as_str())
    }
}

impl Concern {
    /// Concerns whose section selects a plugin with `use`, in the order of the cluster file.
    pub const SELECTABLE: [Self; 7] = [
        Self::Storage,
        Self::Gateway,
        Self::Kubernetes,
        Self::Network,
        Self::Ingress,
        Self::Platform,
        Self::Backup,
    ];

    /// The name in the manifest and in the cluster file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Preflight => "preflight",
            Self::Storage => "storage",
            Self::Gateway => "gateway",
            Self::Kubernetes => "kubernetes",
            Self::Network => "network",
            Self::Platform => "platform",
            Self::Migration => "migration",
            Self::Ingress => "ingress",
            Self::Agent => "agent",
            Self::Machines => "machines",
            Self::Backup => "backup",
            Self::Addons => "addons",
        }
    }
}

/// What the plugin may read and change. Everything else is denied.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct Permissions {
    /// Roles of the nodes it may have steps on. Empty: all nodes.
    pub roles: Vec<String>,
    /// Further nodes by name. Set from placeholders in `roles`; see [`crate::placeholders`].
    #[serde(skip)]
    pub nodes: Option<Vec<String>>,
    /// Kinds of actions it may use. `wait` and `deferred` need no permission.
    pub actions: Vec<String>,
    /// Paths it may read, including everything below them.
    pub read: Vec<String>,
    /// Paths it may write, create, mount on or remove, including everything below them.
    pub write: Vec<String>,
    /// Paths whose content is never shown to plugins or in diffs, journals and reports.
    pub secret: Vec<String>,
    /// Packages it may install, by name.
    pub packages: Vec<String>,
    /// systemd units it may change, with suffix.
    pub services: Vec<String>,
    /// Kernel parameters it may set, such as `net.ipv4.ip_forward`.
    pub sysctls: Vec<String>,
    /// Kernel modules it may load, by name.
    pub kernel_modules: Vec<String>,
    /// Files of the operator that it may copy to nodes, by name.
    pub artifacts: Vec<String>,
    /// What the operator can give it in its own section of the cluster file. Marks in the schema say where: `x-file`,
    /// `x-download`, `x-secrets` and `x-secret-files`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub from_settings: Vec<FromSettings>,
    /// Commands that change a node.
    pub command: Vec<Command>,
    /// Commands that are meant to only read. They run as root, also in `arcus plan`.
    pub query: Vec<Query>,
    /// Resources of Kubernetes that it may read, such as `apps/v1/deployments`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kubernetes: Vec<String>,
    /// Namespaces in which it may read the names and labels of Secrets. `*`: all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kubernetes_secrets: Vec<String>,
    /// The `kubectl` that reads them, if it is not in the `PATH`. Only for Kubernetes plugins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kubectl: Option<String>,
    /// Set from the offer of Kubernetes. No other plugin may choose it, because a kubeconfig can name a program to run.
    #[serde(skip)]
    pub kubeconfig: Option<String>,
    /// Secrets it may use, by name.
    pub secrets: BTreeMap<String, Secret>,
    /// It may write the secret passwords of the registries in the requirements. Only for Kubernetes plugins.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub registry_passwords: bool,
}

/// A command that steps may run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Command {
    /// Program and arguments, with typed placeholders; see [`crate::pattern`].
    pub argv: Vec<String>,
    /// Optional arguments. Each inner list is added as a whole, at most once, in any order.
    #[serde(default)]
    pub options: Vec<Vec<String>>,
    /// Standard input: text with typed placeholders.
    #[serde(default)]
    pub stdin: Option<String>,
}

/// A command that is meant to only read. It runs as root on any node, also in `arcus plan`. Arcus cannot check that it
/// changes nothing; the operator approves it.
/// Other queries can run at the same time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Query {
    /// The name that probes use.
    pub id: String,
    /// Program and arguments. The arguments of the probe fill the typed placeholders in order.
    pub argv: Vec<String>,
    /// Standard input. Its placeholders are filled after those of `argv`.
    #[serde(default)]
    pub stdin: Option<String>,
    /// JSON pointers to values that are removed from the output, such as `/root_pass`. Output that is not JSON is
    /// removed as a whole.
    #[serde(default)]
    pub redact: Vec<String>,
    /// Timeout in seconds.
    #[serde(default = "ten")]
    pub timeout_s: u32,
    /// Largest output in KiB, for standard output and standard error each. Default: 64. At most 8192.
    #[serde(default)]
    pub max_output_kib: Option<u32>,
    /// The command changes something for a few seconds, for example it starts a test pod. Only `verify` runs it, and
    /// `arcus verify --read-only` does not. The answer is `query.skipped` then.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub temporary: bool,
    /// The id of a quick query that shows whether a service answers. It gets the first arguments of this one. `plan` and
    /// `status` run it first; if it fails, its output is also the answer to this query, which would only wait in vain.
    /// In every command, this query runs once more if it fails with an error message and the quick one passes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<String>,
}

impl Query {
    /// Largest output of each stream, in bytes.
    pub fn max_output(&self) -> u32 {
        self.max_output_kib.unwrap_or(64) << 10
    }

    /// The command and its standard input, with placeholders replaced by the arguments of a probe.
    ///
    /// # Errors
    /// Why the arguments do not fit.
    pub fn filled(&self, args: &[String]) -> Result<(Vec<String>, String), String> {
        let repeats = self.argv.iter().any(|word| word.ends_with(">..."));
        let split = if repeats {
            args.len()
        } else {
            pattern::holes(&self.argv).min(args.len())
        };
        let (head, tail) = args.split_at(split);
        let argv = pattern::fill(&self.argv, head)?;
        let stdin = match &self.stdin {
            Some(stdin) => pattern::fill_text(stdin, tail)?,
            None if tail.is_empty() => String::new(),
            None => return Err("there are more arguments than placeholders".into()),
        };
        Ok((argv, stdin))
    }
}

fn ten() -> u32 {
    10
}

/// Where the value of a secret comes from. The value is never in a plan, on the operator's disk, or visible to a
/// plugin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "origin", deny_unknown_fields)]
pub enum Secret {
    /// The operator provides it by environment variable, file or prompt.
    Operator {
        /// Regular expression that the value must match. Arcus refuses other values before it connects to a node.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pattern: Option<String>,
        /// What the pattern stands for, in the error message: `eight or more letters and digits`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        expected: Option<String>,
    },
    /// The host generates it once and stores it on the nodes that use it.
    Generated {
        /// Number of characters.
        length: usize,
        /// Allowed characters. Default: letters and digits.
        #[serde(default)]
        alphabet: Option<String>,
    },
}

impl Secret {
    /// Whether the plugin can use this value from the operator.
    pub fn accepts(&self, value: &[u8]) -> bool {
        let Secret::Operator {
            pattern: Some(pattern),
            ..
        } = self
        else {
            return true;
        };
        let text = std::str::from_utf8(value);
        text.is_ok_and(|text| schema::regex(pattern).is_ok_and(|pattern| pattern.is_match(text)))
    }
}

/// Why a manifest is refused.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// Not valid JSON or TOML, or wrong fields.
    #[error("cannot parse the manifest: {0}")]
    Shape(String),
    /// An invalid value.
    #[error("invalid `{field}` in the manifest: {reason}")]
    Value {
        /// The field.
        field: String,
        /// Why the value is invalid.
        reason: String,
    },
}

fn wrong(field: &str, reason: String) -> Result<(), ManifestError> {
    Err(ManifestError::Value {
        field: field.to_owned(),
        reason,
    })
}

impl Manifest {
    /// Parses the custom section of a component.
    ///
    /// # Errors
    /// If it is not valid JSON, or has wrong fields or values.
    pub fn parse(section: &[u8]) -> Result<Self, ManifestError> {
        let manifest: Self = serde_json::from_slice(section)
            .map_err(|error| ManifestError::Shape(error.to_string()))?;
        manifest.check().map(|()| manifest)
    }

    /// Parses a `manifest.toml` that names no other files; see also [`Manifest::read`].
    ///
    /// # Errors
    /// As [`Manifest::parse`].
    pub fn from_toml(text: &str) -> Result<Self, ManifestError> {
        let manifest: Self =
            toml::from_str(text).map_err(|error| ManifestError::Shape(error.to_string()))?;
        manifest.check().map(|()| manifest)
    }

    /// The content of the custom section.
    pub fn to_section(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a manifest is plain data")
    }

    /// Ids of the checks that the cluster file can relax.
    pub fn relaxable(&self) -> impl Iterator<Item = &String> {
        let all = self.concern == Concern::Preflight;
        self.checks
            .iter()
            .filter(move |(_, title)| all || title.preflight)
            .map(|(id, _)| id)
    }

    /// The line of `arcus status` that shows this check. None: it is not a quick check.
    pub fn health_line(&self, id: &str) -> Option<&str> {
        self.checks.get(id)?.health.as_deref()
    }

    /// The query with this id.
    pub fn query(&self, id: &str) -> Option<&Query> {
        self.permissions.query.iter().find(|query| query.id == id)
    }

    pub(crate) fn check(&self) -> Result<(), ManifestError> {
        let plain = |text: &str| {
            !text.is_empty()
                && text.len() <= 64
                && text
                    .bytes()
                    .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
                && text.starts_with(|c: char| c.is_ascii_lowercase())
        };
        if !plain(&self.name) {
            return wrong(
                "name",
                format!(
                    "{:?} must have only lower-case letters, digits and dashes",
                    self.name
                ),
            );
        }
        let expected = format!("{}-", self.concern.as_str());
        if Concern::SELECTABLE.contains(&self.concern) && !self.name.starts_with(&expected) {
            return wrong(
                "name",
                format!("{:?} must begin with `{expected}`", self.name),
            );
        }
        if self.contract != CONTRACT {
            return wrong(
                "contract",
                format!(
                    "{:?} is not supported; this Arcus supports {CONTRACT}",
                    self.contract
                ),
            );
        }
        if self.summary.chars().any(char::is_control) || self.summary.len() > 200 {
            return wrong(
                "summary",
                "it is longer than 200 characters or has control characters".into(),
            );
        }
        match Schema::parse(&self.schema) {
            Ok(schema) => {
                defaults::check(self, &schema).or_else(|why| wrong("defaults", why))?;
                marks::check(self, &schema).or_else(|why| wrong("schema", why))?;
            }
            Err(reason) => return wrong("schema", reason),
        }
        for name in self.roles.keys() {
            if !plain(name) {
                return wrong(
                    "roles",
                    format!("{name:?} is not lower-case letters, digits and dashes"),
                );
            }
        }
        for (id, title) in &self.checks {
            if let Some(line) = &title.health
                && (!plain(line) || title.remedy.is_none())
            {
                let reason =
                    format!("`health` of {id:?} must be a lower-case word, and needs `remedy`");
                return wrong("checks", reason);
            }
            let exists = |name: &&String| match name.split_once('/') {
                Some((concern, id)) => {
                    serde_json::from_value::<Concern>(concern.into()).is_ok() && !id.is_empty()
                }
                None => *name != id && self.checks.contains_key(*name),
            };
            if let Some(name) = title.depends_on.iter().find(|it| !exists(it)) {
                let reason = format!(
                    "{id:?} depends on {name:?}, which is neither another of its checks nor `CONCERN/ID`"
                );
                return wrong("checks", reason);
            }
        }
        for unit in self.checks.values().filter_map(|title| title.log.as_ref()) {
            if !self.permissions.services.contains(unit) {
                return wrong(
                    "checks",
                    format!("the `log` {unit:?} is not in `permissions.services`"),
                );
            }
        }
        for (name, publisher) in &self.publishers {
            if !plain(name) || !self.permissions.artifacts.contains(name) {
                return wrong(
                    "publishers",
                    format!("{name:?} is not a plain name in `permissions.artifacts`"),
                );
            }
            let mut urls = [&publisher.page, &publisher.url]
                .into_iter()
                .chain(&publisher.checksum);
            if let Some(url) = urls.find(|url| !url.starts_with("https://")) {
                return wrong(
                    "publishers",
                    format!("{url:?} does not begin with `https://`"),
                );
            }
        }
        self.check_support()?;
        crate::placeholders::example(self).check_permissions()
    }

    fn check_support(&self) -> Result<(), ManifestError> {
        let Permissions { read, secret, .. } = &self.permissions;
        for folder in &self.support.logs {
            let is_in = |prefix: &str| pattern::is_under(folder, prefix);
            let is_secret = |path: &String| is_in(path) || pattern::is_under(path, folder);
            let is_log = folder.starts_with("/var/log/") && read.iter().any(|it| is_in(it));
            if !is_log || secret.iter().any(is_secret) {
                let reason = format!(
                    "{folder:?} must be below `/var/log`, in `permissions.read`, and without secrets"
                );
                return wrong("support.logs", reason);
            }
        }
        for id in &self.support.queries {
            let fits = |it: &Query| it.filled(&[]).is_ok() && it.redact.is_empty() && !it.temporary;
            // It becomes the name of a file.
            if id.contains('/') || !self.query(id).is_some_and(fits) {
                let reason =
                    format!("{id:?} is no query without placeholders, `redact` and `temporary`");
                return wrong("support.queries", reason);
            }
        }
        Ok(())
    }

    fn check_permissions(&self) -> Result<(), ManifestError> {
        crate::objects::check(self).or_else(|(field, reason)| wrong(field, reason))?;
        for kind in &self.permissions.actions {
            if !ACTIONS.contains(&kind.as_str()) {
                return wrong(
                    "permissions.actions",
                    format!(
                        "{kind:?} is not an action; use one of {}",
                        ACTIONS.join(", ")
                    ),
                );
            }
        }
        for (field, paths) in [
            ("read", &self.permissions.read),
            ("write", &self.permissions.write),
            ("secret", &self.permissions.secret),
        ] {
            if let Some(path) = paths.iter().find(|path| !pattern::is_under(path, "/")) {
                return wrong(
                    &format!("permissions.{field}"),
                    format!("{path:?} is not an absolute path without `.`, `..` and `//`"),
                );
            }
        }
        for name in &self.permissions.packages {
            let ok = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b"+.-".contains(&b);
            if name.is_empty()
                || !name.bytes().all(ok)
                || !name.as_bytes()[0].is_ascii_alphanumeric()
            {
                return wrong(
                    "permissions.packages",
                    format!("{name:?} is not a package name"),
                );
            }
        }
        if self.permissions.registry_passwords && self.concern != Concern::Kubernetes {
            return wrong(
                "permissions.registry-passwords",
                "only a Kubernetes plugin can have this permission".into(),
            );
        }
        for (name, secret) in &self.permissions.secrets {
            // `PLUGIN/NAME` is a secret of another plugin.
            if name.contains(|c: char| c == '/' || c.is_control()) {
                return wrong(
                    "permissions.secrets",
                    format!("{name:?} has a slash or a control character"),
                );
            }
            if let Secret::Operator {
                pattern: Some(pattern),
                ..
            } = secret
                && let Err(error) = schema::regex(pattern)
            {
                return wrong(
                    &format!("permissions.secrets.{name}.pattern"),
                    error.to_string(),
                );
            }
        }
        for key in &self.permissions.sysctls {
            let words = || key.split('.');
            if words().count() < 2 || !words().all(is_kernel_name) {
                return wrong(
                    "permissions.sysctls",
                    format!("{key:?} is not a kernel parameter such as `net.ipv4.ip_forward`"),
                );
            }
            if RUN_BY_KERNEL.contains(&key.as_str()) {
                return wrong(
                    "permissions.sysctls",
                    format!("{key} names a program that the kernel runs as root"),
                );
            }
        }
        if let Some(name) = self
            .permissions
            .kernel_modules
            .iter()
            .find(|name| !is_kernel_name(name))
        {
            return wrong(
                "permissions.kernel-modules",
                format!("{name:?} is not the name of a kernel module"),
            );
        }
        for command in &self.permissions.command {
            self.check_argv("permissions.command", &command.argv, &command.options)?;
        }
        for query in &self.permissions.query {
            self.check_argv("permissions.query", &query.argv, &[])?;
            let fits = |first: &Query| {
                first.needs.is_none()
                    && first.stdin.is_none()
                    && pattern::holes(&first.argv) <= pattern::holes(&query.argv)
            };
            if query
                .needs
                .as_ref()
                .is_some_and(|id| !self.query(id).is_some_and(fits))
            {
                let reason = format!(
                    "`needs` of `{}` must name a query without `needs`, `stdin` or more placeholders",
                    query.id
                );
                return wrong("permissions.query", reason);
            }
            if !matches!(query.max_output_kib, None | Some(1..=8192)) {
                return wrong(
                    "permissions.query",
                    format!(
                        "`max-output-kib` of `{}` is not between 1 and 8192",
                        query.id
                    ),
                );
            }
        }
        Ok(())
    }

    fn check_argv(
        &self,
        field: &str,
        argv: &[String],
        options: &[Vec<String>],
    ) -> Result<(), ManifestError> {
        let wrong = |reason: String| wrong(field, reason);
        let Some(program) = argv.first() else {
            return wrong("`argv` is empty".into());
        };
        if program.starts_with('<') {
            return wrong(format!("the program {program:?} cannot be a placeholder"));
        }
        for words in std::iter::once(argv).chain(options.iter().map(Vec::as_slice)) {
            pattern::check(words).or_else(|error| wrong(error.to_string()))?;
        }
        let name = program.rsplit('/').next().unwrap_or(program);
        let placeholders = pattern::holes(argv)
            + options
                .iter()
                .map(|words| pattern::holes(words))
                .sum::<usize>();
        if INTERPRETERS.contains(&name) && placeholders > 0 {
            return wrong(format!(
                "{name} can run any program, so its arguments cannot have placeholders"
            ));
        }
        Ok(())
    }
}

/// Actions that need a permission.
pub const ACTIONS: [&str; 13] = [
    "package",
    "directory",
    "file",
    "absent",
    "service",
    "mount",
    "unmount",
    "sysctl",
    "kernel-module",
    "command",
    "job",
    "copy-tree",
    "fetch",
];

/// Kernel parameters that name a program, which the kernel runs as root.
const RUN_BY_KERNEL: [&str; 4] = [
    "kernel.core_pattern",
    "kernel.hotplug",
    "kernel.modprobe",
    "kernel.poweroff_cmd",
];

/// The name of a kernel module, or a part of a kernel parameter.
fn is_kernel_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-')
}

/// Programs that can run other programs. Their arguments cannot have placeholders.
const INTERPRETERS: [&str; 22] = [
    "sh",
    "bash",
    "dash",
    "ash",
    "busybox",
    "env",
    "sudo",
    "su",
    "xargs",
    "find",
    "awk",
    "perl",
    "python",
    "python3",
    "ssh",
    "nsenter",
    "chroot",
    "systemd-run",
    "eval",
    "timeout",
    "nohup",
    "setsid",
];

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"
        name = "storage-x"
        version = "0.1.0"
        concern = "storage"
        contract = "0.5"
        summary = "A storage."
        [permissions]
        roles = ["storage"]
        actions = ["package", "command"]
        packages = ["x-server"]
        [[permissions.command]]
        argv = ["x", "probe", "<address>"]
        [permissions.secrets.token]
        origin = "generated"
        length = 8
    "#;

    #[test]
    fn the_section_has_the_same_meaning_as_the_toml() {
        let manifest = Manifest::from_toml(GOOD).unwrap();
        assert_eq!(Manifest::parse(&manifest.to_section()).unwrap(), manifest);
    }

    #[test]
    fn only_checks_of_preflight_can_be_relaxed() {
        let titles = "[checks]\nheal = { en = \"heal\", zh = \"修复\" }\n\
            swap = { en = \"swap\", zh = \"交换分区\", preflight = true }\n[permissions]";
        let storage = GOOD.replace("[permissions]", titles);
        let relaxable = |text: &str| -> Vec<String> {
            let manifest = Manifest::from_toml(text).unwrap();
            manifest.relaxable().cloned().collect()
        };
        assert_eq!(relaxable(&storage), ["swap"]);
        let preflight = storage.replace("concern = \"storage\"", "concern = \"preflight\"");
        assert_eq!(relaxable(&preflight), ["heal", "swap"]);
    }

    #[test]
    fn invalid_values_are_refused() {
        for (from, to, want) in [
            ("storage-x", "Storage X", "name"),
            ("contract = \"0.5\"", "contract = \"9.9\"", "contract"),
            ("\"package\", ", "\"reboot\", ", "permissions.actions"),
            (
                "[permissions]",
                "[schema]\nadditionalPropertys = false\n[permissions]",
                "`additionalPropertys` is not supported",
            ),
            (
                "[permissions]",
                "[support]\nlogs = [\"/var/log/secure\"]\n[permissions]",
                "support.logs",
            ),
            (
                "[permissions]",
                "[support]\nqueries = [\"unknown\"]\n[permissions]",
                "support.queries",
            ),
            ("x-server", "http://x/y.deb", "permissions.packages"),
            ("\"<address>\"", "\"<regex:.*>\"", "permissions.command"),
            (
                "[\"x\", \"probe\"",
                "[\"sh\", \"-c\"",
                "permissions.command",
            ),
            (
                "[permissions]",
                "[permissions]\nsysctls = [\"ip_forward\"]",
                "permissions.sysctls",
            ),
            (
                "[permissions]",
                "[permissions]\nsysctls = [\"kernel.core_pattern\"]",
                "runs as root",
            ),
            (
                "[permissions]",
                "[permissions]\nkernel-modules = [\"../x\"]",
                "permissions.kernel-modules",
            ),
            (
                "[permissions.secrets.token]",
                "[[permissions.query]]\nid = \"q\"\nargv = [\"x\"]\nmax-output-kib = 8193\n[permissions.secrets.token]",
                "between 1 and 8192",
            ),
        ] {
            let error = Manifest::from_toml(&GOOD.replace(from, to))
                .unwrap_err()
                .to_string();
            assert!(error.contains(want), "{to}: {error}");
        }
        assert!(Manifest::from_toml(&format!("{GOOD}\nunknown = 1")).is_err());
    }

    #[test]
    fn values_of_secrets_must_match_their_pattern() {
        let with = |origin: &str| {
            Manifest::from_toml(&GOOD.replace("origin = \"generated\"\n        length = 8", origin))
        };
        let manifest = with("origin = \"operator\"\npattern = \"^[a-z]{3,}$\"").unwrap();
        let token = &manifest.permissions.secrets["token"];
        assert!(token.accepts(b"abc"));
        for bad in [&b"ab"[..], b"abc\n", b"abc\xff"] {
            assert!(!token.accepts(bad), "{bad:?}");
        }
        assert!(
            with("origin = \"operator\"").unwrap().permissions.secrets["token"].accepts(b"\xff")
        );
        let error = with("origin = \"operator\"\npattern = \"(\"").unwrap_err();
        assert!(
            error
                .to_string()
                .contains("permissions.secrets.token.pattern")
        );
    }
}
