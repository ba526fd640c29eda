//! Chooses the servers that have all writes of a disk, and lets them clone it.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use arcus_agent_types::clones::StoredCopy;

use super::session::{Order, Peer};

/// A stored copy, with the place of its server among the peers.
pub type Located = (usize, StoredCopy);

/// A disk that is being cloned.
pub struct Cloning {
    pub volume: String,
    key: String,
    /// One copy of each part.
    pub chosen: Vec<Located>,
}

/// All that answer, in the order of the servers.
fn inspect(servers: &mut [Peer], volume: &str, key: Option<&str>) -> Result<Vec<Located>> {
    let order = Order::Inspect {
        volume: volume.into(),
        key: key.map(String::from),
    };
    let sent = Vec::from_iter(servers.iter_mut().map(|it| it.send(&order)));
    let (mut all, mut failure) = (Vec::new(), None);
    for (place, (server, sent)) in servers.iter_mut().zip(sent).enumerate() {
        match sent.and_then(|()| server.receive::<Vec<StoredCopy>>()) {
            Ok(copies) => all.extend(copies.into_iter().map(|it| (place, it))),
            Err(error) => failure = Some(error),
        }
    }
    failure.filter(|_| all.is_empty()).map_or(Ok(all), Err)
}

/// For each part, the first copy that has data, and of which enough servers say that it has missed nothing.
fn choose(all: &[Located]) -> Result<Vec<Located>> {
    let parts = all.first().context("the storage offers no clones")?.1.parts;
    ensure!(
        all.iter().all(|it| it.1.parts == parts),
        "the storage is growing"
    );
    let of_part = |part| {
        let copies = Vec::from_iter(all.iter().filter(|it| it.1.part == part));
        let has_witnesses = copies
            .first()
            .is_some_and(|it| copies.len() >= it.1.witnesses);
        ensure!(has_witnesses, "too few servers of the storage answer");
        ensure!(
            copies.iter().any(|it| it.1.folder.is_some()),
            "the storage cannot clone files; its servers need XFS or Btrfs"
        );
        let is_current = |id| copies.iter().all(|it| !it.1.outdated.contains(id));
        let good = copies
            .iter()
            .find(|it| it.1.folder.is_some() && is_current(&it.1.id));
        good.map(|it| Located::clone(it))
            .context("each copy in the storage needs healing")
    };
    (0..parts).map(of_part).collect()
}

fn key_of(chosen: &[Located]) -> Option<&String> {
    chosen.iter().find_map(|it| it.1.key.as_ref())
}

impl Cloning {
    /// Makes clones while the pod writes, so that a freeze has to wait only for the last changes.
    pub fn begin(servers: &mut [Peer], volume: &str) -> Result<Self> {
        let chosen = choose(&inspect(servers, volume, None)?)?;
        let mut own = Self {
            volume: volume.into(),
            key: key_of(&chosen).context("no server has the disk")?.clone(),
            chosen,
        };
        own.update(servers).map(|()| own)
    }

    /// Asks the servers first: if a copy is healed while it is cloned, nobody knows afterwards that it was outdated.
    pub fn update(&mut self, servers: &mut [Peer]) -> Result<()> {
        self.chosen = choose(&inspect(servers, &self.volume, Some(&self.key))?)?;
        ensure!(
            key_of(&self.chosen) == Some(&self.key),
            "the disk was replaced"
        );
        let mut sent = Vec::new();
        for (place, copy) in &self.chosen {
            sent.push(servers[*place].send(&Order::Clone {
                volume: self.volume.clone(),
                key: self.key.clone(),
                copy: copy.id.clone(),
                folder: copy.folder.clone().unwrap_or_default(),
            }));
        }
        // Each answer must be read, also after an error.
        let answers = (self.chosen.iter().zip(sent))
            .map(|(it, sent)| sent.and_then(|()| servers[it.0].receive::<()>()));
        Vec::from_iter(answers).into_iter().collect()
    }

    /// By their offsets: the end of each range, and its place in `chosen`.
    pub fn ranges(&self) -> Result<BTreeMap<u64, (u64, usize)>> {
        let of_copy = self.chosen.iter().enumerate();
        let all = of_copy.flat_map(|(place, it)| {
            it.1.ranges
                .iter()
                .map(move |it| (it.0, (it.0 + it.1, place)))
        });
        let mut all = Vec::from_iter(all);
        all.sort_unstable();
        let is_whole = all.first().is_some_and(|it| it.0 == 0)
            && all.is_sorted_by(|one, next| one.1.0 <= next.0);
        ensure!(
            is_whole,
            "the parts of the disk in the storage do not fit together"
        );
        Ok(all.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each copy is its id, whose first digit is its part. `!` follows an arbiter, and `>ID` names an outdated copy.
    fn chosen(copies: &str, parts: usize) -> Option<String> {
        let copy = |text: &str| {
            let mut words = text.split('>');
            let id = words.next().unwrap();
            let copy = StoredCopy {
                id: id.into(),
                part: id[..1].parse().unwrap(),
                parts,
                witnesses: 2,
                outdated: words.map(String::from).collect(),
                folder: (!id.ends_with('!')).then(|| "/data".into()),
                ..StoredCopy::default()
            };
            (0, copy)
        };
        let all = choose(&Vec::from_iter(copies.split(' ').map(copy))).ok()?;
        Some(Vec::from_iter(all.into_iter().map(|it| it.1.id)).join(" "))
    }

    #[test]
    fn only_a_copy_with_data_that_nobody_calls_outdated_is_cloned() {
        for (copies, parts, wanted) in [
            ("0a 0b 0c", 1, Some("0a")),
            ("0a 0b>0a 0c", 1, Some("0b")),
            ("0a 0b 0c!>0a", 1, Some("0b")),
            ("0c! 0b", 1, Some("0b")),
            ("0a 0c!>0a", 1, None),
            ("0a>0b 0b>0a", 1, None),
            ("0a", 1, None),
            ("0a 1a 0b 1b>1a", 2, Some("0a 1b")),
            ("0a 0b 0c 1a", 2, None),
            ("0a 0b 0c", 2, None),
        ] {
            assert_eq!(chosen(copies, parts).as_deref(), wanted, "{copies}");
        }
    }
}
