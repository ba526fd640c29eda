//! Translates calls of the contract's functions to calls of the plugin's traits. The component's exports and the native test
//! harness use the same code.

use crate::plan::goal::{Case, verb_of};
use crate::{
    Checks, Cluster, Disks, Gateway, Kubernetes, Migration, Network, Plan, Plugin, Preflight,
    Storage, problem,
};
use arcus_contract::actions::Desired;
use arcus_contract::checks::{Check, Drill, GoalInput, Observation, Verdict, Verified};
use arcus_contract::inputs::{
    DownloadSet, FenceOffer, GatewayOffer, Input, KubernetesOffer, NetworkOffer, Opening,
    OutsideOffer, RequirementSet, RestoreRequest, SavedBackup, StorageOffer,
};
use arcus_contract::tasks::{TaskOutcome, TaskRequest, VolumeLine};
use arcus_contract::types::{Node, Problem};
use std::marker::PhantomData;

/// A plugin's type as the component's exports; made by `export!`.
pub struct Exports<P>(PhantomData<P>);

type Problems = Vec<Problem>;

/// `lifecycle.plan`.
pub fn plan<P: Plugin>(input: Input) -> Result<Desired, Problems> {
    planned(input, P::plan, P::goals)
}

/// A plan by any of a plugin's planning functions.
pub fn planned<C: serde::de::DeserializeOwned>(
    input: Input,
    make: impl FnOnce(&Cluster<C>, &mut Plan) -> Result<(), Problems>,
    goals: fn() -> crate::Goals<C>,
) -> Result<Desired, Problems> {
    let cluster = open(input)?;
    let mut plan = Plan::default();
    let made = make(&cluster, &mut plan);
    let silent = cluster.silence();
    plan.forget_conflicts(&silent);
    // These ended the planning early, so steps of other nodes may be missing.
    for problem in made.err().into_iter().flatten() {
        plan.problem(problem);
    }
    plan.finish(&goals(), &silent)
}

/// `pending.pending`.
pub fn pending<P: Plugin>(input: Input) -> Result<Vec<Problem>, Problems> {
    P::pending(&open(input)?)
}

/// `membership.repair`.
pub fn repair<P: Plugin>(input: Input) -> Result<Desired, Problems> {
    planned(input, P::repair, P::goals)
}

/// `roll-back.roll-back`.
pub fn roll_back<P: Plugin>(input: Input) -> Result<Desired, Problems> {
    planned(input, P::roll_back, P::goals)
}

/// `membership.remove-node`.
pub fn remove_node<P: Plugin>(input: Input, node: String) -> Result<Desired, Problems> {
    planned_for::<P>(input, &node, P::remove_node)
}

/// `fencing.fence-node`.
pub fn fence_node<P: Plugin>(input: Input, node: String) -> Result<Desired, Problems> {
    planned_for::<P>(input, &node, P::fence_node)
}

/// `fencing.offer`.
pub fn fence_offer<P: Plugin>(input: Input) -> Result<Option<FenceOffer>, Problems> {
    P::fence(&open(input)?)
}

/// `outside-fence.offer`.
pub fn outside_offer<P: Plugin>(input: Input) -> Result<Option<OutsideOffer>, Problems> {
    P::outside_fence(&open(input)?)
}

/// `firewall.openings`.
pub fn openings<P: Plugin>(input: Input) -> Result<Vec<Opening>, Problems> {
    P::openings(&open(input)?)
}

/// `maintenance.reset`.
pub fn reset<P: Plugin>(input: Input, delete_data: bool) -> Result<Desired, Problems> {
    planned(
        input,
        |cluster, plan| P::reset(cluster, delete_data, plan),
        P::goals,
    )
}

/// `downloads.downloads`.
pub fn downloads<P: Plugin>(input: Input) -> Result<DownloadSet, Problems> {
    P::downloads(&open(input)?)
}

/// `restore.restore`.
pub fn restore<P: Plugin>(input: Input, request: RestoreRequest) -> Result<Desired, Problems> {
    planned(
        input,
        move |cluster, plan| P::restore(cluster, &request, plan),
        P::goals,
    )
}

