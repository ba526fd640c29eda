//! Applies a plan in rounds, one step at a time, by the host's rules in [`arcus_plan::rounds`].

use super::Lab;
use crate::fake::perform::perform;
use crate::fake::report::{Report, Round, Trouble};
use crate::fake::subject::Subject;
use arcus_contract::actions::{Action, Step};
use arcus_contract::checks::Verdict;
use arcus_contract::files::Content;
use arcus_plan::envelope::Envelope;
use arcus_plan::rounds::{self, GivenUp, MAX_ROUNDS, Repeats};
use arcus_plan::sequence::{Sequence, State};
use arcus_plan::status::StepStatus;

/// Name of a made-up plugin that provides the fixture's milestones.
const OTHERS: &str = "others";

impl<P: Subject> Lab<P> {
    /// Runs one round: plans, and executes the steps that are out of sync and ready.
    ///
    /// # Errors
    /// All but `Returns`, `Outside` and `Endless`, which need several rounds.
    pub fn round(&mut self) -> Result<Round, Trouble> {
        self.checked_round(&mut GivenUp::default(), |_| Ok(()))
    }

    /// As [`Lab::round`]. `check` can refuse the plan before any step runs.
    fn checked_round(
        &mut self,
        given_up: &mut GivenUp,
        check: impl FnOnce(&Sequence) -> Result<(), Trouble>,
    ) -> Result<Round, Trouble> {
        let (desired, unanswered) = self.planned()?;
        let statuses = desired.steps.iter().zip(self.statuses(&desired.steps));
        let statuses = statuses.map(|(step, found)| given_up.status(self.name(), step, found));
        let statuses = Vec::from_iter(statuses);
        let remaining = desired
            .steps
            .iter()
            .zip(&statuses)
            .filter(|(_, status)| **status != StepStatus::InSync)
            .map(|(step, _)| step.id.clone())
            .collect();
        let plan = desired.steps.iter().cloned().zip(statuses).collect();
        let plans = vec![
            (OTHERS.to_owned(), self.milestone_steps()),
            (self.fixture.manifest.name.clone(), plan),
        ];
        let mut sequence =
            Sequence::new(plans).map_err(|error| Trouble::Denied(vec![error.to_string()]))?;
        check(&sequence)?;
        rounds::hold_back_incomplete_groups(&mut sequence, |node| {
            let world = self.world.borrow();
            let machine = world.at(node);
            !machine.reachable || machine.has_conflict
        });
        let waiting = sequence
            .items()
            .iter()
            .filter(|item| item.state == State::Waiting);
        let intended: Vec<String> = waiting.map(|item| item.step.id.clone()).collect();
        let performed = self.execute(&mut sequence, given_up)?;
        let left = sequence.items().iter().filter_map(|item| {
            let why = match &item.state {
                State::Deferred(why) => format!("deferred: {why}"),
                State::Blocked(why) => why.clone(),
                State::Waiting => "waits for a step or milestone that is not reached".into(),
                _ => return None,
            };
            Some((item.step.id.clone(), why))
        });
        Ok(Round {
            remaining,
            intended,
            performed,
            left: left.collect(),
            unanswered,
            steps: desired.steps,
        })
    }

