//! Whether a node has the kernel module that a network needs.

use arcus_sdk::prelude::*;

/// A kernel module for a network.
pub struct Module {
    pub name: &'static str,
    /// The query in the plugin's manifest that finds the module's file.
    pub query: &'static str,
}

/// The answers to [`Module::ask`].
pub type Observations = (Observed<bool>, Observed<Output>);

impl Module {
    /// Asks a node whether the module [`exists`].
    pub fn exists(&self) -> Asks<Observed<bool>> {
        self.ask().convert(|seen| exists(&seen))
    }

    /// The probes for one node.
    pub fn ask(&self) -> (Ask<bool>, Ask<Output>) {
        (
            probe::kernel_module(self.name),
            probe::query(self.query, []),
        )
    }
}

/// Whether a module is loaded, built in, or can be loaded.
pub fn exists((active, file): &Observations) -> Observed<bool> {
    match (active, file) {
        (Known(true), _) => Known(true),
        (Known(false), Known(file)) => Known(file.is_ok()),
        // `modinfo` and `modprobe` are in the same package, so both are missing.
        (Known(false), Unknown(problem)) if problem.code == "query.missing" => Known(false),
        (Unknown(problem), _) | (_, Unknown(problem)) => Unknown(problem.clone()),
    }
}
