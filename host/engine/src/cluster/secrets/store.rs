//! Stores the values that plugins refer to by name: generated secrets, and the operator's secrets and artifacts.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use arcus_contract::FIRST_LINE;
use arcus_contract::actions::{Action, Step};
use arcus_contract::files::{Content, Piece};
use arcus_node::{Hidden, Source};
use arcus_plan::file_match::{Contents, Kept};
use arcus_plan::manifest::{Manifest, Secret};
use cap_std::fs::Dir;

use crate::cluster::downloads::Internet;
use crate::cluster::secrets::artifacts::{Artifacts, BuiltIn};
use crate::cluster::secrets::lending::owner;
use crate::cluster::secrets::redact::Redactor;
use crate::model::error::{Error, Kind};

/// The operator's secrets and artifacts. They are never part of the cluster file.
#[derive(Debug, Clone, Default)]
pub struct Bindings {
    /// Files to copy to nodes, by artifact name.
    pub artifacts: BTreeMap<String, PathBuf>,
    /// Artifacts that are part of Arcus. A file with the same name replaces one.
    pub built_in: &'static [BuiltIn],
    /// Its parts are artifacts, too. A file with the same name replaces one.
    pub bundle: Option<Arc<arcus_bundle::Bundle>>,
    /// Reaches the publishers of the artifacts that are missing. None: nothing is downloaded.
    pub internet: Option<Arc<dyn Internet>>,
    /// Values of secrets, by `plugin/name` or by `name`.
    pub secrets: BTreeMap<String, Hidden>,
    /// The files with several lines, of which `secrets` has only the first.
    pub secret_files: BTreeMap<String, Hidden>,
}

impl Bindings {
    /// Whether the operator has given this artifact, or Arcus has it.
    pub fn has_artifact(&self, name: &str) -> bool {
        let mut parts = self.bundle.iter().flat_map(|it| it.parts());
        self.artifacts.contains_key(name)
            || parts.any(|it| it.name == name)
            || self.built_in.iter().any(|it| it.0 == name)
    }
}

/// All values of this run, and the nodes that store the generated ones.
pub struct SecretStore {
    /// Values from the operator, by `plugin/name` or by `name`.
    secrets: BTreeMap<String, Hidden>,
    secret_files: BTreeMap<String, Hidden>,
    pub artifacts: Artifacts,
    generated: Mutex<HashMap<String, Generated>>,
    /// Values that the cluster already uses for generated secrets, by key. They are never stored.
    fallbacks: Mutex<HashMap<String, Hidden>>,
    kept: Mutex<HashMap<(String, String), Kept>>,
    /// All values read from nodes, and the redactor for all known values.
    redaction: Mutex<(Vec<Hidden>, Arc<Redactor>)>,
}

#[derive(Default)]
struct Generated {
    /// Value → nodes that store it.
    values: Vec<(Hidden, BTreeSet<String>)>,
    /// Nodes that do not store a value.
    without: BTreeSet<String>,
    /// Nodes that did not answer.
    unknown: BTreeSet<String>,
}

/// What is known about a generated secret.
pub enum Known {
    /// All nodes that store a value store this one. The list has the nodes without a value.
    One(Hidden, Vec<String>),
    /// Every node answered and none stores a value, so a new one may be generated.
    None,
    /// No answer has a value, but some nodes did not answer, so none may be generated.
    Unknown,
    /// Nodes store different values. Each item names the nodes with one value.
    Conflict(Vec<String>),
}

impl SecretStore {
    /// `folder` is that of the cluster file.
    pub fn new(bindings: Bindings, folder: Dir) -> Self {
        let files = Vec::from_iter(bindings.secret_files.values().cloned());
        let redactor = Redactor::new(bindings.secrets.values().chain(&files));
        let redaction = Mutex::new((files, Arc::new(redactor)));
        Self {
            secrets: bindings.secrets,
            secret_files: bindings.secret_files,
            artifacts: Artifacts::new(bindings.artifacts, folder)
                .with(bindings.built_in)
                .with_bundle(bindings.bundle),
            generated: Mutex::default(),
            fallbacks: Mutex::default(),
            kept: Mutex::default(),
            redaction,
        }
    }

    /// Name under which nodes store a secret that a plugin uses.
    pub fn key(plugin: &str, name: &str) -> String {
        let (plugin, name) = owner(plugin, name);
        format!("{plugin}.{name}")
    }

