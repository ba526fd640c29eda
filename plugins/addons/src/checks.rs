//! The check `addon`: each release is current, and its workloads run as its chart says.

use crate::config::{Config, PROGRAM};
use crate::facts::{self, history::History};
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::{api, helm, pods};
use arcus_sdk::prelude::*;

probes! {
    struct Facts(addon: Addon<'_>, config: &Config) {
        revisions: Observed<Result<Vec<helm::Revision>, String>> = helm::revisions().convert(api::answered),
        states: Vec<Observed<Output>> = Vec::from_iter(config.iter().map(|it| facts::ask_state(addon, it))),
    }
}

pub fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Problem> {
    let addon = Addon::with_file(cluster, PROGRAM)?;
    let facts = cluster.ask_node(addon.leader, Facts::ask(addon, &cluster.config));
    checks
        .of_cluster("addon")
        .evaluate(&facts.revisions, |revisions| {
            let [mut broken, mut waiting, mut edited, mut good]: [Vec<String>; 4] =
                Default::default();
            for (entry, state) in cluster.config.iter().zip(&facts.states) {
                let say = |what: String| format!("{}: {what}", entry.name);
                match (revisions.as_ref().map(|all| History::of(entry, all)), state) {
                    (Err(why), _) => broken.push(say(why.clone())),
                    (Ok(None), _) => broken.push(say("it is not installed".into())),
                    (_, Unknown(why)) => return unknown(say(why.message.clone())),
                    (Ok(Some(history)), Known(state)) => match history.is_current(entry, state) {
                        Err(why) => broken.push(say(why)),
                        Ok(state) => {
                            waiting.extend(state.unready().map(say));
                            edited.extend(state.edited().map(say));
                            good.push(say(format!("revision {}", history.last.number())));
                        }
                    },
                }
            }
            match () {
                () if !broken.is_empty() => failed([broken, waiting].concat().join("; ")),
                () if !waiting.is_empty() => {
                    pending(pods::START_S, [waiting, edited].concat().join("; "))
                }
                () if !edited.is_empty() => {
                    warned(edited.join("; ") + "; undo the edit, or write it into the values")
                }
                () if good.is_empty() => passed("none"),
                () => passed(good.join("; ")),
            }
        });
    Ok(())
}
