//! A row of a table: a setting, its values before and after, and the expected outcome.

use arcus_sdk::fake::{Fixture, World};
use serde_json::Value;

/// What `arcus apply` does after the edit.
#[derive(Debug, Clone, Copy)]
pub enum Outcome {
    /// Steps run without a risk. The new value arrives, the old one goes, and the next plan is empty.
    Applied,
    /// As [`Outcome::Applied`], but the first plan names exactly these risks, such as `outage` or `data-loss:k1 quorum`.
    Consent(&'static str),
    /// There is no plan, but a problem with this code, a place and a next step.
    Refused(&'static str),
    /// Only the node can find the mistake. This step fails, and nothing in [`crate::Table::view`] changes.
    Stops(&'static str),
    /// No step runs, and the plan has a new warning with this code.
    Warned(&'static str),
    /// No step runs. The text says why nothing on the nodes must change.
    Unchanged(&'static str),
}

/// Edits of one setting that have the same outcome.
pub struct Row {
    pub(crate) setting: &'static str,
    /// Before and after. `null`: the cluster file lacks the setting.
    pub(crate) edits: Vec<(Value, Value)>,
    pub(crate) outcome: Outcome,
    pub(crate) with: Vec<(&'static str, Value)>,
    pub(crate) and: Vec<(&'static str, Value)>,
    pub(crate) also: Option<fn(&mut Fixture, &Value)>,
    pub(crate) running: Option<fn(&mut World)>,
    pub(crate) seen_as: Vec<(&'static str, &'static str)>,
    pub(crate) keeps_old: bool,
}

/// The setting gets another value.
///
/// `setting` is a JSON pointer into the plugin's settings, or `secret:NAME`. Any other text only names the row, and
/// [`Row::also`] makes the change.
pub fn change(
    setting: &'static str,
    before: impl Into<Value>,
    after: impl Into<Value>,
    outcome: Outcome,
) -> Row {
    Row {
        setting,
        edits: vec![(before.into(), after.into())],
        outcome,
        with: Vec::new(),
        and: Vec::new(),
        also: None,
        running: None,
        seen_as: Vec::new(),
        keeps_old: false,
    }
}

/// The cluster was installed without the setting.
pub fn add(setting: &'static str, value: impl Into<Value>, outcome: Outcome) -> Row {
    change(setting, Value::Null, value, outcome)
}

/// The cluster was installed with the setting.
pub fn delete(setting: &'static str, value: impl Into<Value>, outcome: Outcome) -> Row {
    change(setting, value, Value::Null, outcome)
}

/// Three edits: adds `one`, changes it to `other`, and deletes `one`.
pub fn each(
    setting: &'static str,
    one: impl Into<Value>,
    other: impl Into<Value>,
    outcome: Outcome,
) -> Row {
    let one = one.into();
    let mut row = change(setting, one.clone(), other, outcome);
    (row.edits).extend([(Value::Null, one.clone()), (one, Value::Null)]);
    row
}

impl Row {
    /// Another setting or secret, before and after the edit.
    pub fn with(mut self, setting: &'static str, value: impl Into<Value>) -> Self {
        self.with.push((setting, value.into()));
        self
    }

    /// Another setting or secret that changes in the same apply.
    pub fn and(mut self, setting: &'static str, value: impl Into<Value>) -> Self {
        self.and.push((setting, value.into()));
        self
    }

    /// What follows from a value outside the plugin's settings, such as an artifact or the offer of another plugin. It
    /// gets the bare machines with the old value, and then the running ones with the new value.
    pub fn also(mut self, follow: fn(&mut Fixture, &Value)) -> Self {
        self.also = Some(follow);
        self
    }

    /// What happens between the installation and the edit, such as a new application.
    pub fn running(mut self, prepare: fn(&mut World)) -> Self {
        self.running = Some(prepare);
        self
    }

    /// The nodes have this part of a value as another text, for example in Base64. Empty: they never have it.
    /// `true`, `false` and `null` count only if they get a text here.
    pub fn seen_as(mut self, word: &'static str, text: &'static str) -> Self {
        self.seen_as.push((word, text));
        self
    }

    /// The old value stays beside the new one, such as an address in a certificate.
    pub fn keeps_old(mut self) -> Self {
        self.keeps_old = true;
        self
    }
}
