//! Chooses the snapshots of a restore.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, bail};
use arcus_backup_types::CHOICE;

use super::catalog::{Backup, Catalog};
use super::snapshot::{Content, Member, Part, Snapshot};
use super::{DUMPS, REST, date};
use crate::compat::claim_of;

/// The snapshot of a volume or dump, in a backup that names it.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    pub backup: &'a Backup,
    pub member: &'a Member,
    pub id: &'a str,
}

pub fn sources(backup: &Backup) -> impl Iterator<Item = Source<'_>> {
    (backup.list.members.iter()).filter_map(move |member| {
        Some(Source {
            backup,
            member,
            id: member.id.as_ref()?,
        })
    })
}

/// What the operator has said about the backup to restore.
#[derive(Clone, Copy)]
pub enum Choice<'a> {
    Last,
    /// In UTC, as [`date`] writes it.
    Before(&'a str),
    /// With blanks between them.
    Ids(&'a str),
}

impl<'a> Choice<'a> {
    pub fn of(before: Option<&'a str>) -> Self {
        before.map_or(Self::Last, |it| {
            it.strip_prefix(CHOICE).map_or(Self::Before(it), Self::Ids)
        })
    }

    fn allows(self, catalog: &Catalog, id: &str, time: i64) -> bool {
        match self {
            Self::Last => time <= catalog.limit(),
            Self::Before(end) => date(time).as_str() < end,
            Self::Ids(all) => all.split(' ').any(|it| it == id),
        }
    }

    /// The id for [`of_claim`].
    pub fn of_volumes<'c: 'a>(self, catalog: &'c Catalog) -> Option<&'a str> {
        let found = (catalog.backups.iter()).rfind(|it| self.allows(catalog, &it.id, it.time));
        match (found, self) {
            (None, Self::Ids(one)) => Some(one),
            _ => found.map(|it| &*it.id),
        }
    }

    /// The last backup of Kubernetes that has the objects of this namespace.
    pub fn of_namespace<'c>(self, catalog: &'c Catalog, name: &str) -> Option<&'c Snapshot> {
        catalog.of_kubernetes().rfind(|it| {
            matches!(&it.content, Content::Kubernetes { namespaces, .. } if namespaces.iter().any(|it| it == name))
                && self.allows(catalog, &it.id, it.time)
        })
    }

    /// The snapshot of a volume that goes with these objects: the last one before the next backup of Kubernetes.
    pub fn with_objects<'c>(
        self,
        catalog: &'c Catalog,
        objects: &Snapshot,
        path: &str,
    ) -> Option<Source<'c>> {
        let next = catalog.of_kubernetes().find(|it| it.time > objects.time);
        let fits = |it: &&Backup| match self {
            Self::Ids(_) => self.allows(catalog, &it.id, it.time),
            _ => {
                self.allows(catalog, &it.id, it.time) && next.is_none_or(|next| it.time < next.time)
            }
        };
        let chosen = catalog.backups.iter().filter(fits);
        let own = chosen.flat_map(sources).filter(|it| it.member.path == path);
        own.last()
    }
}

/// Each snapshot of each volume that the claim of this one has had, the oldest first.
pub fn copies_of_claim<'a>(catalog: &'a Catalog, path: &str) -> Vec<Source<'a>> {
    let all = catalog.backups.iter().flat_map(sources);
    let own = all.filter(|it| {
        it.id == it.backup.id
            || (!it.member.is_in_whole && claim_of(&it.member.path) == claim_of(path))
    });
    let mut seen = BTreeSet::new();
    own.filter(|it| seen.insert(it.id)).collect()
}

/// The snapshot for this volume. `id`: that of a backup, or of one of [`copies_of_claim`].
/// If the backup has no volume of this claim, the result is the rest of the shared directory, which can have it.
pub fn of_claim<'a>(catalog: &'a Catalog, id: &str, path: &str) -> Result<Source<'a>> {
    let Some(backup) = catalog.backup(id) else {
        let Some(chosen) = copies_of_claim(catalog, path)
            .into_iter()
            .find(|it| it.id == id)
        else {
            bail!("a newer backup has replaced the chosen one; run `arcus restore` again");
        };
        return Ok(chosen);
    };
    // A volume without a snapshot takes part, or an older volume would return in its place.
    let rank = |it: &Member| {
        (
            it.path == path && it.id.is_some(),
            it.facts.is_bound,
            it.id.is_none() && it.path != path,
        )
    };
    let mut own = Vec::from_iter(
        (backup.list.members.iter()).filter(|it| claim_of(&it.path) == claim_of(path)),
    );
    let best = own.iter().map(|it| rank(it)).max();
    own.retain(|it| Some(rank(it)) == best && (it.path != path || it.id.is_some()));
    let wanted = own.first().map_or(REST, |it| &it.path);
    match sources(backup).find(|it| it.member.path == wanted) {
        Some(source) if own.len() < 2 => Ok(source),
        _ => bail!(
            "this backup has no single folder of this PVC{}",
            choices(catalog, path)
        ),
    }
}

