//! Observers: programs on nodes that measure availability during a drill.
use std::time::Duration;

use arcus_contract::actions::Step;
use serde::{Deserialize, Serialize};

/// Size in bytes of each record that a write attempt adds to the file.
pub const RECORD: usize = 64;

/// An observer. It runs in a systemd unit on the node, without a connection, and ends by itself.
#[derive(Debug, Clone)]
pub struct Watch {
    /// Id of the observer.
    pub id: String,
    /// The repeated attempt.
    pub beat: WatchBeat,
    /// Time between two attempts.
    pub every: Duration,
    /// Time after which it ends by itself and removes its files.
    pub lasts: Duration,
}

/// The attempt that an observer repeats.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchBeat {
    /// Opens a TCP connection. Fails after 250 ms.
    Connect {
        /// IP address.
        address: String,
        /// Port.
        port: u16,
    },
    /// Sends an ICMP echo request. Fails after 1 s.
    Ping {
        /// IP address.
        address: String,
    },
    /// Writes the next [`record`] to a file and syncs it. The file must not exist before.
    Write {
        /// Absolute path.
        path: String,
        /// 32 letters and digits that mark every record.
        tag: String,
    },
    /// Sends the number of the attempt as an HTTP POST. Succeeds if the status is 200 within 2 s.
    Post {
        /// IP address.
        address: String,
        /// Port.
        port: u16,
        /// Path of the URL.
        path: String,
    },
    /// Sends an HTTP GET. Succeeds if the status is 200 within 2 s.
    Get {
        /// IP address.
        address: String,
        /// Port.
        port: u16,
        /// Path of the URL.
        path: String,
    },
    /// Runs a command. Succeeds if its exit status is 0 within 5 s.
    Command {
        /// Program and arguments, without a shell.
        argv: Vec<String>,
    },
}

/// Measurements of an observer, by the node's clock.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Watched {
    /// Time of reading, in milliseconds since the machine booted.
    pub now_ms: u64,
    /// Successful attempts, sorted by their end.
    pub beats: Vec<Heartbeat>,
}

/// A successful attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Heartbeat {
    /// Number of the attempt, from 0. Missing numbers are failed attempts.
    pub number: u64,
    /// Start, on the same clock as [`Watched::now_ms`].
    pub begun_ms: u64,
    /// End, on the same clock.
    pub ended_ms: u64,
}

/// A timer that has not yet restored the node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimerFact {
    /// Name of its unit, without suffix.
    pub unit: String,
    /// Seconds until it runs; 0 if it is overdue.
    pub left_s: u64,
}

/// A running drill. Recorded on the nodes, so that a later command can restore them if this one is interrupted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillNote {
    /// Id of the run.
    pub run: String,
    /// Name of the plugin.
    pub plugin: String,
    /// Id of the drill.
    pub drill: String,
    /// `stop`, `kill`, `isolate`, `power`. `none` before the fault, while the steps are applied.
    pub fault: String,
    /// Name of the node with the fault.
    pub node: String,
    /// The affected unit or network interface, if any.
    pub what: Option<String>,
    /// Id of the timer on that node, if any.
    pub timer: Option<String>,
    /// Running observers, each as node and id.
    pub observers: Vec<(String, String)>,
    /// Steps to undo, in the order in which they were applied.
    #[serde(default)]
    pub steps: Vec<Step>,
    /// Login name and machine of the operator.
    pub operator: String,
    /// Start time in seconds since 1970, by the operator's clock.
    pub since: u64,
}

/// The record that a write attempt with this number writes.
pub fn record(tag: &str, number: u64) -> Vec<u8> {
    format!("{tag} {number:010} ...................\n").into_bytes()
}

/// Parses the output of the shell function `watched`.
pub fn parse(now: &str, log: &str) -> Option<Watched> {
    let beat = |line: &str| {
        let mut words = line.split(' ');
        Some(Heartbeat {
            number: words.next()?.parse().ok()?,
            begun_ms: milliseconds(words.next()?)?,
            ended_ms: milliseconds(words.next()?)?,
        })
    };
    // The observer may still be writing the last line.
    let complete = log.rfind('\n').map_or("", |end| &log[..end]);
    let mut beats = complete.lines().map(beat).collect::<Option<Vec<_>>>()?;
    beats.sort_by_key(|beat| beat.ended_ms);
    Some(Watched {
        now_ms: milliseconds(now.trim())?,
        beats,
    })
}

/// Parses a time of `/proc/uptime`: seconds and hundredths.
fn milliseconds(text: &str) -> Option<u64> {
    let (seconds, hundredths) = text.split_once('.').unwrap_or((text, "00"));
    seconds
        .parse::<u64>()
        .ok()?
        .checked_mul(1000)?
        .checked_add(format!("{hundredths:0<3}").get(..3)?.parse().ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_are_sorted_by_their_end() {
        let seen = parse("12.5", "1 10.02 10.34\n0 10.00 10.01\n2 10.04 10").unwrap();
        assert_eq!(seen.now_ms, 12_500);
        assert_eq!(
            seen.beats
                .iter()
                .map(|beat| (beat.number, beat.begun_ms, beat.ended_ms))
                .collect::<Vec<_>>(),
            [(0, 10_000, 10_010), (1, 10_020, 10_340)]
        );
        assert_eq!(
            parse("1.00", ""),
            Some(Watched {
                now_ms: 1000,
                beats: vec![]
            })
        );
        assert_eq!(parse("1.00", "nonsense\n"), None);
    }

    #[test]
    fn every_record_has_the_same_length() {
        for number in [0, 7, 123_456] {
            assert_eq!(
                record("0123456789abcdef0123456789abcdef", number).len(),
                RECORD
            );
        }
    }
}
