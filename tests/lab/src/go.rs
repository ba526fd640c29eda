//! Images of programs that only a Go module has. Only long tests use them, so the lab itself needs no Go.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::folder::Folder;
use crate::world::run;

impl Folder {
    /// Creates a folder at `path` with one image, whose program is this package, such as `example.com/cmd/name@v1.2.3`.
    pub fn of_go_package(path: &Path, package: &str, image: &str) -> Result<Self> {
        let (files, program) = (
            path.join("files"),
            package
                .split('@')
                .next()
                .and_then(|it| it.rsplit('/').next()),
        );
        fs::create_dir_all(path.join("images"))?;
        let mut go = Command::new("go");
        go.args(["install", "-ldflags=-s -w", package])
            .env("CGO_ENABLED", "0")
            .env("GOBIN", &files);
        run(&mut go, None).context("this test needs Go")?;
        let tar = |words: &[&str]| run(Command::new("tar").args(words).current_dir(path), None);
        tar(&["-cf", "layer.tar", "-C", "files", "."])?;
        let digest = Sha256::digest(fs::read(path.join("layer.tar"))?);
        let digest = String::from_iter(digest.iter().map(|byte| format!("{byte:02x}")));
        let config = json!({
            "architecture": "amd64",
            "os": "linux",
            "config": { "Entrypoint": [format!("/{}", program.unwrap_or_default())] },
            "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{digest}")] },
        });
        fs::write(path.join("config.json"), config.to_string())?;
        let manifest =
            json!([{ "Config": "config.json", "RepoTags": [image], "Layers": ["layer.tar"] }]);
        fs::write(path.join("manifest.json"), manifest.to_string())?;
        tar(&[
            "-cf",
            "images/program.tar",
            "manifest.json",
            "config.json",
            "layer.tar",
        ])?;
        Self::at(path)
    }
}
