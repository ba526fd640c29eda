//! The entries of `api-server`, `kubelet` and `kube-proxy` whose change loses data, or interrupts applications.

use crate::config::ENCRYPTION;
use arcus_sdk::prelude::Disruption::{Data, Outage};
use arcus_sdk::prelude::*;
use serde_json::Value;

/// Entries of one setting, and what their change does.
struct Risk {
    setting: &'static str,
    entries: &'static [&'static str],
    disrupts: Disruption,
    effect: &'static str,
}

const RISKS: [Risk; 6] = [
    Risk {
        setting: "api-server",
        entries: &["etcd-prefix", "etcd-servers", "etcd-servers-overrides"],
        disrupts: Data,
        effect: "unless the new place has the same objects, the API starts without them, and all pods end",
    },
    Risk {
        setting: "api-server",
        entries: &[ENCRYPTION],
        disrupts: Data,
        effect: "without the old keys, nobody can read the Secrets in etcd and in its backups",
    },
    Risk {
        setting: "api-server",
        entries: &[
            "advertise-address",
            "bind-address",
            "secure-port",
            "service-cluster-ip-range",
        ],
        disrupts: Outage,
        effect: "clients lose the old addresses of the API or of Services",
    },
    Risk {
        setting: "api-server",
        entries: &[
            "api-audiences",
            "client-ca-file",
            "service-account-issuer",
            "service-account-key-file",
            "service-account-signing-key-file",
        ],
        disrupts: Outage,
        effect: "the API can refuse the present tokens and certificates",
    },
    Risk {
        setting: "kubelet",
        entries: &["clusterDomain", "staticPodPath"],
        disrupts: Outage,
        effect: "pods lose the names of Services, or the control plane stops",
    },
    Risk {
        setting: "kube-proxy",
        entries: &["clusterCIDR", "nodePortAddresses"],
        disrupts: Outage,
        effect: "Services can become unreachable at their present addresses",
    },
];

/// The risks of a change from one note to another, each with its warning.
pub fn of(old: &Value, new: &Value) -> Vec<(Disruption, Problem)> {
    let mut all = Vec::new();
    for risk in &RISKS {
        let (setting, effect) = (risk.setting, risk.effect);
        for &entry in risk.entries {
            let (old, new) = (&old[setting][entry], &new[setting][entry]);
            // The first key hides no Secret.
            if old == new || (entry == ENCRYPTION && old.is_null()) {
                continue;
            }
            let [old, new] = [old, new].map(shown);
            let message = format!("`{entry}` changes from {old} to {new}: {effect}");
            let warning = problem("kubernetes.risky-setting", message);
            all.push((risk.disrupts, warning.at(format!("/{setting}"))));
        }
    }
    all
}

pub fn shown(value: &Value) -> String {
    match value {
        Value::Null => "its default".into(),
        _ => value.to_string(),
    }
}
