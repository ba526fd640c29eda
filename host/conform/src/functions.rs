//! Calls each function of the contract, and applies the host's checks to its answer.

use arcus_contract::actions::{Desired, Step};
use arcus_contract::checks::Check;
use arcus_contract::inputs::{Input, RestoreRequest, RestoreStage};
use arcus_contract::tasks::{SaveTask, Task, TaskRequest};
use arcus_contract::types::Problem;
use arcus_plan::vet::{self, Denial};
use arcus_plugin::{Asker, Export, Failure, Plugin};

/// What one function has returned, as far as the trials read it.
#[derive(Default)]
pub struct Said {
    /// An answer from the cluster file alone, as text. It must be the same each time.
    pub offer: Option<String>,
    pub steps: Vec<Step>,
    pub checks: Vec<Check>,
    /// Warnings and notes.
    pub problems: Vec<Problem>,
    /// Why the host would refuse it.
    pub denials: Vec<Denial>,
}

impl Said {
    fn vetted<T>(mut self, result: Result<T, Vec<Denial>>) -> Self {
        self.denials.extend(result.err().into_iter().flatten());
        self
    }

    fn of_offer(offer: &impl std::fmt::Debug) -> Self {
        let offer = Some(format!("{offer:?}"));
        Self {
            offer,
            ..Self::default()
        }
    }

    fn of_checks(checks: Vec<Check>) -> Self {
        Self {
            checks,
            ..Self::default()
        }
    }

    fn of_problems(problems: Vec<Problem>) -> Self {
        Self {
            problems,
            ..Self::default()
        }
    }
}

/// Whether the function answers from the cluster file alone. Problems then mean that it refuses its settings.
pub fn is_offline(export: Export) -> bool {
    let others = [Export::Requirements, Export::Openings, Export::Downloads];
    export.names().1 == "offer" || others.contains(&export)
}

/// Calls one function, with each request that differs in kind. The match has no default, so a new function needs its call.
pub async fn call(
    plugin: &Plugin,
    export: Export,
    asker: impl Asker + Copy + 'static,
    input: &Input,
) -> Vec<Result<Said, Failure>> {
    let (manifest, nodes) = (plugin.manifest(), &input.nodes);
    let planned = |desired: Result<Desired, Failure>| {
        let desired = desired?;
        let said = Said::default().vetted(vet::plan(manifest, nodes, &desired));
        Ok(Said {
            steps: desired.steps,
            problems: desired.warnings,
            ..said
        })
    };
    let request = |stage| RestoreRequest {
        stage,
        id: "test".into(),
        before: None,
        claim: (stage == RestoreStage::Data).then(|| ("shop".into(), "files".into())),
    };
    let task = TaskRequest {
        id: "test".into(),
        before: None,
        task: Task::Save(SaveTask::default()),
    };
    let mut all = Vec::new();
    match export {
        Export::Plan => all.push(planned(plugin.plan(asker, input).await)),
        // The trials of an apply call it, with the goals of the plan.
        Export::EvaluateGoals => {}
        Export::Repair => all.push(planned(plugin.repair(asker, input).await)),
        Export::RollBack => all.push(planned(plugin.roll_back(asker, input).await)),
        Export::MigrateBack => all.push(planned(plugin.rollback(asker, input).await)),
        Export::Confirm => all.push(planned(plugin.confirm(asker, input).await)),
        Export::RemoveNode | Export::FenceNode | Export::BeforeReboot | Export::AfterReboot => {
            for node in nodes {
                all.push(planned(
                    plugin.for_node(export, asker, input, &node.name).await,
                ));
            }
        }
        Export::Reset => {
            for deletes_data in [false, true] {
                all.push(planned(plugin.reset(asker, input, deletes_data).await));
            }
        }
        Export::Restore => {
            use RestoreStage::{Close, Data, Keys, Open};
            for stage in [Open, Keys, Data, Close] {
                all.push(planned(plugin.restore(asker, input, &request(stage)).await));
            }
        }
        Export::Undelete => {
            let request = request(RestoreStage::Data);
            all.push(planned(
                plugin.undelete(asker, input, &request, &None).await,
            ));
        }
        Export::Backups => {
            let listed = plugin
                .backups(asker, input, &request(RestoreStage::Open))
                .await;
            all.push(listed.map(|_| Said::default()));
        }
        Export::Task => all.push(planned(plugin.task(asker, input, &task).await)),
        Export::Outcome => {
            let outcome = plugin.outcome(asker, input, &task).await;
            all.push(
                outcome.map(|it| Said::of_problems(it.map(|it| it.notes).unwrap_or_default())),
            );
        }
        Export::Volumes => all.push(plugin.volumes(asker, input).await.map(|_| Said::default())),
        Export::Pending => all.push(plugin.pending(asker, input).await.map(Said::of_problems)),
        Export::Verify => all.push(plugin.verify(asker, input).await.map(|it| {
            let vetted = vet::checks(manifest, &it.checks, &it.witnesses);
            Said::of_checks(it.checks).vetted(vetted)
        })),
        Export::Health => all.push(plugin.health(asker, input).await.map(|checks| {
            let vetted = vet::quick_checks(manifest, &checks);
            Said::of_checks(checks).vetted(vetted)
        })),
        Export::Inspect => all.push(plugin.inspect(asker, input).await.map(|checks| {
            let vetted = vet::checks(manifest, &checks, &[]);
            Said::of_checks(checks).vetted(vetted)
        })),
        Export::Drills => all.push(plugin.drills(asker, input).await.map(|drills| {
            let units = Vec::from_iter(
                input
                    .requirements
                    .health
                    .iter()
                    .filter_map(|it| it.unit.as_deref()),
            );
            let each = drills
                .iter()
                .map(|it| vet::drill(manifest, nodes, &units, it));
            each.fold(Said::default(), Said::vetted)
        })),
        Export::CheckOffers => all.push(plugin.check_offers(input).await.map(|()| Said::default())),
        Export::Requirements
        | Export::Openings
        | Export::Downloads
        | Export::OfferStorage
        | Export::OfferDisks
        | Export::OfferFence
        | Export::OfferOutsideFence
        | Export::OfferNetwork
        | Export::OfferGateway
        | Export::OfferKubernetes => all.push(offer(plugin, export, input).await),
    }
    all
}

