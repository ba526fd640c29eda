//! Which pods use which volumes, and which dumps belong to them.

use std::collections::BTreeSet;

use super::snapshot::Part;
use super::{DUMPS, REST, is_plain};

/// No freeze or pause takes longer.
const LONGEST_PAUSE_MS: u64 = 2000;
/// Half the time of the strictest probe.
const SHORTEST_PAUSE_MS: u64 = 500;

/// Where the volumes are.
#[derive(Clone)]
pub struct Layout {
    pub shared: String,
    /// The folders of the shared directory whose entries are volumes.
    pub folders: Vec<String>,
    /// The one of them in which a file is a disk.
    pub disk_folder: String,
    /// How the source of a volume can begin, with the folder that has it.
    pub sources: Vec<(String, String)>,
}

impl Layout {
    /// The volume that has a host path or a `DRIVER:HANDLE`. `None`: it is not in the shared directory.
    pub fn volume_of(&self, source: &str) -> Option<String> {
        let inside = |(start, folder): &(String, String)| {
            Some(format!("{folder}/{}", source.strip_prefix(start)?))
        };
        let path = self.sources.iter().find_map(inside).or_else(|| {
            let rest = source.strip_prefix(&self.shared)?;
            Some(format!("{rest}/").strip_prefix('/')?.into())
        })?;
        let volume = Vec::from_iter(path.split('/').take(2)).join("/");
        Some(if self.is_volume(&volume) {
            volume
        } else {
            REST.into()
        })
    }

    /// Entries with unusual names belong to the rest.
    pub fn is_volume(&self, path: &str) -> bool {
        (path.split_once('/')).is_some_and(|(folder, name)| {
            self.folders.iter().any(|it| it == folder) && is_plain(name)
        })
    }

    /// The name of a volume that can be a disk.
    pub fn disk_name<'a>(&self, path: &'a str) -> Option<&'a str> {
        path.strip_prefix(&self.disk_folder)?.strip_prefix('/')
    }
}

#[derive(Debug, Clone, Default)]
pub struct Applications {
    pub pods: Vec<Pod>,
    pub claims: Vec<Claim>,
}

#[derive(Debug, Clone, Default)]
pub struct Pod {
    pub namespace: String,
    pub name: String,
    pub is_running: bool,
    /// The same for a pod that replaces this one under another name.
    pub workload: Option<String>,
    pub claims: Vec<String>,
    /// Those in the shared directory.
    pub volumes: Vec<String>,
    pub before_hook: Option<String>,
    pub dump_hook: Option<String>,
    pub container: Option<String>,
    pub node: String,
    /// Seconds without an answer after which one of its probes has failed for good.
    pub tolerance_s: Option<u64>,
}

/// The pods that can write to some volumes.
#[derive(Debug, Clone)]
pub struct Writers {
    pub nodes: BTreeSet<String>,
    /// How long they may be stopped.
    pub limit_ms: u64,
}

/// The part of the volumes that the operator wants to save.
#[derive(Debug, Clone)]
pub struct Scope {
    pub namespace: String,
    pub claim: Option<String>,
}

impl std::fmt::Display for Scope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.namespace)?;
        self.claim.iter().try_for_each(|it| write!(f, "/{it}"))
    }
}

#[derive(Debug, Clone, Default)]
pub struct Claim {
    pub namespace: String,
    pub name: String,
    /// If that is in the shared directory.
    pub volume: Option<String>,
    pub is_excluded: bool,
    /// The size of a volume that is a disk.
    pub disk_bytes: Option<u64>,
    /// The agent has created the folder of its volume.
    pub has_folder: bool,
}

impl Pod {
    pub fn full_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    pub fn dump_path(&self) -> String {
        format!("{DUMPS}{}", self.full_name())
    }

    pub fn has_hook(&self) -> bool {
        self.before_hook.is_some() || self.dump_hook.is_some()
    }

    pub fn uses(&self, claim: &Claim) -> bool {
        self.namespace == claim.namespace && self.claims.contains(&claim.name)
    }
}

impl Part {
    /// Namespace and name of the pod, if this is a dump.
    pub fn pod(&self) -> Option<(&str, &str)> {
        self.path.strip_prefix(DUMPS)?.split_once('/')
    }

    pub fn is_dump_of(&self, namespace: &str, claim: &str) -> bool {
        self.pod().is_some_and(|it| it.0 == namespace) && self.claims.iter().any(|it| it == claim)
    }
}

impl Applications {
    /// The pods that use a volume, or make a dump.
    pub fn pods_of<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a Pod> {
        let dumps = path.strip_prefix(DUMPS).and_then(|it| it.split_once('/'));
        (self.pods.iter()).filter(move |it| {
            dumps == Some((&it.namespace, &it.name)) || it.volumes.iter().any(|it| it == path)
        })
    }

