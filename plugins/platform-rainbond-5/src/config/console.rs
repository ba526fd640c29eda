//! How to query the database of the console and of the data centres.

use crate::config::{Config, Database as ExternalDatabase};
use arcus_sdk::prelude::*;

/// The database of this cluster.
#[derive(Debug, Clone, Copy)]
pub enum Database<'a> {
    /// Rainbond's own, in a container on the first node.
    Own,
    /// One that the operator runs.
    External(&'a ExternalDatabase),
}

/// Client in the container of Rainbond's own database. The usual tool, `din`, needs a terminal.
const OWN_CLIENT: [&str; 5] = ["docker", "exec", "-i", "rbd-db", "mysql"];
const EXTERNAL_CLIENT: [&str; 2] = ["mysql", "--defaults-file=/opt/arcus/database.cnf"];

impl<'a> Database<'a> {
    /// The database that the file selects.
    pub fn of(cluster: &'a Cluster<Config>) -> Self {
        cluster
            .config
            .database
            .as_ref()
            .map_or(Database::Own, Database::External)
    }

    /// Command line of a client that reads SQL from its standard input.
    pub fn client(self) -> Vec<&'static str> {
        match self {
            Database::Own => OWN_CLIENT.to_vec(),
            Database::External(_) => EXTERNAL_CLIENT.to_vec(),
        }
    }

    /// Reads all data centres.
    pub fn regions(self) -> Ask<Output> {
        match self {
            Database::Own => probe::query("regions", []),
            Database::External(_) => probe::query("regions-outside", []),
        }
    }
}

/// Arguments of `grctl init` for an external database, without its password.
pub fn arguments(external: &ExternalDatabase) -> Vec<String> {
    let words = [
        "--enable-exdb",
        "true",
        "--exdb-type",
        "mysql",
        "--exdb-host",
        &external.host,
        "--exdb-port",
        &external.port.to_string(),
        "--exdb-user",
        &external.user,
    ];
    words.map(str::to_owned).to_vec()
}
