//! Checks the volumes: their folders, their kind, and the space that they take.

use crate::config::Config;
use crate::settings;
use crate::state::State;
use crate::volumes::{self, Volume};
use arcus_agent_types::FULL;
use arcus_sdk::contract::text::size;
use arcus_sdk::prelude::*;
use arcus_sdk::{DISK_DIRECTORY, Finding};
use std::collections::{BTreeMap, BTreeSet};

const NAMED: usize = 3;

/// What the query `space` has counted, in bytes.
#[derive(Default)]
struct Space {
    size: u64,
    free: u64,
    /// By the name of the folder.
    claims: BTreeMap<String, u64>,
    deleted: u64,
    /// The size of each disk's file.
    disks: BTreeMap<String, u64>,
    /// Paths of the files of interrupted work.
    leftovers: Vec<String>,
    /// The directory is no mount point.
    is_bare: bool,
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
                ["disk", bytes, name] => _ = space.disks.insert(name.into(), number(bytes)),
                ["leftover", path] => space.leftovers.push(path.into()),
                ["bare"] => space.is_bare = true,
                ["unfinished", part] => _ = space.unfinished.insert(part.into()),
                _ => {}
            }
        }
        space
    }

    /// Adds the place for disks. `names`: the volumes in the shared directory. `known`: all volumes of Kubernetes.
    fn add(&mut self, place: Self, names: &BTreeSet<&str>, known: Option<&Vec<Volume>>) {
        let known = known.map(|all| BTreeSet::from_iter(all.iter().map(|it| it.folder.as_str())));
        for (name, bytes) in place.disks {
            let path = format!("{DISK_DIRECTORY}/claims/{name}");
            if self.disks.contains_key(&name) {
                self.leftovers.push(format!(
                    "{path} (pods get the disk in the shared directory)"
                ));
                continue;
            }
            if names.contains(name.as_str()) {
                self.leftovers
                    .push(format!("the folder claims/{name} (pods get {path})"));
            } else if known.as_ref().is_some_and(|it| !it.contains(name.as_str())) {
                self.leftovers
                    .push(format!("{path} (it has no PersistentVolume)"));
            }
            self.disks.insert(name, bytes);
        }
        // Usually both are on the same devices. If not, the one with less room counts.
        if place.free < self.free {
            (self.size, self.free) = (place.size, place.free);
        }
        self.deleted += place.deleted;
        self.claims.extend(place.claims);
        self.leftovers.extend(place.leftovers);
        self.unfinished.extend(place.unfinished);
    }

    /// The claims that are larger than their disks.
    fn small_disks(&self, volumes: &[Volume]) -> Vec<String> {
        let small = |it: &Volume| {
            let (has, wanted) = (*self.disks.get(&it.folder)?, it.bytes()?);
            (has >> 20 < wanted >> 20).then(|| {
                format!(
                    "the disk of {} has {} instead of {}",
                    it.claim(),
                    size(has),
                    size(wanted)
                )
            })
        };
        volumes.iter().filter_map(small).collect()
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

    fn used(&self, volume: &Volume) -> u64 {
        self.claims.get(&volume.folder).copied().unwrap_or_default()
    }

    fn is_almost_full(&self) -> bool {
        self.free * 100 < self.size * (100 - FULL)
    }

    /// The free space, and the largest claims.
    fn summary(&self, volumes: &[Volume]) -> String {
        let mut largest = Vec::from_iter(volumes.iter().filter(|it| self.used(it) > 0));
        largest.sort_by_key(|it| std::cmp::Reverse(self.used(it)));
        let largest = largest.iter().take(NAMED);
        let largest = Vec::from_iter(
            largest.map(|it| format!("{} {}", it.claim(), self.amount("claims", self.used(it)))),
        );
        let mut text = format!("{} of {} are free", size(self.free), size(self.size));
        if !largest.is_empty() {
            text += &format!("; largest claims: {}", largest.join(", "));
        }
        text
    }

    fn finding(&self, volumes: &[Volume]) -> Finding {
        let text = self.summary(volumes);
        let promised: u64 = volumes
            .iter()
            .filter_map(|it| Some(it.bytes()?.saturating_sub(self.used(it))))
            .sum();
        match () {
            () if self.size == 0 => unknown("the shared directory does not answer"),
            () if promised > self.free => warned(format!(
                "the disks can still grow by {}, but only {text}",
                size(promised)
            )),
            () if self.is_almost_full() => warned(format!("only {text}")),
            () => passed(text),
        }
    }
}

