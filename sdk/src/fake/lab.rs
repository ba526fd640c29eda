//! Calls the functions of a plugin on the fake cluster, and checks their results as the host does.

mod rounds;

use super::answer::{answer, plain_answer};
use super::fixture::Fixture;
use super::report::Trouble;
use super::subject::Subject;
use super::world::World;
use crate::{
    Disks, Gateway, Kubernetes, Migration, Network, Plugin, Preflight, Storage, guest, host,
};
use arcus_contract::actions::{Desired, Step};
use arcus_contract::checks::{Check, Drill, GoalInput, Observation, Outcome, Verdict, Verified};
use arcus_contract::facts::{Answer, Request};
use arcus_contract::inputs::{
    FenceOffer, GatewayOffer, Input, KubernetesOffer, NetworkOffer, Offers, PodNodes,
    RequirementSet, StorageOffer,
};
use arcus_contract::types::Problem;
use arcus_plan::file_match::{Contents, Kept, digest};
use arcus_plan::manifest::{Concern, Manifest};
use arcus_plan::placeholders;
use arcus_plan::status::{StepStatus, requests, step_status};
use arcus_plan::vet;
use std::cell::{Cell, RefCell, RefMut};
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

type PlanFn = Rc<dyn Fn(Input) -> Result<Desired, Vec<Problem>>>;
type EvaluateFn = fn(Input, Vec<GoalInput>, Vec<Observation>) -> Vec<Verdict>;

/// Runs a plugin on a fake cluster.
pub struct Lab<P> {
    fixture: Fixture,
    world: Rc<RefCell<World>>,
    plan: PlanFn,
    evaluate: EvaluateFn,
    /// Number of steps after which the run stops, as if the local machine lost power.
    crash: Option<usize>,
    /// Ready steps of this node run first.
    preferred: Option<String>,
    /// The manifest for these requirements. Each probe needs it, and resolving it takes longer than an answer.
    resolved: RefCell<Option<(RequirementSet, Rc<Manifest>)>>,
    /// Round trips of the last call of the plugin.
    round_trips: Rc<Cell<usize>>,
    plugin: std::marker::PhantomData<P>,
}

impl<P> Lab<P> {
    fn with_functions(fixture: Fixture, plan: PlanFn, evaluate: EvaluateFn) -> Self {
        let world = Rc::new(RefCell::new(fixture.world.clone()));
        Lab {
            world,
            fixture,
            plan,
            evaluate,
            crash: None,
            preferred: None,
            resolved: RefCell::default(),
            round_trips: Rc::default(),
            plugin: std::marker::PhantomData,
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.fixture.manifest.name
    }

    /// The manifest with the permissions that it has in this cluster.
    fn manifest(&self) -> Rc<Manifest> {
        let requirements = self.all_requirements();
        let mut resolved = self.resolved.borrow_mut();
        resolved.take_if(|(old, _)| *old != requirements);
        let (_, manifest) = resolved.get_or_insert_with(|| {
            let lock_nodes = &self.fixture.given.lock_nodes;
            let mut manifest =
                placeholders::resolve(&self.fixture.manifest, &requirements, lock_nodes);
            let offer = self.fixture.given.offers.kubernetes.as_ref();
            let kubeconfig = offer.map_or("/etc/kubernetes/admin.conf", |it| &it.kubeconfig);
            manifest.permissions.kubeconfig = Some(kubeconfig.into());
            (requirements, Rc::new(manifest))
        });
        manifest.clone()
    }

    /// Requirements of the other plugins. Without a platform all nodes run pods, as with the real host.
    fn all_requirements(&self) -> RequirementSet {
        let mut requirements = self.fixture.given.requirements.clone();
        if self.fixture.manifest.concern == Concern::Network && requirements.pods.is_none() {
            let world = self.world.borrow();
            requirements.pods = Some(PodNodes {
                nodes: world.nodes.iter().map(|node| node.name.clone()).collect(),
                cni_directory: "/etc/cni/net.d".into(),
                cni_programs: "/opt/cni/bin".into(),
            });
        }
        requirements
    }

    /// The current state of the machines.
    pub fn world(&self) -> RefMut<'_, World> {
        self.world.borrow_mut()
    }

    /// Changes settings, requirements or offers for the next calls. The machines keep their state.
    pub fn fixture(&mut self) -> &mut Fixture {
        self.resolved.take();
        &mut self.fixture
    }