    /// Redacts all known values.
    pub fn redactor(&self) -> Arc<Redactor> {
        self.redaction
            .lock()
            .expect("no panic while held")
            .1
            .clone()
    }

    /// Adds a value to redact.
    pub fn add_value(&self, value: &Hidden) {
        let mut redaction = self.redaction.lock().expect("no panic while held");
        if !redaction.0.contains(value) {
            redaction.0.push(value.clone());
            redaction.1 = Arc::new(Redactor::new(self.secrets.values().chain(&redaction.0)));
        }
    }

    /// Records a node's answer about a secret.
    pub fn note(&self, key: &str, node: &str, answer: Result<Option<Hidden>, ()>) {
        if let Ok(Some(value)) = &answer {
            self.add_value(value);
        }
        let mut generated = self.generated.lock().expect("no panic while held");
        let entry = generated.entry(key.to_owned()).or_default();
        for (_, nodes) in &mut entry.values {
            nodes.remove(node);
        }
        entry.without.remove(node);
        entry.unknown.remove(node);
        match answer {
            Ok(Some(value)) => match entry.values.iter_mut().find(|(have, _)| *have == value) {
                Some((_, nodes)) => {
                    nodes.insert(node.to_owned());
                }
                None => entry
                    .values
                    .push((value, BTreeSet::from([node.to_owned()]))),
            },
            Ok(None) => {
                entry.without.insert(node.to_owned());
            }
            Err(()) => {
                entry.unknown.insert(node.to_owned());
            }
        }
        entry.values.retain(|(_, nodes)| !nodes.is_empty());
    }

    /// What is known about a generated secret.
    pub fn known(&self, key: &str) -> Known {
        let generated = self.generated.lock().expect("no panic while held");
        let Some(entry) = generated.get(key) else {
            return Known::Unknown;
        };
        match entry.values.as_slice() {
            [(value, _)] => Known::One(value.clone(), entry.without.iter().cloned().collect()),
            [] if entry.unknown.is_empty() => Known::None,
            [] => Known::Unknown,
            many => Known::Conflict(
                many.iter()
                    .map(|(_, nodes)| Vec::from_iter(nodes.iter().cloned()).join(", "))
                    .collect(),
            ),
        }
    }

