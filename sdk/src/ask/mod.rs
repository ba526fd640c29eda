//! Reads the cluster: probes, their answers, and parsers.

pub mod answers;
pub mod cluster;
pub mod fact;
pub mod net;
pub mod objects;
pub mod parse;
pub mod probe;
pub mod probes;
pub mod survey;
