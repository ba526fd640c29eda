//! A cluster file that was read. Checks it, and turns it into the model.

use std::collections::BTreeMap;
use std::io::Read as _;

use cap_std::fs::Dir;
use serde_json::Value;
use uuid::Uuid;

use crate::diagnostic::{Diagnostic, Severity, in_order};
use crate::document::{Document, FORMAT, Failover, MIGRATING_FROM, MIGRATION, Section};
use crate::folder::leads_out;
use crate::model::{Cluster, Concern, Jump, Member, Migrating, Relaxation, Ssh, Use};
use crate::positioned_text::PositionedText;
use crate::requirements::VIRTUAL_ADDRESS;
use crate::schema::{self, Finding};
use crate::source::{Source, Span};
use crate::valid_parts::{self, ValidParts};
use crate::{characters, pointer, rules, tidy, wording, yaml};
use arcus_contract::types::Node;
use arcus_plan::schema::Schema;

/// Most bytes in a cluster file. A node needs about 100 bytes.
const MAX_BYTES: u64 = 1 << 20;

/// Stands for bytes of another encoding, such as GBK.
const UNKNOWN: char = char::REPLACEMENT_CHARACTER;

/// A cluster file whose YAML was read, with the positions of all values.
#[derive(Debug)]
pub struct File {
    pub(crate) text: PositionedText,
    value: Value,
    /// In its clean form, except for the settings of plugins.
    pub(crate) clean: Value,
    mistakes: Vec<Diagnostic>,
    broken: Vec<String>,
    dir: Option<Dir>,
    /// See [`File::into_record`].
    pub(crate) is_record: bool,
}

impl File {
    /// Reads `name` in the folder `dir`. [`File::cluster`] then also checks that paths in the file lead to files in
    /// this folder.
    pub fn read(dir: &Dir, name: &str) -> Result<Self, Vec<Diagnostic>> {
        let source = Source::new(name, "");
        let failed = |error: std::io::Error| {
            let (code, message, help) = match error.kind() {
                std::io::ErrorKind::NotFound => (
                    "file.missing",
                    "there is no such file".to_owned(),
                    "`arcus init` writes one; `-f FILE` names another",
                ),
                _ if leads_out(&error) => (
                    "file.outside",
                    "it is a link to a file outside its folder".to_owned(),
                    "use the path of that file",
                ),
                _ => (
                    "file.unreadable",
                    format!("it cannot be read: {error}"),
                    "check its permissions",
                ),
            };
            vec![Diagnostic::about(&source, code, message).help(help)]
        };
        // Opening a pipe or a device could block.
        if !dir.metadata(name).map_err(failed)?.is_file() {
            return Err(vec![
                Diagnostic::about(&source, "file.no-file", "it is not a regular file")
                    .help("name a file; `-f -` reads from standard input"),
            ]);
        }
        let mut bytes = Vec::new();
        dir.open(name)
            .map_err(failed)?
            .take(MAX_BYTES + 1)
            .read_to_end(&mut bytes)
            .map_err(failed)?;
        let mut file = Self::from_bytes(name, &bytes)?;
        file.dir = Some(dir.try_clone().map_err(failed)?);
        Ok(file)
    }

    /// Reads bytes that do not come from a folder, such as standard input.
    pub fn from_bytes(name: &str, bytes: &[u8]) -> Result<Self, Vec<Diagnostic>> {
        if bytes.len() as u64 > MAX_BYTES {
            return Err(vec![too_large(&Source::new(name, ""))]);
        }
        let text = arcus_plan::text::decode(bytes);
        let refusal = |at: usize| {
            let error = Diagnostic::about(
                &Source::new(name, &text),
                "file.encoding",
                "this is not UTF-8",
            );
            vec![
                error
                    .help("save the file as UTF-8 text")
                    .at(at..at + UNKNOWN.len_utf8()),
            ]
        };
        if let Some(at) = outside_comments(&text) {
            return Err(refusal(at));
        }
        let file = Self::parse(name, &text)?;
        file.text
            .in_a_value(UNKNOWN)
            .map_or(Ok(file), |at| Err(refusal(at)))
    }

