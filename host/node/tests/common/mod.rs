//! A local node for tests. All its files are in a temporary folder.

pub mod namespace;
pub mod need;

use std::sync::Arc;
use std::time::Duration;

use arcus_contract::facts::{Fact, FileProbe, Probe};
use arcus_node::{
    Answer, Batch, Change, Endpoint, Expect, Hidden, Layout, Link, Local, NodeRequest,
    NodeResponse, Outcome, Quiet, Report, Source, Task, Transport,
};

/// Shells that the scripts must support.
pub const SHELLS: &[&[&str]] = &[&["dash"], &["bash", "--posix"], &["busybox", "sh"]];

pub struct Node {
    pub folder: tempfile::TempDir,
    pub link: Arc<dyn Link>,
}

/// A local node that uses this shell.
pub async fn node(shell: &[&str]) -> Node {
    let folder = tempfile::tempdir().unwrap();
    let link = link(Layout::below(folder.path().to_str().unwrap()), shell).await;
    Node { folder, link }
}

/// A connection to the local machine, with these paths and this shell.
pub async fn link(layout: Layout, shell: &[&str]) -> Arc<dyn Link> {
    need::shells();
    Local::new(layout)
        .with_shell(shell)
        .connect(&Endpoint::new("n1", "127.0.0.1"))
        .await
        .unwrap()
}

impl Node {
    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).to_str().unwrap().to_owned()
    }

    pub async fn run(&self, batch: &Batch) -> Report {
        tokio::time::timeout(Duration::from_secs(60), self.link.run(batch, &mut Quiet))
            .await
            .expect("no timeout")
            .unwrap()
    }

    pub async fn change(&self, change: Change) -> Outcome {
        let report = self
            .run(&Batch {
                tasks: vec![task("t", change)],
                ..Batch::default()
            })
            .await;
        report.outcomes.into_iter().next().unwrap()
    }

    pub async fn look(&self, look: NodeRequest) -> Answer {
        tokio::time::timeout(Duration::from_secs(60), self.link.look(vec![look]))
            .await
            .expect("no timeout")
            .unwrap()
            .remove(0)
    }
}

pub fn task(id: &str, change: Change) -> Task {
    Task {
        id: id.into(),
        change,
        timeout: Duration::from_secs(20),
    }
}

pub fn command(argv: &[&str]) -> Change {
    Change::Command {
        argv: argv.iter().map(|word| (*word).to_owned()).collect(),
        stdin: Hidden::new(vec![]),
        ignore_exit_status: false,
    }
}

pub fn write(path: &str, content: impl Into<Vec<u8>>, expect: Expect) -> Change {
    Change::WriteFile {
        path: path.into(),
        content: Source::Bytes(Hidden::new(content)),
        mode: 0o640,
        owner: "root".into(),
        group: "daemon".into(),
        keep_original: false,
        whole: false,
        expect,
        shared_parent: false,
    }
}

pub fn done(outcome: &Outcome) -> Vec<u8> {
    match outcome {
        Outcome::Done(ended) => ended.tail.clone(),
        other => panic!("{other:?}"),
    }
}

pub fn code(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Failed(failure) | Outcome::Refused(failure) => failure.code.clone(),
        other => format!("{other:?}"),
    }
}

pub fn fact(answer: &Answer) -> Fact {
    match answer {
        Ok(NodeResponse::Fact(fact)) => fact.clone(),
        other => panic!("{other:?}"),
    }
}

pub fn file(path: &str, content: u32) -> NodeRequest {
    NodeRequest::Probe(Probe::File(FileProbe {
        path: path.into(),
        content,
    }))
}
