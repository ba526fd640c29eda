//! Tests of reading cluster files. They are one program, because each program takes time to link.

mod common;

mod as_people_write;
mod bad_files;
mod characters;
mod defaults;
mod documentation;
mod good_files;
mod never_panics;
mod reading;
mod settings;
