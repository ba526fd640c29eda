//! The trials of a plugin and their results.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use arcus_contract::actions::Desired;
use arcus_contract::checks::{Check, Outcome as Found};
use arcus_contract::inputs::{AgentOffer, Input};
use arcus_contract::types::Problem;
use arcus_plan::manifest::Concern;
use arcus_plan::vet::{self, Denial};
use arcus_plugin::{CallError, Export, LoadError, code_of};
use arcus_sdk::fake::subject::Foreign;
use arcus_sdk::fake::{Fixture, Lab, World, properties};
use serde::Serialize;

use crate::bad_answers::BadAnswers;
use crate::component::{CallResult, FakeCluster, PROBES, Sandboxed};
use crate::functions::{Said, is_offline};
use crate::secrets::Secrets;
use crate::world::Description;

/// The result of one trial.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Trial {
    /// The behaviour that the plugin must have.
    pub name: &'static str,
    pub outcome: Outcome,
}

/// How a trial ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "result", content = "detail")]
pub enum Outcome {
    /// The plugin has the behaviour.
    Passed,
    /// It does not; contains the reason.
    Failed(String),
    /// The trial could not run; contains the reason.
    Skipped(String),
}

/// A plugin and the fake cluster to test it on.
pub struct Trials {
    component: Rc<Sandboxed>,
    description: Description,
    described: bool,
    seeds: u64,
}

/// `Err` contains why the trial failed.
type TrialResult = Result<(), String>;

impl Trials {
    /// Loads the plugin. Without a description, the fake cluster is derived from the manifest.
    ///
    /// # Errors
    /// If the plugin cannot be loaded.
    pub fn new(
        origin: &str,
        bytes: &[u8],
        description: Option<Description>,
        seeds: u64,
    ) -> Result<Self, LoadError> {
        let component = Rc::new(Sandboxed::load(origin, bytes)?);
        Ok(Self {
            component,
            described: description.is_some(),
            description: description.unwrap_or_default(),
            seeds,
        })
    }

