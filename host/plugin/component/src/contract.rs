//! Names of the contract's interfaces and functions.

use arcus_plan::manifest::Concern;

/// The package of all interfaces of the contract.
pub(crate) const PACKAGE: &str = "arcus:plugin";

/// The version of this build's contract.
pub const CONTRACT_VERSION: &str = "0.5.0";

/// The only functions that a plugin may import, as (interface, function).
pub const EXPECTED_IMPORTS: [(&str, &str); 2] = [("log", "emit"), ("observe", "ask")];

/// WASI interfaces that the standard libraries of some languages always import. Plugins may import them, but a call of
/// their functions ends the plugin's call. Interfaces with a purpose, such as files and sockets, are not in
/// this list.
const LIBRARY_INTERFACES: [&str; 15] = [
    "wasi:cli/environment",
    "wasi:cli/exit",
    "wasi:cli/stdin",
    "wasi:cli/stdout",
    "wasi:cli/stderr",
    "wasi:cli/terminal-input",
    "wasi:cli/terminal-output",
    "wasi:cli/terminal-stdin",
    "wasi:cli/terminal-stdout",
    "wasi:cli/terminal-stderr",
    "wasi:clocks/monotonic-clock",
    "wasi:clocks/wall-clock",
    "wasi:io/error",
    "wasi:io/poll",
    "wasi:io/streams",
];

/// Whether a standard library may import this interface, in any version 0.2 of WASI.
pub(crate) fn is_of_libraries(interface: &str) -> bool {
    interface.split_once('@').is_some_and(|(name, version)| {
        LIBRARY_INTERFACES.contains(&name) && version.starts_with("0.2.")
    })
}

/// Interfaces that belong to one concern, with their functions.
const OF_CONCERNS: [(Concern, &str, &[&str]); 7] = [
    (Concern::Storage, "storage", &["offer"]),
    // Optional, so it has no required function.
    (Concern::Storage, "disks", &[]),
    (Concern::Gateway, "gateway", &["offer"]),
    (Concern::Kubernetes, "kubernetes", &["offer"]),
    (Concern::Network, "network", &["offer"]),
    (Concern::Migration, "migration", &["rollback", "confirm"]),
    (Concern::Preflight, "preflight", &["inspect"]),
];

/// Functions that a plugin of this concern must export: interface and function.
pub fn required_functions(concern: Concern) -> Vec<(&'static str, &'static str)> {
    let own = OF_CONCERNS
        .iter()
        .filter(|(owner, ..)| *owner == concern)
        .flat_map(|(_, interface, functions)| {
            functions.iter().map(|function| (*interface, *function))
        });
    let common: &[_] = match concern {
        Concern::Preflight => &[],
        _ => &[("lifecycle", "plan"), ("lifecycle", "verify")],
    };
    common.iter().copied().chain(own).collect()
}

/// The concern that alone may export this interface. None: any concern may.
pub(crate) fn concern_of(interface: &str) -> Option<Concern> {
    OF_CONCERNS
        .iter()
        .find(|(concern, own, _)| *own == interface && *concern != Concern::Preflight)
        .map(|(concern, ..)| *concern)
}

/// Parts of the name of a contract interface.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InterfaceName<'a> {
    /// For example `log`.
    pub interface: &'a str,
    /// For example `0.2.0`. Empty if the name has no version.
    pub version: &'a str,
}

impl<'a> InterfaceName<'a> {
    /// None if the interface is not part of the contract.
    pub fn parse(name: &'a str) -> Option<Self> {
        let rest = name.strip_prefix(PACKAGE)?.strip_prefix('/')?;
        let (interface, version) = rest.split_once('@').unwrap_or((rest, ""));
        Some(Self { interface, version })
    }

    /// Whether it has the same major and minor version. A new minor version 0.x may be incompatible.
    pub fn has_version(&self, version: &str) -> bool {
        let minor = |version: &str| version.rsplit_once('.').map(|(minor, _)| minor.to_owned());
        minor(self.version).is_some() && minor(self.version) == minor(version)
    }
}
