//! Reuses the plan that the operator just approved, so that apply does not read the whole cluster twice. This is safe
//! only if nobody held the lock before planning, nobody took it since, and the plan is seconds old.

use std::time::Duration;

use arcus_plugin::ProbeBatch;
use tokio::time::Instant;

use crate::plan::evaluated::EvaluatedPlan;

/// Older plans are made again, because people also change nodes by hand. Changes within this time are still noticed: a
/// file is compared right before it is written, and critical steps are probed again when their turn comes.
const MAX_AGE: Duration = Duration::from_secs(10);

/// A plan, with the fencing token of the lock before it was made.
pub struct CachedPlan {
    evaluated: EvaluatedPlan,
    /// The answers from which it was made.
    probes: Option<ProbeBatch>,
    stamp: Stamp,
}

/// Identifies a plan and when it was made.
struct Stamp {
    digest: String,
    /// Fencing token of the lock before the nodes were probed.
    epoch: u64,
    made: Instant,
}

impl Stamp {
    /// Whether the plan with this digest is still valid for the run that holds the lock with this fencing token.
    fn is_valid(&self, digest: &str, epoch: u64) -> bool {
        self.digest == digest && self.epoch + 1 == epoch && self.made.elapsed() < MAX_AGE
    }
}

impl CachedPlan {
    /// `epoch` is the fencing token of the lock before the nodes were probed.
    pub fn new(evaluated: EvaluatedPlan, probes: ProbeBatch, digest: String, epoch: u64) -> Self {
        Self {
            evaluated,
            probes: Some(probes),
            stamp: Stamp {
                digest,
                epoch,
                made: Instant::now(),
            },
        }
    }

    /// Its answers, if they are recent. The preflight checks need many of them.
    pub fn take_probes(&mut self) -> Option<ProbeBatch> {
        let is_recent = self.stamp.made.elapsed() < MAX_AGE;
        self.probes.take().filter(|_| is_recent)
    }

    /// The plan, if it has this digest and is still valid under the lock with this fencing token.
    pub fn take(self, digest: &str, epoch: u64) -> Option<EvaluatedPlan> {
        self.stamp.is_valid(digest, epoch).then_some(self.evaluated)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cached_plan_expires_after_another_run_another_plan_or_ten_seconds() {
        let stamp = |age: Duration| Stamp {
            digest: "a".into(),
            epoch: 7,
            made: Instant::now().checked_sub(age).unwrap(),
        };
        let fresh = stamp(Duration::ZERO);
        assert!(fresh.is_valid("a", 8));
        assert!(
            !fresh.is_valid("a", 9),
            "another run held the lock in between"
        );
        assert!(!fresh.is_valid("b", 8));
        assert!(!stamp(MAX_AGE).is_valid("a", 8));
    }
}
