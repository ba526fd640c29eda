//! Finds versions in the cluster file that their makers no longer maintain.

use arcus_contract::checks::{Check, Outcome};
use arcus_plan::manifest::Manifest;

use crate::cluster::plugins::PluginInstance;

/// A setting whose version gets no more fixes.
pub struct Ended {
    /// JSON Pointer into the cluster file.
    pub pointer: String,
    pub message: String,
    pub help: String,
}

impl Ended {
    pub fn check(&self) -> Check {
        Check {
            remedy: None,
            id: "maintained".into(),
            node: None,
            outcome: Outcome::Warned,
            detail: format!("{}; {}", self.message, self.help),
        }
    }
}

pub fn ended(instance: &PluginInstance) -> Option<Ended> {
    let config: serde_json::Value = serde_json::from_str(&instance.input.config).ok()?;
    let today = jiff::Timestamp::now().to_string();
    let found = ended_on(
        instance.plugin.manifest(),
        config["version"].as_str()?,
        &today,
    );
    found.map(|(message, help)| Ended {
        pointer: format!("{}/version", instance.pointer),
        message,
        help,
    })
}

/// The message and its help. `today` begins like `2026-05-01`.
fn ended_on(manifest: &Manifest, version: &str, today: &str) -> Option<(String, String)> {
    let numbers = |text: &str| -> Vec<u32> {
        let parts = text.split(|it: char| !it.is_ascii_digit());
        parts.take(2).map_while(|it| it.parse().ok()).collect()
    };
    let mut all = Vec::from_iter(&manifest.maintained_until);
    all.sort_by_key(|(listed, _)| numbers(listed));
    let is_over = |day: &str| day < today.get(..10).unwrap_or(today);
    let (_, day) = all.iter().find(|it| numbers(it.0) >= numbers(version))?;
    let maintained = all.iter().filter(|(_, day)| !is_over(day));
    let maintained = Vec::from_iter(maintained.map(|it| it.0.as_str())).join(" or ");
    let help = match maintained.as_str() {
        "" => "a newer Arcus knows newer versions".into(),
        some => format!(
            "use {some} for a new cluster; upgrade an existing one, one minor version at a time"
        ),
    };
    let message = format!("version {version} is no longer maintained, and gets no security fixes");
    is_over(day).then_some((message, help))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_maintained_through_its_last_day() {
        let manifest: Manifest = toml::from_str(
            r#"
            name = "kubernetes-x"
            version = "0.1.0"
            concern = "kubernetes"
            contract = "0.5"
            summary = "x"
            maintained-until = { "1.9" = "2020-01-31", "1.10" = "2021-01-31" }
            "#,
        )
        .unwrap();
        let help = |version, today| ended_on(&manifest, version, today).map(|it| it.1);
        assert_eq!(help("1.9.3", "2020-01-31T23:00:00Z"), None);
        for old in ["1.9.3+x1", "1.9", "1.2.30"] {
            assert!(help(old, "2020-02-01").unwrap().starts_with("use 1.10 "));
        }
        assert_eq!(help("1.10.1", "2020-02-01"), None);
        assert!(help("1.10", "2022-01-01").unwrap().contains("newer Arcus"));
        assert_eq!(help("1.11", "2030-01-01"), None);
    }
}
