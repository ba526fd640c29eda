//! Converts a step into a change that a node can make.

use std::collections::HashSet;
use std::time::Duration;

use arcus_contract::actions::{Action, MayReplace, Service, Step, Sysctl};
use arcus_contract::facts::{Answer, Fact};
use arcus_contract::files::{Content, Part};
use arcus_contract::inputs::Input;
use arcus_contract::types::Problem;
use arcus_node::{Change, Expect, Hidden, ServiceAction, Source, Task};
use arcus_plan::boot_file::BootFile;
use arcus_plan::file_match;
use arcus_plan::file_match::Missing;
use arcus_plan::pattern::is_under;
use arcus_plan::status::same_value;

use crate::cluster::observer::job_id;
use crate::cluster::secrets::store::PluginContents;

/// Converts one step. `seen` has the answers to its probes, `touched` the paths that this run changed on its node.
///
/// # Errors
/// If content is missing or the current state is unknown.
pub fn task(
    plugin: &str,
    step: &Step,
    seen: &[Answer],
    contents: &PluginContents<'_>,
    touched: &HashSet<String>,
    input: Option<&Input>,
) -> Result<Task, Problem> {
    let mut change = change(plugin, step, seen, contents, touched)?;
    if let (Change::Job { direct, .. }, Some(input)) = (&mut change, input) {
        *direct = crate::cluster::preparation::own_addresses(input);
    }
    let shared = input.and_then(|it| it.requirements.shared.as_ref());
    // Applications write to the shared directory, so it often has mode 0777.
    if let Change::Directory {
        path,
        shared_parent,
        ..
    }
    | Change::WriteFile {
        path,
        shared_parent,
        ..
    }
    | Change::Remove {
        path,
        shared_parent,
        ..
    } = &mut change
    {
        *shared_parent =
            shared.is_some_and(|shared| *path != shared.path && is_under(path, &shared.path));
    }
    Ok(Task {
        id: job_id(plugin, &step.id),
        change,
        timeout: Duration::from_secs(u64::from(step.timeout_s.max(1))),
    })
}

fn change(
    plugin: &str,
    step: &Step,
    seen: &[Answer],
    contents: &PluginContents<'_>,
    touched: &HashSet<String>,
) -> Result<Change, Problem> {
    let missing = |missing: Missing| step.problem("content.missing", missing.to_string());
    Ok(match &step.action {
        Action::Package(package) => Change::Package {
            name: package.name.clone(),
            version: package.version.clone(),
        },
        Action::Directory(directory) => Change::Directory {
            path: directory.path.clone(),
            mode: directory.mode,
            owner: directory.owner.clone(),
            group: directory.group.clone(),
            shared_parent: false,
        },
        Action::File(file) => {
            let Some(Ok(Fact::File(fact))) = seen.first() else {
                return Err(unseen(step));
            };
            let content = match &file.content {
                Content::Artifact(name) => contents
                    .artifact_stream(name)
                    .ok_or_else(|| missing(Missing::Artifact(name.clone())))?,
                _ => {
                    let current = fact.as_ref().map(|fact| fact.content.as_slice());
                    let bytes = file_match::render(file, current, contents).map_err(missing)?;
                    Source::Bytes(Hidden::new(bytes))
                }
            };
            let expect =
                fact.as_ref()
                    .map_or(Expect::Absent, |fact| match fact.sha256.is_empty() {
                        true => Expect::Any,
                        false => Expect::Digest(fact.sha256.clone()),
                    });
            // If only a part of the file is managed, its mode and owner stay.
            let (mode, owner, group) = match (&file.part, fact) {
                (Part::Block(_) | Part::Line(_) | Part::Hosts, Some(fact)) => {
                    (fact.mode, fact.owner.clone(), fact.group.clone())
                }
                _ => (file.mode, file.owner.clone(), file.group.clone()),
            };
            Change::WriteFile {
                path: file.path.clone(),
                content,
                mode,
                owner,
                group,
                keep_original: file.keep_original,
                whole: file.part == Part::Whole,
                expect,
                shared_parent: false,
            }
        }
        Action::Absent(path) => {
            let Some(Ok(Fact::File(fact))) = seen.first() else {
                return Err(unseen(step));
            };
            let expect = match fact {
                Some(fact) if !fact.sha256.is_empty() => Expect::Digest(fact.sha256.clone()),
                _ => Expect::Any,
            };
            Change::Remove {
                path: path.clone(),
                expect,
                shared_parent: false,
            }
        }
        Action::Service(service) => service_change(service, seen, touched),
        Action::Mount(mount) => Change::Mount {
            live: mount.live,
            source: mount.source.clone(),
            target: mount.target.clone(),
            fstype: mount.fstype.clone(),
            options: mount.options.clone(),
            persist: mount.persist,
            may_replace: match &mount.may_replace {
                MayReplace::Nothing => arcus_node::MayReplace::Nothing,
                MayReplace::Mount(source) => arcus_node::MayReplace::Mount(source.clone()),
                MayReplace::Files => arcus_node::MayReplace::Files,
            },
        },
        Action::Unmount(target) => Change::Unmount {
            target: target.clone(),
            source: None,
        },
        Action::Sysctl(_) | Action::KernelModule(_) => {
            kernel_setting(plugin, step, seen).ok_or_else(|| unseen(step))?
        }
        Action::Command(command) => Change::Command {
            argv: command.argv.clone(),
            stdin: Hidden::new(file_match::pieces_body(&command.stdin, contents).map_err(missing)?),
            ignore_exit_status: command.ignore_exit_status,
        },
        Action::Job(command) => Change::Job {
            id: job_id(plugin, &step.id),
            argv: command.argv.clone(),
            stdin: Hidden::new(file_match::pieces_body(&command.stdin, contents).map_err(missing)?),
            // If it ends before this change arrives, its result counts.
            again: !matches!(seen.first(), Some(Ok(Fact::Job(Some(job)))) if job.running),
            direct: Vec::new(),
        },
        Action::Wait => Change::Nothing,
        Action::CopyTree(copy) => Change::CopyTree {
            id: job_id(plugin, &step.id),
            source: copy.source.clone(),
            target: copy.target.clone(),
            mirror: copy.mirror,
            compare: copy.compare,
            receipt: copy.receipt.clone(),
        },
        Action::Fetch(_) | Action::Deferred(_) => {
            return Err(step.problem(
                "action.unserved",
                format!(
                    "this version of Arcus cannot apply the action `{}`",
                    step.action.word()
                ),
            ));
        }
    })
}

