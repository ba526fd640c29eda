//! Logs in to a server of a test.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use arcus_node::{Batch, ConnectError, Endpoint, Link, Prompt, Quiet, Ssh, Transport, Wanted};
use secrecy::SecretString;

use crate::common::{command, done, task};

/// Gives the same answer to every question, and remembers the questions.
#[derive(Default)]
pub struct FixedAnswer {
    answer: Option<&'static str>,
    pub asked: Mutex<Vec<Wanted>>,
}

#[async_trait::async_trait]
impl Prompt for FixedAnswer {
    async fn secret(&self, wanted: &Wanted) -> Option<SecretString> {
        self.asked.lock().unwrap().push(wanted.clone());
        self.answer.map(SecretString::from)
    }
}

pub fn fixed_answer(answer: Option<&'static str>) -> Arc<FixedAnswer> {
    Arc::new(FixedAnswer {
        answer,
        ..FixedAnswer::default()
    })
}

pub async fn connect(ssh: &Ssh, endpoint: &Endpoint) -> Result<Arc<dyn Link>, ConnectError> {
    tokio::time::timeout(Duration::from_secs(60), ssh.connect(endpoint))
        .await
        .expect("in time")
}

pub async fn refused(ssh: &Ssh, endpoint: &Endpoint) -> ConnectError {
    match connect(ssh, endpoint).await {
        Ok(_) => panic!("connected"),
        Err(error) => error,
    }
}

pub async fn whoami(link: &dyn Link) -> String {
    let report = link
        .run(
            &Batch {
                tasks: vec![task("t", command(&["id", "-un"]))],
                ..Batch::default()
            },
            &mut Quiet,
        )
        .await
        .unwrap();
    String::from_utf8(done(&report.outcomes[0]))
        .unwrap()
        .trim()
        .to_owned()
}
