//! Tests of the `arcus` binary, without nodes. They are one program, because each program takes time to link.

mod common;

mod addon_values;
mod defaults;
mod files;
mod manifests;
mod manual;
mod plugin_new;
mod plugins;
mod policies;
mod release_1;
mod spellings;
mod stored;
mod stored_plugins;
mod terminal;
mod trust;
mod usage;
