//! Where a node has the images of `arcus apply --bundle`.

/// Exists on a node that serves them.
pub const IMAGES: &str = "/var/lib/arcus-bundle/images";
/// Address and port at which it does, without TLS, as a mirror of all registries.
pub const MIRROR: &str = "127.0.0.1:5011";
