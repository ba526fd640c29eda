//! Tells whether a line of the shell can succeed although one of its commands fails.

const SHELLS: [&str; 6] = ["sh", "bash", "ash", "dash", "su", "runuser"];

pub fn has_open_pipe(line: &str) -> bool {
    line.replace("||", "").contains('|') && !line.contains("pipefail")
}

/// Whether the options `-e` and `pipefail` of its shell miss a failure.
pub fn escapes_options(line: &str) -> bool {
    let (outside, quoted) = split(&line.replace("\\\n", " "));
    // `-e` ignores all commands of such a chain but the last one.
    let has_early_chain = commands(&outside)
        .iter()
        .rev()
        .skip(1)
        .any(|it| it.contains("&&"));
    let has_lost_status =
        outside.contains(" in $(") || outside.split_whitespace().any(|it| it == "&");
    has_early_chain || has_lost_status || escapes_in_arguments(&outside, &quoted)
}

/// The same for the arguments of a command, which can be lines for another shell.
pub fn escapes_in_arguments(command: &str, arguments: &[String]) -> bool {
    let words = || {
        command
            .split_whitespace()
            .map(|it| it.rsplit('/').next().unwrap_or(it))
    };
    let mut options = words()
        .skip_while(|it| !SHELLS.contains(it))
        .skip(1)
        .take_while(|it| it.starts_with('-'));
    let has_lax_shell =
        words().any(|it| SHELLS.contains(&it)) && !options.any(|it| it.starts_with("-e"));
    arguments.iter().any(|it| {
        (has_open_pipe(it) && !command.contains("pipefail"))
            || (has_lax_shell && commands(it).len() > 1 && !it.contains("set -e"))
    })
}

fn commands(line: &str) -> Vec<String> {
    let joined = line.replace("&&\n", "&&").replace("|\n", "|");
    let all = joined.split([';', '\n']).filter(|it| !it.trim().is_empty());
    all.map(String::from).collect()
}

/// The text outside quotes, and each quoted part.
fn split(line: &str) -> (String, Vec<String>) {
    let (mut outside, mut quoted, mut open) = (String::new(), Vec::<String>::new(), None);
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match (open, character, quoted.last_mut()) {
            (None | Some('"'), '\\', _) => _ = characters.next(),
            (None, '"' | '\'', _) => {
                open = Some(character);
                quoted.push(String::new());
            }
            (Some(quote), ..) if quote == character => open = None,
            (Some(_), _, Some(part)) => part.push(character),
            _ => outside.push(character),
        }
    }
    (outside, quoted)
}

#[cfg(test)]
mod tests {
    use super::escapes_options;

    #[test]
    fn an_inner_shell_or_an_early_chain_can_hide_a_failure() {
        for line in [
            "su postgres -c 'dump | filter'",
            "/bin/sh -c \"dump a\ndump b\"",
            "cd a && dump\ndump b",
            "dump a & wait",
            "for one in $(list); do dump $one; done",
            "client -e x; bash -lc 'a; b'",
        ] {
            assert!(escapes_options(line), "{line}");
        }
        for line in [
            "PWD=\"$A\" dump a | filter\ndump b\n",
            "cd a &&\n dump \\\n --all",
            "client -c 'FLUSH; SELECT 1' || exit",
            "bash -o pipefail -c 'dump | filter'",
            "su postgres -c 'set -e; dump a; dump b'",
        ] {
            assert!(!escapes_options(line), "{line}");
        }
    }
}
