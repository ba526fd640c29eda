//! Clocks. etcd warns from a difference of one second; schedulers treat nodes as lost from half a minute.

use crate::observations::Observations;
use arcus_sdk::prelude::*;

const WARN_MS: i64 = 1_000;
const FAIL_MS: i64 = 30_000;

/// The checks `time-offset` and `time-sync`. `sets_up`: the apply sets up chrony.
pub fn check(all: &[Observations<'_>], sets_up: bool, checks: &mut Checks) {
    let mut offsets: Vec<i64> = all
        .iter()
        .filter_map(|observed| observed.facts.clock.known().map(|clock| clock.offset_ms))
        .collect();
    offsets.sort_unstable();
    let median = offsets.get(offsets.len() / 2).copied().unwrap_or_default();
    let spread = offsets
        .last()
        .zip(offsets.first())
        .map_or(0, |(last, first)| last - first);
    for observed in all {
        checks.on(observed.node, "time-offset").evaluate(&observed.facts.clock, |clock| {
            // The largest difference between two nodes counts. At least one of them is half of that from the median.
            let away = clock.offset_ms - median;
            let sure = (away.abs() - i64::from(clock.error_ms)).max(0);
            let detail = match away {
                0 => "equal to the median of all nodes".to_owned(),
                _ => format!("{} ms {} the median of all nodes", away.abs(), if away > 0 { "ahead of" } else { "behind" }),
            };
            match sure {
                sure if sets_up && !clock.synchronised && sure > WARN_MS / 2 => warned(format!("{detail}: chrony will correct it")),
                sure if spread >= FAIL_MS && sure >= FAIL_MS / 2 => failed(format!("{detail}: set the clock and run chrony")),
                sure if spread > WARN_MS && sure > WARN_MS / 2 => warned(format!("{detail}: etcd warns from 1 s; run chrony on all nodes with the same source")),
                _ => passed(detail),
            }
        });
        checks
            .on(observed.node, "time-sync")
            .evaluate(&observed.facts.clock, |clock| match clock.synchronised {
                true => passed("the clock is synchronised"),
                false if sets_up => passed("`arcus apply` sets up chrony"),
                false => failed("no program synchronises the clock: write `machines: { time-sync: true }`, or relax `time-sync`"),
            });
    }
}
