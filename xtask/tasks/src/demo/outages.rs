//! The result of the demo's drills. A slow machine makes outages longer, so one above its limit is only reported.
//! A drill waits for twice its longest limit; what has not answered by then has not come back.

use std::fmt;

use anyhow::{Result, ensure};
use serde::Deserialize;

/// The output of `arcus drill -o json`.
#[derive(Deserialize)]
pub struct Outages {
    drills: Vec<Drill>,
    not_verified: Vec<String>,
}

#[derive(Deserialize)]
struct Drill {
    id: String,
    restored: bool,
    /// All problems, separated by `; `. Each outage above its limit is one of them.
    detail: String,
    watches: Vec<Monitor>,
}

#[derive(Deserialize)]
struct Monitor {
    id: String,
    /// `None`: it never answered during the fault.
    outage_ms: Option<u32>,
    at_most_ms: u32,
    acknowledged: Option<u64>,
    lost: Option<u64>,
}

impl Monitor {
    fn is_slow(&self) -> bool {
        self.outage_ms > Some(self.at_most_ms)
    }
}

impl Outages {
    /// Fails for every problem except a long outage, such as lost data or something that did not come back.
    pub fn check(&self) -> Result<()> {
        ensure!(!self.drills.is_empty(), "no drill has run");
        for Drill {
            id,
            restored,
            detail,
            watches,
        } in &self.drills
        {
            let slow = watches.iter().filter(|it| it.is_slow()).count();
            let problems = detail.split_terminator("; ").count();
            ensure!(
                *restored && problems == slow,
                "the drill {id} failed: {detail}"
            );
        }
        ensure!(
            self.not_verified.is_empty(),
            "these checks fail after the drill:\n  {}",
            self.not_verified.join("\n  ")
        );
        Ok(())
    }
}

impl fmt::Display for Outages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |ms: u32| format!("{:.1} s", f64::from(ms) / 1000.0);
        let mut row = |[drill, monitor, outage, limit, lost]: [&str; 5], mark: &str| {
            writeln!(
                f,
                "{drill:<20}{monitor:<13}{outage:>9}{limit:>9}{lost:>13}{mark}"
            )
        };
        row(["DRILL", "MONITOR", "OUTAGE", "LIMIT", "LOST WRITES"], "")?;
        for drill in &self.drills {
            for monitor in &drill.watches {
                let outage = monitor.outage_ms.map_or("not back".into(), seconds);
                let writes = monitor.lost.zip(monitor.acknowledged);
                let lost = writes.map_or("-".into(), |(lost, all)| format!("{lost} of {all}"));
                let mark = if monitor.is_slow() {
                    "  above the limit"
                } else {
                    ""
                };
                row(
                    [
                        &drill.id,
                        &monitor.id,
                        &outage,
                        &seconds(monitor.at_most_ms),
                        &lost,
                    ],
                    mark,
                )?;
            }
        }
        if self
            .drills
            .iter()
            .flat_map(|it| &it.watches)
            .any(Monitor::is_slow)
        {
            writeln!(
                f,
                "All nodes share this machine. If it is slow or busy, outages are longer."
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOW: &str = "address: the outage of 2.0 s is above the limit of 1.5 s";

    /// A real result, with another outage and these problems.
    fn with(outage_ms: Option<u32>, problems: &[&str]) -> Outages {
        let text = include_str!("../../../../tests/fixtures/release-6/output/drill.json");
        let mut outages: Outages = serde_json::from_str(text).unwrap();
        outages.drills[0].watches[0].outage_ms = outage_ms;
        outages.drills[0].detail = problems.join("; ");
        outages
    }

    #[test]
    fn a_long_outage_is_reported_and_passes() {
        for (outages, is_slow) in [
            (with(Some(1500), &[]), false),
            (with(Some(2000), &[SLOW]), true),
        ] {
            outages.check().unwrap();
            assert_eq!(outages.to_string().contains("above the limit"), is_slow);
        }
    }

    #[test]
    fn every_other_problem_fails_also_beside_a_long_outage() {
        let lost = "writes: 1 of 20 acknowledged writes are lost";
        assert!(with(Some(500), &[lost]).check().is_err());
        assert!(with(Some(2000), &[SLOW, lost]).check().is_err());
        assert!(
            with(None, &["address: no answer during the whole fault"])
                .check()
                .is_err()
        );
        let faults: [fn(&mut Outages); 3] = [
            |it| it.drills[0].restored = false,
            |it| it.not_verified.push("etcd".into()),
            |it| it.drills.clear(),
        ];
        for fault in faults {
            let mut outages = with(Some(2000), &[SLOW]);
            fault(&mut outages);
            assert!(outages.check().is_err());
        }
    }
}
