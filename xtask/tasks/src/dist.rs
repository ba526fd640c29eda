//! `cargo xtask dist`: builds an archive for each architecture with a static binary, manual pages and completions, and
//! checksums.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::build::{release_build, run, target};

struct Architecture {
    name: &'static str,
    target: &'static str,
    /// C compiler that links for it.
    compiler: &'static str,
    /// Debian packages with this compiler, on machines with another architecture.
    packages: [&'static str; 2],
}

const ARCHITECTURES: [Architecture; 2] = [
    Architecture {
        name: "x86_64",
        target: "x86_64-unknown-linux-musl",
        compiler: "x86_64-linux-gnu-gcc",
        packages: ["gcc-x86-64-linux-gnu", "libc6-dev-amd64-cross"],
    },
    Architecture {
        name: "arm64",
        target: "aarch64-unknown-linux-musl",
        compiler: "aarch64-linux-gnu-gcc",
        packages: ["gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross"],
    },
];

/// Builds the archives into `target/dist`, for one or all architectures.
pub fn dist(root: &Path, only: Option<&str>) -> Result<()> {
    eprintln!("xtask: building static binaries (about 10 minutes for each architecture)");
    let arcus = crate::build::arcus(root)?;
    let version = version(root, &arcus)?;
    let dist = target(root).join("dist");
    let _ = fs::remove_dir_all(&dist);
    fs::create_dir_all(&dist).with_context(|| dist.display().to_string())?;

    let texts = texts(root, &arcus, &dist)?;
    // Each archive has both agents: the nodes need not have the operator's architecture.
    for architecture in &ARCHITECTURES {
        architecture.prepare()?;
        crate::agent::build(root, architecture.target, |it| {
            architecture.use_compiler(it)
        })?;
    }
    // Also as files, for an Arcus that `cargo install` has built without them.
    let agents = root.join("target/agents");
    run(Command::new("cp").arg("-r").arg(agents).arg(&texts))?;
    let architectures = ARCHITECTURES
        .iter()
        .filter(|architecture| only.is_none_or(|only| only == architecture.name));
    let mut archives = Vec::new();
    for architecture in architectures {
        let binary = binary(root, architecture)?;
        let folder = format!("arcus-{version}-linux-{}", architecture.name);
        let place = dist.join(&folder);
        run(Command::new("cp").arg("-r").arg(&texts).arg(&place))?;
        fs::copy(&binary, place.join("arcus")).with_context(|| binary.display().to_string())?;
        let archive = format!("{folder}.tar.gz");
        // The archive has the same digest for the same content.
        run(Command::new("tar")
            .current_dir(&dist)
            .args(["--sort=name", "--owner=0", "--group=0", "--numeric-owner"])
            .args(["--mtime=@0", "-czf", &archive, &folder]))?;
        fs::remove_dir_all(&place)?;
        archives.push(archive);
    }
    fs::remove_dir_all(&texts)?;
    if archives.is_empty() {
        bail!("unknown architecture; use x86_64 or arm64");
    }
    let sums = Command::new("sha256sum")
        .current_dir(&dist)
        .args(&archives)
        .output()
        .context("running sha256sum")?;
    fs::write(dist.join("SHA256SUMS"), sums.stdout)?;
    for archive in &archives {
        println!("{}", dist.join(archive).display());
    }
    Ok(())
}

/// The version in the names of archives: `0.5.0-1a2b3c4d` for `arcus 0.5.0 (1a2b3c4d)`, with `-dirty` for edited sources.
fn version(root: &Path, arcus: &Path) -> Result<String> {
    let output = Command::new(arcus)
        .arg("--version")
        .output()
        .context("running arcus")?;
    let line = String::from_utf8_lossy(&output.stdout).replace(['(', ')'], "");
    let version = line
        .trim()
        .strip_prefix("arcus ")
        .context("arcus has printed no version")?;
    let diff = Command::new("git")
        .current_dir(root)
        .args(["diff", "--name-only", "HEAD"])
        .output();
    let is_edited = diff.is_ok_and(|it| it.status.success() && !it.stdout.is_empty());
    Ok(version.replace(' ', "-") + if is_edited { "-dirty" } else { "" })
}

/// Manual pages, completions, licence and README, from a binary that runs on this machine.
fn texts(root: &Path, arcus: &Path, dist: &Path) -> Result<PathBuf> {
    let folder = dist.join("texts");
    fs::create_dir_all(folder.join("completions"))?;
    run(Command::new(arcus).arg("man").arg(folder.join("man")))?;
    for shell in ["bash", "zsh", "fish"] {
        let output = Command::new(arcus)
            .args(["completion", shell])
            .output()
            .context("running arcus")?;
        let name = folder.join("completions").join(format!("arcus.{shell}"));
        fs::write(name, output.stdout)?;
    }
    for file in ["LICENSE", "README.md"] {
        fs::copy(root.join(file), folder.join(file)).context(file)?;
    }
    Ok(folder)
}

impl Architecture {
    /// Installs its compilers.
    fn prepare(&self) -> Result<()> {
        if Command::new(self.compiler)
            .arg("--version")
            .output()
            .is_err()
        {
            arcus_lab::install(&self.packages, &mut |line| eprintln!("{line}"))?;
        }
        crate::test::ensure_target(self.target)
    }

    /// Lets a command of cargo use its C compiler.
    fn use_compiler(&self, cargo: &mut Command) {
        let variable = self.target.replace('-', "_");
        let linker = format!("CARGO_TARGET_{}_LINKER", variable.to_uppercase());
        cargo
            .env(format!("CC_{variable}"), self.compiler)
            .env(linker, self.compiler);
    }
}

fn binary(root: &Path, architecture: &Architecture) -> Result<PathBuf> {
    let triple = architecture.target;
    crate::build::plugins(root, triple, &[])?;
    let mut cargo = release_build(root);
    architecture.use_compiler(&mut cargo);
    run(cargo.args(["--package", "arcus", "--target", triple]))?;
    Ok(target(root).join(triple).join("release/arcus"))
}