/// `restore.undelete`.
pub fn undelete<P: Plugin>(
    input: Input,
    request: RestoreRequest,
    copy: Option<String>,
) -> Result<Desired, Problems> {
    planned(
        input,
        move |cluster, plan| P::undelete(cluster, &request, copy.as_deref(), plan),
        P::goals,
    )
}

/// `restore.backups`.
pub fn backups<P: Plugin>(
    input: Input,
    request: RestoreRequest,
) -> Result<Option<Vec<SavedBackup>>, Problems> {
    P::backups(&open(input)?, &request)
}

/// `volumes.task`.
pub fn task<P: Plugin>(input: Input, request: TaskRequest) -> Result<Desired, Problems> {
    planned(
        input,
        move |cluster, plan| P::task(cluster, &request, plan),
        P::goals,
    )
}

/// `volumes.outcome`.
pub fn outcome<P: Plugin>(
    input: Input,
    request: TaskRequest,
) -> Result<Option<TaskOutcome>, Problems> {
    P::outcome(&open(input)?, &request)
}

/// `volumes.volumes`.
pub fn volumes<P: Plugin>(input: Input) -> Result<Vec<VolumeLine>, Problems> {
    P::volumes(&open(input)?)
}

/// `maintenance.before-reboot`.
pub fn before_reboot<P: Plugin>(input: Input, node: String) -> Result<Desired, Problems> {
    planned_for::<P>(input, &node, P::before_reboot)
}

/// `maintenance.after-reboot`.
pub fn after_reboot<P: Plugin>(input: Input, node: String) -> Result<Desired, Problems> {
    planned_for::<P>(input, &node, P::after_reboot)
}

/// A plan for the node with this name.
fn planned_for<P: Plugin>(
    input: Input,
    node: &str,
    make: impl FnOnce(&Cluster<P::Config>, &Node, &mut Plan) -> Result<(), Problems>,
) -> Result<Desired, Problems> {
    let find = |cluster: &Cluster<P::Config>, plan: &mut Plan| match cluster.node(node) {
        Some(node) => make(cluster, node, plan),
        None => {
            let message = format!("the cluster has no node {node}");
            Err(problem("node.unknown", message).into())
        }
    };
    planned(input, find, P::goals)
}

/// `goals.evaluate-goals`.
pub fn evaluate_goals<P: Plugin>(
    input: Input,
    cases: Vec<GoalInput>,
    seen: Vec<Observation>,
) -> Vec<Verdict> {
    let cluster = match open::<P::Config>(input) {
        Ok(cluster) => cluster,
        Err(problems) => {
            let first = problems
                .into_iter()
                .next()
                .unwrap_or_else(|| problem("plugin.config", "the config cannot be read"));
            return cases
                .iter()
                .map(|_| Verdict::Failed(first.clone()))
                .collect();
        }
    };
    let goals = P::goals();
    let verdict = |goal: &GoalInput| {
        let bug = |message: String| Verdict::Failed(problem("plugin.goal-missing", message));
        let Some(case) = Case::new(goal, &seen, &cluster.nodes) else {
            return bug(format!(
                "the goal of step {} names answers that were not given",
                goal.step
            ));
        };
        match goals.get(case.verb()) {
            Some(evaluate) => {
                evaluate(&cluster, &case).map_or_else(|verdict| verdict, |()| Verdict::Met)
            }
            None => bug(format!(
                "step {} has a goal, and `goals()` has no entry for `{}`",
                goal.step,
                case.verb()
            )),
        }
    };
    cases.iter().map(verdict).collect()
}

/// `lifecycle.verify`.
pub fn verify<P: Plugin>(input: Input) -> Result<Verified, Problems> {
    let cluster = open(input)?;
    let mut checks = Checks::default();
    P::verify(&cluster, &mut checks)?;
    Ok(checks.finish())
}

/// `health.health`.
pub fn health<P: Plugin>(input: Input) -> Result<Vec<Check>, Problems> {
    let mut checks = Checks::default();
    P::health(&open(input)?, &mut checks)?;
    Ok(checks.finish().checks)
}

