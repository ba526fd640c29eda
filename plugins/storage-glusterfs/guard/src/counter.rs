//! The counters on the disk of a brick.
//!
//! A brick counts for each of its copies, and shows a number only after it is on the disk. So no power loss makes it lower
//! than what that copy remembers. It counts only after it has compared the two, so a reverted brick never catches up.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{ErrorKind, Write as _};
use std::path::Path;

use anyhow::Result;
use serde::{Deserialize, Serialize};

/// In the brick, so that it goes back in time with the files, and leaves with them.
const FILE: &str = ".glusterfs/arcus-counter.json";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Counter {
    /// A brick that is filled again gets another one.
    id: String,
    /// It has gone back in time.
    pub behind: bool,
    /// By the id of the copy. Former copies stay, because a snapshot can bring one back.
    copies: BTreeMap<String, Pair>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct Pair {
    own: u64,
    /// The highest number that the copy has shown to this brick.
    seen: u64,
}

/// Only the process of a brick creates this directory.
pub fn is_brick(path: &str) -> bool {
    Path::new(path).join(".glusterfs/indices").is_dir()
}

impl Counter {
    fn new() -> Self {
        Self {
            id: format!("{:016x}", RandomState::new().hash_one(0)),
            ..Self::default()
        }
    }

    /// `None`: the directory is no brick.
    pub(crate) fn read(brick: &str) -> Result<Option<Self>> {
        match fs::read(Path::new(brick).join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Ok(is_brick(brick).then(Self::new))
            }
            content => Ok(Some(serde_json::from_slice(&content?)?)),
        }
    }

    pub(crate) fn store(&self, brick: &str) -> Result<()> {
        let path = Path::new(brick).join(FILE);
        let new = path.with_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.sync_all()?;
        fs::rename(new, &path)?;
        Ok(File::open(path.with_file_name(""))?.sync_all()?)
    }

    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    fn pair(&self, other: &Self) -> Pair {
        self.copies.get(&other.id).copied().unwrap_or_default()
    }

    /// Whether it remembers a later state of the other brick.
    pub(crate) fn is_ahead_of(&self, other: &Self) -> bool {
        self.pair(other).seen > other.pair(self).own
    }

    /// Whether its word is enough to open the other brick.
    pub(crate) fn vouches_for(&self, other: &Self) -> bool {
        !self.behind && self.pair(other).seen > 0 && !self.is_ahead_of(other)
    }

    /// Whether a copy can remember it.
    pub(crate) fn has_counted(&self) -> bool {
        !self.copies.is_empty()
    }

    /// One round. `is_complete`: the nodes of all copies have answered, also if one has no brick.
    pub(crate) fn count(&mut self, copies: &[&Self], is_complete: bool) {
        self.behind = self.behind && !is_complete || copies.iter().any(|it| it.is_ahead_of(self));
        if self.behind {
            return;
        }
        for copy in copies {
            let shown = copy.pair(self).own;
            let pair = self.copies.entry(copy.id.clone()).or_default();
            (pair.own, pair.seen) = (pair.own + 1, pair.seen.max(shown));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Set = [Counter; 3];

    /// Each brick that is on compares itself with the others that are on.
    fn run(set: &mut Set, on: &[usize], rounds: usize) {
        for own in on.iter().cycle().take(rounds * on.len()) {
            let shown = set.clone();
            let copies = Vec::from_iter(on.iter().filter(|it| *it != own).map(|it| &shown[*it]));
            set[*own].count(&copies, on.len() == 3);
        }
    }

    fn started() -> Set {
        let mut set = [(); 3].map(|()| Counter::new());
        run(&mut set, &[0, 1, 2], 3);
        set
    }

    fn behind(set: &Set) -> [bool; 3] {
        set.each_ref().map(|it| it.behind)
    }

    #[test]
    fn no_sequence_of_power_losses_raises_an_alarm() {
        let choices: [&[usize]; 7] = [
            &[0],
            &[2],
            &[0, 1],
            &[2, 1],
            &[0, 2],
            &[0, 1, 2],
            &[2, 1, 0],
        ];
        for mut sequence in 0..7_usize.pow(4) {
            let mut set = started();
            for _ in 0..4 {
                run(&mut set, choices[sequence % 7], 1);
                assert_eq!(behind(&set), [false; 3]);
                sequence /= 7;
            }
        }
    }

    #[test]
    fn a_reverted_brick_stays_behind_until_it_is_filled_again() {
        let mut set = started();
        let snapshot = set[2].clone();
        run(&mut set, &[0, 1, 2], 2);
        for _ in 0..2 {
            set[2] = snapshot.clone();
            for on in [&[2][..], &[1, 2], &[2], &[0, 1, 2]] {
                run(&mut set, on, 50);
            }
            assert_eq!(behind(&set), [false, false, true]);
            assert!(set[0].is_ahead_of(&set[2]) && !set[0].vouches_for(&set[2]));
            set[2] = Counter::new();
            run(&mut set, &[0, 1, 2], 2);
            assert_eq!(behind(&set), [false; 3]);
        }
    }

    #[test]
    fn of_three_snapshots_only_the_newest_serves_in_any_order_of_reverts() {
        let mut live = started();
        let snapshots: Set = std::array::from_fn(|place| {
            run(&mut live, &[0, 1, 2], 2);
            live[place].clone()
        });
        run(&mut live, &[0, 1, 2], 9);
        for order in [
            [0, 1, 2],
            [0, 2, 1],
            [1, 0, 2],
            [1, 2, 0],
            [2, 0, 1],
            [2, 1, 0],
        ] {
            // All machines are off in between, or the others keep running.
            for are_off in [false, true] {
                let mut set = live.clone();
                for (done, place) in order.into_iter().enumerate() {
                    set[place] = snapshots[place].clone();
                    run(&mut set, if are_off { &order[..=done] } else { &order }, 20);
                }
                assert_eq!(behind(&set), [true, true, false], "{order:?} {are_off}");
            }
        }
    }
}
