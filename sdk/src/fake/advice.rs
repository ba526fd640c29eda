//! Damages the fake cluster, and follows the advice of the check that notices it.

use super::{Lab, World};
use crate::Plugin;
use arcus_contract::checks::{Check, Outcome};

/// Words that stand for a value. Advice that an operator can paste has none of them.
const PLACEHOLDERS: [&str; 6] = ["NODE", "VOLUME", "NAMESPACE", "POD", "HOST", "BRICK"];

/// What a check advises after some damage. [`Advice::follow`] tries it.
#[must_use = "advice that nobody follows is not tested: call `.follow()`"]
pub struct Advice<'a, P> {
    lab: &'a mut Lab<P>,
    before: Vec<Check>,
    text: String,
    /// The words from the last manual step to the next semicolon.
    rest: String,
    has_acted: bool,
}

impl<P: Plugin> Lab<P> {
    /// Damages the cluster, and expects that `verify` reports it in this check: `ID@NODE`, or `ID` for the whole cluster.
    /// Its detail must contain `says`.
    ///
    /// ```text
    /// lab.advice("service@web1", "does not run", stop).follow();
    /// lab.advice("space", "is full", fill).by_hand("delete files", delete).follow();
    /// ```
    #[track_caller]
    pub fn advice(
        &mut self,
        name: &str,
        says: &str,
        damage: impl FnOnce(&mut World),
    ) -> Advice<'_, P> {
        let before = Vec::from_iter(self.bad_checks().into_iter().map(|it| it.1));
        damage(&mut self.world());
        let all = self.bad_checks();
        let is_it = |(own, check): &&(String, Check)| {
            own == name && check.detail.contains(says) && !before.contains(check)
        };
        let Some((_, check)) = all.iter().find(is_it) else {
            panic!("`{name}` does not say `{says}`: {all:#?}");
        };
        let title = &self.fixture().manifest.checks[&check.id];
        let Some(text) = title.advice(check.remedy.as_deref(), check.node.as_deref()) else {
            panic!("`{name}` has no remedy");
        };
        let mut words = text.split(|it: char| !it.is_alphanumeric());
        assert!(
            !words.any(|it| PLACEHOLDERS.contains(&it)),
            "the advice of `{name}` lacks a real value: {text}"
        );
        Advice {
            rest: clause(&text).into(),
            lab: self,
            before,
            text,
            has_acted: false,
        }
    }
}

fn clause(text: &str) -> &str {
    text.split("; ").next().unwrap_or_default()
}

impl<P: Plugin> Advice<'_, P> {
    /// Does what the operator does for these words of the advice, such as editing the settings.
    #[track_caller]
    pub fn by_hand(mut self, words: &str, step: impl FnOnce(&mut Lab<P>)) -> Self {
        let Some(start) = self.text.find(words) else {
            panic!("the advice lacks `{words}`: {}", self.text);
        };
        self.rest = clause(&self.text[start..].replace("; then ", ", then ")).into();
        self.has_acted = true;
        step(self.lab);
        self
    }

    /// Runs each `arcus apply` and `arcus repair` that the advice names up to its first semicolon, or after the last
    /// manual step. Then the checks must be as good as before the damage.
    #[track_caller]
    pub fn follow(mut self) {
        let text = &self.text;
        // Manual words can begin inside a command, so each part between two backticks counts.
        for command in self.rest.split('`') {
            match Vec::from_iter(command.split(' '))[..] {
                ["arcus", "apply", ..] => self.lab.planning(),
                ["arcus", "repair", ..] => self.lab.repairing(),
                _ => continue,
            }
            if let Err(trouble) = self.lab.converge() {
                panic!("`{command}` fails: {trouble}\nthe advice: {text}");
            }
            self.has_acted = true;
        }
        self.lab.planning();
        assert!(self.has_acted, "the advice needs a manual step: {text}");
        let was_bad = |it: &Check| {
            let is_same = |old: &Check| (&old.id, &old.node) == (&it.id, &it.node);
            let mut old = self.before.iter().filter(|old| is_same(old));
            old.any(|old| old.outcome == it.outcome || it.outcome == Outcome::Warned)
        };
        let mut left = self.lab.bad_checks();
        left.retain(|(_, it)| !was_bad(it));
        assert!(left.is_empty(), "this does not help: {text}\n{left:#?}");
    }
}