/// What a service needs. `touched` has the paths that the run changes on its node.
pub fn service_change(service: &Service, seen: &[Answer], touched: &HashSet<String>) -> Change {
    let fact = match seen.first() {
        Some(Ok(Fact::Service(fact))) => fact.as_ref(),
        _ => None,
    };
    let mut actions = Vec::new();
    let is_blocked = fact.is_some_and(|fact| fact.blocked);
    if is_blocked != service.blocked && (service.blocked || fact.is_some()) {
        actions.push(if service.blocked {
            ServiceAction::Hold
        } else {
            ServiceAction::Release
        });
    }
    if fact.is_none_or(|fact| fact.enabled != service.enabled) {
        actions.push(if service.enabled {
            ServiceAction::Enable
        } else {
            ServiceAction::Disable
        });
    }
    let active = fact.is_some_and(|fact| fact.active);
    let is_read = |path: &String| arcus_plan::sequence::service_reads(service, path);
    let changed = touched.iter().any(is_read) || fact.is_some_and(|fact| fact.stale);
    match (service.running, active) {
        (true, false) => actions.push(ServiceAction::Start),
        (true, true) if changed && service.reload => actions.push(ServiceAction::Reload),
        (true, true) if changed => actions.push(ServiceAction::Restart),
        (false, true) => actions.push(ServiceAction::Stop),
        _ => {}
    }
    Change::Service {
        name: service.name.clone(),
        reads: service.newer_than.clone(),
        actions,
    }
}

/// `None`: the previous setting is unknown.
fn kernel_setting(plugin: &str, step: &Step, seen: &[Answer]) -> Option<Change> {
    let words = |words: &[&str]| words.iter().map(ToString::to_string).collect();
    let set = |key: &str, value: &str| -> Vec<String> {
        words(&["sysctl", "-q", "-w", &format!("{key}={value}")])
    };
    let (argv, undo) = match (&step.action, seen.first()?) {
        (Action::Sysctl(Sysctl { key, value }), Ok(Fact::Sysctl(before))) => match before {
            Some(before) if same_value(before, value) => (vec![], vec![]),
            Some(before) => (set(key, value), set(key, before)),
            None => (set(key, value), vec![]),
        },
        (Action::KernelModule(_), Ok(Fact::KernelModule(true))) => (vec![], vec![]),
        (Action::KernelModule(name), Ok(Fact::KernelModule(false))) => {
            (words(&["modprobe", name]), words(&["modprobe", "-r", name]))
        }
        _ => return None,
    };
    let file = BootFile::of(plugin, &step.action)?;
    Some(Change::KernelSetting {
        argv,
        undo,
        path: file.path,
        text: file.text,
    })
}

