//! Explains why a manager has data of a cluster, but no finished installation.

use crate::config::{Config, init, member, paths};
use crate::facts::{etcd, grctl};
use arcus_sdk::prelude::*;

/// Refuses to install a second cluster if managers belong to a running one whose bootstrap node is missing.
pub fn running_cluster(cluster: &Cluster<Config>, holders: &[&Node]) -> Option<Problem> {
    let lists = cluster.survey(survey::each_of(holders.iter().copied(), etcd::ask_members));
    let members_of = |node: &&Node| {
        Some((
            node.name.clone(),
            etcd::members(lists.of(node).known()?)
                .ok()
                .filter(|members| members.len() > 1)?,
        ))
    };
    let found: Vec<(String, Vec<etcd::Member>)> = holders.iter().filter_map(members_of).collect();
    let (_, members) = found.first()?;
    let names: Vec<&str> = found.iter().map(|(name, _)| name.as_str()).collect();
    let (takes, managers) = (
        if names.len() == 1 { "takes" } else { "take" },
        member::managers(cluster),
    );
    let strangers: Vec<&etcd::Member> = members
        .iter()
        .filter(|member| !managers.iter().any(|node| member.is(&node.address)))
        .collect();
    let never = "never run `grctl init` or `grctl reset` on these machines";
    let (code, message, help) = match strangers.as_slice() {
        [] => (
            "rainbond.mark-lost",
            format!(
                "{} {takes} part in a running etcd cluster, but no manager has the success file of the installer ({})",
                names.join(" and "),
                paths::MARK
            ),
            format!(
                "if only the file is lost, write it on the manager that has /opt/rainbond/rainbond-ansible: `echo {} > {}`; if the first manager was reinstalled, restore that folder from a backup first; {never}",
                cluster.config.version.word(),
                paths::MARK
            ),
        ),
        strangers => {
            let places: Vec<String> = strangers
                .iter()
                .map(|member| describe_member(cluster, member))
                .collect();
            (
                "rainbond.first-left-out",
                format!(
                    "{} {takes} part in a running etcd cluster with {}, but the file does not have the manager that Rainbond was installed from",
                    names.join(" and "),
                    places.join(" and ")
                ),
                format!(
                    "add that manager to the file again, with its old roles, even if the machine is lost; {never}"
                ),
            )
        }
    };
    Some(problem(code, message).help(help))
}

/// Describes a member of etcd that is no manager of the file.
fn describe_member(cluster: &Cluster<Config>, member: &etcd::Member) -> String {
    match cluster.nodes.iter().find(|node| member.is(&node.address)) {
        Some(node) => format!(
            "{} ({}, not a manager in the file)",
            node.name, node.address
        ),
        None => member.place().to_owned(),
    }
}

/// Data of a cluster that may still be needed.
pub fn leftover_data(node: &Node, what: &str) -> Problem {
    let message = format!(
        "{} has data of a cluster ({what}), but no manager of the file has a finished installation",
        node.name
    );
    problem("rainbond.remains", message).on(node).help(format!(
        "if you deleted a manager from the file, add it again; if Rainbond was installed from {}, write its name as init-node; only if nobody needs the data, run `grctl reset` there and delete /opt/rainbond/.init and /opt/rainbond/data",
        node.name
    ))
}

/// Reports an `init` that did not finish. The operator decides how to continue: Arcus never runs `init` a second time by itself.
pub fn unfinished_init(
    cluster: &Cluster<Config>,
    node: &Node,
    what: &str,
    job: Option<&JobFact>,
    fail_log: &Observed<Output>,
) -> Problem {
    // With an external database the installer's logs may contain its password. It is redacted from the job's output.
    let log = fail_log
        .known()
        .filter(|output| output.status == 0 && cluster.config.database.is_none())
        .map(OutputText::text);
    let tail = job.map(JobText::text);
    let reason = log
        .as_deref()
        .and_then(grctl::reason)
        .or_else(|| tail.as_deref().and_then(grctl::reason));
    let reason = reason
        .or_else(|| tail.as_deref().and_then(grctl::last_line))
        .unwrap_or_else(|| "its logs give no reason".into());
    let message = format!(
        "`grctl init` on {} did not finish ({what} exists, {} does not): {reason}",
        node.name,
        paths::MARK
    );
    let again = init::argv(cluster, node)
        .map_or_else(|_| "grctl init".to_owned(), |argv| shell_line(&argv));
    problem("rainbond.half-init", message).on(node).help(format!(
        "read /opt/rainbond/rainbond-ansible/log/fail.log and /tmp/install on {node} and fix the cause; then either continue: run `{again}` there until it succeeds; or start again: run `/usr/local/bin/grctl reset` and `rm -rf /opt/rainbond/.init /opt/rainbond/data` there; then `arcus apply`",
        node = node.name
    ))
}

/// A command line to paste into a shell.
fn shell_line(argv: &[String]) -> String {
    let word = |word: &String| {
        if word.contains(' ') {
            format!("'{word}'")
        } else {
            word.clone()
        }
    };
    argv.iter().map(word).collect::<Vec<_>>().join(" ")
}
