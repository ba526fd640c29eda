//! Exit codes, and their order if a run has several causes. Documented in `docs/reference/exit-codes.md`.

use std::collections::BTreeSet;

use arcus_engine::Kind;

pub fn code(kind: Kind) -> u8 {
    match kind {
        Kind::Step => 1,
        Kind::Pending => 2,
        Kind::Input => 3,
        Kind::Unreachable => 4,
        Kind::Locked => 5,
        Kind::Verification => 6,
        Kind::Denied => 7,
        Kind::Interrupted => 130,
    }
}

/// The name of a kind of error in JSON.
pub fn word(kind: Kind) -> &'static str {
    match kind {
        Kind::Step => "step",
        Kind::Pending => "pending",
        Kind::Input => "input",
        Kind::Unreachable => "unreachable",
        Kind::Locked => "locked",
        Kind::Verification => "verification",
        Kind::Denied => "denied",
        Kind::Interrupted => "interrupted",
    }
}

/// All reasons for the exit code of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Causes {
    all: BTreeSet<Kind>,
    changed: bool,
}

/// Order if no node was changed. A refusal comes first, because it causes the other errors.
const UNCHANGED: [Kind; 8] = [
    Kind::Interrupted,
    Kind::Denied,
    Kind::Input,
    Kind::Locked,
    Kind::Step,
    Kind::Unreachable,
    Kind::Verification,
    Kind::Pending,
];
/// Order if a node was changed. The operator must know about a failed step first.
const CHANGED: [Kind; 8] = [
    Kind::Interrupted,
    Kind::Step,
    Kind::Denied,
    Kind::Input,
    Kind::Locked,
    Kind::Unreachable,
    Kind::Verification,
    Kind::Pending,
];

impl Causes {
    pub fn add(&mut self, cause: Kind) {
        self.all.insert(cause);
    }

    pub fn changed(&mut self) {
        self.changed = true;
    }

    pub fn all(&self) -> impl Iterator<Item = Kind> + '_ {
        self.all.iter().copied()
    }

    /// The cause that decides the exit code.
    pub fn first(&self) -> Option<Kind> {
        let order = if self.changed { CHANGED } else { UNCHANGED };
        order.into_iter().find(|cause| self.all.contains(cause))
    }

    pub fn code(&self) -> u8 {
        self.first().map_or(0, code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exit_code(changed: bool, causes: &[Kind]) -> u8 {
        let all = causes.iter().copied().collect();
        Causes { all, changed }.code()
    }

    #[test]
    fn the_most_important_cause_decides() {
        use Kind::*;
        assert_eq!(exit_code(false, &[]), 0);
        assert_eq!(exit_code(true, &[]), 0);
        assert_eq!(exit_code(true, &[Interrupted, Step, Denied]), 130);
        assert_eq!(exit_code(false, &[Denied, Input, Locked, Unreachable]), 7);
        assert_eq!(exit_code(false, &[Input, Locked, Unreachable]), 3);
        assert_eq!(exit_code(false, &[Locked, Unreachable]), 5);
        assert_eq!(
            exit_code(true, &[Step, Locked, Unreachable, Verification]),
            1
        );
        assert_eq!(exit_code(true, &[Locked, Unreachable]), 5);
        assert_eq!(exit_code(true, &[Unreachable, Verification, Pending]), 4);
        assert_eq!(exit_code(true, &[Verification, Pending]), 6);
        assert_eq!(exit_code(false, &[Pending]), 2);
    }

    #[test]
    fn every_cause_is_ordered_and_documented() {
        let documented = include_str!("../../../docs/reference/exit-codes.md");
        for cause in UNCHANGED {
            assert!(CHANGED.contains(&cause));
            assert!(
                documented.contains(&format!("| {} | `{}` |", super::code(cause), word(cause))),
                "{cause:?}"
            );
        }
    }
}