/// The path that a step changes. Services that read it may need a restart.
pub fn touches(step: &Step) -> Option<&str> {
    match &step.action {
        Action::File(file) => Some(&file.path),
        Action::Absent(path) => Some(path),
        _ => None,
    }
}

fn unseen(step: &Step) -> Problem {
    step.problem(
        "step.unseen",
        "cannot read the current state of its target, so nothing was changed",
    )
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::sync::Mutex;

    use arcus_contract::facts::{FileFact, Probe};
    use arcus_contract::files::File;
    use arcus_node::{Batch, Ended, NodeRequest, NodeResponse, Outcome, Quiet, Report, Simulated};
    use arcus_plan::manifest::Manifest;
    use arcus_plan::status::{self, StepStatus};

    use super::*;
    use crate::cluster::secrets::store::NodeFiles;
    use crate::testing::{TestEngine, not_simulated, step};

    const MANIFEST: &str = "name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n\
        [permissions]\nactions = [\"file\"]\nwrite = [\"/opt\"]\nartifacts = [\"bundle\"]\n";

    /// A node that has at most one file. It reads the stream that it is sent, and then knows its digest.
    fn perform(stored: &mut Option<FileFact>, batch: &Batch) -> Report {
        let mut report = Report::default();
        for task in &batch.tasks {
            let Change::WriteFile {
                content: Source::Stream { size, sha256, open },
                mode,
                owner,
                group,
                ..
            } = &task.change
            else {
                panic!("an artifact is a stream: {task:?}")
            };
            let mut content = Vec::new();
            open().unwrap().read_to_end(&mut content).unwrap();
            assert_eq!(content.len() as u64, *size);
            assert_eq!(file_match::digest(&content), *sha256);
            *stored = Some(FileFact {
                mode: *mode,
                owner: owner.clone(),
                group: group.clone(),
                size_bytes: *size,
                sha256: sha256.clone(),
                content: vec![],
            });
            report.outcomes.push(Outcome::Done(Ended::default()));
        }
        let answer = |look: &NodeRequest| match look {
            NodeRequest::Probe(Probe::File(_)) => {
                Ok(NodeResponse::Fact(Fact::File(stored.clone())))
            }
            _ => Err(not_simulated()),
        };
        report.answers = batch.looks.iter().map(answer).collect();
        report
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_artifact_is_streamed_and_then_in_sync() {
        let stored = Mutex::new(None::<FileFact>);
        let transport =
            Simulated::new(move |_, batch| Ok(perform(&mut stored.lock().unwrap(), batch)));
        let engine = TestEngine::with(transport, &[("bundle", "many bytes")], &[]).await;
        let manifest = Manifest::from_toml(MANIFEST).unwrap();
        let node_files = NodeFiles::new();
        let contents = engine.site().store.contents(&manifest, &node_files);
        let bundle = File {
            path: "/opt/bundle".into(),
            part: Part::Whole,
            content: Content::Artifact("bundle".into()),
            mode: 0o600,
            owner: "root".into(),
            group: "root".into(),
            keep_original: false,
        };
        let step = step("copy:m1", "m1", Action::File(bundle));
        let probe = async || {
            let request = status::requests("storage-x", &step).remove(0);
            let look = NodeRequest::Probe(request.probe);
            let answer = engine.site().fleet.look_one(&request.node, look).await;
            vec![answer.map(|seen| seen.fact().unwrap())]
        };

        let seen = probe().await;
        assert_eq!(
            status::step_status("storage-x", &step, &seen, None, &contents),
            StepStatus::OutOfSync("does not exist".into())
        );
        let batch = Batch {
            tasks: vec![task("storage-x", &step, &seen, &contents, &HashSet::new(), None).unwrap()],
            ..Batch::default()
        };
        let report = engine
            .site()
            .fleet
            .run("m1", &batch, &mut Quiet)
            .await
            .unwrap();
        assert!(report.outcomes[0].is_done());
        assert_eq!(
            status::step_status("storage-x", &step, &probe().await, None, &contents),
            StepStatus::InSync
        );
    }
}
