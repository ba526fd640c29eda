//! Compares the replica sets of a volume with those of the cluster file.

use crate::config::layout::{Brick, Layout};
use crate::facts::identity::Identity;
use crate::facts::volume::{Listed, Volume};

/// What gives an existing volume the bricks of the cluster file. No set is removed or regrouped.
#[derive(Default)]
pub struct Change<'a> {
    /// The sets of the cluster file, in the order that the volume then has.
    pub sets: Vec<&'a [Brick]>,
    /// Bricks on machines that have left the cluster file, each with its successor. At most one in a set.
    pub moved: Vec<(Listed, &'a Brick)>,
    /// The bricks of new sets.
    pub added: Vec<&'a Brick>,
}

impl<'a> Change<'a> {
    /// `None`: the volume differs in another way.
    pub fn find(volume: &Volume, identity: &Identity, layout: &'a Layout) -> Option<Self> {
        let is = |old: &Listed, new: &Brick| {
            identity.keeper(old) == Some(&new.node)
                && old.path == new.path
                && old.arbiter == new.arbiter
        };
        let (mut change, mut unused) = (Self::default(), Vec::from_iter(layout.sets()));
        for found in volume.sets() {
            let exists = |new: &&Brick| found.iter().any(|old| is(old, new));
            let place = unused
                .iter()
                .position(|set| set.iter().any(|it| exists(&it)))?;
            let set = unused.remove(place);
            let gone = found
                .iter()
                .filter(|old| !set.iter().any(|new| is(old, new)));
            let missing = set.iter().filter(|it| !exists(it));
            match (&Vec::from_iter(gone)[..], &Vec::from_iter(missing)[..]) {
                ([], []) => {}
                (&[old], &[new])
                    if identity.keeper(old).is_none() && old.arbiter == new.arbiter =>
                {
                    change.moved.push((old.clone(), new))
                }
                _ => return None,
            }
            change.sets.push(set);
        }
        change.added.extend(unused.iter().copied().flatten());
        change.sets.extend(unused);
        (!volume.bricks.is_empty()).then_some(change)
    }

    /// The bricks that the volume does not have yet.
    pub fn new_bricks(&self) -> impl Iterator<Item = &'a Brick> {
        let moved = self.moved.iter().map(|(_, new)| *new);
        moved.chain(self.added.iter().copied())
    }
}

/// The setting `sets` that describes the volume as it is.
pub fn written(volume: &Volume, identity: &Identity) -> String {
    let sets = volume.sets().map(|set| {
        let names = set.iter().map(|it| identity.keeper(it).unwrap_or(&it.host));
        let names = Vec::from_iter(names).join(", ");
        format!("{{ nodes: [{names}], brick: {} }}", set[0].path)
    });
    format!("`sets: [{}]`", Vec::from_iter(sets).join(", "))
}
