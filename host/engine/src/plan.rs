//! Planning: reads the nodes, asks every plugin for its desired state, and compares the two.
//!
//! ```text
//! cluster file ─▶ plugins ─▶ steps ─▶ permissions ─▶ EvaluatedPlan ─▶ PlanPreview ─▶ operator
//!                    ▲ probes, one round trip per node
//! ```

pub mod cached;
pub mod evaluated;
pub mod mode;
pub mod prefetch;
pub mod preview;
pub mod refresh;
pub mod restarts;
pub mod vrrp;
