//! Rules that a schema cannot express: unique names and free addresses.
//!
//! Each rule is one function, which reports all its findings.

mod addresses;
mod names;
mod plugins;

use cap_std::fs::Dir;

use crate::diagnostic::Diagnostic;
use crate::valid_parts::ValidParts;

type Rule = fn(&ValidParts<'_>) -> Vec<Diagnostic>;

const RULES: &[Rule] = &[
    names::unique,
    names::id,
    names::bastion,
    addresses::usable,
    addresses::unique,
    addresses::unique_over_ssh,
    addresses::example,
    plugins::sections,
    plugins::used,
];

/// The findings of all rules. Checks paths only if there is a `dir`.
pub fn check(parts: &ValidParts<'_>, dir: Option<&Dir>) -> Vec<Diagnostic> {
    let mut found: Vec<_> = RULES.iter().flat_map(|rule| rule(parts)).collect();
    found.extend(plugins::paths(parts, dir));
    found
}
