//! A shortcut for `kubectl diff`, which reads the API's schema again for each object.
//!
//! A faster dry run comes first. If its result leaves any doubt, the query runs as it is written.

use arcus_contract::facts::{Fact, Output};
use arcus_node::{Answer, MAX_OUTPUT, NodeRequest, NodeResponse};

use crate::cluster::nodes::{Fleet, PATIENCE_S};
use crate::cluster::prerequisites::{self, GatedProbe, Prerequisites};

/// Like [`prerequisites::look`].
pub async fn look(
    fleet: &Fleet,
    known: Option<&Prerequisites>,
    mut asks: Vec<GatedProbe>,
) -> Vec<Answer> {
    let mut diffs = Vec::new();
    for (place, ask) in asks.iter_mut().enumerate() {
        if let Some(words) = dry_run(argv(&ask.look)) {
            diffs.push((place, ask.clone()));
            ask.look = command(words);
        }
    }
    let mut answers = prerequisites::look(fleet, known, asks).await;
    let (mut places, mut open) = (Vec::new(), Vec::new());
    for (place, diff) in diffs {
        if stdout(&answers[place]).is_some_and(changes_nothing) {
            answers[place] = printed("");
        } else {
            places.push(place);
            open.push(diff);
        }
    }
    let late = prerequisites::look(fleet, known, open).await;
    for (place, answer) in places.into_iter().zip(late) {
        answers[place] = answer;
    }
    answers
}

/// The words of a command without input, if its program is `kubectl`. Otherwise none.
fn argv(look: &NodeRequest) -> &[String] {
    let is_kubectl = |it: &String| it.rsplit('/').next() == Some("kubectl");
    match look {
        NodeRequest::Command { argv, stdin, .. }
            if stdin.is_empty() && argv.first().is_some_and(is_kubectl) =>
        {
            argv
        }
        _ => &[],
    }
}

/// The dry run limits its own time. With this limit, it gets no second attempt.
fn command(argv: Vec<String>) -> NodeRequest {
    NodeRequest::Command {
        argv,
        stdin: String::new(),
        timeout_s: PATIENCE_S,
        limit: MAX_OUTPUT,
    }
}

/// For a plain `kubectl diff`: a command that names each object whose patch is empty.
fn dry_run(argv: &[String]) -> Option<Vec<String>> {
    let words = argv.iter().map(String::as_str);
    let is_minor =
        |it: &&str| it.starts_with("--request-timeout=") || it.starts_with("--concurrency=");
    let [program, "--kubeconfig", login, "diff", "--filename", file] =
        Vec::from_iter(words.filter(|it| !is_minor(it)))[..]
    else {
        return None;
    };
    let start = ["timeout", "5", program, "--kubeconfig", login, "apply"];
    let options = [
        "--dry-run=server",
        "--openapi-patch=false",
        "--validate=false",
    ];
    let words = start.into_iter().chain(options).chain(["--filename", file]);
    Some(words.map(String::from).collect())
}

fn changes_nothing(output: &[u8]) -> bool {
    let text = String::from_utf8_lossy(output);
    !text.is_empty() && (text.lines()).all(|line| line.split(' ').nth(1) == Some("unchanged"))
}

/// The whole output of a command that has succeeded.
fn stdout(answer: &Answer) -> Option<&[u8]> {
    match answer {
        Ok(NodeResponse::Fact(Fact::Query(it))) if it.status == 0 && !it.truncated => {
            Some(&it.stdout)
        }
        _ => None,
    }
}

fn printed(text: &str) -> Answer {
    Ok(NodeResponse::Fact(Fact::Query(Output {
        status: 0,
        stdout: text.into(),
        stderr: vec![],
        truncated: false,
    })))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{TestEngine, answering};

    #[tokio::test]
    async fn diff_runs_unless_the_dry_run_changes_nothing() {
        for (line, dry, expected) in [
            ("diff --filename a", "pod/a unchanged (dry run)", ""),
            ("diff --filename a", "a unchanged\nb configured", "itself"),
            ("diff --filename a", "", "itself"),
            ("diff --server-side --filename a", "a unchanged", "itself"),
            ("get nodes --output name", "a unchanged", "itself"),
        ] {
            let transport = answering(move |_, look| {
                printed(if argv(look).is_empty() { dry } else { "itself" })
            });
            let engine = TestEngine::new(transport).await;
            let line = format!("kubectl --kubeconfig /etc/admin {line}");
            let query = command(line.split(' ').map(String::from).collect());
            let asks = vec![GatedProbe::plain("m1".into(), query)];
            let answers = look(&engine.site().fleet, None, asks).await;
            assert_eq!(stdout(&answers[0]), Some(expected.as_bytes()), "{line}");
        }
    }
}
