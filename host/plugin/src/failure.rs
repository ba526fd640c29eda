//! Errors of plugin calls.

use std::fmt::Display;
use std::time::Duration;

use arcus_contract::types::Problem;
use miette::Diagnostic;
use wasmtime::{Trap, WasmBacktrace};

use crate::export::Export;

/// Distinguishes a plugin that reports problems from one that is broken.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Problems reported by the plugin, for example mistakes in its settings. At least one.
    #[error("{}", problems(.0))]
    Problems(Vec<Problem>),
    /// The sandbox ended the call, or the plugin broke the contract.
    #[error(transparent)]
    Call(#[from] Box<CallError>),
}

fn problems(problems: &[Problem]) -> String {
    problems
        .iter()
        .map(|problem| format!("{}: {}", problem.code, problem.message))
        .collect::<Vec<_>>()
        .join("; ")
}

/// The plugin did not complete a call. The cluster was not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("plugin `{plugin}` failed in `{export}`: {message}")]
pub struct CallError {
    pub plugin: String,
    /// The function that was called.
    pub export: Export,
    pub kind: Kind,
    /// One sentence. Can contain untrusted text of the plugin.
    pub message: String,
    /// The panic message, if it panicked. Untrusted.
    pub panic: Option<String>,
    /// Function names, innermost first. Untrusted.
    pub backtrace: Vec<String>,
}

/// The stable code of an error.
pub fn code_of(error: &dyn Diagnostic) -> String {
    error
        .code()
        .map(|code| code.to_string())
        .unwrap_or_default()
}

/// How a call failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Kind {
    /// It panicked or trapped.
    Trap,
    /// Its stack overflowed.
    Stack,
    /// It exceeded its processor time or its timeout.
    Hang,
    /// It exceeded its limit of memory or tables.
    Memory,
    /// It sent too many probes.
    Asks,
    /// Its result is too large or breaks the contract.
    Output,
    /// It does not export this function.
    Missing,
    /// The host could not run it.
    Host,
}

/// Why the sandbox ended a call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Stop {
    #[error("it exceeded its limit of {} of processor time", seconds(.0))]
    Cpu(Duration),
    #[error("it timed out after {}", seconds(.0))]
    Wall(Duration),
    #[error("it needs {wanted} bytes of memory, but the limit is {limit}")]
    Memory { wanted: usize, limit: usize },
    #[error("it needs tables of {wanted} elements, but the limit is {limit}")]
    Tables { wanted: usize, limit: usize },
    #[error("it called `observe.ask` more than {0} times in one call")]
    Asks(usize),
    #[error("it sent more than {0} probes in one call")]
    Requests(usize),
}

fn seconds(time: &Duration) -> String {
    format!("{} s", time.as_secs_f64())
}

impl Stop {
    fn kind(&self) -> Kind {
        match self {
            Self::Cpu(_) | Self::Wall(_) => Kind::Hang,
            Self::Memory { .. } | Self::Tables { .. } => Kind::Memory,
            Self::Asks(_) | Self::Requests(_) => Kind::Asks,
        }
    }
}

impl Diagnostic for CallError {
    fn code<'a>(&'a self) -> Option<Box<dyn Display + 'a>> {
        Some(Box::new(match self.kind {
            Kind::Trap => "plugin.trap",
            Kind::Stack => "plugin.stack",
            Kind::Hang => "plugin.hang",
            Kind::Memory => "plugin.memory",
            Kind::Asks => "plugin.asks",
            Kind::Output => "plugin.output",
            Kind::Missing => "plugin.missing",
            Kind::Host => "plugin.host",
        }))
    }

    fn help<'a>(&'a self) -> Option<Box<dyn Display + 'a>> {
        Some(Box::new(match self.kind {
            Kind::Missing => "use a plugin of the right concern",
            Kind::Host => {
                "free memory or address space on this machine, then run the same command again"
            }
            _ => {
                "this is a bug in the plugin: report it to its author with this text; the call changed nothing"
            }
        }))
    }
}

impl CallError {
    /// Converts an error of wasmtime.
    pub(crate) fn from_wasmtime(
        plugin: &str,
        export: Export,
        error: &wasmtime::Error,
        panic: Option<String>,
    ) -> Self {
        let (kind, message) = if let Some(stop) = error.downcast_ref::<Stop>() {
            (stop.kind(), stop.to_string())
        } else if let Some(trap) = error.downcast_ref::<Trap>() {
            match trap {
                Trap::StackOverflow => (
                    Kind::Stack,
                    "its stack overflowed: it recursed too deep".to_owned(),
                ),
                // The stack of a Rust plugin is at the start of its memory, so a deep recursion leaves the memory
                // first.
                Trap::MemoryOutOfBounds => (
                    Kind::Stack,
                    "it accessed memory out of bounds: it recursed too deep, or used an invalid address".to_owned(),
                ),
                Trap::HostcallFuelExhausted => (Kind::Output, "its result is too large".to_owned()),
                _ => match &panic {
                    Some(text) => (Kind::Trap, text.clone()),
                    None => (Kind::Trap, format!("it trapped: {trap}")),
                },
            }
        } else if let Some(function) = missing_wasi_function(error) {
            (
                Kind::Trap,
                panic.clone().unwrap_or_else(|| {
                    format!(
                        "it called `{function}`, but plugins have no access to the operating system"
                    )
                }),
            )
        } else {
            (
                Kind::Output,
                format!("its result breaks the contract: {}", error.root_cause()),
            )
        };
        let backtrace = error
            .downcast_ref::<WasmBacktrace>()
            .map(frames)
            .unwrap_or_default();
        Self {
            plugin: plugin.to_owned(),
            export,
            kind,
            message,
            panic,
            backtrace,
        }
    }
}

/// The WASI function that was called, from wasmtime's message for a missing import. A test checks this text.
fn missing_wasi_function(error: &wasmtime::Error) -> Option<String> {
    let cause = error.root_cause().to_string();
    let name = cause.strip_prefix("unknown import: `")?.split('`').next()?;
    name.starts_with("wasi:").then(|| name.to_owned())
}

/// The twelve innermost functions, with demangled names.
fn frames(backtrace: &WasmBacktrace) -> Vec<String> {
    let name = |frame: &wasmtime::FrameInfo| match frame.func_name() {
        Some(name) => {
            let mut name = format!("{:#}", rustc_demangle::demangle(name));
            if let Some((end, _)) = name.char_indices().nth(200) {
                name.truncate(end);
            }
            name
        }
        None => format!("function {}", frame.func_index()),
    };
    backtrace.frames().iter().take(12).map(name).collect()
}
