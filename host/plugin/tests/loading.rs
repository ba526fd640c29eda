//! Tests that files which are not usable plugins are refused with a clear error, without running their code.

use std::path::Path;

use crate::support;
use crate::support::{Bench, Guest, echo, manifest, with_section};
use arcus_plan::manifest::Concern;
use arcus_plugin::{
    ComponentError, MAX_SIZE, Sandbox, Source, code_of, componentize, digest, inspect,
};

async fn refused(sandbox: &Sandbox, bytes: &[u8]) -> ComponentError {
    let error = sandbox
        .load(Source::Bytes("tried", bytes))
        .await
        .expect_err("not a plugin");
    assert!(
        error
            .to_string()
            .starts_with("plugin tried cannot be used: "),
        "{error}"
    );
    assert!(!error.cause.help.is_empty());
    error.cause
}

fn section() -> Vec<u8> {
    manifest().to_section()
}

#[test]
fn inspection_lists_manifest_imports_and_exports() {
    let bytes = Guest::new("(unreachable)").required_only().build();
    let inspection = inspect(&bytes).unwrap();
    assert_eq!(inspection.manifest, manifest());
    assert_eq!(
        (inspection.size, inspection.digest),
        (bytes.len(), digest(&bytes))
    );
    assert_eq!(
        inspection.imports,
        [
            "arcus:plugin/log@0.5.0#emit",
            "arcus:plugin/observe@0.5.0#ask"
        ]
    );
    assert_eq!(
        inspection.exports,
        [
            "arcus:plugin/lifecycle@0.5.0#plan",
            "arcus:plugin/lifecycle@0.5.0#verify",
            "arcus:plugin/storage@0.5.0#offer"
        ]
    );
}

