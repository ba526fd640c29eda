//! Keeps the operator's secrets on all control planes, so that each is given only once.

use crate::FOLDER;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, quoted_secret};

/// What `leader` must have before Helm runs: the steps, and the files that they write.
#[derive(Default)]
pub struct Stored {
    pub steps: Vec<Planned>,
    pub files: Vec<FileSpec>,
}

/// `folders`: the step that creates the folder of the secrets, on each node.
pub fn store<C>(
    cluster: &Cluster<C>,
    name: &str,
    (leader, folders): (&Node, &[(&Node, Planned)]),
    plan: &mut Plan,
) -> Result<Stored, Problem> {
    let path = format!("{FOLDER}/secrets/{name}");
    let given = file(&path).content(vec![quoted_secret(name)]).mode(0o600);
    let nodes = folders.iter().map(|it| it.0);
    let seen = cluster.ask_each(
        nodes.clone(),
        (probe::file_is(given.clone()), probe::file(&path)),
    );
    let has_it = |node: &Node| seen.of(node).1.is_known_and(Option::is_some);
    let is_missing =
        |node| matches!(&seen.of(node).0, Unknown(why) if why.code == "file.content-unknown");
    let is_given = !nodes.clone().any(is_missing);
    let wanted = match nodes.clone().find(|node| has_it(node)) {
        _ if is_given => given,
        Some(holder) => file(&path).from_node(holder, &path).mode(0o600),
        None => {
            let help = format!("add `--secret {name}=prompt`, or `--secret {name}=file:PATH`");
            return Err(problem(
                "addons.no-secret",
                format!("an add-on needs the secret `{name}`"),
            )
            .help(help));
        }
    };
    let mut stored = Stored::default();
    for (node, folder) in folders.iter().filter(|(node, _)| is_given || !has_it(node)) {
        let step = plan
            .file(&format!("secret-{name}"), node, wanted.clone())
            .after([folder]);
        if node.name == leader.name {
            stored.steps.push(step);
            stored.files.extend(is_given.then(|| wanted.clone()));
        }
    }
    Ok(stored)
}
