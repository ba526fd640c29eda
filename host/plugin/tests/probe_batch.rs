//! Tests of [`ProbeBatch`]: few round trips, one answer per probe, and no waiting for calls that ended.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use crate::support::{os, problem};
use arcus_contract::facts::{Answer, Probe, Query, Request};
use arcus_plugin::{Asker as _, Fetch, ProbeBatch, Wanted};
use tokio::time::timeout;

/// Answers with the number of the fetch. Records the probes.
#[derive(Default)]
struct Nodes {
    fetched: Mutex<Vec<Vec<Wanted>>>,
    slow: Duration,
    short: bool,
    panics: bool,
}

#[async_trait::async_trait]
impl Fetch for Nodes {
    async fn fetch(&self, wanted: Vec<Wanted>) -> Vec<Answer> {
        let number = {
            let mut fetched = self.fetched.lock().unwrap();
            fetched.push(wanted.clone());
            fetched.len()
        };
        tokio::time::sleep(self.slow).await;
        assert!(!self.panics, "on purpose");
        let mut answers: Vec<Answer> = wanted
            .iter()
            .map(|w| Err(problem("seen", &format!("{} in {number}", w.request.node))))
            .collect();
        if self.short {
            answers.pop();
        }
        answers
    }
}

fn messages(answers: &[Answer]) -> Vec<&str> {
    answers
        .iter()
        .map(|answer| answer.as_ref().unwrap_err().message.as_str())
        .collect()
}

fn query(node: &str) -> Request {
    Request {
        node: node.into(),
        probe: Probe::Query(Query {
            id: "list".into(),
            args: vec![],
        }),
    }
}

async fn soon<T>(future: impl Future<Output = T>) -> T {
    timeout(Duration::from_secs(10), future)
        .await
        .expect("it ends within 10 s")
}

#[tokio::test]
async fn concurrent_probes_are_sent_in_one_round_trip() {
    let nodes = Arc::new(Nodes::default());
    let batch = ProbeBatch::new(nodes.clone());
    let (a, b, running) = (batch.handle(), batch.handle(), batch.handle());
    let (one, two, ()) = soon(async {
        tokio::join!(
            a.ask("storage-a", vec![os("n1"), os("n2"), os("n1")]),
            b.ask("network-b", vec![os("n2"), os("n3")]),
            async {
                tokio::time::sleep(Duration::from_millis(50)).await;
                assert_eq!(
                    batch.fetches(),
                    0,
                    "one call is still running and may send probes"
                );
                drop(running);
            }
        )
    })
    .await;
    assert_eq!(messages(&one), ["n1 in 1", "n2 in 1", "n1 in 1"]);
    assert_eq!(messages(&two), ["n2 in 1", "n3 in 1"]);
    assert_eq!(nodes.fetched.lock().unwrap()[0].len(), 3);
    // One call continues while the other has ended. Known answers cost nothing and do not change.
    drop(b);
    assert_eq!(
        messages(&soon(a.ask("storage-a", vec![os("n3")])).await),
        ["n3 in 1"]
    );
    assert_eq!(batch.fetches(), 1);
    assert_eq!(
        messages(&soon(a.ask("storage-a", vec![os("n4"), os("n1")])).await),
        ["n4 in 2", "n1 in 1"]
    );
    assert_eq!(nodes.fetched.lock().unwrap()[1].len(), 1);
}

#[tokio::test]
async fn queries_of_different_plugins_are_different_probes() {
    let nodes = Arc::new(Nodes::default());
    let batch = ProbeBatch::new(nodes.clone());
    let (a, b) = (batch.handle(), batch.handle());
    soon(async {
        tokio::join!(
            a.ask("storage-a", vec![query("n1")]),
            b.ask("network-b", vec![query("n1")])
        )
    })
    .await;
    let fetched = nodes.fetched.lock().unwrap();
    assert_eq!(fetched.len(), 1);
    let asked: Vec<_> = fetched[0]
        .iter()
        .map(|wanted| wanted.plugin.as_deref())
        .collect();
    assert_eq!(asked, [Some("storage-a"), Some("network-b")]);
}

#[tokio::test]
async fn cancelled_call_does_not_cancel_the_fetch_of_others() {
    let nodes = Arc::new(Nodes {
        slow: Duration::from_millis(100),
        ..Nodes::default()
    });
    let batch = ProbeBatch::new(nodes.clone());
    let (a, b) = (batch.handle(), batch.handle());
    let waits = tokio::spawn(async move { b.ask("b", vec![os("n2")]).await });
    let ended = tokio::spawn(async move { a.ask("a", vec![os("n1")]).await });
    while batch.fetches() == 0 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    // The fetch has started. Cancelling the call that triggered it must not cancel the fetch.
    ended.abort();
    assert_eq!(messages(&soon(waits).await.unwrap()), ["n2 in 1"]);
    assert!(soon(ended).await.unwrap_err().is_cancelled());
}

