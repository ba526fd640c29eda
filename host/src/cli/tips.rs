//! Advice for the words of other programs, for which a similar spelling would be the wrong command.

use clap::error::{ContextKind, ContextValue};

const TIPS: [(&[&str], &str); 6] = [
    (
        &["destroy", "delete", "down", "uninstall"],
        "`arcus reset` removes the cluster from its machines",
    ),
    (
        &["upgrade", "update"],
        "change `version` in the cluster file, and run `arcus apply`; `arcus node reboot --update` updates the systems",
    ),
    (
        &["up", "create", "deploy", "install"],
        "`arcus apply` builds the cluster of the file that `arcus init` writes",
    ),
    (
        &["add", "join", "scale"],
        "add the node to the cluster file, then run `arcus trust` and `arcus apply`",
    ),
    (&["version"], "`arcus --version` prints it"),
    (&["--config"], "`-f FILE` selects the cluster file"),
];

pub fn improve(mut error: clap::Error) -> clap::Error {
    let typed = (error.get(ContextKind::InvalidSubcommand)).or(error.get(ContextKind::InvalidArg));
    let typed = typed.map(ToString::to_string).unwrap_or_default();
    if let Some((_, tip)) = TIPS.iter().find(|it| it.0.contains(&typed.as_str())) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![(*tip).into()]),
        );
    }
    error
}