probes! {
    struct Directory(path: &str) {
        counted: Observed<Output> = probe::query("space", [path]),
        kept: Observed<Option<DirectoryFact>> = probe::directory(format!("{path}/deleted-claims")),
    }

    struct Facts(shared: &str, place: Option<&str>) {
        folders: Observed<Output> = probe::query("folders", []),
        shared: Directory = Directory::ask(shared),
        place: Option<Directory> = place.map(Directory::ask),
    }
}

/// The count of the place for disks. Its bare mount point must not look like a place that has lost all disks.
fn of_place(counted: &Observed<Output>, node: &Node) -> Observed<Space> {
    match counted.as_ref().map(Space::of) {
        Known(place) if place.is_bare || place.size == 0 => {
            let message = format!(
                "{DISK_DIRECTORY} is not mounted on {}, or does not answer",
                node.name
            );
            Unknown(
                problem("agent.no-disk-directory", message)
                    .on(node)
                    .help("run `arcus apply`")
                    .retryable(),
            )
        }
        place => place,
    }
}

/// The volumes in use, and what the storage has of them. For a repair.
pub struct Stored {
    volumes: Vec<Volume>,
    /// The entries of `claims` in the shared directory.
    names: String,
    space: Space,
}

impl Stored {
    /// `None`: the API or the storage does not answer, which other repairs may solve.
    pub fn look(cluster: &Cluster<Config>, leader: &Node) -> Option<Self> {
        let shared = &arcus_sdk::shared::attached(cluster)?.path;
        let mut volumes = cluster
            .ask_node(leader, probe::list::<Volume>())
            .or_problem()
            .ok()?;
        let seen = cluster.ask_node(
            leader,
            Facts::ask(shared, settings::disk_directory(cluster)),
        );
        let mut space = Space::of(seen.shared.counted.known()?);
        if let Some(place) = &seen.place {
            space.add(
                of_place(&place.counted, leader).or_problem().ok()?,
                &BTreeSet::new(),
                None,
            );
        }
        volumes.retain(Volume::is_in_use);
        let names = seen.folders.known().filter(|it| !it.truncated)?.text();
        (space.size > 0 && !space.is_bare).then_some(Self {
            volumes,
            names,
            space,
        })
    }

    pub fn missing(&self) -> Vec<&Volume> {
        let names = BTreeSet::from_iter(self.names.lines());
        without_files(&self.volumes, &names, Some(&self.space))
    }

    /// Warns if the storage is almost full.
    pub fn name_largest(&self, plan: &mut Plan) {
        let Self { space, volumes, .. } = self;
        if space.is_almost_full() {
            let deleted = space.amount("deleted-claims", space.deleted);
            let message = format!(
                "only {}; `deleted-claims` has {deleted}",
                space.summary(volumes)
            );
            plan.warn(problem("agent.almost-full", message).help(
                "stop the pods that fill it. After deleting files in a disk, run `arcus-agent trim` on the node of its pod; after deleting a claim, run `arcus volumes --delete-copies`",
            ));
        }
    }
}

/// `names`: the folders of the shared directory. `place` has the disks.
fn without_files<'a>(
    volumes: &'a [Volume],
    names: &BTreeSet<&str>,
    place: Option<&Space>,
) -> Vec<&'a Volume> {
    let exists =
        |it: &str| names.contains(it) || place.is_some_and(|own| own.disks.contains_key(it));
    volumes.iter().filter(|it| !exists(&it.folder)).collect()
}

