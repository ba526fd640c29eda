//! Installs Python tools from PyPI into virtual environments below `target`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

/// Creates an environment with these packages and returns its folder.
pub fn ensure(folder: &Path, packages: &[&str]) -> Result<PathBuf> {
    let mark = folder.join("installed");
    let wanted = packages.join("\n");
    if fs::read_to_string(&mark).is_ok_and(|have| have == wanted) {
        return Ok(folder.to_owned());
    }
    eprintln!(
        "xtask: installing {} in {}",
        packages.join(" "),
        folder.display()
    );
    if !make(folder) {
        // On Debian, the module `venv` has its own package.
        eprintln!("xtask: installing with apt-get: python3-venv");
        run(Command::new("apt-get").args([
            "-q",
            "-y",
            "-o",
            "DPkg::Lock::Timeout=120",
            "install",
            "--no-install-recommends",
            "python3-venv",
        ]))?;
        if !make(folder) {
            bail!("`python3 -m venv {}` failed", folder.display());
        }
    }
    run(Command::new(folder.join("bin/pip"))
        .args(["install", "--quiet", "--disable-pip-version-check"])
        .args(packages))?;
    fs::write(&mark, wanted)?;
    Ok(folder.to_owned())
}

fn make(folder: &Path) -> bool {
    Command::new("python3")
        .args(["-m", "venv", "--clear"])
        .arg(folder)
        .status()
        .is_ok_and(|status| status.success())
}

fn run(command: &mut Command) -> Result<()> {
    let name = command.get_program().display().to_string();
    let output = command.output().with_context(|| name.clone())?;
    if !output.status.success() {
        bail!(
            "{name} failed ({}):\n{}",
            output.status,
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok(())
}
