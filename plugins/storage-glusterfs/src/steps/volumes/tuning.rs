//! Resets volume options that were removed from the cluster file. A mark on the volume tells which ones Arcus set.

use crate::config::layout::Layout;
use crate::config::{Config, HEAL_OPTION, shards};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use crate::steps::servers::failover;
use crate::steps::volumes::access;
use arcus_sdk::prelude::*;

/// Prefix of the marks. GlusterFS stores options below `user.` and ignores them.
pub const MARK: &str = "user.arcus.";
/// Options that GlusterFS gives a new replicated volume. A reset would not restore, or not remove them.
const OF_NEW_VOLUME: [(&str, &str); 4] = [
    ("nfs.disable", "on"),
    ("performance.client-io-threads", "off"),
    ("storage.fips-mode-rchecksum", "on"),
    ("transport.address-family", "inet"),
];

/// Arguments of `gluster volume set` that mark the options which can be removed later. A missing mark alone is no
/// difference, so a volume of an earlier release needs no change.
pub fn marks(config: &Config, layout: &Layout) -> Vec<String> {
    let is_optional = |name: &String| {
        config.options.contains_key(name) || failover::OPTIONS.iter().any(|(fast, _)| fast == name)
    };
    let names = layout.options(config).into_keys().filter(is_optional);
    names
        .filter(|name| name != HEAL_OPTION && !name.starts_with("user."))
        .flat_map(|name| [format!("{MARK}{name}"), "on".into()])
        .collect()
}

/// Options that Arcus set, and that the cluster file no longer has. Sharding always stays.
pub fn removed<'v>(cluster: &Cluster<Config>, layout: &Layout, volume: &'v Volume) -> Vec<&'v str> {
    let mut wanted = layout.options(&cluster.config);
    wanted.extend(access::allowed(cluster).map(|it| (access::OPTION.into(), it)));
    let marks = volume.options.iter().filter(|(_, value)| value == "on");
    marks
        .filter_map(|(name, _)| name.strip_prefix(MARK))
        .filter(|name| !wanted.contains_key(*name) && ![shards::OPTION, "shard"].contains(name))
        .collect()
}

fn of_new_volume(name: &str) -> Option<&'static str> {
    let found = OF_NEW_VOLUME.iter().find(|(known, _)| *known == name);
    found.map(|(_, value)| *value)
}

/// Resets the removed options, one after another because each command locks the volume. Returns the last step.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State,
    mut last: Planned,
    plan: &mut Plan,
) -> Planned {
    let (layout, driver) = (state.layout, state.driver());
    let Some(found) = driver.volume() else {
        return last;
    };
    let (node, volume) = (driver.node, layout.volume.as_str());
    let gluster = |words: &[&str]| -> Vec<String> {
        let words = ["gluster", "--mode=script", "volume"].iter().chain(words);
        words.map(ToString::to_string).collect()
    };
    for name in removed(cluster, layout, found) {
        let argv = match of_new_volume(name) {
            Some(value) => gluster(&["set", volume, name, value]),
            None => gluster(&["reset", volume, name]),
        };
        let reset = plan
            .command(&layout.id("reset"), node, argv)
            .until(
                [volume::ask(layout).on(node)],
                format!("{name} has its default"),
                15,
            )
            .of(name)
            .title(format!("reset the volume option {name}"))
            .after([&last])
            .timeout_s(120);
        last = plan
            .command(
                &layout.id("unmark"),
                node,
                gluster(&["set", volume, &format!("{MARK}{name}"), "off"]),
            )
            .until(
                [volume::ask(layout).on(node)],
                format!("{name} has no mark of Arcus"),
                15,
            )
            .of(name)
            .title(format!("stop managing the volume option {name}"))
            .after([&reset])
            .timeout_s(120);
    }
    last
}

/// Evaluates `reset`: the option is as in a new volume.
pub fn is_reset(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let name = case.subject();
    match volume::existing(cluster, case)?.option(name) {
        Some(value) if Some(value) != of_new_volume(name) => unmet(format!("{name} is {value}")),
        _ => met(),
    }
}

/// Evaluates `unmark`: the option is the operator's again.
pub fn is_unmarked(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let mark = format!("{MARK}{}", case.subject());
    match volume::existing(cluster, case)?.option(&mark) {
        Some("on") => unmet(format!("{mark} is on")),
        _ => met(),
    }
}