    pub fn claims_of<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a Claim> {
        (self.claims.iter()).filter(move |it| path != REST && it.volume.as_deref() == Some(path))
    }

    pub fn claim(&self, namespace: &str, name: &str) -> Option<&Claim> {
        (self.claims.iter()).find(|it| it.namespace == namespace && it.name == name)
    }

    /// Whether a volume or dump belongs to this part.
    pub fn is_in(&self, scope: &Scope, path: &str) -> bool {
        let fits = |namespace: &String, claims: &[String]| {
            *namespace == scope.namespace && scope.claim.iter().all(|it| claims.contains(it))
        };
        match path.starts_with(DUMPS) {
            true => self.pods_of(path).any(|it| fits(&it.namespace, &it.claims)),
            false => {
                (self.claims_of(path)).any(|it| fits(&it.namespace, std::slice::from_ref(&it.name)))
            }
        }
    }

    /// This volume, and the disks that must be from the same moment: a running pod has them with it, or with one of those.
    pub fn together<'a>(&'a self, path: &'a str, is_disk: impl Fn(&str) -> bool) -> Vec<&'a str> {
        let (mut all, mut next) = (vec![path], 0);
        if !is_disk(path) {
            return all;
        }
        // Each question is a request to the storage.
        let mut asked = BTreeSet::from([path]);
        while let Some(&known) = all.get(next) {
            let running = self.pods_of(known).filter(|it| it.is_running);
            let others = running.flat_map(|it| &it.volumes).map(String::as_str);
            all.extend(others.filter(|it| asked.insert(it) && is_disk(it)));
            next += 1;
        }
        all
    }

    /// A probe can begin with the pause, and needs time itself. Without a known pod, any probe is possible.
    pub fn writers<'a>(&'a self, paths: impl IntoIterator<Item = &'a str>) -> Writers {
        let pods = Vec::from_iter(paths.into_iter().flat_map(|it| self.pods_of(it)));
        let limit = |pod: &&Pod| {
            let half = pod.tolerance_s.unwrap_or(u64::MAX).saturating_mul(500);
            half.min(LONGEST_PAUSE_MS)
        };
        let nodes = pods.iter().map(|it| it.node.clone());
        Writers {
            nodes: nodes.filter(|it| !it.is_empty()).collect(),
            limit_ms: pods.iter().map(limit).min().unwrap_or(SHORTEST_PAUSE_MS),
        }
    }

    pub fn is_excluded(&self, path: &str) -> bool {
        self.claims_of(path).next().is_some() && self.claims_of(path).all(|it| it.is_excluded)
    }

    /// The claims that only a dump can save.
    pub fn outside(&self) -> impl Iterator<Item = &Claim> {
        (self.claims.iter()).filter(|it| it.volume.is_none() || it.is_excluded)
    }

    /// Whether the pod has data that is in no saved volume.
    pub fn has_only_its_dump(&self, pod: &Pod) -> bool {
        pod.volumes.is_empty()
            || pod.volumes.iter().any(|it| self.is_excluded(it))
            || (self.claims.iter()).any(|it| pod.uses(it) && it.volume.is_none())
    }

    /// Whether this pod has made the dump, or has replaced the pod that did.
    pub fn owns(&self, pod: &Pod, dump: &Part) -> bool {
        let Some((_, name)) = dump.pod().filter(|it| it.0 == pod.namespace) else {
            return false;
        };
        let is_successor = match (&dump.workload, &pod.workload) {
            (Some(old), Some(new)) => old == new,
            _ => !dump.claims.is_empty() && dump.claims.iter().all(|it| pod.claims.contains(it)),
        };
        name == pod.name || (is_successor && !self.pods_of(&dump.path).any(|it| it.is_running))
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn the_storage_is_asked_once_for_each_volume_of_a_group() {
        let pod = |volumes: &[&str]| Pod {
            is_running: true,
            volumes: volumes.iter().map(|it| (*it).into()).collect(),
            ..Pod::default()
        };
        let all = Applications {
            pods: vec![
                pod(&["a", "folder", "b"]),
                pod(&["b", "c"]),
                pod(&["folder", "d"]),
            ],
            claims: Vec::new(),
        };
        let asked = Cell::new(0);
        let is_disk = |path: &str| {
            asked.set(asked.get() + 1);
            path != "folder"
        };
        assert_eq!(
            (all.together("a", is_disk), asked.take()),
            (vec!["a", "b", "c"], 4)
        );
        assert_eq!(
            (all.together("folder", is_disk), asked.take()),
            (vec!["folder"], 1)
        );
    }
}
