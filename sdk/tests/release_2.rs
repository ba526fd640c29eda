//! Builds the source of a plugin of each release with today's SDK, and runs its own tests.

// Their tests import them by the names of their crates.
extern crate self as gateway_fixed;
extern crate self as network_mesh;
extern crate self as storage_share;

#[rustfmt::skip]
#[path = "../../tests/fixtures/release-2/plugins/storage-share/src/lib.rs"]
pub mod source_2;
#[rustfmt::skip]
#[path = "../../tests/fixtures/release-2/plugins/storage-share/tests/properties.rs"]
mod properties_2;
#[rustfmt::skip]
#[path = "../../tests/fixtures/release-3/plugins/network-mesh/src/lib.rs"]
pub mod source_3;
#[rustfmt::skip]
#[path = "../../tests/fixtures/release-3/plugins/network-mesh/tests/properties.rs"]
mod properties_3;
#[rustfmt::skip]
#[path = "../../tests/fixtures/release-4/plugins/gateway-fixed/src/lib.rs"]
pub mod source_4;
#[rustfmt::skip]
#[path = "../../tests/fixtures/release-4/plugins/gateway-fixed/tests/properties.rs"]
mod properties_4;

pub use source_2::Share;
pub use source_3::Mesh;
pub use source_4::Address;
