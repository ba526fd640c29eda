//! The time limit of `arcus status --health`, for connections and probes.

use std::time::Duration;

use arcus_contract::types::Problem;
use arcus_node::{Answer, Batch, Link, Lost, NodeRequest, Quiet};
use tokio::time::{Instant, timeout};

/// The limit of a batch counts from the start of its shell. The shell gets this time to start.
const SHELL_START: Duration = Duration::from_secs(1);

/// When a command must have all its answers.
pub struct Deadline {
    limit: Duration,
    end: Instant,
}

impl Deadline {
    pub fn after(limit: Duration) -> Self {
        let end = Instant::now() + limit;
        Self { limit, end }
    }

    fn left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    /// Waits for a login for half of the time, so that a node that is off leaves time to probe the others again.
    pub async fn connect<T>(
        &self,
        node: &str,
        login: impl Future<Output = Result<T, Problem>>,
    ) -> Result<T, Problem> {
        let limit = self.limit / 2;
        let result = timeout(limit.min(self.left()), login).await;
        result.unwrap_or_else(|_| Err(late("node.unreachable", node, "SSH login", limit)))
    }

    /// Like [`Link::look`]. Keeps the answers that arrive in time.
    pub async fn look(
        &self,
        node: &str,
        link: &dyn Link,
        looks: Vec<NodeRequest>,
    ) -> Result<Vec<Answer>, Lost> {
        let batch = Batch {
            looks,
            look_within: self.left(),
            ..Batch::default()
        };
        let limit = batch.look_within + SHELL_START;
        if !batch.look_within.is_zero()
            && let Ok(report) = timeout(limit, link.run(&batch, &mut Quiet)).await
        {
            return Ok(report?.answers);
        }
        let problem = late("node.timeout", node, "answer", self.limit);
        Ok(vec![Err(problem); batch.looks.len()])
    }
}

fn late(code: &str, node: &str, what: &str, limit: Duration) -> Problem {
    let message = format!("{node}: no {what} within {} s", limit.as_secs_f32());
    let help = "check that the machine is on; if it or its network is only slow, raise --timeout";
    Problem::new(code, message).on(node).help(help).retryable()
}
