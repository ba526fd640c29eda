//! Tests of Arcus on the nodes of the lab. They are one program, because each program takes time to link.

mod backup;
mod commands;
mod kubernetes;
mod life;
mod machines;
mod network;
mod platform;
mod plugins;
mod releases;
mod storage;
