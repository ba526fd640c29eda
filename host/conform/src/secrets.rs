//! Finds secrets where others can see them: in files, in answers to the plugin, in arguments and in messages.

use arcus_contract::actions::Action;
use arcus_contract::facts::{Answer, Fact, Probe, Request};
use arcus_contract::types::Problem;
use arcus_sdk::fake::{Fixture, World};
use serde_json::Value;

use crate::functions::Said;

/// A shorter value could be any word.
const SHORTEST: usize = 6;

/// The secrets of a fixture: what to call each in a message, and its value.
pub struct Secrets(Vec<(String, String)>);

impl Secrets {
    pub fn of(fixture: &Fixture) -> Self {
        let mut all = Vec::new();
        for (name, value) in fixture.secrets() {
            let value = String::from_utf8_lossy(value).into_owned();
            all.push((format!("the secret `{name}`"), value));
        }
        let config = serde_json::from_str(&fixture.config).unwrap_or_default();
        typed(&config, "", &mut all);
        all.retain(|(_, value)| value.len() >= SHORTEST);
        Self(all)
    }

    fn find(&self, text: &str) -> Option<&str> {
        let found = self.0.iter().find(|(_, value)| text.contains(value));
        found.map(|(name, _)| name.as_str())
    }

    /// Fails for a file with a secret that every user of its machine can read.
    pub fn check_files(&self, world: &World) -> Result<(), String> {
        for (node, machine) in &world.machines {
            for (path, file) in machine.files.iter().filter(|(_, it)| it.mode & 0o004 != 0) {
                let mut above = std::path::Path::new(path).ancestors().skip(1);
                let is_closed = above.any(|it| {
                    let folder = machine.directories.get(&*it.to_string_lossy());
                    folder.is_some_and(|(mode, ..)| mode & 0o001 == 0)
                });
                if let Some(name) = self
                    .find(&String::from_utf8_lossy(&file.content))
                    .filter(|_| !is_closed)
                {
                    return Err(format!(
                        "{path} on {node} has {name}, and the mode {:o}; give it `.mode(0o600)`",
                        file.mode
                    ));
                }
            }
        }
        Ok(())
    }

    /// Fails if a probe has sent a secret to a program, or has brought one back.
    pub fn check_probe(&self, request: &Request, answer: &Answer) -> Result<(), String> {
        let (what, content) = match (&request.probe, answer) {
            (Probe::Query(query), _) if let Some(name) = self.in_arguments(&query.args) => {
                return Err(format!(
                    "the query `{}` has {name} in its arguments",
                    query.id
                ));
            }
            (Probe::Query(query), Ok(Fact::Query(it))) => {
                (&query.id, [&it.stdout[..], &it.stderr].concat())
            }
            (Probe::File(probe), Ok(Fact::File(Some(it)))) => (&probe.path, it.content.clone()),
            _ => return Ok(()),
        };
        match self.find(&String::from_utf8_lossy(&content)) {
            Some(name) => Err(format!(
                "it reads {name} back, from `{what}`; compare a file with `probe::file_is`"
            )),
            None => Ok(()),
        }
    }

    fn in_arguments<'a>(&'a self, words: &'a [String]) -> Option<&'a str> {
        // Arcus replaces the name of a secret only in files and in standard input.
        let named = |word: &'a String| word.contains("<secret:").then_some(word.as_str());
        words
            .iter()
            .find_map(|it| self.find(it).or_else(|| named(it)))
    }

    /// Fails for a secret in the arguments of a step, or in a text that people read.
    pub fn check_answer(&self, said: &Said) -> Result<(), String> {
        for step in &said.steps {
            for action in step.undo.iter().chain([&step.action]) {
                if let Action::Command(command) | Action::Job(command) = action
                    && let Some(name) = self.in_arguments(&command.argv)
                {
                    return Err(format!(
                        "the step {} has {name} in its arguments, which every user of a machine sees; use `stdin`",
                        step.id
                    ));
                }
            }
            let expect = step.goal.as_ref().map(|it| it.expect.as_str());
            self.check_text(
                "a step",
                &[&step.id, &step.title, expect.unwrap_or_default()],
            )?;
        }
        for check in &said.checks {
            self.check_text(
                &format!("the check `{}`", check.id),
                &[&format!("{check:?}")],
            )?;
        }
        said.problems
            .iter()
            .try_for_each(|it| self.check_problem(it))
    }

    pub fn check_problem(&self, problem: &Problem) -> Result<(), String> {
        let help = problem.help.as_deref().unwrap_or_default();
        self.check_text(
            &format!("the problem `{}`", problem.code),
            &[&problem.message, help],
        )
    }

    fn check_text(&self, owner: &str, texts: &[&str]) -> Result<(), String> {
        match texts.iter().find_map(|it| self.find(it)) {
            Some(name) => Err(format!("the text of {owner} has {name}")),
            None => Ok(()),
        }
    }
}

/// Adds the settings that are secrets by their name, and that the operator types into the cluster file.
fn typed(value: &Value, pointer: &str, all: &mut Vec<(String, String)>) {
    match value {
        Value::String(text)
            if arcus_cluster::is_password(pointer) && !text.starts_with("<secret:") =>
        {
            all.push((format!("the setting {pointer}"), text.clone()));
        }
        Value::Array(items) => items.iter().for_each(|it| typed(it, pointer, all)),
        Value::Object(keys) => keys
            .iter()
            .for_each(|(key, it)| typed(it, &format!("{pointer}/{key}"), all)),
        _ => {}
    }
}
