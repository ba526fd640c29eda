//! Writes to all applications during an operation, and notes what they acknowledge. It judges nothing.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant, SystemTime};
use std::{fs, thread};

use anyhow::{Context, Result};

use super::cluster::{Cluster, SOON};
use super::workload::Store;

const INTERVAL: Duration = Duration::from_millis(700);

/// Milliseconds since 1970. The time of a write is also its number.
pub fn now() -> u64 {
    SystemTime::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_millis() as u64
}

/// For each store, the numbers with the time of their acknowledgement.
type Writes = [Vec<(u64, u64)>; Store::ALL.len()];

/// All acknowledged writes, also those of earlier runs on this lab.
pub struct Ledger {
    file: PathBuf,
    writes: Mutex<Writes>,
}

impl Ledger {
    pub fn open(file: PathBuf) -> Result<Self> {
        let writes = match file.exists() {
            true => serde_json::from_slice(&fs::read(&file)?)?,
            false => Mutex::default(),
        };
        Ok(Self { file, writes })
    }

    fn writes(&self) -> MutexGuard<'_, Writes> {
        self.writes.lock().expect("no panic while held")
    }

    pub fn is_empty(&self) -> bool {
        self.writes().iter().all(Vec::is_empty)
    }

    pub fn numbers(&self, store: Store) -> Vec<u64> {
        self.writes()[store as usize]
            .iter()
            .map(|(number, _)| *number)
            .collect()
    }

    /// Forgets the writes since a backup began. Call it while the store is down: later writes count again.
    pub fn roll_back(&self, store: Store, saved: u64) {
        self.writes()[store as usize].retain(|(_, acknowledged)| *acknowledged < saved);
    }
}

/// Writes before, during and after the operation. Returns the longest pause of each store.
pub fn during(
    cluster: &Cluster<'_>,
    operation: impl FnOnce() -> Result<()>,
) -> Result<Vec<(Store, Duration)>> {
    // Before the operation begins: it may be rewriting the cluster file.
    let (vip, deadline) = (cluster.vip()?, OnceLock::new());
    let result = thread::scope(|scope| {
        let deadline = &deadline;
        let writers = Store::ALL
            .map(|store| scope.spawn(move || Ok((store, write(cluster, store, vip, deadline)?))));
        let result = operation();
        deadline
            .get_or_init(|| Instant::now() + if result.is_ok() { SOON } else { Duration::ZERO });
        result.and(Result::from_iter(
            writers.map(|it| it.join().expect("writing does not panic")),
        ))
    });
    fs::write(
        &cluster.ledger.file,
        serde_json::to_vec(&*cluster.ledger.writes())?,
    )?;
    result
}

/// Ends with the first acknowledged write after the operation has set the `deadline`.
fn write(
    cluster: &Cluster<'_>,
    store: Store,
    first: Ipv4Addr,
    deadline: &OnceLock<Instant>,
) -> Result<Duration> {
    let (mut vip, mut last, mut longest) = (first, Instant::now(), Duration::ZERO);
    loop {
        let (number, deadline) = (now(), deadline.get());
        match store.write(cluster.world, vip, number) {
            Ok(()) => {
                cluster.ledger.writes()[store as usize].push((number, now()));
                (longest, last) = (longest.max(last.elapsed()), Instant::now());
                if deadline.is_some() {
                    return Ok(longest);
                }
            }
            Err(error) if deadline.is_some_and(|it| *it < Instant::now()) => {
                return Err(error).context(format!("{store:?} does not work after the operation"));
            }
            // While the VIP changes, clients try both addresses.
            Err(_) if vip == first => vip = cluster.vip().unwrap_or(first),
            Err(_) => vip = first,
        }
        thread::sleep(INTERVAL);
    }
}
