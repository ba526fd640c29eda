//! Restores the files of one claim in a running cluster.

use crate::status::{Kind, Status};
use crate::{Config, marks, restore};
use arcus_sdk::{claims, prelude::*};

/// The driver of the agent, whose volumes are in `claims` of the shared directory.
const DRIVER: &str = "volumes.arcus";
/// A link to `rainbond` in the shared directory, with which the paths of Rainbond's own provisioner begin.
const RAINBOND: &str = "/var/lib/arcus-volumes/";
/// Longest argument that the manifest allows.
const WORD: usize = 128;

const IN_USE: &str = "backup.claim-in-use";

object! {
    struct Volume in "v1/persistentvolumes" {
        namespace: String = "spec.claimRef.namespace",
        claim: String = "spec.claimRef.name",
        phase: String = "status.phase",
        driver: String = "spec.csi.driver",
        handle: String = "spec.csi.volumeHandle",
        host_path: String = "spec.hostPath.path",
        disk_bytes: String = "metadata.annotations[arcus/disk-bytes]",
    }
}

probes! {
    struct Facts(namespace: &str) {
        pods: Observed<Vec<claims::User>> = claims::ask_users(namespace),
        volumes: Observed<Vec<Volume>> = probe::list::<Volume>(),
    }
}

pub fn plan(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    (namespace, name): &(String, String),
    node: &Node,
    status: &Status,
    plan: &mut Plan,
) -> Result<(), Problem> {
    let backup = restore::last(status, Kind::Volumes, request)?;
    let claim = format!("{namespace}/{name}");
    let (leader, seen) = look(cluster, namespace)?;
    claims::require_unused(IN_USE, &seen.pods.or_problem()?, &claim)?;
    let volumes = seen.volumes.or_problem()?;
    let shared = (cluster.requirements.shared.as_ref()).map_or("", |it| &it.path);
    let mut own = (volumes.iter()).filter(|it| it.namespace == *namespace && it.claim == *name);
    let found = own.find_map(|it| Some((it, it.place(shared)?)));
    let (volume, (parent, folder)) = found.ok_or_else(|| {
        problem(
            "backup.no-claim",
            format!("there is no claim {claim} with a volume in the shared storage"),
        )
        .help("create the claim again, and wait until `kubectl get pvc` shows it as Bound")
    })?;
    let mut behind = status.behind(backup.id);
    let own = format!("{parent}/{folder}");
    behind.retain(|(path, _)| without_id(path) == without_id(&own));
    restore::warn_of_older(&behind, plan);
    let size = match volume.disk_bytes.parse::<u64>() {
        Ok(bytes) if volume.driver == DRIVER => bytes.to_string(),
        _ => "folder".into(),
    };
    let mut words = vec!["fetch", backup.id, &request.id, &size, parent];
    words.extend(parts(folder));
    // Without an answer, the download checks the space itself.
    let inspected = cluster.ask_one(node, probe::query("inspect", words[1..].iter().copied()));
    if let Some(output) = inspected.known() {
        check_download(&output.text(), &claim, plan)?;
    }
    let fetched = restore::run(&words, node, &format!("fetched-{}", request.id), plan)
        .title(format!("download {claim} as on {} UTC", backup.time));
    // A pod that starts meanwhile would write to the folder that is replaced.
    let unused = |verb, after: &Planned, plan: &mut Plan| {
        claims::wait(verb, (node, leader), &claim, plan).after([after])
    };
    let checked = unused("unused", &fetched, plan);
    words[0] = "claim";
    let replaced = restore::run(&words, node, &format!("restored-{}", request.id), plan)
        .title(format!(
            "replace the files of {claim}; the present ones move to deleted-claims"
        ))
        .after([&fetched, &checked]);
    unused("still-unused", &replaced, plan);
    Ok(())
}

/// Warns of a mark or a dump, and refuses a download that would fill the storage. `inspected`: the output of the query `inspect`.
fn check_download(inspected: &str, claim: &str, plan: &mut Plan) -> Result<(), Problem> {
    let is_more = |one: &str, other: &str| Some(one.parse::<u64>().ok()? > other.parse().ok()?);
    for line in inspected.lines() {
        match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
            ["mark", mark] => plan.warn(marks::warning(&marks::describe(claim, mark))),
            ["dump", ref arguments @ ..] => restore::warn_of_dump(&arguments.join(" "), plan),
            ["acls"] => plan.warn(
                problem("backup.acls", format!("files of {claim} can have ACLs, which a folder keeps only if its storage has ACLs"))
                    .help("run `arcus verify` before you start the pods; its check `acls` warns if any were lost"),
            ),
            ["space", needed, free, directory] if is_more(needed, free) == Some(true) => {
                let message = format!(
                    "the restore of {claim} needs {needed} MiB beside the present files, and {directory} has {free} MiB free"
                );
                return Err(problem("backup.no-space", message).help(format!(
                    "enlarge the storage, or delete what you no longer need, for example in {directory}/deleted-claims"
                )));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Evaluates `unused` and `still-unused`.
pub fn is_unused(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    claims::is_unused(IN_USE, case)
}

/// The first control plane whose API works, and its answers.
fn look<'a>(cluster: &'a Cluster<Config>, namespace: &str) -> Result<(&'a Node, Facts), Problem> {
    let found = (cluster.offers.kubernetes.iter())
        .flat_map(|it| cluster.named(&it.nodes))
        .map(|node| (node, cluster.ask_node(node, Facts::ask(namespace))))
        .find(|(_, it)| it.pods.known().is_some() && it.volumes.known().is_some());
    found.ok_or_else(|| {
        problem("backup.no-api", "the API of Kubernetes does not answer")
            .help("`arcus verify` shows why")
    })
}

impl Volume {
    /// Its `parent/folder` below the shared directory or the place for disks, if it is bound to its claim.
    fn place(&self, shared: &str) -> Option<(&str, &str)> {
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
fn without_id(path: &str) -> &str {
    let agents = || Some(path.strip_prefix("claims/")?.rsplit_once('_')?.0);
    let rainbonds = || Some(path.strip_prefix("rainbond/pvc-")?.split_once('_')?.1);
    agents().or_else(rainbonds).unwrap_or(path)
}

/// Splits a long name into arguments, each of which begins with a letter or digit.
fn parts(mut name: &str) -> Vec<&str> {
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
