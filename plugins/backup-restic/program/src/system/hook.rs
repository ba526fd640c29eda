//! Runs the hooks of a pod, and gets proof that they have ended well.

use std::fs::File;
use std::io::{self, Read as _, Write};
use std::time::Instant;

use anyhow::{Result, bail, ensure};

use super::process::{End, Limit, Process};
use super::restic::Restic;
use super::{kubectl, shell};
use crate::model::applications::Pod;
use crate::model::snapshot::{Facts, Mark};
use crate::run::node::{NewPart, TimedOut};
use crate::settings::Settings;

pub fn run(
    settings: &Settings,
    restic: &Restic,
    pod: &Pod,
    seconds: i64,
    new: &NewPart<'_>,
) -> Result<Facts> {
    let mut hooks = InPod {
        settings,
        pod,
        seconds,
        begun: Instant::now(),
        is_proven: true,
    };
    if let Some(text) = &pod.before_hook {
        hooks.run(text, false, &mut io::sink())?;
    }
    let dump = |text| {
        restic.store(restic.backup_of(new), "dump", |to| {
            hooks.run(text, true, to)
        })
    };
    let bytes = pod.dump_hook.as_deref().map(dump).transpose()?;
    Ok(Facts {
        mark: (!hooks.is_proven).then_some(Mark::Unproven),
        has_hook: true,
        kib: bytes.map(|it| it.div_ceil(1024)),
        ..Facts::default()
    })
}

struct InPod<'a> {
    settings: &'a Settings,
    pod: &'a Pod,
    seconds: i64,
    begun: Instant,
    is_proven: bool,
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().map(ToString::to_string).collect()
}

impl InPod<'_> {
    /// Its messages are dropped, because they can have secrets.
    fn start(&self, words: &[String], has_input: bool) -> Result<Process> {
        let left = self.seconds - self.begun.elapsed().as_secs().cast_signed();
        ensure!(left > 0, TimedOut);
        let mut command = kubectl::command(self.settings);
        command.args(["--namespace", &self.pod.namespace, "exec", &self.pod.name]);
        command.args(
            self.pod
                .container
                .as_ref()
                .map(|it| format!("--container={it}")),
        );
        command
            .args(has_input.then_some("--stdin"))
            .arg("--")
            .args(words);
        Process::watching(
            &mut command,
            if has_input {
                Limit::InputSeconds(left)
            } else {
                Limit::Seconds(left)
            },
            None,
        )
    }

    fn has_shell(&self, words: &[&str]) -> bool {
        let started = self.start(&owned(&[words, &["-c", "echo yes"]].concat()), false);
        let answer = started.and_then(|it| Ok(it.finish(|it| io::read_to_string(it.take(5)))?.0?));
        answer.is_ok_and(|it| it == "yes\n")
    }

    /// Only a dump gets `-e` and `pipefail`, because existing lines of the other hook can depend on their absence.
    fn with_shell(&mut self, shell: &str, line: &str, is_dump: bool) -> Vec<String> {
        let (mut words, has_pipe) = (vec![shell], shell::has_open_pipe(line));
        let mut strict = [shell, "bash"].map(|it| [it, "-o", "pipefail"]).into_iter();
        match strict.find(|it| has_pipe && is_dump && self.has_shell(it)) {
            Some(found) => words = found.into(),
            None => self.is_proven &= !has_pipe,
        }
        self.is_proven &= !(is_dump && shell::escapes_options(line));
        words.extend([if is_dump { "-ec" } else { "-c" }, line]);
        owned(&words)
    }

    /// A hook is a line or a list. Returns its words, and whether the container has `sh`.
    fn command(&mut self, text: &str, is_dump: bool) -> (Vec<String>, bool) {
        let words = match as_list(text).as_deref() {
            None | Some([]) => return (self.with_shell("sh", text, is_dump), true),
            Some([shell, option, line, rest @ ..])
                if option == "-c" && matches!(shell.rsplit('/').next(), Some("sh" | "bash")) =>
            {
                [&self.with_shell(shell, line, is_dump), rest].concat()
            }
            Some(words) => {
                let joined = words.join(" ");
                self.is_proven &= !(shell::has_open_pipe(&joined)
                    || is_dump && shell::escapes_in_arguments(&joined, words));
                words.to_vec()
            }
        };
        (words, self.has_shell(&["sh"]))
    }

    /// Returns the size of the output.
    fn run(&mut self, text: &str, is_dump: bool, to: &mut dyn Write) -> Result<u64> {
        let ((mut words, has_shell), mut proof) = (self.command(text, is_dump), String::new());
        self.is_proven &= has_shell;
        if has_shell {
            let mut random = [0; 16];
            File::open("/dev/urandom")?.read_exact(&mut random)?;
            proof = format!("{:032x}", u128::from_be_bytes(random));
            let kind = if is_dump { "dump" } else { "prepare" };
            words.splice(
                ..0,
                owned(&["sh", "-c", include_str!("in-pod.sh"), "sh", &proof, kind]),
            );
        }
        let mut kubectl = self.start(&words, has_shell)?;
        let (bytes, end) = copy_without_end(&mut kubectl, to, proof.len())?;
        let name = self.pod.full_name();
        match kubectl.wait()?.end {
            End::TimedOut => bail!(TimedOut),
            End::Status(0) if end == proof.as_bytes() => {}
            End::Status(0) | End::Stopped => {
                bail!("the connection to the pod {name} has ended before its command")
            }
            End::Status(status) => {
                bail!("the command of the pod {name} has failed with status {status}")
            }
        }
        ensure!(
            bytes > 0 || !is_dump,
            "the command of the pod {name} has printed nothing"
        );
        Ok(bytes)
    }
}

/// Returns the number of copied bytes, and the last `length` ones, which are not copied.
fn copy_without_end(
    from: &mut Process,
    to: &mut dyn Write,
    length: usize,
) -> io::Result<(u64, Vec<u8>)> {
    let (mut buffer, mut held, mut total) = (vec![0; 1 << 16], 0, 0);
    while let count @ 1.. = from.read(&mut buffer[held..])? {
        let free = (held + count).saturating_sub(length);
        to.write_all(&buffer[..free])?;
        buffer.copy_within(free..held + count, 0);
        (held, total) = (held + count - free, total + free as u64);
    }
    Ok((total, buffer[..held].to_vec()))
}

/// JSON as people write it in YAML: with line breaks and tabs inside its texts, or a comma at the end.
fn as_list(text: &str) -> Option<Vec<String>> {
    let inner = text
        .trim()
        .strip_prefix('[')?
        .strip_suffix(']')?
        .trim_end()
        .trim_end_matches(',');
    let (mut json, mut is_quoted, mut is_escaped) = (String::from("["), false, false);
    for character in inner.chars() {
        match character {
            ..' ' if is_quoted => json += &format!("\\u{:04x}", u32::from(character)),
            _ => json.push(character),
        }
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
    }
    serde_json::from_str(&(json + "]")).ok()
}

#[cfg(test)]
mod tests {
    use super::as_list;

    #[test]
    fn a_list_can_have_line_breaks_and_a_last_comma_but_a_test_of_the_shell_is_none() {
        assert_eq!(
            as_list("[\"a\\\"\",\n \"b\n\tc\", ]\n").unwrap(),
            ["a\"", "b\n\tc"]
        );
        assert_eq!(as_list(r#"[ "$A" = b ]"#), None);
    }
}
