//! Commands and arguments of release 1, as hidden aliases.

use std::ffi::OsString;
use std::path::Path;

use arcus_cluster::Cluster;
use arcus_engine::Bindings;
use arcus_engine::compat::{FORMER_RAINBOND_5, RAINBOND_5};

use super::hint;
use crate::cli::Context;
use crate::cli::args::{Apply, Command, Migrate, Node, Plugin};
use crate::cli::console::Console;

/// Adds the former names of commands. Help and completions do not show them.
pub fn with_aliases(command: clap::Command) -> clap::Command {
    command
        .mut_subcommand("repair", |repair| repair.alias("mend"))
        .mut_subcommand("plugin", |plugin| {
            plugin.mut_subcommand("pack", |pack| pack.alias("bundle"))
        })
}

/// Replaces former arguments, with a hint for each. `typed`: the command line, because clap does not report aliases.
pub fn rename(context: &Context, command: &mut Command, typed: &[OsString]) {
    let console = &context.console;
    let has = |word: &str| typed.iter().any(|typed| typed == word);
    match command {
        Command::Repair(flags) => {
            if !has("repair") {
                hint(console, "`arcus mend` is now `arcus repair`");
            }
            risks(console, &mut flags.accept);
        }
        Command::Apply(Apply { flags, .. })
        | Command::Node(Node::Remove { flags, .. })
        | Command::Migrate(
            Migrate::Start(flags) | Migrate::Rollback(flags) | Migrate::Confirm(flags),
        ) => risks(console, &mut flags.accept),
        Command::Drill(drill) => {
            for word in drill.what.iter_mut().filter(|word| *word == "back") {
                hint(console, "`arcus drill back` is now `arcus drill restore`");
                *word = "restore".into();
            }
            risks(console, &mut drill.accept);
        }
        Command::Plugin(Plugin::Pack { sources, .. }) => {
            if !has("pack") {
                hint(console, "`arcus plugin bundle` is now `arcus plugin pack`");
            } else if sources.is_empty() && !context.global.file.exists() && has_component() {
                hint(console, "name the folder: `arcus plugin pack .`");
                sources.push(".".into());
            }
        }
        _ => {}
    }
}

fn risks(console: &Console, accept: &mut Vec<String>) {
    for word in accept.iter_mut().filter(|word| *word == "blackout") {
        hint(console, "`--accept blackout` is now `--accept outage`");
        *word = "outage".into();
    }
    for word in accept.extract_if(.., |word| word.starts_with("live:")) {
        let text = format!("remove `--accept {word}`: live steps no longer exist");
        hint(console, &text);
    }
}

/// Whether the current folder has a component.
fn has_component() -> bool {
    let entries = Path::new(".").read_dir().into_iter().flatten().flatten();
    entries
        .map(|entry| entry.path())
        .any(|path| path.extension().is_some_and(|end| end == "wasm"))
}

/// Today's value of `--vantage`.
pub fn vantage(console: &Console, cluster: &Cluster, given: &str) -> String {
    if given == "controller" && cluster.node(given).is_none() {
        hint(console, "`--vantage controller` is now `--vantage local`");
        return "local".into();
    }
    given.to_owned()
}

/// Gives Rainbond 5 the secrets that are bound to its former name.
pub fn rename_secrets(console: &Console, cluster: &Cluster, bindings: &mut Bindings) {
    if cluster.uses().all(|used| used.plugin != RAINBOND_5) {
        return;
    }
    for (former, value) in bindings.secrets.clone() {
        if let Some((FORMER_RAINBOND_5, name)) = former.split_once('/') {
            let today = format!("{RAINBOND_5}/{name}");
            hint(console, &format!("the secret `{former}` is now `{today}`"));
            bindings.secrets.entry(today).or_insert(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::Format;
    use crate::cli::console::Terminal;

    fn cluster(node: &str, version: &str) -> Cluster {
        let text = format!(
            "cluster: {{ name: demo, id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01 }}\n\
             nodes: [{{ name: {node}, address: 10.0.0.1, roles: [manage] }}]\n\
             platform: {{ use: rainbond, rainbond: {{ version: \"{version}\" }} }}\n"
        );
        let file = arcus_cluster::File::parse("cluster.yaml", &text).unwrap();
        file.cluster().unwrap()
    }

    fn console() -> Console {
        Console::new(Format::Text, true, Terminal::none())
    }

    #[test]
    fn a_node_with_the_former_name_of_this_machine_stays_a_node() {
        let with = |node| vantage(&console(), &cluster(node, "5.1"), "controller");
        assert_eq!(with("manage01"), "local");
        assert_eq!(with("controller"), "controller");
    }

    #[test]
    fn secrets_of_rainbond_6_are_not_renamed() {
        for (version, is_renamed) in [("5.1", true), ("6", false)] {
            let mut bindings = Bindings::default();
            let name = "platform-rainbond/exdb".to_owned();
            bindings.secrets.insert(name, "secret".into());
            rename_secrets(&console(), &cluster("one", version), &mut bindings);
            let today = bindings.secrets.contains_key("platform-rainbond-5/exdb");
            assert_eq!(today, is_renamed, "{version}");
        }
    }

    #[test]
    fn other_risks_stay() {
        let mut accept = ["quorum", "live:storage-x", "blackout", "data-loss:blackout"]
            .map(str::to_owned)
            .to_vec();
        risks(&console(), &mut accept);
        assert_eq!(accept, ["quorum", "outage", "data-loss:blackout"]);
    }
}
