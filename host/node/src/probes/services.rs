//! systemd units: their state, and whether they have read the current version of their files.
use std::collections::HashMap;

use arcus_contract::facts::{Fact, ServiceFact, ServiceProbe};
use arcus_contract::types::Problem;

use super::paths::sums;
use super::{Parts, ProbeScript, fact, missing_tool, problem, unreadable};
use crate::library::Piece;
use crate::quote;

pub fn render(all: &mut ProbeScript, services: &[(usize, ServiceProbe)]) {
    if services.is_empty() {
        return;
    }
    let id = all.ids(3);
    let mut units: Vec<String> = services
        .iter()
        .map(|(_, service)| service.name.clone())
        .collect();
    units.sort_unstable();
    units.dedup();
    let mut paths: Vec<String> = services
        .iter()
        .flat_map(|(_, service)| service.newer_than.clone())
        .collect();
    paths.sort_unstable();
    paths.dedup();
    all.needs.insert(Piece::Digests);
    all.line(
        Piece::Services,
        &format!(
            "services {id} {} {}",
            quote::word(&paths.join("\n")),
            quote::words(units.iter().map(String::as_str))
        ),
    );
    let services = services.to_vec();
    all.parser(move |parts| {
        let shown = Shown::read(parts, id, &units);
        services
            .into_iter()
            .flat_map(|(at, probe)| {
                let answer = shown
                    .as_ref()
                    .map_err(Clone::clone)
                    .and_then(|shown| shown.of(&probe));
                fact(vec![at], answer.map(Fact::Service))
            })
            .collect()
    });
}

/// The output of `systemctl show` and `stat`. Times are nanoseconds since 1970, by the node's clock.
struct Shown {
    units: HashMap<String, HashMap<String, String>>,
    changed: HashMap<String, i128>,
    /// Time since boot, with a precision of 10 ms.
    uptime: i128,
    /// Time of the boot. Read only if a unit needs it.
    boot: Option<i128>,
    /// What Arcus recorded when it last started or reloaded each unit.
    records: HashMap<String, Record>,
    /// SHA-256 of each file now, if there are records.
    digests: HashMap<String, String>,
}

/// What a unit has read.
struct Record {
    /// Its `InactiveExitTimestampMonotonic`. If it differs, somebody else has started the unit since.
    started: String,
    /// SHA-256 of each file.
    digests: HashMap<String, String>,
}

impl Shown {
    fn read(parts: &Parts, id: u32, units: &[String]) -> Result<Self, Problem> {
        let part = parts.get(id)?;
        let text = part.text();
        if part.status == 127 {
            return Err(missing_tool());
        }
        let blocks: Vec<&str> = text
            .split("\n\n")
            .map(str::trim)
            .filter(|block| !block.is_empty())
            .collect();
        if part.status != 0 || blocks.len() != units.len() {
            return Err(unreadable(&text));
        }
        let units = units
            .iter()
            .zip(blocks)
            .map(|(unit, block)| {
                let fields = block
                    .lines()
                    .filter_map(|line| line.split_once('='))
                    .map(|(key, value)| (key.into(), value.into()))
                    .collect();
                (unit.clone(), fields)
            })
            .collect();
        let times = parts.get(id + 1)?.text();
        let mut lines = times.lines();
        let unclear = || problem("node.unreadable", "cannot read the node's clock", true);
        let (now, uptime) = lines
            .next()
            .and_then(|line| line.split_once(' '))
            .ok_or_else(unclear)?;
        let now: i128 = now.parse().map_err(|_| unclear())?;
        let uptime = nanoseconds(uptime).ok_or_else(unclear)?;
        let boot = (now > 0).then(|| now - uptime);
        let changed = lines
            .filter_map(|line| line.split_once(' '))
            .filter_map(|(time, path)| Some((path.into(), nanoseconds(time)?)))
            .collect();
        // The last block has no name: the digests as they are now.
        let mut records = HashMap::new();
        let mut digests = HashMap::new();
        for block in format!("\n{}", parts.get(id + 2)?.text())
            .split("\n=")
            .skip(1)
        {
            let (unit, lines) = block.split_once('\n').unwrap_or((block, ""));
            if unit.is_empty() {
                digests = sums(lines);
                continue;
            }
            let record = Record {
                started: lines.lines().next().unwrap_or_default().to_owned(),
                digests: sums(lines),
            };
            records.insert(unit.to_owned(), record);
        }
        Ok(Self {
            units,
            changed,
            uptime,
            boot,
            records,
            digests,
        })
    }

