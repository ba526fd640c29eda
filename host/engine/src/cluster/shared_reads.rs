//! Lets steps that wait for the same probes share a round trip. Otherwise a hundred new workers would each list all
//! nodes on one control plane, at the same time.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use arcus_contract::facts::Answer;
use arcus_plugin::Wanted;

/// The last answers, and the [`SharedReads::clock`] at which their reading began.
type Last = tokio::sync::Mutex<(u64, Vec<Answer>)>;

#[derive(Default)]
pub struct SharedReads {
    clock: AtomicU64,
    running: Mutex<HashMap<Vec<Wanted>, Weak<Last>>>,
}

impl SharedReads {
    /// Returns the answers of a reading that began after this call, so they show all earlier changes.
    pub async fn read(
        &self,
        wanted: &[Wanted],
        read: impl Future<Output = Vec<Answer>>,
    ) -> Vec<Answer> {
        let now = || self.clock.fetch_add(1, Ordering::SeqCst);
        let (asked, last) = (now(), self.last(wanted));
        let mut last = last.lock().await;
        if last.0 <= asked {
            *last = (now(), read.await);
        }
        last.1.clone()
    }

    fn last(&self, wanted: &[Wanted]) -> Arc<Last> {
        let mut running = self.running.lock().expect("no panic while held");
        running.retain(|_, it| it.strong_count() > 0);
        let entry = running.entry(wanted.to_vec()).or_default();
        let last = entry.upgrade().unwrap_or_default();
        *entry = Arc::downgrade(&last);
        last
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use arcus_contract::facts::Fact;
    use futures::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn callers_share_the_next_reading_but_not_one_that_has_begun() {
        let (shared, readings) = (SharedReads::default(), AtomicU64::new(0));
        let answer =
            |number: u64| -> Vec<Answer> { vec![Ok(Fact::Objects(vec![number.to_string()]))] };
        let read = || async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            answer(readings.fetch_add(1, Ordering::Relaxed))
        };
        let all = join_all((0..4).map(|_| shared.read(&[], read()))).await;
        assert_eq!(all, [0, 1, 1, 1].map(answer));
    }
}
