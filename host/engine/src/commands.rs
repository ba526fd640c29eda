//! One module for each command that does more than plan.

mod addon_values;
pub mod apply;
pub mod backups;
pub mod drill;
pub mod health;
pub mod kubeconfig;
pub mod maintenance;
pub mod preflight;
pub mod reboot;
pub mod repair;
pub mod report;
pub mod status;
pub mod stored;
pub mod support_bundle;
pub mod verify;
pub mod volumes;
