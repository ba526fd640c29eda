//! The programs of a control plane, from the query `parts`.

use crate::facts::report::{Values, report};
use arcus_sdk::prelude::*;

pub const PARTS: [&str; 4] = [
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "etcd",
];

report! {
    /// Each program has `listens`, `missing`, or `down` with a line of its log.
    pub struct Parts {
        api_server = "kube-apiserver",
        controller_manager = "kube-controller-manager",
        scheduler = "kube-scheduler",
        pub etcd = "etcd",
        etcd_size = "etcd_mvcc_db_total_size_in_bytes",
        etcd_limit = "etcd_server_quota_backend_bytes",
    }
}

impl Parts {
    /// The name and the state of each program, as in [`PARTS`].
    pub fn programs(&self) -> impl Iterator<Item = (&'static str, &Values)> {
        PARTS.into_iter().zip([
            &self.api_server,
            &self.controller_manager,
            &self.scheduler,
            &self.etcd,
        ])
    }

    /// How much of its limit the database of etcd takes, in percent.
    pub fn etcd_use(&self) -> Option<f64> {
        let bytes = |it: &Values| it.number::<f64>().filter(|bytes| *bytes > 0.0);
        Some(100.0 * bytes(&self.etcd_size)? / bytes(&self.etcd_limit)?)
    }
}
