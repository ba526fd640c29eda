//! Reads the names that release 1 wrote to journals and saved plans, and keeps the plugins of release 2 usable.

use arcus_plan::manifest::{Concern, Manifest};
use cap_std::fs::Dir;
use serde_json::Value;

use crate::state::journal::{Entry, Journal, existing_state_folder};
use crate::stored;

/// The plugin for Rainbond 5.
pub const RAINBOND_5: &str = "platform-rainbond-5";
/// Its name in release 1. Since release 2, this is the plugin for Rainbond 6.
pub const FORMER_RAINBOND_5: &str = "platform-rainbond";

/// The part of a step's id before the colon, with today's.
const RAINBOND_5_STEPS: [(&str, &str); 12] = [
    ("agent-well", "agent-healthy"),
    ("alone", "force-new-cluster"),
    ("aside", "move-data"),
    ("expel", "remove-member"),
    ("gone", "agent-silent"),
    ("place", "install-grctl"),
    ("refresh", "restart-agent"),
    ("seal", "protect-passwords"),
    ("silence", "stop"),
    ("together", "accept-members"),
    ("trial", "disk-test"),
    ("without", "others-healthy"),
];

/// Today's id of a step of release 1. `plugin` has today's name.
fn step_id(plugin: &str, id: &str) -> Option<String> {
    let (verb, subject) = id.split_once(':')?;
    match plugin {
        RAINBOND_5 => {
            let mut all = RAINBOND_5_STEPS.iter();
            let (_, today) = all.find(|(former, _)| *former == verb)?;
            Some(format!("{today}:{subject}"))
        }
        "gateway-keepalived" => {
            let rest = subject.strip_prefix("managers-vip")?;
            Some(format!("{verb}:control-plane-vip{rest}"))
        }
        _ => None,
    }
}

/// Gives today's names to an object of release 1: to its `plugins`, its `plugin`, and the step's id under `id_key`.
pub fn rename(object: &mut Value, id_key: &str) {
    if let Some(plugins) = object.get_mut("plugins").and_then(Value::as_object_mut)
        && let Some(digest) = plugins.remove(FORMER_RAINBOND_5)
    {
        plugins.insert(RAINBOND_5.into(), digest);
    }
    if object["plugin"] == FORMER_RAINBOND_5 {
        object["plugin"] = RAINBOND_5.into();
    }
    if let (Some(plugin), Some(id)) = (object["plugin"].as_str(), object[id_key].as_str())
        && let Some(today) = step_id(plugin, id)
    {
        object[id_key] = today.into();
    }
}

/// Whether release 1 wrote this journal. All later releases record the accepted risks in its first line.
fn is_of_release_1(journal: &[u8]) -> bool {
    let first = journal.split(|byte| *byte == b'\n').next();
    serde_json::from_slice::<Value>(first.unwrap_or_default()).is_ok_and(|run| {
        run["event"] == "run" && run["format"] == 1 && run.get("accepted").is_none()
    })
}

/// Converts the lines of this journal to entries with today's names.
pub(crate) fn reader(journal: &[u8]) -> impl Fn(Value) -> serde_json::Result<Entry> + use<> {
    let has_former_names = is_of_release_1(journal);
    move |mut entry| {
        if has_former_names {
            rename(&mut entry, "step");
            if entry["verb"] == "mend" {
                entry["verb"] = "repair".into();
            }
        }
        serde_json::from_value(entry)
    }
}

/// Whether release 1 has started this plugin's installer from this folder. It accepted every password for the
/// database. Today's rules for it only protect a new installation.
pub(crate) fn accepts_any_secret(folder: &Dir, plugin: &str) -> bool {
    let Some(state) = existing_state_folder(folder).filter(|_| plugin == RAINBOND_5) else {
        return false;
    };
    let is_init = |entry: &Entry| {
        matches!(entry, Entry::Intent { plugin, step, .. }
            if plugin == RAINBOND_5 && step.starts_with("init:"))
    };
    let runs = Journal::runs(&state).unwrap_or_default();
    runs.iter().any(|run| {
        let text = stored::content(&state, &format!("runs/{run}.jsonl"));
        text.is_ok_and(|text| is_of_release_1(&text.unwrap_or_default()))
            && Journal::read(&state, run).is_ok_and(|entries| entries.iter().any(is_init))
    })
}

/// A Kubernetes plugin of release 2 cannot write a secret login. With it, Rainbond 6 keeps the derived password of its
/// registry, and warns of it. `configs` has the settings of each plugin.
pub(crate) fn keep_derived_password(plugins: &[&Manifest], configs: &mut [Value]) {
    let is_old = |plugin: &&Manifest| {
        plugin.concern == Concern::Kubernetes
            && plugin.contract == "0.1"
            && !plugin.permissions.registry_passwords
    };
    let rainbond = plugins.iter().position(|own| own.name == FORMER_RAINBOND_5);
    if let Some(place) = rainbond.filter(|_| plugins.iter().any(is_old))
        && let Some(config) = configs[place].as_object_mut()
    {
        config.entry("hub-password").or_insert("derived".into());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rainbond_works_with_a_kubernetes_plugin_of_release_2() {
        let manifest = |name: &str, concern: &str, contract: &str| {
            Manifest::from_toml(&format!(
                "name = \"{name}\"\nversion = \"0.1.0\"\nconcern = \"{concern}\"\ncontract = \"{contract}\"\nsummary = \"x\"\n[permissions]\n"
            ))
            .unwrap()
        };
        let settings = |contract: &str, own: Value| {
            let kubernetes = manifest("kubernetes-x", "kubernetes", contract);
            let rainbond = manifest("platform-rainbond", "platform", "0.2");
            let mut configs = [json!({}), own];
            keep_derived_password(&[&kubernetes, &rainbond], &mut configs);
            assert_eq!(configs[0], json!({}));
            configs[1]["hub-password"].clone()
        };
        assert_eq!(settings("0.1", json!({})), "derived");
        assert_eq!(settings("0.2", json!({})), Value::Null);
        let chosen = json!({ "hub-password": "generated" });
        assert_eq!(settings("0.1", chosen), "generated");
    }
}
