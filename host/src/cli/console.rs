//! The terminal: data on stdout, everything else on stderr, and prompts.

use std::io::{IsTerminal as _, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use arcus_engine::Kind;
use serde_json::{Map, Value};
use tokio_util::sync::CancellationToken;

use crate::cli::args::{Colour, Format};
use crate::cli::environment::Environment;
use crate::cli::exit::{self, Causes};
use crate::cli::paint::Paint;
use crate::cli::safe::{Safe, Shown};
use crate::cli::untrusted::PlainJson;

/// Writes data to stdout, messages to stderr, and asks the operator.
#[derive(Clone)]
pub struct Console(Arc<Inner>);

struct Inner {
    format: Format,
    quiet: bool,
    terminal: Terminal,
    /// Keys of the object that `-o json` prints at the end.
    report: Mutex<Map<String, Value>>,
    causes: Mutex<Causes>,
    /// Progress rows on the screen. They are hidden while other text is written.
    live: Mutex<Option<indicatif::MultiProgress>>,
    /// A prompt waits for an answer. No step runs meanwhile, so an interrupt may end the process at once.
    asking: AtomicBool,
    /// Set while a run holds the lock of the cluster. An interrupt then ends only the prompt, through this token.
    run: Mutex<Option<CancellationToken>>,
}

/// Properties of stdin, stdout and stderr.
#[derive(Debug, Clone, Copy)]
pub struct Terminal {
    /// Prompts are possible: stdin and stderr are terminals.
    pub person: bool,
    /// stderr can show progress rows.
    pub live: bool,
    pub out: Paint,
    pub err: Paint,
    /// stdout is a terminal, so long lines are wrapped.
    pub wrap_out: bool,
    /// stderr is a terminal, so long lines are wrapped.
    pub wrap_err: bool,
    /// Width in columns.
    pub width: usize,
    /// The locale uses UTF-8.
    pub unicode: bool,
}

impl Terminal {
    /// Not a terminal, 100 columns wide.
    #[cfg(test)]
    pub fn none() -> Self {
        Self {
            person: false,
            live: false,
            out: Paint::new(false),
            err: Paint::new(false),
            wrap_out: false,
            wrap_err: false,
            width: 100,
            unicode: true,
        }
    }

    pub fn of(colour: Colour, environment: &Environment) -> Self {
        let (stdin, stdout, stderr) = (
            std::io::stdin().is_terminal(),
            std::io::stdout().is_terminal(),
            std::io::stderr().is_terminal(),
        );
        let dumb = environment.is_dumb();
        let paint = |terminal: bool| {
            Paint::new(match colour {
                Colour::Always => true,
                Colour::Never => false,
                Colour::Auto => terminal && !dumb && !environment.no_color(),
            })
        };
        let size = [console::Term::stderr(), console::Term::stdout()]
            .iter()
            .find_map(console::Term::size_checked);
        Self {
            person: stdin && stderr,
            live: stderr && !dumb,
            out: paint(stdout),
            err: paint(stderr),
            wrap_out: stdout,
            wrap_err: stderr,
            width: size
                .map_or(100, |(_, columns)| usize::from(columns))
                .clamp(40, 160),
            unicode: environment.is_unicode(),
        }
    }
}

impl Console {
    pub fn new(format: Format, quiet: bool, terminal: Terminal) -> Self {
        Self(Arc::new(Inner {
            format,
            quiet,
            terminal,
            report: Mutex::default(),
            causes: Mutex::default(),
            live: Mutex::default(),
            asking: AtomicBool::new(false),
            run: Mutex::default(),
        }))
    }

    /// Properties of stdin, stdout and stderr.
    pub fn terminal(&self) -> Terminal {
        self.0.terminal
    }

    pub fn is_json(&self) -> bool {
        self.0.format == Format::Json
    }

    /// Prints data for people to stdout. Prints nothing with `-o json`.
    pub fn data(&self, text: impl Shown) {
        if !self.is_json() {
            self.out(&text.shown());
        }
    }

    /// Sets a key of the object that `-o json` prints.
    pub fn report(&self, key: &str, value: &impl serde::Serialize) {
        let value = serde_json::to_value(value).expect("reports are plain data with text as keys");
        self.0
            .report
            .lock()
            .expect("no panic while held")
            .insert(key.to_owned(), value);
    }

    /// Adds all keys of `value` to the object that `-o json` prints.
    pub fn report_all(&self, value: &impl serde::Serialize) {
        if let Ok(Value::Object(keys)) = serde_json::to_value(value) {
            self.0
                .report
                .lock()
                .expect("no panic while held")
                .extend(keys);
        }
    }

    /// Prints a note to stderr, except with `--quiet`.
    pub fn note(&self, text: impl Shown) {
        if !self.0.quiet {
            self.err(&text.shown());
        }
    }

    /// Prints an important message to stderr, even with `--quiet`.
    pub fn say(&self, text: impl Shown) {
        self.err(&text.shown());
    }

    /// Records a reason for an exit code other than 0.
    pub fn cause(&self, cause: Kind) {
        self.0
            .causes
            .lock()
            .expect("no panic while held")
            .add(cause);
    }

    /// Records that this run has changed a node.
    pub fn changed(&self) {
        self.0.causes.lock().expect("no panic while held").changed();
    }

    pub fn causes(&self) -> Causes {
        self.0.causes.lock().expect("no panic while held").clone()
    }

    /// Sets the progress rows that are on the screen, or None.
    pub fn set_live(&self, live: Option<indicatif::MultiProgress>) {
        *self.0.live.lock().expect("no panic while held") = live;
    }

    /// Prints the object of `-o json`, unless it is empty.
    pub fn finish(&self) {
        let report = std::mem::take(&mut *self.0.report.lock().expect("no panic while held"));
        if !self.is_json() || report.is_empty() {
            return;
        }
        let causes = self.causes();
        let mut object = report;
        let all: Vec<&str> = causes.all().map(exit::word).collect();
        object.insert(
            "exit".into(),
            serde_json::json!({ "code": causes.code(), "causes": all }),
        );
        self.out(&PlainJson::text(&object));
    }

    /// Writes to stdout. Ignores errors: the reader of a pipe may have closed it.
    fn out(&self, text: &str) {
        self.without_progress(|| {
            let mut stdout = std::io::stdout().lock();
            let _ = stdout.write_all(text.as_bytes());
            if !text.ends_with('\n') {
                let _ = stdout.write_all(b"\n");
            }
            let _ = stdout.flush();
        });
    }

    fn err(&self, text: &str) {
        self.without_progress(|| {
            let mut stderr = std::io::stderr().lock();
            let _ = stderr.write_all(text.as_bytes());
            if !text.ends_with('\n') {
                let _ = stderr.write_all(b"\n");
            }
        });
    }

    /// Hides the progress rows while `write` runs.
    fn without_progress<T>(&self, write: impl FnOnce() -> T) -> T {
        let live = self.0.live.lock().expect("no panic while held").clone();
        match live {
            Some(live) => live.suspend(write),
            None => write(),
        }
    }

    /// Whether a prompt waits, and no lock must be released.
    pub fn may_exit_at_once(&self) -> bool {
        self.0.asking.load(Ordering::SeqCst) && self.run().is_none()
    }

    fn run(&self) -> Option<CancellationToken> {
        self.0.run.lock().expect("no panic while held").clone()
    }

    /// The prompts in `ask` end without an answer when `stop` is cancelled.
    pub fn during_run<T>(&self, stop: &CancellationToken, ask: impl FnOnce() -> T) -> T {
        *self.0.run.lock().expect("no panic while held") = Some(stop.clone());
        let answer = ask();
        *self.0.run.lock().expect("no panic while held") = None;
        answer
    }

    fn asking<T>(&self, ask: impl FnOnce() -> T) -> T {
        self.without_progress(|| {
            self.0.asking.store(true, Ordering::SeqCst);
            let answer = ask();
            self.0.asking.store(false, Ordering::SeqCst);
            answer
        })
    }

    /// Asks for a line. None if there is no terminal, or its input was closed.
    pub fn ask(&self, question: impl Shown) -> Option<String> {
        if !self.0.terminal.person {
            return None;
        }
        self.asking(|| {
            let mut stderr = std::io::stderr().lock();
            let _ = write!(stderr, "{} ", question.shown());
            let _ = stderr.flush();
            let read = || Some(std::io::stdin().lines().next()?.ok()?.trim().to_owned());
            match self.run() {
                Some(stop) => unless_stopped(&stop, read),
                None => read(),
            }
        })
    }

    /// Asks for a secret, which is not shown while it is typed.
    pub fn ask_hidden(&self, question: impl Shown) -> Option<secrecy::SecretString> {
        if !self.0.terminal.person {
            return None;
        }
        let question = format!("{}: ", question.shown());
        self.asking(|| match rpassword::prompt_password(question) {
            Ok(secret) => Some(secret.into()),
            // Ctrl-C at a prompt. The terminal is restored and no step runs, so the process can end.
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {
                std::process::exit(130)
            }
            Err(_) => None,
        })
    }

    /// Asks to type a word, for decisions that need more than a yes.
    pub fn ask_word(&self, question: impl Shown, word: &str) -> bool {
        self.ask(question).is_some_and(|answer| answer == word)
    }
}

/// A read of the terminal cannot be cancelled, so its thread is left behind.
fn unless_stopped(stop: &CancellationToken, read: fn() -> Option<String>) -> Option<String> {
    let reader = std::thread::spawn(read);
    while !stop.is_cancelled() {
        if reader.is_finished() {
            return reader.join().ok()?;
        }
        std::thread::sleep(std::time::Duration::from_millis(20));
    }
    None
}

/// Writes logs to stderr as untrusted text.
#[derive(Clone)]
pub struct LogWriter(Console);

impl LogWriter {
    pub fn new(console: Console) -> Self {
        Self(console)
    }
}

impl std::io::Write for LogWriter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        for line in crate::cli::untrusted::Untrusted::lines(text.trim_end(), 50) {
            self.0.say(line);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// A number with its noun: `1 step`, `2 steps`.
pub fn count(number: usize, one: &'static str, many: &'static str) -> Safe {
    crate::safe!("{} {}", number, if number == 1 { one } else { many })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupt_ends_a_prompt_that_nobody_answers() {
        let stop = CancellationToken::new();
        assert_eq!(unless_stopped(&stop, || Some("y".into())).unwrap(), "y");
        stop.cancel();
        let late = || {
            std::thread::sleep(std::time::Duration::from_secs(30));
            Some("y".into())
        };
        assert_eq!(unless_stopped(&stop, late), None);
    }
}
