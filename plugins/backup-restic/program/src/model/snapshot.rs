//! The snapshots of restic, and their tags. The plugin's README describes them.

use std::collections::{BTreeSet, HashMap};
use std::fmt;

use serde::{Deserialize, Serialize};

/// As restic lists it.
#[derive(Debug, Clone)]
pub struct Tagged {
    /// The first eight digits.
    pub id: String,
    pub time: i64,
    pub tags: Vec<String>,
}

#[derive(Debug)]
pub struct Snapshot {
    pub id: String,
    pub time: i64,
    pub content: Content,
}

#[derive(Debug)]
pub enum Content {
    Kubernetes {
        node: String,
        /// The volumes whose data a plugin has dumped.
        covers: Vec<String>,
        kib: Option<u64>,
        /// Those whose objects it has as files.
        namespaces: Vec<String>,
        /// The API has not listed all kinds of objects.
        lacks_objects: bool,
        keep_until: Option<i64>,
    },
    /// The files of plugins on this node.
    Files(String),
    Part(Part),
    List(List),
    /// All volumes, as release 3 saved them.
    Whole,
    /// Arcus has not saved it, and never deletes it.
    Foreign,
}

/// One volume or dump. It can be incomplete, so it counts only if a list names it.
#[derive(Debug, Clone, Default)]
pub struct Part {
    pub path: String,
    pub run: String,
    /// The size of a disk. 0: release 4 has not recorded it.
    pub disk_bytes: Option<u64>,
    /// restic has read the files of the disk itself, so they are no archive.
    pub is_tree: bool,
    /// For a dump: the volumes, claims and workload of its pod.
    pub volumes: Vec<String>,
    pub claims: Vec<String>,
    pub workload: Option<String>,
}

/// A backup of the volumes.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct List {
    pub is_finished: bool,
    /// When the last run began that tried all volumes.
    pub full: i64,
    pub members: Vec<Member>,
    /// Volumes whose claim wants no backup.
    pub excluded: BTreeSet<String>,
    /// Dumps whose pod does not run.
    pub waiting: BTreeSet<String>,
    /// Pods whose hook has not ended in time, as `NAMESPACE/POD`, and volumes that have stopped a run. They come last.
    pub slow: BTreeSet<String>,
    /// The API has not answered, so dumps can be missing.
    pub lacks_api: bool,
    /// Its run has saved only this namespace, or `NAMESPACE/CLAIM`.
    pub scope: Option<String>,
    /// It does not expire before this time.
    pub keep_until: Option<i64>,
}

/// A volume or dump in a list.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Member {
    /// Empty if its snapshot has expired, because only that had the path.
    pub path: String,
    /// `None`: the list lacks it.
    pub id: Option<String>,
    /// When the volume last had the files of its snapshot, or 0.
    pub time: i64,
    /// Its snapshot has all volumes.
    pub is_in_whole: bool,
    pub facts: Facts,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Facts {
    pub mark: Option<Mark>,
    pub has_hook: bool,
    /// The space that a restore needs.
    pub kib: Option<u64>,
    pub has_acls: bool,
    /// A claim had this volume.
    pub is_bound: bool,
    /// It had at most directories.
    pub is_empty: bool,
    /// The volume had this stamp before it was read.
    pub stamp: Option<u64>,
    /// The time of a later run that has found it unchanged.
    pub seen: Option<i64>,
    /// Why it has no copy from one moment, and when that was tried.
    pub obstacle: Option<(Obstacle, i64)>,
}

/// What keeps a volume from being copied, also in the next days.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Obstacle {
    /// For the disk of the node.
    TooLarge,
    /// Its changes take longer than a pause may.
    TooBusy,
}

impl Obstacle {
    pub fn word(self) -> &'static str {
        match self {
            Self::TooLarge => "too-large",
            Self::TooBusy => "too-busy",
        }
    }
}

/// Why the saved files may not fit together.
#[derive(Debug, Clone, PartialEq)]
pub enum Mark {
    Changed,
    Unproven,
    NoHook,
    /// Of a later release.
    Other(String),
}

impl fmt::Display for Mark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Changed => "changed",
            Self::Unproven => "unproven",
            Self::NoHook => "no-hook",
            Self::Other(word) => word,
        })
    }
}

fn values<'a>(tags: &'a [String], start: &'a str) -> impl Iterator<Item = String> + 'a {
    (tags.iter()).filter_map(move |it| it.strip_prefix(start).map(String::from))
}

fn value<T: std::str::FromStr>(tags: &[String], start: &str) -> Option<T> {
    values(tags, start).next()?.parse().ok()
}

fn tagged<'a>(
    start: &'a str,
    values: impl IntoIterator<Item = &'a String>,
) -> impl Iterator<Item = String> {
    values.into_iter().map(move |it| format!("{start}{it}"))
}

impl Snapshot {
    /// The members of a list still lack what only their own snapshots know.
    pub fn of(Tagged { id, time, tags }: Tagged) -> Self {
        let content = match tags.first().map_or("", String::as_str) {
            "kubernetes" => Content::Kubernetes {
                covers: values(&tags, "covers=").collect(),
                kib: value(&tags, "kib="),
                node: value(&tags, "node=").unwrap_or_default(),
                namespaces: values(&tags, "namespace=").collect(),
                lacks_objects: tags.iter().any(|it| it == "objects=partly"),
                keep_until: value(&tags, "keep="),
            },
            "files" => Content::Files(value(&tags, "node=").unwrap_or_default()),
            "volume" => Content::Part(Part::of(&tags)),
            "volume-list" | "volume-progress" => Content::List(List::of(&tags, time)),
            "volumes" => Content::Whole,
            _ => Content::Foreign,
        };
        Self { id, time, content }
    }
}

