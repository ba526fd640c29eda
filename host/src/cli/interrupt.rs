//! Handles Ctrl-C, SIGTERM and SIGHUP. The first signal lets running steps finish; the second ends the process at once.

use std::os::fd::AsFd as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustix::termios::{OptionalActions, Termios, tcgetattr, tcsetattr};
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::cli::console::Console;
use crate::cli::progress::Progress;
use crate::cli::safe::Safe;
use crate::safe;

/// Signals within this time after the first count as the same one. A terminal and the parent process may both send it.
const SAME_SIGNAL: Duration = Duration::from_millis(300);

/// How long a blocked terminal delays the end.
const LONGEST_MESSAGE: Duration = Duration::from_millis(500);

/// Handles signals in the background until the process ends. The first one cancels `stop`.
/// The messages list the running steps, if there is a progress yet.
pub fn listen(
    console: &Console,
    stop: &CancellationToken,
    progress: &Arc<Mutex<Option<Progress>>>,
) {
    let (console, stop, progress) = (console.clone(), stop.clone(), progress.clone());
    // A password prompt turns off the echo. It must be on again when the process ends during a prompt.
    let terminal = tcgetattr(std::io::stdin().as_fd()).ok();
    // Not in the task: until that starts, a signal would kill the process.
    let (Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)) = (
        signal(SignalKind::interrupt()),
        signal(SignalKind::terminate()),
        signal(SignalKind::hangup()),
    ) else {
        return;
    };
    tokio::spawn(async move {
        let mut first = None;
        loop {
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
                _ = hangup.recv() => {}
            }
            if first.is_some_and(|first: Instant| first.elapsed() < SAME_SIGNAL) {
                continue;
            }
            if first.is_none() && console.may_exit_at_once() {
                exit_now(terminal.as_ref());
            }
            let is_second = first.replace(Instant::now()).is_some();
            let message = if is_second { stopped_at_once } else { waiting };
            // Write on another thread: a closed or stopped terminal may block, and the next signal must still work.
            let (written, done) = std::sync::mpsc::channel();
            let (console, progress) = (console.clone(), progress.clone());
            std::thread::spawn(move || {
                let steps = progress
                    .lock()
                    .expect("no panic while held")
                    .as_ref()
                    .map(Progress::running)
                    .unwrap_or_default();
                console.say(message(&steps));
                let _ = written.send(());
            });
            // After this, the process can end before the message is written.
            let _ = done.recv_timeout(LONGEST_MESSAGE);
            if is_second {
                exit_now(terminal.as_ref());
            }
            stop.cancel();
        }
    });
}

/// The message after the first interrupt.
fn waiting(steps: &[(Safe, bool)]) -> Safe {
    if steps.is_empty() {
        return safe!("interrupted: stopping (press Ctrl-C again to stop at once)");
    }
    let mut text = safe!(
        "interrupted: no new steps start; waiting for running steps, jobs continue on their nodes (press Ctrl-C again to stop at once)"
    );
    for (step, _) in steps {
        text.push(&safe!("\n  running: {}", step));
    }
    text
}

/// The message after the second interrupt: what continues without this process.
fn stopped_at_once(steps: &[(Safe, bool)]) -> Safe {
    let mut text = safe!("interrupted again: stopped at once");
    for (step, survives) in steps {
        let what = if *survives {
            "continues by itself"
        } else {
            "killed"
        };
        text.push(&safe!("\n  {}: {}", what, step));
    }
    if !steps.is_empty() {
        text.push(&"\n  to see the result and continue: arcus apply");
    }
    text
}

fn exit_now(terminal: Option<&Termios>) -> ! {
    if let Some(terminal) = terminal {
        let _ = tcsetattr(std::io::stdin().as_fd(), OptionalActions::Now, terminal);
    }
    std::process::exit(130)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interrupts_say_what_still_runs() {
        let steps = [
            (safe!("install keepalived on manage01"), true),
            (safe!("create the volume data on storage01"), false),
        ];
        let all: Vec<String> = [
            waiting(&[]),
            waiting(&steps),
            stopped_at_once(&[]),
            stopped_at_once(&steps),
        ]
        .iter()
        .map(|text| text.as_str().to_owned())
        .collect();
        insta::assert_snapshot!(all.join("\n\n"));
    }
}
