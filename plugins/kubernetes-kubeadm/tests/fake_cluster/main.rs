//! Tests the plugin on the fake cluster. One program builds faster than one for each file.

mod adopt;
mod applications;
mod backup;
mod common;
mod drills;
mod edits;
mod emergencies;
mod endpoint;
mod failover;
mod faults;
mod files;
mod hardening;
mod health;
mod machines;
mod metrics;
mod plans;
mod preflight;
mod programs;
mod properties;
mod registries;
mod replace;
mod repository;
mod reset;
mod restore;
mod upgrade;
mod verify;
