//! Keeps the operator's secrets on all control planes, so that each is given only once.

use super::files::Copied;
use crate::config::{Config, Entry, FOLDER};
use arcus_kubernetes::{addon::Addon, layout};
use arcus_sdk::copies::{self, Copies};
use arcus_sdk::prelude::*;
use arcus_sdk::{FIRST_LINE, FileSpec, quoted_secret};
use std::collections::{BTreeMap, BTreeSet};

probes! {
    struct Stored(name: &str) {
        compared: Observed<FileMatch> = probe::file_is(given(name)),
        first_line: Observed<FileMatch> = probe::file_is(given(name).content(vec![quoted_secret(format!("{name}{FIRST_LINE}"))])),
        copy: copies::Stored = copies::Stored::ask(&path(name), &record(name)),
    }
}

impl Stored {
    /// Then the file may be a password with a comment, and the application would get another password.
    fn has_only_first_line(&self) -> bool {
        matches!(
            (&self.first_line, &self.compared),
            (Known(FileMatch::Same), Known(FileMatch::Differs))
        )
    }
}

fn path(name: &str) -> String {
    format!("{FOLDER}/secrets/{name}")
}

fn record(name: &str) -> String {
    format!("{}.replaced", path(name))
}

fn given(name: &str) -> FileSpec {
    file(path(name))
        .content(vec![quoted_secret(name)])
        .mode(0o600)
}

/// Returns what the leader needs for each secret. `top`: the step that creates its folder.
pub fn plan<'a>(
    cluster: &'a Cluster<Config>,
    addon: Addon<'_>,
    top: &Planned,
    plan: &mut Plan,
) -> Result<BTreeMap<&'a str, Copied>, Problem> {
    let names = BTreeSet::from_iter(cluster.config.iter().flat_map(Entry::given_secrets));
    let mut folders = vec![(addon.leader, top.clone())];
    for node in layout::by_name(cluster.named(&addon.offer.nodes)) {
        if !names.is_empty() && node.name != addon.leader.name {
            folders.push((node, plan.directory("folder", node, FOLDER, 0o700)));
        }
    }
    for (node, step) in &mut folders {
        *step = plan
            .directory("secrets", node, format!("{FOLDER}/secrets"), 0o700)
            .after([&*step]);
    }
    let ask =
        |name: &&str| survey::each_of(folders.iter().map(|(node, _)| *node), |_| Stored::ask(name));
    let stored = cluster.survey(survey::all(names.iter().map(ask)));
    let mut all = BTreeMap::new();
    for (name, stored) in names.into_iter().zip(stored) {
        all.insert(name, store(name, &stored, addon.leader, &folders, plan)?);
    }
    Ok(all)
}

/// `folders`: the step that creates the folder of the secrets, on each node.
fn store(
    name: &str,
    stored: &PerNode<Stored>,
    leader: &Node,
    folders: &[(&Node, Planned)],
    plan: &mut Plan,
) -> Result<Copied, Problem> {
    let nodes = folders.iter().map(|(node, _)| *node);
    let is_missing = |node| matches!(&stored.of(node).compared, Unknown(why) if why.code == "file.content-unknown");
    let is_given = !nodes.clone().any(is_missing);
    let copies = Copies(nodes.map(|node| (node, &stored.of(node).copy)).collect());
    let wanted = match copies.holder(name) {
        _ if is_given => given(name),
        Err(conflict) => return Err(conflict),
        Ok(Some(holder)) => file(path(name)).from_node(holder, path(name)).mode(0o600),
        Ok(None) => {
            let message = format!("an add-on needs the secret `{name}`");
            let help = format!("add `--secret {name}=prompt`, or `--secret {name}=file:PATH`");
            return Err(problem("addons.no-secret", message).help(help));
        }
    };
    let mut copied = Copied::default();
    let (verb, paths) = (format!("replaced-{name}"), (&*path(name), &*record(name)));
    for (node, folder) in folders {
        let recorded = copies.plan_record(&verb, node, paths, &stored.of(node).compared, plan);
        if !is_given && copies.is_current(node) {
            continue;
        }
        let mut step = plan
            .file(&format!("secret-{name}"), node, wanted.clone())
            .after([folder])
            .after(&recorded);
        if stored.of(node).has_only_first_line() {
            let title = format!(
                "replace the secret {name}, which is the first line of its file, by the whole file"
            );
            step = step.title(title).disrupts(Disruption::Outage);
        }
        if node.name == leader.name {
            copied.steps.push(step);
            copied.files.extend(is_given.then(|| wanted.clone()));
        }
    }
    Ok(copied)
}
