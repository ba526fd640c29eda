//! The check `addon`: each release is current, nobody has edited its objects, and its workloads run.

use crate::config::{Config, PROGRAM};
use crate::facts::{self, history::History, objects::Object};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::pods::{self, Pod};
use arcus_kubernetes::{api, helm};
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

probes! {
    struct Facts(addon: Addon<'_>, config: &Config) {
        revisions: Observed<Result<Vec<helm::Revision>, String>> = helm::revisions().convert(api::answered),
        states: Vec<Observed<Output>> = Vec::from_iter(config.iter().map(|it| facts::ask_state(addon, it))),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Problem> {
    let (addon, _) = Addon::with_file_and_api(cluster, PROGRAM)?;
    let facts = cluster.ask_node(addon.leader, Facts::ask(addon, &cluster.config));
    checks
        .of_cluster("addon")
        .evaluate(&facts.revisions, |revisions| {
            let [mut broken, mut waiting, mut doubts, mut good]: [Vec<String>; 4] =
                Default::default();
            let mut first_namespace = None;
            for (entry, state) in cluster.config.iter().zip(&facts.states) {
                let say = |what: String| format!("{}: {what}", entry.name);
                match (revisions.as_ref().map(|all| History::of(entry, all)), state) {
                    (Err(why), _) => broken.push(say(why.clone())),
                    (Ok(None), _) => broken.push(say("it is not installed".into())),
                    (_, Unknown(why)) => return unknown(say(why.message.clone())),
                    (Ok(Some(history)), Known(state)) => match history.is_current(entry, state) {
                        Err(why) => broken.push(say(why)),
                        Ok(state) => {
                            for workload in state.unready() {
                                let namespace = state.namespace_of(workload);
                                first_namespace.get_or_insert_with(|| namespace.to_owned());
                                let listed = cluster.ask_node(addon.leader, probe::list::<Pod>().namespace(namespace));
                                waiting.push(say(unready(workload, listed.or_problem().unwrap_or_default())));
                            }
                            broken.extend(state.edited.iter().map(|it| say(it.to_string())));
                            doubts.extend(state.stopped().map(|it| say(format!("{it} is scaled to 0, and its chart sets no number"))));
                            doubts.extend(state.refused.iter().map(|it| say(format!("Kubernetes refuses the release's definition of {it}"))));
                            good.push(say(format!("revision {}", history.last.number())));
                        }
                    },
                }
            }
            match first_namespace {
                _ if !broken.is_empty() => failed([broken, waiting].concat().join("; ")),
                Some(namespace) => pending(pods::START_S, [waiting, doubts].concat().join("; "))
                    .help(format!("correct the cause that `kubectl --namespace {namespace} describe pods` shows")),
                None if !doubts.is_empty() => warned(doubts.join("; "))
                    .help("start a workload with `kubectl scale`; for a refusal, `helm get manifest NAME | kubectl apply --server-side --force-conflicts --dry-run=server -f -` shows the reason"),
                None if good.is_empty() => passed("none"),
                None => passed(good.join("; ")),
            }
        });
    Ok(())
}

/// Names each node in a statement of its own, so that Arcus can tell which failed nodes explain the check.
fn unready(workload: &Object, listed: Vec<Pod>) -> String {
    let prefix = format!("{}-", workload.name);
    let is_late =
        |pod: &&Pod| pod.name.starts_with(&prefix) && !pod.is_ready && !pod.node.is_empty();
    let listed = pods::active(listed);
    let nodes = BTreeSet::from_iter(listed.iter().filter(is_late).map(|pod| &pod.node));
    let places = Vec::from_iter(nodes.iter().map(|node| format!("not on {node}")));
    let count = format!(
        "{workload} has {} of {} pods ready",
        workload.ready,
        workload.pods.unwrap_or_default()
    );
    match places.is_empty() {
        true => count,
        false => format!("{count} ({})", places.join("; ")),
    }
}
