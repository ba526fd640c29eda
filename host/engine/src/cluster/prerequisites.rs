//! Runs the queries that others `need` first. If a service does not answer, one short wait replaces dozens of long ones.
//! If it answers, a failed query runs again: connections break when a virtual address moves.

use std::sync::Mutex;

use arcus_contract::facts::Fact;
use arcus_node::{Answer, NodeRequest, NodeResponse};

use crate::cluster::nodes::Fleet;

/// The answers to needed queries, with their nodes. Plugins with the same command share them.
#[derive(Default)]
pub struct Prerequisites(Mutex<Vec<(String, NodeRequest, Answer)>>);

/// A probe with its node, and the query that it needs.
#[derive(Clone)]
pub struct GatedProbe {
    pub node: String,
    pub look: NodeRequest,
    pub needs: Option<NodeRequest>,
}

impl GatedProbe {
    /// A probe that needs nothing.
    pub fn plain(node: String, look: NodeRequest) -> Self {
        let needs = None;
        Self { node, look, needs }
    }

    fn ungated(self) -> (String, NodeRequest) {
        (self.node, self.look)
    }
}

/// Like [`Fleet::look`]. A query that ends with an error runs once more, if the query that it needs passes.
pub async fn look(
    fleet: &Fleet,
    prerequisites: Option<&Prerequisites>,
    asks: Vec<GatedProbe>,
) -> Vec<Answer> {
    let needing = asks
        .iter()
        .enumerate()
        .filter(|(_, ask)| ask.needs.is_some());
    let needing: Vec<_> = needing.map(|(index, ask)| (index, ask.clone())).collect();
    let mut answers = match prerequisites {
        Some(prerequisites) => prerequisites.look(fleet, asks).await,
        None => {
            fleet
                .look(asks.into_iter().map(GatedProbe::ungated).collect())
                .await
        }
    };
    let failed = needing
        .into_iter()
        .filter(|(index, _)| is_error(&answers[*index]));
    let (places, failed): (Vec<usize>, Vec<GatedProbe>) = failed.unzip();
    if !failed.is_empty() {
        let empty = Prerequisites::default();
        let prerequisites = prerequisites.unwrap_or(&empty);
        let again = prerequisites.look(fleet, failed.clone()).await;
        for ((index, ask), answer) in places.into_iter().zip(&failed).zip(again) {
            // The query's own error says more than that of the needed one.
            if !prerequisites.answer(ask).is_some_and(|it| has_failed(&it)) {
                answers[index] = answer;
            }
        }
    }
    answers
}

/// Sends needed queries with other probes after them. One that has passed on another node gets a second attempt.
async fn look_first(
    fleet: &Fleet,
    first: &[(String, NodeRequest)],
    others: Vec<(String, NodeRequest)>,
) -> Vec<Answer> {
    let mut seen = fleet
        .look(first.iter().cloned().chain(others).collect())
        .await;
    let has_passed = |look: &NodeRequest| {
        let mut all = first.iter().zip(&seen);
        all.any(|((_, other), answer)| other == look && !has_failed(answer))
    };
    let is_repeated = |index: &usize| is_error(&seen[*index]) && has_passed(&first[*index].1);
    let places: Vec<usize> = (0..first.len()).filter(is_repeated).collect();
    if !places.is_empty() {
        let again = fleet
            .look(places.iter().map(|it| first[*it].clone()).collect())
            .await;
        for (index, answer) in places.into_iter().zip(again) {
            seen[index] = answer;
        }
    }
    seen
}

impl Prerequisites {
    /// Like [`Fleet::look`]. A probe gets the answer of the query that it needs, if that fails. All other probes travel
    /// with the needed queries, so that their waits overlap.
    async fn look(&self, fleet: &Fleet, asks: Vec<GatedProbe>) -> Vec<Answer> {
        let mut first: Vec<(String, NodeRequest)> = Vec::new();
        for GatedProbe { node, needs, .. } in &asks {
            let open = needs.clone().filter(|it| self.known(node, it).is_none());
            let open = open.map(|look| (node.clone(), look));
            first.extend(open.filter(|ask| !first.contains(ask)));
        }
        let mut answers: Vec<Option<Answer>> = vec![None; asks.len()];
        if !first.is_empty() {
            let is_independent = |index: &usize| {
                let ask = &asks[*index];
                let is_first =
                    |(node, look): &(String, NodeRequest)| *node == ask.node && *look == ask.look;
                ask.needs.is_none() && !first.iter().any(is_first) && self.answer(ask).is_none()
            };
            let others: Vec<usize> = (0..asks.len()).filter(is_independent).collect();
            let sent = others
                .iter()
                .map(|it| asks[*it].clone().ungated())
                .collect();
            let mut seen = look_first(fleet, &first, sent).await;
            for (index, answer) in others.into_iter().zip(seen.split_off(first.len())) {
                answers[index] = Some(answer);
            }
            let answered = first.into_iter().zip(seen);
            let mut known = self.0.lock().expect("no panic while held");
            known.extend(answered.map(|((node, look), answer)| (node, look, answer)));
        }
        let mut rest = Vec::new();
        for (ask, answer) in asks.into_iter().zip(&mut answers) {
            *answer = answer.take().or_else(|| self.answer(&ask));
            rest.extend(answer.is_none().then_some(ask.ungated()));
        }
        let mut seen = fleet.look(rest).await.into_iter();
        let answers = answers.into_iter();
        answers
            .filter_map(|it| it.or_else(|| seen.next()))
            .collect()
    }

