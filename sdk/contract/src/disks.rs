//! The fixed path of the interface `disks`.

/// Where nodes mount the file system that a storage offers for disks; see [`crate::inputs::Offers::disks`].
pub const DISK_DIRECTORY: &str = "/srv/arcus-disks";
