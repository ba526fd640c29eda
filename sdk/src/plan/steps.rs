//! Builds a plan: one method per kind of step, with ids made from verb and node.

use crate::ask::answers::Observed;
use crate::plan::goal::Goals;
use crate::problem;
use arcus_contract::actions::{
    Action, Command, Deferred, Desired, Directory, Disruption, Fetch, Goal, Group, GroupKind,
    Mount, Need, Package, Service, Step, Sysctl,
};
use arcus_contract::facts::Request;
use arcus_contract::files::{File, Part, Piece};
use arcus_contract::types::{Node, Problem};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A plan under construction. Each node runs one step at a time: the first ready step, in the order of the calls here.
/// Use [`Planned::after`] for every real dependency.
///
/// The first argument is the verb of the step's id: `plan.package("install", node, "nfs-common")` is `install:web1`.
/// Verbs have lower-case letters, digits and `-`, and keep their meaning in every plan. Two steps on one node need
/// different verbs, or different subjects with [`Planned::of`].
#[derive(Default)]
pub struct Plan {
    steps: Rc<RefCell<Vec<Draft>>>,
    warnings: Vec<Problem>,
    problems: Vec<Problem>,
    /// The steps of [`Plan::file_once`], by node and path.
    shared_files: BTreeMap<(String, String), Planned>,
}

/// A step of the plan. Its methods set more properties; other steps refer to it in `after`. Cheap to clone.
#[derive(Clone)]
pub struct Planned {
    steps: Rc<RefCell<Vec<Draft>>>,
    place: usize,
}

/// A command or job without a goal. Set the goal with [`CommandStep::until`], or the plan is refused.
#[must_use = "a command or job needs a goal: call `.until(...)`"]
pub struct CommandStep(Planned);

struct Draft {
    verb: String,
    subject: String,
    after: Vec<usize>,
    unknown: Option<Problem>,
    step: Step,
}

impl Plan {
    /// Installs a package, by its name in the node's package manager.
    pub fn package(&mut self, verb: &str, node: &Node, name: impl Into<String>) -> Planned {
        let name = name.into();
        let title = format!("install {name}");
        self.add(
            verb,
            node,
            title,
            Action::Package(Package {
                name,
                version: None,
            }),
            600,
        )
    }

    /// Creates a directory with owner root and this mode, such as `0o755`. The parent directory must exist.
    pub fn directory(
        &mut self,
        verb: &str,
        node: &Node,
        path: impl Into<String>,
        mode: u32,
    ) -> Planned {
        let path = path.into();
        let title = format!("create directory {path}");
        let directory = Directory {
            path,
            mode,
            owner: "root".into(),
            group: "root".into(),
        };
        self.add(verb, node, title, Action::Directory(directory), 30)
    }

    /// Writes a file, or a part of it; see [`crate::file`].
    pub fn file(&mut self, verb: &str, node: &Node, file: impl Into<File>) -> Planned {
        let file = file.into();
        let title = match &file.part {
            Part::Whole => format!("write {}", file.path),
            Part::Block(marker) => format!("write block {marker} in {}", file.path),
            Part::Line(key) => format!("write line {key} in {}", file.path),
            Part::Hosts => format!("write names in {}", file.path),
        };
        self.add(verb, node, title, Action::File(file), 60)
    }

    /// Writes a file that several steps need, such as a script. Only the first call for a node adds a step, and later
    /// calls return it. A second step would find the file changed since the plan, and cost another round.
    pub fn file_once(
        &mut self,
        verb: &str,
        node: &Node,
        file: impl Into<File>,
        after: &[Planned],
    ) -> Planned {
        let file = file.into();
        let key = (node.name.clone(), file.path.clone());
        if let Some(step) = self.shared_files.get(&key) {
            return step.clone();
        }
        let step = self.file(verb, node, file).after(after);
        self.shared_files.entry(key).or_insert(step).clone()
    }

    /// Writes the block with this marker to a file that others also edit. A new file has owner root and mode 0644.
    pub fn block(
        &mut self,
        verb: &str,
        node: &Node,
        path: &str,
        marker: &str,
        content: impl crate::plan::content::IntoContent,
    ) -> Planned {
        self.file(
            verb,
            node,
            crate::plan::content::file(path)
                .block(marker)
                .content(content),
        )
    }

