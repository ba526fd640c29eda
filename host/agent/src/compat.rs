//! Names that released clusters have in their volumes and in the agent's state.

/// Where the host paths of a storage class begin that the agent has taken over. It is a link to [`HOST_PATHS`].
pub const HOST_PATH_LINK: &str = "/var/lib/arcus-volumes/";
/// Their folder in the shared directory. It also stands before their names in [`crate::state::State::deleted`].
pub const HOST_PATHS: &str = "rainbond/";