    /// Reads a text. Fails only if it cannot be read at all. [`File::cluster`] reports other mistakes.
    pub fn parse(name: &str, text: &str) -> Result<Self, Vec<Diagnostic>> {
        if text.len() as u64 > MAX_BYTES {
            return Err(vec![too_large(&Source::new(name, ""))]);
        }
        let source = Source::new(name, text);
        let mut tree = yaml::read(&source).map_err(in_order)?;
        tidy::drop_anchors(&mut tree.value);
        let text = PositionedText::new(source, tree.places);
        let mut value = tree.value.clone();
        let written = |at: &str| text.written(at);
        let findings = schema::check(schema::of_document(), "", &mut value, &written);
        tidy::sections(&mut value);
        let mut file = Self {
            text,
            value: tree.value,
            clean: value,
            mistakes: Vec::new(),
            broken: tree.broken,
            dir: None,
            is_record: false,
        };
        let found = findings.into_iter();
        let found = found.filter_map(|finding| file.diagnose_finding("cluster", finding));
        file.mistakes = found.chain(tree.mistakes).collect();
        Ok(file)
    }

    /// Reads YAML that is no cluster file, with the same limits. `None`: it cannot be read.
    pub fn plain_yaml(text: &str) -> Option<Value> {
        let source = (text.len() as u64 <= MAX_BYTES).then(|| Source::new("", text))?;
        Some(yaml::read(&source).ok()?.value)
    }

    /// For the copy of a file that was applied. It only describes the cluster, so rules that protect an apply do not refuse it.
    #[must_use]
    pub fn into_record(self) -> Self {
        Self {
            is_record: true,
            ..self
        }
    }

    pub fn source(&self) -> &Source {
        self.text.source()
    }

    /// The content of the file as it is typed. It need not be a cluster file.
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// An error at a value. The message is one sentence without a full stop.
    pub fn diagnose(&self, code: &str, pointer: &str, message: impl Into<String>) -> Diagnostic {
        self.text.diagnose(code, pointer, message)
    }

    /// The position of a value in the text.
    pub(crate) fn span(&self, pointer: &str) -> Span {
        self.text.span(pointer)
    }

    fn diagnose_finding(&self, kind: &str, finding: Finding) -> Option<Diagnostic> {
        let pointer = finding.pointer;
        let typed = self.text.typed(&pointer);
        if self.broken.iter().any(|it| pointer::within(&typed, it)) {
            return None;
        }
        let code = format!("{kind}.{}", finding.code);
        let mut diagnostic = if finding.on_key {
            self.text.diagnose_key(&code, &pointer, finding.message)
        } else {
            self.diagnose(&code, &pointer, finding.message)
        };
        diagnostic.help = finding.help;
        Some(diagnostic)
    }

    /// If a wrong value would be ASCII without look-alikes such as `．`, reports the first of them instead.
    fn name_look_alike(&self, finding: Diagnostic) -> Diagnostic {
        let source = self.source();
        let Some(bytes) = self.text.scalar(&finding.pointer).filter(|bytes| {
            finding.severity == Severity::Error && finding.span == Some(source.span(bytes.clone()))
        }) else {
            return finding;
        };
        let text = &source.text()[bytes.clone()];
        let is_like_ascii = |c: char| c.is_ascii() || characters::look_alike(c).is_some();
        let first = text.char_indices().find(|(_, c)| !c.is_ascii());
        match first.and_then(|(at, c)| Some((at, c, characters::describe_look_alike(c)?))) {
            Some((at, c, (message, help))) if text.chars().all(is_like_ascii) => {
                let at = bytes.start + at;
                let mut named = Diagnostic::about(source, "yaml.look-alike", message)
                    .help(help)
                    .at(at..at + c.len_utf8());
                named.pointer = finding.pointer;
                named
            }
            _ => finding,
        }
    }

    /// The settings at `pointer` (see [`Use::pointer`]), checked with the plugin's schema, or all mistakes in them.
    /// Missing settings are `{}`. If the schema requires text, a number without quotes becomes text as written: `5.10`
    /// stays `5.10`.
    pub fn config(&self, pointer: &str, schema: &Value) -> Result<Value, Vec<Diagnostic>> {
        let schema = Schema::parse(schema).map_err(|why| {
            vec![
                self.diagnose(
                    "plugin.bad-schema",
                    pointer,
                    format!("the plugin has an invalid schema for these settings: {why}"),
                )
                .help("this is a mistake in the plugin: report it to the author"),
            ]
        })?;
        let mut value = settings(self.clean.pointer(pointer));
        let written = |at: &str| self.text.written(at);
        let findings = schema::check(&schema, pointer, &mut value, &written);
        let found: Vec<_> = findings
            .into_iter()
            .filter_map(|finding| self.diagnose_finding("config", finding))
            .map(|finding| self.name_look_alike(finding))
            .collect();
        if found.is_empty() {
            Ok(value)
        } else {
            Err(in_order(found))
        }
    }

    /// Only the mistakes of [`File::config`].
    pub fn check_config(&self, pointer: &str, schema: &Value) -> Vec<Diagnostic> {
        self.config(pointer, schema).err().unwrap_or_default()
    }

