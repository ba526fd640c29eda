//! Decides which steps may run now, from dependencies, milestones, groups, and one step per node at a time.

use std::collections::{BTreeMap, BTreeSet};

use arcus_contract::actions::{Action, Goal, GroupKind, Need, Service, Step};

use crate::status::StepStatus;

/// The progress of a step in a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// Skipped: it was in sync.
    LeftOut,
    /// It has not started.
    Waiting,
    /// Known only after other steps, with the reason.
    Deferred(String),
    /// It is running.
    Running,
    /// It was executed and its goal is met.
    Done,
    /// It failed.
    Failed,
    /// It cannot run in this round, with the reason.
    Blocked(String),
}

impl State {
    /// Whether steps after it may start.
    pub fn is_over(&self) -> bool {
        matches!(self, Self::LeftOut | Self::Done)
    }
}

/// A step in a run.
#[derive(Debug, Clone)]
pub struct Item {
    /// Name of the plugin.
    pub plugin: String,
    pub step: Step,
    /// The step's status before the run.
    pub standing: StepStatus,
    /// Its progress.
    pub state: State,
    /// Earlier steps may change its status, so check it again before it runs.
    pub recheck: bool,
}

/// All steps of all plugins, with their dependencies.
#[derive(Debug, Clone)]
pub struct Sequence {
    items: Vec<Item>,
    /// For each step, the steps before it.
    after: Vec<Vec<usize>>,
    /// For each step, the steps before its skipped predecessors. They delay it, but never block it.
    behind: Vec<Vec<usize>>,
    /// Steps by the milestone that they provide, and their node.
    providers: BTreeMap<String, BTreeMap<String, Vec<usize>>>,
    /// For each step, the steps that follow it or need one of its milestones.
    followers: Vec<Vec<usize>>,
    /// For each step, the first step of its lane.
    lanes: Vec<usize>,
    /// The steps that may have become blocked. A hundred nodes have too many steps to check all after each change.
    unchecked: BTreeSet<usize>,
    failed: BTreeSet<usize>,
}

/// A plan that can never be executed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GraphError {
    /// Steps that wait for each other.
    #[error("these steps wait for each other: {0}")]
    Cycle(String),
    /// A milestone that no plugin provides.
    #[error("{plugin}: step `{step}` needs `{milestone}`, which no plugin provides")]
    MissingMilestone {
        /// Name of the plugin.
        plugin: String,
        /// Id of the step.
        step: String,
        /// The milestone.
        milestone: String,
    },
}

impl Sequence {
    /// Orders the steps: plugins as given, steps as in their plans.
    ///
    /// # Errors
    /// Cycles, and milestones that no step provides. A provider that cannot run is not an error.
    pub fn new(plans: Vec<(String, Vec<(Step, StepStatus)>)>) -> Result<Self, GraphError> {
        let mut items = Vec::new();
        let mut places = BTreeMap::new();
        for (plugin, steps) in plans {
            for (step, standing) in steps {
                places.insert((plugin.clone(), step.id.clone()), items.len());
                let state = match &standing {
                    StepStatus::InSync => State::LeftOut,
                    StepStatus::OutOfSync(_) => State::Waiting,
                    StepStatus::Deferred(why) => State::Deferred(why.clone()),
                    StepStatus::Unknown(problem) | StepStatus::Conflict(problem) => {
                        State::Blocked(problem.message.clone())
                    }
                };
                items.push(Item {
                    plugin: plugin.clone(),
                    step,
                    standing,
                    state,
                    recheck: false,
                });
            }
        }
        let mut after: Vec<Vec<usize>> = items
            .iter()
            .map(|item| {
                let place = |id: &String| places.get(&(item.plugin.clone(), id.clone())).copied();
                item.step.after.iter().filter_map(place).collect()
            })
            .collect();
        for nodes in rolling_groups(&items) {
            for pair in nodes.windows(2) {
                for place in &pair[1] {
                    after[*place].extend(&pair[0]);
                }
            }
        }
        let mut providers: BTreeMap<String, BTreeMap<String, Vec<usize>>> = BTreeMap::new();
        for (place, item) in items.iter().enumerate() {
            for milestone in &item.step.provides {
                providers
                    .entry(milestone.clone())
                    .or_default()
                    .entry(item.step.node.clone())
                    .or_default()
                    .push(place);
            }
        }
        let mut sequence = Self {
            behind: vec![Vec::new(); items.len()],
            followers: Vec::new(),
            lanes: lanes(&items),
            unchecked: BTreeSet::new(),
            failed: BTreeSet::new(),
            items,
            after,
            providers,
        };
        sequence.check_milestones()?;
        sequence.link()?;
        sequence.recheck_affected();
        sequence.block();
        sequence.keep_order();
        Ok(sequence)
    }

