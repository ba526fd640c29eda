//! Errors as data: a code, a message, the place, and what to do next.

use arcus_cluster::Diagnostic;
use arcus_contract::types::Problem;
use arcus_plan::sequence::Item;
use arcus_plan::vet::Denial;

/// The code for work that cannot be done while a node is away.
pub const NEEDS_NODE: &str = "apply.needs-node";

/// Why an operation of the engine failed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{}", self.summary())]
pub struct Error {
    /// Decides the exit code.
    pub kind: Kind,
    /// Errors, most important first.
    pub troubles: Vec<ErrorDetail>,
    /// Errors in the cluster file, with their lines.
    pub diagnostics: Vec<Diagnostic>,
}

/// Kinds of fault. `docs/reference/exit-codes.md` documents the exit codes and their precedence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A step failed.
    Step,
    /// Changes are pending, or are outside the approved scope.
    Pending,
    /// The cluster file or an argument is invalid, or preflight failed.
    Input,
    /// A node was not reached.
    Unreachable,
    /// Another run holds the lock, or has replaced this run.
    Locked,
    /// Verification or a drill failed.
    Verification,
    /// A plugin needs a permission that it does not have.
    Denied,
    /// The operator interrupted the run.
    Interrupted,
}

/// One error.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ErrorDetail {
    /// Stable error code.
    pub code: String,
    /// What happened, in one sentence.
    pub message: String,
    /// What to do next.
    pub help: Option<String>,
    pub node: Option<String>,
    pub plugin: Option<String>,
    pub step: Option<String>,
    /// The last lines that the node printed.
    pub tail: Option<String>,
}

impl Error {
    /// Names this command where the advice is to apply again.
    #[must_use]
    pub fn continued_by(mut self, command: &str) -> Self {
        for help in self.troubles.iter_mut().filter_map(|it| it.help.as_mut()) {
            *help = help.replace("`arcus apply` again", &format!("`arcus {command}` again"));
        }
        self
    }

    /// A fault with these errors.
    pub fn many(kind: Kind, troubles: Vec<ErrorDetail>) -> Self {
        Self {
            kind,
            troubles,
            diagnostics: vec![],
        }
    }

    /// A fault with one error.
    pub fn one(kind: Kind, trouble: ErrorDetail) -> Self {
        Self::many(kind, vec![trouble])
    }

    /// A fault with one error, from its code and message.
    pub fn new(kind: Kind, code: &str, message: impl Into<String>) -> Self {
        Self::one(
            kind,
            ErrorDetail {
                code: code.into(),
                message: message.into(),
                ..ErrorDetail::default()
            },
        )
    }

    /// A fault for errors in the cluster file.
    pub fn file(diagnostics: Vec<Diagnostic>) -> Self {
        Self {
            kind: Kind::Input,
            troubles: vec![],
            diagnostics,
        }
    }

    /// Sets what to do next.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        if let Some(last) = self.troubles.last_mut() {
            last.help = Some(help.into());
        }
        self
    }

    /// `Ok` if there are no errors.
    pub fn into_result(self) -> Result<(), Self> {
        if self.troubles.is_empty() && self.diagnostics.is_empty() {
            Ok(())
        } else {
            Err(self)
        }
    }

    fn summary(&self) -> String {
        match (self.troubles.first(), self.diagnostics.first()) {
            (Some(trouble), _) => format!("{}: {}", trouble.code, trouble.message),
            (None, Some(diagnostic)) => diagnostic.message.clone(),
            (None, None) => "no details are known".into(),
        }
    }
}

impl ErrorDetail {
    /// Converts a problem that a plugin reported.
    pub fn of(plugin: Option<&str>, problem: Problem) -> Self {
        Self {
            code: problem.code,
            message: problem.message,
            help: problem.help,
            node: problem.node,
            plugin: plugin.map(str::to_owned),
            ..Self::default()
        }
    }

    /// Converts an error of another crate.
    pub fn of_error(error: &dyn miette::Diagnostic) -> Self {
        Self {
            code: arcus_plugin::code_of(error),
            message: error.to_string(),
            help: error.help().map(|help| help.to_string()),
            ..Self::default()
        }
    }

    /// A problem with one step of a plan.
    pub(crate) fn of_step(item: &Item, problem: Problem) -> Self {
        Self {
            step: Some(item.step.id.clone()),
            ..Self::of(Some(&item.plugin), problem)
        }
    }
}

/// Errors of other crates, which the operator can usually correct.
impl<E: miette::Diagnostic> From<E> for Error {
    fn from(error: E) -> Self {
        Self::one(Kind::Input, ErrorDetail::of_error(&error))
    }
}

impl From<Denial> for ErrorDetail {
    fn from(denial: Denial) -> Self {
        Self {
            code: if denial.permission.is_some() {
                "plugin.denied".into()
            } else {
                "plugin.contract-broken".into()
            },
            help: Some(match &denial.permission {
                Some(permission) => {
                    format!(
                        "its manifest does not list the permission {permission}; if a newer version lists it, approve that version: `arcus plugin approve {}`",
                        denial.plugin
                    )
                }
                None => "this is a bug in the plugin: report it to its author".into(),
            }),
            message: denial.reason,
            plugin: Some(denial.plugin),
            step: Some(denial.step).filter(|step| !step.is_empty()),
            ..Self::default()
        }
    }
}
