//! Values that a shell completes: nodes of the cluster file, drills, risks and earlier runs.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use arcus_engine::{Journal, existing_state_folder};
use clap_complete::engine::CompletionCandidate;

use crate::cli::folder::Folder;
use crate::cli::untrusted::is_plain;

pub fn nodes(typed: &OsStr) -> Vec<CompletionCandidate> {
    let cluster = folder().and_then(|folder| folder.cluster().ok());
    let nodes = cluster.into_iter().flat_map(|cluster| cluster.nodes);
    matching(typed, nodes.map(|member| member.node.name))
}

/// Ids of earlier runs, the latest first.
pub fn runs(typed: &OsStr) -> Vec<CompletionCandidate> {
    let runs = folder().and_then(|folder| {
        let state = existing_state_folder(&folder.dir)?;
        Journal::runs(&state).ok()
    });
    matching(typed, runs.unwrap_or_default().into_iter().rev())
}

/// Groups of drills. Only the plugins know the full names.
pub fn drills(typed: &OsStr) -> Vec<CompletionCandidate> {
    words(
        typed,
        &[
            "all",
            "vip",
            "gateway",
            "storage",
            "control-plane",
            "app",
            "manager",
            "restore",
        ],
    )
}

pub fn risks(typed: &OsStr) -> Vec<CompletionCandidate> {
    words(
        typed,
        &[
            "outage",
            "quorum",
            "data-loss:",
            "replace:",
            "adopt:",
            "abandon:",
            "defaults",
        ],
    )
}

pub fn outage(typed: &OsStr) -> Vec<CompletionCandidate> {
    words(typed, &["outage"])
}

pub fn commands(typed: &OsStr) -> Vec<CompletionCandidate> {
    let all = super::args::command();
    let names = all
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
        .map(|command| command.get_name().to_owned());
    matching(typed, names.chain(["options".to_owned()]))
}

fn words(typed: &OsStr, all: &[&str]) -> Vec<CompletionCandidate> {
    matching(typed, all.iter().map(|word| (*word).to_owned()))
}

fn matching(typed: &OsStr, all: impl Iterator<Item = String>) -> Vec<CompletionCandidate> {
    let typed = typed.to_string_lossy();
    all.filter(|value| value.starts_with(&*typed) && value.chars().all(is_plain))
        .map(CompletionCandidate::new)
        .collect()
}

/// The folder of the cluster file that the command being typed names.
fn folder() -> Option<Folder> {
    Folder::open(&file(std::env::args_os())).ok()
}

fn file(typed: impl Iterator<Item = OsString>) -> PathBuf {
    let mut words = typed.skip_while(|word| word != "--").skip(1);
    while let Some(word) = words.next() {
        if word == "-f" || word == "--file" {
            return words.next().unwrap_or_default().into();
        }
        let text = word.to_string_lossy();
        if let Some(file) = text.strip_prefix("--file=").or(text.strip_prefix("-f")) {
            return file.into();
        }
    }
    "cluster.yaml".into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn completion_reads_the_cluster_file_of_the_typed_command() {
        let file = |typed: &str| file(typed.split(' ').map(OsString::from));
        assert_eq!(file("arcus -- arcus plan "), PathBuf::from("cluster.yaml"));
        for typed in ["-f x.yaml", "-fx.yaml", "--file x.yaml", "--file=x.yaml"] {
            let typed = format!("arcus -- arcus {typed} plan ");
            assert_eq!(file(&typed), PathBuf::from("x.yaml"), "{typed}");
        }
    }
}
