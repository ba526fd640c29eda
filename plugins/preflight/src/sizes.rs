//! Processors and memory.

use crate::observations::Observations;
use arcus_sdk::contract::inputs::Machine;
use arcus_sdk::prelude::*;

/// Kernels reserve some memory, and disks are smaller than they are sold.
const TOLERANCE_PERCENT: u64 = 5;

/// Whether a size is large enough, with the tolerance.
pub fn enough(have: u64, want: u64) -> bool {
    u128::from(have) * 100 >= u128::from(want) * u128::from(100 - TOLERANCE_PERCENT)
}

const GIB: u64 = 1 << 30;
/// What a machine below the recommended size is good for.
pub const FOR_A_TRIAL: &str = "enough for Kubernetes, but use a larger machine in production";

/// The checks `cpu` and `memory`. A node with several roles needs the largest size, not the sum.
pub fn check(observed: &Observations<'_>, checks: &mut Checks) {
    if observed.requirements.is_empty() {
        return;
    }
    checks
        .on(observed.node, "cpu")
        .evaluate(&observed.facts.hardware, |hardware| {
            let is_enough = |cpus: u32| enough(hardware.cpus.into(), cpus.into());
            let have = format!("{} processors", hardware.cpus);
            compare(observed, "cpu", &have, |machine| machine.cpus, is_enough)
        });
    checks
        .on(observed.node, "memory")
        .evaluate(&observed.facts.hardware, |hardware| {
            let is_enough = |gib: u32| enough(hardware.memory_bytes, u64::from(gib) * GIB);
            let have = format!("{} GiB", tenths(hardware.memory_bytes, GIB));
            compare(
                observed,
                "memory",
                &have,
                |machine| machine.memory_gib,
                is_enough,
            )
        });
}

/// Compares what a node has with the largest minimum, and then with the largest recommendation.
fn compare(
    observed: &Observations<'_>,
    id: &str,
    have: &str,
    size: fn(&Machine) -> u32,
    is_enough: impl Fn(u32) -> bool,
) -> arcus_sdk::Finding {
    let largest = |machines: &[&Machine]| {
        let machine = machines.iter().max_by_key(|machine| size(machine))?;
        Some((machine.role.clone(), size(machine)))
    };
    if let Some((role, size)) = largest(&observed.minimum).filter(|(_, size)| !is_enough(*size)) {
        return failed(format!(
            "{have}, {role} needs {size}: use a larger machine, or relax `{id}`"
        ));
    }
    let (role, size) = largest(&observed.requirements).unwrap_or_default();
    match is_enough(size) {
        true => passed(format!("{have}, {role} needs {size}")),
        false => warned(format!(
            "{have}, {size} are recommended for {role}: {FOR_A_TRIAL}"
        )),
    }
}

/// `31.4`
pub fn tenths(bytes: u64, unit: u64) -> String {
    let tenths = bytes / (unit / 10);
    format!("{}.{}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_percent_less_is_enough() {
        assert!(enough(95, 100) && !enough(94, 100));
        assert!(enough(16, 16) && !enough(15, 16));
        assert_eq!(tenths(33_500_000_000, GIB), "31.1");
    }
}
