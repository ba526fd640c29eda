//! Creates the console's first user, who is its administrator.

use crate::config::layout::Kubernetes;
use crate::config::{AdminPassword, Config, paths};
use crate::facts::components::Components;
use crate::facts::console::{self, State};
use crate::steps::ready::ANSWERS_S;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// A file with the administrator's password.
pub fn password(cluster: &Cluster<Config>, path: &str) -> FileSpec {
    let name = match cluster.config.admin.password {
        AdminPassword::Generated => "generated-admin-password",
        AdminPassword::Given => "admin-password",
    };
    file(path).content(text![secret(name)]).mode(0o600)
}

/// Waits until the console says whether it has users. Arcus asks it through the API of Kubernetes.
pub fn wait_for_console(kubernetes: Kubernetes<'_>, started: &Planned, plan: &mut Plan) -> Planned {
    let leader = kubernetes.leader;
    let mut requests = Components::on(leader);
    requests.push(kubernetes.query("console").on(leader));
    let expect = "the API of Kubernetes reaches Rainbond's console";
    plan.wait("console", leader, requests, expect, ANSWERS_S)
        .after([started])
}

/// Evaluates `console`.
pub fn answers(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match State::of(case.query("console")?) {
        Err(why) if !Components::of(case)?.lacks_console() => unmet(format!(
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
    let mut requests = Components::on(leader);
    requests.push(kubernetes.query("console").on(leader));
    requests.push(probe::file(paths::ADMIN_PENDING).on(leader));
    let argv = [paths::CREATE_ADMIN, kubernetes.kubeconfig, user];
    plan.command("admin", leader, argv)
        .until(requests, "the console has its administrator", 30)
        .title(format!(
            "create the administrator `{user}` of {}, and close the registration",
            console::url(cluster)
        ))
        .timeout_s(400)
        .after(&before);
}

/// Evaluates `admin`.
pub fn has_admin(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    if Components::of(case)?.lacks_console() {
        return met();
    }
    if !State::of(case.query("console")?)?.has_user {
        return unmet("the console has no user");
    }
    match case.file(paths::ADMIN_PENDING)? {
        Some(_) => unmet("the registration is still open"),
        None => met(),
    }
}