    /// Writes the line that begins with `key` to a file that others also edit; `line` includes the key. A new file has
    /// owner root and mode 0644.
    pub fn line(
        &mut self,
        verb: &str,
        node: &Node,
        path: &str,
        key: &str,
        line: impl crate::plan::content::IntoContent,
    ) -> Planned {
        self.file(
            verb,
            node,
            crate::plan::content::file(path).line(key).content(line),
        )
    }

    /// Removes a file.
    pub fn absent(&mut self, verb: &str, node: &Node, path: impl Into<String>) -> Planned {
        let path = path.into();
        let title = format!("remove {path}");
        self.add(verb, node, title, Action::Absent(path), 30)
    }

    /// Runs and enables a systemd unit. Change this with [`Planned::stopped`] and [`Planned::disabled`]; name its
    /// configuration files with [`Planned::newer_than`].
    pub fn service(&mut self, verb: &str, node: &Node, unit: impl Into<String>) -> Planned {
        let name = unit.into();
        let title = format!("run {name}");
        let service = Service {
            name,
            running: true,
            enabled: true,
            blocked: false,
            newer_than: Vec::new(),
            reload: false,
        };
        self.add(verb, node, title, Action::Service(service), 120)
    }

    /// Mounts now and in fstab; see [`crate::mount`].
    pub fn mount(&mut self, verb: &str, node: &Node, mount: impl Into<Mount>) -> Planned {
        let mount = mount.into();
        let title = format!("mount {} on {}", mount.source, mount.target);
        self.add(verb, node, title, Action::Mount(mount), 90)
    }

    /// Unmounts, and removes the line from fstab.
    pub fn unmount(&mut self, verb: &str, node: &Node, target: impl Into<String>) -> Planned {
        let target = target.into();
        let title = format!("unmount {target}");
        self.add(verb, node, title, Action::Unmount(target), 90)
    }

    /// Sets a kernel parameter, such as `net.ipv4.ip_forward`, now and after each boot.
    pub fn sysctl(
        &mut self,
        verb: &str,
        node: &Node,
        key: impl Into<String>,
        value: impl Into<String>,
    ) -> Planned {
        let sysctl = Sysctl {
            key: key.into(),
            value: value.into(),
        };
        let title = format!("set {} to {}", sysctl.key, sysctl.value);
        self.add(verb, node, title, Action::Sysctl(sysctl), 60)
    }

    /// Loads a kernel module now and after each boot.
    pub fn kernel_module(&mut self, verb: &str, node: &Node, name: impl Into<String>) -> Planned {
        let name = name.into();
        let title = format!("load the kernel module {name}");
        self.add(verb, node, title, Action::KernelModule(name), 60)
    }

    /// Runs a command listed in the manifest, without a shell. It ends with the run; if it takes over a minute, use
    /// [`Plan::job`].
    pub fn command<S: Into<String>>(
        &mut self,
        verb: &str,
        node: &Node,
        argv: impl IntoIterator<Item = S>,
    ) -> CommandStep {
        let argv: Vec<String> = argv.into_iter().map(Into::into).collect();
        let title = argv.join(" ");
        let command = Command {
            argv,
            stdin: Vec::new(),
            ignore_exit_status: false,
        };
        CommandStep(self.add(verb, node, title, Action::Command(command), 60))
    }

    /// As [`Plan::command`], but it continues on the node when the connection ends. A later run attaches to it.
    pub fn job<S: Into<String>>(
        &mut self,
        verb: &str,
        node: &Node,
        argv: impl IntoIterator<Item = S>,
    ) -> CommandStep {
        let argv: Vec<String> = argv.into_iter().map(Into::into).collect();
        let title = argv.join(" ");
        let command = Command {
            argv,
            stdin: Vec::new(),
            ignore_exit_status: false,
        };
        CommandStep(self.add(verb, node, title, Action::Job(command), 1800))
    }

    /// Waits until the goal is met, to delay the steps after it.
    pub fn wait(
        &mut self,
        verb: &str,
        node: &Node,
        requests: impl IntoIterator<Item = Request>,
        expect: &str,
        within_s: u32,
    ) -> Planned {
        self.add(
            verb,
            node,
            format!("wait until {expect}"),
            Action::Wait,
            within_s,
        )
        .until(requests, expect, within_s)
    }