    /// Lets these plugins work one after another. None waits for steps that are blocked now.
    ///
    /// # Errors
    /// Steps that then wait for each other.
    pub fn take_turns(&mut self, plugins: &[&str]) -> Result<(), GraphError> {
        let mut before = Vec::new();
        for plugin in plugins {
            let own: Vec<usize> = (0..self.items.len())
                .filter(|place| self.items[*place].plugin == *plugin)
                .collect();
            for place in &own {
                self.after[*place].extend(&before);
            }
            let is_blocked = |place: &usize| matches!(self.items[*place].state, State::Blocked(_));
            before.extend(own.into_iter().filter(|place| !is_blocked(place)));
        }
        self.link()
    }

    /// Lets the steps of this plugin on a node run before those of all other plugins there.
    ///
    /// # Errors
    /// Steps that then wait for each other.
    pub fn goes_first(&mut self, plugin: &str) -> Result<(), GraphError> {
        let mut first: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (place, item) in self.items.iter().enumerate() {
            if item.plugin == plugin && !item.state.is_over() {
                first.entry(&item.step.node).or_default().push(place);
            }
        }
        for (item, after) in self.items.iter().zip(&mut self.after) {
            if item.plugin != plugin {
                after.extend(first.get(item.step.node.as_str()).into_iter().flatten());
            }
        }
        self.link()?;
        self.block();
        Ok(())
    }

    /// Whether a step waits for another step of its own plugin, or for a milestone.
    pub fn waits(&self, place: usize) -> bool {
        let item = &self.items[place];
        let mut before = self.after[place].iter().map(|before| &self.items[*before]);
        !item.step.needs.is_empty()
            || before.any(|before| before.plugin == item.plugin && !before.state.is_over())
    }

    /// The steps, in order.
    pub fn items(&self) -> &[Item] {
        &self.items
    }

    /// Whether every step was skipped or done.
    pub fn is_finished(&self) -> bool {
        self.items.iter().all(|item| item.state.is_over())
    }

    /// The number of steps that have not started.
    pub fn waiting(&self) -> usize {
        self.items
            .iter()
            .filter(|item| item.state == State::Waiting)
            .count()
    }

    /// Whether a milestone is reached on a node, or on all nodes that provide it: all steps that provide it are skipped
    /// or done.
    pub fn holds(&self, milestone: &str, node: Option<&str>) -> bool {
        let Some(nodes) = self.providers.get(milestone) else {
            return false;
        };
        let over = |places: &Vec<usize>| {
            places
                .iter()
                .all(|place| self.items[*place].state.is_over())
        };
        match node {
            Some(node) => nodes.get(node).is_some_and(over),
            None => nodes.values().all(over),
        }
    }

    /// The steps that may start now, in order: at most one per node and one per group, including running steps. Jobs
    /// about other nodes are an exception.
    pub fn ready(&self) -> Vec<usize> {
        let mut busy = vec![false; self.items.len()];
        let mut groups: BTreeSet<(&str, &str)> = BTreeSet::new();
        for (place, item) in self.items.iter().enumerate() {
            if matches!(item.state, State::Running) {
                busy[self.lanes[place]] = true;
                groups.extend(group(item));
            }
        }
        let mut ready = Vec::new();
        for (place, item) in self.items.iter().enumerate() {
            if matches!(item.state, State::Waiting)
                && !busy[self.lanes[place]]
                && group(item).is_none_or(|group| !groups.contains(&group))
                && self.may_start(place, &[])
            {
                groups.extend(group(item));
                busy[self.lanes[place]] = true;
                ready.push(place);
            }
        }
        ready
    }

    /// Whether all steps and milestones that this step needs are finished, if the steps of `batch` run before.
    fn may_start(&self, place: usize, batch: &[usize]) -> bool {
        let is_reached = |need: &Need| match need.nodes.as_slice() {
            [] => self.holds(&need.milestone, None),
            nodes => nodes
                .iter()
                .all(|node| self.holds(&need.milestone, Some(node))),
        };
        self.only_waits_for(place, batch) && self.items[place].step.needs.iter().all(is_reached)
    }