    /// Takes the fallbacks from the file steps of a new plan, each with its plugin. Forgets those of earlier plans.
    pub fn set_fallbacks<'a>(&self, steps: impl IntoIterator<Item = (&'a str, &'a Step)>) {
        let mut fallbacks = HashMap::new();
        for (plugin, step) in steps {
            let Action::File(file) = &step.action else {
                continue;
            };
            let Content::Pieces(pieces) = &file.content else {
                continue;
            };
            for piece in pieces {
                if let Piece::EncodedSecret(secret) = piece
                    && let Some(value) = &secret.fallback
                    && owner(plugin, &secret.name).0 == plugin
                {
                    let value = Hidden::from(value.as_str());
                    self.add_value(&value);
                    fallbacks.insert(Self::key(plugin, &secret.name), value);
                }
            }
        }
        *self.fallbacks.lock().expect("no panic while held") = fallbacks;
    }

    /// The value to use while no node stores one.
    pub fn fallback(&self, key: &str) -> Option<Hidden> {
        let fallbacks = self.fallbacks.lock().expect("no panic while held");
        fallbacks.get(key).cloned()
    }

    /// Generates a value. The caller must store it on the nodes before use.
    ///
    /// # Errors
    /// If the local machine provides no random numbers.
    pub fn make(length: usize, alphabet: Option<&str>) -> Result<Hidden, Error> {
        const PLAIN: &str = "ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnpqrstuvwxyz23456789";
        let letters: Vec<char> = alphabet.unwrap_or(PLAIN).chars().collect();
        let mut value = String::with_capacity(length);
        while value.chars().count() < length {
            let mut byte = [0_u8; 1];
            getrandom::fill(&mut byte).map_err(|error| {
                Error::new(
                    Kind::Step,
                    "secret.no-randomness",
                    format!("cannot generate a secret: {error}"),
                )
                .help("this machine's kernel provides no random numbers: run Arcus on another machine")
            })?;
            // Rejection keeps every letter equally likely.
            let bound = 256 - 256 % letters.len().clamp(1, 256);
            if usize::from(byte[0]) < bound {
                value.push(letters[usize::from(byte[0]) % letters.len()]);
            }
        }
        Ok(Hidden::from(value))
    }

    /// Records a file that was fetched from a node, under its name.
    pub fn keep(&self, node: &str, name: &str, kept: Kept) {
        self.kept
            .lock()
            .expect("no panic while held")
            .insert((node.to_owned(), name.to_owned()), kept);
    }

    fn kept(&self, node: &str, name: &str) -> Option<Kept> {
        self.kept
            .lock()
            .expect("no panic while held")
            .get(&(node.to_owned(), name.to_owned()))
            .cloned()
    }

    /// The operator's value of a secret. A value for this plugin takes precedence.
    pub fn bound(&self, plugin: &str, name: &str) -> Option<Hidden> {
        self.secrets.get(&self.binding(plugin, name)?).cloned()
    }

    fn binding(&self, plugin: &str, name: &str) -> Option<String> {
        let (plugin, name) = owner(plugin, name);
        let mut keys = [format!("{plugin}/{name}"), name.to_owned()].into_iter();
        keys.find(|it| self.secrets.contains_key(it))
    }

    /// As [`Self::bound`], but the whole file if the plugin takes that.
    fn given(&self, manifest: &Manifest, name: &str) -> Option<&Hidden> {
        let takes_file = |name: &str| manifest.secret_files.iter().any(|it| it == name);
        let own = name.strip_suffix(FIRST_LINE).filter(|it| takes_file(it));
        let key = self.binding(&manifest.name, own.unwrap_or(name))?;
        let file = self.secret_files.get(&key).filter(|_| takes_file(name));
        file.or(self.secrets.get(&key))
    }

    /// Refuses values from the operator that a plugin cannot use.
    ///
    /// # Errors
    /// With the first such secret, without its value.
    pub fn check(&self, manifest: &Manifest) -> Result<(), Error> {
        for (name, secret) in &manifest.permissions.secrets {
            let Secret::Operator { expected, .. } = secret else {
                continue;
            };
            let value = self.bound(&manifest.name, name);
            if value.is_some_and(|value| !secret.accepts(value.reveal())) {
                let message = format!(
                    "{} cannot use the value of the secret `{name}`",
                    manifest.name
                );
                let expected = expected.as_deref().unwrap_or("another value");
                return Err(Error::new(Kind::Input, "secret.unusable", message)
                    .help(format!("use {expected}")));
            }
        }
        Ok(())
    }

    /// The values that one plugin may use.
    pub fn contents<'a>(
        &'a self,
        manifest: &'a Manifest,
        node_files: &'a NodeFiles,
    ) -> PluginContents<'a> {
        PluginContents {
            store: self,
            manifest,
            node_files,
        }
    }
}

/// Content of node files by (node, path), as far as it was read. None: the file does not exist.
pub type NodeFiles = HashMap<(String, String), Option<Hidden>>;

/// The values that one plugin may use.
pub struct PluginContents<'a> {
    store: &'a SecretStore,
    manifest: &'a Manifest,
    node_files: &'a NodeFiles,
}

impl PluginContents<'_> {
    /// An artifact, to be sent to a node.
    pub fn artifact_stream(&self, name: &str) -> Option<Source> {
        self.store.artifacts.stream(name)
    }
}

impl Contents for PluginContents<'_> {
    fn secret(&self, name: &str) -> Option<Vec<u8>> {
        match self.manifest.permissions.secrets.get(name)? {
            Secret::Operator { .. } => self
                .store
                .given(self.manifest, name)
                .map(|value| value.reveal().to_vec()),
            Secret::Generated { .. } => {
                let key = SecretStore::key(&self.manifest.name, name);
                let value = match self.store.known(&key) {
                    Known::One(value, _) => Some(value),
                    Known::None | Known::Unknown => self.store.fallback(&key),
                    Known::Conflict(_) => None,
                };
                value.map(|value| value.reveal().to_vec())
            }
        }
    }

    fn artifact(&self, name: &str) -> Option<Vec<u8>> {
        self.store.artifacts.content(name)
    }

    fn artifact_digest(&self, name: &str) -> Option<String> {
        self.store.artifacts.digest(name)
    }

    fn kept(&self, node: &str, name: &str) -> Option<Kept> {
        self.store.kept(node, name)
    }

    fn node_file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        let content = self.node_files.get(&(node.to_owned(), path.to_owned()))?;
        content.as_ref().map(|bytes| bytes.reveal().to_vec())
    }
}

#[cfg(test)]
mod tests {
    use arcus_contract::files::{EncodedSecret, Encoding, File, Part};

    use super::*;

