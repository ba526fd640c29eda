//! Remembers the probes of the last plan, so that the next plan can send them all at once.
//!
//! The list is kept in `.arcus/` and in this process. It is only a guess: missing probes are sent later.

use std::sync::Mutex;

use arcus_contract::facts::{Probe, Request};
use arcus_plan::manifest::Manifest;
use arcus_plugin::Wanted;
use cap_std::fs::Dir;

use crate::cluster::nodes::PATIENCE_S;
use crate::local::folder::{read_cache, write_cache};

pub const NAME: &str = "asked.json";

/// Probes of the last plan.
#[derive(Default)]
pub struct PrefetchList(Mutex<Vec<Wanted>>);

impl PrefetchList {
    /// Probes of the last plan of this process, otherwise of an earlier process.
    pub fn known(&self, folder: &Dir) -> Vec<Wanted> {
        let own = self.0.lock().expect("no panic while held").clone();
        if own.is_empty() { read(folder) } else { own }
    }

    /// Stores the probes of a plan.
    pub fn keep(&self, folder: &Dir, probes: impl Iterator<Item = Wanted>) {
        // A comparison has the whole content of its file.
        let probes: Vec<Wanted> = probes
            .filter(|wanted| !matches!(wanted.request.probe, Probe::FileIs(_)))
            .collect();
        write(folder, &probes);
        *self.0.lock().expect("no panic while held") = probes;
    }
}

/// A query with a long time limit, such as a dry run of Helm, runs only when its plugin asks for it.
pub fn is_costly(manifest: &Manifest, probe: &Probe) -> bool {
    let Probe::Query(query) = probe else {
        return false;
    };
    (manifest.query(&query.id)).is_some_and(|it| it.timeout_s > PATIENCE_S)
}

/// Reads the stored probes. Empty if there are none or they cannot be read.
fn read(folder: &Dir) -> Vec<Wanted> {
    let known: Option<Vec<(Option<String>, Request)>> = read_cache(folder, NAME);
    let wanted = |(plugin, request): (Option<String>, Request)| Wanted {
        plugin: plugin.map(Into::into),
        request,
    };
    known.unwrap_or_default().into_iter().map(wanted).collect()
}

fn write(folder: &Dir, probes: &[Wanted]) {
    let mut all: Vec<(Option<&str>, &Request)> = probes
        .iter()
        .map(|wanted| (wanted.plugin.as_deref(), &wanted.request))
        .collect();
    all.sort_by_cached_key(|(plugin, request)| {
        (
            request.node.clone(),
            plugin.map(str::to_owned),
            format!("{:?}", request.probe),
        )
    });
    let _ = write_cache(folder, NAME, &all);
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use arcus_node::NodeRequest;

    use super::*;
    use crate::local::folder::open_state;
    use crate::model::mode::PlanMode;
    use crate::testing::{TestEngine, answering, not_simulated, released};

    /// An engine without plugins whose last plan had this one probe, and how often a node has received it.
    async fn with_last_probe() -> (TestEngine, Wanted, Arc<AtomicUsize>) {
        let sent = Arc::new(AtomicUsize::new(0));
        let count = sent.clone();
        let engine = TestEngine::new(answering(move |_, look| {
            let is_it = *look == NodeRequest::Probe(Probe::Interfaces);
            count.fetch_add(usize::from(is_it), Ordering::Relaxed);
            Err(not_simulated())
        }))
        .await;
        let request = Request {
            node: "m1".into(),
            probe: Probe::Interfaces,
        };
        let wanted = Wanted::new("any", request);
        open_state(&engine.site().folder).unwrap();
        write(&engine.site().folder, std::slice::from_ref(&wanted));
        (engine, wanted, sent)
    }

    #[test]
    fn a_dry_run_of_helm_is_not_prefetched() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../plugins/addons");
        let manifest = Manifest::read(folder).unwrap();
        for (id, expected) in [("preview", true), ("state", false)] {
            let (id, args) = (id.into(), Vec::new());
            let probe = Probe::Query(arcus_contract::facts::Query { id, args });
            assert_eq!(is_costly(&manifest, &probe), expected);
        }
    }

    #[tokio::test]
    async fn a_probe_that_the_last_plan_did_not_need_is_not_sent_again() {
        let (engine, _, sent) = with_last_probe().await;
        for _ in 0..3 {
            engine.planner().plan(PlanMode::Plan).await.unwrap();
        }
        assert_eq!(sent.load(Ordering::Relaxed), 1);
    }

    #[tokio::test]
    async fn a_plan_uses_the_answers_of_its_batch() {
        let (engine, wanted, sent) = with_last_probe().await;
        let batch = engine.site().prober.batch();
        batch.1.look(vec![wanted.clone()]).await;
        let planner = engine.planner();
        planner.plan_in(batch, PlanMode::Plan).await.unwrap();
        assert_eq!(sent.load(Ordering::Relaxed), 1);
        assert_eq!(read(&engine.site().folder), [wanted]);
    }

    #[tokio::test]
    async fn later_rounds_listen_for_vrrp_during_their_other_probes() {
        let (engine, mut wanted, sent) = with_last_probe().await;
        let (planner, folder) = (engine.planner().running(), &engine.site().folder);
        planner.evaluate_plan(&PlanMode::Plan).await.unwrap();
        assert_eq!(sent.load(Ordering::Relaxed), 1);

        wanted.request.probe = Probe::VrrpHeard("eth0".into());
        planner
            .prefetch_list
            .keep(folder, [wanted.clone()].into_iter());
        assert_eq!(read(folder), [wanted]);
    }

    #[tokio::test]
    async fn the_list_of_a_release_is_read_and_a_damaged_one_is_rebuilt() {
        for stored in &released("small/dot-arcus/asked.json") {
            let engine = TestEngine::new(answering(|_, _| Err(not_simulated()))).await;
            let state = open_state(&engine.site().folder).unwrap();
            state.write(NAME, stored).unwrap();
            let known = read(&engine.site().folder);
            let listed: Vec<serde_json::Value> = serde_json::from_str(stored).unwrap();
            assert_eq!(known.len(), listed.len());
            assert!(known.iter().any(|wanted| wanted.request.node == "two"));

            state.write(NAME, "[[").unwrap();
            assert!(read(&engine.site().folder).is_empty());
            write(&engine.site().folder, &known);
            assert_eq!(read(&engine.site().folder).len(), known.len());
        }
    }
}
