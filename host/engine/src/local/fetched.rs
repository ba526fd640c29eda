//! Files fetched from nodes, in `.arcus/kept/` on the local machine. Each fetch creates a new file. The index maps
//! files to nodes and names.

use std::io::Write as _;

use arcus_plan::file_match::Kept;
use cap_std::fs::{Dir, OpenOptions, OpenOptionsExt as _};
use serde::{Deserialize, Serialize};

use crate::local::folder::existing_state_folder;
use crate::local::stored;
use crate::model::error::Error;
use crate::model::time::now;

const FOLDER: &str = "kept";
const INDEX: &str = "kept/index.jsonl";
/// Version of the format of a line.
const FORMAT: u32 = 1;

/// One line of the index.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Line {
    #[serde(default = "stored::oldest")]
    format: u32,
    node: String,
    name: String,
    file: String,
    sha256: String,
    size: u64,
    at: String,
}

fn read_index(state: &Dir) -> Result<Vec<Line>, Error> {
    let read = || {
        let bytes = stored::content(state, INDEX)?.unwrap_or_default();
        stored::parse_lines(&bytes, FORMAT, serde_json::from_value)
    };
    read().map_err(|why| why.error(INDEX, "files are fetched again when a step needs them"))
}

/// Fails if the index is newer or damaged.
pub fn check(state: &Dir) -> Result<(), Error> {
    read_index(state).map(drop)
}

/// The files that were fetched so far and still exist, with their nodes and names.
pub fn kept_files(folder: &Dir) -> Result<Vec<(String, String, Kept)>, Error> {
    let Some(state) = existing_state_folder(folder) else {
        return Ok(Vec::new());
    };
    let exists = |line: &Line| {
        let meta = state.metadata(format!("{FOLDER}/{}", line.file));
        meta.is_ok_and(|meta| meta.len() == line.size)
    };
    let kept = |Line {
                    node,
                    name,
                    sha256,
                    size,
                    ..
                }| (node, name, Kept { sha256, size });
    Ok(read_index(&state)?
        .into_iter()
        .filter(exists)
        .map(kept)
        .collect())
}

/// A file that is being fetched.
pub struct FetchedFiles {
    state: Dir,
    file: cap_std::fs::File,
    line: Line,
}

impl FetchedFiles {
    /// Creates a file with mode 0600, named after the run, the node and `name`.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn begin(state: &Dir, run: &str, node: &str, name: &str) -> std::io::Result<Self> {
        use cap_std::fs::{DirBuilder, DirBuilderExt as _};
        if state.symlink_metadata(FOLDER).is_err() {
            let mut builder = DirBuilder::new();
            builder.mode(0o700);
            state.create_dir_with(FOLDER, &builder)?;
        }
        // A second attempt in the same run gets a new file.
        let mut number = 0;
        loop {
            let suffix = if number == 0 {
                String::new()
            } else {
                format!(".{number}")
            };
            let file = format!("{run}{suffix}-{node}-{name}");
            match state.open_with(
                format!("{FOLDER}/{file}"),
                OpenOptions::new().write(true).create_new(true).mode(0o600),
            ) {
                Ok(opened) => {
                    let line = Line {
                        format: FORMAT,
                        node: node.into(),
                        name: name.into(),
                        file,
                        sha256: String::new(),
                        size: 0,
                        at: String::new(),
                    };
                    return Ok(Self {
                        state: state.try_clone()?,
                        file: opened,
                        line,
                    });
                }
                Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists && number < 100 => {
                    number += 1
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// If they cannot be written, for example because the disk is full.
    pub fn write(&mut self, bytes: &[u8]) -> std::io::Result<()> {
        self.line.size += bytes.len() as u64;
        self.file.write_all(bytes)
    }

    /// Finishes the file and adds it to the index. Returns its digest, size and path.
    ///
    /// # Errors
    /// If it cannot be written to disk.
    pub fn end(mut self, sha256: String) -> std::io::Result<(Kept, String)> {
        self.file.sync_all()?;
        (self.line.sha256, self.line.at) = (sha256, now());
        let mut text = serde_json::to_vec(&self.line)?;
        text.push(b'\n');
        let mut index = self.state.open_with(
            INDEX,
            OpenOptions::new().append(true).create(true).mode(0o600),
        )?;
        index.write_all(&text)?;
        index.sync_data()?;
        Ok((
            Kept {
                sha256: self.line.sha256,
                size: self.line.size,
            },
            format!(".arcus/{FOLDER}/{}", self.line.file),
        ))
    }

    /// Deletes the incomplete file.
    pub fn discard(self) {
        let _ = self
            .state
            .remove_file(format!("{FOLDER}/{}", self.line.file));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::folder::open_state;
    use crate::testing::{TestEngine, answering, not_simulated, released};

    #[tokio::test]
    async fn the_index_of_a_release_opens_and_is_continued() {
        for index in &released("migration/dot-arcus/kept/index.jsonl") {
            let engine = TestEngine::new(answering(|_, _| Err(not_simulated()))).await;
            let state = open_state(&engine.site().folder).unwrap();
            let mut file = FetchedFiles::begin(&state, "r1", "m1", "new.db").unwrap();
            state.write(INDEX, index).unwrap();
            file.write(b"data").unwrap();
            file.end("ab".into()).unwrap();

            let mut lines = read_index(&state).unwrap();
            let new = lines.pop().unwrap();
            assert_eq!((new.file.as_str(), new.size), ("r1-m1-new.db", 4));
            assert_eq!(lines.len(), index.lines().count());
            for (line, text) in lines.iter().zip(index.lines()) {
                let mut stored: serde_json::Value = serde_json::from_str(text).unwrap();
                stored["format"] = 1.into();
                assert_eq!(serde_json::to_value(line).unwrap(), stored);
            }
        }
    }
}
