//! Tests with malicious nodes: an invalid answer ends the batch with an error, within limits of time and memory.
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::shell::{Broken, Drain, Feed, Piece, Shell, ShellLink, Shells};
use crate::{
    Batch, Change, Event, Hidden, Layout, Link, Lost, NodeRequest, Outcome, Quiet, Report, Source,
    Task,
};

/// The next output of a node that knows the nonce of its script. `None`: no more output, but no end either.
type Output = dyn FnMut(&str) -> Option<Piece> + Send;

/// A node that prints arbitrary output.
struct Malicious(Arc<Mutex<Box<Output>>>);

struct ScriptReader(watch::Sender<Option<String>>);
struct OutputWriter(watch::Receiver<Option<String>>, Arc<Mutex<Box<Output>>>);

#[async_trait]
impl Shells for Malicious {
    async fn open(&self) -> Result<Shell, Broken> {
        let (nonce, received) = watch::channel(None);
        Ok(Shell {
            feed: Box::new(ScriptReader(nonce)),
            drain: Box::new(OutputWriter(received, self.0.clone())),
            early: vec![],
        })
    }
    fn is_lost(&self) -> bool {
        false
    }
    async fn close(&self) {}
}

#[async_trait]
impl Feed for ScriptReader {
    async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        // The node can read the whole script, with the nonce.
        let text = String::from_utf8_lossy(bytes);
        if let Some((_, rest)) = text.split_once("\nNONCE=") {
            let nonce = rest.split(' ').next().unwrap_or_default().to_owned();
            let _ = self.0.send(Some(nonce));
        }
        Ok(())
    }
}

#[async_trait]
impl Drain for OutputWriter {
    async fn next(&mut self) -> Option<Piece> {
        let nonce = self
            .0
            .wait_for(Option::is_some)
            .await
            .ok()?
            .clone()
            .unwrap_or_default();
        let piece = self.1.lock().unwrap()(&nonce);
        match piece {
            Some(piece) => Some(piece),
            None => std::future::pending().await,
        }
    }
}

/// First prints `first`, then repeats `then`. Replaces `N` by the nonce.
fn after(first: &str, then: &str) -> Box<Output> {
    let (first, then) = (first.to_owned(), then.to_owned());
    let mut begun = false;
    Box::new(move |nonce| {
        let text = if std::mem::replace(&mut begun, true) {
            &then
        } else {
            &first
        };
        (!text.is_empty()).then(|| Piece::Out(text.replace('N', nonce).into_bytes()))
    })
}

async fn run(output: Box<Output>, batch: &Batch) -> Result<Report, Lost> {
    let link = ShellLink::new(
        "n1",
        &Layout::new("test"),
        Box::new(Malicious(Arc::new(Mutex::new(output)))),
    );
    tokio::time::timeout(Duration::from_secs(120), link.run(batch, &mut Quiet))
        .await
        .expect("the batch ends")
}

async fn lost(output: Box<Output>, batch: &Batch) -> Lost {
    match run(output, batch).await {
        Err(lost) => lost,
        Ok(report) => panic!("expected an error: {report:?}"),
    }
}

fn probe_batch() -> Batch {
    Batch {
        looks: vec![NodeRequest::Content {
            path: "/etc/hosts".into(),
            limit: 100,
        }],
        ..Batch::default()
    }
}

fn task_batch() -> Batch {
    let change = Change::Command {
        argv: vec!["true".into()],
        stdin: Hidden::new(vec![]),
        ignore_exit_status: false,
    };
    Batch {
        tasks: vec![Task {
            id: "t".into(),
            change,
            timeout: Duration::from_secs(60),
        }],
        ..probe_batch()
    }
}

const HELLO: &str = "@N h 0 0 0\n\n";

#[tokio::test]
async fn endless_output_is_an_error() {
    let noise = || Box::new(|_: &str| Some(Piece::Out(vec![b'x'; 1 << 16]))) as Box<Output>;
    let error = lost(noise(), &probe_batch()).await;
    assert_eq!((error.code, error.untouched), ("node.nonsense", true));
    assert!(error.reason.contains("before the first frame"), "{error}");
    let messages = Box::new(|_: &str| Some(Piece::Err(vec![b'x'; 1 << 16]))) as Box<Output>;
    let error = lost(messages, &probe_batch()).await;
    assert!(
        error.code == "node.nonsense" && error.reason.contains("prints without end"),
        "{error}"
    );
}

#[tokio::test]
async fn endless_valid_frames_are_an_error() {
    let text = "x".repeat(1 << 20);
    for (batch, first, frame) in [
        (probe_batch(), HELLO, "@N a 1 0"),
        (task_batch(), "@N h 0 0 0\n\n@N b 0 0 0\n\n", "@N p 0 0"),
    ] {
        let then = format!("{frame} {}\n{text}\n", text.len());
        let error = lost(after(first, &then), &batch).await;
        assert!(
            error.code == "node.nonsense" && error.reason.contains("bytes in total"),
            "{frame:?}: {error}"
        );
    }
}