/// `drills.drills`. Refuses a drill whose goal no function evaluates.
pub fn drills<P: Plugin>(input: Input) -> Result<Vec<Drill>, Problems> {
    let drills = P::drills(&open(input)?)?;
    let goals = P::goals();
    let steps = drills.iter().flat_map(|drill| {
        let during = drill.before_fault.iter().chain(&drill.during_fault);
        during.chain(&drill.after_restore)
    });
    let missing: Problems = steps
        .filter(|step| step.goal.is_some() && !goals.has(verb_of(&step.id)))
        .map(|step| {
            let message = format!(
                "drill step {} has a goal, and `goals()` has no entry for `{}`",
                step.id,
                verb_of(&step.id)
            );
            problem("plugin.goal-missing", message)
        })
        .collect();
    if missing.is_empty() {
        Ok(drills)
    } else {
        Err(missing)
    }
}

/// `preflight.inspect`.
pub fn inspect<P: Preflight>(input: Input) -> Result<Vec<Check>, Problems> {
    let cluster = open(input)?;
    let mut checks = Checks::default();
    P::inspect(&cluster, &mut checks)?;
    Ok(checks.finish().checks)
}

/// `storage.offer`.
pub fn storage_offer<P: Storage>(input: Input) -> Result<StorageOffer, Problems> {
    P::offer(&open(input)?)
}
/// `disks.offer`.
pub fn disks_offer<P: Disks>(input: Input) -> Result<Option<StorageOffer>, Problems> {
    <P as Disks>::offer(&open(input)?)
}
/// `network.offer`.
pub fn network_offer<P: Network>(input: Input) -> Result<NetworkOffer, Problems> {
    P::offer(&open(input)?)
}
/// `gateway.offer`.
pub fn gateway_offer<P: Gateway>(input: Input) -> Result<GatewayOffer, Problems> {
    P::offer(&open(input)?)
}
/// `kubernetes.offer`.
pub fn kubernetes_offer<P: Kubernetes>(input: Input) -> Result<KubernetesOffer, Problems> {
    P::offer(&open(input)?)
}
/// `requirements.requirements`.
pub fn requirements<P: Plugin>(input: Input) -> Result<RequirementSet, Problems> {
    P::requirements(&open(input)?)
}
/// `requirements.check-offers`.
pub fn check_offers<P: Plugin>(input: Input) -> Problems {
    open(input).map_or_else(|problems| problems, |cluster| P::check_offers(&cluster))
}
/// `migration.rollback`.
pub fn rollback<P: Migration>(input: Input) -> Result<Desired, Problems> {
    planned(input, P::rollback, P::goals)
}
/// `migration.confirm`.
pub fn confirm<P: Migration>(input: Input) -> Result<Desired, Problems> {
    planned(input, P::confirm, P::goals)
}

fn open<C: serde::de::DeserializeOwned>(input: Input) -> Result<Cluster<C>, Problems> {
    log_panics();
    Ok(Cluster::new(input)?)
}

/// Sends the message of a panic to the host, which otherwise sees only a trap. Native tests have their own hook.
fn log_panics() {
    #[cfg(target_family = "wasm")]
    std::panic::set_hook(Box::new(|info| crate::warn(format!("panic: {info}"))));
}

/// Implements an exported interface with the functions above.
macro_rules! export {
    ($trait:ident: $world:ident::$interface:ident { $($function:ident($($name:ident: $type:ty),*) -> $result:ty;)+ }) => {
        impl<P: $trait> crate::worlds::$world::exports::arcus::plugin::$interface::Guest for Exports<P> {
            $(fn $function($($name: $type),*) -> $result {
                $function::<P>($($name),*)
            })+
        }
    };
}

