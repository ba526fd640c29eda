//! Keeps one shell of a node for the next batch. A new one costs a session, the login shell's start-up files, and sudo.

use std::sync::{Arc, Mutex};

use crate::shell::Shell;

#[derive(Default)]
pub struct IdleShell {
    shell: Mutex<Option<Shell>>,
    /// Each batch that waits for a new shell has a clone.
    waiting: Arc<()>,
}

impl IdleShell {
    pub fn take(&self) -> Option<Shell> {
        self.shell.lock().expect("no panic while held").take()
    }

    /// Waits for a new shell. Meanwhile no other is kept: the server may allow only one session.
    pub async fn instead<T>(&self, open: impl Future<Output = T>) -> T {
        let _waiting = self.waiting.clone();
        open.await
    }

    /// Keeps a shell that waits for a script, or ends it.
    pub async fn keep(&self, shell: Shell) {
        let surplus = match Arc::strong_count(&self.waiting) {
            1 => self
                .shell
                .lock()
                .expect("no panic while held")
                .replace(shell),
            _ => Some(shell),
        };
        if let Some(mut shell) = surplus
            && shell.feed.send(b"exit\n").await.is_ok()
        {
            shell.drain.through();
        }
    }
}
