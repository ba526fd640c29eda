//! Lets the apt of this machine download packages with all their dependencies. It needs no root, and installs nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Error};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::Package;
use crate::file::copy;

/// A newer library can need a newer version of these, which every system has.
const BASE: [&str; 2] = ["?priority(required)", "?priority(important)"];

/// An apt that sees the repositories of this machine, and as installed only those packages that they lack.
pub struct Apt {
    work: PathBuf,
}

/// What was downloaded.
pub struct Downloaded {
    /// A flat repository.
    pub folder: PathBuf,
    pub files: BTreeSet<String>,
    /// The file of each package.
    pub packages: BTreeMap<String, String>,
    /// Packages without a version that the repositories do not have.
    pub unknown: Vec<String>,
}

impl Apt {
    /// `work`: an absolute path. Downloads in it are used again.
    ///
    /// # Errors
    /// These functions fail with the words of apt.
    pub fn open(work: &Path) -> io::Result<Self> {
        let _ = fs::remove_dir_all(work.join("sources"));
        for folder in [
            "sources",
            "lists/partial",
            "cache/archives/partial",
            "packages",
        ] {
            fs::create_dir_all(work.join(folder))?;
        }
        for entry in fs::read_dir("/etc/apt/sources.list.d")
            .into_iter()
            .flatten()
        {
            let entry = entry?;
            std::os::unix::fs::symlink(entry.path(), work.join("sources").join(entry.file_name()))?;
        }
        let apt = Self {
            work: work.to_owned(),
        };
        apt.update()?;
        Ok(apt)
    }

    fn update(&self) -> io::Result<()> {
        let status = self.work.join("status");
        fs::write(&status, "")?;
        self.run("apt-get", &["update"])?;
        let offered = self.run("apt-cache", &["pkgnames"])?;
        let offered = BTreeSet::from_iter(offered.lines());
        // What no repository has must have come with the system, so the nodes have it too.
        let fields = [
            "Package",
            "Status",
            "Version",
            "Architecture",
            "Multi-Arch",
            "Provides",
        ];
        let mut text = String::new();
        for entry in fs::read_to_string("/var/lib/dpkg/status")?.split("\n\n") {
            let name = entry.lines().find_map(|it| it.strip_prefix("Package: "));
            if name.is_some_and(|it| !offered.contains(it)) {
                let is_kept = |line: &&str| {
                    line.split_once(':')
                        .is_some_and(|(key, _)| fields.contains(&key))
                };
                text.extend(
                    entry
                        .lines()
                        .filter(is_kept)
                        .flat_map(|line| [line, "\n"])
                        .chain(["\n"]),
                );
            }
        }
        fs::write(status, text)
    }

    fn run(&self, program: &str, words: &[&str]) -> io::Result<String> {
        let mut command = Command::new(program);
        for (option, name) in [
            ("State::status", "status"),
            ("State::lists", "lists"),
            ("Cache", "cache"),
            ("Etc::sourceparts", "sources"),
        ] {
            command.arg(format!(
                "-oDir::{option}={}",
                self.work.join(name).display()
            ));
        }
        command.args([
            "-oDebug::NoLocking=1",
            "-oAPT::Sandbox::User=root",
            "-oAPT::Cmd::Pattern-Only=1",
        ]);
        output(command.current_dir(self.work.join("packages")).args(words))
    }

    fn has(&self, package: &Package) -> io::Result<bool> {
        let fits = |have: &str| match &package.version {
            Some(wanted) => wanted
                .strip_suffix('*')
                .map_or(have == wanted, |start| have.starts_with(start)),
            None => true,
        };
        let all = self.run("apt-cache", &["madison", "--", &package.name])?;
        Ok(all.lines().any(|line| matches!(Vec::from_iter(line.split('|').map(str::trim))[..], [name, have, _] if name == package.name && fits(have))))
    }

    fn add_repository(&self, name: &str, (url, key_url): &(String, String)) -> io::Result<()> {
        let key = self.work.join(format!("{name}.asc"));
        let _ = fs::remove_file(&key);
        self.run(
            "/usr/lib/apt/apt-helper",
            &["download-file", key_url, &key.to_string_lossy()],
        )?;
        let source = format!("deb [signed-by={}] {url} /\n", key.display());
        fs::write(
            self.work.join(format!("sources/arcus-bundle-{name}.list")),
            source,
        )?;
        self.update()
    }

