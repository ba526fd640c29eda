//! Tests of probes, changes and connections. They are one program, because each program takes time to link.

mod common;
#[path = "common/login.rs"]
mod login;
#[path = "../../../tests/odd_lines.rs"]
mod odd_lines;
#[path = "common/sshd.rs"]
mod sshd;

mod changes;
mod copy_tree;
mod file_changes;
mod others;
mod probes;
mod ssh;
mod ssh_servers;
mod stored_state;
mod systemd;
