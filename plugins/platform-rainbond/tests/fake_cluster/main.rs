//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod access;
mod api;
mod backup;
mod closed;
mod common;
mod database;
mod drills;
mod files;
mod network;
mod operator;
mod passwords;
mod placement;
mod plans;
mod properties;
mod settings;
mod storage;
mod verify;
mod versions;
