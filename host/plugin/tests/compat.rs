//! Plugins for earlier contracts run in the same sandbox as others.

use std::path::Path;
use std::time::Duration;

use crate::support;
use crate::support::{Bench, Guest, NOTHING, Parrot, ask, echo, input, manifest, problem};
use arcus_contract::facts::{Answer, Fact, Request};
use arcus_plan::manifest::Manifest;
use arcus_plugin::{Asker, Failure, Kind, Source, componentize, inspect};

/// The contracts of releases 2 to 5: their folder below `wit/`, and their version.
const CONTRACTS: [(&str, &str); 4] = [
    ("v0.1", "@0.1.0"),
    ("v0.2", "@0.2.0"),
    ("v0.3", "@0.3.0"),
    ("v0.4", "@0.4.0"),
];

#[tokio::test]
async fn a_plugin_of_a_release_gets_answers() {
    for (contract, version) in CONTRACTS {
        let plugin = Bench::new()
            .load(&Guest::new(&echo()).frozen(contract))
            .await;
        assert!(plugin.inspection().imports[0].contains(version));
        let desired = plugin.plan(Parrot, &input()).await.unwrap();
        let expected = problem("parrot", "storage-tried asks n1");
        assert_eq!(desired.warnings, [expected]);
    }
}

#[tokio::test]
async fn permissions_apply_to_a_plugin_of_a_release() {
    for (contract, _) in CONTRACTS {
        let mut bench = Bench::new();
        bench.options.permit = std::sync::Arc::new(|_, _| Err(problem("node.denied", "no")));
        let plugin = bench.load(&Guest::new(&echo()).frozen(contract)).await;
        let desired = plugin.plan(Parrot, &input()).await.unwrap();
        assert_eq!(desired.warnings, [problem("node.denied", "no")]);
    }
}

#[tokio::test]
async fn limits_apply_to_a_plugin_of_a_release() {
    for (contract, _) in CONTRACTS {
        let mut bench = Bench::new();
        let limits = &mut bench.options.limits;
        (limits.cpu, limits.transfer, limits.requests) = (Duration::from_secs(1), 10_000, 2);
        // 100 warnings of zeroes.
        let large = format!(
            "(i32.store offset=12 (i32.const {NOTHING}) (i32.const 8192))
         (i32.store offset=16 (i32.const {NOTHING}) (i32.const 100)) (i32.const {NOTHING})"
        );
        for (body, kind, message) in [
            (
                "(loop $ever (br $ever)) (unreachable)",
                Kind::Hang,
                "processor time",
            ),
            (
                "(drop (memory.grow (i32.const 4000))) (unreachable)",
                Kind::Memory,
                "bytes of memory",
            ),
            (
                &format!("{} (unreachable)", ask(3)),
                Kind::Asks,
                "more than 2 probes",
            ),
            (&large, Kind::Output, "too large"),
        ] {
            let plugin = bench.load(&Guest::new(body).frozen(contract)).await;
            let Err(Failure::Call(error)) = plugin.plan(Parrot, &input()).await else {
                panic!("{body} is not stopped");
            };
            assert!(
                error.kind == kind && error.message.contains(message),
                "{error}"
            );
        }
    }
}

#[tokio::test]
async fn types_are_compared_with_the_frozen_contract() {
    for (contract, _) in CONTRACTS {
        let guest = Guest::new("(unreachable)").frozen(contract).wit(
            "fstype: string,\n        /// One mount",
            "fstype: u32,\n        /// One mount",
        );
        let bytes = guest.build();
        let sandbox = Bench::new().sandbox();
        let error = sandbox.load(Source::Bytes("tried", &bytes)).await;
        assert_eq!(error.unwrap_err().cause.code, "plugin.export-type");
    }
}

/// A module without types that exports the functions of a storage plugin of release 1.
fn module_of_release_1() -> Vec<u8> {
    let mut functions = String::new();
    for name in [
        "plan",
        "judge",
        "unfinished",
        "mend",
        "leave",
        "verify",
        "drills",
        "offer",
    ] {
        let interface = if name == "offer" {
            "storage"
        } else {
            "lifecycle"
        };
        functions += &format!(
            r#"(func (export "arcus:plugin/{interface}@0.1.0#{name}") (param i32) (result i32) (unreachable))"#
        );
    }
    wat::parse_str(format!(
        r#"(module (memory (export "memory") 1) {functions}
           (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) (unreachable)))"#
    ))
    .unwrap()
}

const GRANT: &str = "name = \"storage-x\"\nversion = \"1.0.0\"\nconcern = \"storage\"\ncontract = \"0.1\"\nsummary = \"x\"\n[grant]\nactions = [\"file\"]";

#[tokio::test]
async fn a_module_for_release_1_can_still_be_built() {
    let manifest = Manifest::from_toml(GRANT).unwrap();
    let (bytes, inspection) = componentize(&module_of_release_1(), &manifest).unwrap();
    assert_eq!(inspection.manifest, manifest);
    let sandbox = Bench::new().sandbox();
    sandbox.load(Source::Bytes("old", &bytes)).await.unwrap();
}

#[test]
fn a_manifest_of_release_1_needs_its_contract() {
    let old = Manifest::from_toml(GRANT).unwrap();
    let error = componentize(&Guest::new("(unreachable)").module(), &old).unwrap_err();
    assert!(
        error.message.contains("rename it to `[permissions]`"),
        "{error}"
    );
}

#[test]
fn live_steps_and_mixed_versions_are_refused() {
    for (imports, code) in [
        (["handoffs@0.1.0", "session@0.1.0"], "plugin.live-steps"),
        (["types@0.1.0", "log@0.2.0"], "plugin.contract-version"),
    ] {
        let imports = imports.map(|name| format!(r#"(import "arcus:plugin/{name}" (instance))"#));
        let bytes = wat::parse_str(format!("(component {})", imports.concat())).unwrap();
        let section = manifest().to_section();
        let bytes = support::with_section(bytes, arcus_plan::manifest::SECTION, &section);
        assert_eq!(inspect(&bytes).unwrap_err().code, code);
    }
}

#[tokio::test]
async fn checks_of_release_1_keep_their_titles() {
    struct Forwarding;
    #[async_trait::async_trait]
    impl Asker for Forwarding {
        async fn ask(&self, _: &str, requests: Vec<Request>) -> Vec<Answer> {
            vec![Ok(Fact::Sysctl(Some("1".into()))); requests.len()]
        }
    }
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../tests/fixtures/release-1/plugins/cluster/plugins/network-mesh.wasm");
    let sandbox = Bench::new().sandbox();
    let plugin = sandbox.load(Source::File(&path)).await.unwrap();
    let mut input = input();
    input.nodes[0].roles = vec!["compute".into()];
    let verified = plugin.verify(Forwarding, &input).await.unwrap();
    assert_eq!(verified.checks[0].outcome.word(), "passed");
    let title = plugin.title("forward", Some("n1")).unwrap();
    assert_eq!(title.en, "packets are forwarded");
}
