//! Tests of the lab itself. They are one program, because each program takes time to link.

mod brought;
mod nodes;
mod standins;
