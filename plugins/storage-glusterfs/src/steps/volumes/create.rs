//! Creates and starts a volume.

use crate::config::Config;
use crate::config::layout::{Layout, storage};
use crate::facts::change::Change;
use crate::facts::identity::{self, Identity};
use crate::facts::marks;
use crate::facts::state::{Existence, State};
use crate::facts::volume::{self, VolumeInfo};
use crate::steps::refusals::conflicts;
use crate::steps::volumes::{self, access, tls, tuning};
use arcus_sdk::prelude::*;

/// Creates the volume, sets its options and starts it. Returns the last step.
pub fn plan(
    cluster: &Cluster<Config>,
    state: &State,
    members: &[Planned],
    keys: &tls::Keys,
    plan: &mut Plan,
) -> Planned {
    let (layout, driver) = (state.layout, state.driver().node);
    let (name, known) = (&layout.volume, state.existence.known());
    // All marks are Arcus's own, or the plan is refused.
    let is_marked = state.existence == Existence::Missing
        && state.servers.iter().any(|server| !server.marks.is_empty());
    let argv = layout.create(cluster.config.accept_brick_on_root || is_marked);
    let expect = format!("the volume {name} exists with the bricks of the cluster file");
    let (kind, number) = (layout.kind(), layout.number());
    let created = plan
        .command(&layout.id("create"), driver, argv)
        .until(ask_all(cluster, layout), expect, 15)
        .of(name)
        .title(format!("create the volume {name} ({kind} {number})"))
        .once()
        .after(members)
        .known(&known)
        .timeout_s(120);
    let set = tuning::set(cluster, state, plan).after([&created]);
    let set = tuning::plan(cluster, state, set, plan);
    let set = access::plan(cluster, state, set, plan);
    let set = tls::plan(cluster, state, keys, set, plan);
    let expect = format!("the volume {name} is started");
    volumes::change(state, "start", &["start", name], &expect, plan)
        .title(format!("start the volume {name}"))
        .after([&created, &set])
        .provides(milestone::STORAGE_READY)
}

/// Evaluates `create`: a storage node reports the volume with the bricks of the cluster file, or can get them.
pub fn is_created(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let layout = Layout::of_case(cluster, case)?;
    let identity = Identity::of_case(cluster, case);
    // One answer is enough if it shows the volume. Otherwise all nodes must answer, because the volume is created only
    // once.
    for output in volume::answers(case).into_iter().flatten() {
        if let VolumeInfo::Found(volume) = volume::volume_info(output) {
            let differences = volume.differences(&identity, &layout);
            return if differences.is_empty() || Change::find(&volume, &identity, &layout).is_some()
            {
                met()
            } else {
                will_fail(conflicts::differs(
                    &layout,
                    &identity,
                    &volume,
                    &differences,
                ))
            };
        }
    }
    if let Some(problem) = marks::in_case(cluster, &layout, case) {
        return will_fail(problem);
    }
    for answer in volume::answers(case) {
        answer?;
    }
    unmet(format!("the volume {} does not exist", layout.volume))
}

pub fn is_started(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    let volume = volume::existing(cluster, case)?;
    match volume.is_started() {
        true => tls::is_set(cluster, case),
        false => unmet(format!("the volume is {}", volume.status.to_lowercase())),
    }
}

/// Requests for the volume, the UUIDs and the marks on all storage nodes.
pub fn ask_all(cluster: &Cluster<Config>, layout: &Layout) -> Vec<Request> {
    let mut requests = volume::ask(layout).on_each(storage(cluster));
    requests.extend(identity::ask().on_each(storage(cluster)));
    requests.extend(marks::requests(cluster, layout));
    requests
}

/// Records that Arcus creates the volume. `daemon` is the step that runs glusterd on the first storage node.
pub fn record_attempt(state: &State, daemon: &Planned, plan: &mut Plan) -> Option<Planned> {
    let (layout, name) = (state.layout, &state.layout.volume);
    let record = file(marks::record_path(layout)).content(marks::record(layout));
    (state.existence != Existence::Exists).then(|| {
        plan.file(
            &layout.id("attempt"),
            state.servers[0].node,
            record.mode(0o600),
        )
        .of(name)
        .title(format!("record that Arcus creates the volume {name}"))
        .known(&state.existence.known())
        .after([daemon])
    })
}
