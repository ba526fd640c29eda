//! The file with the proxy. The host reads it when it installs packages.

use crate::Config;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

const PATH: &str = "/etc/arcus-proxy";

pub fn settings(cluster: &Cluster<Config>) -> Option<FileSpec> {
    let proxy = cluster.preparation.proxy.as_ref()?;
    let (url, direct) = (&proxy.url, proxy.direct.join(","));
    let text =
        format!("# Written by Arcus.\nhttp_proxy={url}\nhttps_proxy={url}\nno_proxy={direct}\n");
    Some(file(PATH).content(text))
}

pub fn plan(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) -> Planned {
    match settings(cluster) {
        Some(settings) => plan.file("proxy", node, settings),
        None => plan.absent("no-proxy", node, PATH),
    }
}

pub fn check(found: &FileMatch) -> arcus_sdk::Finding {
    match found {
        FileMatch::Same => passed("as in the cluster file"),
        FileMatch::Differs | FileMatch::Absent => failed(format!("{PATH} is missing or differs")),
    }
}
