//! Certificates, and the key that encrypts Secrets.

pub mod authorities;
pub mod certificates;
pub mod encryption;
pub mod late_encryption;
pub mod serving;
