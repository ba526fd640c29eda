//! Creates the console's first user, who is its administrator.

use crate::config::layout::Kubernetes;
use crate::config::{AdminPassword, Config, paths};
use crate::facts::components::Components;
use crate::facts::console::{self, State};
use crate::facts::leader::Observations;
use crate::steps::ready::ANSWERS_S;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

const TRY_ADMIN: &str = "/var/lib/arcus-rainbond/try-admin";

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
) -> Planned {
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
        .after(&before)
}

/// Notes the setting `admin`. After a change, the console must accept the login first: Arcus changes no user that exists.
pub fn follow(
    cluster: &Cluster<Config>,
    kubernetes: Kubernetes<'_>,
    observed: &Observations,
    last: &Planned,
    plan: &mut Plan,
) {
    let (leader, user) = (kubernetes.leader, cluster.config.admin.user.as_str());
    let origin = match cluster.config.admin.password {
        AdminPassword::Generated => "generated",
        AdminPassword::Given => "given",
    };
    let line = format!("{user} {origin}\n");
    let setting = file(paths::ADMIN_SETTING)
        .content(line.as_str())
        .mode(0o600);
    let noted = observed.admin_setting.known().and_then(Option::as_ref);
    if observed.lacks_admin() || noted.is_none_or(|it| it.text() == line) {
        let written = plan.file("admin-setting", leader, setting).after([last]);
        written.title("note the login of Rainbond's administrator");
        return;
    }
    let password = password(cluster, &format!("{}.new", paths::ADMIN_PASSWORD));
    let program = file(TRY_ADMIN).content(include_str!("try-admin.sh"));
    let before = [
        plan.file("new-admin-password", leader, password),
        plan.file("try-admin-program", leader, program.mode(0o755)),
        last.clone(),
    ];
    let is_noted = [probe::file_is(setting).on(leader)];
    plan.command(
        "try-admin",
        leader,
        [TRY_ADMIN, kubernetes.kubeconfig, user, origin],
    )
    .until(is_noted, "the console accepts the login", 10)
    .title(format!(
        "log in to Rainbond as `{user}`, with the {origin} password"
    ))
    .timeout_s(120)
    .after(&before);
}

/// Evaluates `try-admin`.
pub fn is_accepted(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.files_match()? {
        true => met(),
        false => unmet("the setting `admin` has changed"),
    }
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
