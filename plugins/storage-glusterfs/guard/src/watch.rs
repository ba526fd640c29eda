//! Compares the bricks with their copies each second, and opens or closes the ports.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result};

use crate::{Counter, PORT, REPORT, Report, Seen, ports};

const PAUSE: Duration = Duration::from_secs(1);
/// Time limit for a connection, and for its answer.
const ANSWER: Duration = Duration::from_millis(500);
/// Rounds in which only one copy must vouch for a brick, until it opens. The silent one can know better.
const PATIENCE: u32 = 5;

struct Brick<'a> {
    path: &'a str,
    copies: Vec<(Ipv4Addr, &'a str)>,
    /// The id under which it may serve. Another disk needs its own confirmation.
    confirmed: Option<String>,
    vouched: u32,
}

impl<'a> Brick<'a> {
    fn parse(words: &[&'a str]) -> Option<Self> {
        let copy = |word: &&'a str| {
            let (address, path) = word.split_once(':')?;
            Some((address.parse().ok()?, path))
        };
        Some(Self {
            path: words.first()?,
            copies: words[1..].iter().map(copy).collect::<Option<_>>()?,
            confirmed: None,
            vouched: 0,
        })
    }

    /// Returns its next counter in the result, which is not stored yet.
    fn compare(&mut self, own: Option<Counter>, reports: &BTreeMap<Ipv4Addr, Report>) -> Seen {
        let (mut seen, mut copies) = (Seen::default(), Vec::new());
        for (address, path) in &self.copies {
            match reports
                .get(address)
                .map(|it| it.bricks.get(*path)?.counter.as_ref())
            {
                None => seen.silent.push(*address),
                Some(copy) => copies.extend(copy.map(|it| (*address, it))),
            }
        }
        let Some(mut own) = own else { return seen };
        for (address, copy) in &copies {
            seen.newer
                .extend(copy.is_ahead_of(&own).then_some(*address));
            seen.older.extend(own.is_ahead_of(copy).then_some(*address));
        }
        let copies = Vec::from_iter(copies.into_iter().map(|it| it.1));
        let is_vouched = copies.iter().any(|it| it.vouches_for(&own));
        self.vouched = if is_vouched {
            self.vouched.saturating_add(1)
        } else {
            0
        };
        let is_known = seen.silent.is_empty() || self.vouched >= PATIENCE || !own.has_counted();
        own.count(&copies, seen.silent.is_empty());
        if own.behind || is_known {
            self.confirmed = (!own.behind).then(|| own.id().into());
        }
        seen.counter = Some(own);
        seen
    }

    fn may_serve(&self, seen: &Seen) -> bool {
        (seen.counter.as_ref()).is_none_or(|it| self.confirmed.as_deref() == Some(it.id()))
    }

    /// A disk that cannot be read serves no files either.
    fn read(&self) -> Option<Counter> {
        Counter::read(self.path).ok().flatten()
    }
}

fn ask(address: Ipv4Addr) -> Option<(Ipv4Addr, Report)> {
    let stream = TcpStream::connect_timeout(&(address, PORT).into(), ANSWER).ok()?;
    stream.set_read_timeout(Some(ANSWER)).ok()?;
    let mut text = Vec::new();
    stream.take(1 << 20).read_to_end(&mut text).ok()?;
    Some((address, serde_json::from_slice(&text).ok()?))
}

/// It reads nothing from the network.
fn serve(report: Arc<Mutex<Vec<u8>>>) -> Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT));
    let listener = listener.with_context(|| format!("cannot listen on port {PORT}"))?;
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let text = report.lock().expect("no panic while held").clone();
            let _ = (stream.set_write_timeout(Some(ANSWER))).and_then(|()| stream.write_all(&text));
        }
    });
    Ok(())
}