    #[test]
    fn unusable_values_are_refused_without_showing_them() {
        let manifest = Manifest::from_toml(
            "name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n[permissions.secrets.token]\norigin = \"operator\"\npattern = \"^[a-z]+$\"\nexpected = \"small letters\"",
        )
        .unwrap();
        let check = |bindings| {
            let folder = Dir::open_ambient_dir(".", cap_std::ambient_authority()).unwrap();
            SecretStore::new(bindings, folder).check(&manifest)
        };
        let check_value = |value: &str| {
            let secrets = BTreeMap::from([("token".to_owned(), Hidden::new(value))]);
            check(Bindings {
                secrets,
                ..Bindings::default()
            })
        };
        assert!(check_value("good").is_ok());
        let error = check_value("BAD").unwrap_err();
        assert!(!format!("{error:?}").contains("BAD"), "{error:?}");
        assert!(check(Bindings::default()).is_ok());
    }

    #[test]
    fn only_a_marked_secret_takes_the_whole_file() {
        let mut manifest = Manifest::from_toml(
            r#"name = "storage-x"
            version = "0.1.0"
            concern = "storage"
            contract = "0.5"
            summary = "x"
            permissions.from-settings = ["secrets"]
            schema.type = "object"
            schema.properties.key = { type = "string", x-secret-files = true }
            schema.properties.word = { type = "string", x-secrets = true }"#,
        )
        .unwrap();
        let settings = r#"{"key": "<secret:key>", "word": "<secret:word>"}"#;
        arcus_plan::marks::grant(&mut manifest, settings);
        let both = |value: &str| ["key", "word"].map(|it| (it.to_owned(), Hidden::new(value)));
        let bindings = Bindings {
            secrets: both("first").into(),
            secret_files: both("first\nthe second line\n").into(),
            ..Bindings::default()
        };
        let folder = Dir::open_ambient_dir(".", cap_std::ambient_authority()).unwrap();
        let (store, files) = (SecretStore::new(bindings, folder), NodeFiles::new());
        let value = |name| store.contents(&manifest, &files).secret(name);
        assert_eq!(value("key").unwrap(), b"first\nthe second line\n");
        assert_eq!(value("key.first-line").unwrap(), b"first");
        assert_eq!(value("word").unwrap(), b"first");
        assert_eq!(value("word.first-line"), None);
        assert!(
            !store
                .redactor()
                .text("the second line".to_owned())
                .contains("second")
        );
    }

    #[test]
    fn all_plugins_get_a_fallback_until_a_node_stores_a_value() {
        const LENT: &str = "platform-x/hub";
        let mut kubernetes = Manifest::from_toml(
            "name = \"kubernetes-x\"\nversion = \"0.1.0\"\nconcern = \"kubernetes\"\ncontract = \"0.5\"\nsummary = \"x\"",
        )
        .unwrap();
        let generated = Secret::Generated {
            length: 32,
            alphabet: None,
        };
        kubernetes
            .permissions
            .secrets
            .insert(LENT.into(), generated);
        let folder = Dir::open_ambient_dir(".", cap_std::ambient_authority()).unwrap();
        let (store, files) = (
            SecretStore::new(Bindings::default(), folder),
            NodeFiles::new(),
        );
        let value = || store.contents(&kubernetes, &files).secret(LENT);
        let write = |name: &str| {
            let piece = Piece::EncodedSecret(EncodedSecret {
                name: name.into(),
                prefix: String::new(),
                encoding: Encoding::Quoted,
                fallback: Some("In-use-1".into()),
            });
            let file = File {
                path: "/etc/x".into(),
                part: Part::Whole,
                content: Content::Pieces(vec![piece]),
                mode: 0o600,
                owner: "root".into(),
                group: "root".into(),
                keep_original: false,
            };
            crate::testing::step("write", "m1", Action::File(file))
        };
        store.note("platform-x.hub", "m1", Ok(None));
        // Only the plugin that declares the secret can name one.
        store.set_fallbacks([("kubernetes-x", &write(LENT))]);
        assert_eq!(value(), None);
        store.set_fallbacks([("platform-x", &write("hub"))]);
        assert_eq!(value().unwrap(), b"In-use-1");
        assert_eq!(store.redactor().text("In-use-1".into()), "(secret)");
        store.set_fallbacks([]);
        assert_eq!(value(), None);
        store.set_fallbacks([("platform-x", &write("hub"))]);
        store.note("platform-x.hub", "m2", Ok(Some(Hidden::from("stored"))));
        assert_eq!(value().unwrap(), b"stored");
    }
}
