//! Lets the apt of this machine download packages with all their dependencies. It needs no root, and installs nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Package;
use crate::file::copy;
use crate::manager::{Downloaded, Manager, output};

/// A newer library can need a newer version of these, which every system has.
const BASE: [&str; 2] = ["?priority(required)", "?priority(important)"];

/// An apt that sees the repositories of this machine, and as installed only those packages that they lack.
pub struct Apt {
    work: PathBuf,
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

    /// `wanted`: the folder can also have files of an earlier run.
    fn index(&self, wanted: &BTreeSet<String>) -> io::Result<Downloaded> {
        let (folder, mut text) = (self.work.join("repository"), String::new());
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir(&folder)?;
        let mut found = Downloaded {
            folder,
            files: ["Packages".into()].into(),
            packages: BTreeMap::new(),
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
}

impl Manager for Apt {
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

    fn add_repository(&self, package: &Package) -> io::Result<bool> {
        let (name, Some((url, key_url))) = (&package.name, &package.deb) else {
            return Ok(false);
        };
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
        self.update().map(|()| true)
    }

    fn download(&self, groups: &[Vec<&Package>]) -> io::Result<Downloaded> {
        let mut all = BTreeSet::from_iter(self.resolve(&BASE)?);
        for group in groups {
            let words = Vec::from_iter(group.iter().map(|it| it.word()));
            all.extend(self.resolve(&Vec::from_iter(words.iter().map(String::as_str)))?);
        }
        let words = ["download", "--"]
            .into_iter()
            .chain(all.iter().map(String::as_str));
        self.run("apt-get", &Vec::from_iter(words))?;
        self.index(&all)
    }

    fn extract(&self, file: &Path, root: &Path) -> io::Result<()> {
        output(Command::new("dpkg-deb").arg("--extract").args([file, root])).map(drop)
    }
}