    /// Stops the next runs after this number of steps. `None`: does not stop them.
    pub fn crash_after(&mut self, steps: Option<usize>) {
        self.crash = steps;
    }

    /// Runs all ready steps of this node before those of other nodes. This finds missing dependencies between nodes.
    pub fn hurry(&mut self, node: &str) {
        self.preferred = Some(node.into());
    }

    /// The input of the plugin's functions.
    pub fn input(&self) -> Input {
        Input {
            cluster_id: self.fixture.cluster_id.clone(),
            cluster: "fake".into(),
            config: self.fixture.config.clone(),
            nodes: self.world.borrow().nodes.clone(),
            lock_nodes: self.fixture.given.lock_nodes.clone(),
            artifacts: self.fixture.given.artifacts.clone(),
            requirements: self.all_requirements(),
            offers: self.fixture.given.offers.clone(),
            fast_failover: self.fixture.given.fast_failover,
            preparation: self.fixture.given.preparation.clone(),
        }
    }

    /// Runs `call` with the plugin's input, while the machines answer its probes.
    pub fn with_nodes<T>(&self, call: impl FnOnce(Input) -> T) -> T {
        self.call(call).0
    }

    /// Calls a function of the plugin with the world as its host. Also returns the errors of unanswered probes.
    fn call<T>(&self, call: impl FnOnce(Input) -> T) -> (T, Vec<Problem>) {
        self.call_with(self.manifest(), call)
    }

    fn call_with<T>(
        &self,
        manifest: Rc<Manifest>,
        call: impl FnOnce(Input) -> T,
    ) -> (T, Vec<Problem>) {
        let unanswered = Rc::new(RefCell::new(Vec::new()));
        let (world, contents) = (self.world.clone(), self.contents());
        let seen = unanswered.clone();
        // One call sees one snapshot: repeated probes get the same answer.
        let mut snapshot: HashMap<Request, Answer> = HashMap::new();
        let round_trips = self.round_trips.clone();
        round_trips.set(0);
        let answers = move |requests: &[Request]| {
            let known = snapshot.len();
            let mut one = |request: &Request| {
                let given = snapshot.entry(request.clone());
                let answer = given
                    .or_insert_with(|| answer(&world, &manifest, &contents, request))
                    .clone();
                if let Err(problem) = &answer
                    && is_unanswered(problem)
                {
                    seen.borrow_mut().push(problem.clone());
                }
                answer
            };
            let answers: Vec<Answer> = requests.iter().map(&mut one).collect();
            round_trips.set(round_trips.get() + usize::from(snapshot.len() > known));
            answers
        };
        let result = host::native::with(answers, || call(self.input()));
        let unanswered = unanswered.take();
        (result, unanswered)
    }

    fn contents(&self) -> FixtureContents {
        FixtureContents {
            world: self.world.clone(),
            secrets: self.fixture.secrets.clone(),
            artifacts: self.fixture.artifacts.clone(),
        }
    }

    fn answers(&self, requests: &[Request]) -> Vec<Answer> {
        let (manifest, contents) = (self.manifest(), self.contents());
        requests
            .iter()
            .map(|request| plain_answer(&self.world, &manifest, &contents, request))
            .collect()
    }
}

impl<P: Subject> Lab<P> {
    /// A plugin on the machines of this fixture.
    pub fn new(fixture: Fixture) -> Self {
        Self::with_functions(fixture, Rc::new(P::plan), P::evaluate_goals)
    }

