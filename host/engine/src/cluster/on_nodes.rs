//! Stops a command if a node has state that this Arcus cannot read. Such a node does not count as merely unreachable.

use arcus_contract::types::Problem;
use arcus_node::{NEWER_STATE, UNREADABLE_STATE};

use crate::model::error::{Error, ErrorDetail, Kind};

/// Fails with those problems that are about newer or damaged state.
pub fn refuse_unreadable<'a>(problems: impl IntoIterator<Item = &'a Problem>) -> Result<(), Error> {
    let mut troubles = Vec::new();
    for problem in problems {
        let trouble = ErrorDetail::of(None, problem.clone());
        if [NEWER_STATE, UNREADABLE_STATE].contains(&problem.code.as_str())
            && !troubles.contains(&trouble)
        {
            troubles.push(trouble);
        }
    }
    Error::many(Kind::Input, troubles).into_result()
}

/// As [`refuse_unreadable`], for the answers to probes.
pub fn refuse_unreadable_in(answers: &[arcus_node::Answer]) -> Result<(), Error> {
    refuse_unreadable(answers.iter().filter_map(|answer| answer.as_ref().err()))
}

#[cfg(test)]
mod tests {
    use arcus_node::{LockFact, NodeRequest, NodeResponse};

    use super::*;
    use crate::testing::{TestEngine, answering, not_simulated};

    /// One of three managers cannot read what this probe asks for.
    async fn engine(damaged: fn(&NodeRequest) -> bool) -> TestEngine {
        let transport = answering(move |node, look| match look {
            _ if node == "m2" && damaged(look) => {
                Err(Problem::new(UNREADABLE_STATE, "cannot parse it").on(node))
            }
            NodeRequest::Lock => Ok(NodeResponse::Lock(LockFact::default())),
            NodeRequest::Drill => Ok(NodeResponse::Drill(None)),
            _ => Err(not_simulated()),
        });
        TestEngine::new(transport).await
    }

    fn found<T>(result: Result<T, Error>) -> (String, Option<String>) {
        let trouble = result.err().expect("an error").troubles.remove(0);
        (trouble.code, trouble.node)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_majority_does_not_outvote_unreadable_state() {
        let expected = (UNREADABLE_STATE.to_owned(), Some("m2".to_owned()));
        let lock = engine(|look| matches!(look, NodeRequest::Lock)).await;
        assert_eq!(
            found(lock.site().lock().take("r1", "apply").await),
            expected
        );
        assert_eq!(found(lock.status().await), expected);
        let drill = engine(|look| matches!(look, NodeRequest::Drill)).await;
        assert_eq!(found(drill.finish_drills().await), expected);
        assert_eq!(found(drill.status().await), expected);
    }
}
