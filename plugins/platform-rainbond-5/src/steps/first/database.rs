//! The database of the console and of the data centres: Rainbond's own on the first node, or an external one.
//!
//! `grctl` takes the password of an external database as an argument and writes it to files, so the cluster file must accept this. A small
//! program on the node adds the argument. So the password is in no plan, journal or log of Arcus.

use crate::config::console::Database;
use crate::config::{Config, member, paths};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use arcus_sdk::prelude::*;

/// Files with a database password that the installer makes readable for all users.
pub const EXPOSED: [&str; 5] = [
    "/opt/rainbond/rainbond-ansible/scripts/installer/global.sh",
    "/opt/rainbond/rainbond-ansible/roles/rainvar/defaults/main.yml",
    "/opt/rainbond/.init/updatedb.sh",
    "/opt/rainbond/.init/.db_info",
    "/opt/rainbond/.init/db",
];

/// Warns in every plan of where the password of an external database appears.
pub fn warn(cluster: &Cluster<Config>, bootstrap: &Node, plan: &mut Plan) {
    if cluster.config.database.is_none() {
        return;
    }
    let message = format!(
        "the database password is an argument of the installer and of services on {}, where all users can read it; it stays in {} and other files",
        bootstrap.name, EXPOSED[0]
    );
    plan.warn(
        problem("rainbond.argv-secret", message).on(bootstrap).help(
            "accepted by `accept-argv-secret: exdb`; use a database user for this cluster only",
        ),
    );
}

/// The settings with which Arcus logs in.
pub fn client(external: &crate::config::Database) -> arcus_sdk::FileSpec {
    let settings = text![
        format!(
            "# Written by Arcus: settings for Rainbond's database.\n[client]\nhost={}\nport={}\nuser={}\npassword=\"",
            external.host, external.port, external.user
        ),
        secret("exdb"),
        "\"\n"
    ];
    file(paths::DATABASE).content(settings).mode(0o600)
}

/// Prepares the database client and checks the external database. Returns the step that `init` must wait for.
pub fn prepare(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    os: &Observed<Os>,
    folder: &Planned,
    plan: &mut Plan,
) -> Option<Planned> {
    let Database::External(external) = Database::of(cluster) else {
        return None;
    };
    let node = bootstrap.node;
    let client = plan.software("database-client", node, Software::MariadbClient, os);
    let settings = (plan.file("database-settings", node, self::client(external))).after([folder]);
    if bootstrap.stage != Stage::Bare {
        return None;
    }
    // Not a rule of the schema, because installed clusters have such users.
    if !external.user.starts_with(char::is_alphabetic) {
        let message = format!(
            "the database user {} begins with a digit, and the installer could read it as a number",
            external.user
        );
        plan.problem(
            problem("rainbond.database-user", message)
                .at("/database/user")
                .help("create a user whose name begins with a letter"),
        );
    }
    let reach = member::managers(cluster)
        .into_iter()
        .map(|manager| probe::reach(external.host.as_str(), external.port).on(manager));
    let login = [probe::query("database-login", []).on(node)];
    let expect = format!(
        "the database at {}:{} accepts the user {} and connections from every manager",
        external.host, external.port, external.user
    );
    let answers = plan
        .wait(
            "database",
            node,
            login.into_iter().chain(reach),
            &expect,
            20,
        )
        .after([&client, &settings]);
    // Adds the password to the installer's arguments, and redacts it from the output.
    let program = file(paths::WITH_DATABASE)
        .content(include_str!("with-database.sh"))
        .mode(0o700);
    Some(
        plan.file("database-program", node, program)
            .title("write the program that passes the database password to the installer")
            .after([&answers, folder]),
    )
}

/// Evaluates `database`: the login works, and each manager can connect.
pub fn answers(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let output = case.query("database-login")?;
    for (node, reach) in case.answers::<Reachability>(|it| matches!(it.probe, Probe::Reach(_))) {
        match *reach? {
            Reachability::Open => {}
            Reachability::Refused => {
                return unmet(format!("the database refuses connections from {node}"));
            }
            Reachability::Silent => return unmet(format!("the database does not answer {node}")),
        }
    }
    match unsupported(&login(output)?) {
        Some(why) => will_fail(
            problem("rainbond.database-version", why)
                .at("/database/host")
                .help("use MySQL 5.6 or 5.7, as Rainbond's documents require"),
        ),
        None => met(),
    }
}

/// The version of the database server. `Err`: the login failed.
pub fn login(output: &Output) -> Result<String, String> {
    if output.status != 0 {
        let why = output.error_text();
        return Err(why
            .lines()
            .map(str::trim)
            .find(|line| !line.is_empty())
            .unwrap_or("the database client printed nothing")
            .to_owned());
    }
    output
        .text()
        .lines()
        .nth(1)
        .map(|line| line.trim().to_owned())
        .filter(|version| !version.is_empty())
        .ok_or_else(|| "the database reports no version".into())
}

/// Why the installer cannot use this version. Its `GRANT` statements are invalid in MySQL 8.
fn unsupported(version: &str) -> Option<String> {
    let major: u32 = version
        .split('.')
        .next()
        .and_then(|major| major.parse().ok())?;
    (major >= 8 && !version.contains("MariaDB")).then(|| {
        format!(
            "the database is MySQL {version}, but the installer's statements are invalid in MySQL 8"
        )
    })
}

const PROTECT_PASSWORDS: &str = "restrict files with passwords to root";

/// Restricts the files with passwords right after the installation.
pub fn protect_passwords(
    bootstrap: &BootstrapNode<'_>,
    exposed: &[Observed<Option<FileFact>>],
    init: &Planned,
    plan: &mut Plan,
) {
    let node = bootstrap.node;
    if bootstrap.stage != Stage::Done {
        plan.deferred(
            "protect-passwords",
            node,
            "Rainbond is installed",
            &["command"],
        )
        .title(PROTECT_PASSWORDS)
        .after([init]);
        return;
    }
    let existing: Vec<&str> = EXPOSED
        .iter()
        .zip(exposed)
        .filter(|(_, observed)| !observed.is_known_and(Option::is_none))
        .map(|(path, _)| *path)
        .collect();
    if existing.is_empty() {
        return;
    }
    plan.command(
        "protect-passwords",
        node,
        ["chmod", "0600"].into_iter().chain(existing),
    )
    .until(
        EXPOSED.map(|path| probe::file(path).on(node)),
        "only root can read the files with passwords",
        5,
    )
    .title(PROTECT_PASSWORDS)
    .after([init]);
}

pub fn files() -> Vec<Ask<Option<FileFact>>> {
    EXPOSED.iter().map(|path| probe::file(*path)).collect()
}

pub fn open(path: &str, fact: &Option<FileFact>) -> Option<String> {
    let fact = fact.as_ref().filter(|fact| fact.mode & 0o077 != 0)?;
    Some(format!("{path} has the mode {:04o}", fact.mode))
}

/// Evaluates `protect-passwords`.
pub fn passwords_are_protected(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    for path in EXPOSED {
        if let Some(open) = open(path, case.file(path)?) {
            return unmet(open);
        }
    }
    met()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mysql_8_is_refused() {
        for version in ["5.7.40-log", "5.6.51", "10.11.6-MariaDB-0+deb12u1"] {
            assert_eq!(unsupported(version), None, "{version}");
        }
        assert!(unsupported("8.0.36").is_some());
    }
}