    /// The model, or all findings, if at least one is an error.
    pub fn cluster(&self) -> Result<Cluster, Vec<Diagnostic>> {
        // The other keys of a newer file may mean anything.
        if let Some(found) = self.clean["format"].as_u64()
            && found > u64::from(FORMAT)
        {
            let message = format!(
                "this file has format {found}, and this Arcus reads formats up to {FORMAT}"
            );
            let newer = self.diagnose("cluster.newer", "/format", message);
            return Err(vec![newer.help("install a newer Arcus")]);
        }
        let value = self.clean.clone();
        let mut found = self.mistakes.clone();
        found.extend(rules::check(
            &ValidParts::of(&self.text, &value),
            self.dir.as_ref(),
        ));
        let found = found
            .into_iter()
            .map(|finding| self.name_look_alike(finding));
        let found = in_order(found.collect());
        if found.iter().any(|one| one.severity == Severity::Error) {
            return Err(found);
        }
        // The schema is derived from `Document`, so this fails only if the two differ.
        let document: Document = serde_json::from_value(value).map_err(|error| {
            vec![Diagnostic::about(
                self.source(),
                "cluster.wrong-form",
                error.to_string(),
            )]
        })?;
        self.model(document, found)
    }

    fn model(
        &self,
        document: Document,
        notes: Vec<Diagnostic>,
    ) -> Result<Cluster, Vec<Diagnostic>> {
        let Document {
            format: _,
            cluster,
            defaults,
            ssh,
            nodes,
            failover,
            machines,
            storage,
            gateway,
            kubernetes,
            network,
            ingress,
            addons,
            backup,
            agent,
            platform,
            preflight,
            plugins,
        } = document;
        let id = Uuid::parse_str(&cluster.id).map_err(|error| {
            vec![self.diagnose("cluster.bad-id", "/cluster/id", error.to_string())]
        })?;
        let (user, port) = (ssh.user, ssh.port);
        let own = |node: &crate::document::NodeEntry| Ssh {
            address: node
                .ssh
                .address
                .clone()
                .unwrap_or_else(|| plain_ip(&node.address)),
            port: node.ssh.port.or(port),
            user: node.ssh.user.clone().or_else(|| user.clone()),
            bastion: None,
        };
        let jump = ssh.bastion.and_then(|name| match ssh.hosts.get(&name) {
            Some(host) => Some(Jump {
                address: host.address.clone(),
                port: host.port.or(port),
                user: host.user.clone().or_else(|| user.clone()),
                name,
            }),
            None => {
                let node = own(nodes.iter().find(|node| node.name == name)?);
                Some(Jump {
                    name,
                    address: node.address,
                    port: node.port,
                    user: node.user,
                })
            }
        });
        let members = nodes
            .iter()
            .enumerate()
            .map(|(index, entry)| {
                let bastion = jump.clone().filter(|jump| jump.name != entry.name);
                Member {
                    node: Node {
                        name: entry.name.clone(),
                        address: plain_ip(&entry.address),
                        roles: entry.roles.clone(),
                        labels: entry
                            .labels
                            .iter()
                            .map(|(key, value)| (key.clone(), value.clone()))
                            .collect(),
                    },
                    ssh: Ssh {
                        bastion,
                        ..own(entry)
                    },
                    pointer: format!("/nodes/{index}"),
                }
            })
            .collect();
        let selected = |concern, section: Option<Section>| {
            section.map(|section| used(concern, &section.name, &section))
        };
        let fast_failover = failover == Failover::Fast;
        let agent = agent.or_else(|| fast_failover.then(Default::default));
        Ok(Cluster {
            name: cluster.name,
            id,
            has_defaults_line: defaults.is_some(),
            nodes: members,
            lock_nodes: Vec::new(),
            virtual_addresses: Vec::new(),
            migrating: storage.as_ref().and_then(migrating),
            storage: selected(Concern::Storage, storage),
            gateway: selected(Concern::Gateway, gateway),
            kubernetes: selected(Concern::Kubernetes, kubernetes),
            network: selected(Concern::Network, network),
            ingress: selected(Concern::Ingress, ingress),
            backup: selected(Concern::Backup, backup),
            agent: agent.map(|settings| Use::built_in(Concern::Agent, settings)),
            machines: machines.map(|settings| Use::built_in(Concern::Machines, settings)),
            addons: addons.map(|list| Use {
                config: Value::from_iter(list.into_iter().map(Value::from_iter)),
                ..Use::built_in(Concern::Addons, BTreeMap::new())
            }),
            fast_failover,
            platform: selected(Concern::Platform, platform),
            relax: preflight
                .relax
                .into_iter()
                .enumerate()
                .map(|(index, name)| Relaxation {
                    name,
                    pointer: format!("/preflight/relax/{index}"),
                })
                .collect(),
            plugins,
            notes,
            relaxed: Vec::new(),
        })
    }

