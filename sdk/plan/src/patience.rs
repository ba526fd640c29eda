//! How long a run waits for a goal. The time starts again whenever the goal reports progress.

use std::collections::BTreeSet;
use std::time::Duration;

use arcus_contract::actions::Goal;

/// The time limit of one wait. All times count from its start.
#[derive(Debug, Default)]
pub struct Patience {
    within: Duration,
    last_progress: Duration,
    last_amount: u64,
    /// A fall to one of these amounts is no progress, so an amount that only goes up and down ends the wait.
    fallen_to: BTreeSet<u64>,
}

impl Patience {
    /// Begins to wait for this goal.
    pub fn new(goal: &Goal) -> Self {
        Self {
            within: Duration::from_secs(goal.within_s.into()),
            ..Self::default()
        }
    }

    /// Notes the amount of work that remains.
    pub fn note(&mut self, amount: u64, now: Duration) {
        if amount < self.last_amount && self.fallen_to.insert(amount) {
            self.last_progress = now;
        }
        self.last_amount = amount;
    }

    /// Zero: the wait has failed.
    pub fn left(&self, now: Duration) -> Duration {
        (self.last_progress + self.within).saturating_sub(now)
    }

    /// The limit, for messages.
    pub fn describe(&self) -> String {
        match self.last_amount {
            0 => format!("{} s", self.within.as_secs()),
            _ => format!("{} s without progress", self.within.as_secs()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second in which a wait of 10 s fails, with one amount in each second.
    fn fails_at(amounts: impl Iterator<Item = u64>) -> Option<usize> {
        let mut patience = Patience {
            within: Duration::from_secs(10),
            ..Patience::default()
        };
        (0..1000).zip(amounts).position(|(second, amount)| {
            let now = Duration::from_secs(second);
            patience.note(amount, now);
            patience.left(now).is_zero()
        })
    }

    #[test]
    fn a_wait_lasts_as_long_as_it_makes_progress() {
        assert_eq!(fails_at([1, 400].into_iter().chain((1..500).rev())), None);
        assert_eq!(fails_at((50..=80).rev().chain([50; 99])), Some(40));
        assert_eq!(fails_at(1..), Some(10));
        assert_eq!(fails_at([3, 1].into_iter().cycle()), Some(11));
    }
}
