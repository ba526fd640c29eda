//! Sets volume options, and resets those that were removed from the cluster file. A mark on the volume tells which ones Arcus set.

use crate::config::layout::{Layout, Purpose};
use crate::config::options::{self, HEAL_OPTION, MARK};
use crate::config::{Config, shards};
use crate::facts::state::State;
use crate::facts::volume::{self, Volume};
use crate::steps::volumes;
use arcus_sdk::prelude::*;

/// Without it, other nodes and the backup read the old content of a small file for as long as its mtime stays.
const BY_CTIME: &str = "performance.ctime-invalidation";
const HEALER: &str = "cluster.self-heal-daemon";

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
        config.options.contains_key(name)
            || options::FAST
                .iter()
                .chain([&options::FOR_FENCES])
                .any(|(own, _)| own == name)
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
    wanted.extend(options::allowed(cluster).map(|it| (options::ALLOW.into(), it)));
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

/// Such a volume has the agent's folders. An older pool would refuse the option.
fn wants_ctime(cluster: &Cluster<Config>, state: &State) -> bool {
    let has_folders = state.layout.purpose == Purpose::Shared && cluster.offers.agent.is_some();
    let is_too_old = state.servers.iter().any(|it| it.is_before_version_5);
    has_folders && !is_too_old && !cluster.config.options.contains_key(BY_CTIME)
}

/// One line of the plan has both steps that set options.
fn title(cluster: &Cluster<Config>, state: &State) -> String {
    let mut all = state.layout.options(&cluster.config);
    all.extend(wants_ctime(cluster, state).then(|| (BY_CTIME.into(), "on".into())));
    let shown = Vec::from_iter(all.iter().map(|(name, value)| format!("{name} {value}")));
    format!("set volume options: {}", shown.join(", "))
}

pub fn set(cluster: &Cluster<Config>, state: &State, plan: &mut Plan) -> Planned {
    let config = &cluster.config;
    let (wanted, marks) = (state.layout.options(config), marks(config, state.layout));
    let mut words = vec!["set", &state.layout.volume];
    let pairs = wanted.iter().flat_map(|(name, value)| [name, value]);
    words.extend(pairs.chain(&marks).map(String::as_str));
    let expect = "the volume has the options of the cluster file";
    let step = volumes::change(state, "options", &words, expect, plan).title(title(cluster, state));
    match (state.driver().volume()).is_some_and(|it| locks_out(config, it)) {
        true => step.disrupts(Disruption::Outage),
        false => step,
    }
}

/// Whether the operator's options change who may use a volume that runs. The bricks disconnect all others at once.
fn locks_out(config: &Config, volume: &Volume) -> bool {
    let is_new = |(name, value): (&String, String)| {
        name.starts_with("auth.")
            && volume.option(name) != Some(&value)
            && (name.as_str(), value.as_str()) != options::FOR_FENCES
    };
    let mut given = config.options.iter();
    volume.is_started() && given.any(|(name, value)| is_new((name, value.word())))
}

/// Sets the options that not every volume gets, and resets the removed ones, one after another because each command locks the volume. Returns the last step.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State,
    mut last: Planned,
    plan: &mut Plan,
) -> Planned {
    let (layout, driver) = (state.layout, state.driver());
    let volume = layout.volume.as_str();
    if wants_ctime(cluster, state) {
        let (words, expect) = (["set", volume, BY_CTIME, "on"], "caches compare the ctime");
        last = volumes::change(state, "ctime", &words, expect, plan)
            .title(match driver.volume() {
                Some(_) => "let all nodes see changes of files that keep their mtime".into(),
                None => title(cluster, state),
            })
            .after([&last]);
    }
    let Some(found) = driver.volume() else {
        return last;
    };
    if lacks_healing(&cluster.config, found) {
        let words = ["set", volume, HEALER, "on"];
        last = volumes::change(state, "healer", &words, "the volume heals itself", plan)
            .title(format!("switch on the healing of the volume {volume}"))
            .after([&last]);
    }
    for name in removed(cluster, layout, found) {
        let words = match of_new_volume(name) {
            Some(value) => vec!["set", volume, name, value],
            None => vec!["reset", volume, name],
        };
        let expect = format!("{name} has its default");
        let reset = volumes::change(state, "reset", &words, &expect, plan)
            .of(name)
            .title(format!("reset the volume option {name}"))
            .after([&last]);
        let words = ["set", volume, &format!("{MARK}{name}"), "off"];
        let expect = format!("{name} has no mark of Arcus");
        last = volumes::change(state, "unmark", &words, &expect, plan)
            .of(name)
            .title(format!("stop managing the volume option {name}"))
            .after([&reset]);
    }
    last
}

/// Then a brick that returns stays out of date. `gluster volume heal NAME disable` also sets this option.
pub fn lacks_healing(config: &Config, volume: &Volume) -> bool {
    let is_on = |it: &str| ["on", "enable", "true", "yes", "1"].contains(&&*it.to_lowercase());
    !config.options.contains_key(HEALER) && !volume.option(HEALER).is_none_or(is_on)
}

/// Evaluates `ctime`.
pub fn compares_ctime(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match volume::existing(cluster, case)?.option(BY_CTIME) {
        Some("on") => met(),
        _ => unmet(format!("{BY_CTIME} is off")),
    }
}

/// Evaluates `healer`.
pub fn has_healer(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match lacks_healing(&cluster.config, &volume::existing(cluster, case)?) {
        true => unmet("healing is switched off"),
        false => met(),
    }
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

pub fn is_set(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of_case(cluster, case)?;
    let volume = volume::existing(cluster, case)?;
    match volume.other_options(&cluster.config, &layout).as_slice() {
        [] => met(),
        other => unmet(other.join("; ")),
    }
}
