//! Changes as calls of shell functions, and how their results are read.
use std::time::Duration;

use arcus_contract::types::Problem;
use sha2::{Digest, Sha256};

use crate::frames::find;
use crate::library::Piece;
use crate::{
    Batch, Change, Ended, Expect, Failure, Hidden, Layout, MayReplace, Outcome, ServiceAction,
    Source, quote,
};
use call::{Call, bad};
use programs::TreeCopy;

mod call;
mod programs;

/// A task in the script.
pub struct Rendered {
    /// Pieces of the shell library that it calls.
    pub needs: Vec<Piece>,
    /// Functions that print its contents. They may hold secrets.
    pub functions: Vec<u8>,
    pub call: Call,
    /// A large content, which is sent when the task asks for it.
    pub stream: Option<Source>,
    /// How long the task may take before the node counts as lost.
    pub patience: Duration,
    /// Makes the names of its functions unique.
    index: usize,
    /// Timeout of the task.
    seconds: u64,
}

/// Largest content that travels in the script itself.
const INLINE: usize = 256 << 10;

/// The message for a full disk.
const FULL: &str = "no space left on the device";

/// Seconds that a busy node may take to report a timeout.
const GRACE: u64 = if cfg!(test) { 2 } else { 45 };

/// Writes the call of a task.
pub fn render(index: usize, batch: &Batch, layout: &Layout) -> Result<Rendered, Problem> {
    let change = &batch.tasks[index].change;
    let seconds = batch.tasks[index].timeout.as_secs().max(1);
    let mut task = Rendered {
        needs: vec![],
        functions: vec![],
        call: Call::default(),
        stream: None,
        patience: Duration::from_secs(seconds + GRACE),
        index,
        seconds,
    };
    match change {
        Change::Nothing => {
            task.call.plain(":");
        }
        Change::Package { name, version } => {
            task.package(name, version.as_deref(), same_run(batch, index))?
        }
        Change::Directory { .. } | Change::WriteFile { .. } | Change::Remove { .. } => {
            task.file(change, layout)?
        }
        Change::Service {
            name,
            reads,
            actions,
        } => task.service(name, reads, actions)?,
        Change::Mount { .. } | Change::Unmount { .. } => task.mount(change)?,
        Change::KernelSetting {
            argv,
            undo,
            path,
            text,
        } => task.kernel_setting(argv, undo, path, text, layout)?,
        Change::Command { .. } | Change::Job { .. } | Change::CopyTree { .. } => {
            task.command(change, layout)?
        }
        Change::LockTake { .. }
        | Change::LockBeat { .. }
        | Change::StopRun { .. }
        | Change::LockRelease { .. }
        | Change::KeepSecret { .. }
        | Change::NoteDrill(_)
        | Change::ForgetDrill { .. } => task.state(change, layout)?,
        Change::Arm { .. }
        | Change::Disarm { .. }
        | Change::Fire { .. }
        | Change::Isolate { .. }
        | Change::Rejoin { .. }
        | Change::HoldDown { .. } => task.fault(change, layout)?,
        Change::Watch(_) | Change::EndWatch { .. } | Change::ForgetWatch { .. } => {
            task.observer(change, layout)?
        }
    }
    Ok(task)
}

/// The packages that one run of the package manager installs: those of this task and of the tasks
/// right after it. If the task before also installs a package, that run has already included this
/// one.
fn same_run(batch: &Batch, index: usize) -> impl Iterator<Item = (&str, Option<&str>)> {
    let included = index > 0 && package_of(&batch.tasks[index - 1].change).is_some();
    batch.tasks[index..]
        .iter()
        .map_while(|task| package_of(&task.change))
        .take(if included { 1 } else { usize::MAX })
}

fn package_of(change: &Change) -> Option<(&str, Option<&str>)> {
    match change {
        Change::Package { name, version } => Some((name, version.as_deref())),
        _ => None,
    }
}

/// The functions of one subject each. `render` decides which one writes a change.
impl Rendered {
    /// Defines a function that prints these bytes, and returns its name.
    fn print(&mut self, kind: &str, bytes: &[u8]) -> String {
        let name = format!("{kind}_{}", self.index);
        self.functions
            .extend_from_slice(format!("{name}() {{ ").as_bytes());
        quote::print(bytes, &mut self.functions);
        self.functions.extend_from_slice(b"; }\n");
        name
    }

