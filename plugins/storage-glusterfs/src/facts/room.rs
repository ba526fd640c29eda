//! How much space a brick still gives to clients. GlusterFS refuses their writes when only its reserve is free.

use crate::config::Config;
use crate::config::layout::{Brick, Layout};
use crate::facts::identity;
use crate::facts::mounts::{self, covering};
use crate::facts::volume::Volume;
use arcus_sdk::prelude::*;

/// The volume option: a percentage, or from 100 on a number of bytes.
pub const RESERVE: &str = "storage.reserve";
/// The volume option with the value to which `arcus repair` has lowered the reserve.
pub const RELEASED: &str = "user.arcus.released-reserve";

/// The disk of a brick, in bytes.
pub struct Room<'a> {
    pub layout: &'a Layout,
    pub brick: &'a Brick,
    size: u64,
    /// As for root, whose blocks on ext4 GlusterFS also uses.
    pub free: u64,
    reserve: u64,
}

impl Room<'_> {
    /// Less than this is gone with the next writes.
    pub fn least(&self) -> u64 {
        self.size / 1000
    }

    pub fn is_full(&self) -> bool {
        self.free < self.reserve.saturating_add(self.least())
    }
}

pub fn is_almost_full(brick: &Brick, mounts: &Observed<Vec<Mounted>>) -> bool {
    let disk = mounts.known().and_then(|it| covering(&brick.path, it));
    disk.and_then(mounts::percent_used) >= Some(mounts::ALMOST_FULL)
}

/// The bricks that refuse writes, the fullest first. Only a disk that is almost full costs a round trip.
pub fn full<'a, 'm>(
    cluster: &Cluster<Config>,
    layouts: &'a [Layout],
    mounts_of: impl Fn(&Node) -> &'m Observed<Vec<Mounted>>,
) -> Vec<Room<'a>> {
    let (mut bricks, mut asked) = (Vec::new(), Vec::new());
    for layout in layouts {
        for brick in &layout.bricks {
            let node = cluster.node(&brick.node);
            if let Some(node) = node.filter(|it| is_almost_full(brick, mounts_of(it))) {
                let query = probe::query("room", [brick.path.as_str(), &layout.volume]);
                asked.push(survey::one(node, query));
                bricks.push((layout, brick));
            }
        }
    }
    if asked.is_empty() {
        return Vec::new();
    }
    let answers = bricks.into_iter().zip(cluster.survey(survey::all(asked)));
    let rooms = answers.filter_map(|((layout, brick), answer)| {
        let [size, free, reserve] = read(&answer.known()?.text())?;
        Some(Room {
            layout,
            brick,
            size,
            free,
            reserve,
        })
    });
    let mut full = Vec::from_iter(rooms.filter(Room::is_full));
    full.sort_by_key(|it| it.free);
    full
}

/// Size, free space and reserve, from the output of the query `room`.
fn read(text: &str) -> Option<[u64; 3]> {
    let mut words = text.split_whitespace();
    let mut number = || words.next()?.parse::<u64>().ok();
    let (block, all, free) = (number()?, number()?, number()?);
    let size = block.checked_mul(all)?;
    // Without the option, GlusterFS keeps one percent.
    let option = words.next().unwrap_or("1").to_uppercase();
    let digits = option.trim_end_matches(|it: char| !it.is_ascii_digit());
    let value = digits.parse::<f64>().ok()?;
    let reserve = match option[digits.len()..]
        .chars()
        .next()
        .and_then(|it| "KMGT".find(it))
    {
        Some(power) => value * 1024_f64.powi(power as i32 + 1),
        None if value < 100.0 => value * size as f64 / 100.0,
        None => value,
    };
    Some([size, block.checked_mul(free)?, reserve as u64])
}

/// Whether the pool works like a GlusterFS before 3.13, and would refuse the option.
pub fn ask_too_old() -> Asks<bool> {
    identity::ask_below(31_300)
}

/// Whether the cluster file has its own reserve. GlusterFS also accepts the short name.
pub fn is_chosen(config: &Config) -> bool {
    [RESERVE, "reserve"]
        .iter()
        .any(|it| config.options.contains_key(*it))
}

/// Whether the volume has never had a reserve, or has released it. A value that somebody has set by hand stays.
pub fn lacks_reserve(config: &Config, volume: &Volume) -> bool {
    let value = volume.option(RESERVE);
    !is_chosen(config) && (value.is_none() || value == volume.option(RELEASED))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_is_a_percentage_or_a_size() {
        for (option, bytes) in [
            ("", 40_960),
            ("4", 163_840),
            ("0.5%", 20_480),
            ("12345", 12_345),
            ("2MB", 2 << 20),
            ("1gb", 1 << 30),
        ] {
            let found = read(&format!("4096 1000 10\n{option}\n"));
            assert_eq!(found, Some([4_096_000, 40_960, bytes]), "{option}");
        }
        assert_eq!(read(""), None);
    }
}
