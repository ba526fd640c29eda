//! Planning: reads the nodes, asks every plugin for its desired state, and compares the two.
//!
//! ```text
//! cluster file ─▶ plugins ─▶ steps ─▶ permissions ─▶ EvaluatedPlan ─▶ PlanPreview ─▶ operator
//!                    ▲ probes, one round trip per node
//! ```

mod abandoned;
pub mod away;
pub mod cached;
pub mod change;
mod downloads;
pub mod evaluated;
pub(crate) mod explain;
mod manifests;
pub mod missing_secrets;
mod new_defaults;
pub mod prefetch;
mod refresh;
mod repair;
mod restarts;
mod routine;
mod selected;
mod settle;

use crate::cluster::prober::ObservedBatch;
use crate::cluster::site::Site;
use crate::model::error::Error;
use crate::model::mode::PlanMode;
use crate::model::preview::PlanPreview;
use crate::plan::cached::CachedPlan;
use crate::plan::evaluated::EvaluatedPlan;
use crate::plan::prefetch::PrefetchList;

/// Makes plans. Changes nothing on the nodes.
#[derive(Clone, Copy)]
pub struct Planner<'a> {
    pub site: &'a Site,
    pub prefetch_list: &'a PrefetchList,
    /// This run has begun to change the cluster.
    pub is_running: bool,
    /// Plugins outside `--only` are not asked. Such a plan cannot be applied.
    pub only_selected: bool,
}

impl Planner<'_> {
    /// The same planner, for a run that changes the cluster.
    pub fn running(self) -> Self {
        Self {
            is_running: true,
            ..self
        }
    }

    /// Plans, and describes the plan.
    pub async fn plan(&self, mode: PlanMode) -> Result<PlanPreview, Error> {
        self.plan_in(self.site.prober.batch(), mode).await
    }

    /// Like [`Planner::plan`]. Uses the answers that `batch` already has.
    pub async fn plan_in(
        &self,
        batch: ObservedBatch,
        mode: PlanMode,
    ) -> Result<PlanPreview, Error> {
        let evaluated = self.evaluate_in(batch, &mode).await?;
        Ok(self.preview(&evaluated, mode).await)
    }

    /// Like [`Planner::plan`], for a run that holds the lock and asks nobody. Also returns its first round.
    pub async fn plan_to_run(&self, mode: PlanMode) -> Result<(PlanPreview, EvaluatedPlan), Error> {
        let evaluated = self.evaluate_plan(&mode).await?;
        Ok((self.preview(&evaluated, mode).await, evaluated))
    }

    /// Like [`Planner::plan`]. Also returns what an apply can reuse, unless another run holds the lock.
    pub async fn plan_to_apply(&self) -> Result<(PlanPreview, Option<CachedPlan>), Error> {
        // Read the fencing token before probing: a later change by another run increases it.
        let epoch = self.site.lock().free_epoch().await;
        let batch = self.site.prober.batch();
        let probes = batch.1.clone();
        let evaluated = self.evaluate_in(batch, &PlanMode::Plan).await?;
        let preview = self.preview(&evaluated, PlanMode::Plan).await;
        let cached =
            epoch.map(|epoch| CachedPlan::new(evaluated, probes, preview.digest.clone(), epoch));
        Ok((preview, cached))
    }
}
