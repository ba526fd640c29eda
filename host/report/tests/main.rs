//! Tests of reports. They are one program, because each program takes time to link.

mod common;

mod browser;
mod pages;
