//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod changes;
mod plans;
mod program;
mod without_binary;
