//! Creates the console's first user, who is its administrator.

use crate::config::layout::{self, Kubernetes};
use crate::config::{AdminPassword, Config, paths};
use crate::facts::components;
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;
use arcus_sdk::{FileSpec, Finding};
use serde_json::Value;

pub const PORT: u16 = 7070;
/// A page that needs no login, and reads the database.
pub const INFO: &str = "/console/config/info";

/// The console's public settings.
#[derive(Clone, Copy)]
pub struct State {
    pub has_user: bool,
    /// Anybody can create an account.
    registers: bool,
}

impl State {
    /// From the query `console`. `Err`: why it does not answer.
    pub fn of(output: &Output) -> Result<Self, String> {
        if !output.is_ok() {
            return Err(api::reason(output));
        }
        let info: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let flag = |path: &str| info["data"]["bean"].pointer(path)?.as_bool();
        match (flag("/is_user_register/value"), flag("/is_regist/enable")) {
            (Some(has_user), Some(registers)) => Ok(State {
                has_user,
                registers,
            }),
            _ => Err("the console does not say whether it has users".into()),
        }
    }

    pub fn known(answer: &Observed<Output>) -> Option<Self> {
        Self::of(answer.known()?).ok()
    }
}

pub fn url(cluster: &Cluster<Config>) -> String {
    format!("http://{}:{PORT}", layout::address(cluster))
}

/// A file with the administrator's password.
pub fn password(cluster: &Cluster<Config>, path: &str) -> FileSpec {
    let name = match cluster.config.admin.password {
        AdminPassword::Generated => "generated-admin-password",
        AdminPassword::Given => "admin-password",
    };
    file(path).content(text![secret(name)]).mode(0o600)
}

/// Waits until the console says whether it has users. Arcus asks it through the API of Kubernetes.
pub fn wait(kubernetes: Kubernetes<'_>, started: &Planned, plan: &mut Plan) -> Planned {
    let leader = kubernetes.leader;
    let requests = ["console", "components"].map(|id| kubernetes.query(id).on(leader));
    let expect = "the API of Kubernetes reaches Rainbond's console";
    plan.wait("console", leader, requests, expect, 120)
        .after([started])
}

/// Evaluates `console`.
pub fn answers(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match State::of(case.get::<Output>(0)?) {
        Err(why) if !components::lacks_console(case.get::<Output>(1)?) => unmet(format!(
            "{why}; control planes must reach pods, which `arcus verify` tests"
        )),
        _ => met(),
    }
}

/// Adds the steps that create the administrator. `folders`: the step that creates Arcus's folder on each control plane.
pub fn plan(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    folders: &[(&Node, Planned)],
    ready: &Planned,
    plan: &mut Plan,
) {
    let (leader, user) = (kubernetes.leader, cluster.config.admin.user.as_str());
    let mut before = vec![ready.clone()];
    // Nodes store the secrets that they use. So the password outlives the leader.
    for (node, folder) in folders {
        let written = plan.file(
            "admin-password",
            node,
            password(cluster, paths::ADMIN_PASSWORD),
        );
        let title = "write the password of Rainbond's administrator";
        before.push(written.title(title).after([folder]));
    }
    let program = file(paths::CREATE_ADMIN).content(include_str!("create-admin.sh"));
    let written = plan.file("admin-program", leader, program.mode(0o755));
    before.push(written.after(folders.first().map(|(_, folder)| folder)));
    let requests = [
        kubernetes.query("console").on(leader),
        kubernetes.query("components").on(leader),
        probe::file(paths::ADMIN_PENDING).on(leader),
    ];
    let argv = [paths::CREATE_ADMIN, kubernetes.kubeconfig, user];
    plan.command("admin", leader, argv)
        .until(requests, "the console has its administrator", 30)
        .title(format!(
            "create the administrator `{user}` of {}, and close the registration",
            url(cluster)
        ))
        .timeout_s(400)
        .after(&before);
}

/// Evaluates `admin`. The requests are the console, the components, and the mark of an unfinished run.
pub fn has_admin(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    if components::lacks_console(case.get::<Output>(1)?) {
        return met();
    }
    if !State::of(case.get::<Output>(0)?)?.has_user {
        return unmet("the console has no user");
    }
    match case.get::<Option<FileFact>>(2)? {
        Some(_) => unmet("the registration is still open"),
        None => met(),
    }
}

/// Whether strangers can get an account.
pub fn finding(cluster: &Cluster<Config>, state: State) -> Finding {
    let url = url(cluster);
    match (state.has_user, state.registers) {
        (false, _) if cluster.config.existing => warned(format!(
            "the console has no user, and the first becomes its administrator; register now at {url}"
        )),
        (false, _) => warned("the console has no administrator yet; run `arcus apply`"),
        (true, true) => warned(format!(
            "anybody can create an account at {url}; as administrator, switch off the registration in the console's settings"
        )),
        (true, false) => passed("closed"),
    }
}

/// Where users log in. `creator`: the node on which Arcus has created the administrator.
pub fn address(cluster: &Cluster<Config>, creator: Option<&str>) -> Finding {
    let (url, admin) = (url(cluster), &cluster.config.admin);
    passed(match creator {
        Some(node) if admin.password == AdminPassword::Generated => format!(
            "{url}, user {}; its first password is in {} on {node}",
            admin.user,
            paths::ADMIN_PASSWORD
        ),
        _ => url,
    })
}