impl Part {
    fn of(tags: &[String]) -> Self {
        let is_disk = tags.iter().any(|it| it == "disk");
        Self {
            path: value(tags, "path=").unwrap_or_default(),
            run: value(tags, "run=").unwrap_or_default(),
            disk_bytes: is_disk.then(|| value(tags, "bytes=").unwrap_or(0)),
            is_tree: tags.iter().any(|it| it == "tree"),
            volumes: values(tags, "of=").collect(),
            claims: values(tags, "claim=").collect(),
            workload: value(tags, "workload="),
        }
    }

    pub fn tags(&self) -> Vec<String> {
        let mut tags = vec![
            "volume".into(),
            format!("path={}", self.path),
            format!("run={}", self.run),
        ];
        if let Some(bytes) = self.disk_bytes {
            tags.extend([format!("bytes={bytes}"), "disk".into()]);
        }
        tags.extend(self.is_tree.then(|| "tree".into()));
        tags.extend(tagged("of=", &self.volumes));
        tags.extend(tagged("claim=", &self.claims));
        tags.extend(tagged("workload=", &self.workload));
        tags
    }
}

impl List {
    fn of(tags: &[String], time: i64) -> Self {
        let facts = HashMap::<_, _>::from_iter(tags.iter().filter_map(|it| it.split_once(':')));
        let member = |tag: &String| {
            let (id, path) = tag.split_once('=').unwrap_or((tag, ""));
            Member {
                path: path.into(),
                id: Some(id.into()),
                facts: facts.get(id).copied().map(Facts::of).unwrap_or_default(),
                ..Member::default()
            }
        };
        Self {
            is_finished: tags[0] == "volume-list",
            full: value(tags, "full=").unwrap_or(time),
            members: tags
                .iter()
                .skip(2)
                .filter(|it| !it.contains(':'))
                .map(member)
                .collect(),
            excluded: values(tags, "excluded:").collect(),
            waiting: values(tags, "waiting:").collect(),
            slow: values(tags, "slow:").collect(),
            lacks_api: tags.iter().any(|it| it == "api:down"),
            scope: value(tags, "scope:"),
            keep_until: value(tags, "keep:"),
        }
    }

    pub fn tags(&self) -> Vec<String> {
        let kind = if self.is_finished {
            "volume-list"
        } else {
            "volume-progress"
        };
        let mut tags = vec![kind.into(), format!("full={}", self.full)];
        for member in &self.members {
            match &member.id {
                None => tags.push(format!("lacks={}", member.path)),
                Some(id) if member.is_in_whole => tags.push(format!("{id}={}", member.path)),
                Some(id) => tags.extend([id.clone(), format!("{id}:{}", member.facts)]),
            }
        }
        tags.extend(tagged("excluded:", &self.excluded));
        tags.extend(tagged("waiting:", &self.waiting));
        tags.extend(tagged("slow:", &self.slow));
        tags.extend(self.lacks_api.then(|| "api:down".into()));
        tags.extend(tagged("scope:", &self.scope));
        tags.extend(self.keep_until.map(|it| format!("keep:{it}")));
        tags
    }

    /// Whether only the orders of their runs differ.
    pub fn has_same_members(&self, other: &Self) -> bool {
        *other
            == Self {
                scope: other.scope.clone(),
                keep_until: other.keep_until,
                ..self.clone()
            }
    }

    pub fn member(&self, path: &str) -> Option<&Member> {
        self.members.iter().find(|it| it.path == path)
    }

    /// Whether no run since the last full one has saved this member.
    pub fn is_behind(&self, member: &Member) -> bool {
        member.time < self.full
    }
}

impl Member {
    pub fn name(&self) -> &str {
        if self.path.is_empty() {
            "a-deleted-snapshot"
        } else {
            &self.path
        }
    }
}

impl Facts {
    fn of(text: &str) -> Self {
        let words = Vec::from_iter(text.split(':'));
        let mut known = [Mark::Changed, Mark::Unproven, Mark::NoHook].into_iter();
        let mark = || {
            known
                .find(|it| it.to_string() == words[0])
                .unwrap_or_else(|| Mark::Other(words[0].into()))
        };
        let named =
            |name: &str| (words.iter()).find_map(|it| it.strip_prefix(name)?.strip_prefix('='));
        let tried = |it: Obstacle| Some((it, named(it.word())?.parse().ok()?));
        Self {
            stamp: named("stamp").and_then(|it| it.parse().ok()),
            seen: named("seen").and_then(|it| it.parse().ok()),
            obstacle: tried(Obstacle::TooLarge).or_else(|| tried(Obstacle::TooBusy)),
            mark: (words[0] != "-").then(mark),
            has_hook: words.contains(&"hook"),
            kib: words.get(2).and_then(|it| it.parse().ok()),
            has_acls: words.contains(&"acls"),
            is_bound: words.contains(&"bound"),
            is_empty: words.contains(&"empty"),
        }
    }
}

/// `-` stands for none.
pub fn word(value: Option<impl fmt::Display>) -> String {
    value.map_or("-".into(), |it| it.to_string())
}

impl fmt::Display for Facts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words = vec![
            word(self.mark.as_ref()),
            word(self.has_hook.then_some("hook")),
            word(self.kib),
            word(self.has_acls.then_some("acls")),
            word(self.is_bound.then_some("bound")),
            word(self.is_empty.then_some("empty")),
        ];
        words.extend(self.stamp.map(|it| format!("stamp={it}")));
        words.extend(self.seen.map(|it| format!("seen={it}")));
        words.extend(
            self.obstacle
                .map(|(it, time)| format!("{}={time}", it.word())),
        );
        f.write_str(&words.join(":"))
    }
}
