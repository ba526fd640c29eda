//! Ports that nothing may use before the installation.

use crate::observations::Observations;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;

/// The check `ports`. It skips only the ports of software that is installed.
pub fn check(observed: &Observations<'_>, checks: &mut Checks) {
    let ports = |is_installed: bool| -> BTreeSet<u16> {
        let machines = observed
            .requirements
            .iter()
            .filter(|machine| observed.has(machine) == is_installed);
        machines
            .flat_map(|machine| machine.ports.iter().copied())
            .collect()
    };
    let own = ports(true);
    let wanted = &ports(false) - &own;
    if wanted.is_empty() && own.is_empty() {
        return;
    }
    let check = checks.on(observed.node, "ports");
    if wanted.is_empty() {
        return check.passed("in use by the installed software");
    }
    check.evaluate(&observed.facts.sockets, |sockets| {
        let used: Vec<String> = wanted
            .iter()
            .filter_map(|port| Some((*port, listener(sockets, *port)?)))
            .map(|(port, socket)| describe(port, socket))
            .collect();
        if used.is_empty() {
            let all: Vec<String> = wanted.iter().map(u16::to_string).collect();
            return passed(format!("{} are free", all.join(" ")));
        }
        failed(format!(
            "{}: stop and disable these programs",
            used.join(", ")
        ))
    });
}

/// DNS also uses UDP.
fn listener(sockets: &[Socket], port: u16) -> Option<&Socket> {
    sockets
        .iter()
        .find(|socket| socket.port == port && (socket.tcp || port == 53))
}

fn describe(port: u16, socket: &Socket) -> String {
    let process = if socket.process.is_empty() {
        "an unknown program"
    } else {
        &socket.process
    };
    format!("{port} is used by {process} ({}:{port})", socket.address)
}
