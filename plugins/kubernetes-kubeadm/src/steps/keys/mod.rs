//! Certificates, and the key that encrypts Secrets.

pub mod certificates;
pub mod encryption;
pub mod serving;