    /// Does nothing, but runs after all of these steps. It replaces n * m dependencies by n + m.
    pub fn join<'a>(
        &mut self,
        verb: &str,
        node: &Node,
        after: impl IntoIterator<Item = &'a Planned>,
    ) -> Planned {
        self.add(verb, node, format!("all of {verb}"), Action::Wait, 0)
            .after(after)
    }

    /// A step that cannot be planned yet, shown as "known after `why`". It blocks the steps after it. `kinds` names the
    /// actions it may become (`file`, `command`, ...); verb, node and disruption stay the same.
    pub fn deferred(
        &mut self,
        verb: &str,
        node: &Node,
        why: impl Into<String>,
        kinds: &[&str],
    ) -> Planned {
        let later = Deferred {
            why: why.into(),
            kinds: kinds.iter().map(ToString::to_string).collect(),
        };
        self.add(
            verb,
            node,
            verb.replace('-', " "),
            Action::Deferred(later),
            0,
        )
    }

    /// Copies a file from the node to the local machine, to this name below `.arcus/kept/`.
    pub fn fetch(
        &mut self,
        verb: &str,
        node: &Node,
        path: impl Into<String>,
        name: impl Into<String>,
    ) -> Planned {
        let fetch = Fetch {
            path: path.into(),
            name: name.into(),
        };
        let title = format!("fetch {} as {}", fetch.path, fetch.name);
        self.add(verb, node, title, Action::Fetch(fetch), 600)
    }

    /// Adds any other action, such as copy-tree, with its title and timeout in seconds.
    pub fn action(
        &mut self,
        verb: &str,
        node: &Node,
        title: impl Into<String>,
        action: Action,
        timeout_s: u32,
    ) -> Planned {
        self.add(verb, node, title.into(), action, timeout_s)
    }

    /// Adds a warning that is shown with every plan, such as an accepted risk. A short plan has one warning for each
    /// code, without its help. If the code ends in `.data-loss`, it has all of them in full.
    pub fn warn(&mut self, warning: Problem) {
        self.warnings.push(warning);
    }

    /// Reports a reason why no plan can be made. Continue afterwards: all problems are reported together, and a problem of
    /// one node does not stop the steps of the others.
    pub fn problem(&mut self, problem: Problem) {
        self.problems.push(problem);
    }

    /// Defers all steps so far to a later round, except those with this verb. `what` ends the sentence "known after".
    pub fn later_except(&mut self, verb: &str, what: &str) {
        for draft in self.steps.borrow_mut().iter_mut() {
            if draft.verb != verb {
                draft.unknown = Some(problem("plan.later", what));
            }
        }
    }

    /// Forgets the problems of nodes with a conflict. The host knows them from an earlier plan, and now asks for the
    /// steps that do not depend on these nodes.
    pub(crate) fn forget_conflicts(&mut self, silent: &BTreeMap<String, Problem>) {
        self.problems
            .retain(|problem| conflict(silent, problem.node.as_ref()).is_none());
    }

    fn add(
        &mut self,
        verb: &str,
        node: &Node,
        title: String,
        action: Action,
        timeout_s: u32,
    ) -> Planned {
        let mut steps = self.steps.borrow_mut();
        steps.push(Draft {
            verb: verb.to_owned(),
            subject: node.name.clone(),
            after: Vec::new(),
            unknown: None,
            step: Step {
                id: String::new(),
                node: node.name.clone(),
                about: None,
                title,
                action,
                after: Vec::new(),
                needs: Vec::new(),
                provides: Vec::new(),
                group: None,
                once: false,
                goal: None,
                undo: None,
                disrupts: Vec::new(),
                timeout_s,
            },
        });
        Planned {
            steps: self.steps.clone(),
            place: steps.len() - 1,
        }
    }

    /// Converts the drafts to the contract's plan, or returns the mistakes in it.
    pub(crate) fn finish<C>(
        self,
        goals: &Goals<C>,
        silent: &BTreeMap<String, Problem>,
    ) -> Result<Desired, Vec<Problem>> {
        let Plan {
            steps,
            warnings,
            mut problems,
            ..
        } = self;
        let drafts = steps.take();
        let mut seen = BTreeSet::new();
        for draft in &drafts {
            let id = draft.id();
            problems.extend(refusal(draft, &id, goals));
            if !seen.insert(id.clone()) {
                problems.push(problem(
                    "plugin.duplicate-step",
                    format!("two steps have the id {id}"),
                ));
            }
        }
        if problems.is_empty() {
            Ok(Desired {
                steps: finished(drafts, silent),
                warnings,
            })
        } else {
            Err(problems)
        }
    }

    /// The steps of a drill. The host refuses those with mistakes.
    pub(crate) fn into_steps(self) -> Vec<Step> {
        finished(self.steps.take(), &BTreeMap::new())
    }
}

