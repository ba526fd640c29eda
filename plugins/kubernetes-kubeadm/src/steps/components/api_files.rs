//! Copies the files of `api-server-files` to the control planes, before an API server needs them.

use crate::config::{Config, arguments, layout};
use crate::steps::shared::Prepared;
use arcus_sdk::prelude::*;

pub fn prepare(cluster: &Cluster<Config>, prepared: &mut Prepared, plan: &mut Plan) {
    if cluster.config.api_server_files.is_empty() {
        return;
    }
    for node in layout::control_planes(cluster) {
        let own = prepared.entry(node.name.clone()).or_default();
        let folder = plan.directory("api-files", node, arguments::API_FILES, 0o700);
        let folder = folder.after(&*own);
        for (name, path) in cluster.config.api_files() {
            let content = file(path)
                .artifact(format!("api-server-{name}"))
                .mode(0o600);
            let written = plan.file(&format!("api-file-{name}"), node, content);
            own.push(written.after([&folder]));
        }
    }
}
