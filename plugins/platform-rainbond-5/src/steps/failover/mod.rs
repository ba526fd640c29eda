//! Corrects what the installer ties to the first node, so that the cluster survives its loss.

pub mod apiserver;
pub mod certificate;
pub mod domain;
pub mod endpoints;
pub mod names;
pub mod region;