/// The end of a message: the last snapshot with files of each volume of this claim.
pub fn choices(catalog: &Catalog, path: &str) -> String {
    let all = copies_of_claim(catalog, path)
        .into_iter()
        .filter(|it| !it.member.facts.is_empty && !it.member.is_in_whole);
    let last = BTreeMap::from_iter(all.map(|it| (&it.member.path, it)));
    let describe = |it: Source<'_>| {
        format!(
            "; `--from {}` has {} as on {} UTC",
            it.id,
            it.member.path,
            date(it.member.time)
        )
    };
    last.into_values().map(describe).collect()
}

/// Whether the claim of this volume has had another one with files.
pub fn has_other_volume(catalog: &Catalog, path: &str) -> bool {
    (copies_of_claim(catalog, path).iter())
        .any(|it| !it.member.facts.is_empty && !it.member.is_in_whole && it.member.path != path)
}

/// Whether the source is empty because the claim was created again: only an earlier volume had files.
pub fn hides_earlier_volume(catalog: &Catalog, source: Source<'_>) -> bool {
    let all = copies_of_claim(catalog, &source.member.path).into_iter();
    let with_files =
        Vec::from_iter(all.filter(|it| !it.member.facts.is_empty && !it.member.is_in_whole));
    source.member.facts.is_empty
        && !with_files.is_empty()
        && with_files
            .iter()
            .all(|it| it.member.path != source.member.path)
}

/// The dumps of a backup.
pub fn dumps<'a>(
    catalog: &'a Catalog,
    backup: &'a Backup,
) -> impl Iterator<Item = (Source<'a>, &'a Part)> {
    sources(backup)
        .filter_map(|it| Some((it, catalog.part(it.member).filter(|it| it.pod().is_some())?)))
}

/// Whether each claim of a dump's pod is a volume, and all its volumes pass this test.
pub fn all_volumes(dump: &Part, test: impl Fn(&String) -> bool) -> bool {
    dump.volumes.len() >= dump.claims.len().max(1) && dump.volumes.iter().all(test)
}

/// The arguments of `arcus-backup dump` that get this dump.
pub fn dump_arguments(dump: Source<'_>) -> String {
    format!(
        "{} --before '{}'",
        &dump.member.path[DUMPS.len()..],
        date(dump.backup.time + 1)
    )
}

/// The dump in the last backup before a time that has one. The name of a pod wins over that of a claim.
pub fn dump<'a>(
    catalog: &'a Catalog,
    namespace: &str,
    name: &str,
    before: i64,
) -> Result<Source<'a>> {
    let pods = |all: &mut dyn Iterator<Item = Source<'_>>| {
        let names = BTreeSet::from_iter(all.filter_map(|it| it.member.path.strip_prefix(DUMPS)));
        if names.is_empty() {
            "none".into()
        } else {
            Vec::from_iter(names).join(" ")
        }
    };
    for backup in catalog.backups.iter().rev().filter(|it| it.time < before) {
        if let Some((own, _)) =
            dumps(catalog, backup).find(|it| it.1.pod() == Some((namespace, name)))
        {
            return Ok(own);
        }
        let of_claim = dumps(catalog, backup).filter(|it| it.1.is_dump_of(namespace, name));
        match Vec::from_iter(of_claim.map(|it| it.0))[..] {
            [] => {}
            [one] => return Ok(one),
            ref several => bail!(
                "several pods with this claim have a dump; name one of them: {}",
                pods(&mut several.iter().copied())
            ),
        }
    }
    let all = pods(&mut catalog.backups.iter().flat_map(sources));
    bail!("the repository has no such dump of {namespace}/{name}; pods with dumps: {all}")
}

/// The files that a node had at the time of a backup of Kubernetes, or else its first ones.
pub fn files<'a>(catalog: &'a Catalog, node: &'a str, backup: &str) -> Option<&'a Snapshot> {
    let earlier = BTreeSet::from_iter(
        catalog
            .snapshots
            .iter()
            .map(|it| &it.id)
            .take_while(|it| *it != backup),
    );
    let last = catalog
        .files_of(node)
        .filter(|it| earlier.contains(&it.id))
        .last();
    last.or_else(|| catalog.files_of(node).next())
}
