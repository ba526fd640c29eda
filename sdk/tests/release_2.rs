//! Builds the source of a plugin of release 2 with today's SDK, and runs its own tests.

// Its tests import it by the name of its crate.
extern crate self as storage_share;

#[rustfmt::skip]
#[path = "../../tests/fixtures/release-2/plugins/storage-share/src/lib.rs"]
mod source;
#[rustfmt::skip]
#[path = "../../tests/fixtures/release-2/plugins/storage-share/tests/properties.rs"]
mod properties;

pub use source::*;
