//! Tests of the sandbox. They are one program, because each program takes time to link.

mod support;

mod admission;
mod cache;
mod calls;
mod loading;
mod probe_batch;