    /// The plan, checked against the manifest as the host does.
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` by the manifest.
    pub fn plan(&self) -> Result<Desired, Trouble> {
        self.planned().map(|(desired, _)| desired)
    }

    /// The plan without the steps that are in sync.
    ///
    /// # Errors
    /// As [`Lab::plan`].
    pub fn changes(&self) -> Result<Desired, Trouble> {
        let mut desired = self.plan()?;
        let mut statuses = self.statuses(&desired.steps).into_iter();
        (desired.steps).retain(|_| statuses.next() != Some(StepStatus::InSync));
        Ok(desired)
    }

    /// How many round trips the plugin needs for a plan. The host adds one, for the steps of all plugins.
    ///
    /// # Errors
    /// As [`Lab::plan`].
    pub fn round_trips(&self) -> Result<usize, Trouble> {
        self.plan()?;
        Ok(self.round_trips.get())
    }

    fn planned(&self) -> Result<(Desired, Vec<Problem>), Trouble> {
        let (desired, unanswered) = self.call(|input| (self.plan)(input));
        let desired = desired.map_err(Trouble::Refused)?;
        vet::plan(&self.manifest(), &self.world.borrow().nodes, &desired).map_err(denied)?;
        Ok((desired, unanswered))
    }

    /// The current status of these steps.
    pub(super) fn statuses(&self, steps: &[Step]) -> Vec<StepStatus> {
        let seen: Vec<Vec<Answer>> = steps
            .iter()
            .map(|step| self.answers(&requests(self.name(), step)))
            .collect();
        let goals = self.evaluate_goals(steps);
        let contents = self.contents();
        let each = steps.iter().zip(&seen).zip(&goals);
        each.map(|((step, seen), verdict)| {
            let status = step_status(
                self.name(),
                step,
                seen,
                verdict.as_ref().map(|(verdict, _)| verdict),
                &contents,
            );
            match (status, verdict) {
                // If an answer is missing, an unmet goal proves nothing.
                (StepStatus::OutOfSync(_), Some((_, Some(problem)))) => {
                    StepStatus::Unknown(problem.clone())
                }
                (status, _) => status,
            }
        })
        .collect()
    }

    /// Evaluates the goals of these steps in one call. Returns each verdict with the goal's first missing answer.
    fn evaluate_goals(&self, steps: &[Step]) -> Vec<Option<(Verdict, Option<Problem>)>> {
        let (mut cases, mut seen, mut missing) = (Vec::new(), Vec::new(), Vec::new());
        // As with the host, goals share the answers to equal probes.
        let mut known: HashMap<&Request, u32> = HashMap::new();
        let (manifest, contents) = (self.manifest(), self.contents());
        for step in steps {
            let Some(goal) = &step.goal else { continue };
            let mut places = Vec::new();
            for request in &goal.requests {
                places.push(*known.entry(request).or_insert_with(|| {
                    seen.push(Observation {
                        request: request.clone(),
                        answer: plain_answer(&self.world, &manifest, &contents, request),
                    });
                    seen.len() as u32 - 1
                }));
            }
            let mut errors = places
                .iter()
                .filter_map(|it| seen[*it as usize].answer.as_ref().err());
            missing.push(errors.find(|it| is_unanswered(it)).cloned());
            cases.push(GoalInput {
                step: step.id.clone(),
                expect: goal.expect.clone(),
                observations: places,
            });
        }
        let count = cases.len();
        if count == 0 {
            // A plugin without goals need not export the function.
            return vec![None; steps.len()];
        }
        // `evaluate` must not send probes: outside of `call`, nothing answers them.
        let verdicts = (self.evaluate)(self.input(), cases, seen);
        assert_eq!(verdicts.len(), count, "one verdict for each goal");
        let mut verdicts = verdicts.into_iter().zip(missing);
        steps
            .iter()
            .map(|step| step.goal.as_ref().and_then(|_| verdicts.next()))
            .collect()
    }

    /// The plugin's checks. Repeats them while any is pending, as long as the checks allow, for at most ten minutes.
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` if the manifest has no title for a check.
    pub fn verify(&self) -> Result<Verified, Trouble> {
        let mut left = 600_u64;
        loop {
            let verified = self.call(P::verify).0.map_err(Trouble::Refused)?;
            vet::checks(
                &self.fixture.manifest,
                &verified.checks,
                &verified.witnesses,
            )
            .map_err(denied)?;
            let pending = |check: &Check| {
                if let Outcome::Pending(seconds) = check.outcome {
                    Some(u64::from(seconds).max(1))
                } else {
                    None
                }
            };
            match verified.checks.iter().filter_map(pending).min() {
                Some(seconds) if seconds <= left => {
                    left -= seconds;
                    self.world.borrow_mut().pass(seconds);
                }
                _ => return Ok(verified),
            }
        }
    }