    /// The packages that an installation of these needs, as `NAME=VERSION`.
    fn resolve(&self, words: &[&str]) -> io::Result<Vec<String>> {
        let said = self.run(
            "apt-get",
            &[
                &["install", "--simulate", "--no-install-recommends", "--"],
                words,
            ]
            .concat(),
        )?;
        let word = |line: &str| {
            let (name, rest) = line.strip_prefix("Inst ")?.split_once(" (")?;
            Some(format!("{name}={}", rest.split(' ').next()?))
        };
        Ok(said.lines().filter_map(word).collect())
    }

    /// Downloads the packages, and writes their index.
    ///
    /// # Errors
    /// Also if a package with a version is not found.
    pub fn download(&self, wanted: &BTreeSet<Package>) -> io::Result<Downloaded> {
        let (mut all, mut unknown, mut pinned) = (BTreeSet::new(), Vec::new(), Vec::new());
        for package in wanted {
            if let Some(repository) = &package.repository
                && !self.has(package)?
            {
                self.add_repository(&package.name, repository)?;
            }
            match (self.has(package)?, &package.version) {
                (false, None) => unknown.push(package.name.clone()),
                (false, Some(_)) => {
                    return Err(Error::other(format!(
                        "no repository has {}",
                        package.word()
                    )));
                }
                // Alone, because some exclude each other.
                (true, None) => all.extend(self.resolve(&[&package.name])?),
                (true, Some(_)) => pinned.push(package.word()),
            }
        }
        all.extend(self.resolve(&Vec::from_iter(pinned.iter().map(String::as_str)))?);
        all.extend(self.resolve(&BASE)?);
        let words = ["download", "--"]
            .into_iter()
            .chain(all.iter().map(String::as_str));
        self.run("apt-get", &Vec::from_iter(words))?;
        self.index(&all, unknown)
    }

    /// `wanted`: the folder can also have files of an earlier run.
    fn index(&self, wanted: &BTreeSet<String>, unknown: Vec<String>) -> io::Result<Downloaded> {
        let (folder, mut text) = (self.work.join("repository"), String::new());
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir(&folder)?;
        let mut found = Downloaded {
            folder,
            files: ["Packages".into()].into(),
            packages: BTreeMap::new(),
            unknown,
        };
        let paths = fs::read_dir(self.work.join("packages"))?.map(|it| Ok(it?.path()));
        for path in paths.collect::<io::Result<BTreeSet<_>>>()? {
            let name = path
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .replace("%3a", ":");
            let [package, version, _] = Vec::from_iter(name.split('_'))[..] else {
                continue;
            };
            if !wanted.contains(&format!("{package}={version}")) {
                continue;
            }
            let fields = output(Command::new("dpkg-deb").arg("--field").arg(&path))?;
            // apt would read `%3a` as a colon.
            let file = name.replace(':', "-");
            let (size, sha256) = copy(File::open(&path)?, io::sink())?;
            fs::hard_link(&path, found.folder.join(&file))
                .or_else(|_| fs::copy(&path, found.folder.join(&file)).map(drop))?;
            let _ = writeln!(
                text,
                "{}\nFilename: ./{file}\nSize: {size}\nSHA256: {sha256}\n",
                fields.trim_end()
            );
            found.packages.insert(package.to_owned(), file.clone());
            found.files.insert(file);
        }
        fs::write(found.folder.join("Packages"), text)?;
        Ok(found)
    }

    /// Runs a program from one of these downloaded files, and returns its output.
    ///
    /// # Errors
    /// Also if none of them has it.
    pub fn run_from(&self, files: &[PathBuf], argv: &[String]) -> io::Result<String> {
        let root = self.work.join("programs");
        for file in files {
            output(
                Command::new("dpkg-deb")
                    .arg("--extract")
                    .args([file, &root]),
            )?;
        }
        let (program, words) = argv
            .split_first()
            .ok_or_else(|| Error::other("an empty command"))?;
        output(Command::new(root.join(program.trim_start_matches('/'))).args(words))
    }
}

fn output(command: &mut Command) -> io::Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let ended = command.env("LC_ALL", "C").stdin(Stdio::null()).output();
    let ended = ended.map_err(|error| Error::other(format!("{program}: {error}")))?;
    if ended.status.success() {
        return Ok(String::from_utf8_lossy(&ended.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&ended.stderr);
    let line = said
        .lines()
        .find(|it| it.starts_with("E: "))
        .or(said.lines().last());
    let printed = String::from_utf8_lossy(&ended.stdout);
    let line = printed
        .lines()
        .map(str::trim)
        .find(|it| it.contains("Depends: "))
        .or(line);
    Err(Error::other(format!(
        "{program}: {}",
        line.unwrap_or("it failed")
    )))
}
