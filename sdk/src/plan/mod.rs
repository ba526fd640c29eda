//! Describes the desired state: steps, their content and their goals.

pub mod content;
pub mod goal;
mod goal_objects;
pub mod milestone;
pub mod steps;
pub mod system;
pub mod unit;
