//! Changes of the names, charts, values and secrets of add-ons that run.

use crate::{with, world};
use arcus_addons::Addons;
use arcus_changes::*;
use arcus_sdk::fake::{Fixture, World};

const STAYS: Outcome = Warned("addons.unlisted");

/// What Helm has installed.
fn releases(world: &World) -> String {
    let all = (world.memory.iter()).filter(|(key, _)| key.starts_with("release "));
    all.map(|(_, input)| input.as_str()).collect()
}

/// Gives the artifact the name of its file as its content.
fn name_file(fixture: &mut Fixture, artifact: &str, path: &Value) {
    *fixture = fixture
        .clone()
        .artifact(artifact, path.to_string().as_bytes());
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    let published = |name: &str, chart: &str| json!({ "name": name, "chart": chart, "repository": "https://one.example", "version": "1.2.3" });
    let local = json!({ "name": "shop", "chart": "shop.tgz" });
    let manifest = json!({ "name": "notes", "manifest": "notes.yaml" });
    let login = |user: &str| json!({ "user": user, "password": format!("<secret:{user}>") });
    let downloaded = Unchanged("only the download of a new version uses it");
    let second = |row: Row, entry: &Value| row.with("/1", entry.clone());
    Table::<Addons>::new(json!([published("database", "pg")]), |config| {
        with(config, world())
    })
    .harmless(&["/*/version", "/*/wait", "/*/wait-minutes"])
    .view(releases)
    .check([
        add("/1", published("cache", "redis"), Applied).seen_as("https://one.example", ""),
        add("/1", published("reports", "pg"), Applied).seen_as("https://one.example", ""),
        add("/1", manifest.clone(), Applied).seen_as("notes.yaml", ""),
        delete("/1", published("cache", "redis"), STAYS),
        delete("/1", manifest.clone(), STAYS),
        change(
            "/0",
            published("database", "pg"),
            published("cache", "redis"),
            Applied,
        )
        .keeps_old(),
        change("/0/name", "database", "orders", Consent("data-loss:orders")).keeps_old(),
        change("/0/name", "database", "orders", Consent("data-loss:orders"))
            .and("/0/version", "2.0.0")
            .keeps_old(),
        second(
            change("/1/name", "shop", "store", Consent("data-loss:store")),
            &local,
        )
        .keeps_old(),
        add("/0/namespace", "north", Consent("data-loss:database")),
        change(
            "/0/namespace",
            "north",
            "south",
            Consent("data-loss:database"),
        )
        .keeps_old(),
        delete("/0/namespace", "north", Consent("data-loss:database"))
            .keeps_old()
            .seen_as("null", "default database"),
        change("/0/chart", "pg", "mysql", Applied),
        second(
            change("/1/manifest", "one.yaml", "two.yaml", Applied),
            &manifest,
        )
        .also(|fixture, path| name_file(fixture, "addon-notes", path)),
        change(
            "/0/repository",
            "https://one.example",
            "https://two.example",
            downloaded,
        ),
        each("/0/login", login("eva"), login("bob"), downloaded),
        each("/0/values/host", "one.example", "two.example", Applied),
        each(
            "/0/values-files",
            json!(["one.yaml"]),
            json!(["two.yaml"]),
            Applied,
        )
        .also(|fixture, paths| name_file(fixture, "values-database-0", paths)),
        each("/0/secrets/login/user", "eva", "bob", Applied),
        change("secret:word", "first", "second", Applied)
            .with("/0/values/password", "<secret:word>"),
        delete(
            "secret:word",
            "first",
            Unchanged("the control planes keep it"),
        )
        .with("/0/values/password", "<secret:word>"),
    ]);
}
