//! The binaries of earlier releases, built from this repository's own history.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};

use crate::world::run;
use crate::{Base, Running, root};

/// How a release is built.
#[derive(Clone, Copy)]
pub enum Profile {
    Debug,
    /// For benchmarks.
    Release,
}

/// The `arcus` of a release, with its built-in plugins.
///
/// `$ARCUS_RELEASE_N` names it, if set. Otherwise it is built once, which takes many minutes,
/// and stays in the lab's cache.
///
/// # Panics
/// If there is no such release, or it cannot be built.
#[must_use]
pub fn binary(release: u8) -> PathBuf {
    find_or_build(release, Profile::Debug)
        .unwrap_or_else(|error| panic!("release {release}: {error:#}"))
}

/// As [`binary`], with a choice of the profile.
pub fn find_or_build(release: u8, profile: Profile) -> Result<PathBuf> {
    let commit = match release {
        1 => "16711a4455cdf52cd6809aa4c64fc76a8346aff2",
        2 => "03c990eba65413b06cb8ee47fcd8c1c2585aede7",
        3 => "cfc33e9a404c74b7e89e7941d5841be1c176a31b",
        4 => "eacc529051f21547c4c1643ed2053c403abbda2c",
        5 => "536950c3d18fe61d1534b53228048050ebd8cded",
        6 => "4b9f21a00bd9bf12e5880758919800f8a93f00f4",
        _ => bail!("there is no such release"),
    };
    let variable = format!("ARCUS_RELEASE_{release}");
    if let Some(given) = std::env::var_os(&variable).filter(|value| !value.is_empty()) {
        return fs::canonicalize(&given)
            .with_context(|| format!("${variable} names {}", given.display()));
    }
    let folder = Base::cache_dir().join("releases").join(commit);
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    // Another suite may be building the same release.
    let lock = File::create(folder.join("lock"))?;
    lock.lock().context("locking the folder of the release")?;
    let program = folder.join(match profile {
        Profile::Debug => "arcus",
        Profile::Release => "arcus-optimised",
    });
    if !program.exists() {
        let known = Command::new("git")
            .current_dir(root())
            .args(["cat-file", "-e", commit])
            .stderr(Stdio::null())
            .status()
            .context("running git")?;
        ensure!(
            known.success(),
            "this checkout does not have the commit {commit}; in a shallow clone, run `git fetch --unshallow`, \
             or set ${variable} to the binary of that release"
        );
        eprintln!("building release {release} in {}", folder.display());
        build(commit, profile, &folder.join("source"), &program)?;
    }
    Ok(program)
}

/// Builds a commit with its own `cargo xtask build`. Only the binary stays, because the rest takes gigabytes.
fn build(commit: &str, profile: Profile, source: &Path, program: &Path) -> Result<()> {
    fs::create_dir_all(source)?;
    let archive = source.join("source.tar");
    let mut git = Command::new("git");
    git.current_dir(root()).args(["archive", "--output"]);
    run(git.arg(&archive).arg(commit), None)?;
    let mut tar = Command::new("tar");
    run(tar.current_dir(source).arg("-xf").arg(&archive), None)?;

    let (option, built) = match profile {
        Profile::Debug => (None, "target/debug/arcus"),
        Profile::Release => (Some("--release"), "target/release/arcus"),
    };
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo
        .current_dir(source)
        .args(["xtask", "build"].into_iter().chain(option))
        .env_remove("CARGO_TARGET_DIR")
        .env_remove("RUSTFLAGS");
    (Running::start("cargo xtask build".into(), &mut cargo)?.built()?).code(0)?;
    fs::rename(source.join(built), program).context("keeping the binary")?;
    fs::remove_dir_all(source).with_context(|| format!("removing {}", source.display()))
}
