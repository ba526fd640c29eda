//! The folder of the cluster file, opened once and used for all files next to it.

use std::path::{Path, PathBuf};

use arcus_cluster::{Cluster, Diagnostic, File, check_folder};
use arcus_engine::{Error, Kind};
use cap_std::ambient_authority;
use cap_std::fs::Dir;

/// Name of the file that pins the nodes' host keys. It is next to the cluster file.
pub const KNOWN_HOSTS: &str = "known_hosts";

/// The folder of a cluster file.
pub struct Folder {
    pub dir: Dir,
    /// Name of the cluster file in it.
    pub name: String,
    /// Path of the folder, as given with `-f`.
    pub path: PathBuf,
}

impl Folder {
    /// Opens the folder of `-f FILE`. Fails if all users can write to it.
    pub fn open(file: &Path) -> Result<Self, Error> {
        match Self::open_to_check(file)? {
            (folder, None) => Ok(folder),
            (_, Some(problem)) => Err(Error::file(vec![problem])),
        }
    }

    /// As [`Folder::open`], but only warns if all users can write to it. For `arcus validate`.
    pub fn open_to_check(file: &Path) -> Result<(Self, Option<Diagnostic>), Error> {
        let path = match file.parent() {
            Some(parent) if parent != Path::new("") => parent.to_owned(),
            _ => PathBuf::from("."),
        };
        let Some(name) = file.file_name().and_then(|name| name.to_str()) else {
            return Err(Error::new(
                Kind::Input,
                "cli.file-name",
                format!("`{}` is not a file name", file.display()),
            )
            .help("`-f FILE` selects the cluster file"));
        };
        let unusable = |error: std::io::Error| {
            Error::new(
                Kind::Input,
                "file.no-folder",
                format!(
                    "cannot open the folder of the cluster file, {}: {error}",
                    path.display()
                ),
            )
            .help("`-f FILE` selects the cluster file")
        };
        let dir = Dir::open_ambient_dir(&path, ambient_authority()).map_err(unusable)?;
        let metadata = dir.dir_metadata().map_err(unusable)?;
        let known = dir.metadata(name).ok();
        let problem = check_folder(
            &path.display().to_string(),
            &metadata,
            known.as_ref(),
            rustix::process::geteuid().as_raw(),
        );
        let folder = Self {
            dir,
            name: name.to_owned(),
            path,
        };
        Ok((folder, problem))
    }

    /// Reads the cluster file.
    pub fn cluster(&self) -> Result<Cluster, Error> {
        let file = File::read(&self.dir, &self.name).map_err(Error::file)?;
        file.cluster().map_err(Error::file)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_folder_that_others_can_write_to_is_refused() {
        let temp = tempfile::tempdir().unwrap();
        let file = temp.path().join("cluster.yaml");
        assert!(Folder::open(&file).is_ok());
        std::fs::set_permissions(temp.path(), std::fs::Permissions::from_mode(0o777)).unwrap();
        let error = Folder::open(&file).err().unwrap();
        assert_eq!(error.diagnostics[0].code, "file.open-folder");
        let (_, problem) = Folder::open_to_check(&file).unwrap();
        assert_eq!(problem, error.diagnostics.first().cloned());
    }

    #[test]
    fn the_workaround_for_an_open_folder_works() {
        let temp = tempfile::tempdir().unwrap();
        let (home, open) = (temp.path().join("home"), temp.path().join("it's open"));
        for folder in [&home, &open] {
            std::fs::create_dir(folder).unwrap();
        }
        std::fs::write(open.join("cluster.yaml"), "nodes: []").unwrap();
        std::fs::set_permissions(&open, std::fs::Permissions::from_mode(0o777)).unwrap();
        let error = Folder::open(&open.join("cluster.yaml")).err().unwrap();
        let help = error.diagnostics[0].help.clone().unwrap();
        let command = help.split('`').nth(1).unwrap();
        // Where such folders exist, new files are often open too.
        let script = format!("umask 0; {command} && pwd");
        let ran = std::process::Command::new("sh")
            .args(["-c", &script])
            .env("HOME", &home)
            .output()
            .unwrap();
        let copy = String::from_utf8(ran.stdout.clone()).unwrap();
        let copy = Path::new(copy.trim()).join("cluster.yaml");
        assert!(copy.exists(), "{ran:?}");
        assert!(Folder::open(&copy).is_ok());
    }

    #[test]
    fn the_error_names_a_missing_folder() {
        let error = Folder::open(Path::new("/nowhere/at/all/cluster.yaml"))
            .err()
            .unwrap();
        assert!(error.to_string().contains("/nowhere/at/all"), "{error}");
    }
}