impl Draft {
    fn id(&self) -> String {
        format!("{}:{}", self.verb, self.subject)
    }
}

/// Why this node does not answer, if an earlier plan found a conflict there.
fn conflict<'a>(
    silent: &'a BTreeMap<String, Problem>,
    node: Option<&String>,
) -> Option<&'a Problem> {
    silent
        .get(node?)
        .filter(|problem| problem.code == "node.conflict")
}

/// The steps with their ids. Those that depend on an unknown fact are deferred.
fn finished(mut drafts: Vec<Draft>, silent: &BTreeMap<String, Problem>) -> Vec<Step> {
    let ids: Vec<String> = drafts.iter().map(Draft::id).collect();
    for (draft, id) in drafts.iter_mut().zip(&ids) {
        draft.step.id = id.clone();
        draft.step.after = draft
            .after
            .iter()
            .map(|&place| ids[place].clone())
            .collect();
        let unknown = draft
            .unknown
            .take()
            .or_else(|| silent.get(&draft.step.node).cloned())
            // Another node runs this step, but for a node with a conflict.
            .or_else(|| conflict(silent, draft.step.about.as_ref()).cloned());
        // A wait changes nothing, and its goal reports missing answers itself.
        if let Some(reason) = unknown
            && !matches!(draft.step.action, Action::Deferred(_) | Action::Wait)
        {
            let why = match &reason.node {
                Some(node) => format!("{node} answers ({})", reason.message),
                None => reason.message.clone(),
            };
            let kinds = vec![draft.step.action.word().to_owned()];
            draft.step.action = Action::Deferred(Deferred { why, kinds });
            draft.step.undo = None;
        }
    }
    drafts.into_iter().map(|draft| draft.step).collect()
}

/// Mistakes of the plugin's author that are visible only in a complete step.
fn refusal<C>(draft: &Draft, id: &str, goals: &Goals<C>) -> Option<Problem> {
    let plain = |word: &str| {
        !word.is_empty()
            && word
                .bytes()
                .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
    };
    if !plain(&draft.verb) {
        let message =
            format!("the verb of step {id} may have lower-case letters, digits and '-' only");
        return Some(problem("plugin.verb", message));
    }
    let odd = |c: char| c.is_control() || c.is_whitespace() || c == '/';
    if draft.subject.is_empty() || id.len() > 200 || draft.subject.contains(odd) {
        let message = format!(
            "the id {id:?} of a step is empty, too long, or has blanks, slashes or control characters"
        );
        return Some(problem("plugin.subject", message));
    }
    match &draft.step.goal {
        None if matches!(draft.step.action, Action::Command(_) | Action::Job(_)) => {
            let message = format!("step {id} runs a command and has no goal");
            Some(
                problem("plugin.no-goal", message).help("add `.until(requests, expect, within_s)`"),
            )
        }
        Some(goal) if goal.requests.is_empty() => Some(problem(
            "plugin.no-goal",
            format!("the goal of step {id} has no requests"),
        )),
        Some(_) if !goals.has(&draft.verb) => {
            let message = format!(
                "step {id} has a goal, and `goals()` has no entry for `{}`",
                draft.verb
            );
            Some(problem("plugin.goal-missing", message))
        }
        _ => None,
    }
}

impl Planned {
    fn change(self, change: impl FnOnce(&mut Draft)) -> Self {
        change(&mut self.steps.borrow_mut()[self.place]);
        self
    }

