//! What plugins are written with: traits to implement, typed probes, a plan builder, checks, drills and parsers. For native
//! tests there is a fake cluster.
//!
//! A plugin is a type without fields, and one `export!`:
//!
//! ```
//! use arcus_sdk::prelude::*;
//!
//! # #[derive(serde::Deserialize)]
//! # struct Config { source: String }
//! # #[cfg(false)]
//! arcus_sdk::settings!();                // `Config`, from the schema in manifest.toml
//!
//! struct Shelf;
//!
//! impl Plugin for Shelf {
//!     type Config = Config;
//!
//!     // The complete desired state. The host skips steps that are in sync.
//!     fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
//!         let os = cluster.ask_each(&cluster.nodes, probe::os());            // one round trip for all nodes
//!         for node in &cluster.nodes {
//!             // The package has another name on each system.
//!             let client = plan.software("install", node, Software::NfsClient, os.of(node));
//!             plan.mount("mount", node, mount(&cluster.config.source, "/shelf", "nfs4").options(["vers=4.2"]))
//!                 .after([&client])
//!                 .until([probe::mounts().on(node)], "the shelf is mounted", 20)   // evaluated below, by `mount`
//!                 .provides(milestone::STORAGE_MOUNTED);
//!         }
//!         Ok(())
//!     }
//!
//!     fn goals() -> Goals<Config> {
//!         Goals::new().on("mount", |cluster, case| {
//!             let mounts: &Vec<Mounted> = case.get(0)?;                      // no answer: the goal is not met
//!             match mounts.at("/shelf") {
//!                 Some(found) if found.live && found.source == cluster.config.source => met(),
//!                 Some(found) => unmet(format!("{} is mounted there", found.source)),
//!                 None => unmet("nothing is mounted there"),
//!             }
//!         })
//!     }
//!
//!     fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
//!         let mounts = cluster.ask_each(&cluster.nodes, probe::mounts());
//!         for node in &cluster.nodes {
//!             checks.on(node, "mounted").evaluate(mounts.of(node), |mounts| {
//!                 match mounts.at("/shelf") {
//!                     Some(found) => passed(format!("from {}", found.source)),
//!                     None => failed("nothing is mounted there"),
//!                 }
//!             });                                                            // no answer: unknown, never passed
//!         }
//!         checks.witness("shared", &cluster.nodes, "/shelf");
//!         Ok(())
//!     }
//! }
//!
//! impl Storage for Shelf {
//!     fn offer(cluster: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
//!         if !cluster.config.source.contains(':') {
//!             return Err(vec![problem("shelf.source", "the source must be host:path").at("/source")]);
//!         }
//!         Ok(StorageOffer { servers: vec![], source: cluster.config.source.clone(), fstype: "nfs4".into(), options: vec![], local: vec![] })
//!     }
//! }
//!
//! arcus_sdk::export!(storage: Shelf);
//! # fn main() {}
//! ```
//!
//! - **Crate**: `crate-type = ["cdylib", "rlib"]`, and `manifest.toml` beside `Cargo.toml`, with the plugin's permissions
//!   and the titles of its checks.
//! - **Facts**: [`probes!`] names the facts of one node, and [`survey!`] those of several. Ask for all facts at once:
//!   each call is a round trip to the nodes.
//! - **Ids** are `VERB:SUBJECT`. The subject is the step's node, another node ([`Planned::about`]) or any word
//!   ([`Planned::of`]). The verb selects the function in [`Plugin::goals`] that evaluates the step's goal.
//! - **Order**: [`Planned::after`] between steps, [`Planned::needs`] and [`Planned::provides`] between plugins (see
//!   [`milestone`]). A node runs one step at a time, but only `after` guarantees that a file is written before its service starts.
//! - **Nodes that do not answer**: [`Observed::Unknown`] is different from `None` (does not exist). Steps on such a node become
//!   `deferred` automatically. A step that needs a fact of another node uses [`Planned::known`].
//! - **Changes in progress**: a goal is met only when what its step started works; or a `wait` follows the step. A check
//!   that sees something starting is pending ([`Finding::pending_for`]). Messages state only what was observed.
//! - **Secrets** never reach a plugin: [`text!`] refers to them by name. For JSON, YAML and TOML, use
//!   [`quoted_secret`] and [`quoted`] instead of restricting characters.
//! - **Mistakes** such as a command without a goal, a goal without a function or a duplicate id are reported as problems
//!   `plugin.*` when the plan is complete. Tests with [`fake`] find them.
//! - **Determinism**: the same input and answers give the same result, byte for byte. Use no clock, no random numbers
//!   ([`Cluster::stable_uuid`] gives ids) and no hash maps where their order is visible.

