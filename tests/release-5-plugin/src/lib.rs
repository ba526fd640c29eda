//! Builds the source of a plugin of release 5 with today's SDK, and runs its own tests.
//!
//! It cannot join those in `sdk/tests/release_2.rs`, because `settings!` reads the manifest beside `Cargo.toml`.

#![cfg(test)]

// Its tests import it by the name of its crate.
extern crate self as ingress_class;

#[rustfmt::skip]
#[path = "../../fixtures/release-5/plugins/ingress-class/src/lib.rs"]
pub mod source;
#[rustfmt::skip]
#[path = "../../fixtures/release-5/plugins/ingress-class/tests/properties.rs"]
mod properties;

pub use source::Ingress;