    /// Whether the steps before this one are finished or in `batch`.
    fn only_waits_for(&self, place: usize, batch: &[usize]) -> bool {
        let state = |before: &&usize| &self.items[**before].state;
        let needed = self.after[place].iter().filter(|it| !state(it).is_over());
        let is_due = |it: &&usize| matches!(state(it), State::Waiting | State::Running);
        let ahead = self.behind[place].iter().filter(is_due);
        needed.chain(ahead).all(|before| batch.contains(before))
    }

    /// The steps that run in one script, beginning with a ready one: the steps that would run next on the same node.
    pub fn batch(&self, first: usize) -> Vec<usize> {
        let mut batch = vec![first];
        let mut last = &self.items[first];
        for (place, item) in self.items.iter().enumerate().skip(first + 1) {
            if item.state != State::Waiting || item.step.node != last.step.node {
                continue;
            }
            if fits_in_script(last, item) && self.may_start(place, &batch) {
                batch.push(place);
                last = item;
            } else if self.only_waits_for(place, &batch) {
                // This step is next but needs a script of its own.
                break;
            }
        }
        batch
    }

    /// Marks a step as running.
    pub fn start(&mut self, place: usize) {
        self.items[place].state = State::Running;
    }

    /// Sets the result of a step. A failure blocks the steps after it.
    pub fn end(&mut self, place: usize, state: State) {
        if state == State::Failed {
            // It also stops its group.
            self.failed.insert(place);
            self.unchecked.extend(0..self.items.len());
        } else if !state.is_over() {
            self.unchecked.extend(&self.followers[place]);
        }
        self.items[place].state = state;
        self.block();
    }

    /// Blocks a step, and the steps after it, for this round.
    pub fn hold_back(&mut self, place: usize, why: String) {
        if !self.items[place].state.is_over() {
            self.end(place, State::Blocked(why));
        }
    }

    /// Blocks all steps that can no longer run in this round, so that the round can end.
    fn block(&mut self) {
        while let Some(place) = self.unchecked.pop_first() {
            if self.items[place].state == State::Waiting
                && let Some(why) = self.blocked_by(place)
            {
                self.items[place].state = State::Blocked(why);
                self.unchecked.extend(&self.followers[place]);
            }
        }
    }

    fn blocked_by(&self, place: usize) -> Option<String> {
        let unfinished = |before: usize| match &self.items[before].state {
            State::Failed => Some(format!("`{}` failed", self.items[before].step.id)),
            State::Deferred(_) => Some(format!(
                "`{}` is known only after apply",
                self.items[before].step.id
            )),
            State::Blocked(_) => Some(format!("`{}` is blocked", self.items[before].step.id)),
            _ => None,
        };
        let item = &self.items[place];
        if let Some(why) = self.after[place]
            .iter()
            .find_map(|before| unfinished(*before))
        {
            return Some(why);
        }
        for need in &item.step.needs {
            let nodes = self.providers.get(&need.milestone);
            let places: Vec<usize> = match (nodes, need.nodes.is_empty()) {
                (None, _) => return Some(format!("no step provides `{}`", need.milestone)),
                (Some(nodes), true) => nodes.values().flatten().copied().collect(),
                (Some(nodes), false) => {
                    let mut places = Vec::new();
                    for node in &need.nodes {
                        match nodes.get(node) {
                            Some(found) => places.extend(found),
                            None => {
                                return Some(format!(
                                    "no step provides `{}` on {node}",
                                    need.milestone
                                ));
                            }
                        }
                    }
                    places
                }
            };
            if let Some(why) = places.into_iter().find_map(unfinished) {
                return Some(format!("it needs `{}`, but {why}", need.milestone));
            }
        }
        let mut failed = self.failed.iter().map(|place| &self.items[*place]);
        let failed = failed.find(|other| group(other).is_some() && group(other) == group(item))?;
        Some(format!("`{}` of its group failed", failed.step.id))
    }

    fn check_milestones(&self) -> Result<(), GraphError> {
        for item in self.items.iter().filter(|item| !item.state.is_over()) {
            for need in &item.step.needs {
                if !self.providers.contains_key(&need.milestone) {
                    return Err(GraphError::MissingMilestone {
                        plugin: item.plugin.clone(),
                        step: item.step.id.clone(),
                        milestone: need.milestone.clone(),
                    });
                }
            }
        }
        Ok(())
    }

