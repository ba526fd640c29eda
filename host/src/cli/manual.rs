//! Tests that each `arcus` command in the manual parses.

#[path = "../../tests/common/manual.rs"]
mod pages;

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// The `arcus` commands in lines of shell, without their pipes and redirections.
fn commands(script: &str) -> Vec<Vec<String>> {
    let mut found = Vec::new();
    let script = script.replace("\\\n", " ");
    for line in script.lines().filter(|line| line.contains("arcus ")) {
        // A quote can continue in the next line.
        let words = shlex::split(line)
            .unwrap_or_else(|| line.split_whitespace().map(str::to_owned).collect());
        let is_operator = |word: &String| {
            word == "$"
                || word
                    .trim_start_matches('2')
                    .starts_with(['|', '&', '>', '<'])
        };
        for part in words.split(is_operator) {
            let command = Vec::from_iter(part.iter().skip_while(|it| it.contains('=')).cloned());
            if command.first().is_some_and(|program| program == "arcus") {
                found.push(command);
            }
        }
    }
    found
}

/// What is wrong with a command. A sentence may leave out arguments, or have placeholders in capitals.
fn mistake(parser: &mut clap::Command, words: &[String], in_sentence: bool) -> Option<String> {
    let error = parser.try_get_matches_from_mut(words).err()?;
    let value = error
        .get(ContextKind::InvalidValue)
        .or(error.get(ContextKind::InvalidSubcommand));
    let is_placeholder = matches!(value, Some(ContextValue::String(word)) if word.chars().all(|it| it.is_ascii_uppercase()));
    let is_fine = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => true,
        ErrorKind::MissingRequiredArgument
        | ErrorKind::MissingSubcommand
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => in_sentence,
        _ => in_sentence && is_placeholder,
    };
    (!is_fine).then(|| error.to_string())
}

#[test]
fn each_command_in_the_manual_parses() {
    let mut parser = super::args::command();
    let (mut parsed, mut mistakes) = (0, Vec::new());
    for code in pages::code() {
        if !matches!(code.language.as_deref(), None | Some("sh" | "console")) {
            continue;
        }
        for words in commands(&code.text) {
            parsed += 1;
            if let Some(mistake) = mistake(&mut parser, &words, code.language.is_none()) {
                mistakes.push(format!("{}: {}\n{mistake}", code.page, words.join(" ")));
            }
        }
    }
    assert!(parsed > 100, "found only {parsed} commands");
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}

#[test]
fn wrong_commands_are_found() {
    let mut parser = super::args::command();
    for (script, in_sentence, is_wrong) in [
        ("arcus schema 2>log > file # comment", false, false),
        ("cd x && A=b arcus plan \\\n --nonsense", false, true),
        ("arcus nonsense", true, true),
        ("arcus init --network nonsense", true, true),
        ("arcus init --network NAME", true, false),
        ("arcus restore --claim", true, false),
        ("arcus restore --claim", false, true),
    ] {
        let found = mistake(&mut parser, &commands(script)[0], in_sentence);
        assert_eq!(found.is_some(), is_wrong, "{script}: {found:?}");
    }
}
