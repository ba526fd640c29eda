//! Settings of the plugin in the cluster file.

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { version: Version }

/// In YAML, `4.1` is a number and `"4.1"` is a string.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(untagged)]
pub enum Version {
    Number(f64),
    Word(String),
}

impl Config {
    /// The value of the mount option `vers`.
    pub fn version(&self) -> String {
        match (&self.version, self.preset) {
            (Some(Version::Number(number)), _) => number.to_string(),
            (Some(Version::Word(word)), _) => word.clone(),
            (None, Preset::Nas) => "3".into(),
            (None, Preset::Nfs) => "4.1".into(),
        }
    }

    /// Whether the server manages locks, so that they work between nodes.
    pub fn locks(&self) -> bool {
        self.preset == Preset::Nfs
    }
}