    fn of(&self, probe: &ServiceProbe) -> Result<Option<ServiceFact>, Problem> {
        let fields = &self.units[&probe.name];
        let field = |key: &str| fields.get(key).map_or("", String::as_str);
        match field("LoadState") {
            "not-found" => return Ok(None),
            "" => {
                return Err(problem(
                    "node.unreadable",
                    format!("systemd reports no state for {}", probe.name),
                    true,
                ));
            }
            _ => {}
        }
        let masked = field("LoadState") == "masked" || field("UnitFileState").starts_with("masked");
        let active = field("ActiveState") == "active";
        let mut fact = ServiceFact {
            active,
            enabled: field("UnitFileState") == "enabled",
            masked,
            blocked: field("DropInPaths")
                .split(' ')
                .any(|path| path.ends_with("/arcus-held.conf")),
            failed: field("ActiveState") == "failed",
            since_s: 0,
            stale: false,
        };
        if active {
            let monotonic = |key: &str| {
                field(key)
                    .parse::<u64>()
                    .ok()
                    .filter(|us| *us > 0)
                    .map(|us| i128::from(us) * 1000)
            };
            if let Some(active) = monotonic("ActiveEnterTimestampMonotonic") {
                fact.since_s = u64::try_from((self.uptime - active) / 1_000_000_000).unwrap_or(0);
            }
            // A service reads its files between these two times, so use the earlier one.
            let started = timestamp(field("InactiveExitTimestamp")).or_else(|| {
                let start = monotonic("InactiveExitTimestampMonotonic")
                    .or_else(|| monotonic("ActiveEnterTimestampMonotonic"))?;
                // /proc/uptime is rounded down to 10 ms, so the calculated boot time can be 10 ms late.
                Some(self.boot? + start - 10_000_000)
            });
            let record = self
                .records
                .get(&probe.name)
                .filter(|record| record.started == field("InactiveExitTimestampMonotonic"));
            let own = ["FragmentPath", "SourcePath"]
                .map(field)
                .into_iter()
                .chain(field("DropInPaths").split(' '))
                // Such a drop-in has only settings that `systemctl daemon-reload` applies to the running service.
                .filter(|path| !path.is_empty() && !path.ends_with("arcus-no-restart.conf"));
            fact.stale = own
                .chain(probe.newer_than.iter().map(String::as_str))
                .any(|path| self.is_newer(path, record, started));
        }
        Ok(Some(fact))
    }

    /// Whether a file has changed since the unit read it. The recorded digest decides: the file's time can be wrong, even
    /// in the future. Without a record the time decides, and at most one restart follows, which makes a record.
    fn is_newer(&self, path: &str, record: Option<&Record>, started: Option<i128>) -> bool {
        if let Some(read) = record.and_then(|record| record.digests.get(path)) {
            return self.digests.get(path).is_some_and(|now| now != read);
        }
        // If systemd found the unit already running, there is no start time. Then no file counts as newer.
        match (self.changed.get(path), started) {
            (Some(changed), Some(started)) => *changed > started,
            _ => false,
        }
    }
}

/// Parses seconds such as `123.45`.
fn nanoseconds(text: &str) -> Option<i128> {
    let (whole, part) = text.trim().split_once('.').unwrap_or((text.trim(), ""));
    if part.len() > 9 || !part.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let whole: i64 = whole.parse().ok()?;
    let part: i64 = format!("{part:0<9}").parse().ok()?;
    Some(i128::from(whole) * 1_000_000_000 + i128::from(part))
}

