//! Where the volumes of claims are, and which claims a backup lacks.

use crate::config::Config;
use arcus_sdk::Finding;
use arcus_sdk::{claims, prelude::*};
use std::collections::BTreeSet;

/// The driver of the agent, whose volumes are in `claims` of the shared directory.
const DRIVER: &str = "volumes.arcus";
/// A link to `rainbond` in the shared directory, with which the paths of Rainbond's own provisioner begin.
const RAINBOND: &str = "/var/lib/arcus-volumes/";
/// Longest argument that the manifest allows.
const WORD: usize = 128;

object! {
    pub struct Volume in "v1/persistentvolumes" {
        pub namespace: String = "spec.claimRef.namespace",
        pub claim: String = "spec.claimRef.name",
        phase: String = "status.phase",
        driver: String = "spec.csi.driver",
        handle: String = "spec.csi.volumeHandle",
        host_path: String = "spec.hostPath.path",
        disk_bytes: String = "metadata.annotations[arcus/disk-bytes]",
    }

    struct Claim in "v1/persistentvolumeclaims" {
        namespace: String = "metadata.namespace",
        name: String = "metadata.name",
        backup: String = "metadata.annotations[arcus/backup]",
    }

    struct Pod in "v1/pods" {
        namespace: String = "metadata.namespace",
        dump: String = "metadata.annotations[arcus/backup-dump]",
        claims: Vec<String> = "spec.volumes[*].persistentVolumeClaim.claimName",
    }
}

/// Tells the program the same.
pub fn settings() -> String {
    format!(
        "folders=claims volumes rainbond\ndisk-folder=claims\nsources={DRIVER}:=claims {RAINBOND}=rainbond\ndisk-reader=/usr/local/bin/arcus-agent\n"
    )
}

/// The volume of a claim, with the result of [`Volume::place`].
pub fn find<'a>(
    cluster: &Cluster<Config>,
    all: &'a [Volume],
    (namespace, name): &(String, String),
) -> Option<(&'a Volume, (&'a str, &'a str))> {
    let shared = &cluster.requirements.shared.as_ref()?.path;
    let mut own = all
        .iter()
        .filter(|it| it.namespace == *namespace && it.claim == *name);
    own.find_map(|it| Some((it, it.place(shared)?)))
}

/// As [`Volume::place`]. A claim that was deleted gets a name that its backups fit.
pub fn place_of(
    cluster: &Cluster<Config>,
    all: &[Volume],
    names: &(String, String),
) -> (String, String) {
    match find(cluster, all, names) {
        Some((_, (parent, folder))) => (parent.into(), folder.into()),
        None => ("claims".into(), format!("{}_{}_0", names.0, names.1)),
    }
}

probes! {
    pub struct Coverage() {
        volumes: Observed<Vec<Volume>> = probe::list::<Volume>(),
        claims: Observed<Vec<Claim>> = probe::list::<Claim>(),
        pods: Observed<Vec<Pod>> = probe::list::<Pod>().matching("status.phase!=Succeeded,status.phase!=Failed"),
    }
}

impl Coverage {
    /// The check `coverage`. `has_hooks`: a control plane saves the volumes. `None`: the API has not answered.
    pub fn finding(&self, shared: Option<&str>, has_hooks: bool) -> Option<Finding> {
        let excluded = (self.claims.known()?.iter())
            .filter(|it| it.backup.trim().eq_ignore_ascii_case("false"));
        let mut fine = BTreeSet::from_iter(excluded.map(|it| (&it.namespace, &it.name)));
        for pod in self
            .pods
            .known()?
            .iter()
            .filter(|it| has_hooks && !it.dump.is_empty())
        {
            fine.extend(pod.claims.iter().map(|it| (&pod.namespace, it)));
        }
        let is_saved = |it: &Volume| {
            shared.is_some_and(|path| {
                it.place(path).is_some() || std::path::Path::new(&it.host_path).starts_with(path)
            })
        };
        let unsaved =
            (self.volumes.known()?.iter()).filter(|it| it.phase == "Bound" && !is_saved(it));
        let unsaved = &BTreeSet::from_iter(unsaved.map(|it| (&it.namespace, &it.claim))) - &fine;
        let Some((namespace, name)) = unsaved.first() else {
            return Some(passed("none"));
        };
        let names = Vec::from_iter(
            unsaved
                .iter()
                .map(|(namespace, name)| format!("{namespace}/{name}")),
        );
        let way = if has_hooks {
            "give its pod the annotation `arcus/backup-dump`"
        } else {
            "save it with another program"
        };
        Some(warned(format!("these are not in the shared storage, and no pod dumps them: {}", names.join(", "))).help(format!(
            "{way}; to go without its backup, run `kubectl -n {namespace} annotate pvc {name} arcus/backup=false`"
        )))
    }
}

