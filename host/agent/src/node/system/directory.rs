//! How one mounted directory of the storage has answered lately, and what follows from that.

use std::path::Path;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

/// The directory may hang for this long and still count as working. It does while the storage loses another node.
const PATIENCE: Duration = Duration::from_secs(25);
/// A client without its servers fails at once. If no further failure follows in this time, the storage is only slow.
const REFUSAL_COUNTS: Duration = Duration::from_secs(5);

/// Whether a directory that the settings name belongs on this node now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// `arcus apply` has written the settings, but has not yet mounted it.
    Awaited,
    Installed,
    /// It belongs to the storage that a migration has left. The next `arcus apply` corrects the settings.
    Migrated,
}

/// The shared directory, or the place for disks.
pub struct Directory {
    pub path: &'static Path,
    signs: Mutex<Signs>,
}

#[derive(Default)]
struct Signs {
    /// `None`: not since it was mounted.
    answered: Option<Instant>,
    /// When its client last said that it is not connected.
    refused: Option<Instant>,
    /// When it was last not [`Presence::Installed`].
    absent: Option<Instant>,
    cannot_mount: bool,
}

fn is_within(time: Option<Instant>, limit: Duration) -> bool {
    time.is_some_and(|it| it.elapsed() <= limit)
}

impl Directory {
    pub fn new(path: &'static Path) -> Self {
        Self {
            path,
            signs: Mutex::default(),
        }
    }

    pub fn works(&self) -> bool {
        self.is_excused() || is_within(self.signs().answered, PATIENCE)
    }

    /// Whether it has not answered in the last seconds.
    pub fn is_quiet(&self) -> bool {
        !self.is_excused() && !is_within(self.signs().answered, Duration::from_secs(3))
    }

    pub fn has_answered(&self) -> bool {
        self.signs().answered.is_some()
    }

    /// It is not installed, or `arcus apply` may just be mounting it.
    pub fn is_excused(&self) -> bool {
        is_within(self.signs().absent, PATIENCE)
    }

    pub fn is_disconnected(&self) -> bool {
        let signs = self.signs();
        signs.cannot_mount || is_within(signs.refused, REFUSAL_COUNTS)
    }

    pub fn note_answer(&self) {
        *self.signs() = Signs {
            answered: Some(Instant::now()),
            ..Signs::default()
        };
    }

    pub fn note_absent(&self) {
        *self.signs() = Signs {
            absent: Some(Instant::now()),
            ..Signs::default()
        };
    }

    pub fn note_refusal(&self) {
        self.signs().refused = Some(Instant::now());
    }

    pub fn note_unmounted(&self) {
        self.signs().answered = None;
    }

    pub fn note_mount(&self, has_succeeded: bool) {
        self.signs().cannot_mount = !has_succeeded;
    }

    fn signs(&self) -> MutexGuard<'_, Signs> {
        self.signs.lock().expect("a panic ends the program")
    }
}
