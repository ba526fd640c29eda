//! A clean machine: a minimal Debian with only the packages that the lab lists. Tests on it find programs that the list
//! lacks.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::base::{Base, bootstrap, cached, digest_of, mmdebstrap};
use crate::machine::packages;

const SCRIPT: &str = include_str!("clean.sh");

/// The root directory of a clean machine. It is never changed.
#[derive(Debug, Clone)]
pub struct CleanMachine(PathBuf);

impl CleanMachine {
    /// Takes it from the cache, or builds it.
    pub fn ensure(say: &mut dyn FnMut(&str)) -> Result<Self> {
        Self::with_only(&packages(), "clean", say)
    }

    /// A machine with only the packages that Rust needs: a C compiler, and certificates for downloads.
    pub fn for_rust(say: &mut dyn FnMut(&str)) -> Result<Self> {
        // `mount` is for the script that enters the machine.
        Self::with_only(
            &["gcc", "libc6-dev", "ca-certificates", "mount"],
            "rust",
            say,
        )
    }

    fn with_only(packages: &[&str], kind: &str, say: &mut dyn FnMut(&str)) -> Result<Self> {
        let build = |archive: &Path| bootstrap(mmdebstrap(packages), crate::base::SUITE, archive);
        let digest = digest_of(&[&packages.join(" ")]);
        cached(kind, &digest, "a clean machine", build, say).map(Self)
    }

    /// Runs a program on the clean machine, in the current folder. The program can use the `shared` folders and the
    /// lab's cache. Everything else that it writes is lost when it ends.
    pub fn command(&self, shared: &[&Path], program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("unshare");
        command
            .args(["-m", "--propagation", "private", "bash", "-c", SCRIPT])
            .arg("clean")
            .arg(&self.0)
            .arg(Base::cache_dir())
            .args(shared)
            .arg("--")
            .arg(program);
        command
    }
}
