//! The server of Rainbond's database, as the cluster file names it.

use crate::config::{Config, Database, paths};
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// Name of Rainbond's own server.
pub const OWN: &str = "rbd-db";
/// The claim of that server. It stays after a move to another one.
pub const CLAIM: &str = "rbd-db-rbd-db-0";

/// `HOST:PORT`, or [`OWN`].
pub fn server(config: &Config) -> String {
    match &config.database {
        Some(Database { host, port, .. }) => format!("{host}:{port}"),
        None => OWN.into(),
    }
}

/// Host, port, user and password, one in each line. Rainbond's own server has no host.
pub fn login(config: &Config) -> FileSpec {
    let (start, password) = match &config.database {
        Some(Database { host, port, user }) => {
            (format!("{host}\n{port}\n{user}\n"), "database-password")
        }
        None => ("\n3306\nroot\n".into(), "own-database-password"),
    };
    let login = text![start, secret(password), "\n"];
    file(paths::DATABASE_LOGIN).content(login).mode(0o600)
}

/// The image of Rainbond's own server, which also has MySQL's clients. Bundles include it, because the chart names it.
pub fn image(config: &Config) -> String {
    format!("{}/{OWN}:8.0.19", config.images)
}
