//! Tests that nodes share a directory.

use arcus_contract::checks::Witness;
use arcus_node::{Change, Expect, Hidden, NodeRequest, NodeResponse, Source};
use arcus_plan::vet;
use futures::future::join_all;

use crate::cluster::migration;
use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::commands::verify::checks::titled;
use crate::model::verified::CheckReport;

/// Runs the tests at once. Writes nothing if one has no title, or during an unknown migration; the caller reports both.
pub async fn witness_all(
    site: &Site,
    instance: &PluginInstance,
    all: &[Witness],
) -> Vec<CheckReport> {
    if all.is_empty() || vet::checks(instance.plugin.manifest(), &[], all).is_err() {
        return Vec::new();
    }
    let probes = migration::progress_probes(&site.cluster).collect();
    let progress = site.fleet.look(probes).await;
    if migration::unknown_in_answers(&site.cluster, progress.into_iter()).is_some() {
        return Vec::new();
    }
    let tests = Vec::from_iter(all.iter().map(|it| witness(site, instance, it)));
    join_all(tests).await.concat()
}

/// Tests a shared directory: writes a new file on one node, reads it on the others, and removes it.
async fn witness(site: &Site, instance: &PluginInstance, witness: &Witness) -> Vec<CheckReport> {
    let (writer, directory) = (&witness.writer, &witness.directory);
    let report_for = |node: &str, result: &str, detail: String| {
        titled(instance, &witness.id, Some(node.to_owned()), result, detail)
    };
    let permissions = &instance.plugin.manifest().permissions;
    let mut allowed = permissions.write.iter();
    if !allowed.any(|prefix| arcus_plan::pattern::is_under(directory, prefix)) {
        let plugin = instance.plugin.name();
        let why = format!(
            "plugin.denied: the plugin {plugin} has no permission to write below {directory}"
        );
        return vec![report_for(writer, "failed", why)];
    }
    let token = uuid::Uuid::new_v4().simple().to_string();
    let path = format!("{}/.arcus-{token}", directory.trim_end_matches('/'));
    let write = Change::WriteFile {
        path: path.clone(),
        content: Source::Bytes(Hidden::from(token.clone())),
        mode: 0o600,
        owner: "root".into(),
        group: "root".into(),
        keep_original: false,
        whole: false,
        expect: Expect::Absent,
        shared_parent: true,
    };
    if let Err(why) = site.fleet.change(writer, "witness", write, None).await {
        let why = format!("could not write {path}: {why}");
        return vec![report_for(writer, "failed", why)];
    }
    let mut reports = vec![report_for(writer, "passed", format!("wrote {path}"))];
    let look = NodeRequest::Content {
        path: path.clone(),
        limit: 4096,
    };
    let answers = site.fleet.look_on_each(&witness.readers, &look).await;
    for (node, answer) in witness.readers.iter().zip(answers) {
        let (result, detail) = match answer {
            Ok(NodeResponse::Content(Some(content)))
                if content.bytes.reveal() == token.as_bytes() =>
            {
                ("passed", format!("reads what {writer} wrote"))
            }
            Ok(NodeResponse::Content(Some(_))) => {
                ("failed", format!("{path} differs from what {writer} wrote"))
            }
            Ok(_) => {
                let why = format!("{path} does not exist, although {writer} wrote it");
                ("failed", why)
            }
            // Root cannot read the file if the NFS server maps root to another user. That is a failed check, not an
            // unknown result.
            Err(problem) if problem.code == "node.denied" => {
                let why = problem.message;
                let why = format!("root cannot read the file that root wrote on {writer}: {why}");
                ("failed", why)
            }
            Err(problem) => ("unknown", problem.message),
        };
        reports.push(report_for(node, result, detail));
    }
    let remove = Change::Remove {
        path: path.clone(),
        expect: Expect::Any,
        shared_parent: true,
    };
    if let Err(why) = site.fleet.change(writer, "witness", remove, None).await {
        let why = format!("could not remove {path}: {why}");
        reports.push(report_for(writer, "warned", why));
    }
    reports
}
