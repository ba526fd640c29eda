//! Attacks on an operator: a cluster file from a pull request, and hostile nodes. The results are written to
//! `docs/reference/attacks.md`.

mod files;
mod nodes;
mod operator;

use arcus_tests::{Scenes, page};

const PAGE: &str = "docs/reference/attacks.md";

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn hostile_cluster_file_has_no_access_to_the_operators_machine() {
    let mut scenes = Scenes::default();
    let mut rows = Vec::new();
    files::play(&mut scenes, &mut rows);
    scenes.play("docs/reference/attacks.md is up to date", || {
        page::table(PAGE, "| Cluster file | Defence | Error |", &rows)
    });
    scenes.end();
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long attacks"]
fn hostile_node_is_reported_and_cannot_control_the_terminal() {
    let mut scenes = Scenes::default();
    let mut rows = Vec::new();
    nodes::play(&mut scenes, &mut rows);
    scenes.play("docs/reference/attacks.md is up to date", || {
        page::table(PAGE, "| Node | Defence | Error |", &rows)
    });
    scenes.end();
}
