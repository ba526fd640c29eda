//! What Arcus stores on the local machine, in `.arcus`.

pub mod applied;
pub mod downloaded;
pub mod fetched;
pub mod folder;
pub mod history;
pub mod journal;
pub mod migrations;
pub mod stored;
pub mod verification;
