//! Remembers why pods of this node lack their volumes, for its report. After a restart, the next tries fill it again.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::state::Failure;

/// Other work on the disk must end first. That is no failure of the volume.
#[derive(Debug)]
pub struct InProgress;

impl std::fmt::Display for InProgress {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        to.write_str("the disk is being created, repaired or unmounted")
    }
}

impl std::error::Error for InProgress {}

/// The disk needs a repair that can lose files. The text is what was found.
#[derive(Debug)]
pub struct Damaged(pub String);

impl std::fmt::Display for Damaged {
    fn fmt(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            to,
            "the disk is damaged ({}); stop its pod and run `arcus restore --claim`, or run `arcus repair`, which can lose files",
            self.0
        )
    }
}

impl std::error::Error for Damaged {}

/// Most failures end with one of the next tries, for example after a boot. Damage is reported at once.
const GRACE: Duration = Duration::from_secs(20);
/// A report is an annotation, which has at most 256 KiB.
const MAX_VOLUMES: usize = 200;
const MAX_CAUSE: usize = 800;

/// By the mount point of a pod: its volume, the last failure, and the time of the first one.
pub struct Failures(BTreeMap<PathBuf, (String, Failure, Instant)>);

pub fn of_this_node() -> MutexGuard<'static, Failures> {
    static ALL: Mutex<Failures> = Mutex::new(Failures(BTreeMap::new()));
    ALL.lock().expect("a panic ends the program")
}

impl Failures {
    /// Notes the result of a try to mount, and logs a new cause.
    pub fn note(&mut self, volume: &str, target: &Path, result: &Result<()>) {
        let error = match result {
            Ok(()) => return self.forget(target),
            Err(error) if error.is::<InProgress>() => return,
            Err(error) => error,
        };
        let mut cause = arcus_backup::shortened(&format!("{error:#}"), MAX_CAUSE);
        // A message with a next step has it after a semicolon.
        if !cause.contains("; ") {
            cause += "; check the storage with `arcus verify`, and see `journalctl -u arcus-agent` on this node";
        }
        let failure = Failure {
            cause,
            damaged: error.is::<Damaged>(),
        };
        let first = || (volume.into(), Failure::default(), Instant::now());
        let (_, last, _) = self.0.entry(target.into()).or_insert_with(first);
        if *last != failure {
            eprintln!("{volume}: {}", failure.cause);
            *last = failure;
        }
    }

    pub fn has(&self, volume: &str) -> bool {
        self.0.values().any(|(name, ..)| name == volume)
    }

    pub fn forget(&mut self, target: &Path) {
        self.0.remove(target);
    }

    /// By volume.
    pub fn report(&mut self, now: Instant) -> BTreeMap<String, Failure> {
        // The kubelet removes this folder with the pod.
        self.0
            .retain(|target, _| target.parent().is_some_and(Path::exists));
        let lasting =
            (self.0.values()).filter(|(_, it, since)| it.damaged || now >= *since + GRACE);
        let lasting = lasting.map(|(volume, it, _)| (volume.clone(), it.clone()));
        lasting.take(MAX_VOLUMES).collect()
    }
}

#[cfg(test)]
mod tests {
    use anyhow::anyhow;

    use super::*;

    #[test]
    fn a_failure_is_reported_until_its_cause_or_its_pod_is_gone() {
        let (pod, mut all) = (tempfile::tempdir().unwrap(), Failures(BTreeMap::new()));
        let (target, begun) = (pod.path().join("mount"), Instant::now());
        let later = || Instant::now() + GRACE;
        all.note("db", &target, &Err(anyhow!("no device")));
        all.note("db", &target, &Err(InProgress.into()));
        assert!(all.report(begun).is_empty());
        assert!(
            all.report(later())["db"]
                .cause
                .starts_with("no device; check")
        );
        all.note("db", &target, &Ok(()));
        assert!(all.report(later()).is_empty());
        all.note("db", &target, &Err(Damaged("a block".into()).into()));
        assert!(all.report(begun)["db"].damaged);
        drop(pod);
        assert!(all.report(later()).is_empty());
    }

    #[test]
    fn a_long_failure_keeps_its_cause_and_its_next_step() {
        let (pod, mut all) = (tempfile::tempdir().unwrap(), Failures(BTreeMap::new()));
        let error = anyhow!("no space; grow the storage").context("mount failed ".repeat(100));
        all.note("db", &pod.path().join("mount"), &Err(error));
        let cause = &all.report(Instant::now() + GRACE)["db"].cause;
        assert!(cause.ends_with("no space; grow the storage"), "{cause}");
        assert_eq!(cause.len(), MAX_CAUSE);
    }
}
