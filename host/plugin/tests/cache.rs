//! Tests of the cache: a valid entry is used, a damaged or untrusted one is not.

use std::{
    fs,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::{Path, PathBuf},
};

use crate::support;
use crate::support::{Bench, Guest, Parrot, echo, input};
use arcus_plugin::{Cache, Embedded, Ignored, Plugin, Source, code_of, digest, inspect};

/// A folder that the cache accepts with every umask.
fn private_folder() -> tempfile::TempDir {
    tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o700))
        .tempdir()
        .unwrap()
}

/// Loads the plugin in a new sandbox, like another run of Arcus.
async fn load(folder: &Path, guest: &Guest) -> Plugin {
    let (plugin, ignored) = load_with_ignored(folder, guest).await;
    assert!(ignored.is_empty(), "{ignored:?}");
    plugin
}

/// Also returns the entries that could not be used.
async fn load_with_ignored(folder: &Path, guest: &Guest) -> (Plugin, Vec<Ignored>) {
    let (tell, reports) = std::sync::mpsc::channel();
    let cache = Cache::open(folder)
        .unwrap()
        .telling(move |ignored| tell.send(ignored.clone()).unwrap());
    let sandbox = Bench::new().with_cache(cache).sandbox();
    let plugin = sandbox
        .load(Source::Bytes("tried", &guest.build()))
        .await
        .unwrap();
    assert_eq!(
        plugin.plan(Parrot, &input()).await.unwrap().warnings.len(),
        1
    );
    (plugin, reports.try_iter().collect())
}

/// Checks that the plugin is compiled again because its entry cannot be used for this reason.
async fn is_compiled_again(folder: &Path, guest: &Guest, reason: &str) -> Plugin {
    let path = entry(folder);
    let (plugin, ignored) = load_with_ignored(folder, guest).await;
    assert!(!plugin.is_cached(), "{reason}");
    assert_eq!(
        ignored,
        [Ignored {
            path,
            reason: reason.into()
        }]
    );
    plugin
}

fn entry(folder: &Path) -> PathBuf {
    let entries: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    assert_eq!(entries.len(), 1, "{entries:?}");
    entries[0].clone()
}

#[tokio::test]
async fn second_run_uses_the_cache() {
    let folder = private_folder();
    let cache = folder.path().join("a/b");
    let guest = Guest::new(&echo());
    assert!(!load(&cache, &guest).await.is_cached());
    assert!(load(&cache, &guest).await.is_cached());
    assert_eq!(fs::metadata(&cache).unwrap().mode() & 0o7777, 0o700);
    assert_eq!(fs::metadata(entry(&cache)).unwrap().mode() & 0o7777, 0o600);
    // Another plugin has its own entry.
    let other = Guest::new(&echo()).more("(func $other)");
    assert!(!load(&cache, &other).await.is_cached());
}

#[tokio::test]
async fn damaged_entry_is_compiled_again() {
    let folder = private_folder();
    let guest = Guest::new(&echo());
    load(folder.path(), &guest).await;
    let path = entry(folder.path());
    let good = fs::read(&path).unwrap();
    // wasmtime itself would accept machine code with a flipped bit.
    let middle = good.len() / 2;
    let flipped: Vec<u8> = good
        .iter()
        .enumerate()
        .map(|(at, byte)| if at == middle { byte ^ 1 } else { *byte })
        .collect();
    for (what, bad) in [
        ("flipped", flipped),
        ("cut", good[..good.len() - 1].to_vec()),
        ("only a header", good[..20].to_vec()),
        ("empty", vec![]),
        ("without its start", good[48..].to_vec()),
        ("text", b"not code".to_vec()),
    ] {
        fs::write(&path, &bad).unwrap();
        is_compiled_again(folder.path(), &guest, "damaged").await;
        // The entry was replaced.
        assert!(fs::read(&path).unwrap() != bad, "{what}");
        assert!(load(folder.path(), &guest).await.is_cached(), "{what}");
    }
}

#[tokio::test]
async fn built_in_plugin_without_machine_code_is_compiled_once_and_announced() {
    let folder = private_folder();
    let bytes = Guest::new(&echo()).build().leak();
    let plugin = Embedded {
        name: "tried",
        roles: "",
        digest: digest(bytes).leak(),
        bytes,
        compiled: &[],
    };
    for (cached, announcements) in [(false, 1), (true, 0)] {
        let (tell, told) = std::sync::mpsc::channel();
        let cache = Cache::open(&folder.path().join("cache"))
            .unwrap()
            .announcing(move || tell.send(()).unwrap());
        let sandbox = Bench::new().with_cache(cache).sandbox();
        let loaded = sandbox.load(Source::Embedded(plugin)).await.unwrap();
        assert_eq!(
            (loaded.is_cached(), told.try_iter().count()),
            (cached, announcements)
        );
    }
}

