//! Restores the files of one claim in a running cluster.

use crate::status::{Kind, Status};
use crate::{Config, marks, restore};
use arcus_sdk::prelude::*;

/// The driver of the agent, whose volumes are in `claims` of the shared directory.
const DRIVER: &str = "volumes.arcus";
/// A link to `rainbond` in the shared directory, with which the paths of Rainbond's own provisioner begin.
const RAINBOND: &str = "/var/lib/arcus-volumes/";
/// Longest argument that the manifest allows.
const WORD: usize = 128;

/// The goal, before the name of the claim.
const UNUSED: &str = "no pod uses ";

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
    let (api, users) = ask(cluster, "users", &[namespace])?;
    if let Some(problem) = in_use(&users, namespace, name) {
        return Err(problem);
    }
    let (_, volumes) = ask(cluster, "volumes", &[])?;
    let shared = cluster
        .requirements
        .shared
        .as_ref()
        .map_or("", |it| &it.path);
    let Volume {
        parent,
        folder,
        disk_bytes,
    } = volume(&volumes, &claim, shared).ok_or_else(|| {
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
    let size = disk_bytes.map_or("folder".into(), |it| it.to_string());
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
        plan.wait(verb, node, [api.clone()], &format!("{UNUSED}{claim}"), 30)
            .after([after])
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

/// `users`: the output of that query.
fn in_use(users: &str, namespace: &str, name: &str) -> Option<Problem> {
    let line = users
        .lines()
        .find(|line| line.split(' ').skip(1).any(|it| it == name))?;
    let message = format!(
        "the pod {} uses {namespace}/{name}",
        line.split(' ').next()?
    );
    Some(problem("backup.claim-in-use", message).help(format!(
        "stop its application first, for example: kubectl --namespace {namespace} scale deployment NAME --replicas=0"
    )))
}

/// Evaluates `unused` and `still-unused`.
pub fn is_unused(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let (users, (namespace, name)) = (
        case.get::<Output>(0)?,
        case.expect
            .trim_start_matches(UNUSED)
            .split_once('/')
            .unwrap_or_default(),
    );
    match in_use(&users.text(), namespace, name) {
        Some(problem) => will_fail(problem),
        None if users.is_ok() => met(),
        None => unmet("the API of Kubernetes does not answer"),
    }
}

/// The request to the first control plane whose API works, and its answer.
fn ask(
    cluster: &Cluster<Config>,
    query: &str,
    arguments: &[&str],
) -> Result<(Request, String), Problem> {
    let offer = cluster.offers.kubernetes.iter();
    let mut answers = offer.flat_map(|offer| {
        let all = [offer.kubeconfig.as_str()]
            .into_iter()
            .chain(arguments.iter().copied());
        let probe = probe::query(query, all);
        cluster
            .named(&offer.nodes)
            .into_iter()
            .map(move |node| (probe.on(node), cluster.ask_one(node, probe.clone())))
    });
    let found = answers
        .find_map(|(request, it)| Some((request, it.known().filter(|it| it.is_ok())?.text())));
    found.ok_or_else(|| {
        problem("backup.no-api", "the API of Kubernetes does not answer")
            .help("`arcus verify` shows why")
    })
}

/// A claim's volume, which is `parent/folder` below the shared directory or the place for disks.
struct Volume<'a> {
    parent: &'a str,
    folder: &'a str,
    /// `None`: it is no disk.
    disk_bytes: Option<u64>,
}

/// `volumes`: the output of that query.
fn volume<'a>(volumes: &'a str, claim: &str, shared: &str) -> Option<Volume<'a>> {
    let of_host = |path: &'a str| match path.strip_prefix(RAINBOND) {
        Some(name) => Some(("rainbond", name)),
        None => path
            .strip_prefix(shared)?
            .strip_prefix('/')?
            .split_once('/'),
    };
    let ((parent, folder), disk_bytes) =
        volumes
            .lines()
            .find_map(|line| match line.split('|').collect::<Vec<_>>()[..] {
                [own, "Bound", DRIVER, handle, _, bytes] if own == claim => {
                    Some((("claims", handle), bytes.parse().ok()))
                }
                [own, "Bound", "", _, path, _] if own == claim => Some((of_host(path)?, None)),
                _ => None,
            })?;
    // Anybody who may create a volume chooses these.
    let is_plain = |it: &str| {
        it.starts_with(|c: char| c.is_ascii_alphanumeric())
            && it
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
    };
    (is_plain(parent) && is_plain(folder)).then_some(Volume {
        parent,
        folder,
        disk_bytes,
    })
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
        let volumes = "a/db|Released|volumes.arcus|a_db_1||\na/db|Bound|volumes.arcus|a_db_2||\na/up|Bound|||/srv/shared/volumes/up|\n\
            a/out|Bound|||/srv/shared/../etc|\na/local|Bound|||/data/x|\na/bad|Bound|volumes.arcus|../x||\n";
        let of = |claim| volume(volumes, claim, "/srv/shared").map(|it| (it.parent, it.folder));
        assert_eq!(of("a/db"), Some(("claims", "a_db_2")));
        assert_eq!(of("a/up"), Some(("volumes", "up")));
        assert_eq!(["a/out", "a/local", "a/bad", "b/db"].map(of), [None; 4]);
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
