//! Real Linux nodes for tests: each node of a cluster file is a container with its own systemd, sshd, network and
//! disks. They run in private mount, network and process namespaces, which end with the [`World`].
//!
//! ```no_run
//! use arcus_lab::{Base, Options, World, nodes_of};
//! let base = Base::ensure(&mut |line| eprintln!("{line}"))?;
//! let world = World::start(&base, &nodes_of("examples/rainbond-5/ha/cluster.yaml".as_ref())?, &Options::default())?;
//! world.node("manage01")?.power_off()?;
//! # anyhow::Ok(())
//! ```

mod app;
pub mod backups;
mod base;
pub mod bricks;
mod browser;
mod cache;
mod cgroup;
pub mod claim;
mod clean;
mod clusterfile;
mod fit;
mod folder;
mod go;
mod images;
mod internet;
mod kernel;
mod kubeadm;
pub mod life;
mod machine;
mod node;
mod options;
pub mod postgres;
mod program;
pub mod releases;
mod saved;
mod standins;
mod system;
pub mod users;
mod wait;
mod world;

pub use app::{App, Availability};
pub use base::Base;
pub use browser::chromium;
pub use clean::CleanMachine;
pub use clusterfile::{NodeSpec, nodes_of};
pub use fit::fit;
pub use folder::Folder;
pub use kubeadm::kubeadm;
pub use machine::{ensure, ensure_packages, ensure_root, install};
pub use node::{Answer, KUBECTL, Node};
pub use options::Options;
pub use program::{Ended, Running, errors};
pub use standins::{rainbond_chart, standin, standins_dir};
pub use system::System;
pub use wait::wait_until;
pub use world::{OPSPW_PASSWORD, PLAIN_PASSWORD, World, in_network_of};

/// The root of the workspace.
#[must_use]
pub fn root() -> std::path::PathBuf {
    let lab = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    lab.ancestors().nth(2).unwrap_or(lab).into()
}