    /// Reports plugins that the file uses, but that are neither `known` nor listed under `plugins`.
    pub fn unknown_plugins(&self, cluster: &Cluster, known: &[&str]) -> Vec<Diagnostic> {
        let unknown = cluster.uses().filter(|used| {
            !known.contains(&used.plugin.as_str()) && !cluster.plugins.contains_key(&used.plugin)
        });
        let found = unknown.map(|used| {
            let prefix = format!("{}-", used.concern);
            let others: Vec<&str> = known
                .iter()
                .copied()
                .chain(cluster.plugins.keys().map(String::as_str))
                .filter_map(|name| name.strip_prefix(prefix.as_str()))
                .collect();
            let help = wording::did_you_mean(&used.name, others.iter().copied());
            let help = help.unwrap_or_else(|| match others.as_slice() {
                [] => format!(
                    "set the path of its component: `plugins: {{ {}: ./PATH.wasm }}`",
                    used.plugin
                ),
                others => {
                    let others: Vec<_> = others.iter().map(|word| format!("`{word}`")).collect();
                    let others = wording::any_of(&others);
                    format!("use {others}, or set the path of the component under `plugins`")
                }
            });
            self.diagnose(
                "cluster.unknown-plugin",
                &format!("/{}/use", used.concern),
                format!("there is no plugin `{}`", used.plugin),
            )
            .help(help)
        });
        in_order(found.collect())
    }

    /// Reports names under `preflight.relax` that are neither `known` checks nor rules for the cluster file. Otherwise,
    /// a misspelled name would have no effect.
    pub fn unknown_relaxations(&self, cluster: &Cluster, known: &[String]) -> Vec<Diagnostic> {
        let all: Vec<&str> = known
            .iter()
            .map(String::as_str)
            .chain([VIRTUAL_ADDRESS])
            .collect();
        let unknown = cluster
            .relax
            .iter()
            .filter(|one| !self.is_record && !all.contains(&one.name.as_str()));
        let found = unknown.map(|one| {
            let help = wording::did_you_mean(&one.name, all.iter().copied())
                .unwrap_or_else(|| format!("known requirements: {}", all.join(", ")));
            self.diagnose(
                "cluster.unknown-relaxation",
                &one.pointer,
                format!("unknown requirement {}", wording::quoted(&one.name)),
            )
            .help(help)
        });
        in_order(found.collect())
    }
}

/// The first unknown character that has no `#` before it in its line.
fn outside_comments(text: &str) -> Option<usize> {
    let mut in_comment = false;
    text.find(|c| {
        in_comment = c == '#' || in_comment && c != '\n';
        c == UNKNOWN && !in_comment
    })
}

fn too_large(source: &Source) -> Diagnostic {
    Diagnostic::about(source, "file.too-large", "it is larger than 1 MiB")
        .help("check that this is the cluster file; 100 nodes need about 10 KiB")
}

fn plain_ip(text: &str) -> String {
    valid_parts::ip(text).map_or_else(|| text.to_owned(), |ip| ip.to_string())
}

/// The plugin that moves the shared directory.
const MIGRATION_PLUGIN: &str = "migrate-storage";

fn migrating(section: &Section) -> Option<Migrating> {
    let name = section.rest.get(MIGRATING_FROM)?.as_str()?;
    Some(Migrating {
        from: used(Concern::Storage, name, section),
        by: Use {
            concern: Concern::Migration,
            name: MIGRATION_PLUGIN.to_owned(),
            plugin: MIGRATION_PLUGIN.to_owned(),
            config: settings(section.rest.get(MIGRATION)),
            pointer: pointer::join("/storage", MIGRATION),
        },
    })
}

/// The plugin with this short name, with its settings in a section.
fn used(concern: Concern, name: &str, section: &Section) -> Use {
    Use {
        concern,
        name: name.to_owned(),
        plugin: format!("{concern}-{name}"),
        config: settings(section.rest.get(name)),
        pointer: pointer::join(&format!("/{concern}"), name),
    }
}

/// Missing settings are `{}`.
fn settings(value: Option<&Value>) -> Value {
    match value {
        None | Some(Value::Null) => Value::Object(serde_json::Map::new()),
        Some(value) => value.clone(),
    }
}
