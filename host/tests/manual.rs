//! The manual agrees with the binary. `host/src/cli/manual.rs` tests the manual's commands.

use crate::common::{Folder, manual};

/// A complete file is a block of YAML with the section `cluster`.
#[test]
fn each_complete_cluster_file_is_valid() {
    let mut files = manual::code();
    files.retain(|code| {
        code.language.as_deref() == Some("yaml")
            && code.text.lines().any(|line| line.starts_with("cluster:"))
    });
    assert!(files.iter().any(|file| file.page == "README.md"));
    for file in files {
        let ran = Folder::with(&file.text).run(&["validate"]);
        assert_eq!(ran.code, 0, "{}: {}", file.page, ran.err);
    }
}

#[test]
fn init_names_the_versions_that_have_not_run() {
    let matrix = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../docs/reference/support-matrix.md"
    );
    let matrix = std::fs::read_to_string(matrix).unwrap();
    let (_, table) = matrix.split_once("| `arcus init` selects |").unwrap();
    let rows = table.lines().skip(2).take_while(|row| !row.is_empty());
    let folder = Folder::new();
    let said = folder.run(&["init"]).err;
    let mut untested = 0;
    for row in rows {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let (program, selected, tested) = (cells[1], cells[2], cells[3]);
        if program == "Kubernetes" {
            let line = format!("version: \"{selected}\"");
            assert!(folder.read("cluster.yaml").contains(&line), "{row}");
        }
        if !tested.contains(selected) {
            untested += 1;
            assert!(said.contains(&format!("{program} {selected}")), "{said}");
        }
    }
    assert_eq!(said.matches("not been tested").count(), untested, "{said}");
}

#[test]
fn the_readme_has_the_settings_that_init_writes() {
    // Words and values, in any order and style. The nodes and the cluster's name and id are the reader's own.
    let settings = |text: &str| {
        let lines = text.lines().filter_map(|it| it.split('#').next());
        let lines = lines.filter(|it| !it.contains("name: ") && !it.contains(" id: "));
        let words = lines.flat_map(|it| it.split([' ', '{', '}', ',']));
        std::collections::BTreeSet::from_iter(words.map(String::from))
    };
    let folder = Folder::new();
    folder.run(&[
        "init",
        "--nodes",
        "10.0.0.11,10.0.0.12,10.0.0.13",
        "--vip",
        "10.0.0.100/24",
    ]);
    let written = folder
        .read("cluster.yaml")
        .replace("preflight:\n  relax: []", "");
    for page in ["README.md", "README.zh-CN.md"] {
        let block = manual::code()
            .into_iter()
            .find(|it| it.page == page && it.text.contains("\nnodes:"));
        assert_eq!(settings(&block.unwrap().text), settings(&written), "{page}");
    }
}