    fn package<'a>(
        &mut self,
        name: &str,
        version: Option<&str>,
        same_run: impl Iterator<Item = (&'a str, Option<&'a str>)>,
    ) -> Result<(), Problem> {
        self.needs.push(Piece::Package);
        self.patience = Duration::from_secs(self.seconds * 3 + 90);
        let (name, version) = call::package(name, version)?;
        self.call
            .plain("package")
            .number(self.seconds)
            .word(name)
            .word(version);
        for (name, version) in same_run {
            match call::package(name, version)? {
                (name, "") => self.call.word(name),
                (name, version) => self.call.word(&format!("{name}={version}")),
            };
        }
        Ok(())
    }

    /// write.sh
    fn file(&mut self, change: &Change, layout: &Layout) -> Result<(), Problem> {
        self.needs.extend([Piece::Digests, Piece::Write]);
        match change {
            Change::Directory {
                path,
                mode,
                owner,
                group,
                shared_parent,
            } => {
                self.call
                    .plain("make_directory")
                    .path(path)?
                    .mode(*mode)
                    .name(owner)?
                    .name(group)?
                    .flag(*shared_parent);
            }
            Change::WriteFile {
                path,
                content,
                mode,
                owner,
                group,
                keep_original,
                whole,
                expect,
                shared_parent,
            } => {
                let (feed, size) = self.content(content);
                let id = hex::encode(Sha256::digest(path));
                let original = if *keep_original {
                    format!("{}/originals/{id}", layout.state)
                } else {
                    "-".into()
                };
                let call = self.call.plain("write_file");
                call.key("path").path(path)?;
                call.key("id").word(&id);
                call.key("feed").plain(&feed);
                call.key("size").number(size);
                call.key("sha256").word(&content.sha256());
                call.key("mode").mode(*mode);
                call.key("owner").name(owner)?;
                call.key("group").name(group)?;
                call.key("original").word(&original);
                let written = whole.then(|| layout.written(path));
                call.key("written").word(written.as_deref().unwrap_or("-"));
                call.key("expect").expect(expect)?;
                call.key("shared").flag(*shared_parent);
            }
            Change::Remove {
                path,
                expect,
                shared_parent,
            } => {
                let call = self.call.plain("remove_file").path(path)?;
                match expect {
                    Expect::Absent => call.plain("any"),
                    Expect::Any | Expect::Digest(_) => call.expect(expect)?,
                };
                call.flag(*shared_parent);
            }
            _ => unreachable!("not a change of a file"),
        }
        Ok(())
    }

    /// The function that prints a file's content, and its size.
    fn content(&mut self, content: &Source) -> (String, u64) {
        let (size, seconds) = match content {
            Source::Bytes(bytes) if bytes.len() <= INLINE => {
                return (self.print("feed", bytes.reveal()), bytes.len() as u64);
            }
            // A second for each MiB.
            Source::Bytes(bytes) => (bytes.len() as u64, bytes.len() as u64 >> 20),
            // The time starts again while the content is sent. Before and after, the node reads it: 16 MiB in a second.
            Source::Stream { size, .. } => (*size, size >> 24),
        };
        self.stream = Some(content.clone());
        self.patience += Duration::from_secs(seconds);
        ("streamed".into(), size)
    }

    fn service(
        &mut self,
        name: &str,
        reads: &[String],
        actions: &[ServiceAction],
    ) -> Result<(), Problem> {
        if let Some(path) = reads.iter().find(|path| !quote::is_clean_path(path)) {
            return Err(bad(&format!("{path:?} is not a clean absolute path")));
        }
        self.needs.extend([Piece::Service, Piece::Services]);
        self.patience = Duration::from_secs(self.seconds * actions.len().max(1) as u64 + 60);
        self.call
            .plain("service")
            .name(name)?
            .number(self.seconds)
            .word(&reads.join("\n"));
        for action in actions {
            self.call.plain(match action {
                ServiceAction::Enable => "enable",
                ServiceAction::Disable => "disable",
                ServiceAction::Start => "start",
                ServiceAction::Stop => "stop",
                ServiceAction::Restart => "restart",
                ServiceAction::Reload => "reload",
                ServiceAction::Hold => "hold",
                ServiceAction::Release => "release",
            });
        }
        Ok(())
    }

    /// mount.sh
    fn mount(&mut self, change: &Change) -> Result<(), Problem> {
        self.needs.push(Piece::Mount);
        self.patience = Duration::from_secs(self.seconds * 2 + 90);
        match change {
            Change::Mount {
                live,
                source,
                target,
                fstype,
                options,
                persist,
                may_replace,
            } => {
                let options = options.join(",");
                let fstab_options = if options.is_empty() {
                    "defaults"
                } else {
                    &options
                };
                let line = [source.as_str(), target, fstype, fstab_options].map(quote::fstab_field);
                let (may_replace, old_source) = match may_replace {
                    MayReplace::Nothing => ("nothing", None),
                    MayReplace::Mount(source) => ("mount", Some(source)),
                    MayReplace::Files => ("files", None),
                };
                let call = self.call.plain("mount_it");
                call.key("seconds").number(self.seconds);
                call.key("source").name(source)?;
                call.key("target").path(target)?;
                call.key("target_field").word(&line[1]);
                call.key("type").name(fstype)?;
                call.key("options").text(&options)?;
                call.key("live").flag(*live);
                call.key("persist").flag(*persist);
                call.key("line").text(&format!("{} 0 0", line.join(" ")))?;
                call.key("may_replace").plain(may_replace);
                match old_source {
                    Some(source) => call.key("old_source").name(source)?,
                    None => call.key("old_source").word(""),
                };
            }
            Change::Unmount { target, source } => {
                let call = self.call.plain("unmount_it");
                call.key("seconds").number(self.seconds);
                call.key("target").path(target)?;
                call.key("target_field").word(&quote::fstab_field(target));
                call.key("source")
                    .text(source.as_deref().unwrap_or_default())?;
            }
            _ => unreachable!("not a change of a mount"),
        }
        Ok(())
    }

    /// `run` in task.sh, then `write_file` in write.sh
    fn kernel_setting(
        &mut self,
        argv: &[String],
        undo: &[String],
        path: &str,
        text: &str,
        layout: &Layout,
    ) -> Result<(), Problem> {
        let write = Change::WriteFile {
            path: path.into(),
            content: Source::Bytes(Hidden::from(text)),
            mode: 0o644,
            owner: "root".into(),
            group: "root".into(),
            keep_original: false,
            whole: true,
            expect: Expect::Any,
            shared_parent: false,
        };
        if argv.is_empty() {
            return self.file(&write, layout);
        }
        self.call
            .plain("{ run")
            .number(self.seconds)
            .plain("- 0")
            .argv(argv)?
            // After a timeout, `run` succeeds too.
            .plain("&& [ \"$RESULT\" = 'done' ] && {");
        self.file(&write, layout)?;
        if !undo.is_empty() {
            self.call.plain("||").argv(undo)?;
        }
        self.call.plain("; }; }");
        Ok(())
    }

    /// `run` in task.sh, and job.sh
    fn command(&mut self, change: &Change, layout: &Layout) -> Result<(), Problem> {
        match change {
            Change::Command {
                argv,
                stdin,
                ignore_exit_status,
            } => {
                let feed = if stdin.is_empty() {
                    "-".into()
                } else {
                    self.print("feed", stdin.reveal())
                };
                self.call
                    .plain("run")
                    .number(self.seconds)
                    .plain(&feed)
                    .flag(*ignore_exit_status)
                    .argv(argv)?;
            }
            Change::Job {
                id,
                argv,
                stdin,
                again,
                direct,
            } => self.job(
                layout,
                id,
                &programs::job(argv, direct)?,
                stdin.reveal(),
                *again,
            ),
            Change::CopyTree {
                id,
                source,
                target,
                mirror,
                compare,
                receipt,
            } => {
                let copy = TreeCopy {
                    source,
                    target,
                    mirror: *mirror,
                    compare: *compare,
                    receipt,
                };
                let program = copy.program(&tree_folder(layout, source, target))?;
                self.job(layout, id, &program, b"", true);
            }
            _ => unreachable!("not a command"),
        }
        Ok(())
    }

    fn job(&mut self, layout: &Layout, id: &str, program: &str, stdin: &[u8], again: bool) {
        self.needs.extend([Piece::JobRuns, Piece::Job]);
        let stdin = self.print("feed", stdin);
        let program = self.print("program", program.as_bytes());
        self.call
            .plain("start_job")
            .word(&job_folder(layout, id))
            .word(&format!("{}.service", unit(layout, "job", id)))
            .plain(&stdin)
            .plain(&program)
            .flag(again);
        if let Some(former) = crate::compat::former_job_folder(layout, id) {
            self.call.word(&former);
        }
    }

    /// state.sh
    fn state(&mut self, change: &Change, layout: &Layout) -> Result<(), Problem> {
        self.needs.push(Piece::State);
        self.call.plain("under_guard");
        let json_error = |error: serde_json::Error| bad(&error.to_string());
        match change {
            Change::LockTake {
                owner,
                stale_after_s,
                over,
            } => {
                let json = serde_json::to_string(owner).map_err(json_error)?;
                let feed = self.print("feed", format!("{json}\n").as_bytes());
                self.call
                    .plain("lock_take")
                    .word(&quote::file_name(&owner.run))
                    .number(owner.epoch)
                    .number(u64::from(*stale_after_s))
                    .word(&over.as_deref().map(quote::file_name).unwrap_or_default())
                    .plain(&feed)
                    .flag(owner.brings_defaults());
            }
            Change::StopRun { run } => {
                self.call.plain("stop_run").word(&quote::file_name(run));
            }
            Change::LockBeat { run } => {
                self.call.plain("lock_beat").word(&quote::file_name(run));
            }
            Change::LockRelease { run } => {
                self.call.plain("lock_release").word(&quote::file_name(run));
            }
            Change::KeepSecret { name, value } => {
                let feed = self.print("feed", value.reveal());
                self.call
                    .plain("keep_secret")
                    .word(&secret_file(layout, name))
                    .plain(&feed);
            }
            Change::NoteDrill(note) => {
                let json = serde_json::to_string(note).map_err(json_error)?;
                let text = format!("{}\n{json}\n", quote::file_name(&note.run));
                let feed = self.print("feed", text.as_bytes());
                self.call.plain("note_drill").plain(&feed);
            }
            Change::ForgetDrill { run } => {
                self.call.plain("forget_drill").word(&quote::file_name(run));
            }
            _ => unreachable!("not a change of the state folder"),
        }
        Ok(())
    }

    /// drill.sh
    fn fault(&mut self, change: &Change, layout: &Layout) -> Result<(), Problem> {
        self.needs.push(Piece::Drill);
        match change {
            Change::Arm { id, after_s, argv } => {
                let program = self.print("program", programs::timer(argv)?.as_bytes());
                self.call
                    .plain("arm")
                    .word(&unit(layout, "timer", id))
                    .number(u64::from(*after_s))
                    .plain(&program);
            }
            Change::Disarm { id } => {
                self.call.plain("disarm").word(&unit(layout, "timer", id));
            }
            Change::Fire { id } => {
                self.call.plain("fire").word(&unit(layout, "timer", id));
            }
            Change::Isolate {
                interface,
                for_s,
                movable,
            } => {
                for address in movable {
                    address
                        .parse::<std::net::IpAddr>()
                        .map_err(|_| bad(&format!("{address:?} is not an IP address")))?;
                }
                self.call
                    .plain("isolate")
                    .interface(interface)?
                    .word(&unit(layout, "isolate", interface))
                    .number(u64::from(*for_s))
                    .word(&movable.join(" "));
            }
            Change::Rejoin { interface } => {
                self.call
                    .plain("fire")
                    .word(&unit(layout, "isolate", interface));
            }
            Change::HoldDown {
                unit: name,
                id,
                for_s,
            } => {
                // The name becomes part of paths and of the timer's program.
                if !name.ends_with(".service")
                    || name.starts_with(['-', '.'])
                    || !name
                        .bytes()
                        .all(|b| b.is_ascii_alphanumeric() || b"._@-".contains(&b))
                {
                    return Err(bad(&format!("{name:?} is not the plain name of a service")));
                }
                self.call
                    .plain("hold_down")
                    .word(name)
                    .word(&unit(layout, "timer", id))
                    .number(u64::from(*for_s));
            }
            _ => unreachable!("not a fault"),
        }
        Ok(())
    }

    /// watch.sh
    fn observer(&mut self, change: &Change, layout: &Layout) -> Result<(), Problem> {
        self.needs.push(Piece::Watch);
        let (function, id, program) = match change {
            Change::Watch(watch) => {
                let program = programs::observer(watch)?;
                let program = self.print("program", program.as_bytes());
                ("begin_watch", &watch.id, Some(program))
            }
            Change::EndWatch { id } => ("end_watch", id, None),
            Change::ForgetWatch { id } => ("forget_watch", id, None),
            _ => unreachable!("not a change of an observer"),
        };
        if function != "end_watch" {
            self.patience += Duration::from_secs(60);
        }
        self.call
            .plain(function)
            .word(&watch_folder(layout, id))
            .word(&unit(layout, "watch", id));
        if let Some(program) = program {
            self.call.plain(&program);
        }
        Ok(())
    }
}