#[tokio::test]
async fn probes_of_a_call_cancelled_before_the_fetch_are_not_sent() {
    let nodes = Arc::new(Nodes::default());
    let batch = ProbeBatch::new(nodes.clone());
    let (a, b, c) = (batch.handle(), batch.handle(), batch.handle());
    let gone = tokio::spawn(async move { a.ask("a", vec![os("n1")]).await });
    let waits = tokio::spawn(async move { b.ask("b", vec![os("n2")]).await });
    tokio::time::sleep(Duration::from_millis(50)).await;
    gone.abort();
    let _ = soon(gone).await;
    drop(c);
    assert_eq!(messages(&soon(waits).await.unwrap()), ["n2 in 1"]);
    assert_eq!(
        nodes.fetched.lock().unwrap()[0].len(),
        1,
        "n1 is not probed any more"
    );
}

#[tokio::test]
async fn unused_handle_only_delays_the_others() {
    let batch = ProbeBatch::with_patience(Arc::new(Nodes::default()), Duration::from_millis(50));
    let (used, unused) = (batch.handle(), batch.handle());
    assert_eq!(
        messages(&soon(used.ask("a", vec![os("n1")])).await),
        ["n1 in 1"]
    );
    // The second handle is used after all. It does not wait, because no other call is running.
    drop(used);
    assert_eq!(
        messages(&soon(unused.ask("b", vec![os("n1"), os("n2")])).await),
        ["n1 in 1", "n2 in 2"]
    );
}

#[tokio::test]
async fn missing_answers_are_reported_as_lost() {
    let batch = ProbeBatch::new(Arc::new(Nodes {
        short: true,
        ..Nodes::default()
    }));
    let handle = batch.handle();
    let answers = soon(handle.ask("a", vec![os("n1"), os("n2")])).await;
    assert_eq!(messages(&answers)[0], "n1 in 1");
    assert_eq!(answers[1].as_ref().unwrap_err().code, "ask.lost");
    let batch = ProbeBatch::new(Arc::new(Nodes {
        panics: true,
        ..Nodes::default()
    }));
    let handle = batch.handle();
    assert_eq!(
        soon(handle.ask("a", vec![os("n1")])).await[0]
            .as_ref()
            .unwrap_err()
            .code,
        "ask.lost"
    );
    let looked = soon(batch.look(vec![Wanted::new("a", os("n3"))])).await;
    assert_eq!(looked[0].as_ref().unwrap_err().code, "ask.lost");
}

#[tokio::test]
async fn probes_of_the_host_share_the_answers_of_the_batch() {
    let batch = ProbeBatch::new(Arc::new(Nodes::default()));
    soon(batch.fetch(&[Wanted::new("a", os("n0"))])).await;
    let handle = batch.handle();
    assert_eq!(
        messages(&soon(handle.ask("a", vec![os("n0"), os("n1")])).await),
        ["n0 in 1", "n1 in 2"]
    );
    let wanted = ["n0", "n1", "n2"]
        .map(|node| Wanted::new("b", os(node)))
        .to_vec();
    assert_eq!(
        messages(&soon(batch.look(wanted.clone())).await),
        ["n0 in 1", "n1 in 2", "n2 in 3"]
    );
    assert_eq!(
        messages(&soon(batch.look(wanted)).await),
        ["n0 in 1", "n1 in 2", "n2 in 3"]
    );
    let mut answers = 0;
    batch.each(|_, _| answers += 1);
    assert_eq!((batch.fetches(), answers), (3, 3));
}

/// Many calls with different numbers of probes, some of them cancelled at any time: all of them end.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_ends() {
    for seed in 0..40_u64 {
        let batch = ProbeBatch::new(Arc::new(Nodes {
            slow: Duration::from_millis(seed % 3),
            ..Nodes::default()
        }));
        let handles: Vec<_> = (0..8).map(|_| batch.handle()).collect();
        let guests: Vec<_> = handles
            .into_iter()
            .enumerate()
            .map(|(number, handle)| {
                tokio::spawn(async move {
                    for stage in 0..(number as u64 + seed) % 5 {
                        let node = format!("n{}-{stage}", number % 3);
                        assert_eq!(handle.ask("a", vec![os(&node)]).await.len(), 1);
                        tokio::time::sleep(Duration::from_micros(200 * ((seed + stage) % 4))).await;
                    }
                })
            })
            .collect();
        for (number, guest) in guests.iter().enumerate() {
            if (number as u64 + seed).is_multiple_of(4) {
                tokio::time::sleep(Duration::from_micros(300 * (seed % 5))).await;
                guest.abort();
            }
        }
        for guest in guests {
            match soon(guest).await {
                Ok(()) => {}
                Err(error) => assert!(error.is_cancelled(), "{error}"),
            }
        }
    }
}
