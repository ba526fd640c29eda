//! Fetches and publishes plugin components in OCI registries, and in bundle files for machines without network.
//!
//! ```text
//! Place ──> Registry ── pull ──> Pulled ◀── read ── bundle (an OCI layout in a tar file)
//!              │                    ▲
//!            Client (limits)     Artefact ── push ──> Registry
//! ```
//!
//! The format is that of [wasm-pkg-tools]: a manifest with one layer, `application/wasm`, and a config,
//! `application/vnd.wasm.config.v0+json`. A signature is an annotation of the manifest, so other tools can ignore it.
//!
//! Registries are not trusted. This crate checks sizes, media types, digests and redirects, and sends a login only to
//! its own host. It does not print or read the environment.
//!
//! [wasm-pkg-tools]: https://github.com/bytecodealliance/wasm-pkg-tools
// Only the command line prints.
#![cfg_attr(not(test), warn(clippy::print_stdout, clippy::print_stderr))]

mod artefact;
mod bundle;
mod chart;
mod client;
mod error;
mod file;
#[cfg(test)]
mod fuzz;
mod image;
mod login;
mod place;
mod registry;

pub use artefact::{Artefact, Described};
pub use bundle::{Bundled, is_bundle, read, write};
pub use chart::get_chart;
pub use client::Network;
pub use error::RegistryError;
pub use file::get_file;
pub use image::{Image, Store};
pub use login::{Login, Logins};
pub use place::{Place, Version};
pub use registry::{Pulled, Pushed, Registry};

/// SHA-256 in the format of registries: `sha256:` and lower-case hex.
fn digest(bytes: &[u8]) -> String {
    use sha2::Digest as _;
    format!("sha256:{}", hex::encode(sha2::Sha256::digest(bytes)))
}

/// Whether this is a digest in the format of registries.
fn is_digest(text: &str) -> bool {
    text.strip_prefix("sha256:").is_some_and(|hex| {
        hex.len() == 64
            && hex
                .bytes()
                .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    })
}