mod ask;
mod check;
mod export;
#[cfg(not(target_family = "wasm"))]
pub mod fake;
mod host;
mod parts;
mod plan;
mod problem;
pub mod worlds;

pub use ask::{net, objects, parse, probe, survey};
pub use check::inodes;
#[doc(hidden)]
pub use export::guest;
pub use parts::{
    backup, bundle, claims, copies, deleted, files, firewall, iptables, kernel, oom, outside,
    recovery, shared, timer,
};
pub use plan::milestone;

pub use arcus_contract as contract;
pub use arcus_contract::DISK_DIRECTORY;
pub use arcus_contract::text::{quoted, secret_password};
pub use arcus_contract::{FIRST_LINE, secret_name};
pub use arcus_settings::settings;
pub use ask::answers::{Ask, Observed, PerNode, Probes};
pub use ask::cluster::Cluster;
pub use ask::fact::{FactType, FileText, Interfaces, JobText, Mounts, OsKind, OutputText, Sockets};
pub use ask::probes::Asks;
pub use ask::survey::Survey;
pub use check::drill::{DrillBuilder, connect, get, ping, post, responds, write};
pub use check::findings::{
    Checking, Checks, Finding, failed, passed, pending, startup_time_left, unknown, warned,
};
pub use export::plugin::{
    Disks, Gateway, Kubernetes, Migration, Network, Plugin, Preflight, Storage,
};
pub use plan::content::{
    FileSpec, IntoPiece, MountSpec, base64_secret, bind, file, mount, quoted_secret, secret,
};
pub use plan::goal::{Case, GoalResult, Goals, met, remaining, unmet, will_fail};
pub use plan::steps::{CommandStep, Plan, Planned};
pub use plan::system::{Family, Software};
pub use plan::unit::Unit;
pub use problem::problem;
#[doc(hidden)]
pub use serde_json as __json;

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
pub use host::native;
pub use host::{debug, info, warn};

/// What most plugins need: `use arcus_sdk::prelude::*;`.
pub mod prelude {
    pub use crate::Observed::{Known, Unknown};
    pub use crate::{
        Ask, Asks, Case, Checks, Cluster, Disks, DrillBuilder, Family, FileText, Gateway,
        GoalResult, Goals, Interfaces, JobText, Kubernetes, Migration, Mounts, Network, Observed,
        OsKind, OutputText, PerNode, Plan, Planned, Plugin, Preflight, Probes, Sockets, Software,
        Storage, Survey, connect, debug, failed, file, firewall, info, met, milestone, mount, net,
        object, parse, passed, pending, ping, post, probe, probes, problem, remaining, responds,
        secret, shared, survey, text, unknown, unmet, warn, warned, will_fail, write,
    };
    pub use arcus_contract::actions::{Action, Command, Disruption, MayReplace};
    pub use arcus_contract::checks::{AssetKind, AvailabilityCheck, Drill, Fault};
    pub use arcus_contract::facts::{
        BlockDevice, Clock, DirectoryFact, FileChange, FileFact, FileMatch, FileUser, Hardware,
        JobFact, Mounted, NetworkInterface, Os, Output, Probe, Reachability, Request, Route,
        ServiceFact, Socket, Vrrp,
    };
    pub use arcus_contract::files::{Content, File, Part, Piece};
    pub use arcus_contract::inputs::{
        AddressPurpose, AddressRange, Connection, Disk, DiskKind, DownloadSet, FenceGroup,
        FenceOffer, GatewayOffer, HealthCheck, KubernetesOffer, Machine, NetworkOffer, NodeCount,
        Opening, OutsideOffer, PackageSource, PodNodes, Protocol, Registry, RequirementSet,
        RestoreRequest, RestoreStage, SavedBackup, SharedDirectory, StorageOffer,
    };
    pub use arcus_contract::types::{Node, Problem};
}
