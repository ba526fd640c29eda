//! The agent: does on the nodes what Kubernetes cannot do between two runs of Arcus. README.md describes its parts.

// First, because it replaces `eprintln!` in the modules below.
#[cfg(test)]
#[macro_use]
mod simulation;

mod client;
mod compat;
mod config;
mod controller;
mod credentials;
mod lift;
mod metrics;
mod node;
mod state;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};

use crate::config::Config;

const USAGE: &str = "usage: arcus-agent controller NODE | node NODE | pause | resume | export VOLUME | read | thaw | repair VOLUME | undelete COPY VOLUME | reserve COPY | discard COPY | trim | credentials write|check KUBECONFIG | replaced NODE KUBECONFIG | restored KUBECONFIG";

/// The backup, the guard of the bricks and Rainbond's gate share this binary, so that operators have one file to bring.
/// They never share a process with the agent.
fn main() -> ExitCode {
    let own = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    match own.file_name().and_then(|name| name.to_str()) {
        Some(arcus_backup::NAME) => arcus_backup::main(),
        Some(arcus_brick_guard::NAME) => arcus_brick_guard::main(),
        Some(arcus_gate::NAME) => arcus_gate::main(),
        _ => agent(),
    }
}

#[tokio::main(flavor = "current_thread")]
async fn agent() -> ExitCode {
    // Otherwise the program would go on without one of its threads. systemd starts it again.
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("{panic}");
        std::process::abort();
    }));
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match run(&arguments).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

async fn run(arguments: &[&str]) -> Result<()> {
    match *arguments {
        ["controller", name] => controller::run(Config::read(name)?).await,
        ["node", name] => node::run(Config::read(name)?).await,
        ["pause"] => node::system::pause::begin(),
        ["resume"] => node::system::pause::end(),
        ["export", volume] => node::volumes::moments::export::print(&Config::load()?, volume),
        ["read"] => node::volumes::moments::reader::run(&Config::load()?),
        ["thaw"] => node::volumes::moments::hold::end_all(),
        ["reserve", copy] => node::volumes::disks::undelete::reserve(&Config::load()?, copy),
        ["discard", copy] => node::volumes::disks::undelete::discard(&Config::load()?, copy),
        ["repair", volume] => node::volumes::disks::salvage::repair(&Config::load()?, volume),
        ["undelete", copy, volume] => {
            node::volumes::disks::undelete::run(&Config::load()?, copy, volume)
        }
        ["trim"] => node::volumes::disks::trim::all(&Config::load()?),
        ["credentials", "write", kubeconfig] => credentials::write(kubeconfig).await,
        ["credentials", "check", kubeconfig] => credentials::check(kubeconfig).await,
        ["replaced", name, kubeconfig] => lift::replaced(&Config::load()?, name, kubeconfig).await,
        ["restored", kubeconfig] => lift::restored(kubeconfig).await,
        _ => bail!(USAGE),
    }
}

/// Runs `work` again and again, with a pause. Logs an error once, however often it repeats.
async fn repeat(what: &str, pause: Duration, mut work: impl AsyncFnMut() -> Result<()>) -> ! {
    let mut last = None;
    loop {
        let error = work().await.err().map(|error| format!("{error:#}"));
        match &error {
            _ if error == last => {}
            Some(error) => eprintln!("{what}: {error}"),
            None => eprintln!("{what}: works again"),
        }
        last = error;
        tokio::time::sleep(pause).await;
    }
}