    /// Finds the followers of each step, after the dependencies have changed.
    fn link(&mut self) -> Result<(), GraphError> {
        self.followers = vec![Vec::new(); self.items.len()];
        for (place, item) in self.items.iter().enumerate() {
            let mut before = self.after[place].clone();
            for need in &item.step.needs {
                let Some(nodes) = self.providers.get(&need.milestone) else {
                    continue;
                };
                match need.nodes.as_slice() {
                    [] => before.extend(nodes.values().flatten()),
                    named => before.extend(named.iter().filter_map(|it| nodes.get(it)).flatten()),
                }
            }
            for from in before {
                self.followers[from].push(place);
            }
        }
        self.unchecked = (0..self.items.len()).collect();
        self.check_cycles()
    }

    /// Kahn's algorithm.
    fn check_cycles(&self) -> Result<(), GraphError> {
        let mut incoming = vec![0_usize; self.items.len()];
        for next in self.followers.iter().flatten() {
            incoming[*next] += 1;
        }
        let mut free: Vec<usize> = (0..self.items.len())
            .filter(|place| incoming[*place] == 0)
            .collect();
        let mut sorted = 0;
        while let Some(place) = free.pop() {
            sorted += 1;
            for next in &self.followers[place] {
                incoming[*next] -= 1;
                if incoming[*next] == 0 {
                    free.push(*next);
                }
            }
        }
        if sorted == self.items.len() {
            return Ok(());
        }
        let names = self
            .items
            .iter()
            .enumerate()
            .filter(|(place, _)| incoming[*place] > 0);
        let names: Vec<String> = names
            .map(|(_, item)| format!("{}/{}", item.plugin, item.step.id))
            .collect();
        Err(GraphError::Cycle(names.join(", ")))
    }

    /// `after` also holds through skipped steps. Only within one node does a step that cannot run block through them.
    fn keep_order(&mut self) {
        for place in 0..self.items.len() {
            if self.items[place].state == State::Waiting {
                let node = &self.items[place].step.node;
                let own = self.before_skipped(place, |step| step.node == *node);
                for before in own {
                    self.after[place].push(before);
                    self.followers[before].push(place);
                }
                self.behind[place] = self.before_skipped(place, |_| true);
            }
        }
    }

    /// The waiting steps that this one follows only through skipped steps. `counts` selects the steps on the way.
    fn before_skipped(&self, place: usize, counts: impl Fn(&Step) -> bool) -> Vec<usize> {
        let has = |place: usize, state: &State| self.items[place].state == *state;
        let (mut found, mut next) = (BTreeSet::new(), vec![place]);
        while let Some(step) = next.pop() {
            for &before in &self.after[step] {
                let is_new = counts(&self.items[before].step) && found.insert(before);
                next.extend((is_new && has(before, &State::LeftOut)).then_some(before));
            }
        }
        for direct in &self.after[place] {
            found.remove(direct);
        }
        found.retain(|it| has(*it, &State::Waiting));
        found.into_iter().collect()
    }

    /// A step in sync is checked again if an earlier step on its node changes the same file, unit or package. So is a
    /// `wait` after an unfinished step: its goal may no longer be met.
    fn recheck_affected(&mut self) {
        loop {
            let mut changed = false;
            // The targets of the unfinished steps so far, by node.
            let mut touched: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
            for place in 0..self.items.len() {
                let Item { step, state, .. } = &self.items[place];
                let touched = touched.entry(step.node.clone()).or_default();
                let open = |other: &usize| !self.items[*other].state.is_over();
                let is_affected = *state == State::LeftOut
                    && match &step.action {
                        Action::Wait => self.after[place].iter().any(open),
                        Action::Service(it)
                            if it.running && touched.iter().any(|path| service_reads(it, path)) =>
                        {
                            true
                        }
                        _ => !touched.is_disjoint(&targets(step)),
                    };
                if is_affected || !state.is_over() {
                    touched.extend(targets(step));
                }
                if is_affected {
                    self.items[place].state = State::Waiting;
                    self.items[place].recheck = true;
                    changed = true;
                }
            }
            if !changed {
                return;
            }
        }
    }
}

