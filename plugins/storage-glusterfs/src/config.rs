//! Settings of the plugin in the cluster file.

pub mod disks;
pub mod layout;
pub mod offers;
pub mod options;
pub mod protection;
pub mod requirements;
pub mod sets;
pub mod shards;

use std::collections::BTreeMap;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { disk: disks::Disks, sets.disk: disks::Disks, options: BTreeMap<String, Setting> }

impl Config {
    /// Each setting `brick`, after its place in the cluster file.
    fn bricks(&self) -> impl Iterator<Item = (String, &String)> {
        let sets = self.sets.iter().enumerate();
        let own = sets
            .filter_map(|(place, it)| Some((format!("/sets/{place}/brick"), it.brick.as_ref()?)));
        [("/brick".into(), &self.brick)].into_iter().chain(own)
    }
}

/// Value of a volume option in YAML.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(untagged)]
pub enum Setting {
    /// `yes` and `no` in YAML are `on` and `off` in GlusterFS.
    Switch(bool),
    Number(i64),
    /// Any other single word.
    Word(String),
}

impl Setting {
    /// The value as `gluster volume set` expects it.
    pub fn word(&self) -> String {
        match self {
            Setting::Switch(true) => "on".into(),
            Setting::Switch(false) => "off".into(),
            Setting::Number(number) => number.to_string(),
            Setting::Word(word) => word.clone(),
        }
    }
}
