//! Describes the backups for the plugin. README.md lists the lines.

use std::collections::{BTreeMap, BTreeSet};

use super::catalog::{Backup, Catalog};
use super::snapshot::{Content, Member};
use super::{DAY, date};

/// What a backup of the volumes has, and lacks.
pub struct Summary<'a> {
    pub backup: &'a Backup,
    /// How long the last run over all volumes took that has ended.
    pub took: i64,
    /// It decides whether the backup is late.
    pub oldest: Option<&'a Member>,
    /// Their run has tried them in vain.
    pub behind: Vec<&'a Member>,
}

pub fn summaries(catalog: &Catalog) -> Vec<Summary<'_>> {
    let (mut all, mut known, mut ended, mut took) =
        (Vec::new(), BTreeSet::new(), BTreeSet::new(), 0);
    let last = catalog.last().map(|it| &it.id);
    for backup @ Backup { id, time, list } in &catalog.backups {
        // An expired list can stay for one volume, without the others.
        let counts = |it: &&Member| {
            (!it.path.is_empty() || Some(id) == last) && !list.waiting.contains(&it.path)
        };
        let members = || list.members.iter().filter(counts);
        if list.is_finished {
            known.extend(members().map(|it| &it.path));
            if ended.insert(list.full) {
                took = (time - list.full).clamp(0, DAY);
            }
        }
        // While a run is at work, a volume that no finished run has seen is not late.
        let dated =
            members().filter(|it| it.id.is_some() || known.is_empty() || known.contains(&it.path));
        all.push(Summary {
            backup,
            took,
            oldest: dated.min_by_key(|it| it.time),
            behind: members().filter(|it| list.is_behind(it)).collect(),
        });
    }
    all
}

/// The text of the note `catalog`.
pub fn text(catalog: &Catalog) -> String {
    let mut lines = Vec::new();
    for it in catalog.of_kubernetes() {
        lines.push(format!(
            "kubernetes {} {} {}",
            it.id,
            it.time,
            date(it.time)
        ));
        if let Content::Kubernetes { kib: Some(kib), .. } = it.content {
            lines.push(format!("size {} {kib}", it.id));
        }
    }
    lines.extend(summaries(catalog).iter().flat_map(describe));
    lines.extend(catalog.last().into_iter().flat_map(|it| marks(catalog, it)));
    lines.into_iter().map(|it| it + "\n").collect()
}

fn date_or_never(time: i64) -> String {
    if time == 0 {
        "never".into()
    } else {
        date(time)
    }
}

fn describe(
    Summary {
        backup,
        took,
        oldest,
        behind,
    }: &Summary<'_>,
) -> Vec<String> {
    let Backup { id, time, list } = backup;
    let mut lines = vec![
        format!("volumes {id} {time} {}", date(*time)),
        format!("full {id} {}", list.full),
        format!("took {id} {took}"),
    ];
    let dated = |word, it: &Member| format!("{word} {id} {} {}", it.name(), date_or_never(it.time));
    let members = || list.members.iter();
    lines.extend(oldest.map(|it| format!("oldest {id} {} {}", it.time, it.name())));
    lines.extend(behind.iter().map(|it| dated("behind", it)));
    lines.extend(
        members()
            .filter(|it| list.waiting.contains(&it.path))
            .map(|it| dated("waiting", it)),
    );
    lines.extend((!list.is_finished).then(|| format!("unfinished {id}")));
    lines.extend(
        members()
            .any(|it| it.path.is_empty())
            .then(|| format!("partial {id}")),
    );
    let saved = || members().filter(|it| it.id.is_some());
    let kib = saved()
        .filter_map(|it| it.facts.kib)
        .reduce(u64::saturating_add);
    lines.extend(kib.map(|it| format!("size {id} {it}")));
    let marks = BTreeSet::from_iter(
        saved().filter_map(|it| Some(format!("mark {id} {}", it.facts.mark.as_ref()?))),
    );
    lines.extend(marks);
    lines
}

/// Each marked member of the last backup, with the last backup in which it has no mark.
fn marks(catalog: &Catalog, last: &Backup) -> Vec<String> {
    let mut unmarked = BTreeMap::new();
    for backup in catalog.backups.iter().take_while(|it| it.id != last.id) {
        let good =
            (backup.list.members.iter()).filter(|it| it.id.is_some() && it.facts.mark.is_none());
        unmarked.extend(good.map(|it| (&it.path, backup.time)));
    }
    let line = |it: &Member| {
        let (mark, _) = it.facts.mark.as_ref().zip(it.id.as_ref())?;
        let time = unmarked.get(&it.path).copied().unwrap_or(0);
        Some(format!(
            "marked {} {} {mark} {}",
            last.id,
            it.path,
            date_or_never(time)
        ))
    };
    last.list.members.iter().filter_map(line).collect()
}