#[tokio::test]
async fn unexpected_frames_are_an_error() {
    let stream = |sha256: &str| {
        let open =
            Arc::new(|| Ok(Box::new(io::Cursor::new(vec![0_u8; 8])) as Box<dyn io::Read + Send>));
        let change = Change::WriteFile {
            path: "/x".into(),
            content: Source::Stream {
                size: 8,
                sha256: sha256.into(),
                open,
            },
            mode: 0o600,
            owner: "root".into(),
            group: "root".into(),
            keep_original: false,
            whole: false,
            expect: crate::Expect::Any,
            shared_parent: false,
        };
        Batch {
            tasks: vec![Task {
                id: "t".into(),
                change,
                timeout: Duration::from_secs(60),
            }],
            ..Batch::default()
        }
    };
    for (batch, output) in [
        // Another nonce, or an invalid frame.
        (
            probe_batch(),
            "@N h 0 0 0\n\n@00112233445566778899aabbccddeeff a 1 0 0\n\n",
        ),
        (probe_batch(), "@N h 0 0 0\n\n@N z 1 0 0\n\n"),
        (probe_batch(), "@N h 0 0 0\n\nall is well\n"),
        (probe_batch(), "@N h 0 0 0\n\n@N a 1 0 99999999999\n"),
        (probe_batch(), "@N h 0 0 0\n\n@N a 1 0 -1\n"),
        // An answer without a question, a second greeting that would extend the deadline, and task frames without a
        // task.
        (probe_batch(), "@N h 0 0 0\n\n@N a 4000000000 0 2\nhi\n"),
        (probe_batch(), "@N h 0 0 0\n\n@N h 0 0 0\n\n"),
        (probe_batch(), "@N h 0 0 0\n\n@N b 0 0 0\n\n"),
        (probe_batch(), "@N h 0 0 0\n\n@N w 0 0 0\n\n"),
        (
            probe_batch(),
            "@N h 0 0 0\n\n@N w 2147483647 0 0\n\n@N w 2147483647 0 0\n\n",
        ),
        (task_batch(), "@N h 0 0 0\n\n@N r 0 0 7\ndone -\n\n"),
        (task_batch(), "@N h 0 0 0\n\n@N b 1 0 0\n\n"),
        (
            task_batch(),
            "@N h 0 0 0\n\n@N b 0 0 0\n\n@N r 0 0 8\ngreat -\n\n",
        ),
        (task_batch(), "@N h 0 0 0\n\n@N b 0 0 0\n\n@N w 0 0 0\n\n"),
        (task_batch(), "@N h 0 0 0\n\n@N f 0 0 4\nsoon\n"),
        // The content of a task is sent only once.
        (
            stream(&"0".repeat(64)),
            "@N h 0 0 0\n\n@N b 0 0 0\n\n@N w 0 0 0\n\n@N w 0 0 0\n\n",
        ),
    ] {
        let error = lost(after(output, ""), &batch).await;
        assert_eq!(error.code, "node.nonsense", "{output:?}: {error}");
        assert!(
            error.reason.contains("invalid answer from the node") && !error.help().is_empty(),
            "{error}"
        );
    }
}

#[tokio::test]
async fn missing_answers_are_unknown() {
    // The last frame comes before any result.
    let last_frame = || after("@N h 0 0 0\n\n@N e 0 0 0\n\n", "");
    let report = run(last_frame(), &task_batch()).await.unwrap();
    assert_eq!(report.outcomes, [Outcome::NotReached]);
    assert_eq!(
        report.answers[0].as_ref().unwrap_err().code,
        "node.not-reached"
    );
    let report = run(last_frame(), &probe_batch()).await.unwrap();
    assert_eq!(
        report.answers[0].as_ref().unwrap_err().code,
        "node.timeout",
        "unknown, not absent"
    );
}

#[tokio::test]
async fn endless_answers_reach_the_timeout() {
    let begun = Instant::now();
    assert_eq!(
        lost(after("x", ""), &probe_batch()).await.code,
        "node.timeout"
    );
    // The node greets, but does not answer.
    let report = run(
        after(HELLO, ""),
        &Batch {
            look_within: Duration::from_secs(1),
            ..probe_batch()
        },
    )
    .await;
    assert_eq!(
        report.unwrap().answers[0].as_ref().unwrap_err().code,
        "node.timeout"
    );
    // A task that prints lines but never ends.
    let mut batch = task_batch();
    batch.tasks[0].timeout = Duration::from_secs(2);
    let output = after("@N h 0 0 0\n\n@N b 0 0 0\n\n", "@N p 0 0 5\nsoon!\n");
    let link = ShellLink::new(
        "n1",
        &Layout::new("test"),
        Box::new(Slow(Malicious(Arc::new(Mutex::new(output))))),
    );
    let mut lines = 0;
    let error = link
        .run(&batch, &mut |event| {
            lines += usize::from(matches!(event, Event::Line { .. }))
        })
        .await
        .unwrap_err();
    assert_eq!(
        (error.code, error.open),
        ("node.timeout", Some(0)),
        "{error}"
    );
    assert!(
        lines > 5 && begun.elapsed() < Duration::from_secs(60),
        "{lines} lines in {:?}",
        begun.elapsed()
    );
}

/// Prints ten times a second.
struct Slow(Malicious);
struct SlowWriter(Box<dyn Drain>);

#[async_trait]
impl Shells for Slow {
    async fn open(&self) -> Result<Shell, Broken> {
        let shell = self.0.open().await?;
        Ok(Shell {
            drain: Box::new(SlowWriter(shell.drain)),
            ..shell
        })
    }
    fn is_lost(&self) -> bool {
        false
    }
    async fn close(&self) {}
}

#[async_trait]
impl Drain for SlowWriter {
    async fn next(&mut self) -> Option<Piece> {
        tokio::time::sleep(Duration::from_millis(100)).await;
        self.0.next().await
    }
}
