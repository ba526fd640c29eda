//! Errors of registries and bundles.

/// An error, with help for the operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct RegistryError {
    /// Stable, e.g. `registry.wrong-digest`.
    pub code: &'static str,
    /// What happened, in one sentence. Can contain untrusted text from the registry.
    pub message: String,
    /// What the operator can do.
    pub help: String,
    /// A possible attack, not a mistake of the operator.
    pub denied: bool,
}

impl RegistryError {
    pub(crate) fn new(
        code: &'static str,
        message: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        Self {
            code,
            message: message.into(),
            help: help.into(),
            denied: false,
        }
    }

    pub(crate) fn denied(
        code: &'static str,
        message: impl Into<String>,
        help: impl Into<String>,
    ) -> Self {
        Self {
            denied: true,
            ..Self::new(code, message, help)
        }
    }
}
