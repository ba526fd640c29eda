//! A run: changes nodes while it holds the lock, and records this in a journal.

pub mod consent;
mod executor;
pub mod failure;
mod fetch;
mod packages;
mod record;
mod result;
mod rounds;
mod secrets;
mod unfinished;

use crate::cluster::lock::HeldLock;
use crate::cluster::site::Site;
use crate::local::folder::open_state;
use crate::local::journal;
use crate::local::journal::{Entry, Journal};
use crate::model::error::{Error, Kind};
use crate::model::time::{now, run_id};

/// A run that holds the lock.
pub struct Run<'a> {
    site: &'a Site,
    pub held: HeldLock,
    pub journal: Journal,
}

impl<'a> Run<'a> {
    /// Takes the lock and begins the journal, with the risks that the operator accepted.
    pub async fn begin(site: &'a Site, verb: &str, accepted: Vec<String>) -> Result<Self, Error> {
        let state = open_state(&site.folder)?;
        let run = run_id();
        let held = site.lock().take(&run, verb).await?;
        let begun = Entry::Run {
            format: journal::FORMAT,
            run: run.clone(),
            verb: verb.into(),
            operator: site.operator.name(),
            at: now(),
            plugins: site.plugins.digests(),
            accepted,
        };
        match Journal::begin(&state, &run, &begun) {
            Ok(journal) => Ok(Self {
                site,
                held,
                journal,
            }),
            Err(error) => {
                held.release().await;
                Err(error)
            }
        }
    }

    pub async fn end_with(self, result: &Result<(), Error>) {
        let end = match result {
            Ok(()) => "done",
            Err(error) if error.kind == Kind::Interrupted => "interrupted",
            Err(_) => "failed",
        };
        self.end(end).await;
    }

    /// Records how the run ended, and releases the lock.
    pub async fn end(self, end: &str) {
        self.journal.end(end);
        self.held.release().await;
    }
}
