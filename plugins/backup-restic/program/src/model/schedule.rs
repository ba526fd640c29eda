//! When the next backup is due.

/// Timers do not fire at the same second each time.
const TIMER_SLACK: i64 = 300;

#[derive(Clone, Copy)]
pub struct Schedule {
    pub interval: i64,
    /// Seconds after midnight in UTC. Without it, the interval counts from the last backup.
    pub start: Option<i64>,
}

impl Schedule {
    pub fn is_due(self, last: i64, now: i64) -> bool {
        match self.start {
            Some(start) => last < now - (now - start).rem_euclid(self.interval),
            None => now - last >= self.interval - TIMER_SLACK,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hours at which a timer saves, after a backup at hour 10. It does not fire in the hours of `off`.
    fn hours(every: i64, start: Option<i64>, off: std::ops::Range<i64>) -> Vec<i64> {
        let schedule = Schedule {
            interval: every * 3600,
            start: start.map(|it| it * 3600),
        };
        let time = |hour: i64| (20_000 * 24 + hour) * 3600 + 180;
        let mut saved = vec![10];
        for hour in (11..72).filter(|it| !off.contains(it)) {
            let is_due = schedule.is_due(time(*saved.last().unwrap()), time(hour));
            saved.extend(is_due.then_some(hour));
        }
        saved.split_off(1)
    }

    #[test]
    fn backups_keep_their_hour_also_after_a_late_one() {
        assert_eq!(hours(24, Some(18), 0..0), [18, 42, 66]);
        assert_eq!(hours(24, Some(18), 15..30), [30, 42, 66]);
        assert_eq!(hours(12, Some(18), 0..0), [18, 30, 42, 54, 66]);
        assert_eq!(hours(48, Some(0), 0..0), [48]);
        assert_eq!(hours(24, None, 30..40), [40, 64]);
    }
}