    /// Runs after these steps, also if they are on other nodes.
    pub fn after<'a>(self, steps: impl IntoIterator<Item = &'a Planned>) -> Self {
        let places: Vec<usize> = steps
            .into_iter()
            .map(|step| {
                assert!(
                    Rc::ptr_eq(&step.steps, &self.steps),
                    "`after` names a step of another plan"
                );
                step.place
            })
            .collect();
        self.change(|draft| {
            for place in places {
                if !draft.after.contains(&place) {
                    draft.after.push(place);
                }
            }
        })
    }

    /// Runs after this milestone is reached on all of these nodes.
    pub fn needs<'a>(self, milestone: &str, nodes: impl IntoIterator<Item = &'a Node>) -> Self {
        let nodes = nodes
            .into_iter()
            .map(|node| node.name.clone())
            .collect::<Vec<_>>();
        assert!(
            !nodes.is_empty(),
            "`needs` has no nodes; use `needs_anywhere`"
        );
        self.change(|draft| {
            draft.step.needs.push(Need {
                milestone: milestone.into(),
                nodes,
            })
        })
    }

    /// Runs after this milestone is reached on any node.
    pub fn needs_anywhere(self, milestone: &str) -> Self {
        self.change(|draft| {
            draft.step.needs.push(Need {
                milestone: milestone.into(),
                nodes: Vec::new(),
            })
        })
    }

    /// When this step is done, the milestone is reached on its node.
    pub fn provides(self, milestone: &str) -> Self {
        self.change(|draft| draft.step.provides.push(milestone.into()))
    }

    /// Sets the goal: the step is done when `goals()` accepts the answers to `requests`, at most `within_s` seconds
    /// after the action. `expect` describes it, shown as "until ...". A step whose goal is already met is skipped.
    pub fn until(
        self,
        requests: impl IntoIterator<Item = Request>,
        expect: impl Into<String>,
        within_s: u32,
    ) -> Self {
        let goal = Goal {
            requests: requests.into_iter().collect(),
            expect: expect.into(),
            within_s,
        };
        self.change(|draft| draft.step.goal = Some(goal))
    }

    /// Runs the steps of this group one at a time in the whole cluster, in plan order, each until its goal is met. A
    /// failure stops the group. Put the holder of an address, or a leader, last.
    ///
    /// This limits steps, not nodes. If a node has several steps, use [`Planned::rolling`].
    pub fn group(self, name: impl Into<String>) -> Self {
        self.in_group(name.into(), GroupKind::Step)
    }

    /// As [`Planned::group`], but one node at a time, for rolling restarts and upgrades: the next node's steps of this
    /// group run after all those of the node before.
    pub fn rolling(self, name: impl Into<String>) -> Self {
        self.in_group(name.into(), GroupKind::Node)
    }

    fn in_group(self, name: String, kind: GroupKind) -> Self {
        self.change(|draft| draft.step.group = Some(Group { name, kind }))
    }

    /// Runs at most once per cluster, and only if *every* request of its goal is answered. Include all nodes that may
    /// know.
    pub fn once(self) -> Self {
        self.change(|draft| draft.step.once = true)
    }

    /// The node that the step affects, if it runs on another node. It becomes the subject of the id.
    pub fn about(self, node: &Node) -> Self {
        self.change(|draft| {
            draft.step.about = Some(node.name.clone());
            draft.subject = node.name.clone();
        })
    }

    /// Replaces the subject of the id, as in `create:data`. It must be the same in every plan.
    pub fn of(self, subject: impl Into<String>) -> Self {
        let subject = subject.into();
        self.change(|draft| draft.subject = subject)
    }

    /// Replaces the title made from the action. Use an imperative with its object.
    pub fn title(self, title: impl Into<String>) -> Self {
        let title = title.into();
        self.change(|draft| draft.step.title = title)
    }

    /// A risk that the operator must accept. Data loss is accepted by the name of the data: set it with
    /// [`Planned::of`], such as the volume's name. The default is the path of the action, or the node.
    pub fn disrupts(self, disruption: Disruption) -> Self {
        self.change(|draft| draft.step.disrupts.push(disruption))
    }

    /// How to undo a step that a drill applies before its fault. An apply never undoes a step.
    pub fn undo(self, undo: Action) -> Self {
        self.change(|draft| draft.step.undo = Some(undo))
    }

    /// Timeout of the action in seconds. Defaults: jobs 1800, packages 600, services 120, mounts 90, files and commands
    /// 60.
    pub fn timeout_s(self, seconds: u32) -> Self {
        self.change(|draft| draft.step.timeout_s = seconds)
    }

    /// This step depends on this fact. If the fact is unknown, the step is deferred.
    pub fn known<T>(self, observed: &Observed<T>) -> Self {
        self.change(|draft| {
            if let Observed::Unknown(problem) = observed {
                draft.unknown.get_or_insert_with(|| problem.clone());
            }
        })
    }

    /// Defers this step to a later round, unless `is_met`. `what` ends the sentence "known after".
    pub fn later_unless(self, is_met: bool, what: &str) -> Self {
        match is_met {
            true => self,
            false => self.known::<()>(&Observed::Unknown(problem("plan.later", what))),
        }
    }

    /// Packages only: installs exactly this version.
    pub fn version(self, version: impl Into<String>) -> Self {
        let version = version.into();
        self.change(|draft| match &mut draft.step.action {
            Action::Package(package) => package.version = Some(version),
            other => panic!("`version` is for packages, not for {}", other.word()),
        })
    }

    /// Directories only: sets user and group.
    pub fn owner(self, owner: &str, group: &str) -> Self {
        self.change(|draft| match &mut draft.step.action {
            Action::Directory(directory) => {
                directory.owner = owner.into();
                directory.group = group.into();
            }
            other => panic!(
                "`owner` is for directories, not for {}; a file's is in its spec",
                other.word()
            ),
        })
    }

    fn service(self, what: &str, change: impl FnOnce(&mut Service)) -> Self {
        self.change(|draft| match &mut draft.step.action {
            Action::Service(service) => change(service),
            other => panic!("`{what}` is for services, not for {}", other.word()),
        })
    }

    /// Services only: files that the service reads at start. It is restarted if one is newer, also after an interrupted
    /// run.
    pub fn newer_than<S: Into<String>>(self, paths: impl IntoIterator<Item = S>) -> Self {
        self.service("newer_than", |service| {
            service.newer_than.extend(paths.into_iter().map(Into::into))
        })
    }
    /// Services only: reloads instead of restarting if a file of [`Planned::newer_than`] has changed.
    pub fn reload(self) -> Self {
        self.service("reload", |service| service.reload = true)
    }
    /// Services only: stops the service.
    pub fn stopped(self) -> Self {
        self.service("stopped", |service| service.running = false)
            .change(|draft| draft.step.title = draft.step.title.replacen("run ", "stop ", 1))
    }
    /// Services only: stops the service and prevents its start, also at boot, until a later step for this service
    /// allows it.
    pub fn blocked(self) -> Self {
        self.stopped()
            .service("blocked", |service| service.blocked = true)
            .change(|draft| {
                draft.step.title = draft.step.title.replacen("stop ", "stop and block ", 1)
            })
    }
    /// Services only: does not start it at boot.
    pub fn disabled(self) -> Self {
        self.service("disabled", |service| service.enabled = false)
    }
}

impl CommandStep {
    fn command(self, change: impl FnOnce(&mut Command)) -> Self {
        CommandStep(self.0.change(|draft| match &mut draft.step.action {
            Action::Command(command) | Action::Job(command) => change(command),
            other => unreachable!("a command step has the action {}", other.word()),
        }))
    }

    /// Standard input; [`text!`](crate::text) inserts secrets.
    pub fn stdin(self, pieces: Vec<Piece>) -> Self {
        self.command(|command| command.stdin = pieces)
    }

    /// Ignores the exit status, for programs that report it wrongly. Only the goal decides.
    pub fn ignore_exit_status(self) -> Self {
        self.command(|command| command.ignore_exit_status = true)
    }

    /// As [`Planned::until`].
    pub fn until(
        self,
        requests: impl IntoIterator<Item = Request>,
        expect: impl Into<String>,
        within_s: u32,
    ) -> Planned {
        self.0.until(requests, expect, within_s)
    }
}