    /// Runs all trials, and calls `on_result` after each. Panics count as failures, because the SDK's properties report
    /// them that way.
    pub fn run(&self, mut on_result: impl FnMut(&Trial)) -> Vec<Trial> {
        let mut all = Vec::new();
        let mut end = |name: &'static str, outcome: Outcome| {
            let trial = Trial { name, outcome };
            on_result(&trial);
            all.push(trial);
        };
        end(
            "offers and requirements are the same each time, and need no node",
            run_trial(|| self.offers_are_stable()),
        );
        for answers in BadAnswers::ALL {
            end(
                bad_answers_name(answers),
                run_trial(|| self.survives(answers)),
            );
        }
        end(
            "each function that it exports works, and the host accepts its answer",
            run_trial(|| self.functions_work()),
        );
        end(
            "no secret is in a readable file, a probe, an argument or a message",
            run_trial(|| self.keeps_secrets()),
        );
        if self.component.plugin.manifest().concern == Concern::Preflight {
            end(
                "the same machines give the same checks",
                run_trial(|| self.same_checks()),
            );
            return all;
        }
        // The other trials need a plugin whose apply completes on this fake cluster.
        let name = "apply completes, and the next plan is empty";
        let completes = run_trial(|| {
            self.property(|fixture| properties::apply_then_plan_is_empty::<Foreign>(fixture))
        });
        if let (Outcome::Failed(why), false) = (&completes, self.described) {
            let why = format!(
                "{}; describe the effects of its commands with --world",
                first(why)
            );
            end(name, Outcome::Skipped(why.clone()));
            for (name, _) in FOLLOWING {
                end(
                    name,
                    Outcome::Skipped(
                        "apply did not complete on the fake cluster derived from the manifest"
                            .into(),
                    ),
                );
            }
            return all;
        }
        end(name, completes);
        for (name, trial) in FOLLOWING {
            end(name, run_trial(|| trial(self)));
        }
        all
    }

    /// A storage that exports `disks` gets an agent with disks, so that the trials cover its second file system.
    fn fixture(&self) -> Fixture {
        let plugin = &self.component.plugin;
        let mut fixture = self.description.fixture(plugin.manifest());
        if plugin.exports(Export::OfferDisks) {
            fixture.given.offers.agent = Some(AgentOffer {
                disks: true,
                addresses: vec![],
            });
            let input = Lab::<Foreign>::new(fixture.clone()).input();
            // The trial of the offers reports a failure.
            if let Ok(Ok(Some(offer))) = self.component.call_disks(&input) {
                let name = plugin.name();
                let name = name.strip_prefix("storage-").unwrap_or(name);
                fixture.given.offers.disks = vec![(name.to_owned(), offer)];
            }
        }
        fixture
    }

    fn property(&self, property: impl FnOnce(&dyn Fn() -> Fixture)) -> TrialResult {
        let fixture = || self.fixture();
        Foreign::with(self.component.clone(), || property(&fixture));
        Ok(())
    }

    fn input(&self) -> Input {
        Lab::<Foreign>::new(self.fixture()).input()
    }

    /// The manifest's settings that the description must have and lacks, as lines of TOML.
    pub fn missing_settings(&self) -> Vec<String> {
        let schema = &self.component.plugin.manifest().schema;
        let required = schema["required"].as_array().into_iter().flatten();
        let line = |key: &str| {
            let property = &schema["properties"][key];
            let value = match property["type"].as_str() {
                _ if !property["enum"][0].is_null() => property["enum"][0].to_string(),
                Some("array") => "[\"…\"]".into(),
                Some("object") => "{}".into(),
                Some("integer" | "number") => "1".into(),
                Some("boolean") => "true".into(),
                _ => "\"…\"".into(),
            };
            format!("{key} = {value}")
        };
        let missing = required.filter_map(|it| it.as_str());
        let missing = missing.filter(|it| !self.description.config.contains_key(*it));
        missing.map(line).collect()
    }

    /// The name of the plugin, and its first plan.
    ///
    /// # Errors
    /// If it has none.
    pub fn first_plan(&self) -> Result<(String, Desired), String> {
        let mut desired = Desired::default();
        let outcome = run_trial(|| {
            let plan = || Lab::<Foreign>::new(self.fixture()).changes();
            desired = Foreign::with(self.component.clone(), plan).map_err(|it| it.to_string())?;
            Ok(())
        });
        match outcome {
            Outcome::Failed(why) => Err(why),
            _ => Ok((self.component.plugin.name().to_owned(), desired)),
        }
    }

    fn offers_are_stable(&self) -> TrialResult {
        let input = self.input();
        let call = || (self.component).call_all(BadAnswers::Denied, &input, is_offline);
        for ((export, one), (_, other)) in call().into_iter().zip(call()) {
            let [one, other] = [one, other].map(|it| {
                accepted(export, it)?
                    .map_err(|it| format!("{export} refuses its settings: {}", describe(&it)))
            });
            let [one, other] = [one?, other?].map(|it| it.offer.unwrap_or_default());
            if one != other {
                return Err(format!(
                    "two calls of {export} return different results:\n{one}\n{other}"
                ));
            }
        }
        Ok(())
    }

    /// Gives `check` the answers of all functions, on the bare machines and after an apply. Returns the machines.
    fn on_each_answer(
        &self,
        check: impl Fn(Export, CallResult<Said>) -> TrialResult,
    ) -> Result<World, String> {
        Foreign::with(self.component.clone(), || {
            let mut lab = Lab::<Foreign>::new(self.fixture());
            for _ in 0..2 {
                let all =
                    lab.with_nodes(|input| self.component.call_all(FakeCluster, &input, |_| true));
                all.into_iter()
                    .try_for_each(|(export, it)| check(export, it))?;
                // Another trial says why an apply fails.
                if self.component.plugin.exports(Export::Plan) {
                    let _ = lab.converge();
                }
            }
            Ok(lab.world().clone())
        })
    }

    fn functions_work(&self) -> TrialResult {
        self.on_each_answer(|export, it| accepted(export, it).map(drop))
            .map(drop)
    }

    fn keeps_secrets(&self) -> TrialResult {
        let secrets = Secrets::of(&self.fixture());
        PROBES.set(Some(Vec::new()));
        let world = self.on_each_answer(|_, answer| match answer {
            Ok(Ok(said)) => secrets.check_answer(&said),
            Ok(Err(problems)) => problems.iter().try_for_each(|it| secrets.check_problem(it)),
            Err(_) => Ok(()),
        });
        let mut probes = PROBES.take().into_iter().flatten();
        probes.try_for_each(|(request, answer)| secrets.check_probe(&request, &answer))?;
        secrets.check_files(&world?)
    }

    /// A plugin may refuse to work with wrong answers, or report unknown results. It must not crash, or pass a check
    /// without facts.
    fn survives(&self, answers: BadAnswers) -> TrialResult {
        let mut checks = Vec::new();
        for (export, answer) in
            (self.component).call_all(answers, &self.input(), |it| !is_offline(it))
        {
            let said = answer.map_err(|error| format!("{export}: {}", broken(error)))?;
            let said = said.unwrap_or_default();
            if export == Export::Health && !said.denials.is_empty() {
                return Err(listed(&said.denials));
            }
            checks.extend(said.checks);
        }
        let nothing_known = matches!(answers, BadAnswers::Unreachable | BadAnswers::Denied);
        let passed = checks
            .iter()
            .find(|check| nothing_known && check.node.is_some() && check.outcome == Found::Passed);
        passed.map_or(Ok(()), |check| {
            Err(format!(
                "its check `{}` of {} passes without any fact",
                check.id,
                check.node.as_deref().unwrap_or_default()
            ))
        })
    }

    fn same_checks(&self) -> TrialResult {
        let input = self.input();
        let inspect = || -> Result<Vec<Check>, String> {
            self.component
                .call_inspect(BadAnswers::Absent, &input)
                .map_err(broken)?
                .map_err(|problems| describe(&problems))
        };
        let checks = inspect()?;
        let manifest = self.component.plugin.manifest();
        vet::checks(manifest, &checks, &[]).map_err(|denials| listed(&denials))?;
        if checks == inspect()? {
            Ok(())
        } else {
            Err("two calls return different checks for the same machines".into())
        }
    }

    /// Nodes fail and recover, and runs are interrupted, in an order that depends on the seed. The scope of the first
    /// plan must cover everything.
    fn faults(&self) -> TrialResult {
        for seed in 1..=self.seeds {
            Foreign::with(self.component.clone(), || -> TrialResult {
                let mut lab = Lab::<Foreign>::new(self.fixture());
                let announced = lab.announce().map_err(|trouble| trouble.to_string())?;
                let names: Vec<String> = lab.world().machines.keys().cloned().collect();
                let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
                for _ in 0..4 {
                    for name in &names {
                        let unreachable = random.below(3) == 0;
                        lab.world().machine(name).reachable = !unreachable;
                    }
                    lab.crash_after((random.below(2) == 0).then(|| random.below(4)));
                    match lab.converge_within(&announced) {
                        Ok(_) | Err(arcus_sdk::fake::Trouble::Crashed) => {}
                        // The plugin may refuse to plan without a node if retrying can help.
                        Err(arcus_sdk::fake::Trouble::Refused(problems))
                            if problems.iter().all(|problem| problem.retryable) => {}
                        Err(trouble) => return Err(format!("seed {seed}: {trouble}")),
                    }
                    lab.crash_after(None);
                    lab.world().pass(2);
                }
                for name in &names {
                    lab.world().machine(name).reachable = true;
                }
                let report = lab.converge_within(&announced).map_err(|trouble| {
                    format!("seed {seed}, after all nodes recovered: {trouble}")
                })?;
                if report.is_done() {
                    Ok(())
                } else {
                    Err(format!(
                        "seed {seed}: apply does not complete after all nodes recovered: {:?}",
                        report.left()
                    ))
                }
            })?;
        }
        Ok(())
    }
}