    /// Executes all steps that are ready or become so. Returns their ids in order.
    fn execute(
        &mut self,
        sequence: &mut Sequence,
        given_up: &mut GivenUp,
    ) -> Result<Vec<String>, Trouble> {
        let mut performed = Vec::new();
        loop {
            let ready = sequence.ready();
            let preferred = |place: &&usize| {
                Some(&sequence.items()[**place].step.node) == self.preferred.as_ref()
            };
            let Some(&place) = ready.iter().find(preferred).or(ready.first()) else {
                return Ok(performed);
            };
            let item = sequence.items()[place].clone();
            let step = &item.step;
            if rounds::is_probed_again(&item)
                && let Some(now) = self.statuses(std::slice::from_ref(step)).pop()
            {
                match now {
                    StepStatus::InSync => {
                        sequence.end(place, State::LeftOut);
                        continue;
                    }
                    StepStatus::Unknown(problem) => {
                        sequence.hold_back(
                            place,
                            format!("not all of its probes were answered: {}", problem.message),
                        );
                        continue;
                    }
                    StepStatus::Conflict(problem) => {
                        return Err(Trouble::Failed {
                            step: step.id.clone(),
                            why: problem.message,
                        });
                    }
                    StepStatus::OutOfSync(_) | StepStatus::Deferred(_) => {}
                }
            }
            if self.crash == Some(0) {
                return Err(Trouble::Crashed);
            }
            sequence.start(place);
            let mut result = self.perform(step);
            if result.is_ok() {
                if !matches!(step.action, Action::Wait) {
                    self.crash = self.crash.map(|left| left - 1);
                }
                if self.crash == Some(0) && matches!(step.action, Action::Job(_)) {
                    return Err(Trouble::Crashed);
                }
                result = self.until_met(step);
            }
            match result {
                Ok(()) => {}
                Err(_) if rounds::is_improvement(&self.fixture.manifest, step) => {
                    given_up.add(&item);
                }
                Err(why) => {
                    let step = step.id.clone();
                    return Err(Trouble::Failed { step, why });
                }
            }
            performed.push(step.id.clone());
            sequence.end(place, State::Done);
        }
    }

    /// Executes the action of a step.
    pub(super) fn perform(&self, step: &Step) -> Result<(), String> {
        let mut contents = self.contents();
        // Only the copy of a node's file reads the world while the step changes it.
        if matches!(&step.action, Action::File(it) if matches!(it.content, Content::NodeFile(_))) {
            contents.world = (*self.world).clone().into();
        }
        perform(&mut self.world(), &contents, self.name(), step)
    }

    /// Waits for the goal as the host does: time passes between evaluations.
    pub(super) fn until_met(&self, step: &Step) -> Result<(), String> {
        if let Action::Job(command) = &step.action {
            self.world.borrow_mut().pass(1);
            let world = self.world.borrow();
            let job = world
                .at(&step.node)
                .jobs
                .get(&step.id)
                .filter(|job| !command.ignore_exit_status && job.status != Some(0));
            if let Some(job) = job {
                return Err(format!(
                    "the job ended with {:?}: {}",
                    job.status,
                    String::from_utf8_lossy(&job.tail)
                ));
            }
        }
        let Some(goal) = &step.goal else {
            return Ok(());
        };
        let (mut waited, mut patience) = (0, arcus_plan::patience::Patience::new(goal));
        loop {
            let now = std::time::Duration::from_secs(waited);
            let what = match self
                .evaluate_goals(std::slice::from_ref(step))
                .pop()
                .flatten()
            {
                None | Some((Verdict::Met, _)) => return Ok(()),
                Some((Verdict::Failed(problem), _)) => return Err(problem.message),
                Some((Verdict::Unmet(what), _)) => what,
                Some((Verdict::Remaining(work), _)) => {
                    patience.note(work.amount, now);
                    work.missing
                }
            };
            if patience.left(now).is_zero() {
                return Err(format!(
                    "the goal is not met after {waited} s: {what} (expected: {})",
                    goal.expect
                ));
            }
            waited += 1;
            self.world.borrow_mut().pass(1);
        }
    }

    /// The steps of the made-up plugin that provides the fixture's milestones, all in sync.
    fn milestone_steps(&self) -> Vec<(Step, StepStatus)> {
        let each = self
            .fixture
            .provided
            .iter()
            .flat_map(|(milestone, nodes)| nodes.iter().map(move |node| (milestone, node)));
        each.map(|(milestone, node)| {
            let step = Step {
                id: format!("{milestone}:{node}"),
                node: node.clone(),
                about: None,
                title: String::new(),
                action: Action::Wait,
                after: vec![],
                needs: vec![],
                provides: vec![milestone.clone()],
                group: None,
                once: false,
                goal: None,
                undo: None,
                disrupts: vec![],
                timeout_s: 0,
            };
            (step, StepStatus::InSync)
        })
        .collect()
    }

