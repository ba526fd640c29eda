//! Lets the dnf of this machine download packages with all their dependencies, as for an empty system. dnf checks their
//! signatures, and needs root for that.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Package;
use crate::manager::{Downloaded, Manager, output};

/// A dnf that sees the repositories of this machine, and no installed package.
pub struct Dnf {
    work: PathBuf,
}

impl Dnf {
    /// `work`: an absolute path. Downloads in it are used again.
    ///
    /// # Errors
    /// With the words of dnf, or if `createrepo_c` is missing.
    pub fn open(work: &Path) -> io::Result<Self> {
        output(Command::new("createrepo_c").arg("--version")).map_err(|error| {
            io::Error::other(format!("{error}; install the package createrepo_c"))
        })?;
        let _ = fs::remove_dir_all(work.join("sources"));
        for folder in ["sources", "packages", "root/etc/dnf/vars"] {
            fs::create_dir_all(work.join(folder))?;
        }
        // The URLs of repositories have these variables.
        for entry in fs::read_dir("/etc/dnf/vars").into_iter().flatten() {
            let entry = entry?;
            fs::copy(
                entry.path(),
                work.join("root/etc/dnf/vars").join(entry.file_name()),
            )?;
        }
        let dnf = Self {
            work: work.to_owned(),
        };
        dnf.run(&["makecache"])?;
        Ok(dnf)
    }

    fn run(&self, words: &[&str]) -> io::Result<String> {
        let work = self.work.display();
        // Each system with dnf also has it under this name.
        let mut command = Command::new("yum");
        command.args([
            &format!("--installroot={work}/root"),
            &format!("--setopt=reposdir=/etc/yum.repos.d,{work}/sources"),
            "--releasever=/",
            "--setopt=install_weak_deps=False",
            "--disableexcludes=all",
            "--assumeyes",
            "--quiet",
        ]);
        output(command.args(words))
    }

    fn index(&self) -> io::Result<Downloaded> {
        let folder = self.work.join("packages");
        output(
            Command::new("createrepo_c")
                .arg("--no-database")
                .arg(&folder),
        )?;
        let (mut files, mut packages) = (BTreeSet::new(), BTreeMap::new());
        for inner in ["", "repodata/"] {
            for entry in fs::read_dir(folder.join(inner))? {
                let entry = entry?;
                let file = format!("{inner}{}", entry.file_name().to_string_lossy());
                // NAME-VERSION-RELEASE.ARCH.rpm
                let name = file
                    .strip_suffix(".rpm")
                    .and_then(|it| it.rsplitn(3, '-').nth(2));
                packages.extend(name.map(|name| (name.to_owned(), file.clone())));
                files.extend(entry.file_type()?.is_file().then_some(file));
            }
        }
        Ok(Downloaded {
            folder,
            files,
            packages,
        })
    }
}

/// What `$releasever` means in the repositories of others. Systems that count differently, such as openEuler, use 8.
fn red_hat_release() -> &'static str {
    let text = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let version = text.lines().find_map(|it| it.strip_prefix("VERSION_ID="));
    let major = version.and_then(|it| it.trim_matches('"').split('.').next());
    let known = ["7", "9", "10"].into_iter().find(|it| Some(*it) == major);
    known.unwrap_or("8")
}

fn word(package: &Package) -> String {
    package.word().replacen('=', "-", 1)
}

impl Manager for Dnf {
    fn has(&self, package: &Package) -> io::Result<bool> {
        let word = word(package);
        let by_name = self.run(&["repoquery", "--", &word])?;
        // A package that was renamed still provides its old name.
        Ok(!by_name.is_empty()
            || package.version.is_none()
                && !self
                    .run(&["repoquery", "--whatprovides", &word])?
                    .is_empty())
    }

    fn add_repository(&self, package: &Package) -> io::Result<bool> {
        let (name, Some((url, key))) = (&package.name, &package.rpm) else {
            return Ok(false);
        };
        let url = url.replace("$releasever", red_hat_release());
        let text = format!(
            "[arcus-bundle-{name}]\nname={name}\nbaseurl={url}\ngpgcheck=1\ngpgkey={key}\nskip_if_unavailable=False\n"
        );
        fs::write(self.work.join(format!("sources/{name}.repo")), text).map(|()| true)
    }

    fn download(&self, groups: &[Vec<&Package>]) -> io::Result<Downloaded> {
        // The index takes all files, so those of an interrupted run for other packages must go.
        let (packages, list) = (self.work.join("packages"), self.work.join("wanted"));
        let wanted = Vec::from_iter(groups.iter().flatten().map(|it| word(it))).join("\n");
        if fs::read_to_string(&list).ok().as_ref() != Some(&wanted) {
            fs::remove_dir_all(&packages)?;
            fs::create_dir(&packages)?;
            fs::write(list, wanted)?;
        }
        let folder = format!("--destdir={}", packages.display());
        let install = |words: &[&str]| {
            self.run(&[&["install", "--downloadonly", &folder, "--"], words].concat())
        };
        // A newer library can need a newer version of what every system has. Not every repository has this group.
        let _ = install(&["@core"]);
        for group in groups {
            let words = Vec::from_iter(group.iter().map(|it| word(it)));
            install(&Vec::from_iter(words.iter().map(String::as_str)))?;
        }
        self.index()
    }

    fn extract(&self, file: &Path, root: &Path) -> io::Result<()> {
        let options = [
            "--install",
            "--force",
            "--nodeps",
            "--noscripts",
            "--notriggers",
            "--root",
        ];
        output(Command::new("rpm").args(options).args([root, file])).map(drop)
    }
}
