//! Undoes the packages, files, directories, services and mounts that the host has noted on each node.

use crate::Config;
use arcus_sdk::prelude::*;

const PROGRAM: &str = "/var/lib/arcus-undo";
/// Number of names in a title.
const MAX_NAMED: usize = 6;

/// The output of the query `installed`.
struct Notes(String);

impl Notes {
    /// The names in the notes of this kind, sorted.
    fn all(&self, kind: &str) -> Vec<&str> {
        let lines = self
            .0
            .lines()
            .filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '));
        let mut names: Vec<&str> = lines.map(str::trim).filter(|it| *it != PROGRAM).collect();
        names.sort_unstable();
        names
    }

    /// Units that did not run before Arcus started them.
    fn started(&self) -> Vec<&str> {
        let all = self.all("service").into_iter();
        all.filter_map(|it| Some(it.strip_suffix(" stopped")?.trim_end_matches(".service")))
            .collect()
    }

    /// What is left to do in a phase of `undo.sh`. Empty: nothing.
    fn work(&self, phase: &str) -> String {
        let count = |what: &str, names: Vec<&str>| match names.len() {
            0 => None,
            1..=MAX_NAMED => Some(format!("{what} {}", names.join(", "))),
            all => Some(format!(
                "{what} {}, and {} more",
                names[..MAX_NAMED].join(", "),
                all - MAX_NAMED
            )),
        };
        let parts = match phase {
            "services" => [
                count("stop", self.started()),
                count("unmount", self.all("mount")),
            ],
            "packages" => [
                count("remove the packages", self.all("package")),
                count("install again", self.all("removed")),
            ],
            _ => [
                self.0
                    .lines()
                    .any(|line| !line.starts_with("unnoted"))
                    .then(|| "remove the files of Arcus".to_owned()),
                count("restore", self.all("replaced")),
            ],
        };
        Vec::from_iter(parts.into_iter().flatten()).join("; ")
    }
}

pub fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
    let id = cluster.cluster_id.as_str();
    let installed = probe::query("installed", [id]);
    let seen = cluster.ask_each(&cluster.nodes, installed.clone());
    for node in &cluster.nodes {
        let output = seen.of(node).as_ref().or_problem().map_err(|problem| {
            vec![problem.help(
                "a reset needs all nodes: start this one, or delete it from the cluster file",
            )]
        })?;
        let notes = Notes(output.text());
        warn(node, &notes, plan);
        if notes.work("files").is_empty() {
            continue;
        }
        let program = file(PROGRAM).content(include_str!("undo.sh")).mode(0o700);
        let mut last = plan.file("undo-program", node, program);
        for phase in ["services", "packages", "files"] {
            let work = notes.work(phase);
            if !work.is_empty() {
                last = plan
                    .job(&format!("undo-{phase}"), node, [PROGRAM, phase, id])
                    .until(
                        [installed.on(node)],
                        format!("no {phase} of Arcus are left"),
                        10,
                    )
                    .of(format!("{}@{}", cluster.name, node.name))
                    .title(work)
                    .disrupts(Disruption::Data)
                    .after([&last]);
            }
        }
    }
    Ok(())
}

/// Names what stays on the node.
fn warn(node: &Node, notes: &Notes, plan: &mut Plan) {
    // Programs of the cluster change their own files, and their plugins remove those.
    for path in notes
        .all("edited")
        .into_iter()
        .filter(|it| !it.starts_with("/var/lib/arcus"))
    {
        let message = format!(
            "{path} on {} stays as it is, because others have changed it",
            node.name
        );
        plan.warn(
            problem("reset.edited", message)
                .on(node)
                .help("remove the lines of Arcus from it by hand"),
        );
    }
    let unnoted = notes.all("unnoted");
    if !unnoted.is_empty() {
        let message = format!(
            "an earlier release of Arcus set up {} on {}, and did not note what it installed; that stays",
            unnoted.join(", "),
            node.name
        );
        plan.warn(
            problem("reset.unnoted", message)
                .on(node)
                .help("stop and remove it by hand, or reinstall the machine"),
        );
    }
}

/// Evaluates `undo-PHASE`.
pub fn is_undone(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let notes = Notes(case.get::<Output>(0)?.text());
    match notes.work(case.verb().trim_start_matches("undo-")) {
        work if work.is_empty() => met(),
        work => unmet(format!("left to do: {work}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notes_of_a_release_are_undone() {
        let script = include_str!("../queries/installed.sh");
        for release in [3, 4, 5] {
            let folder = format!("../../tests/fixtures/release-{release}/reset");
            let script = script.replace("/var/lib/arcus/<uuid>", &folder);
            let ran = std::process::Command::new("sh")
                .args(["-c", &script])
                .output();
            let notes = Notes(String::from_utf8(ran.unwrap().stdout).unwrap());
            let stored = std::fs::read_to_string(format!("{folder}/installed")).unwrap();
            assert_eq!(notes.0.lines().count(), stored.lines().count());
            assert_eq!(notes.work("services"), "stop glusterd, keepalived");
            assert!(notes.all("package").contains(&"keepalived"));
            assert!(notes.0.contains(" /etc/keepalived/keepalived.conf\n"));
        }
    }
}