/// Whether a step may run in the same script right after `last`, on the same node. Steps with risks, groups, `once` or
/// a goal need a script of their own. A `wait` whose goal only probes this node may end a script. All steps of a script
/// are of one plugin, because it evaluates their goals and has permission for their secrets.
fn fits_in_script(last: &Item, item: &Item) -> bool {
    let needs_own_script =
        |item: &Item| item.step.group.is_some() || item.step.once || !item.step.disrupts.is_empty();
    let plain = |item: &Item| {
        !needs_own_script(item)
            && !item.recheck
            && matches!(
                item.step.action,
                Action::Package(_)
                    | Action::Directory(_)
                    | Action::File(_)
                    | Action::Absent(_)
                    | Action::Service(_)
                    | Action::Mount(_)
                    | Action::Sysctl(_)
                    | Action::KernelModule(_)
            )
    };
    let waits_for_own_node = |item: &Item| {
        let here = |goal: &Goal| {
            goal.requests
                .iter()
                .all(|request| request.node == item.step.node)
        };
        !needs_own_script(item)
            && matches!(item.step.action, Action::Wait)
            && item.step.goal.as_ref().is_some_and(here)
    };
    item.plugin == last.plugin
        && last.step.goal.is_none()
        && plain(last)
        && (plain(item) || waits_for_own_node(item))
}

/// Steps of one lane run one at a time. Each node is a lane. A job about another node takes long but does little on its
/// own node, so it has its own lane, unless it is in a group.
fn lane(item: &Item) -> (&str, Option<&str>) {
    let step = &item.step;
    match (&step.action, &step.about, &step.group) {
        (Action::Job(_), Some(about), None) => (&step.node, Some(about)),
        _ => (&step.node, None),
    }
}

fn lanes(items: &[Item]) -> Vec<usize> {
    let mut first = BTreeMap::new();
    let each = items.iter().enumerate();
    each.map(|(place, item)| *first.entry(lane(item)).or_insert(place))
        .collect()
}

fn group(item: &Item) -> Option<(&str, &str)> {
    let group = item.step.group.as_ref()?;
    Some((&item.plugin, &group.name))
}

/// The steps of each group that changes one node at a time, by node, in the order of the plan.
fn rolling_groups(items: &[Item]) -> Vec<Vec<Vec<usize>>> {
    let mut groups: BTreeMap<_, Vec<(&str, Vec<usize>)>> = BTreeMap::new();
    for (place, item) in items.iter().enumerate() {
        let step = &item.step;
        if step.group.as_ref().map(|group| group.kind) != Some(GroupKind::Node) {
            continue;
        }
        let nodes = groups.entry(group(item)).or_default();
        let node: &str = step.about.as_ref().unwrap_or(&step.node);
        match nodes.iter_mut().find(|(known, _)| *known == node) {
            Some((_, places)) => places.push(place),
            None => nodes.push((node, vec![place])),
        }
    }
    groups
        .into_values()
        .map(|nodes| nodes.into_iter().map(|(_, places)| places).collect())
        .collect()
}

/// The files, units and packages that a step changes or depends on.
pub fn targets(step: &Step) -> BTreeSet<String> {
    let mut out = BTreeSet::new();
    match &step.action {
        Action::Package(package) => {
            out.insert(format!("package {}", package.name));
        }
        Action::Directory(directory) => {
            out.insert(directory.path.clone());
        }
        Action::File(file) => {
            out.insert(file.path.clone());
        }
        Action::Absent(path) | Action::Unmount(path) => {
            out.insert(path.clone());
        }
        Action::Mount(mount) => {
            out.insert(mount.target.clone());
        }
        Action::Sysctl(sysctl) => {
            out.insert(format!("sysctl {}", sysctl.key));
        }
        Action::KernelModule(name) => {
            out.insert(format!("kernel module {name}"));
        }
        Action::Service(service) => {
            out.insert(format!("unit {}", service.name));
            out.extend(service.newer_than.iter().cloned());
        }
        Action::CopyTree(copy) => {
            out.insert(copy.receipt.clone());
        }
        // An earlier step may write the fetched file again.
        Action::Fetch(fetch) => {
            out.insert(fetch.path.clone());
        }
        Action::Command(_) | Action::Job(_) | Action::Wait | Action::Deferred(_) => {}
    }
    out
}

/// Whether a change of this path restarts or reloads the service.
pub fn service_reads(service: &Service, path: &str) -> bool {
    service.newer_than.iter().any(|it| it == path) || is_unit_file(path, &service.name)
}

