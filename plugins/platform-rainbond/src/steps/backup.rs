//! Rainbond's part of a backup: Helm, the chart, and a dump of the database. A restore loads the dump before etcd returns.

use crate::config::layout::Kubernetes;
use crate::config::{Config, Database, database, paths, program};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// A backup plugin runs this program, if the cluster has one.
const SAVE: &str = "/usr/local/sbin/arcus-save-rainbond";
/// What that program has written, during a restore.
const SAVED: &str = "/var/lib/arcus-restore/plugins/rainbond";
const LOAD: &str = "/var/lib/arcus-rainbond/load-database";
/// Time limit in seconds for the start of a server, and for the dump.
const LOAD_S: u32 = 4 * 3600;

/// Rainbond deletes what its database does not know, so the namespaces with one of these labels are not restored alone.
const NAMESPACES: &str =
    "kubernetes.io/metadata.name=rbd-system\napp.kubernetes.io/managed-by=rainbond\n";

/// Writes the program that dumps the database, and the labels of the namespaces. `folders`: of all control planes.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    folders: &[(&Node, Planned)],
    plan: &mut Plan,
) {
    let text = include_str!("database/save.sh");
    let program = program(cluster, kubernetes, SAVE, text);
    for (node, folder) in folders {
        let labels = file(format!("{}/namespaces", paths::FOLDER)).content(NAMESPACES);
        plan.file("namespaces", node, labels)
            .title("name Rainbond's namespaces for restores")
            .after([folder]);
        plan.file("save-program", node, program.clone())
            .title("write the program that dumps Rainbond's database for backups");
    }
}

/// Names the files that only the leader has, so that a restore needs no artifacts.
pub fn list_files(leader: &Node, folder: &Planned, plan: &mut Plan) {
    let all = [
        paths::HELM,
        paths::CHART,
        paths::DEFINED,
        paths::VALUES,
        paths::ADMIN_CREATED,
        paths::ADMIN_PASSWORD,
        paths::ADMIN_SETTING,
    ];
    let names = all.map(|path| path.rsplit('/').next().unwrap_or(path));
    let list = file(format!("{}/backup-files", paths::FOLDER)).content(names.join("\n") + "\n");
    plan.file("backup-files", leader, list)
        .title("name Rainbond's files for backups")
        .after([folder]);
}

fn program(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    path: &str,
    text: &str,
) -> FileSpec {
    let shared = cluster.requirements.shared.as_ref();
    let external = cluster.config.database.as_ref();
    let is_external = external.is_some_and(|it| !is_in_cluster(it));
    let settings = [
        ("kubeconfig", kubernetes.kubeconfig),
        ("shared", shared.map_or("", |it| &it.path)),
        ("node", &kubernetes.leader.name),
        ("image", &database::image(&cluster.config)),
        ("external", if is_external { "yes" } else { "no" }),
    ];
    program::join(path, &settings, &[include_str!("database/client.sh"), text])
}

probes! {
    struct Saved() {
        dump: Observed<Option<FileFact>> = probe::file(format!("{SAVED}/dump.sql")),
        pod: Observed<Option<FileFact>> = probe::file(format!("{SAVED}/pod.json")),
        folder: Observed<Option<FileFact>> = probe::file(format!("{SAVED}/folder")),
    }
}

/// Adds the steps of one stage of `arcus restore`. In `data`, they run after the files return, and before etcd does.
pub fn restore(
    cluster: &Cluster<Config>,
    request: &RestoreRequest,
    plan: &mut Plan,
) -> Result<(), Problem> {
    if let Some((namespace, name)) = &request.claim {
        if namespace == "rbd-system" && name.starts_with("rbd-db") {
            let message = "these files were saved while MySQL ran, and Rainbond deletes all applications that its database does not know";
            let help =
                "load the dump of the backup instead, as docs/tasks/backup-databases.md shows";
            plan.warn(problem("rainbond.database-files", message).help(help));
        }
        return Ok(());
    }
    if matches!(request.stage, RestoreStage::Open | RestoreStage::Close) {
        return Ok(());
    }
    let kubernetes = Kubernetes::of(cluster)?;
    let saved = cluster.ask_node(kubernetes.leader, Saved::ask());
    let has_dump = saved.dump.or_problem()?.is_some();
    let was_own = saved.pod.or_problem()?.is_some();
    let has_folder = saved.folder.or_problem()?.is_some();
    let database = cluster.config.database.as_ref();
    if has_dump && !was_own && database.is_none() {
        let message =
            "the backup is of a Rainbond with an external database, and the cluster file has none";
        let help = "set `database` to that server, or to an empty one";
        return Err(problem("rainbond.restore-database", message).help(help));
    }
    if request.stage != RestoreStage::Data {
        return Ok(());
    }
    let external = database.filter(|it| !is_in_cluster(it));
    let why_not = if !has_dump {
        Some("the backup has no dump of it")
    } else if database.is_some() && external.is_none() {
        Some("its server is a Service of the cluster")
    } else {
        (database.is_none() && !has_folder).then_some("Arcus cannot reach its volume")
    };
    if let Some(why) = why_not {
        let message =
            format!("Rainbond's database starts from the files that it has, because {why}");
        let help = "check the applications in the console: Rainbond deletes those that its database does not know";
        plan.warn(problem("rainbond.no-dump", message).help(help));
        return Ok(());
    }
    load(cluster, kubernetes, external, plan);
    Ok(())
}

/// Such a server does not exist before etcd returns.
fn is_in_cluster(database: &Database) -> bool {
    database.host.split('.').nth(2) == Some("svc")
}

fn load(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    external: Option<&Database>,
    plan: &mut Plan,
) {
    let leader = kubernetes.leader;
    let folder = plan.directory("folder", leader, paths::FOLDER, 0o700);
    let text = include_str!("database/load.sh");
    let program = program(cluster, kubernetes, LOAD, text);
    let mut before = vec![plan.file("load-program", leader, program).after([&folder])];
    let mut title: String =
        "load the dump of Rainbond's database, unless its files have survived".into();
    if let Some(Database { host, .. }) = external {
        let login = database::login(&cluster.config);
        before.push(plan.file("database-login", leader, login).after([&folder]));
        title = format!("load the dump of Rainbond's database into {host}, if it has no tables");
    }
    let loaded = [probe::file(format!("{SAVED}/loaded")).on(leader)];
    plan.job("load-database", leader, [LOAD])
        .until(loaded, "the database has its data", 10)
        .title(title)
        .timeout_s(LOAD_S)
        .after(&before);
}

/// Evaluates `load-database`.
pub fn is_loaded(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<FileFact>>(0)? {
        Some(_) => met(),
        None => unmet("the dump is not loaded"),
    }
}