impl Volume {
    pub fn source(&self) -> claims::Source {
        match self.driver.is_empty() {
            true => claims::Source::HostPath,
            false => claims::Source::Driver,
        }
    }

    /// `None`: it is a folder.
    pub fn disk_bytes(&self) -> Option<u64> {
        self.disk_bytes
            .parse()
            .ok()
            .filter(|_| self.driver == DRIVER)
    }

    /// Its `parent/folder` below the shared directory or the place for disks, if it is bound to its claim.
    pub fn place(&self, shared: &str) -> Option<(&str, &str)> {
        let path = &self.host_path;
        let (parent, folder) = match (&*self.phase, &*self.driver, path.strip_prefix(RAINBOND)) {
            ("Bound", DRIVER, _) => ("claims", self.handle.as_str()),
            ("Bound", "", Some(name)) => ("rainbond", name),
            ("Bound", "", None) => path.strip_prefix(&format!("{shared}/"))?.split_once('/')?,
            _ => return None,
        };
        // Anybody who may create a volume chooses these.
        let is_plain = |it: &str| {
            it.starts_with(|c: char| c.is_ascii_alphanumeric())
                && it
                    .bytes()
                    .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
        };
        (is_plain(parent) && is_plain(folder)).then_some((parent, folder))
    }
}

/// What stays of a volume's path when its claim is created again.
pub fn without_id(path: &str) -> &str {
    let agents = || Some(path.strip_prefix("claims/")?.rsplit_once('_')?.0);
    let rainbonds = || Some(path.strip_prefix("rainbond/pvc-")?.split_once('_')?.1);
    agents().or_else(rainbonds).unwrap_or(path)
}

/// Splits a long name into arguments, each of which begins with a letter or digit.
pub fn parts(mut name: &str) -> Vec<&str> {
    let mut all = Vec::new();
    while let Some(at) = name
        .get(1..=WORD)
        .and_then(|it| it.rfind(char::is_alphanumeric))
    {
        let (first, rest) = name.split_at(at + 1);
        all.push(first);
        name = rest;
    }
    all.push(name);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_folders_of_the_shared_directory_are_restored() {
        for (phase, driver, path, place) in [
            ("Bound", DRIVER, "a_db_2", Some(("claims", "a_db_2"))),
            ("Bound", "", "/shared/volumes/up", Some(("volumes", "up"))),
            ("Released", DRIVER, "a_db_1", None),
            ("Bound", DRIVER, "../x", None),
            ("Bound", "", "/shared/../etc", None),
            ("Bound", "", "/data/x", None),
        ] {
            let volume = Volume {
                phase: phase.into(),
                driver: driver.into(),
                handle: path.into(),
                host_path: path.into(),
                ..Volume::default()
            };
            assert_eq!(volume.place("/shared"), place);
        }
    }

    #[test]
    fn a_long_name_is_split_into_allowed_words() {
        let name = "a-".repeat(110) + "z";
        let all = parts(&name);
        assert_eq!(all.concat(), name);
        assert!(
            all.iter()
                .all(|it| it.len() <= WORD && it.starts_with(['a', 'z']))
        );
    }
}