/// A trial, with what it proves.
type NamedTrial = (&'static str, fn(&Trials) -> TrialResult);

/// The trials that need a plugin whose apply completes.
const FOLLOWING: [NamedTrial; 5] = [
    (
        "after an interruption at any step, the next apply completes",
        |trials| {
            trials.property(|fixture| properties::every_prefix_can_be_resumed::<Foreign>(fixture))
        },
    ),
    (
        "later rounds stay in the approved scope, even if a node is unreachable at first",
        |trials| {
            trials.property(|fixture| properties::later_rounds_were_announced::<Foreign>(fixture))
        },
    ),
    (
        "the same input gives the same plan, goal results, checks and drills",
        |trials| trials.property(|fixture| properties::deterministic::<Foreign>(fixture)),
    ),
    (
        "checks pass after apply, and fail when something is broken",
        |trials| trials.property(|fixture| properties::verify_is_honest::<Foreign>(fixture)),
    ),
    (
        "apply completes after random node failures and interruptions",
        Trials::faults,
    ),
];

fn bad_answers_name(answers: BadAnswers) -> &'static str {
    match answers {
        BadAnswers::Unreachable => {
            "without answers from nodes it does not crash, and no check passes"
        }
        BadAnswers::Denied => "with all probes denied it does not crash, and no check passes",
        BadAnswers::OtherKind => "facts of a wrong type do not crash it",
        BadAnswers::Absent => "empty nodes do not crash it",
        BadAnswers::Garbage => "very long answers with control characters do not crash it",
        BadAnswers::Short => "missing answers do not crash it",
    }
}

/// Runs a trial. A panic is a failure.
fn run_trial(trial: impl FnOnce() -> TrialResult) -> Outcome {
    match catch_unwind(AssertUnwindSafe(trial)) {
        Ok(Ok(())) => Outcome::Passed,
        Ok(Err(why)) => Outcome::Failed(why),
        Err(panic) => {
            let text = panic
                .downcast_ref::<String>()
                .cloned()
                .or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
            Outcome::Failed(text.unwrap_or_else(|| "it panicked without a message".into()))
        }
    }
}

/// Fails if the function is broken, or the host would refuse its answer. Its own problems are an answer.
fn accepted(
    export: Export,
    answer: CallResult<Said>,
) -> Result<Result<Said, Vec<Problem>>, String> {
    match answer.map_err(|error| format!("{export}: {}", broken(error)))? {
        Ok(said) if !said.denials.is_empty() => Err(format!(
            "the host would refuse the answer of {export}:\n{}",
            listed(&said.denials)
        )),
        answer => Ok(answer),
    }
}

fn broken(error: Box<CallError>) -> String {
    format!("{}: {error}", code_of(&*error))
}

fn describe(problems: &[Problem]) -> String {
    problems
        .iter()
        .map(|problem| format!("{} {}", problem.code, problem.message))
        .collect::<Vec<_>>()
        .join("; ")
}

fn listed(denials: &[Denial]) -> String {
    denials
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n")
}

fn first(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

/// A reproducible random number generator (xorshift).
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 >> 33).unwrap_or_default() % limit
    }
}