    /// Runs rounds until the plugin converges or nothing more can be done. Later rounds may do only what the first plan
    /// announced.
    ///
    /// # Errors
    /// Any [`Trouble`].
    pub fn converge(&mut self) -> Result<Report, Trouble> {
        let announced = self.announce()?;
        self.converge_within(&announced)
    }

    /// The host fails for a step that it refuses to run, such as a mount where another one is.
    fn check_conflicts(&self, round: &Round) -> Result<(), Trouble> {
        if round.left.is_empty() {
            return Ok(());
        }
        for (step, status) in round.steps.iter().zip(self.statuses(&round.steps)) {
            if let StepStatus::Conflict(problem) = status {
                let why = format!("{} {}", problem.code, problem.message);
                let step = step.id.clone();
                return Err(Trouble::Failed { step, why });
            }
        }
        Ok(())
    }

    /// The scope that the operator would approve now.
    ///
    /// # Errors
    /// As [`Lab::plan`].
    pub fn announce(&self) -> Result<Envelope, Trouble> {
        let desired = self.plan()?;
        let manifest = &self.fixture.manifest;
        Ok(Envelope::of([(
            manifest.name.as_str(),
            desired.steps.as_slice(),
        )]))
    }

    /// As [`Lab::converge`], with a scope that was approved before.
    ///
    /// # Errors
    /// Any [`Trouble`].
    pub fn converge_within(&mut self, announced: &Envelope) -> Result<Report, Trouble> {
        let mut rounds: Vec<Round> = Vec::new();
        let (mut repeats, mut given_up) = (Repeats::default(), GivenUp::default());
        for _ in 0..MAX_ROUNDS {
            let round = self.checked_round(&mut given_up, |sequence| {
                for item in sequence
                    .items()
                    .iter()
                    .filter(|item| item.state == State::Waiting)
                {
                    announced
                        .covers(&item.plugin, &item.step)
                        .map_err(|outside| Trouble::Outside(outside.to_string()))?;
                }
                let Some(item) = repeats.not_converging(sequence) else {
                    return Ok(());
                };
                let why = match &item.standing {
                    StepStatus::OutOfSync(what) => what.clone(),
                    _ => String::new(),
                };
                Err(Trouble::Returns {
                    step: item.step.id.clone(),
                    why: undone(&rounds, &item.step.id).unwrap_or(why),
                })
            })?;
            let was_complete = |last: &Round| last.left.is_empty() && last.unanswered.is_empty();
            if let Some(step) = round.performed.first()
                && rounds.last().is_some_and(was_complete)
            {
                return Err(Trouble::Returns {
                    step: step.clone(),
                    why: undone(&rounds, step).unwrap_or("this needs a second apply, because the host does not plan again after a complete round".into()),
                });
            }
            for step in &round.performed {
                repeats.count(self.name(), step);
            }
            let stuck = round.performed.is_empty();
            rounds.push(round);
            if stuck {
                self.check_conflicts(&rounds[rounds.len() - 1])?;
                return Ok(Report { rounds });
            }
        }
        Err(Trouble::Endless(
            rounds
                .pop()
                .map(|round| round.remaining)
                .unwrap_or_default(),
        ))
    }
}

/// Names another step of these rounds that has changed the same thing as this one.
fn undone(rounds: &[Round], id: &str) -> Option<String> {
    let thing = |step: &Step| {
        let name = match &step.action {
            Action::File(it) => &it.path,
            Action::Directory(it) => &it.path,
            Action::Absent(it) | Action::Unmount(it) => it,
            Action::Mount(it) => &it.target,
            Action::Service(it) => &it.name,
            Action::Sysctl(it) => &it.key,
            Action::Package(it) => &it.name,
            _ => return None,
        };
        Some(format!("{name} on {}", step.node))
    };
    let steps = &rounds.last()?.steps;
    let own = thing(steps.iter().find(|it| it.id == id)?)?;
    let has_run = |step: &Step| rounds.iter().any(|it| it.performed.contains(&step.id));
    let is_other = |it: &&Step| it.id != id && has_run(it) && thing(it).as_ref() == Some(&own);
    let other = steps.iter().find(is_other)?;
    Some(format!(
        "it and the step {} undo each other: both change {own}",
        other.id
    ))
}