/// A component can contain code that runs when it is instantiated (`start`). Neither inspecting nor loading runs it.
#[tokio::test]
async fn inspecting_and_loading_run_no_code() {
    let bytes = Guest::new("(unreachable)")
        .more("(func $forever (loop (br 0))) (start $forever)")
        .build();
    let mut bench = Bench::new();
    bench.options.limits.cpu = std::time::Duration::from_millis(200);
    assert_eq!(inspect(&bytes).unwrap().manifest, manifest());
    let plugin = bench
        .sandbox()
        .load(Source::Bytes("tried", &bytes))
        .await
        .unwrap();
    // A call instantiates the component and so runs that code.
    match plugin.plan(support::Parrot, &support::input()).await {
        Err(arcus_plugin::Failure::Call(error)) => {
            assert_eq!(code_of(&*error), "plugin.hang", "{error}")
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn componentize_is_reproducible() {
    let guest = Guest::new(&echo());
    assert_eq!(guest.build(), guest.build());
}

#[tokio::test]
async fn files_that_are_not_components_are_refused() {
    let sandbox = Bench::new().sandbox();
    let module = Guest::new("(unreachable)").module();
    for (bytes, code, words) in [
        (&b""[..], "plugin.not-wasm", "it is empty"),
        (
            b"#!/bin/sh\nreboot\n",
            "plugin.not-wasm",
            "it is text, not WebAssembly",
        ),
        (
            b"\x7fELF\xff\xff",
            "plugin.not-wasm",
            "it is binary data, not WebAssembly",
        ),
        (
            b"\0asm",
            "plugin.damaged",
            "it is truncated within its header",
        ),
        (
            b"\0asm\x0d\0\x02\0",
            "plugin.damaged",
            "its format version 0d000200 is unknown",
        ),
        (
            &module,
            "plugin.core-module",
            "it is a core module, not a component",
        ),
        (
            &vec![0; MAX_SIZE + 1],
            "plugin.too-large",
            "it has 8388609 bytes, but the limit is 8388608",
        ),
    ] {
        let error = refused(&sandbox, bytes).await;
        assert_eq!((error.code, error.message.as_str()), (code, words));
    }
}

#[tokio::test]
async fn unreadable_files_are_reported() {
    let sandbox = Bench::new().sandbox();
    let folder = tempfile::tempdir().unwrap();
    let good = folder.path().join("good.wasm");
    std::fs::write(&good, Guest::new(&echo()).build()).unwrap();
    let plugin = sandbox.load(Source::File(&good)).await.unwrap();
    assert_eq!(plugin.name(), manifest().name);
    for path in [
        folder.path(),
        Path::new("/dev/zero"),
        &folder.path().join("missing.wasm"),
    ] {
        let error = sandbox.load(Source::File(path)).await.unwrap_err();
        assert_eq!(code_of(&error), "plugin.unreadable", "{error}");
        assert!(
            error.to_string().contains(&path.display().to_string()),
            "{error}"
        );
    }
}

#[tokio::test]
async fn unsupported_contract_version_is_reported() {
    let sandbox = Bench::new().sandbox();
    let guest = Guest::new("(unreachable)").wit("arcus:plugin@0.5.0", "arcus:plugin@0.9.0");
    let error = refused(&sandbox, &guest.raw(&[&section()])).await;
    assert_eq!(error.code, "plugin.contract-version");
    assert!(
        error
            .message
            .starts_with("it was built for 0.9.0 of the contract"),
        "{error}"
    );
    assert!(
        error
            .message
            .ends_with("this version of Arcus supports 0.5.0"),
        "{error}"
    );
}

#[tokio::test]
async fn other_patch_version_of_the_contract_is_supported() {
    let guest = Guest::new(&echo()).wit("arcus:plugin@0.5.0", "arcus:plugin@0.5.7");
    let plugin = Bench::new().load(&guest).await;
    assert_eq!(
        plugin
            .plan(support::Parrot, &support::input())
            .await
            .unwrap()
            .warnings
            .len(),
        1
    );
}

#[tokio::test]
async fn forbidden_imports_are_listed() {
    let sandbox = Bench::new().sandbox();
    // A component that imports WASI, written by hand.
    let wasi = wat::parse_str(
        r#"(component
            (import "wasi:filesystem/preopens@0.2.6" (instance (export "get-directories" (func))))
            (import "wasi:random/random@0.2.6" (instance (export "get-random-u64" (func)))))"#,
    )
    .unwrap();
    let error = refused(&sandbox, &wasi).await;
    assert_eq!(error.code, "plugin.imports-wasi");
    assert_eq!(
        error.message,
        "it imports 2 interfaces of the operating system, which plugins cannot use: `wasi:filesystem/preopens@0.2.6`, `wasi:random/random@0.2.6`"
    );
    for (import, named) in [
        (
            r#"(import "arcus:plugin/log@0.5.0" (instance (export "shout" (func))))"#,
            "`arcus:plugin/log@0.5.0#shout`",
        ),
        (
            r#"(import "evil:corp/run@1.0.0" (instance (export "sh" (func))))"#,
            "`evil:corp/run@1.0.0#sh`",
        ),
        (r#"(import "bare" (func))"#, "`bare`"),
        (r#"(import "module" (core module))"#, "`module`"),
    ] {
        let error = refused(
            &sandbox,
            &wat::parse_str(format!("(component {import})")).unwrap(),
        )
        .await;
        assert_eq!(error.code, "plugin.imports");
        assert!(error.message.contains(named), "{error}");
    }
}

#[tokio::test]
async fn missing_and_invalid_manifests_are_reported() {
    let sandbox = Bench::new().sandbox();
    let guest = Guest::new("(unreachable)");
    assert_eq!(
        refused(&sandbox, &guest.raw(&[])).await.code,
        "plugin.manifest-missing"
    );
    for (sections, words) in [
        (&[&b"{"[..]][..], "cannot parse"),
        (&[b"\xff\xfe"], "cannot parse"),
        (&[b"{\"name\":\"storage-x\"}"], "missing field"),
        (&[&section(), &section()], "it has 2 manifests"),
        (
            &[&vec![b' '; 300 << 10]],
            "its manifest has 307200 bytes, but the limit is 262144",
        ),
    ] {
        let error = refused(&sandbox, &guest.raw(sections)).await;
        assert_eq!(error.code, "plugin.manifest-wrong");
        assert!(error.message.contains(words), "{error}");
    }
    // A manifest in the core module does not count.
    let hidden = with_section(guest.module(), arcus_plan::manifest::SECTION, &section());
    let encoded = wit_component::ComponentEncoder::default()
        .module(&hidden)
        .unwrap()
        .encode()
        .unwrap();
    assert_eq!(
        refused(&sandbox, &encoded).await.code,
        "plugin.manifest-missing"
    );
}

#[tokio::test]
async fn concern_and_exports_must_match() {
    let guest = Guest::new("(unreachable)");
    let mut other = manifest();
    other.concern = arcus_plan::manifest::Concern::Network;
    other.name = "network-tried".into();
    let error = componentize(&guest.module(), &other).unwrap_err();
    assert_eq!(error.code, "plugin.concern");
    assert_eq!(
        error.message,
        "its manifest has the concern `network`, but it exports the functions of `storage`"
    );
    // A component without exports.
    let empty = with_section(
        wat::parse_str("(component)").unwrap(),
        arcus_plan::manifest::SECTION,
        &section(),
    );
    let error = refused(&Bench::new().sandbox(), &empty).await;
    assert_eq!(error.code, "plugin.export-missing");
    assert!(
        error.message.contains("`lifecycle.plan`") && error.message.contains("`storage.offer`"),
        "{error}"
    );
}

#[tokio::test]
async fn functions_with_wrong_types_are_refused_at_loading() {
    let sandbox = Bench::new().sandbox();
    let guest = Guest::new("(unreachable)").wit(
        "plan: func(input: input) -> result<desired, list<problem>>;",
        "plan: func(input: input) -> result<desired, list<string>>;",
    );
    let error = refused(&sandbox, &guest.raw(&[&section()])).await;
    assert_eq!(error.code, "plugin.export-type");
    assert!(error.message.contains("`lifecycle.plan`"), "{error}");
    let guest = Guest::new("(unreachable)").wit(
        "enum level { debug, info, warn }",
        "enum level { debug, info, warn, fatal }",
    );
    let error = refused(&sandbox, &guest.raw(&[&section()])).await;
    assert_eq!(error.code, "plugin.import-type", "{error}");
}

/// Small code with nested loops and many variables, which would take minutes to compile.
#[tokio::test]
async fn code_that_compiles_too_slowly_is_refused() {
    let (loops, variables) = (300, 300);
    let sets: String = (1..=variables)
        .map(|n| {
            format!(
                "(local.set {n} (i64.add (local.get {}) (i64.const 1)))",
                n % variables + 1
            )
        })
        .collect();
    let more = format!(
        "(func $deep (param i32) (local {}) {}{sets}{})",
        "i64 ".repeat(variables),
        "(loop ".repeat(loops),
        "(br_if 0 (local.get 0)))".repeat(loops)
    );
    let start = std::time::Instant::now();
    let error = refused(
        &Bench::new().sandbox(),
        &Guest::new("(unreachable)").more(&more).build(),
    )
    .await;
    assert_eq!(error.code, "plugin.too-complex", "{error}");
    assert!(start.elapsed() < std::time::Duration::from_secs(20));
}

#[tokio::test]
async fn compiling_times_out() {
    let mut bench = Bench::new();
    bench.options.limits.compile = std::time::Duration::from_millis(1);
    let more: String = (0..5_000)
        .map(|n| format!("(func (result i32) (i32.const {n}))"))
        .collect();
    let error = refused(
        &bench.sandbox(),
        &Guest::new("(unreachable)").more(&more).build(),
    )
    .await;
    assert_eq!(
        (error.code, error.message.as_str()),
        ("plugin.compile", "compiling it timed out after 0.001 s")
    );
}

/// Loads a plugin of every concern. That fails if a Rust type differs from the contract in `wit/`.
#[tokio::test]
async fn rust_types_match_the_contract() {
    use arcus_plan::manifest::Concern;
    for concern in [
        Concern::Preflight,
        Concern::Storage,
        Concern::Network,
        Concern::Gateway,
        Concern::Kubernetes,
        Concern::Platform,
        Concern::Migration,
        Concern::Ingress,
        Concern::Agent,
    ] {
        let plugin = Bench::new()
            .load(&Guest::of(concern, "(i32.const 1024)"))
            .await;
        let input = support::input();
        let answered = match concern {
            Concern::Preflight => plugin.inspect(support::Parrot, &input).await.map(drop),
            Concern::Storage => plugin.offer_storage(&input).await.map(drop),
            Concern::Network => plugin.offer_network(&input).await.map(drop),
            Concern::Gateway => plugin.offer_gateway(&input).await.map(drop),
            Concern::Kubernetes => plugin.offer_kubernetes(&input).await.map(drop),
            Concern::Platform => plugin.requirements(&input).await.map(drop),
            Concern::Ingress
            | Concern::Agent
            | Concern::Addons
            | Concern::Machines
            | Concern::Backup => plugin.plan(support::Parrot, &input).await.map(drop),
            Concern::Migration => plugin.rollback(support::Parrot, &input).await.map(drop),
        };
        answered.unwrap();
    }
}

mod fuzz {
    use std::time::Duration;

    use super::*;

    /// Where to damage a file. Each try can compile it, so only `cargo xtask fuzz` tries all places at this distance.
    fn places(file: &[u8], distance: usize) -> impl Iterator<Item = usize> {
        let is_long = std::env::var_os(arcus_fuzz::SECONDS).is_some();
        (0..file.len()).step_by(if is_long { distance } else { 7 * distance })
    }

    #[tokio::test]
    async fn truncated_files_are_refused() {
        let sandbox = Bench::new().sandbox();
        let good = Guest::new(&echo()).build();
        for end in places(&good, 31).chain([good.len() - 1]) {
            let error = refused(&sandbox, &good[..end]).await;
            // If cut at the end of a section, it can be a valid component that lacks the rest.
            let codes = [
                "plugin.not-wasm",
                "plugin.damaged",
                "plugin.manifest-missing",
                "plugin.compile",
            ];
            assert!(codes.contains(&error.code), "cut at {end}: {error:?}");
        }
    }

    #[tokio::test]
    async fn flipped_bits_never_crash_the_host() {
        let sandbox = Bench::new().sandbox();
        let good = Guest::new(&echo()).build();
        let (mut loaded, mut refused) = (0, 0);
        for at in places(&good, 37) {
            let mut bad = good.clone();
            bad[at] ^= 1 << (at % 8);
            match sandbox.load(Source::Bytes("flipped", &bad)).await {
                // The bit was in a name or a constant, so this is a different plugin with a different digest.
                Ok(plugin) => {
                    loaded += 1;
                    assert_ne!(plugin.digest(), digest(&good));
                    let _ = plugin.plan(support::Parrot, &support::input()).await;
                }
                Err(error) => {
                    refused += 1;
                    assert!(code_of(&error).starts_with("plugin."), "{error}");
                }
            }
        }
        assert!(
            refused > loaded / 10,
            "{refused} of {} refused",
            refused + loaded
        );
    }

    /// Damaged and recombined components are refused with an error, or work like any other. They never cause a panic or
    /// a hang.
    #[test]
    fn components() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let mut bench = Bench::new();
        bench.options.limits.cpu = Duration::from_millis(50);
        let sandbox = runtime.block_on(async { bench.sandbox() });
        let (good, other) = (
            Guest::new(&echo()).build(),
            Guest::of(Concern::Network, "(unreachable)").build(),
        );
        arcus_fuzz::bytes(
            &[&good, &other],
            &[
                "arcus:manifest",
                "arcus:plugin/observe@0.5.0",
                "wasi:cli/environment@0.2.6",
                "\0asm",
                "\u{d}\0\u{1}\0",
            ],
            |bytes| match inspect(bytes) {
                Err(error) => assert!(
                    error.code.starts_with("plugin.")
                        && !error.message.is_empty()
                        && !error.help.is_empty(),
                    "{error:?}"
                ),
                Ok(inspection) => {
                    assert_eq!(
                        (inspection.size, inspection.digest.as_str()),
                        (bytes.len(), digest(bytes).as_str())
                    );
                    runtime.block_on(async {
                        if let Ok(plugin) = sandbox.load(Source::Bytes("tried", bytes)).await {
                            let _ = plugin.plan(support::Parrot, &support::input()).await;
                        }
                    });
                }
            },
        );
    }
}
