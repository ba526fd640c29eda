//! Tells drift from a bad moment. One late answer can fail a health check, and the probes of a plan make a node busy.

use std::time::Duration;

use arcus_contract::actions::{Action, Step};
use arcus_contract::checks::Verdict;
use arcus_plan::status::StepStatus;
use arcus_plugin::Wanted;
use tokio::time::{Instant, sleep, timeout_at};

use crate::cluster::goals::{evaluate_goal, goal_requests};
use crate::model::error::Error;
use crate::plan::Planner;

/// Enough for a virtual address to move away and back, with the default health checks.
const LIMIT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(1);

/// If a plan would only wait, asks for these goals again. Those that are met soon are in sync, as after an apply.
///
/// `plans` has the steps of each plugin. `goals` gets steps, each with the index of its plugin.
pub async fn settle<F: Future<Output = Result<Vec<Verdict>, Error>>>(
    plans: &mut [(String, Vec<(Step, StepStatus)>)],
    is_routine: impl Fn(&str, &Step) -> bool,
    goals: impl Fn(Vec<(usize, Step)>) -> F,
) -> Result<(), Error> {
    let mut open = Vec::new();
    for (plugin, (name, steps)) in plans.iter_mut().enumerate() {
        for (step, status) in steps {
            match (&step.action, &status) {
                (_, StepStatus::InSync) => {}
                _ if is_routine(name, step) => {}
                (Action::Wait, StepStatus::OutOfSync(_)) => open.push((plugin, &*step, status)),
                _ => return Ok(()),
            }
        }
    }
    let begun = Instant::now();
    while !open.is_empty() && begun.elapsed() < LIMIT {
        sleep(PAUSE).await;
        let asked = open
            .iter()
            .map(|(plugin, step, _)| (*plugin, (*step).clone()));
        let verdicts = goals(asked.collect());
        let Ok(verdicts) = timeout_at(begun + LIMIT, verdicts).await else {
            break;
        };
        for ((_, step, status), verdict) in open.iter_mut().zip(verdicts?) {
            match verdict {
                Verdict::Met => {
                    tracing::debug!(step = step.id, was = ?status, "settled");
                    **status = StepStatus::InSync;
                }
                Verdict::Unmet(_) | Verdict::Remaining(_) => {}
                Verdict::Failed(_) => return Ok(()),
            }
        }
        open.retain(|(_, _, status)| **status != StepStatus::InSync);
    }
    Ok(())
}

impl Planner<'_> {
    /// Evaluates the goals of these steps anew, in one round trip. Each has the index of its plugin.
    pub(super) async fn verdicts(&self, steps: Vec<(usize, Step)>) -> Result<Vec<Verdict>, Error> {
        let instances = &self.site.plugins.instances;
        let mut wanted = Vec::new();
        for (index, step) in &steps {
            let plugin = instances[*index].plugin.name();
            wanted.extend(goal_requests(step).map(|it| Wanted::new(plugin, it)));
        }
        let (_, probes) = self.site.prober.batch();
        let mut answers = probes.look(wanted).await.into_iter();
        let (redactor, mut verdicts) = (self.site.store.redactor(), Vec::new());
        for (index, step) in &steps {
            let seen = goal_requests(step).zip(answers.by_ref()).collect();
            let (verdict, _) = evaluate_goal(&redactor, &instances[*index], step, seen).await?;
            verdicts.push(verdict);
        }
        Ok(verdicts)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::testing::{not_simulated, step};

    fn unmet() -> StepStatus {
        StepStatus::OutOfSync("not ready".into())
    }

    /// The status of a wait whose goal fails this often, and the number of tries. Another plugin has the other step.
    async fn settled(failures: u32, other: Action, status: StepStatus) -> (StepStatus, u32) {
        let wait = (step("ready", "m1", Action::Wait), unmet());
        let mut plans = [
            ("a".into(), vec![(step("other", "m1", other), status)]),
            ("b".into(), vec![wait]),
        ];
        let tries = Cell::new(0);
        let goal = |steps: Vec<(usize, Step)>| {
            assert_eq!((steps[0].0, steps[0].1.id.as_str()), (1, "ready"));
            let is_met = tries.replace(tries.get() + 1) >= failures;
            std::future::ready(Ok(vec![match is_met {
                true => Verdict::Met,
                false => Verdict::Unmet("not ready".into()),
            }]))
        };
        let is_routine = |_: &str, step: &Step| matches!(step.action, Action::Unmount(_));
        settle(&mut plans, is_routine, goal).await.unwrap();
        (plans[1].1.remove(0).1, tries.get())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_goal_that_stays_unmet_is_drift() {
        let after = |failures| settled(failures, Action::Wait, StepStatus::InSync);
        assert_eq!(after(0).await, (StepStatus::InSync, 1));
        assert_eq!(after(5).await, (StepStatus::InSync, 6));
        assert_eq!(after(u32::MAX).await, (unmet(), 10));
        let beside_routine = settled(0, Action::Unmount("/mnt".into()), unmet());
        assert_eq!(beside_routine.await, (StepStatus::InSync, 1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_plan_with_other_work_does_not_wait() {
        for (action, status) in [
            (Action::Absent("/etc/old".into()), unmet()),
            (Action::Wait, StepStatus::Unknown(not_simulated())),
            (Action::Wait, StepStatus::Deferred("later".into())),
        ] {
            assert_eq!(settled(0, action, status).await, (unmet(), 0));
        }
    }
}
