//! Reads what the agent has stored in Kubernetes.

use crate::objects;
use arcus_agent_types::{Fill, Phase};
pub use arcus_agent_types::{Lost, Report};
use arcus_sdk::contract::facts::Fact;
use arcus_sdk::objects::{List, Object};
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

const NAMESPACE: &str = "arcus-system";

object! {
    struct Decisions in "v1/configmaps" {
        lost: Option<String> = "data.lost",
    }

    struct Lease in "coordination.k8s.io/v1/leases" {
        name: String = "metadata.name",
        holder: String = "spec.holderIdentity",
        renewed: String = "spec.renewTime",
        report: String = "metadata.annotations[arcus/report]",
    }
}

probes! {
    struct Stored() {
        decisions: Observed<Vec<Decisions>> = own::<Decisions>(),
        leases: Observed<Vec<Lease>> = own::<Lease>(),
        recently: Observed<Output> = probe::query("recently", []),
    }
}

pub struct State {
    /// By the name of the node.
    pub lost: BTreeMap<String, Lost>,
    /// The Leases that were renewed in the last seconds, by name.
    current: BTreeMap<String, Lease>,
}

/// A volume that a node cannot mount.
pub struct Failure {
    pub node: String,
    pub folder: String,
    /// With the next step.
    pub cause: String,
    pub damaged: bool,
}

fn own<T: Object>() -> List<T> {
    probe::list().namespace(NAMESPACE).labels("arcus=agent")
}

impl Lease {
    /// Each node writes its own, so a damaged one must not hide the others.
    fn report(&self) -> Report {
        serde_json::from_str(&self.report).unwrap_or_default()
    }
}

impl State {
    pub fn ask() -> Asks<Observed<Self>> {
        let read = |it: Stored| {
            let (decisions, leases) = (it.decisions.or_problem()?, it.leases.or_problem()?);
            Self::read(&decisions, leases, &it.recently.or_problem()?)
                .map_err(|why| problem("kubernetes.silent", why).retryable())
        };
        Stored::ask().convert(move |it| read(it).map_or_else(Unknown, Known))
    }

    /// The requests for [`State::of_goal`].
    pub fn requests(leader: &Node) -> Vec<Request> {
        vec![
            own::<Decisions>().on(leader),
            own::<Lease>().on(leader),
            probe::query("recently", []).on(leader),
        ]
    }

    pub fn of_goal(case: &Case<'_>) -> GoalResult<Self> {
        let (decisions, leases) = (case.objects()?, case.objects()?);
        Ok(Self::read(&decisions, leases, case.query("recently")?)?)
    }

    /// Only the Leases of this node and of the controller. Each node has such a goal, and all share one list.
    pub fn of_node(case: &Case<'_>, node: &Node) -> GoalResult<Self> {
        let rows = (0..case.len()).find_map(|place| match case.raw(place)? {
            (
                Request {
                    probe: Probe::Objects(it),
                    ..
                },
                Ok(Fact::Objects(rows)),
            ) if it.fields == Lease::FIELDS => Some(rows),
            _ => None,
        });
        let Some(rows) = rows else {
            // It reports why the list is missing.
            return Self::of_goal(case);
        };
        // A row is a JSON array that begins with the name.
        let starts = [&objects::account(node), objects::CONTROLLER].map(|it| format!("[\"{it}\""));
        let rows = rows
            .iter()
            .filter(|row| starts.iter().any(|it| row.starts_with(it)));
        let answer = Ok(Fact::Objects(rows.cloned().collect()));
        let leases = own::<Lease>().seen(&mut std::iter::once(answer));
        let leases = leases.or_problem().map_err(|it| it.message)?;
        Ok(Self::read(&[], leases, case.query("recently")?)?)
    }

    fn read(
        decisions: &[Decisions],
        leases: Vec<Lease>,
        recently: &Output,
    ) -> Result<Self, String> {
        let lost = decisions.iter().find_map(|it| it.lost.as_deref());
        let lost = serde_json::from_str(lost.unwrap_or("{}"))
            .map_err(|error| format!("the ConfigMap {NAMESPACE}/state is damaged: {error}"))?;
        // Both times have the same format.
        let recently = recently.text().trim().to_owned();
        let current = leases.into_iter().filter(|it| it.renewed > recently);
        let current = current.map(|it| (it.name.clone(), it)).collect();
        Ok(Self { lost, current })
    }

    /// The node whose controller leads.
    pub fn leader(&self) -> Option<&str> {
        Some(&self.current.get(objects::CONTROLLER)?.holder)
    }

    /// Empty if the node has not reported in the last seconds.
    pub fn report(&self, node: &Node) -> Report {
        let own = self.current.get(&objects::account(node));
        own.map(Lease::report).unwrap_or_default()
    }

    /// Sorted by folder.
    pub fn failures(&self) -> Vec<Failure> {
        let mut all = Vec::new();
        for lease in self.current.values() {
            for (folder, it) in lease.report().failed {
                let node = lease.holder.clone();
                let (cause, damaged) = (it.cause, it.damaged);
                all.push(Failure {
                    node,
                    folder,
                    cause,
                    damaged,
                });
            }
        }
        all.sort_by(|a, b| a.folder.cmp(&b.folder));
        all
    }

    /// The disks that are almost full, by folder.
    pub fn full_disks(&self) -> BTreeMap<String, Fill> {
        self.current
            .values()
            .flat_map(|it| it.report().full)
            .collect()
    }

    pub fn reports(&self, node: &Node) -> bool {
        self.current.contains_key(&objects::account(node))
    }
}

/// The state of a lost node, for people.
pub fn describe(node: &str, lost: &Lost) -> String {
    let state = match lost.phase {
        Phase::Fenced => "is fenced",
        Phase::Rejoining => "rejoins",
        Phase::Lost | Phase::Fencing => "is lost",
    };
    let (since, reason, waits) = (&lost.since, &lost.reason, &lost.waits);
    format!("{node} {state}: {waits} (since {since}: {reason})")
}
