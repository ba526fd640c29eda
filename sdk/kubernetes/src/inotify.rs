//! Raises the limits of inotify. All pods of a node that run as one user share them, and fail with "too many open files".

use arcus_sdk::prelude::*;

/// The verb of each step, its kernel parameter, and the least value.
const LIMITS: [(&str, &str, u64); 2] = [
    ("inotify-instances", "fs.inotify.max_user_instances", 8192),
    ("inotify-watches", "fs.inotify.max_user_watches", 524_288),
];

probes! {
    /// The limits that a node has.
    pub struct Limits() {
        now: Vec<Observed<Option<String>>> = Vec::from(LIMITS.map(|(_, key, _)| probe::sysctl(key))),
    }
}

impl Limits {
    /// A higher limit stays. The manifest needs both kernel parameters.
    pub fn plan(&self, node: &Node, plan: &mut Plan) -> Vec<Planned> {
        let mut steps = Vec::new();
        for ((verb, key, least), now) in LIMITS.into_iter().zip(&self.now) {
            let number = now.known().and_then(|it| it.as_ref()?.trim().parse().ok());
            if number <= Some(least) {
                steps.push(plan.sysctl(verb, node, key, least.to_string()).known(now));
            }
        }
        steps
    }
}