    /// The answer to a probe that need not be sent: it has run, or the query that it needs has failed.
    fn answer(&self, GatedProbe { node, look, needs }: &GatedProbe) -> Option<Answer> {
        match needs {
            Some(needed) if needed != look => self.known(node, needed).filter(has_failed),
            _ => self.known(node, look),
        }
    }

    /// Whether this needed query has run on the node, and failed.
    pub fn has_failed(&self, node: &str, look: &NodeRequest) -> bool {
        self.known(node, look).is_some_and(|it| has_failed(&it))
    }

    fn known(&self, node: &str, look: &NodeRequest) -> Option<Answer> {
        let known = self.0.lock().expect("no panic while held");
        let found = known
            .iter()
            .find(|(other_node, other, _)| other_node == node && other == look);
        found.map(|(.., answer)| answer.clone())
    }
}

fn has_failed(answer: &Answer) -> bool {
    !matches!(answer, Ok(NodeResponse::Fact(Fact::Query(output))) if output.status == 0)
}

/// An exit status without a message is a result, such as that of `diff`.
fn is_error(answer: &Answer) -> bool {
    matches!(answer, Ok(NodeResponse::Fact(Fact::Query(output))) if output.status != 0 && !output.stderr.is_empty())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use arcus_contract::facts::{Output, Probe, Query, Request};
    use arcus_contract::types::Problem;
    use arcus_node::{Report, Simulated};
    use arcus_plan::manifest::Manifest;
    use arcus_plugin::Wanted;

    use super::*;
    use crate::cluster::prober::Prober;
    use crate::testing::{TestEngine, answering};

    const MANIFEST: &str = r#"
        name = "storage-x"
        version = "0.1.0"
        concern = "storage"
        contract = "0.5"
        summary = "x"
        [[permissions.query]]
        id = "up"
        argv = ["up", "<ident>"]
        [[permissions.query]]
        id = "list"
        needs = "up"
        argv = ["list", "<ident>", "<ident>"]
    "#;

    #[tokio::test]
    async fn a_slow_query_gets_more_time_unless_the_command_hurries() {
        // The command needs 15 s.
        let transport = answering(|_, look| match look {
            NodeRequest::Command {
                timeout_s: 15.., ..
            } => Ok(NodeResponse::Fact(Fact::Query(Output {
                status: 0,
                stdout: vec![],
                stderr: vec![],
                truncated: false,
            }))),
            _ => Err(Problem::new(
                "node.timeout",
                "gluster took longer than 10 s",
            )),
        });
        let engine = TestEngine::new(transport).await;
        let look = NodeRequest::Command {
            argv: vec!["gluster".into()],
            stdin: String::new(),
            timeout_s: 10,
            limit: 10,
        };
        let fleet = &engine.site().fleet;
        assert!(fleet.look_one("m1", look.clone()).await.is_ok());
        fleet.hurry();
        assert!(fleet.look_one("m1", look).await.is_err());
    }

    /// Each of `failures` happens once: a command, its exit status and its message. Returns the commands that ran, and
    /// the exit status in each answer.
    async fn ask(
        runs_them_first: bool,
        failures: &'static [(&str, i32, &str)],
    ) -> (Vec<String>, Vec<i32>) {
        let ran = Arc::new(Mutex::new(Vec::new()));
        let noted = ran.clone();
        let transport = answering(move |node, look| {
            let NodeRequest::Command { argv, .. } = look else {
                return Ok(NodeResponse::Content(None));
            };
            let (mut ran, line) = (noted.lock().unwrap(), format!("{node} {}", argv.join(" ")));
            let before = ran.iter().filter(|it| **it == line).count();
            let failure = failures.iter().filter(|it| it.0 == line).nth(before);
            let (_, status, message) = failure.copied().unwrap_or_default();
            ran.push(line);
            Ok(NodeResponse::Fact(Fact::Query(Output {
                status,
                stdout: vec![],
                stderr: message.into(),
                truncated: false,
            })))
        });
        let engine = TestEngine::new(transport).await;
        let manifests = BTreeMap::from([(
            "storage-x".into(),
            Arc::new(Manifest::from_toml(MANIFEST).unwrap()),
        )]);
        let prober = Prober::new(
            engine.site().fleet.clone(),
            engine.site().store.clone(),
            manifests,
        );
        let (observer, probes) = prober.batch();
        if runs_them_first {
            observer.run_prerequisites_first();
        }
        let wanted = |(node, id, args): (&str, &str, &[&str])| {
            let probe = Probe::Query(Query {
                id: id.into(),
                args: args.iter().map(ToString::to_string).collect(),
            });
            Wanted::new(
                "storage-x",
                Request {
                    node: node.into(),
                    probe,
                },
            )
        };
        let all: [(_, _, &[&str]); 3] = [
            ("m1", "list", &["a", "b"]),
            ("m2", "list", &["a", "b"]),
            ("m2", "up", &["a"]),
        ];
        let answers = probes.look(all.map(wanted).to_vec()).await;
        let status = |answer| match answer {
            Ok(Fact::Query(output)) => output.status,
            other => panic!("{other:?}"),
        };
        let mut ran = ran.lock().unwrap().clone();
        ran.sort();
        (ran, answers.into_iter().map(status).collect())
    }

    #[tokio::test]
    async fn a_query_is_skipped_if_the_one_that_it_needs_fails() {
        let down = &[("m1 up a", 1, "")];
        let (ran, statuses) = ask(true, down).await;
        assert_eq!(ran, ["m1 up a", "m2 list a b", "m2 up a"]);
        assert_eq!(statuses, [1, 0, 0]);
        let (ran, statuses) = ask(false, down).await;
        assert_eq!(ran, ["m1 list a b", "m2 list a b", "m2 up a"]);
        assert_eq!(statuses, [0, 0, 0]);
    }

    #[tokio::test]
    async fn one_broken_connection_changes_no_answer() {
        for runs_them_first in [true, false] {
            for broken in [&[("m1 list a b", 1, "reset")], &[("m2 up a", 1, "reset")]] {
                let (ran, statuses) = ask(runs_them_first, broken).await;
                assert_eq!(statuses, [0, 0, 0], "{ran:?}");
            }
        }
    }

    #[tokio::test]
    async fn a_query_is_repeated_only_once() {
        let failures = &[("m1 list a b", 2, "denied"), ("m1 list a b", 3, "denied")];
        for runs_them_first in [true, false] {
            assert_eq!(ask(runs_them_first, failures).await.1, [3, 0, 0]);
        }
    }

    #[tokio::test]
    async fn an_exit_status_without_a_message_is_the_answer() {
        let (ran, statuses) = ask(false, &[("m1 list a b", 1, "")]).await;
        assert_eq!(ran, ["m1 list a b", "m2 list a b", "m2 up a"]);
        assert_eq!(statuses, [1, 0, 0]);
    }

    #[tokio::test]
    async fn no_query_is_repeated_while_its_service_is_down() {
        let (ran, _) = ask(true, &[("m1 up a", 1, "down"), ("m2 up a", 1, "down")]).await;
        assert_eq!(ran, ["m1 up a", "m2 up a"]);
        let (ran, statuses) = ask(false, &[("m1 list a b", 2, "down"), ("m1 up a", 1, "")]).await;
        assert_eq!(ran, ["m1 list a b", "m1 up a", "m2 list a b", "m2 up a"]);
        assert_eq!(statuses, [2, 0, 0]);
    }

    #[tokio::test]
    async fn independent_probes_travel_with_the_needed_query() {
        let look = |name: &str| NodeRequest::Secret(name.into());
        let batches = Arc::new(Mutex::new(Vec::new()));
        let noted = batches.clone();
        let transport = Simulated::new(move |_, batch| {
            noted.lock().unwrap().push(batch.looks.clone());
            let answer = |asked: &NodeRequest| {
                Ok(NodeResponse::Fact(Fact::Query(Output {
                    status: i32::from(*asked == look("other")),
                    stdout: vec![],
                    stderr: vec![],
                    truncated: false,
                })))
            };
            Ok(Report {
                outcomes: vec![],
                answers: batch.looks.iter().map(answer).collect(),
            })
        });
        let engine = TestEngine::new(transport).await;
        let absences = &engine.site().fleet.absences;
        absences.stores("m1", Default::default());
        let asks = [("list", Some("up")), ("other", None), ("up", None)];
        let asks = asks.map(|(name, needed)| GatedProbe {
            node: "m1".into(),
            look: look(name),
            needs: needed.map(look),
        });
        let prerequisites = Prerequisites::default();
        let answers = prerequisites
            .look(&engine.site().fleet, asks.to_vec())
            .await;
        assert_eq!(
            *batches.lock().unwrap(),
            [vec![look("up"), look("other")], vec![look("list")]]
        );
        assert_eq!(
            Vec::from_iter(answers.iter().map(has_failed)),
            [false, true, false]
        );
    }

    #[test]
    fn a_query_cannot_need_an_unknown_one_or_itself() {
        for id in ["down", "list"] {
            let error = Manifest::from_toml(
                &MANIFEST.replace("needs = \"up\"", &format!("needs = {id:?}")),
            )
            .unwrap_err();
            assert!(error.to_string().contains("`needs` of `list`"), "{error}");
        }
    }
}
