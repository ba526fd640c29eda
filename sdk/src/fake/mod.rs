//! A fake cluster for native tests of plugins. Simulated machines answer probes, and steps change their state. Step
//! status, order, rounds and approved scope come from `arcus-plan`, the same code that the host uses.
//!
//! ```
//! # use arcus_sdk::prelude::*;
//! use arcus_sdk::fake::{Fixture, Package, World};
//!
//! fn bare() -> Fixture {
//!     let mut world = World::new();
//!     world.node("storage01", "10.99.0.31", &["storage"]);
//!     // The package brings a unit and starts it with the package's configuration, as on Debian.
//!     world.offers(Package::new("glusterfs-server", "10.3").unit("glusterd.service").started());
//!     // Commands and queries are simulated by their argv. They keep their state in the world.
//!     world.simulate(|world, run| {
//!         let volume = run.matches(["gluster", "--mode=script", "volume", "start"])?.first()?;
//!         world.memory.insert(format!("volume {volume}"), "started".into());
//!         Some(run.prints("volume start: success\n"))
//!     });
//!     # let manifest = "name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"";
//!     Fixture::new(manifest /* include_str!("../manifest.toml") */, r#"{"volume": "data"}"#, world)
//! }
//! # let _ = bare();
//! ```
//!
//! `arcus_sdk::properties!(Gluster, bare);` tests a fixture against the rules for all plugins. For other tests use
//! [`Lab`]: `apply`, `round`, `checks`, and the world in between.
//!
//! The fake cluster simulates what often causes mistakes: services read their files only when they *start*; a package
//! may start its unit before it is configured; a run can stop after any step; a node may not answer; jobs continue
//! without a connection; a mount hides the files below it; time passes only during waits.

mod advice;
mod answer;
mod direct;
mod edits;
mod expect;
mod fixture;
mod lab;
mod machine;
mod objects;
mod perform;
#[doc(hidden)]
pub mod properties;
mod report;
#[doc(hidden)]
pub mod subject;
mod world;

pub use advice::Advice;
pub use edits::every_edit_is_applied_or_refused;
pub use expect::{with_nodes, with_pointers};
pub use fixture::Fixture;
pub use lab::{Lab, inspect};
pub use machine::{Document, Machine, Unit};
pub use report::{Report, Round, Trouble};
pub use world::{Invocation, Package, World};

/// Generates tests of the rules for all plugins from a fixture (a function that returns [`Fixture`]). Use it as
/// `arcus_sdk::properties!(Gluster, bare);` inside a test module.
///
/// - After apply, the plan is empty, whichever node is the fastest. No service runs with an old configuration.
/// - A run that was stopped after any step is completed by the next run, with the same result.
/// - Later rounds do only what the first plan announced, also if a node did not answer at first.
/// - The same input gives the same plan, checks and drills. Queries change nothing.
/// - After apply, all checks pass. They detect a service that is stopped or runs with an old configuration, a lost
///   mount, and a lost file.
#[macro_export]
macro_rules! properties {
    ($plugin:ty, $fixture:path) => {
        mod properties {
            use super::*;
            #[test]
            fn apply_then_plan_is_empty() {
                $crate::fake::properties::apply_then_plan_is_empty::<$plugin>($fixture);
            }
            #[test]
            fn every_prefix_of_a_run_can_be_resumed() {
                $crate::fake::properties::every_prefix_can_be_resumed::<$plugin>($fixture);
            }
            #[test]
            fn later_rounds_were_announced() {
                $crate::fake::properties::later_rounds_were_announced::<$plugin>($fixture);
            }
            #[test]
            fn the_same_input_gives_the_same_result() {
                $crate::fake::properties::deterministic::<$plugin>($fixture);
            }
            #[test]
            fn verify_passes_after_apply_and_not_with_stale_services() {
                $crate::fake::properties::verify_is_honest::<$plugin>($fixture);
            }
        }
    };
}
