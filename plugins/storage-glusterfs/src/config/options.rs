//! The options of the volumes, from the cluster file and from the plugin.

use crate::config::Config;
use arcus_sdk::net::Ipv4Net;
use arcus_sdk::prelude::*;

pub const SERVER_QUORUM: &str = "cluster.server-quorum-type";

/// Volume options that the plugin sets: name, value, and help for an operator who sets them, too.
pub fn own_options(config: &Config, majority: bool) -> Vec<(&'static str, String, &'static str)> {
    // With two copies, a quorum would stop all writes when either node fails. The operator accepted the risk of
    // split-brain to avoid that.
    let quorum = if majority { "auto" } else { "none" };

    let ping_timeout = config.ping_timeout.to_string();
    vec![
        ("cluster.quorum-type", quorum.into(), "remove it"),
        // The quorum of clients protects the files. That of servers would end all bricks when an update restarts glusterd.
        (SERVER_QUORUM, "none".into(), "remove it"),
        ("network.ping-timeout", ping_timeout, "use `ping-timeout`"),
    ]
}

/// How often GlusterFS looks for files to heal. Files that a client was writing when their node returned wait for the
/// next run. The default of GlusterFS is ten minutes.
pub const HEAL_OPTION: &str = "cluster.heal-timeout";

/// Seconds.
pub const HEAL_TIMEOUT: u32 = 60;

/// Seconds until all copies are healed after a few writes: one heal interval and the healing itself.
pub fn after_restore(config: &Config) -> u32 {
    let given = config
        .options
        .get(HEAL_OPTION)
        .and_then(|given| given.word().parse::<u32>().ok());
    given.unwrap_or(HEAL_TIMEOUT).min(86_400) + 60
}

/// Reports options that cannot be set here.
pub fn mistakes(config: &Config) -> Vec<Problem> {
    let mut problems = Vec::new();
    // The names are the same with and without a majority.
    let own = own_options(config, true);
    for (name, value) in &config.options {
        let pointer = format!("/options/{name}");
        if let Some((.., help)) = own.iter().find(|(own, ..)| own == name) {
            let message = format!("the option {name} is set by the plugin");
            problems.push(
                problem("gluster.option-own", message)
                    .at(pointer)
                    .help(*help),
            );
        } else if !is_word(&value.word()) {
            let message =
                format!("the value of {name} may contain only letters, digits, `.`, `_` and `-`");
            problems.push(
                problem("gluster.option-value", message)
                    .at(pointer)
                    .help("set it by hand; Arcus does not change options that the cluster file does not contain"),
            );
        }
    }
    problems
}

/// The same rule as `<ident>` in the manifest's commands.
fn is_word(text: &str) -> bool {
    text.len() <= 128
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
}

/// This refuses nobody. If its file lacks the option, a brick keeps the value that it has started with. So one that starts
/// during a fence would refuse the node for ever.
pub const FOR_FENCES: (&str, &str) = ("auth.reject", "0.0.0.0");

/// Timeouts are in seconds. TCP repeats a packet after about 3.3 s and 6.6 s, so 5 is the least that survives a pause of 3.
/// An idle connection ends when the timeout passes without an answer, so its probes must begin early. Servers wait
/// longer, because they then release the client's locks.
pub const FAST: [(&str, &str); 6] = [
    ("client.keepalive-interval", "1"),
    ("client.keepalive-time", "1"),
    ("client.tcp-user-timeout", "5"),
    ("server.keepalive-interval", "1"),
    ("server.keepalive-time", "2"),
    ("server.tcp-user-timeout", "8"),
];

/// With 0, a client records that a brick lacks a write before it acknowledges that write.
pub const DELAY: &str = "cluster.post-op-delay-secs";

/// The options for the agent's disks. They are never reset, because disks outlive the setting.
pub const FOR_DISKS: [(&str, &str); 2] = [
    // Healing compares blocks, and copies only those that differ.
    ("cluster.data-self-heal-algorithm", "diff"),
    // Otherwise, a client confirms a direct write before it has sent it.
    ("performance.strict-o-direct", "on"),
];

/// Prefix of the marks. GlusterFS stores options below `user.` and ignores them.
pub const MARK: &str = "user.arcus.";

pub const ALLOW: &str = "auth.allow";

/// The longest argument of a command.
const LONGEST: usize = 4096;

/// The value of [`ALLOW`]. `None`: the storage is open.
pub fn allowed(cluster: &Cluster<Config>) -> Option<String> {
    let clients = cluster.preparation.storage_clients.as_ref()?;
    Some(Vec::from_iter(clients.iter().flat_map(|it| split(it))).join(","))
}

/// GlusterFS 10 compares the wrong bits unless a prefix has 8, 16 or 24. So another range becomes several.
fn split(client: &str) -> Vec<String> {
    let Ok(range) = client.parse::<Ipv4Net>() else {
        return vec![client.into()];
    };
    let parts = range
        .trunc()
        .subnets(range.prefix_len().max(1).next_multiple_of(8));
    let text = |part: Ipv4Net| part.to_string().trim_end_matches("/32").to_owned();
    parts.into_iter().flatten().map(text).collect()
}

/// Mistakes in the cluster file.
pub fn access_mistake(cluster: &Cluster<Config>) -> Option<Problem> {
    let length = allowed(cluster)?.len();
    if cluster.config.options.contains_key(ALLOW) {
        let message = format!("with `close-storage`, the option {ALLOW} is set by the plugin");
        let help = "remove it, and add the address to `storage-clients` in `machines`";
        return Some(
            problem("gluster.option-own", message)
                .at(format!("/options/{ALLOW}"))
                .help(help),
        );
    }
    let message = format!("the list of clients has {length} characters, and {LONGEST} are allowed");
    let help = "in `storage-clients`, write networks with the prefix 8, 16 or 24; GlusterFS needs the others as many entries";
    (length > LONGEST).then(|| problem("gluster.many-clients", message).help(help))
}