/// The cached manifest must not give a plugin more permissions than its file has.
#[tokio::test]
async fn changed_manifest_in_the_cache_is_not_used() {
    let folder = private_folder();
    let guest = Guest::new(&echo());
    let bytes = guest.build();
    load(folder.path(), &guest).await;
    assert_eq!(
        *load(folder.path(), &guest).await.inspection(),
        inspect(&bytes).unwrap()
    );
    let path = entry(folder.path());
    let good = fs::read(&path).unwrap();
    let manifest = support::manifest().to_section();
    let at = good
        .windows(manifest.len())
        .position(|window| window == manifest)
        .unwrap();
    let import = b"arcus:plugin/observe@0.5.0";
    let imports = good
        .windows(import.len())
        .rposition(|window| window == import)
        .unwrap();
    for (what, at, text) in [
        ("its name", at, &b"{\"name\":\"storage-y"[..]),
        ("no manifest", at, b"null"),
        ("what it imports", imports, b"arcus:plugin/session"),
        (
            "its length",
            good.len() - 56,
            b"\xff\xff\xff\xff\xff\xff\xff\xff",
        ),
        ("its length, none", good.len() - 56, b"\0\0\0\0\0\0\0\0"),
    ] {
        let mut bad = good.clone();
        bad[at..at + text.len()].copy_from_slice(text);
        assert!(bad != good, "{what}");
        fs::write(&path, &bad).unwrap();
        let plugin = is_compiled_again(folder.path(), &guest, "damaged").await;
        assert_eq!(*plugin.inspection(), inspect(&bytes).unwrap(), "{what}");
    }
}

#[tokio::test]
async fn entry_under_a_wrong_name_is_not_loaded() {
    let folder = private_folder();
    let (one, two) = (
        Guest::new(&echo()),
        Guest::new(&echo()).more("(func $other)"),
    );
    load(folder.path(), &one).await;
    let first = entry(folder.path());
    let code = fs::read(&first).unwrap();
    fs::remove_file(&first).unwrap();
    load(folder.path(), &two).await;
    fs::write(entry(folder.path()), code).unwrap();
    is_compiled_again(folder.path(), &two, "damaged").await;
}

#[tokio::test]
async fn entry_that_others_can_write_to_is_not_loaded() {
    let folder = private_folder();
    let guest = Guest::new(&echo());
    load(folder.path(), &guest).await;
    let path = entry(folder.path());
    fs::set_permissions(&path, fs::Permissions::from_mode(0o666)).unwrap();
    is_compiled_again(
        folder.path(),
        &guest,
        "not private: other users can write to it (mode 0666)",
    )
    .await;
    // A link is not followed.
    let kept = folder.path().join("../kept-elsewhere.bin");
    fs::rename(&path, &kept).unwrap();
    symlink(&kept, &path).unwrap();
    is_compiled_again(
        folder.path(),
        &guest,
        "a path led outside of the filesystem",
    )
    .await;
    fs::remove_file(&kept).unwrap();
}

#[test]
fn folder_that_others_can_write_to_is_refused() {
    let folder = private_folder();
    for (mode, fine) in [
        (0o700, true),
        (0o750, true),
        (0o770, false),
        (0o702, false),
        (0o1777, false),
    ] {
        fs::set_permissions(folder.path(), fs::Permissions::from_mode(mode)).unwrap();
        match Cache::open(folder.path()) {
            Ok(_) => assert!(fine, "{mode:o}"),
            Err(error) => {
                assert!(!fine, "{mode:o}: {error}");
                assert_eq!(code_of(&error), "cache.not-private");
                assert!(
                    error.to_string().contains(&format!("mode {mode:04o}")),
                    "{error}"
                );
            }
        }
    }
    let file = folder.path().join("file");
    fs::write(&file, "").unwrap();
    assert_eq!(code_of(&Cache::open(&file).unwrap_err()), "cache.unusable");
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn folder_of_another_user_is_refused() {
    let folder = private_folder();
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o700)).unwrap();
    std::os::unix::fs::chown(folder.path(), Some(65534), None).unwrap();
    let error = Cache::open(folder.path()).unwrap_err();
    assert!(
        error.to_string().contains("it belongs to user 65534"),
        "{error}"
    );
}

#[tokio::test]
async fn old_entries_are_removed() {
    let folder = private_folder();
    for number in 0..70 {
        fs::write(folder.path().join(format!("old{number}")), "").unwrap();
    }
    load(folder.path(), &Guest::new(&echo())).await;
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 64);
    assert!(load(folder.path(), &Guest::new(&echo())).await.is_cached());
}