/// Whether this is the file of the unit, or one of its drop-ins. `*arcus-no-restart.conf` does not count: its settings
/// need only `systemctl daemon-reload`.
pub fn is_unit_file(path: &str, unit: &str) -> bool {
    path.rsplit_once('/').is_some_and(|(folder, name)| {
        name == unit
            || !name.ends_with("arcus-no-restart.conf")
                && folder
                    .strip_suffix(".d")
                    .is_some_and(|it| it.rsplit('/').next() == Some(unit))
    })
}

#[cfg(test)]
mod tests {
    use arcus_contract::actions::{Group, Package};
    use arcus_contract::facts::{Probe, Request};

    use super::*;
    use crate::samples;

    fn step(id: &str, node: &str, after: &[&str]) -> Step {
        let after = after.iter().map(|id| (*id).to_owned()).collect();
        Step {
            after,
            ..samples::step(
                id,
                node,
                Action::Package(Package {
                    name: id.into(),
                    version: None,
                }),
            )
        }
    }

    fn group(kind: GroupKind) -> Option<Group> {
        let name = "g".into();
        Some(Group { name, kind })
    }

    fn open() -> StepStatus {
        StepStatus::OutOfSync("differs".into())
    }

    fn names(sequence: &Sequence) -> Vec<String> {
        sequence
            .ready()
            .into_iter()
            .map(|place| sequence.items()[place].step.id.clone())
            .collect()
    }

    #[test]
    fn each_node_runs_one_step_at_a_time_in_plan_order() {
        let steps = vec![
            (step("a", "n1", &[]), open()),
            (step("b", "n1", &[]), open()),
            (step("c", "n2", &["a"]), open()),
        ];
        let mut sequence = Sequence::new(vec![("p".into(), steps)]).unwrap();
        assert_eq!(names(&sequence), ["a"]);
        sequence.start(0);
        assert!(names(&sequence).is_empty());
        sequence.end(0, State::Done);
        assert_eq!(names(&sequence), ["b", "c"]);
    }

    /// This takes minutes if each change checks all steps.
    #[test]
    fn fifty_thousand_steps_are_held_back_one_by_one() {
        let pair = |number: usize| {
            let (id, node) = (format!("a{number}"), format!("n{}", number / 25));
            let second = step(&format!("b{number}"), &node, &[&id]);
            [(step(&id, &node, &[]), open()), (second, open())]
        };
        let steps = (0..25_000).flat_map(pair).collect();
        let mut sequence = Sequence::new(vec![("p".into(), steps)]).unwrap();
        for place in (2..50_000).step_by(2) {
            sequence.hold_back(place, "not selected".into());
        }
        assert_eq!(sequence.waiting(), 2);
    }

    #[test]
    fn plugins_take_turns_and_wait_for_no_blocked_step() {
        let unreached = StepStatus::Unknown(arcus_contract::types::Problem::default());
        let plans = vec![
            ("storage".into(), vec![(step("unmount", "n1", &[]), open())]),
            (
                "platform".into(),
                vec![
                    (step("stop", "n1", &[]), unreached),
                    (step("drain", "n2", &[]), open()),
                ],
            ),
        ];
        let mut sequence = Sequence::new(plans).unwrap();
        assert_eq!(names(&sequence), ["unmount", "drain"]);
        sequence.take_turns(&["platform", "storage"]).unwrap();
        assert_eq!(names(&sequence), ["drain"]);
        sequence.end(2, State::Done);
        assert_eq!(names(&sequence), ["unmount"]);
    }

    #[test]
    fn a_milestone_is_reached_when_all_its_providers_are_done() {
        let mut provider = step("mount", "n1", &[]);
        provider.provides = vec!["storage.mounted".into()];
        let mut user = step("use", "n2", &[]);
        user.needs = vec![Need {
            milestone: "storage.mounted".into(),
            nodes: vec!["n1".into()],
        }];
        let mut other = user.clone();
        other.id = "other".into();
        other.needs[0].nodes = vec!["n2".into()];
        let plans = vec![
            ("s".into(), vec![(provider, open())]),
            ("p".into(), vec![(user, open()), (other, open())]),
        ];
        let mut sequence = Sequence::new(plans).unwrap();
        assert_eq!(names(&sequence), ["mount"]);
        assert_eq!(
            sequence.items()[2].state,
            State::Blocked("no step provides `storage.mounted` on n2".into())
        );
        sequence.start(0);
        sequence.end(0, State::Done);
        assert_eq!(names(&sequence), ["use"]);
    }