fn round(bricks: &mut [Brick<'_>]) -> Report {
    let addresses = BTreeSet::from_iter(bricks.iter().flat_map(|it| &it.copies).map(|it| it.0));
    let reports = thread::scope(|scope| {
        let asked = Vec::from_iter(addresses.iter().map(|it| scope.spawn(|| ask(*it))));
        BTreeMap::from_iter(asked.into_iter().filter_map(|it| it.join().ok()?))
    });
    let mut report = Report::default();
    for brick in bricks {
        let stored = brick.read();
        let mut seen = brick.compare(stored.clone(), &reports);
        report.closed |= !brick.may_serve(&seen);
        // A full disk must not show a number that it does not have.
        if let (Some(next), Some(mut stored)) = (&mut seen.counter, stored)
            && next.store(brick.path).is_err()
        {
            stored.behind = next.behind;
            *next = stored;
        }
        report.bricks.insert(brick.path.into(), seen);
    }
    report
}

pub fn run(words: &[&str]) -> Result<()> {
    let bricks: Option<Vec<_>> = words.chunks(3).map(Brick::parse).collect();
    let mut bricks = bricks.context("each brick needs its two copies, as ADDRESS:BRICK")?;
    if !ports::are_closed()? {
        for brick in &mut bricks {
            brick.confirmed = brick.read().map(|it| it.id().into());
        }
    }
    let (shown, mut last) = (Arc::new(Mutex::default()), None);
    serve(Arc::clone(&shown))?;
    loop {
        let report = round(&mut bricks);
        let older = Vec::from_iter(report.bricks.values().flat_map(|it| it.older.clone()));
        let is_new = last.as_ref() != Some(&(report.closed, older.clone()));
        if is_new {
            let own = if report.closed { "closed" } else { "open" };
            eprintln!(
                "the bricks of this node are {own}; nodes that have gone back in time: {older:?}"
            );
        }
        // Again in each round, because a restart of the firewall deletes all tables.
        if is_new || report.closed || !older.is_empty() {
            ports::set(report.closed, &older)?;
        }
        last = Some((report.closed, older));
        let (text, new) = (serde_json::to_vec(&report)?, format!("{REPORT}.new"));
        fs::write(&new, &text).and_then(|()| fs::rename(new, REPORT))?;
        *shown.lock().expect("no panic while held") = text;
        thread::sleep(PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counter(id: &str, other: &str, own: u64, seen: u64) -> Counter {
        let pair = serde_json::json!({ "own": own, "seen": seen });
        let all = serde_json::json!({ "id": id, "behind": false, "copies": { other: pair } });
        serde_json::from_value(all).unwrap()
    }

    /// The round after a boot in which the brick opens. `answers`: of 10.0.0.2 and 10.0.0.3.
    fn opens(answers: &[Option<Counter>]) -> Option<u32> {
        let report = |counter: &Option<Counter>| {
            let seen = Seen {
                counter: counter.clone(),
                ..Seen::default()
            };
            Report {
                closed: true,
                bricks: BTreeMap::from([("/b".into(), seen)]),
            }
        };
        let all = (2..)
            .map(|it| Ipv4Addr::new(10, 0, 0, it))
            .zip(answers.iter().map(report));
        let (reports, mut own) = (all.collect(), Some(counter("a", "b", 5, 0)));
        let mut brick = Brick::parse(&["/b", "10.0.0.2:/b", "10.0.0.3:/b"]).unwrap();
        (1..99).find(|_| {
            let seen = brick.compare(own.take(), &reports);
            own.clone_from(&seen.counter);
            brick.may_serve(&seen)
        })
    }

    #[test]
    fn after_a_boot_a_brick_opens_only_when_it_is_confirmed() {
        let remembers = |seen| Some(counter("b", "a", 9, seen));
        assert_eq!(opens(&[]), None);
        assert_eq!(opens(&[remembers(5), None]), Some(1));
        assert_eq!(opens(&[remembers(5)]), Some(PATIENCE));
        assert_eq!(opens(&[remembers(6), None]), None);
        // Two new machines leave it as the only copy. One alone knows nothing.
        assert_eq!(opens(&[None, None]), Some(1));
        assert_eq!(opens(&[None]), None);
    }
}
