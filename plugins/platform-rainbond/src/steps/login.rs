//! Waits until Rainbond's own registry accepts its password.

use crate::config::hub::{SECRET, USER};
use crate::config::layout::Kubernetes;
use crate::config::{Config, paths};
use arcus_kubernetes::api;
use arcus_sdk::base64_secret;
use arcus_sdk::prelude::*;

/// Time in seconds until the registry has a new password. The operator restarts, and then the kubelet updates a volume.
const LOGIN_S: u32 = 600;

/// Waits until the registry accepts the password that the nodes have.
pub fn wait(
    kubernetes: Kubernetes<'_>,
    folders: &[(&Node, Planned)],
    ready: &Planned,
    plan: &mut Plan,
) {
    let login = base64_secret(format!("{USER}:"), SECRET);
    let options = text!["header = \"Authorization: Basic ", login, "\"\n"];
    let options = file(paths::HUB_LOGIN).content(options);
    let leader = kubernetes.leader;
    let mut before = vec![ready.clone()];
    // Nodes store the secrets that they use. So the password outlives the leader, whatever installs Kubernetes.
    for (node, folder) in folders {
        let written = plan.file("hub-login", node, options.clone().mode(0o600));
        before.push(
            written
                .title("write the login of Rainbond's registry")
                .after([folder]),
        );
    }
    let request = probe::query("login", []).on(leader);
    let expect = "Rainbond's registry accepts its password";
    plan.wait("login", leader, [request], expect, LOGIN_S)
        .after(&before);
}

/// Evaluates `login`.
pub fn is_accepted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.get::<Output>(0)?;
    match output.text().trim() {
        "200" => met(),
        "000" | "" => unmet(api::reason(output)),
        code => unmet(format!("the registry answers with {code}")),
    }
}
