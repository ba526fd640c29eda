//! Installations of release 2. The password of their registry follows from the id of the cluster, and their operator may
//! send reports. They keep both, and run on untouched, until the cluster file asks for a change.

use crate::config::{Config, HubPassword, hub, layout, values};
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;

const RISK: &str = "anyone who knows the id can read and replace the images of applications";
const ROTATE: &str = "write `hub-password: generated` below `rainbond:`, then run `arcus apply`; see docs/tasks/rainbond-registry.md";

/// The derived password.
pub fn password(cluster: &Cluster<Config>) -> String {
    cluster.stable_uuid(hub::REGISTRY)
}

/// `USER:PASSWORD` with the derived password, in Base64.
pub fn login(cluster: &Cluster<Config>) -> String {
    BASE64_STANDARD.encode(format!("{}:{}", hub::USER, password(cluster)))
}

/// Searches a node for the derived password.
pub fn search(cluster: &Cluster<Config>) -> Ask<Output> {
    probe::query(
        "derived",
        [password(cluster).as_str(), login(cluster).as_str()],
    )
}

/// The nodes to search for a plan. All of them have the password, so it outlives the replacement of any.
pub fn searched(cluster: &Cluster<Config>) -> Vec<&Node> {
    match cluster.config.has_hub() && cluster.config.hub_password.is_none() {
        true => layout::all(cluster),
        false => vec![],
    }
}

/// The derived password, if a node has it. Warns if the cluster uses it.
pub fn fallback(
    cluster: &Cluster<Config>,
    found: &PerNode<Observed<Output>>,
    plan: &mut Plan,
) -> Option<String> {
    let has_it = |output: &Output| !output.stdout.is_empty();
    let is_found = found.iter().any(|(_, files)| files.is_known_and(has_it));
    let is_chosen = cluster.config.hub_password == Some(HubPassword::Derived);
    if is_found || (is_chosen && cluster.config.has_hub()) {
        let message = format!(
            "the password of the registry {} follows from `cluster.id`: {RISK}",
            hub::REGISTRY
        );
        plan.warn(problem("rainbond.derived-password", message).help(ROTATE));
    } else {
        // A failed search must not replace the password. While a node does not answer, the host generates none.
        for (_, files) in found.iter() {
            if let Unknown(problem) = files
                && !problem.code.starts_with("node.")
            {
                plan.problem(problem.clone());
            }
        }
    }
    is_found.then(|| password(cluster))
}

/// The result of [`search`], for `verify`.
pub fn finding(files: &Output) -> Finding {
    match files.text().lines().next() {
        None => passed("it does not follow from `cluster.id`"),
        Some(path) => warned(format!(
            "the one in {path} follows from `cluster.id`: {RISK}; {ROTATE}"
        )),
    }
}

/// The chart's settings as release 2 wrote them. A node keeps this file if it has it: any change restarts the operator.
/// `None`: the cluster file asks for a change.
pub fn values(cluster: &Cluster<Config>) -> Option<FileSpec> {
    let config = &cluster.config;
    let rotates = config.has_hub() && config.hub_password == Some(HubPassword::Generated);
    if rotates || config.vendor_reports == Some(false) {
        return None;
    }
    let mut own = values::own(cluster, json!({ "enable": false }));
    if config.storage_class.is_none() {
        own["replicas"] = json!(layout::all(cluster).len().min(2));
    }
    let values = values::of(cluster, &own, true);
    Some(values::file_of(&values, Some(&password(cluster))))
}
