//! `arcus plan --only`: plans the selected plugins alone, so that the probes of the others cost no time.

use arcus_contract::actions::{Action, Step};
use arcus_contract::files::{Content, Piece};

use crate::cluster::secrets::lending::owner;
use crate::model::error::Error;
use crate::model::mode::PlanMode;
use crate::model::preview::PlanPreview;
use crate::plan::Planner;

impl Planner<'_> {
    /// A plan that is only shown. Its steps are those of a whole plan, but it does not know whether they can run now.
    pub async fn plan_to_show(&self) -> Result<PlanPreview, Error> {
        if !self.site.scope.has_all_plugins() {
            let alone = Self {
                only_selected: true,
                ..*self
            };
            let evaluated = alone.evaluate_plan(&PlanMode::Plan).await?;
            let items = evaluated.sequence.items();
            if !items.iter().any(|it| borrows_secret(&it.plugin, &it.step)) {
                return Ok(alone.preview(&evaluated, PlanMode::Plan).await);
            }
        }
        self.plan(PlanMode::Plan).await
    }

    /// Whether this plugin is not asked for its steps.
    pub(super) fn skips(&self, plugin: &str) -> bool {
        self.only_selected && !self.site.scope.is_selected(plugin)
    }
}

/// Whether a step writes a secret of another plugin. Only the steps of that plugin lead to its value.
fn borrows_secret(plugin: &str, step: &Step) -> bool {
    let Action::File(file) = &step.action else {
        return false;
    };
    let Content::Pieces(pieces) = &file.content else {
        return false;
    };
    let mut secrets = pieces.iter().filter_map(Piece::secret);
    secrets.any(|name| owner(plugin, name).0 != plugin)
}