    /// The plugin's drills, checked against the manifest as the host does.
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` by the manifest.
    pub fn drills(&self) -> Result<Vec<Drill>, Trouble> {
        let drills = self.call(P::drills).0.map_err(Trouble::Refused)?;
        let units = traffic_units(&self.fixture.given.requirements);
        let nodes = self.world.borrow().nodes.clone();
        let denials = drills
            .iter()
            .filter_map(|drill| vet::drill(&self.manifest(), &nodes, &units, drill).err())
            .flatten();
        let denied: Vec<String> = denials.map(|denial| denial.to_string()).collect();
        if denied.is_empty() {
            Ok(drills)
        } else {
            Err(Trouble::Denied(denied))
        }
    }

    /// Applies the steps before the fault of a drill, as the host does.
    ///
    /// # Errors
    /// `Failed`.
    pub fn begin_drill(&self, drill: &Drill) -> Result<(), Trouble> {
        drill.before_fault.iter().try_for_each(|step| {
            self.perform(step)
                .and_then(|()| self.until_met(step))
                .map_err(|why| Trouble::Failed {
                    step: step.id.clone(),
                    why,
                })
        })
    }

    /// Undoes the steps before the fault of a drill, as the host does.
    ///
    /// # Errors
    /// `Failed`.
    pub fn end_drill(&self, drill: &Drill) -> Result<(), Trouble> {
        for step in drill.before_fault.iter().rev() {
            let Some(undo) = &step.undo else { continue };
            let undo = Step {
                action: undo.clone(),
                goal: None,
                ..step.clone()
            };
            self.perform(&undo).map_err(|why| Trouble::Failed {
                step: step.id.clone(),
                why: format!("its `undo` failed: {why}"),
            })?;
        }
        Ok(())
    }

    /// What the goals of a drill are missing now, as far as answering nodes show. Empty: all are met.
    pub fn missing(&self, waits: &[Step]) -> Vec<String> {
        let mut waits = waits.to_vec();
        // The host also skips probes of nodes that are down.
        let world = self.world.borrow();
        waits
            .iter_mut()
            .filter_map(|step| step.goal.as_mut())
            .for_each(|goal| {
                goal.requests
                    .retain(|request| world.at(&request.node).reachable)
            });
        drop(world);
        let evaluated = self.evaluate_goals(&waits).into_iter().flatten();
        evaluated
            .filter_map(|(verdict, _)| match verdict {
                Verdict::Met => None,
                Verdict::Unmet(what) => Some(what),
                Verdict::Remaining(work) => Some(work.missing),
                Verdict::Failed(problem) => Some(problem.message),
            })
            .collect()
    }
}

impl<P: Plugin> Lab<P> {
    /// The plugin's quick checks. They run once, without temporary queries.
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` if the manifest names no line for a check.
    pub fn health(&self) -> Result<Vec<Check>, Trouble> {
        let mut manifest = Manifest::clone(&self.manifest());
        manifest.permissions.query.retain(|query| !query.temporary);
        let (checks, _) = self.call_with(manifest.into(), guest::health::<P>);
        let checks = checks.map_err(Trouble::Refused)?;
        vet::quick_checks(&self.fixture.manifest, &checks).map_err(denied)?;
        Ok(checks)
    }

    /// The unfinished work that the plugin reports.
    ///
    /// # Errors
    /// `Refused`.
    pub fn pending(&self) -> Result<Vec<Problem>, Trouble> {
        self.call(guest::pending::<P>).0.map_err(Trouble::Refused)
    }

    /// From now on, plans come from [`Plugin::plan`].
    pub fn planning(&mut self) {
        self.plan = Rc::new(guest::plan::<P>);
    }

    /// From now on, plans come from [`Plugin::repair`].
    pub fn repairing(&mut self) {
        self.plan = Rc::new(guest::repair::<P>);
    }

    /// From now on, plans come from [`Plugin::roll_back`].
    pub fn after_failure(&mut self) {
        self.plan = Rc::new(guest::roll_back::<P>);
    }

    /// From now on, plans remove this node from the cluster.
    pub fn removing(&mut self, node: &str) {
        let node = node.to_owned();
        self.plan = Rc::new(move |input| guest::remove_node::<P>(input, node.clone()));
    }

    /// From now on, plans come from [`Plugin::reset`].
    pub fn resetting(&mut self, delete_data: bool) {
        self.plan = Rc::new(move |input| guest::reset::<P>(input, delete_data));
    }

    /// From now on, plans come from [`Plugin::restore`].
    pub fn restoring(&mut self, request: arcus_contract::inputs::RestoreRequest) {
        self.plan = Rc::new(move |input| guest::restore::<P>(input, request.clone()));
    }

    /// The result of [`Plugin::backups`].
    ///
    /// # Errors
    /// `Refused`.
    pub fn backups(
        &self,
        request: &arcus_contract::inputs::RestoreRequest,
    ) -> Result<Option<Vec<arcus_contract::inputs::SavedBackup>>, Trouble> {
        let (found, _) = self.call(|input| guest::backups::<P>(input, request.clone()));
        found.map_err(Trouble::Refused)
    }

