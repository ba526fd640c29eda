//! The revisions of a release: who has made them, and how Helm can continue.

use super::state::State;
use crate::config::Entry;
use arcus_kubernetes::helm::Revision;
use arcus_sdk::prelude::*;

/// Label with the digest of an add-on's files, and the revision that Arcus has made of them. Later revisions inherit it.
pub const MARK: &str = "arcus";
/// Label with the last revision that was an installation.
const INSTALLATION: &str = "arcus-install";

/// A command of Helm. Each runs hooks of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    Install,
    Upgrade,
}

impl Mode {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Install => "install",
            Self::Upgrade => "upgrade",
        }
    }
}

pub struct History<'a> {
    /// The oldest first.
    all: Vec<&'a Revision>,
    pub last: &'a Revision,
}

impl<'a> History<'a> {
    /// `None`: the add-on has no release.
    pub fn of(entry: &Entry, revisions: &'a [Revision]) -> Option<Self> {
        let is_own = |it: &&Revision| it.name == entry.name && it.namespace == entry.namespace;
        let mut all = Vec::from_iter(revisions.iter().filter(is_own));
        all.sort_by_key(|it| it.number());
        let last = *all.last()?;
        Some(Self { all, last })
    }

    /// An installation is repeated until it succeeds, because an upgrade would skip its hooks.
    pub fn mode(&self) -> Mode {
        let has_succeeded =
            |it: &&Revision| ["deployed", "superseded"].contains(&it.status.as_str());
        match self.last.status.as_str() {
            // `helm install` refuses both.
            "deployed" | "superseded" => Mode::Upgrade,
            "uninstalling" | "uninstalled" | "pending-install" => Mode::Install,
            _ if self.last.label(INSTALLATION) == self.last.label("version") => Mode::Install,
            _ if self.all.iter().any(has_succeeded) => Mode::Upgrade,
            _ => Mode::Install,
        }
    }

    /// The revision whose objects the next run replaces.
    pub fn base(&self) -> u32 {
        let deployed = self.all.iter().rfind(|it| it.status == "deployed");
        deployed
            .filter(|_| self.mode() == Mode::Upgrade)
            .unwrap_or(&self.last)
            .number()
    }

    /// What of others the next run takes over.
    pub fn of_others(&self) -> Option<String> {
        let (mark, number) = (self.last.label(MARK), self.last.number());
        match self.last.status.as_str() {
            _ if mark.is_empty() => {
                Some("others have installed this release; Arcus replaces its values".into())
            }
            "deployed" | "uninstalled" => None,
            status if status != "uninstalling" && mark.ends_with(&format!("-{number}")) => None,
            status => Some(format!(
                "others have left revision {number} as {status}; make sure that their Helm has ended"
            )),
        }
    }

    /// Whether the release is deployed from the files of the node, and has all its objects.
    pub fn is_current(&self, entry: &Entry, state: &Output) -> Result<State, String> {
        if self.last.status != "deployed" {
            return Err(format!("its release is {}", self.last.status));
        }
        let state = State::read(entry, state)?;
        if self.last.label(MARK) != format!("{}-{}", state.digest, self.last.number()) {
            return Err("its release has another chart or other values".into());
        }
        state.error.clone().map_or(Ok(state), Err)
    }
}
