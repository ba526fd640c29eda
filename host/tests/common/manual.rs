//! Finds the code in the pages of the manual. `host/src/cli/manual.rs` uses this file, too.

use std::fs;
use std::path::{Path, PathBuf};

/// A fenced block, or text in backticks.
pub struct Code {
    pub page: String,
    /// The word after the fence, such as `yaml`. Text in backticks has none.
    pub language: Option<String>,
    pub text: String,
}

/// All code in the READMEs of the repository and of the plugins, and in `docs/`.
pub fn code() -> Vec<Code> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pages = vec![root.join("README.md"), root.join("README.zh-CN.md")];
    add_pages(&root.join("docs"), &mut pages);
    add_pages(&root.join("plugins"), &mut pages);
    let mut found = Vec::new();
    for path in pages {
        let mut add = |language: Option<&str>, text: String| {
            found.push(Code {
                page: path.strip_prefix(&root).unwrap().display().to_string(),
                language: language.map(str::to_owned),
                text,
            });
        };
        let page = fs::read_to_string(&path).unwrap();
        for prose in page.split("```").step_by(2) {
            for text in prose.split('`').skip(1).step_by(2) {
                add(None, text.replace('\n', " "));
            }
        }
        for block in page.split("```").skip(1).step_by(2) {
            let (language, text) = block.split_once('\n').unwrap_or_default();
            // In a list, all lines are indented like the closing fence.
            let indent = text.rsplit('\n').next().unwrap_or_default();
            let lines = text.lines().map(|it| it.strip_prefix(indent).unwrap_or(it));
            add(Some(language), Vec::from_iter(lines).join("\n"));
        }
    }
    found
}

fn add_pages(folder: &Path, pages: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            add_pages(&path, pages);
        } else if path.extension().is_some_and(|it| it == "md") {
            pages.push(path);
        }
    }
}
