//! The addresses of a new cluster, from options or from a person.

use std::net::Ipv4Addr;

use arcus_cluster::FIRST_NODES;
use arcus_engine::{Error, Kind};

use crate::cli::args::Init;
use crate::cli::console::Console;
use crate::cli::untrusted::Untrusted;
use crate::safe;

const NODES_HELP: &str = "write three or more IPv4 addresses, such as 10.0.0.11,10.0.0.12,10.0.0.13; or one, for a trial";
const VIP_HELP: &str =
    "write an unused IPv4 address in the network of the machines, such as 10.0.0.100";

/// The machines, and the virtual address unless it is a trial.
type Addresses = (Vec<Ipv4Addr>, Option<String>);

/// `None`: the operator writes them into the file.
pub fn read(console: &Console, args: &Init) -> Result<Option<Addresses>, Error> {
    if let Some(nodes) = &args.nodes {
        let nodes = parse_nodes(nodes).map_err(|why| {
            Error::new(Kind::Input, "init.nodes", format!("--nodes: {why}")).help(NODES_HELP)
        })?;
        let vip = match (&args.vip, nodes.len()) {
            (None, 1) => Ok(None),
            (Some(_), 1) => Err("one machine needs none".into()),
            (None, _) => Err("it is missing".into()),
            (Some(vip), _) => parse_vip(vip, &nodes).map(Some),
        };
        let vip = vip.map_err(|why| {
            Error::new(Kind::Input, "init.vip", format!("--vip: {why}")).help(VIP_HELP)
        })?;
        return Ok(Some((nodes, vip)));
    }
    let question =
        "Addresses of three or more machines, or of one for a trial (empty: I will edit the file):";
    let Some(nodes) = ask(console, question, parse_nodes) else {
        return Ok(None);
    };
    if nodes.len() == 1 {
        return Ok(Some((nodes, None)));
    }
    let question = "An unused address in their network, as virtual address:";
    loop {
        let Some(answer) = console.ask(question) else {
            let message = "no virtual address: nothing was written";
            return Err(Error::new(Kind::Input, "init.vip", message).help(VIP_HELP));
        };
        match parse_vip(&answer, &nodes) {
            Ok(vip) => return Ok(Some((nodes, Some(vip)))),
            Err(why) => console.say(safe!("{}", Untrusted::line(&why))),
        }
    }
}

/// Asks until the answer is valid. `None`: it is empty, or there is no terminal.
fn ask<T>(
    console: &Console,
    question: &'static str,
    parse: impl Fn(&str) -> Result<T, String>,
) -> Option<T> {
    loop {
        match parse(&console.ask(question).filter(|answer| !answer.is_empty())?) {
            Ok(value) => return Some(value),
            Err(why) => console.say(safe!("{}", Untrusted::line(&why))),
        }
    }
}

fn parse_address(text: &str) -> Result<Ipv4Addr, String> {
    let address: Ipv4Addr = text
        .parse()
        .map_err(|_| format!("`{text}` is not an IPv4 address"))?;
    match address.is_loopback()
        || address.is_unspecified()
        || address.is_multicast()
        || address.is_broadcast()
    {
        true => Err(format!("other machines cannot connect to {address}")),
        false => Ok(address),
    }
}

/// Commas, also Chinese ones, and blanks separate the addresses.
fn parse_nodes(text: &str) -> Result<Vec<Ipv4Addr>, String> {
    let words = text.split(|c: char| c.is_whitespace() || ",，、".contains(c));
    let mut nodes = Vec::new();
    for word in words.filter(|word| !word.is_empty()) {
        let address = parse_address(word)?;
        if nodes.contains(&address) {
            return Err(format!("{address} is named twice"));
        }
        nodes.push(address);
    }
    match nodes.len() {
        1 | FIRST_NODES.. => Ok(nodes),
        count => Err(format!(
            "high availability needs {FIRST_NODES} machines, not {count}"
        )),
    }
}

/// An address, with a prefix length if the operator gives one.
fn parse_vip(text: &str, nodes: &[Ipv4Addr]) -> Result<String, String> {
    let text = text.trim();
    let (address, length) = text
        .split_once('/')
        .map_or((text, None), |(address, length)| (address, Some(length)));
    let address = parse_address(address)?;
    if nodes.contains(&address) {
        return Err(format!("{address} is the address of a machine"));
    }
    match length.map(str::parse::<u8>) {
        None => Ok(address.to_string()),
        Some(Ok(length @ 1..=32)) => {
            let is_outside =
                |it: &&Ipv4Addr| (it.to_bits() ^ address.to_bits()) >> (32 - length) != 0;
            let outside = nodes.iter().take(FIRST_NODES).find(is_outside);
            match outside.filter(|_| length < 32) {
                Some(node) => Err(format!(
                    "the machine {node} is not in the network of {text}"
                )),
                None => Ok(format!("{address}/{length}")),
            }
        }
        Some(_) => Err(format!(
            "the prefix length of `{text}` is not between 1 and 32"
        )),
    }
}
