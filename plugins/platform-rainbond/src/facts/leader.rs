//! What the control plane that runs Helm knows about the installation.

use crate::config::layout::{Kubernetes, NAMESPACE};
use crate::config::{Config, paths, provisioner};
use crate::facts::components::Components;
use crate::facts::setup::{self, Claim, Class, Operator, Settings};
use crate::facts::{console, running};
use arcus_kubernetes::helm::Revision;
use arcus_kubernetes::pods::Pod;
use arcus_sdk::prelude::*;

probes! {
    pub struct Observations(kubernetes: Kubernetes<'_>) {
        pub helm: Observed<Option<FileFact>> = probe::file(paths::HELM),
        job: Observed<Option<JobFact>> = setup::helm_run(kubernetes.leader),
        /// When the chart changed, in its first line.
        pub changed: Observed<Output> = probe::query("changed", []),
        revisions: Observed<Vec<Revision>> = setup::revisions(),
        pub settings: Observed<Option<Settings>> = setup::settings(),
        pub operator: Observed<Option<Operator>> = setup::operator(),
        pub class: Observed<Option<Class>> = probe::get::<Class>(provisioner::CLASS),
        claims: Observed<Vec<Claim>> = probe::list::<Claim>().namespace(NAMESPACE),
        pub components: Observed<Components> = Components::ask(),
        pub pods: Observed<Vec<Pod>> = running::list(NAMESPACE),
        pub console: Observed<Output> = kubernetes.query("console"),
        admin_pending: Observed<Option<FileFact>> = probe::file(paths::ADMIN_PENDING),
        admin_created: Observed<Option<FileFact>> = probe::file(paths::ADMIN_CREATED),
        pub admin_setting: Observed<Option<FileFact>> = probe::content(paths::ADMIN_SETTING, 64),
    }
}

impl Observations {
    pub fn status(&self) -> Option<&str> {
        setup::status(self.revisions.known()?)
    }

    /// The server that Rainbond uses. `None`: it is not installed, or does not answer.
    pub fn present_database(&self) -> Option<String> {
        Some(self.settings.known()?.as_ref()?.database())
    }

    /// Rainbond's own database has left a volume with older data.
    pub fn has_older_copy(&self) -> bool {
        (self.claims).is_known_and(|all| all.iter().any(|it| it.outdated.is_some()))
    }

    /// Kubernetes answers, and Rainbond has no volume of this storage class.
    pub fn lacks_volumes_of(&self, class: &str) -> bool {
        let is_one = |it: &Claim| it.phase == "Bound" && it.class == class;
        self.claims.is_known_and(|all| !all.iter().any(is_one))
    }

    /// Helm has run here, or may have. Then new settings must wait until Arcus has seen what they would change.
    pub fn may_be_blind(&self) -> bool {
        let is_unknown = self
            .settings
            .problem()
            .or(self.components.problem())
            .is_some();
        is_unknown && self.job.is_known_and(Option::is_some)
    }

    /// Arcus must create the console's administrator, or may have to.
    pub fn lacks_admin(&self) -> bool {
        match console::State::known(&self.console) {
            Some(state) => !state.has_user || self.admin_pending.is_known_and(Option::is_some),
            None => !self.admin_created.is_known_and(Option::is_some),
        }
    }

    /// Kubernetes answers, and has no Rainbond yet.
    pub fn is_first(&self) -> bool {
        self.revisions.is_known_and(Vec::is_empty)
    }

    /// Rainbond is installed, and Helm has not run with this chart yet. `is_new`: it is not on the node yet.
    pub fn is_upgrade(&self, is_new: bool) -> bool {
        let changed = self
            .changed
            .known()
            .and_then(|times| times.text().lines().next()?.parse::<u64>().ok());
        let is_used = |job: &Option<JobFact>| {
            job.as_ref()
                .zip(changed)
                .is_some_and(|(job, changed)| changed <= job.started_s)
        };
        (is_new || !self.job.is_known_and(is_used)) && self.status().is_some()
    }

    /// Helm was killed. Until its record is removed, it refuses to run.
    pub fn is_interrupted(&self) -> bool {
        let is_running = |job: &Option<JobFact>| job.as_ref().is_some_and(|job| job.running);
        self.status().is_some_and(setup::is_unfinished) && !self.job.is_known_and(is_running)
    }

    /// The unfinished run is not that of Arcus, which never rolls back or uninstalls. So it may still be running.
    pub fn others_ran_helm(&self) -> bool {
        matches!(self.status(), Some("pending-rollback" | "uninstalling"))
            || matches!(&self.job, Known(Some(job)) if job.status == Some(0))
    }

    /// The operator restarts all gateways at the same time if their nodes or the repository of their images change.
    pub fn restarts_gateways(&self, cluster: &Cluster<Config>) -> bool {
        let differs =
            |it: &Settings| it.images != cluster.config.images || !it.has_gateways_of(cluster);
        matches!(&self.settings, Known(Some(it)) if differs(it))
    }
}