/// Reads a result frame: `RESULT CODE`, a line with the message, then the end of the output. `None`
/// if it has another form.
pub fn outcome(status: i32, bytes: &[u8]) -> Option<Outcome> {
    let mut parts = bytes.splitn(3, |b| *b == b'\n');
    let head = std::str::from_utf8(parts.next()?).ok()?;
    let message = String::from_utf8_lossy(parts.next()?).into_owned();
    let tail = parts.next().unwrap_or_default().to_vec();
    let (word, code) = head.split_once(' ')?;
    let failure = || {
        let full = code != "package.not-found" && find(&tail, b"No space left on device").is_some();
        Failure {
            code: if full {
                "node.no-space".into()
            } else {
                code.into()
            },
            // write.sh may have found the reason itself.
            message: if full && !message.ends_with(FULL) {
                format!("{message}: {FULL}")
            } else {
                message.clone()
            },
            status: (status != 0).then_some(status),
            tail: tail.clone(),
        }
    };
    Some(match word {
        "done" => Outcome::Done(Ended { status, tail }),
        "failed" => Outcome::Failed(failure()),
        "refused" => Outcome::Refused(failure()),
        "stale" => Outcome::Stale {
            found: (code != "-").then(|| code.to_owned()),
        },
        "timeout" => Outcome::Timeout(Ended { status, tail }),
        "fenced" => Outcome::Fenced {
            epoch: code.parse().ok()?,
        },
        _ => return None,
    })
}

