//! What Arcus stores on the local machine, in `.arcus`.

pub mod applied;
pub mod compat;
pub mod downloaded;
pub mod fetched;
pub mod folder;
pub mod history;
pub mod journal;
pub mod stored;
pub mod verification;