async fn offer(plugin: &Plugin, export: Export, input: &Input) -> Result<Said, Failure> {
    use vet::offers;
    let (manifest, nodes) = (plugin.manifest(), &input.nodes);
    Ok(match export {
        Export::Requirements => {
            let it = plugin.requirements(input).await?;
            Said::of_offer(&it).vetted(offers::requirements(manifest, nodes, &it))
        }
        Export::Openings => Said::of_offer(&plugin.openings(input).await?),
        Export::Downloads => Said::of_offer(&plugin.downloads(input).await?),
        Export::OfferStorage => {
            let it = plugin.offer_storage(input).await?;
            Said::of_offer(&it).vetted(offers::storage(manifest, nodes, &it))
        }
        Export::OfferDisks => {
            let it = plugin.offer_disks(input).await?;
            let each = it.iter().map(|it| offers::disks(manifest, nodes, it));
            each.fold(Said::of_offer(&it), Said::vetted)
        }
        Export::OfferFence | Export::OfferOutsideFence => {
            let by_ports = plugin.offer_fence(input).await?;
            let outside = plugin.offer_outside_fence(input).await?;
            let said = Said::of_offer(&(&by_ports, &outside));
            // The host asks only a storage for its fence.
            if !plugin.exports(Export::OfferStorage) {
                return Ok(said);
            }
            let storage = plugin.offer_storage(input).await?;
            said.vetted(offers::fence(manifest, nodes, &storage, by_ports, outside))
        }
        Export::OfferNetwork => {
            let it = plugin.offer_network(input).await?;
            Said::of_offer(&it).vetted(offers::network(manifest, &it))
        }
        Export::OfferGateway => {
            let it = plugin.offer_gateway(input).await?;
            Said::of_offer(&it).vetted(offers::gateway(manifest, &it))
        }
        Export::OfferKubernetes => {
            let it = plugin.offer_kubernetes(input).await?;
            Said::of_offer(&it).vetted(offers::kubernetes(manifest, nodes, &it))
        }
        other => unreachable!("{other} is no offer"),
    })
}