/// Folder of a job on the node.
pub fn job_folder(layout: &Layout, id: &str) -> String {
    format!("{}/jobs/{}", layout.state, quote::file_name(id))
}

/// File of a secret on the node.
pub fn secret_file(layout: &Layout, name: &str) -> String {
    format!("{}/secrets/{}", layout.state, quote::file_name(name))
}

/// Folder of an observer on the node.
pub fn watch_folder(layout: &Layout, id: &str) -> String {
    format!("{}/watches/{}", layout.state, quote::file_name(id))
}

/// Folder with what is known of two trees from one copy to the next.
fn tree_folder(layout: &Layout, source: &str, target: &str) -> String {
    let digest = Sha256::digest(format!("{source}\n{target}"));
    format!("{}/trees/{}", layout.state, hex::encode(&digest[..16]))
}

/// The name of a systemd unit, unique for this cluster and id.
fn unit(layout: &Layout, kind: &str, id: &str) -> String {
    let digest = hex::encode(Sha256::digest(format!("{}\n{id}", layout.state)));
    let plain: String = id
        .chars()
        .map(|c| {
            if c.is_ascii_alphanumeric() || c == '-' || c == '.' {
                c
            } else {
                '_'
            }
        })
        .take(60)
        .collect();
    format!("arcus-{kind}-{}-{plain}", &digest[..12])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results() {
        assert_eq!(
            outcome(0, b"done -\n\nhello\nthere"),
            Some(Outcome::Done(Ended {
                status: 0,
                tail: b"hello\nthere".to_vec()
            }))
        );
        assert_eq!(
            outcome(1, b"stale -\n\n"),
            Some(Outcome::Stale { found: None })
        );
        assert_eq!(
            outcome(1, b"fenced 7\n\n"),
            Some(Outcome::Fenced { epoch: 7 })
        );
        assert_eq!(outcome(0, b"nonsense -\n\n"), None);
        let Some(Outcome::Failed(failure)) = outcome(
            1,
            b"failed file.failed\n/x cannot be written\nsh: write error: No space left on device\n",
        ) else {
            panic!()
        };
        assert_eq!(failure.code, "node.no-space");
    }
}
