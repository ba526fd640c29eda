//! Collects the checks of `verify` and `inspect`. A check without an answer is `unknown`, never passed.

use crate::ask::answers::Observed;
use arcus_contract::checks::{Asset, AssetKind, Check, Outcome, Verified, Witness};
use arcus_contract::facts::ServiceFact;
use arcus_contract::types::{Node, Problem};

/// The outcome of one check, with a detail for the operator.
#[derive(Debug, Clone, PartialEq)]
pub struct Finding {
    outcome: Outcome,
    detail: String,
    remedy: Option<String>,
}

impl Finding {
    /// For a check that sees a change in progress: a failure is only pending for `seconds`, if there are any. See
    /// [`startup_time_left`].
    #[must_use]
    pub fn pending_for(self, seconds: Option<u32>) -> Self {
        match (&self.outcome, seconds) {
            (Outcome::Failed, Some(seconds)) => Self {
                outcome: Outcome::Pending(seconds),
                ..self
            },
            _ => self,
        }
    }

    /// The next step for this cause, instead of the `remedy` of the manifest. Its commands have real names and paths.
    #[must_use]
    pub fn help(mut self, remedy: impl Into<String>) -> Self {
        self.remedy = Some(remedy.into());
        self
    }
}

/// Seconds that a running service still has to start, of `within_s`. `None`: the time is over, or it does not run.
pub fn startup_time_left(service: &Observed<Option<ServiceFact>>, within_s: u64) -> Option<u32> {
    let unit = service.known()?.as_ref()?;
    let left = within_s
        .checked_sub(unit.since_s)
        .filter(|left| unit.active && *left > 0)?;
    u32::try_from(left).ok()
}

fn finding(outcome: Outcome, detail: impl Into<String>) -> Finding {
    Finding {
        outcome,
        detail: detail.into(),
        remedy: None,
    }
}
/// The check passes. `detail` says what was observed.
pub fn passed(detail: impl Into<String>) -> Finding {
    finding(Outcome::Passed, detail)
}
/// The check fails.
pub fn failed(detail: impl Into<String>) -> Finding {
    finding(Outcome::Failed, detail)
}
/// The check passes, but the operator should read the detail.
pub fn warned(detail: impl Into<String>) -> Finding {
    finding(Outcome::Warned, detail)
}
/// The check does not pass yet. The host repeats it for up to `seconds`.
pub fn pending(seconds: u32, detail: impl Into<String>) -> Finding {
    finding(Outcome::Pending(seconds), detail)
}
/// The check could not be evaluated.
pub fn unknown(why: impl Into<String>) -> Finding {
    finding(Outcome::Unknown, why)
}

/// The checks of a `verify` or `inspect`. The section `[checks]` of the manifest must have a title for each id.
#[derive(Default)]
pub struct Checks {
    checks: Vec<Check>,
    witnesses: Vec<Witness>,
    assets: Vec<Asset>,
}

/// A check without an outcome yet.
#[must_use = "a check needs an outcome: call `.passed(...)`, `.evaluate(...)` or another"]
pub struct Checking<'a> {
    checks: &'a mut Checks,
    id: String,
    node: Option<String>,
}

impl Checks {
    /// Adds a check on a node. `id` is stable and the same on every node, such as `mounted`.
    pub fn on(&mut self, node: &Node, id: impl Into<String>) -> Checking<'_> {
        Checking {
            checks: self,
            id: id.into(),
            node: Some(node.name.clone()),
        }
    }

    /// Adds a check of the whole cluster, such as `one-holder`.
    pub fn of_cluster(&mut self, id: impl Into<String>) -> Checking<'_> {
        Checking {
            checks: self,
            id: id.into(),
            node: None,
        }
    }

    /// Proves that a directory is shared: the host writes a file on the first node, reads it on the others, and removes
    /// it. Does nothing with fewer than two nodes.
    pub fn witness<'n>(
        &mut self,
        id: impl Into<String>,
        nodes: impl IntoIterator<Item = &'n Node>,
        directory: impl Into<String>,
    ) {
        let mut names = nodes.into_iter().map(|node| node.name.clone());
        let (Some(writer), readers) = (names.next(), names.collect::<Vec<_>>()) else {
            return;
        };
        if !readers.is_empty() {
            self.witnesses.push(Witness {
                id: id.into(),
                writer,
                readers,
                directory: directory.into(),
            });
        }
    }

    /// Adds something that was found on a node, for `arcus report`: software, data, a certificate, ...
    pub fn asset(&mut self, node: &Node, name: impl Into<String>, kind: AssetKind) {
        self.assets.push(Asset {
            name: name.into(),
            node: Some(node.name.clone()),
            kind,
        });
    }

    /// Adds a package to the report, if it is installed.
    pub fn package(&mut self, node: &Node, name: &str, version: &Observed<Option<String>>) {
        if let Observed::Known(Some(version)) = version {
            self.asset(node, name, AssetKind::Software(version.clone()));
        }
    }

    pub(crate) fn finish(self) -> Verified {
        Verified {
            checks: self.checks,
            witnesses: self.witnesses,
            assets: self.assets,
        }
    }
}

impl Checking<'_> {
    /// Sets the outcome.
    pub fn is(self, finding: Finding) {
        let Checking { checks, id, node } = self;
        checks.checks.push(Check {
            id,
            node,
            outcome: finding.outcome,
            detail: finding.detail,
            remedy: finding.remedy,
        });
    }
    /// Sets the outcome from a fact. Without a fact the outcome is unknown.
    pub fn evaluate<T>(self, observed: &Observed<T>, find: impl FnOnce(&T) -> Finding) {
        match observed {
            Observed::Known(value) => self.is(find(value)),
            Observed::Unknown(problem) => self.unanswered(problem),
        }
    }
    /// See [`passed`](crate::passed).
    pub fn passed(self, detail: impl Into<String>) {
        self.is(passed(detail));
    }
    /// See [`failed`](crate::failed).
    pub fn failed(self, detail: impl Into<String>) {
        self.is(failed(detail));
    }
    /// See [`warned`](crate::warned).
    pub fn warned(self, detail: impl Into<String>) {
        self.is(warned(detail));
    }
    /// See [`pending`](crate::pending).
    pub fn pending(self, seconds: u32, detail: impl Into<String>) {
        self.is(pending(seconds, detail));
    }
    /// See [`unknown`](crate::unknown).
    pub fn unknown(self, why: impl Into<String>) {
        self.is(unknown(why));
    }
    /// The outcome is unknown because of this problem.
    pub fn unanswered(self, problem: &Problem) {
        let why = match &problem.node {
            // Do not repeat the node if the message already begins with it.
            Some(node) if !problem.message.starts_with(&format!("{node}: ")) => {
                format!("{node}: {} ({})", problem.message, problem.code)
            }
            _ => format!("{} ({})", problem.message, problem.code),
        };
        self.is(unknown(why));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_pending_only_while_its_service_starts() {
        let after = |active: bool, since_s: u64, finding: Finding| {
            let service = ServiceFact {
                active,
                since_s,
                ..ServiceFact::default()
            };
            finding.pending_for(startup_time_left(&Observed::Known(Some(service)), 60))
        };
        assert_eq!(after(true, 20, failed("no")), pending(40, "no"));
        assert_eq!(after(true, 60, failed("no")), failed("no"));
        assert_eq!(after(false, 0, failed("no")), failed("no"));
        assert_eq!(after(true, 20, unknown("no")), unknown("no"));
    }
}
