//! When the lock of another restic counts. Before 0.15, restic goes on after it has lost its lock.

use anyhow::{Result, bail};

use super::node::{Lock, Node};

/// After this time, the lock of a prune no longer stops backups. restic has the same limit.
const DEAD_PRUNE: i64 = 30 * 60;
/// After this time, the lock of a backup or restore no longer delays the expiry.
pub const DEAD_READER: i64 = 6 * 3600;
const PAUSE: u64 = 10;

fn is_dead(lock: &Lock, now: i64) -> bool {
    let age = now - lock.time;
    lock.is_orphan || age.abs() > DEAD_READER || (lock.is_exclusive && age > DEAD_PRUNE)
}

fn remove(node: &dyn Node, dead: &[Lock]) -> Result<()> {
    let repository = node.repository();
    repository.unlock(false)?;
    // restic keeps a lock from the future, and one whose process id is in use again.
    let left = repository.locks()?;
    if !left.is_empty() && left.iter().all(|it| dead.contains(it)) {
        repository.unlock(true)?;
    }
    Ok(())
}

/// Waits for the end of a prune, or removes its lock. Returns whether there was one.
pub fn wait_for_prune(node: &dyn Node) -> Result<bool> {
    let mut waited = 0;
    loop {
        let locks = node.repository().locks()?;
        let mut prunes = locks.iter().filter(|it| it.is_exclusive).peekable();
        if prunes.peek().is_none() {
            return Ok(waited > 0);
        }
        let Some(Lock { host, .. }) = prunes.find(|it| !is_dead(it, node.now())) else {
            return remove(node, &locks).map(|()| true);
        };
        if waited > DEAD_PRUNE + 300 {
            bail!(
                "{host} still has locked the repository; if no restic runs there, run `arcus-backup restic unlock --remove-all`"
            );
        } else if waited == 0 {
            node.say(&format!(
                "{host} has locked the repository; waiting for at most 35 minutes"
            ));
        }
        node.sleep(PAUSE);
        waited += PAUSE.cast_signed();
    }
}

/// Whether no other restic works on the repository. restic can only remove all its stale locks at once.
pub fn is_idle(node: &dyn Node) -> Result<bool> {
    let locks = node.repository().locks()?;
    if locks.iter().any(|it| !is_dead(it, node.now())) {
        return Ok(false);
    }
    if !locks.is_empty() {
        remove(node, &locks)?;
    }
    Ok(true)
}

/// How a restore reads. Only a lock keeps other nodes from deleting its data.
#[derive(Clone, Copy, PartialEq)]
pub enum Access {
    Locked,
    /// The repository is full or read-only, or has the lock of a prune.
    Unlocked,
}

pub fn access(node: &dyn Node) -> Access {
    let can_lock = || node.repository().can_lock();
    match can_lock() || (is_idle(node).unwrap_or(false) && can_lock()) {
        true => Access::Locked,
        false => Access::Unlocked,
    }
}

/// Runs a download. If a prune has moved its data, it runs again after that prune.
pub fn download<T>(
    node: &dyn Node,
    first: Access,
    mut work: impl FnMut(Access) -> Result<T>,
) -> Result<T> {
    work(first).or_else(|error| {
        let had_prune = wait_for_prune(node).unwrap_or(false);
        match access(node) {
            second if had_prune || second != first => work(second),
            _ => Err(error),
        }
    })
}
