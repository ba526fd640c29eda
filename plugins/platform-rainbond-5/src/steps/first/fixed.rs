//! Refuses changes of what only the installer sets: the database and the external address. Rainbond would ignore them.

use crate::config::Config;
use crate::facts::bootstrap::{BootstrapNode, Stage};
use crate::steps::first::database::{self, EXPOSED};
use arcus_sdk::prelude::*;

/// The installer writes its arguments there, as lines `KEY="VALUE"`.
const ARGUMENTS: &str = EXPOSED[0];
/// How the keys of the databases begin. The second one is only for the console, and Arcus never sets it.
const DATABASES: [&str; 2] = ["EXDB", "EXCSDB"];

probes! {
    pub struct Facts(config: &Config) {
        /// The lines without passwords.
        arguments: Observed<Output> = probe::query("installed-with", []),
        /// The settings of Arcus's own client.
        client: Option<Observed<FileMatch>> = config.database.as_ref().map(|it| probe::file_is(database::client(it))),
    }
}

/// `None`: Rainbond is not installed, or its first node does not answer.
pub fn ask(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>) -> Survey<Option<Facts>> {
    let facts = (bootstrap.stage == Stage::Done).then(|| Facts::ask(&cluster.config));
    survey::one(bootstrap.node, facts)
}

pub fn refuse(cluster: &Cluster<Config>, node: &Node, facts: &Facts, plan: &mut Plan) {
    // With the status 1, grep has found no line.
    let Some(text) = facts.arguments.known().filter(|it| it.status <= 1) else {
        return;
    };
    let (config, text) = (&cluster.config, text.text());
    let by_hand = |keys: &str| {
        format!(
            "if you have changed it in Rainbond by hand, also correct {keys} in {ARGUMENTS} on {}",
            node.name
        )
    };
    let mut refuse = |pointer: &str, message: String, help: String| {
        plan.problem(problem("rainbond.fixed", message).at(pointer).help(help));
    };
    if let Some(new) = config
        .eip
        .as_ref()
        .filter(|new| value(&text, "EIP") != Some(new))
    {
        let old = value(&text, "EIP").map_or("no `eip`".into(), |it| format!("`eip: {it}`"));
        let message =
            format!("Rainbond was installed with {old}, which Arcus cannot change to {new}");
        refuse(
            "/eip",
            message,
            format!("write {old} again; {}", by_hand("EIP")),
        );
    }
    let [old, of_console] = DATABASES.map(|start| {
        let [host, port, user] =
            ["HOST", "PORT", "USER"].map(|it| value(&text, &format!("{start}_{it}")));
        Some(setting(host?, port.unwrap_or("3306"), user?))
    });
    let new =
        (config.database.as_ref()).map(|it| setting(&it.host, &it.port.to_string(), &it.user));
    if old != new && (new.is_none() || of_console != new) {
        let [old, new] = [old, new].map(|it| it.unwrap_or("no `database`".into()));
        let message =
            format!("Rainbond was installed with {old}, and Arcus cannot move its data for {new}");
        let keys = "EXDB_HOST, EXDB_PORT and EXDB_USER";
        refuse(
            "/database",
            message,
            format!("write {old} again; {}", by_hand(keys)),
        );
    } else if old == new
        && facts.client == Some(Known(FileMatch::Differs))
        && has_other_password(cluster, node)
    {
        let message =
            "Rainbond was installed with another secret `exdb`, which Arcus cannot change";
        let help = format!(
            "give the old password; {}",
            by_hand("EXDB_PASSWD, as one line,")
        );
        refuse("/database", message.into(), help);
    }
}

/// The file can have a key several times, and the last line counts.
fn value<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let mut values = (text.lines()).filter_map(|it| it.strip_prefix(key)?.strip_prefix('='));
    Some(values.next_back()?.trim().trim_matches('"')).filter(|it| !it.is_empty())
}

fn setting(host: &str, port: &str, user: &str) -> String {
    format!("`database: {{ host: {host}, port: {port}, user: {user} }}`")
}

fn has_other_password(cluster: &Cluster<Config>, node: &Node) -> bool {
    let line = text!["EXDB_PASSWD=\"", secret("exdb"), "\"\n"];
    let wanted = file(ARGUMENTS).line("EXDB_PASSWD").content(line);
    cluster.ask_one(node, probe::file_is(wanted)) == Known(FileMatch::Differs)
}
