//! What the nodes and the API report. Nothing here adds a step or a check.

pub mod answers;
pub mod api_objects;
pub mod applied;
pub mod authorities;
pub mod cis;
pub mod etcd;
pub mod expiry;
pub mod installed;
pub mod node_report;
pub mod parts;
pub mod releases;
pub mod report;
pub mod signing_key;
pub mod snapshot_age;
pub mod state;
pub mod system;
