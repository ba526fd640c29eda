//! Shows results of drills: the fault, the outage, the holder of the virtual address, and whether all was restored.

use arcus_engine::{DrillReport, DrillResult, WatchResult};

use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

pub fn drills(report: &DrillReport, paint: Paint) -> Safe {
    let mut text = Safe::new();
    for left in &report.restored_first {
        text.line(&safe!(
            "{} {}",
            paint.yellow("restored first:"),
            Untrusted::line(left)
        ));
    }
    for drill in &report.drills {
        text.push(&one(drill, paint));
    }
    for left_out in &report.left_out {
        text.line(&safe!(
            "{} {}",
            paint.yellow("skipped"),
            Untrusted::line(left_out)
        ));
    }
    let passed = report.drills.iter().filter(|drill| drill.passed).count();
    let failed = report.drills.len() - passed;
    let mut parts = vec![crate::cli::console::count(
        report.drills.len(),
        "drill",
        "drills",
    )];
    if passed > 0 {
        parts.push(paint.green(safe!("{} passed", passed)));
    }
    if failed > 0 {
        parts.push(paint.red(safe!("{} failed", failed)));
    }
    parts.push(match report.not_verified.is_empty() {
        true => paint.green("the cluster passes `arcus verify`"),
        false => paint.red("the cluster FAILS `arcus verify`"),
    });
    text.line(&Safe::join(&parts, ", "));
    for check in &report.not_verified {
        text.line(&safe!("  {}", Untrusted::line(check)));
    }
    text
}

fn one(drill: &DrillResult, paint: Paint) -> Safe {
    let mark = if drill.passed {
        paint.green("passed")
    } else {
        paint.red("failed")
    };
    let mut text = Safe::new();
    let unit = drill
        .unit
        .as_deref()
        .map(|unit| safe!("{} ", Untrusted::word(unit)))
        .unwrap_or_default();
    text.line(&safe!(
        "{} {}: {} {}on {}",
        mark,
        paint.bold(Untrusted::word(&drill.id)),
        Untrusted::word(&drill.fault),
        unit,
        paint.cyan(Untrusted::word(&drill.node))
    ));
    for watch in &drill.watches {
        text.push(&measurement(watch));
    }
    if drill.holder_before.is_some() || drill.holder_after.is_some() {
        let holder = |holder: &Option<String>| {
            holder.as_deref().map_or(safe!("no node"), |holder| {
                Safe::of(&Untrusted::word(holder))
            })
        };
        text.line(&safe!(
            "  virtual address: {} before, {} during the fault, {} after",
            holder(&drill.holder_before),
            holder(&drill.holder_during),
            holder(&drill.holder_after)
        ));
    }
    let restored = if drill.restored {
        paint.green("restored")
    } else {
        paint.red("NOT restored")
    };
    let timer = match (drill.timers_left.is_empty(), drill.timer_s) {
        (false, _) => paint.red(safe!(
            "timers left on the node: {}",
            Untrusted::line(&drill.timers_left.join(", "))
        )),
        (true, Some(seconds)) => safe!("no timer left (it was set to {} s)", seconds),
        (true, None) => safe!("no timer: only the power hook can restore it"),
    };
    text.line(&safe!("  {}; {}", restored, timer));
    for line in Untrusted::lines(&drill.detail, 20) {
        text.line(&safe!("  {}", line));
    }
    text
}

fn measurement(watch: &WatchResult) -> Safe {
    let mut text = Safe::new();
    let (outage, fail_back) = (
        milliseconds(watch.outage_ms),
        milliseconds(watch.fail_back_ms),
    );
    text.line(&safe!(
        "  {}: outage {} (limit {}), {} while restoring",
        Untrusted::word(&watch.id),
        outage,
        milliseconds(Some(watch.at_most_ms)),
        fail_back
    ));
    text.line(&safe!(
        "    measured from {}: {}",
        Untrusted::word(&watch.vantage),
        Untrusted::line(&watch.method)
    ));
    if let (Some(attempts), Some(failed)) = (watch.attempts, watch.failed) {
        let thousandths = 1000 * failed / attempts.max(1);
        text.line(&safe!(
            "    {} of {} attempts failed ({}.{} %)",
            failed,
            attempts,
            thousandths / 10,
            thousandths % 10
        ));
    }
    match (watch.acknowledged, watch.lost) {
        (Some(acknowledged), Some(0)) => {
            text.line(&safe!(
                "    {} writes acknowledged, none lost",
                acknowledged
            ));
        }
        (Some(acknowledged), Some(lost)) => text.line(&safe!(
            "    {} writes acknowledged, {} lost",
            acknowledged,
            lost
        )),
        _ => {}
    }
    text
}

/// A measured time as the report shows it: `212 ms`, `16.2 s`.
pub fn milliseconds(time: Option<u64>) -> Safe {
    let words = |time: u64| arcus_report::duration(time.cast_signed());
    time.map_or(safe!("not measured"), |time| {
        Safe::of(&Untrusted::line(&words(time)))
    })
}

#[cfg(test)]
mod tests {
    use arcus_engine::Timeline;

    use super::*;

    #[test]
    fn a_report_shows_the_outage_and_where_it_was_measured() {
        let address = WatchResult {
            id: "address".into(),
            vantage: "compute01".into(),
            method: "TCP connect to 10.0.0.100 port 80 every 20 ms, given up after 250 ms".into(),
            outage_ms: Some(212),
            at_most_ms: 300,
            fail_back_ms: Some(0),
            attempts: Some(412),
            failed: Some(9),
            acknowledged: None,
            lost: None,
        };
        let stop = DrillResult {
            id: "vip-stop".into(),
            fault: "stop".into(),
            node: "manage01".into(),
            unit: Some("keepalived.service".into()),
            passed: true,
            outage_ms: Some(212),
            at_most_ms: Some(300),
            fail_back_ms: Some(0),
            vantage: "compute01".into(),
            watches: vec![address.clone()],
            holder_before: Some("manage01".into()),
            holder_during: Some("manage02".into()),
            holder_after: Some("manage01".into()),
            restored: true,
            timer_s: Some(61),
            timers_left: vec![],
            detail: String::new(),
            timeline: Timeline::default(),
        };
        let power = DrillResult {
            id: "vip-power".into(),
            fault: "power".into(),
            unit: None,
            passed: false,
            watches: vec![WatchResult {
                outage_ms: None,
                fail_back_ms: None,
                ..address.clone()
            }],
            holder_during: None,
            restored: false,
            timer_s: None,
            detail: "no node took over the address\nmanage01 did not come back".into(),
            ..stop.clone()
        };
        let writes = WatchResult {
            id: "writes".into(),
            acknowledged: Some(311),
            lost: Some(2),
            at_most_ms: 15_000,
            outage_ms: Some(11_802),
            ..address
        };
        let storage = DrillResult {
            id: "storage-isolate".into(),
            fault: "isolate".into(),
            node: "storage01".into(),
            unit: None,
            passed: false,
            watches: vec![writes],
            holder_before: None,
            holder_after: None,
            timers_left: vec!["arcus-isolate-eth0 in 4 s".into()],
            detail: "2 of 311 acknowledged writes are not on compute02".into(),
            ..stop.clone()
        };
        let report = DrillReport {
            drills: vec![stop, power, storage],
            left_out: vec!["vip-isolate: interrupted".into()],
            restored_first: vec!["vip-stop on manage01, left by run r1 of eva@desk".into()],
            not_verified: vec!["storage01: glusterd.service is running: failed".into()],
        };
        insta::assert_snapshot!(drills(&report, Paint::new(false)).as_str());
    }
}
