//! Shows the generated files.

use crate::common::{with, world};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::actions::Action;
use arcus_sdk::contract::files::{Content, Piece};
use arcus_sdk::fake::Lab;

/// The content of the file that this step writes. Secrets have their names.
fn written(config: &str, id: &str) -> String {
    let desired = Lab::<Rainbond>::new(with(config, world())).plan();
    let steps = desired.unwrap_or_else(|trouble| panic!("{trouble}")).steps;
    let step = steps.iter().find(|step| step.id == id).unwrap();
    let Action::File(file) = &step.action else {
        panic!("{id} writes no file");
    };
    let Content::Pieces(pieces) = &file.content else {
        panic!("{id} copies a file");
    };
    let piece = |piece: &Piece| match piece {
        Piece::Text(text) => text.clone(),
        secret => format!("\"SECRET {}\"", secret.secret().unwrap()),
    };
    format!(
        "mode {:o}\n{}",
        file.mode,
        pieces.iter().map(piece).collect::<String>()
    )
}

#[test]
fn values_with_everything_in_the_cluster() {
    insta::assert_snapshot!(written("{}", "values:k1"));
}

#[test]
fn values_with_external_services() {
    let config = r#"{
        "database": {"host": "10.99.0.9", "user": "rainbond"},
        "registry": {"host": "registry.example.com:5000", "namespace": "apps", "user": "robot"},
        "images": "registry.example.com/goodrain",
        "storage-class": "nfs"
    }"#;
    insta::assert_snapshot!(written(config, "values:k1"));
}

#[test]
fn storage_class_and_its_provisioner() {
    insta::assert_snapshot!(written("{}", "storage:k1"));
}
