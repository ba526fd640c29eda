//! What apt and dnf have in common.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::Package;

/// The package manager of this machine, with a state of its own. It installs nothing on the machine.
///
/// # Errors
/// The functions fail with the words of the program.
#[expect(clippy::missing_errors_doc, reason = "the trait describes them")]
pub trait Manager {
    /// Whether a repository has the package.
    fn has(&self, package: &Package) -> io::Result<bool>;

    /// Adds the repository of the package, and returns whether it has one for this manager.
    fn add_repository(&self, package: &Package) -> io::Result<bool>;

    /// Downloads what an installation of each group needs.
    fn download(&self, groups: &[Vec<&Package>]) -> io::Result<Downloaded>;

    /// Writes the files of a package below `root`.
    fn extract(&self, file: &Path, root: &Path) -> io::Result<()>;
}

/// What was downloaded.
pub struct Downloaded {
    /// A repository.
    pub folder: PathBuf,
    pub files: BTreeSet<String>,
    /// The file of each package.
    pub packages: BTreeMap<String, String>,
}

impl Downloaded {
    /// The version of a package without epoch and revision, from the name of its file.
    pub fn version(&self, package: &str) -> Option<&str> {
        let rest = self.packages.get(package)?.get(package.len() + 1..)?;
        rest.split(['-', '_']).find(|part| part.contains('.'))
    }
}

/// Downloads the packages. Also returns those without a version that no repository has.
///
/// # Errors
/// Also if a package with a version is not found.
pub fn download(
    manager: &dyn Manager,
    wanted: &BTreeSet<Package>,
) -> io::Result<(Downloaded, Vec<String>)> {
    let (mut groups, mut unknown, mut pinned) = (Vec::new(), Vec::new(), Vec::new());
    for package in wanted {
        let is_known =
            manager.has(package)? || manager.add_repository(package)? && manager.has(package)?;
        match (is_known, &package.version) {
            (false, None) => unknown.push(package.name.clone()),
            (false, Some(_)) => {
                return Err(Error::other(format!(
                    "no repository has {}",
                    package.word()
                )));
            }
            // Alone, because some exclude each other.
            (true, None) => groups.push(vec![package]),
            (true, Some(_)) => pinned.push(package),
        }
    }
    groups.extend((!pinned.is_empty()).then_some(pinned));
    Ok((manager.download(&groups)?, unknown))
}

/// Runs a program, and returns its output.
///
/// # Errors
/// With the line of its output that has the cause.
pub fn output(command: &mut Command) -> io::Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let ended = command.env("LC_ALL", "C").stdin(Stdio::null()).output();
    let ended = ended.map_err(|error| Error::other(format!("{program}: {error}")))?;
    let printed = String::from_utf8_lossy(&ended.stdout);
    if ended.status.success() {
        return Ok(printed.into_owned());
    }
    let said = String::from_utf8_lossy(&ended.stderr);
    let lines = || printed.lines().chain(said.lines()).map(str::trim);
    let marks = ["Depends: ", "nothing provides ", "E: ", "Error: "];
    let line = marks
        .iter()
        .find_map(|mark| lines().find(|line| line.contains(mark)))
        .or(said.lines().last());
    Err(Error::other(format!(
        "{program}: {}",
        line.unwrap_or("it failed")
    )))
}
