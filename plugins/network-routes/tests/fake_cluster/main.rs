//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod changes;
mod common;
mod drift;
mod loss;
mod mesh;
mod policies;
mod programs;
mod properties;
mod size;