fn folders_finding(all: usize, missing: &[&Volume]) -> Finding {
    let Some(first) = missing.first() else {
        return passed(format!("{all} of {all}"));
    };
    let names = missing
        .iter()
        .map(|it| format!("claims/{} of {}", it.folder, it.claim()));
    pending(10, format!("missing: {}", Vec::from_iter(names).join(", "))).help(format!(
        "run `arcus repair`, which looks for the files in `deleted-claims`; `arcus restore --claim {}` takes them from the backup",
        first.claim()
    ))
}

fn deleted<'a>(directories: impl Iterator<Item = (&'a str, &'a Directory)>) -> Finding {
    let mut found = Vec::new();
    for (path, Directory { counted, kept }) in directories {
        match kept {
            Unknown(problem) => return unknown(problem.message.clone()),
            Known(Some(kept)) if kept.entries > 0 => found.push(format!(
                "{path}/deleted-claims has the files of deleted claims (folders: {}, size: {})",
                kept.entries,
                (counted.known().map(Space::of)).map_or("unknown".into(), |it| it
                    .amount("deleted-claims", it.deleted))
            )),
            Known(_) => {}
        }
    }
    match found.is_empty() {
        true => passed("none"),
        false => warned(found.join("; ") + "; remove those that nobody needs"),
    }
}

fn leftovers(space: &Space) -> Finding {
    match space.leftovers.join(", ") {
        all if all.is_empty() => passed("none"),
        all => warned(format!(
            "no pod uses {all}; unless a restore or a repair runs, remove what nobody needs"
        )),
    }
}

/// Adds the checks of volumes. `shared`: the path of that directory.
/// It reads the folders after `listed`, so that a volume that is created in between does not seem to lack its folder.
pub fn verify(
    cluster: &Cluster<Config>,
    leader: &Node,
    shared: &str,
    listed: &Observed<Vec<Volume>>,
    state: &Observed<State>,
    checks: &mut Checks,
) {
    // After a migration, only the next apply mounts the place of the new storage.
    let disks = arcus_sdk::shared::attached(cluster).and(settings::disk_directory(cluster));
    let seen = cluster.ask_node(leader, Facts::ask(shared, disks));
    let mut volumes = listed.known().cloned().unwrap_or_default();
    volumes.retain(Volume::is_in_use);
    let folders = &seen.folders;
    let names = folders.known().map(|it| it.text()).unwrap_or_default();
    let names = BTreeSet::from_iter(names.lines());
    let place = seen.place.as_ref().map(|it| of_place(&it.counted, leader));
    checks
        .of_cluster("folders")
        .evaluate(folders, |_| match (listed, &place) {
            (Unknown(problem), _) | (_, Some(Unknown(problem))) => unknown(problem.message.clone()),
            _ => {
                let disks = place.as_ref().and_then(Observed::known);
                folders_finding(volumes.len(), &without_files(&volumes, &names, disks))
            }
        });
    let mut space = seen.shared.counted.as_ref().map(Space::of);
    match (&mut space, place) {
        (Known(space), Some(Known(place))) => space.add(place, &names, listed.known()),
        (_, Some(Unknown(problem))) => space = Unknown(problem),
        _ => {}
    }
    let small = space
        .known()
        .map(|it| it.small_disks(&volumes))
        .unwrap_or_default();
    (checks.of_cluster("volumes")).evaluate(state, |it| volumes::finding(it, &volumes, &small));
    (checks.of_cluster("space")).evaluate(&space, |it| it.finding(&volumes));
    let directories = [Some((shared, &seen.shared)), disks.zip(seen.place.as_ref())];
    (checks.of_cluster("deleted-claims")).is(deleted(directories.into_iter().flatten()));
    checks.of_cluster("leftovers").evaluate(&space, leftovers);
    if let Some(first) = volumes
        .iter()
        .find(|it| it.could_be_disk() && !cluster.config.disks)
    {
        checks.of_cluster("disks").warned(format!(
            "claims such as {} are folders, which can fill the storage; for new claims, write `disks: true` below `agent`",
            first.claim()
        ));
    }
}
