//! Answers queries of `kubectl` with less work, for all plugins. Each start of `kubectl` takes a tenth of a second, and
//! `kubectl diff` reads the API's schema again for each object.
//!
//! A faster command runs first. If its result leaves any doubt, the query runs as it is written. So errors always come
//! from `kubectl` itself.

mod get;
mod jsonpath;

use std::collections::{BTreeMap, BTreeSet};

use arcus_contract::facts::{Fact, Output};
use arcus_node::{Answer, Look, Seen};
use serde_json::Value;

use crate::cluster::nodes::{Fleet, PATIENCE_S};
use crate::cluster::prerequisites::{self, GatedProbe, Prerequisites};
use get::Get;

/// With fewer queries on a node, the proxy saves nothing.
const WORTH: usize = 3;
const MAX_BYTES: u32 = 8 << 20;

/// Where a query gets its answer. The number is that of a command that is sent.
enum Source {
    Itself(usize),
    Api(usize, Get),
    DryRun(usize),
}

/// Like [`prerequisites::look`].
pub async fn look(fleet: &Fleet, prerequisites: Option<&Prerequisites>, asks: Vec<GatedProbe>) -> Vec<Answer> {
    let gets = Vec::from_iter(asks.iter().map(|((_, look), _)| Get::of(argv(look))));
    let mut groups = BTreeMap::<_, Vec<usize>>::new();
    for (place, get) in gets.iter().enumerate() {
        if let Some(get) = get {
            let key = (&asks[place].0.0, get.login.clone());
            groups.entry(key).or_default().push(place);
        }
    }
    let (mut sent, mut paths, mut readers) = (Vec::new(), Vec::new(), BTreeMap::new());
    for ((node, login), places) in groups.into_iter().filter(|it| it.1.len() >= WORTH) {
        let own = places.iter().flat_map(|it| &gets[*it]).flat_map(Get::paths);
        let own = BTreeSet::from_iter(own.map(String::from));
        readers.extend(places.into_iter().map(|place| (place, sent.len())));
        let script = ["sh", "-c", include_str!("kubectl/read.sh"), "read"].map(String::from);
        let words = script.into_iter().chain(login).chain(own.iter().cloned());
        sent.push(((node.clone(), command(words.collect())), None));
        paths.push(own);
    }
    let mut sources = Vec::with_capacity(asks.len());
    for (place, (ask, get)) in asks.iter().zip(gets).enumerate() {
        if let Some((reader, get)) = readers.get(&place).zip(get) {
            sources.push(Source::Api(*reader, get));
        } else if let Some(words) = dry_run(argv(&ask.0.1)) {
            sources.push(Source::DryRun(sent.len()));
            sent.push(((ask.0.0.clone(), command(words)), ask.1.clone()));
        } else {
            sources.push(Source::Itself(sent.len()));
            sent.push(ask.clone());
        }
    }

    let seen = prerequisites::look(fleet, prerequisites, sent).await;
    let read = Vec::from_iter(paths.iter().zip(&seen).map(|it| bodies(it.0, it.1)));
    let mut seen = Vec::from_iter(seen.into_iter().map(Some));
    let mut answers = Vec::with_capacity(asks.len());
    for (source, ((_, look), _)) in sources.into_iter().zip(&asks) {
        answers.push(match source {
            Source::Itself(place) => seen[place].take(),
            Source::Api(place, get) => get.print(&read[place]).and_then(|it| printed(look, it)),
            Source::DryRun(place) => (seen[place].as_ref().and_then(stdout))
                .filter(|it| changes_nothing(it))
                .and_then(|_| printed(look, String::new())),
        });
    }
    let open = asks.into_iter().zip(&answers).filter(|it| it.1.is_none());
    let open = Vec::from_iter(open.map(|it| it.0));
    let mut late = prerequisites::look(fleet, prerequisites, open).await.into_iter();
    let answers = answers.into_iter();
    answers
        .filter_map(|it| it.or_else(|| late.next()))
        .collect()
}

/// The words of a command without input, if its program is `kubectl`. Otherwise none.
fn argv(look: &Look) -> &[String] {
    let is_kubectl = |it: &String| it.rsplit('/').next() == Some("kubectl");
    match look {
        Look::Command { argv, stdin, .. }
            if stdin.is_empty() && argv.first().is_some_and(is_kubectl) =>
        {
            argv
        }
        _ => &[],
    }
}

/// These commands limit their own time. With this limit, they get no second attempt.
fn command(argv: Vec<String>) -> Look {
    Look::Command {
        argv,
        stdin: String::new(),
        timeout_s: PATIENCE_S,
        limit: MAX_BYTES,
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
        Ok(Seen::Fact(Fact::Query(it))) if it.status == 0 && !it.truncated => Some(&it.stdout),
        _ => None,
    }
}

/// What the API has answered for each path. Empty unless it has answered all of them.
fn bodies(paths: &BTreeSet<String>, answer: &Answer) -> BTreeMap<String, Value> {
    let values = serde_json::Deserializer::from_slice(stdout(answer).unwrap_or_default());
    match values.into_iter().collect::<Result<Vec<Value>, _>>() {
        Ok(all) if all.len() == paths.len() => paths.iter().cloned().zip(all).collect(),
        _ => BTreeMap::new(),
    }
}

/// The answer of a query that prints this text. None if that passes its limit.
fn printed(look: &Look, text: String) -> Option<Answer> {
    let fits = matches!(look, Look::Command { limit, .. } if text.len() <= *limit as usize);
    fits.then(|| {
        Ok(Seen::Fact(Fact::Query(Output {
            status: 0,
            stdout: text.into_bytes(),
            stderr: vec![],
            truncated: false,
        })))
    })
}

#[cfg(test)]
mod tests;