/// Parses `Mon 2026-11-23 23:06:01.123456 UTC`. Refuses times without a fraction, because whole seconds are too coarse.
fn timestamp(text: &str) -> Option<i128> {
    let (_weekday, time) = text.split_once(' ')?;
    let time = jiff::civil::DateTime::strptime("%Y-%m-%d %H:%M:%S.%f UTC", time).ok()?;
    Some(
        jiff::tz::Offset::UTC
            .to_timestamp(time)
            .ok()?
            .as_nanosecond(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probes::Part;

    #[test]
    fn timestamps_need_a_fraction() {
        assert_eq!(
            timestamp("Thu 1970-01-01 00:00:01.500000 UTC"),
            Some(1_500_000_000)
        );
        assert_eq!(
            timestamp("Mon 2026-11-23 23:06:01.123456 UTC"),
            Some(1_795_475_161_123_456_000)
        );
        assert_eq!(
            timestamp("Tue 2000-02-29 12:00:00.000000 UTC"),
            Some(951_825_600_000_000_000)
        );
        assert_eq!(timestamp("Mon 2026-11-23 23:06:01 UTC"), None, "too coarse");
        assert_eq!(timestamp("n/a"), None);
        assert_eq!(timestamp(""), None);
    }

    fn shown(show: &str, times: &str, records: &str) -> Shown {
        let part = |text: &str| Part {
            status: 0,
            bytes: text.into(),
        };
        let parts = Parts {
            parts: HashMap::from([(1, part(show)), (2, part(times)), (3, part(records))]),
            missing: problem("node.timeout", "", true),
            clock: None,
        };
        Shown::read(&parts, 1, &["k.service".into()]).unwrap()
    }

    fn probe() -> ServiceProbe {
        ServiceProbe {
            name: "k.service".into(),
            newer_than: vec!["/etc/k.conf".into()],
        }
    }

    const SHOW: &str = "LoadState=loaded\nActiveState=active\nUnitFileState=enabled\nFragmentPath=/lib/k.service\nDropInPaths=/etc/k.d/arcus-no-restart.conf /etc/k.d/b.conf\n";

    #[test]
    fn a_unit_is_stale_if_its_files_are_newer() {
        let show = format!(
            "{SHOW}InactiveExitTimestamp=Thu 1970-01-01 00:01:40.000000 UTC\nActiveEnterTimestampMonotonic=60000000\n"
        );
        let fact = |files: &str| {
            shown(&show, &format!("0 160.00\n{files}"), "=\n")
                .of(&probe())
                .unwrap()
                .unwrap()
        };
        let older = fact("99.999999999 /etc/k.conf\n50.0 /lib/k.service\n");
        assert!(older.active && older.enabled && !older.stale);
        assert_eq!(older.since_s, 100);
        assert!(fact("100.000000001 /etc/k.conf\n").stale);
        assert!(
            fact("150.0 /etc/k.d/b.conf\n").stale,
            "a drop-in file is newer"
        );
        assert!(!fact("150.0 /etc/k.d/arcus-no-restart.conf\n").stale);
    }

    #[test]
    fn recorded_digests_count_more_than_times() {
        let show = format!(
            "{SHOW}InactiveExitTimestamp=Thu 1970-01-01 00:01:40.000000 UTC\nInactiveExitTimestampMonotonic=60000000\n"
        );
        let (one, two) = ("1".repeat(64), "2".repeat(64));
        let stale = |times: &str, recorded: &str, now: &str| {
            let records = format!("{recorded}=\n{now}");
            let shown = shown(&show, &format!("0 160.00\n{times}"), &records);
            shown.of(&probe()).unwrap().unwrap().stale
        };
        let read = format!("=k.service\n60000000\n{one}  /etc/k.conf\n");
        let (same, other) = (
            format!("{one}  /etc/k.conf\n"),
            format!("{two}  /etc/k.conf\n"),
        );
        // The file's time is 8 hours ahead, then long ago.
        for time in ["28900.0 /etc/k.conf\n", "1.0 /etc/k.conf\n"] {
            assert!(!stale(time, &read, &same), "{time}");
            assert!(stale(time, &read, &other), "{time}");
        }
        // Somebody else has started the unit since.
        let earlier = read.replace("60000000", "50000000");
        assert!(stale("28900.0 /etc/k.conf\n", &earlier, &same));
        assert!(!stale("1.0 /etc/k.conf\n", &earlier, &other));
        // The record has no digest of this file.
        assert!(stale("150.0 /lib/k.service\n", &read, &same));
    }

    #[test]
    fn old_systemd_prints_no_microseconds() {
        // Booted at 40 s, started 60 s later.
        let show = format!(
            "{SHOW}InactiveExitTimestamp=Thu 1970-01-01 00:01:40 UTC\nInactiveExitTimestampMonotonic=60000000\nActiveEnterTimestampMonotonic=61000000\n"
        );
        let fact = |changed: &str| {
            shown(
                &show,
                &format!("200000000000 160.00\n{changed} /etc/k.conf\n"),
                "=\n",
            )
            .of(&probe())
            .unwrap()
            .unwrap()
        };
        assert!(!fact("99.980000000").stale);
        assert!(fact("100.000000001").stale);
    }

    #[test]
    fn missing_units_and_errors_are_different() {
        assert_eq!(
            shown(
                "LoadState=not-found\nActiveState=inactive\n",
                "1 1.0\n",
                "=\n"
            )
            .of(&probe())
            .unwrap(),
            None
        );
        let masked = shown(
            "LoadState=masked\nActiveState=inactive\nUnitFileState=masked\n",
            "1 1.0\n",
            "=\n",
        )
        .of(&probe())
        .unwrap()
        .unwrap();
        assert!(masked.masked && !masked.active);
        let parts = Parts {
            parts: HashMap::from([(
                1,
                Part {
                    status: 1,
                    bytes: b"Failed to connect to bus: No such file or directory".to_vec(),
                },
            )]),
            missing: problem("node.timeout", "", true),
            clock: None,
        };
        assert_eq!(
            Shown::read(&parts, 1, &["k.service".into()])
                .err()
                .unwrap()
                .code,
            "node.unreadable"
        );
    }
}