    /// From now on, plans come from [`Plugin::task`].
    pub fn performing(&mut self, request: arcus_contract::tasks::TaskRequest) {
        self.plan = Rc::new(move |input| guest::task::<P>(input, request.clone()));
    }

    /// The result of [`Plugin::outcome`].
    ///
    /// # Errors
    /// `Refused`.
    pub fn outcome(
        &self,
        request: &arcus_contract::tasks::TaskRequest,
    ) -> Result<Option<arcus_contract::tasks::TaskOutcome>, Trouble> {
        let (found, _) = self.call(|input| guest::outcome::<P>(input, request.clone()));
        found.map_err(Trouble::Refused)
    }

    /// The result of [`Plugin::volumes`].
    ///
    /// # Errors
    /// `Refused`.
    pub fn volumes(&self) -> Result<Vec<arcus_contract::tasks::VolumeLine>, Trouble> {
        self.call(guest::volumes::<P>).0.map_err(Trouble::Refused)
    }

    /// From now on, plans come from [`Plugin::undelete`].
    pub fn undeleting(
        &mut self,
        request: arcus_contract::inputs::RestoreRequest,
        copy: Option<&str>,
    ) {
        let copy = copy.map(str::to_owned);
        self.plan =
            Rc::new(move |input| guest::undelete::<P>(input, request.clone(), copy.clone()));
    }

    /// From now on, plans come from [`Plugin::before_reboot`] for this node.
    pub fn before_reboot(&mut self, node: &str) {
        let node = node.to_owned();
        self.plan = Rc::new(move |input| guest::before_reboot::<P>(input, node.clone()));
    }

    /// From now on, plans come from [`Plugin::after_reboot`] for this node.
    pub fn after_reboot(&mut self, node: &str) {
        let node = node.to_owned();
        self.plan = Rc::new(move |input| guest::after_reboot::<P>(input, node.clone()));
    }

    /// From now on, plans come from [`Plugin::fence_node`] for this node.
    pub fn fencing(&mut self, node: &str) {
        let node = node.to_owned();
        self.plan = Rc::new(move |input| guest::fence_node::<P>(input, node.clone()));
    }
}

impl<P: Storage> Lab<P> {
    /// The plugin's offer, checked against the manifest because other plugins use it.
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` by the manifest.
    pub fn storage_offer(&self) -> Result<StorageOffer, Trouble> {
        let offer = guest::storage_offer::<P>(self.input()).map_err(Trouble::Refused)?;
        vet::offers::storage(&self.manifest(), &self.world.borrow().nodes, &offer)
            .map_err(denied)?;
        Ok(offer)
    }

    /// The plugin's fence, checked as the host does.
    ///
    /// # Errors
    /// As [`Lab::storage_offer`].
    pub fn fence_offer(&self) -> Result<Option<FenceOffer>, Trouble> {
        let by_ports = guest::fence_offer::<P>(self.input()).map_err(Trouble::Refused)?;
        let outside = guest::outside_offer::<P>(self.input()).map_err(Trouble::Refused)?;
        let (storage, nodes) = (self.storage_offer()?, &self.world.borrow().nodes);
        vet::offers::fence(&self.manifest(), nodes, &storage, by_ports, outside).map_err(denied)
    }
}

impl<P: Disks> Lab<P> {
    /// The plugin's file system for disks, checked as the host does.
    ///
    /// # Errors
    /// As [`Lab::storage_offer`].
    pub fn disks_offer(&self) -> Result<Option<StorageOffer>, Trouble> {
        let offer = guest::disks_offer::<P>(self.input()).map_err(Trouble::Refused)?;
        if let Some(offer) = &offer {
            vet::offers::disks(&self.manifest(), &self.world.borrow().nodes, offer)
                .map_err(denied)?;
        }
        Ok(offer)
    }
}

impl<P: Network> Lab<P> {
    /// As [`Lab::storage_offer`].
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` by the manifest.
    pub fn network_offer(&self) -> Result<NetworkOffer, Trouble> {
        let offer = guest::network_offer::<P>(self.input()).map_err(Trouble::Refused)?;
        vet::offers::network(&self.manifest(), &offer).map_err(denied)?;
        Ok(offer)
    }
}

