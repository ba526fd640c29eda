//! Checks the volumes: their folders, their kind, and the space that they take.

use crate::config::Config;
use arcus_kubernetes::addon::Addon;
use arcus_kubernetes::api;
use arcus_sdk::Finding;
use arcus_sdk::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// The share of the storage, in percent, from which `verify` warns. The alert has the same limit.
const FULL: u64 = 85;
const NAMED: usize = 3;

/// A volume that has a claim, and has had its folder.
struct Volume<'a> {
    claim: &'a str,
    folder: &'a str,
    /// It has the agent's class, and only one node mounts it.
    could_be_disk: bool,
    /// The size of a disk.
    bytes: Option<u64>,
}

/// Reads the query `volumes`.
fn volumes(text: &str) -> Vec<Volume<'_>> {
    let lines = text.lines().filter_map(|it| it.strip_prefix("Bound true "));
    let all = lines.filter_map(|line| {
        let mut parts = line.split('|');
        let (claim, folder) = parts.next()?.split_once(' ')?;
        let could_be_disk = matches!(
            parts.next(),
            Some("arcus ReadWriteOnce" | "arcus ReadWriteOncePod")
        );
        let bytes = parts.next().and_then(|it| it.parse().ok());
        Some(Volume {
            claim,
            folder,
            could_be_disk,
            bytes,
        })
    });
    all.collect()
}

/// What the query `space` has counted, in bytes.
#[derive(Default)]
struct Space {
    size: u64,
    free: u64,
    /// By the name of the folder.
    claims: BTreeMap<String, u64>,
    deleted: u64,
    /// The parts that it could not count in its time.
    unfinished: BTreeSet<String>,
}

impl Space {
    fn of(output: &Output) -> Self {
        let (mut space, text) = (Self::default(), output.text());
        for line in text.lines() {
            let number = |it: &str| it.parse::<u64>().unwrap_or_default();
            match Vec::from_iter(line.split(' '))[..] {
                ["storage", block, all, free] => {
                    (space.size, space.free) =
                        (number(block) * number(all), number(block) * number(free))
                }
                ["claims", kib, name] => _ = space.claims.insert(name.into(), number(kib) << 10),
                ["deleted-claims", kib, _] => space.deleted += number(kib) << 10,
                ["unfinished", part] => _ = space.unfinished.insert(part.into()),
                _ => {}
            }
        }
        space
    }

    /// Bytes of this part, for people.
    fn amount(&self, part: &str, bytes: u64) -> String {
        let more = if self.unfinished.contains(part) {
            "at least "
        } else {
            ""
        };
        format!("{more}{}", size(bytes))
    }

    fn finding(&self, volumes: &[Volume<'_>]) -> Finding {
        let used = |it: &Volume<'_>| self.claims.get(it.folder).copied().unwrap_or_default();
        let mut largest = Vec::from_iter(volumes.iter().filter(|it| used(it) > 0));
        largest.sort_by_key(|it| std::cmp::Reverse(used(it)));
        let largest = largest.iter().take(NAMED);
        let largest = Vec::from_iter(
            largest.map(|it| format!("{} {}", it.claim, self.amount("claims", used(it)))),
        );
        let mut text = format!("{} of {} are free", size(self.free), size(self.size));
        if !largest.is_empty() {
            text += &format!("; largest claims: {}", largest.join(", "));
        }
        let promised: u64 = volumes
            .iter()
            .filter_map(|it| Some(it.bytes?.saturating_sub(used(it))))
            .sum();
        match () {
            () if self.size == 0 => unknown("the shared directory does not answer"),
            () if promised > self.free => warned(format!(
                "the disks can still grow by {}, but only {text}",
                size(promised)
            )),
            () if self.free * 100 < self.size * (100 - FULL) => warned(format!("only {text}")),
            () => passed(text),
        }
    }
}

fn size(bytes: u64) -> String {
    match bytes >> 30 {
        0..10 => format!("{} MiB", bytes.div_ceil(1 << 20)),
        gib => format!("{gib} GiB"),
    }
}

/// Adds the checks `folders`, `space`, `deleted-claims` and `disks`. `shared`: the path of that directory.
pub fn verify(cluster: &Cluster<Config>, addon: Addon<'_>, shared: &str, checks: &mut Checks) {
    // In this order, so that a volume that is created in between is not missed.
    let listed = cluster.ask_one(addon.leader, addon.query("volumes"));
    let deleted = format!("{shared}/deleted-claims");
    let probes = (
        probe::query("folders", []),
        probe::query("space", [shared]),
        probe::directory(&deleted),
    );
    let seen = cluster.ask_each([addon.leader], probes);
    let (folders, counted, kept) = seen.of(addon.leader);
    let text = api::text(&listed);
    let volumes = volumes(text.as_deref().unwrap_or_default());
    checks.of_cluster("folders").evaluate(folders, |folders| {
        let folders = folders.text();
        let folders = BTreeSet::from_iter(folders.lines());
        let missing = volumes.iter().filter(|it| !folders.contains(it.folder));
        match (
            &text,
            Vec::from_iter(missing.map(|it| format!("claims/{} of {}", it.folder, it.claim))),
        ) {
            (Err(why), _) => unknown(why),
            (_, missing) if missing.is_empty() => passed(format!("{} of {0}", volumes.len())),
            (_, missing) => pending(10, format!("missing: {}", missing.join(", "))),
        }
    });
    let space = counted.as_ref().map(Space::of);
    checks
        .of_cluster("space")
        .evaluate(&space, |it| it.finding(&volumes));
    checks.of_cluster("deleted-claims").evaluate(kept, |found| match found {
        Some(found) if found.entries > 0 => warned(format!(
            "{deleted} has a folder for each day with deleted claims: {}, with {}; remove those that nobody needs",
            found.entries,
            space.known().map_or("unknown size".into(), |it| it.amount("deleted-claims", it.deleted))
        )),
        _ => passed("none"),
    });
    if let Some(first) = volumes
        .iter()
        .find(|it| it.could_be_disk && !cluster.config.disks)
    {
        checks.of_cluster("disks").warned(format!(
            "claims such as {} are folders, which can fill the storage; for new claims, write `disks: true` below `agent`",
            first.claim
        ));
    }
}
