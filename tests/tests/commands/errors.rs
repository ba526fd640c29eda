//! Errors at run time on real nodes. Each has its own code, names the node, has the documented exit status, and changes
//! nothing.

mod conflicts;
mod connection;
mod files;
mod others;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{NodeSpec, Options, World};
use arcus_tests::{Allowed, Checkout, Picture, Scenes, errors, unexplained};
use serde_json::Value;

/// Longest time for a command.
const LIMIT: Duration = Duration::from_secs(90);

/// Files that every login changes.
const LOGINS: [Allowed; 7] = [
    Allowed {
        what: "file /var/log/wtmp",
        why: "logins",
    },
    Allowed {
        what: "file /var/log/btmp",
        why: "failed logins",
    },
    Allowed {
        what: "file /var/log/lastlog",
        why: "last logins",
    },
    Allowed {
        what: "file /var/lib/sudo",
        why: "sudo showed its first warning to a user",
    },
    Allowed {
        what: "file /var/lib/sudo/lectured",
        why: "sudo showed its first warning to a user",
    },
    Allowed {
        what: "file /var/lib/sudo/lectured/*",
        why: "sudo showed its first warning to a user",
    },
    Allowed {
        what: "file /home/*/.sudo_as_admin_successful",
        why: "Debian's sudo records a user's first use",
    },
];

#[test]
#[ignore = "needs root and time: cargo xtask test --long errors"]
fn errors_name_their_node_and_change_nothing() {
    let world = arcus_tests::bare(&nodes(), |options| Options {
        root_disk: "2g".into(),
        data_disk: "1g".into(),
        ..options
    })
    .expect("a lab");
    let mut scenes = Scenes::default();
    connection::play(&world, &mut scenes);
    conflicts::play(&world, &mut scenes);
    others::play(&world, &mut scenes);
    scenes.end();
}

/// Four nodes of the cluster, and another machine.
fn nodes() -> Vec<NodeSpec> {
    let node = |name: &str, last: u8, roles: &[&str]| {
        roles.iter().fold(
            NodeSpec::new(name, [10, 97, 0, last].into()),
            |node, role| node.role(role),
        )
    };
    vec![
        node("one", 11, &["manage", "gateway"]),
        node("two", 12, &["compute", "gateway"]),
        node("three", 13, &["compute", "storage"]),
        node("four", 14, &["storage"]),
        node("five", 15, &[]),
    ]
}

/// No run started, and no node changed.
fn nothing_changed(
    world: &World,
    checkout: &Checkout<'_>,
    before: &Picture,
    allowed: &[Allowed],
) -> Result<()> {
    ensure!(runs(checkout) == 0, "a run started");
    no_node_changed(world, before, allowed)
}

/// No node changed.
fn no_node_changed(world: &World, before: &Picture, allowed: &[Allowed]) -> Result<()> {
    let allowed = [&LOGINS, allowed].concat();
    let found: Vec<String> = unexplained(
        before.differences(&Picture::of_files(world)?),
        &[],
        &allowed,
    )
    .iter()
    .map(ToString::to_string)
    .collect();
    ensure!(
        found.is_empty(),
        "nodes were changed:\n{}",
        found.join("\n")
    );
    Ok(())
}

/// Number of runs with a journal in this checkout.
fn runs(checkout: &Checkout<'_>) -> usize {
    std::fs::read_dir(checkout.folder().join(".arcus/runs")).map_or(0, Iterator::count)
}

/// One error must have this code, these words in its message, the node and a help text.
fn has_error(printed: &Value, code: &str, node: Option<&str>, words: &[&str]) -> Result<()> {
    let errors = errors(printed);
    let is = |error: &&&Value| {
        let text = error["message"].as_str().unwrap_or_default();
        let named = node.is_none_or(|node| {
            error["node"] == node
                || text
                    .split(|c: char| !c.is_alphanumeric())
                    .any(|word| word == node)
        });
        error["code"] == code
            && named
            && words
                .iter()
                .all(|word| text.to_lowercase().contains(&word.to_lowercase()))
    };
    let found = errors.iter().find(is).with_context(|| {
        format!(
            "no error {code} on {node:?} with {words:?}: {:#}",
            printed["error"]
        )
    })?;
    ensure!(
        found["help"].as_str().is_some_and(|help| !help.is_empty()),
        "{code} has no help: {found}"
    );
    Ok(())
}

fn word(path: &Path) -> String {
    path.display().to_string()
}