impl<P: Gateway> Lab<P> {
    /// As [`Lab::storage_offer`].
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` by the manifest.
    pub fn gateway_offer(&self) -> Result<GatewayOffer, Trouble> {
        let offer = guest::gateway_offer::<P>(self.input()).map_err(Trouble::Refused)?;
        vet::offers::gateway(&self.manifest(), &offer).map_err(denied)?;
        Ok(offer)
    }
}

impl<P: Kubernetes> Lab<P> {
    /// As [`Lab::storage_offer`].
    ///
    /// # Errors
    /// `Refused` by the plugin, `Denied` by the manifest.
    pub fn kubernetes_offer(&self) -> Result<KubernetesOffer, Trouble> {
        let offer = guest::kubernetes_offer::<P>(self.input()).map_err(Trouble::Refused)?;
        vet::offers::kubernetes(&self.manifest(), &self.world.borrow().nodes, &offer)
            .map_err(denied)?;
        Ok(offer)
    }
}

impl<P: Plugin> Lab<P> {
    /// What the plugin needs, from the cluster file alone, checked against the manifest.
    ///
    /// # Errors
    /// `Refused` by the plugin, or because it cannot use the offers; `Denied` by the manifest.
    pub fn requirements(&self) -> Result<RequirementSet, Trouble> {
        let bare = Input {
            requirements: RequirementSet::default(),
            offers: Offers::default(),
            ..self.input()
        };
        let requirements = guest::requirements::<P>(bare).map_err(Trouble::Refused)?;
        let refused = guest::check_offers::<P>(self.input());
        if !refused.is_empty() {
            return Err(Trouble::Refused(refused));
        }
        vet::offers::requirements(&self.manifest(), &self.world.borrow().nodes, &requirements)
            .map_err(denied)?;
        Ok(requirements)
    }
}

/// Units that serve the traffic of virtual addresses.
fn traffic_units(requirements: &RequirementSet) -> Vec<&str> {
    requirements
        .health
        .iter()
        .filter_map(|check| check.unit.as_deref())
        .collect()
}

fn denied(denials: Vec<vet::Denial>) -> Trouble {
    Trouble::Denied(denials.iter().map(ToString::to_string).collect())
}

/// Runs a preflight plugin on a fixture.
///
/// # Errors
/// `Refused` by the plugin, `Denied` if the manifest has no title for a check.
pub fn inspect<P: Preflight>(fixture: Fixture) -> Result<Vec<Check>, Trouble> {
    let lab = Lab::<P>::with_functions(fixture, Rc::new(|_| Err(vec![])), |_, _, _| vec![]);
    let checks = lab.call(guest::inspect::<P>).0.map_err(Trouble::Refused)?;
    vet::checks(&lab.fixture.manifest, &checks, &[]).map_err(denied)?;
    Ok(checks)
}

impl<P: Migration> Lab<P> {
    /// From now on, plans lead back to the old storage.
    pub fn rolling_back(mut self) -> Self {
        self.plan = Rc::new(guest::rollback::<P>);
        self
    }
    /// From now on, plans remove the old storage.
    pub fn confirming(mut self) -> Self {
        self.plan = Rc::new(guest::confirm::<P>);
        self
    }
}

/// True if the node did not answer. False for a missing program or permission.
fn is_unanswered(problem: &Problem) -> bool {
    problem.code.starts_with("node.")
        && problem.code != "node.denied"
        && problem.code != "node.unreadable"
}

/// Reads secrets and artifacts from the fixture, and files from the world.
struct FixtureContents {
    world: Rc<RefCell<World>>,
    secrets: BTreeMap<String, Vec<u8>>,
    artifacts: BTreeMap<String, Vec<u8>>,
}

impl Contents for FixtureContents {
    fn secret(&self, name: &str) -> Option<Vec<u8>> {
        self.secrets.get(name).cloned()
    }
    fn artifact(&self, name: &str) -> Option<Vec<u8>> {
        self.artifacts.get(name).cloned()
    }
    fn node_file(&self, node: &str, path: &str) -> Option<Vec<u8>> {
        let world = self.world.borrow();
        let file = world
            .machines
            .get(node)
            .filter(|machine| machine.reachable)
            .and_then(|_| world.read(node, path));
        file.map(|file| file.content.clone())
    }
    fn kept(&self, node: &str, name: &str) -> Option<Kept> {
        let kept = self
            .world
            .borrow()
            .kept
            .get(&(node.to_owned(), name.to_owned()))
            .cloned()?;
        Some(Kept {
            sha256: digest(&kept),
            size: kept.len() as u64,
        })
    }
}