export!(Plugin: plugin::lifecycle {
    plan(input: Input) -> Result<Desired, Problems>;
    verify(input: Input) -> Result<Verified, Problems>;
});
export!(Plugin: goals::goals {
    evaluate_goals(input: Input, goals: Vec<GoalInput>, observations: Vec<Observation>) -> Vec<Verdict>;
});
export!(Plugin: requirements::requirements {
    requirements(input: Input) -> Result<RequirementSet, Problems>;
    check_offers(input: Input) -> Problems;
});
export!(Plugin: membership::membership {
    repair(input: Input) -> Result<Desired, Problems>;
    remove_node(input: Input, node: String) -> Result<Desired, Problems>;
});
export!(Plugin: roll_back::roll_back {
    roll_back(input: Input) -> Result<Desired, Problems>;
});
export!(Plugin: firewall::firewall {
    openings(input: Input) -> Result<Vec<Opening>, Problems>;
});
export!(Plugin: maintenance::maintenance {
    reset(input: Input, delete_data: bool) -> Result<Desired, Problems>;
    before_reboot(input: Input, node: String) -> Result<Desired, Problems>;
    after_reboot(input: Input, node: String) -> Result<Desired, Problems>;
});
export!(Plugin: restore::restore {
    restore(input: Input, request: RestoreRequest) -> Result<Desired, Problems>;
    undelete(input: Input, request: RestoreRequest, copy: Option<String>) -> Result<Desired, Problems>;
    backups(input: Input, request: RestoreRequest) -> Result<Option<Vec<SavedBackup>>, Problems>;
});
export!(Plugin: volumes::volumes {
    task(input: Input, request: TaskRequest) -> Result<Desired, Problems>;
    outcome(input: Input, request: TaskRequest) -> Result<Option<TaskOutcome>, Problems>;
    volumes(input: Input) -> Result<Vec<VolumeLine>, Problems>;
});
export!(Plugin: downloads::downloads {
    downloads(input: Input) -> Result<DownloadSet, Problems>;
});
export!(Plugin: pending::pending {
    pending(input: Input) -> Result<Problems, Problems>;
});
export!(Plugin: health::health {
    health(input: Input) -> Result<Vec<Check>, Problems>;
});
export!(Plugin: drills::drills {
    drills(input: Input) -> Result<Vec<Drill>, Problems>;
});
export!(Migration: migration::migration {
    rollback(input: Input) -> Result<Desired, Problems>;
    confirm(input: Input) -> Result<Desired, Problems>;
});
export!(Preflight: preflight::preflight {
    inspect(input: Input) -> Result<Vec<Check>, Problems>;
});

impl<P: Plugin> crate::worlds::fencing::exports::arcus::plugin::fencing::Guest for Exports<P> {
    fn offer(input: Input) -> Result<Option<FenceOffer>, Problems> {
        fence_offer::<P>(input)
    }
    fn fence_node(input: Input, node: String) -> Result<Desired, Problems> {
        fence_node::<P>(input, node)
    }
}
impl<P: Plugin> crate::worlds::outside_fence::exports::arcus::plugin::outside_fence::Guest
    for Exports<P>
{
    fn offer(input: Input) -> Result<Option<OutsideOffer>, Problems> {
        outside_offer::<P>(input)
    }
}
impl<P: Storage> crate::worlds::storage::exports::arcus::plugin::storage::Guest for Exports<P> {
    fn offer(input: Input) -> Result<StorageOffer, Problems> {
        storage_offer::<P>(input)
    }
}
impl<P: Disks> crate::worlds::disks::exports::arcus::plugin::disks::Guest for Exports<P> {
    fn offer(input: Input) -> Result<Option<StorageOffer>, Problems> {
        disks_offer::<P>(input)
    }
}
impl<P: Network> crate::worlds::network::exports::arcus::plugin::network::Guest for Exports<P> {
    fn offer(input: Input) -> Result<NetworkOffer, Problems> {
        network_offer::<P>(input)
    }
}
impl<P: Gateway> crate::worlds::gateway::exports::arcus::plugin::gateway::Guest for Exports<P> {
    fn offer(input: Input) -> Result<GatewayOffer, Problems> {
        gateway_offer::<P>(input)
    }
}
impl<P: Kubernetes> crate::worlds::kubernetes::exports::arcus::plugin::kubernetes::Guest
    for Exports<P>
{
    fn offer(input: Input) -> Result<KubernetesOffer, Problems> {
        kubernetes_offer::<P>(input)
    }
}