    #[test]
    fn jobs_about_other_nodes_run_in_parallel() {
        let job = |id: &str, about: &str| {
            let mut job = step(id, "n1", &[]);
            job.action = Action::Job(arcus_contract::actions::Command {
                argv: vec!["x".into()],
                stdin: vec![],
                ignore_exit_status: false,
            });
            job.about = Some(about.into());
            job
        };
        let mut grouped = job("d", "n5");
        grouped.group = group(GroupKind::Step);
        let steps = vec![
            (job("a", "n2"), open()),
            (job("b", "n3"), open()),
            (step("c", "n1", &[]), open()),
            (grouped, open()),
            (job("e", "n2"), open()),
        ];
        let mut sequence = Sequence::new(vec![("p".into(), steps)]).unwrap();
        assert_eq!(
            names(&sequence),
            ["a", "b", "c"],
            "one job per other node, and the grouped job waits for its own node"
        );
        for place in 0..3 {
            sequence.start(place);
        }
        assert!(names(&sequence).is_empty());
        sequence.end(0, State::Done);
        assert_eq!(names(&sequence), ["e"]);
        sequence.end(2, State::Done);
        assert_eq!(names(&sequence), ["d", "e"]);
    }

    #[test]
    fn a_failure_blocks_dependent_steps_and_its_group() {
        let mut a = step("a", "n1", &[]);
        a.group = group(GroupKind::Step);
        let mut b = step("b", "n2", &[]);
        b.group = group(GroupKind::Step);
        let steps = vec![
            (a, open()),
            (b, open()),
            (step("c", "n1", &["a"]), open()),
            (step("d", "n1", &[]), open()),
        ];
        let mut sequence = Sequence::new(vec![("p".into(), steps)]).unwrap();
        assert_eq!(names(&sequence), ["a"], "one step of a group at a time");
        sequence.start(0);
        sequence.end(0, State::Failed);
        assert_eq!(names(&sequence), ["d"]);
    }

    #[test]
    fn a_group_of_nodes_finishes_a_node_before_the_next_one() {
        let plan = |kind| {
            let steps = [
                // Another node drains them.
                ("drain1", "n0", Some("n1"), &[] as &[&str]),
                ("drain2", "n0", Some("n2"), &[]),
                ("restart1", "n1", None, &["drain1"]),
                ("restart2", "n2", None, &["drain2"]),
            ];
            let steps = steps.map(|(id, node, about, after)| {
                let mut step = step(id, node, after);
                step.about = about.map(str::to_owned);
                step.group = group(kind);
                (step, open())
            });
            Sequence::new(vec![("p".into(), steps.to_vec())]).unwrap()
        };
        let mut one_step = plan(GroupKind::Step);
        one_step.end(0, State::Done);
        assert_eq!(names(&one_step), ["drain2"], "before n1 is restarted");

        let mut one_node = plan(GroupKind::Node);
        assert_eq!(names(&one_node), ["drain1"]);
        one_node.end(0, State::Done);
        assert_eq!(names(&one_node), ["restart1"]);
        let mut failed = one_node.clone();
        one_node.end(2, State::Done);
        assert_eq!(names(&one_node), ["drain2"]);
        failed.end(2, State::Failed);
        assert!(names(&failed).is_empty());
        assert_eq!(
            failed.items()[1].state,
            State::Blocked("`restart1` failed".into())
        );
    }

    #[test]
    fn the_order_holds_through_skipped_steps() {
        let steps = vec![
            (step("first", "n1", &[]), open()),
            (step("restart", "n2", &["first"]), open()),
            (step("skipped", "n2", &["restart"]), StepStatus::InSync),
            (step("reload", "n2", &["skipped"]), open()),
            (step("other", "n3", &["skipped"]), open()),
        ];
        let mut sequence = Sequence::new(vec![("p".into(), steps)]).unwrap();
        assert_eq!(names(&sequence), ["first"]);
        sequence.end(0, State::Done);
        sequence.start(1);
        assert!(names(&sequence).is_empty());
        let mut failed = sequence.clone();
        sequence.end(1, State::Done);
        assert_eq!(names(&sequence), ["reload", "other"]);
        // A node that fails blocks no other.
        failed.end(1, State::Failed);
        assert_eq!(names(&failed), ["other"]);
    }

