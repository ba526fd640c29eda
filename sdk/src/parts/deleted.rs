//! The copies that the agent keeps of deleted volumes. The manifest must include `sdk/queries/deleted.toml`.

use crate::DISK_DIRECTORY;
use crate::prelude::*;

/// Characters of a claim's name in that of its volume.
const NAME_LIMIT: usize = 120;

/// A file or folder in `deleted-claims`.
pub struct Kept {
    /// Absolute.
    pub path: String,
    /// It is a file.
    pub is_disk: bool,
    /// It is a folder without entries.
    pub is_empty: bool,
    /// When it was moved there, in UTC.
    pub time: String,
}

impl Kept {
    /// One line of the query `deleted`.
    pub fn read(line: &str) -> Option<Self> {
        let [kind, day, time, path] = Vec::from_iter(line.splitn(4, ' '))[..] else {
            return None;
        };
        Some(Self {
            path: path.into(),
            is_disk: kind == "f",
            is_empty: kind == "e",
            time: format!("{day} {time}"),
        })
    }

    /// The name of its volume, and the ending of a copy that was set aside, such as `.damaged-101500`.
    pub fn name(&self) -> (&str, &str) {
        let name = self.path.rsplit('/').next().unwrap_or_default();
        let id = name.rfind('_').filter(|_| !name.starts_with("pvc-"));
        name.split_at(
            id.and_then(|at| Some(at + name[at..].find('.')?))
                .unwrap_or(name.len()),
        )
    }

    /// Whether it has the files as they were when their claim was deleted.
    pub fn is_last_state(&self) -> bool {
        self.name().1.is_empty()
    }

    /// Whether the next volume of its claim gets it.
    pub fn is_reserved(&self) -> bool {
        self.path.rsplit('/').nth(1) == Some("reserved")
    }

    /// Namespace and name of its claim. A long name is cut off.
    pub fn claim(&self) -> Option<(&str, &str)> {
        match Vec::from_iter(self.name().0.split('_'))[..] {
            // That of Rainbond's provisioner.
            [id, namespace, name] if id.starts_with("pvc-") => Some((namespace, name)),
            [namespace, name, _] => Some((namespace, name)),
            _ => None,
        }
    }

    /// Whether it is a copy of this claim.
    pub fn belongs_to(&self, namespace: &str, claim: &str) -> bool {
        let short = claim.get(..NAME_LIMIT).unwrap_or(claim);
        (self.claim()).is_some_and(|it| it.0 == namespace && [claim, short].contains(&it.1))
    }

    /// Its path and origin, for people.
    pub fn describe(&self) -> String {
        format!("{} ({})", self.path, self.origin())
    }

    /// Why and when it was moved there.
    pub fn origin(&self) -> String {
        let kind = match self.name().1 {
            "" => "deleted",
            ending if ending.starts_with(".damaged") => "damaged, set aside",
            _ => "replaced",
        };
        let empty = if self.is_empty { "empty, " } else { "" };
        format!("{empty}{kind} on {} UTC", self.time)
    }
}

/// The shared directory, and the place for disks.
pub fn roots<C>(cluster: &Cluster<C>) -> Vec<&str> {
    let Some(shared) = &cluster.requirements.shared else {
        return Vec::new();
    };
    let storage = cluster.offers.storage.first().map(|it| &it.0);
    let has_place = cluster.offers.disks.iter().any(|it| Some(&it.0) == storage);
    Vec::from_iter(
        [shared.path.as_str()]
            .into_iter()
            .chain(has_place.then_some(DISK_DIRECTORY)),
    )
}

/// The probe for the copies below one of the [`roots`].
pub fn ask(root: &str) -> Ask<Output> {
    probe::query("deleted", [root])
}

/// All copies, the newest first. `node` has mounted the storage.
///
/// # Errors
/// The node or the storage does not answer.
pub fn look<C>(cluster: &Cluster<C>, node: &Node) -> Result<Vec<Kept>, Problem> {
    let mut all = Vec::new();
    for answer in cluster.ask_node(node, Vec::from_iter(roots(cluster).into_iter().map(ask))) {
        let output = answer.or_problem()?;
        if !output.is_ok() || output.truncated {
            let message = format!("{} cannot list all files in `deleted-claims`", node.name);
            return Err(problem("agent.no-list", message)
                .help("`arcus verify` shows whether the storage works"));
        }
        all.extend(output.text().lines().filter_map(Kept::read));
    }
    all.sort_by(|one, other| other.time.cmp(&one.time));
    Ok(all)
}
