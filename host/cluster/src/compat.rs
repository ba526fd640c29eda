//! Reads the names that release 1 had in cluster files. A name that is valid today always has today's meaning.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::file::File;
use crate::model::{Cluster, Relaxation};
use crate::positioned_text::PositionedText;
use crate::tidy;

const KEEPALIVED: &str = "gateway-keepalived";

/// Names under `preflight.relax`, with today's names.
const RELAXATIONS: [(&str, &str); 10] = [
    ("disk-root", "disk-size"),
    ("disk-docker", "disk-size"),
    ("disk-opt-rainbond", "disk-size"),
    ("disk-cache", "disk-size"),
    ("disk-grlocaldata", "disk-size"),
    ("disk-data", "disk-size"),
    ("disk-room", "disk-free"),
    ("docker-network", "cidr-overlap"),
    ("manager-count", "manage-count"),
    ("network-nodes", "network-count"),
];

/// Checks that release 1 ran in every cluster. Today they belong to GlusterFS or to Rainbond 5.
const MOVED_CHECKS: [&str; 7] = [
    "dns",
    "firewalld",
    "hostname-resolves",
    "installer-changes",
    "overcommit",
    "selinux",
    "swap",
];

/// Gives former keys today's names; they keep their positions. Returns the hints.
pub(crate) fn rename_keys(text: &mut PositionedText, document: &mut Value) -> Vec<String> {
    const SECTION: &str = "/gateway/keepalived";
    const FORMER: &str = "managers";
    const TODAY: &str = "control-plane";
    let is_replaced = document["plugins"].get(KEEPALIVED).is_some();
    let settings = document.pointer_mut(SECTION);
    let Some(settings) = settings.and_then(Value::as_object_mut) else {
        return Vec::new();
    };
    // With both keys, the schema reports the former one.
    if is_replaced || settings.contains_key(TODAY) {
        return Vec::new();
    }
    let Some(value) = settings.remove(FORMER) else {
        return Vec::new();
    };
    settings.insert(TODAY.into(), value);
    text.rename(SECTION, FORMER, TODAY);
    let line = text.span(&format!("{SECTION}/{TODAY}")).line;
    let name = text.source().name();
    vec![format!("{name}:{line}: `{FORMER}` is now `{TODAY}`")]
}

/// The role whose nodes get `role` if no node has it. Release 1 made managers gateways, also without a platform.
pub(crate) fn fallback(cluster: &Cluster, role: &str) -> Option<&'static str> {
    let gateway = cluster.gateway.as_ref()?;
    (role == "gateway" && gateway.plugin == KEEPALIVED).then_some("manage")
}

impl File {
    /// `use: rainbond` with a version 5 selects Rainbond 5. Release 1 required the version, so without one it is
    /// Rainbond 6.
    pub(crate) fn select_former_plugins(&self, cluster: &mut Cluster) {
        let Some(used) = &mut cluster.platform else {
            return;
        };
        if used.name != "rainbond" || cluster.plugins.contains_key(&used.plugin) {
            return;
        }
        let is_5 = match tidy::get(&used.config, "version") {
            Some(Value::String(version)) => version.starts_with("5."),
            Some(Value::Number(version)) => version.to_string().starts_with("5."),
            _ => false,
        };
        if is_5 {
            used.name = "rainbond-5".into();
            used.plugin = "platform-rainbond-5".into();
            let hint =
                "`rainbond` with a version 5 is now `rainbond-5`, after `use` and as the key";
            cluster.hints.push(self.hint("/platform/use", hint));
        }
    }

    /// Gives former names under `preflight.relax` today's names, and drops those of checks that this cluster does not
    /// have. `known`: the names that the plugins of this cluster accept.
    pub fn rename_relaxations(&self, cluster: &mut Cluster, known: &[String]) {
        // The first position and the former names, by today's name.
        let mut replaced: BTreeMap<Option<&str>, (String, Vec<String>)> = BTreeMap::new();
        for Relaxation { name, pointer } in std::mem::take(&mut cluster.relax) {
            let renamed = RELAXATIONS.iter().find(|(former, _)| *former == name);
            let is_former = renamed.is_some() || MOVED_CHECKS.contains(&name.as_str());
            let name = if is_former && !known.contains(&name) {
                let today = renamed.map(|(_, today)| *today);
                let first = || (pointer.clone(), Vec::new());
                let (_, names) = replaced.entry(today).or_insert_with(first);
                names.push(format!("`{name}`"));
                let Some(today) = today else { continue };
                today.to_owned()
            } else {
                name
            };
            if cluster.relax.iter().all(|other| other.name != name) {
                cluster.relax.push(Relaxation { name, pointer });
            }
        }
        for (today, (pointer, names)) in replaced {
            let names = names.join(", ");
            let hint = match today {
                Some(today) => format!("write `{today}` instead of {names}"),
                None => format!("remove {names}: no plugin of this cluster has such a check"),
            };
            cluster.hints.push(self.hint(&pointer, &hint));
        }
    }

    fn hint(&self, pointer: &str, text: &str) -> String {
        let (name, line) = (self.source().name(), self.span(pointer).line);
        format!("{name}:{line}: {text}")
    }
}
