//! The folder `.arcus` beside the cluster file, and its caches.

use cap_std::fs::Dir;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::model::error::{Error, Kind};

/// Opens `.arcus` in the folder of the cluster file. Creates it with mode 0700 if it does not exist.
///
/// # Errors
/// If it is a link, belongs to another user, or is accessible to others.
pub fn state_folder(folder: &Dir) -> std::io::Result<Dir> {
    use cap_std::fs::{DirBuilder, DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
    const NAME: &str = ".arcus";
    let wrong = |text: &str| Err(std::io::Error::other(text.to_owned()));
    let meta = match folder.symlink_metadata(NAME) {
        Ok(meta) => meta,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            let mut builder = DirBuilder::new();
            builder.mode(0o700);
            folder.create_dir_with(NAME, &builder)?;
            folder.symlink_metadata(NAME)?
        }
        Err(error) => return Err(error),
    };
    if !meta.is_dir() {
        return wrong("it is a link or a file, not a folder");
    }
    if meta.uid() != rustix::process::geteuid().as_raw() {
        return wrong("it belongs to another user");
    }
    if meta.permissions().mode() & 0o077 != 0 {
        return wrong("other users can access it");
    }
    folder.open_dir(NAME)
}

/// Like [`state_folder`], with an error for the operator. It hides the folder from Git: snapshots of etcd have secrets.
pub fn open_state(folder: &Dir) -> Result<Dir, Error> {
    const IGNORE: &str = ".gitignore";
    let state = state_folder(folder).map_err(|error| {
        Error::new(Kind::Input, "state.unusable", format!(".arcus: {error}"))
            .help("it must be a folder of your own: run as its owner, or `chown` it, and `chmod 700 .arcus`")
    })?;
    if !state.metadata(IGNORE).is_ok_and(|found| found.len() > 0) {
        // If this fails, so does the caller's own file, with a better message.
        let _ = state.write(IGNORE, "*\n");
    }
    Ok(state)
}

/// Opens `.arcus` if it exists. Reading must not create it.
pub fn existing_state_folder(folder: &Dir) -> Option<Dir> {
    folder.symlink_metadata(".arcus").ok()?;
    state_folder(folder).ok()
}

/// Reads a cache in `.arcus`. None: there is none, or it is damaged.
pub fn read_cache<T: DeserializeOwned>(folder: &Dir, name: &str) -> Option<T> {
    serde_json::from_slice(&existing_state_folder(folder)?.read(name).ok()?).ok()
}

/// Stores a value that may be lost. A plan does not create `.arcus`: then nothing is stored.
pub fn write_cache(folder: &Dir, name: &str, value: &impl Serialize) -> Option<()> {
    let state = existing_state_folder(folder)?;
    let new = format!("{name}.new");
    state.write(&new, serde_json::to_vec(value).ok()?).ok()?;
    state.rename(&new, &state, name).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn git_ignores_the_folder_also_if_an_earlier_release_has_created_it() {
        let path = std::env::temp_dir().join(format!("arcus-{}", uuid::Uuid::new_v4().simple()));
        std::fs::create_dir(&path).unwrap();
        let folder = Dir::open_ambient_dir(&path, cap_std::ambient_authority()).unwrap();
        state_folder(&folder).unwrap();
        let state = open_state(&folder).unwrap();
        assert_eq!(state.read_to_string(".gitignore").unwrap(), "*\n");
        std::fs::remove_dir_all(path).unwrap();
    }
}