    #[test]
    fn a_skipped_step_counts_as_done_unless_an_earlier_step_affects_it() {
        let mut wait = step("w", "n1", &["b"]);
        wait.action = Action::Wait;
        wait.goal = Some(Goal {
            requests: vec![],
            expect: "so".into(),
            within_s: 1,
        });
        let mut again = step("a2", "n1", &[]);
        again.action = Action::Package(Package {
            name: "a".into(),
            version: None,
        });
        let steps = vec![
            (step("a", "n1", &[]), open()),
            (step("b", "n1", &["a"]), StepStatus::InSync),
            (wait, StepStatus::InSync),
            (again, StepStatus::InSync),
        ];
        let sequence = Sequence::new(vec![("p".into(), steps)]).unwrap();
        assert_eq!(sequence.items()[1].state, State::LeftOut);
        assert_eq!(
            sequence.items()[2].state,
            State::LeftOut,
            "the step before it was skipped"
        );
        assert!(sequence.items()[3].recheck);
    }

    #[test]
    fn a_join_waits_for_all_its_steps() {
        let mut join = step("all", "n1", &["a", "b"]);
        join.action = Action::Wait;
        let lost = (
            step("b", "n2", &[]),
            StepStatus::Deferred("n2 answers".into()),
        );
        let steps = |b| {
            vec![
                (step("a", "n1", &[]), open()),
                b,
                (join.clone(), StepStatus::InSync),
                (step("c", "n1", &["all"]), open()),
            ]
        };
        let mut sequence =
            Sequence::new(vec![("p".into(), steps((step("b", "n2", &[]), open())))]).unwrap();
        assert_eq!(names(&sequence), ["a", "b"]);
        for place in [0, 1] {
            sequence.start(place);
            sequence.end(place, State::Done);
        }
        assert_eq!(names(&sequence), ["all"]);
        let sequence = Sequence::new(vec![("p".into(), steps(lost))]).unwrap();
        assert!(
            matches!(sequence.items()[3].state, State::Blocked(_)),
            "it waits for a node that does not answer"
        );
    }

    #[test]
    fn a_wait_for_its_own_node_ends_the_script_of_the_steps_before_it() {
        let wait = |id: &str, of: &str| {
            let mut wait = step(id, "n1", &["b"]);
            wait.action = Action::Wait;
            let request = Request {
                node: of.into(),
                probe: Probe::Sockets,
            };
            wait.goal = Some(Goal {
                requests: vec![request],
                expect: "so".into(),
                within_s: 1,
            });
            wait
        };
        let batch = |wait: Step| {
            let steps = vec![
                (step("a", "n1", &[]), open()),
                (step("b", "n1", &["a"]), open()),
                (wait, open()),
                (step("c", "n1", &[]), open()),
            ];
            Sequence::new(vec![("p".into(), steps)]).unwrap().batch(0)
        };
        assert_eq!(batch(wait("w", "n1")), [0, 1, 2], "no step after the wait");
        assert_eq!(
            batch(wait("w", "n2")),
            [0, 1],
            "another node needs its own script"
        );
        let mut grouped = wait("w", "n1");
        grouped.group = group(GroupKind::Step);
        assert_eq!(batch(grouped), [0, 1]);
    }

    #[test]
    fn a_script_has_steps_of_one_plugin() {
        let plans = ["p", "q"].map(|plugin| {
            let steps = ["a", "b"].map(|id| (step(&format!("{plugin}{id}"), "n1", &[]), open()));
            (plugin.to_owned(), steps.to_vec())
        });
        let mut sequence = Sequence::new(plans.to_vec()).unwrap();
        assert_eq!(sequence.batch(0), [0, 1]);
        for place in [0, 1] {
            sequence.end(place, State::Done);
        }
        assert_eq!(sequence.batch(2), [2, 3]);
    }

    #[test]
    fn cycles_and_missing_milestones_are_errors() {
        let steps = vec![
            (step("a", "n1", &["b"]), open()),
            (step("b", "n1", &["a"]), open()),
        ];
        assert!(
            matches!(Sequence::new(vec![("p".into(), steps)]), Err(GraphError::Cycle(names)) if names == "p/a, p/b")
        );
        let mut missing = step("a", "n1", &[]);
        missing.needs = vec![Need {
            milestone: "x.y".into(),
            nodes: vec![],
        }];
        assert!(matches!(
            Sequence::new(vec![("p".into(), vec![(missing, open())])]),
            Err(GraphError::MissingMilestone { .. })
        ));
    }
}
