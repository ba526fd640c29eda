//! A plugin of a third party: built without the SDK, approved at a terminal, and known by who signed it.

use std::path::PathBuf;

use crate::common::{Folder, Ran, Terminal, write_private};
use arcus_component::componentize;
use arcus_plan::manifest::Manifest;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use blake2::{Blake2b512, Digest as _};
use ed25519_dalek::{Signer as _, SigningKey};

const FILE: &str = "\
cluster: { name: demo, id: 4f1c2f0e-7d57-4c9e-9c5e-3b1d6c1e9a01 }
nodes:
  - { name: manage01, address: 10.99.0.11, ssh: { address: 127.99.0.11, port: 9 }, roles: [manage, gateway] }
  - { name: compute01, address: 10.99.0.21, ssh: { address: 127.99.0.21, port: 9 }, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, ssh: { address: 127.99.0.22, port: 9 }, roles: [compute] }
storage: { use: wat }
";

/// `tests/wat-plugin` with one more permission, which amounts to root.
fn component() -> Vec<u8> {
    let source = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../tests/wat-plugin");
    let manifest = std::fs::read_to_string(source.join("manifest.toml"))
        .unwrap()
        .replace(
            "actions = [\"directory\"]",
            "actions = [\"directory\", \"package\"]\npackages = [\"nfs-common\"]",
        );
    let module = wat::parse_file(source.join("plugin.wat")).unwrap();
    let manifest = Manifest::from_toml(&manifest).unwrap();
    assert!(
        !manifest.permissions.packages.is_empty(),
        "the plugin has changed"
    );
    componentize(&module, &manifest).unwrap().0
}

/// Its sha256.
fn digest() -> String {
    arcus_component::digest(&component())
}

/// A minisign key for tests, made from one byte.
struct Author(u8);

impl Author {
    fn secret(&self) -> SigningKey {
        SigningKey::from_bytes(&[self.0; 32])
    }

    /// The public key, as a policy has it.
    fn key(&self) -> String {
        let public = self.secret().verifying_key().to_bytes();
        BASE64.encode([&b"Ed"[..], &[self.0; 8], &public].concat())
    }

    /// A detached signature of these bytes, as minisign writes it.
    fn sign(&self, signed: &[u8]) -> String {
        let comment = "a test";
        let signature = self.secret().sign(&Blake2b512::digest(signed)).to_bytes();
        let whole = self
            .secret()
            .sign(&[&signature, comment.as_bytes()].concat())
            .to_bytes();
        format!(
            "untrusted comment: signature of a test key\n{}\ntrusted comment: {comment}\n{}\n",
            BASE64.encode([&b"ED"[..], &[self.0; 8], &signature].concat()),
            BASE64.encode(whole)
        )
    }
}

/// The text of a policy that knows one key.
fn policy(name: &str, author: &Author) -> String {
    format!("[keys]\n{name} = \"{}\"\n", author.key())
}

const ACME: Author = Author(b'A');
const OTHER: Author = Author(b'B');

/// An operator's folder, and what is theirs outside of it.
struct Desk {
    folder: Folder,
    side: tempfile::TempDir,
    /// Where the author left the component.
    offered: PathBuf,
}

impl Desk {
    fn new() -> Self {
        let side = tempfile::tempdir().unwrap();
        let offered = side.path().join("storage-wat.wasm");
        std::fs::write(&offered, component()).unwrap();
        Self {
            folder: Folder::with(FILE),
            side,
            offered,
        }
    }

    /// With the component signed, and this policy.
    fn signed(policy: &str) -> Self {
        let desk = Self::new();
        std::fs::write(desk.signature(), ACME.sign(&component())).unwrap();
        desk.policy(policy);
        desk
    }

    /// Where the signature of the offered component lies.
    fn signature(&self) -> PathBuf {
        self.offered.with_extension("wasm.minisig")
    }

    /// Adds the component as it is offered.
    fn add(&self) -> Ran {
        self.run(&["plugin", "add", &self.offered.display().to_string()])
    }

    fn policy(&self, text: &str) {
        write_private(&self.side.path().join("arcus/policy.toml"), text);
    }

    fn environment(&self) -> [(&str, &str); 2] {
        let side = self.side.path().to_str().unwrap();
        [("XDG_STATE_HOME", side), ("XDG_CONFIG_HOME", side)]
    }

    fn run(&self, arguments: &[&str]) -> Ran {
        let arguments = [arguments, &["-o", "json"]].concat();
        self.folder.run_with(&arguments, &self.environment(), "")
    }

    fn on_terminal(&self, arguments: &[&str]) -> Terminal {
        self.folder.on_terminal(arguments, &self.environment())
    }

    #[track_caller]
    fn refused(&self, arguments: &[&str], code: i32, name: &str) {
        self.run(arguments).must_fail(code, name);
    }

    /// The plugin, as `plugin list` shows it.
    fn listed(&self) -> serde_json::Value {
        let list = self.run(&["plugin", "list"]).json();
        let mut plugins = list["plugins"].as_array().unwrap().iter();
        let listed = plugins.find(|plugin| plugin["name"] == "storage-wat");
        listed.unwrap().clone()
    }
}

/// Written in WebAssembly's own text: `tests/wat-plugin`.
#[test]
fn a_plugin_without_the_sdk_is_one_like_any_other() {
    let source = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../tests/wat-plugin");
    let desk = Desk::new();
    std::fs::copy(
        source.join("manifest.toml"),
        desk.folder.path().join("manifest.toml"),
    )
    .unwrap();
    std::fs::write(
        desk.folder.path().join("plugin.wasm"),
        wat::parse_file(source.join("plugin.wat")).unwrap(),
    )
    .unwrap();
    let built = desk.run(&["plugin", "build", "--module", "plugin.wasm"]);
    assert_eq!(built.code, 0, "{built:?}");
    let inspected = desk
        .run(&["plugin", "inspect", "./storage-wat.wasm"])
        .json();
    assert_eq!(
        inspected["imports"],
        serde_json::json!(["arcus:plugin/observe@0.5.0#ask"])
    );
    // Its world is guessed from its manifest: ten machines, of each role.
    let tried = desk.run(&["plugin", "test", "storage-wat.wasm"]);
    assert_eq!(tried.code, 0, "{tried:?}");
    let trials = tried.json()["trials"].as_array().unwrap().clone();
    assert!(
        trials.len() >= 13
            && trials
                .iter()
                .all(|trial| trial["outcome"]["result"] == "passed"),
        "{trials:#?}"
    );
    // Without permission to write, the host refuses its plan.
    let manifest = desk.folder.read("manifest.toml");
    desk.folder.write(
        "manifest.toml",
        &manifest.replace("write = [\"/srv/wat", "write = [\"/srv/other"),
    );
    let built = desk.run(&["plugin", "build", "--module", "plugin.wasm"]);
    assert_eq!(built.code, 0, "{built:?}");
    let tried = desk.run(&["plugin", "test", "storage-wat.wasm"]);
    tried.must_fail(6, "plugin.not-conforming");
    assert!(tried.out.contains("/srv/wat"), "{tried:?}");
    assert_eq!(
        tried.json()["trials"].as_array().unwrap().len(),
        trials.len()
    );
    // A file that is no module, then a module without the exports of its concern.
    std::fs::write(desk.folder.path().join("text.wasm"), "(module)").unwrap();
    desk.refused(
        &["plugin", "build", "--module", "text.wasm"],
        3,
        "plugin.encode",
    );
    std::fs::write(
        desk.folder.path().join("empty.wasm"),
        wat::parse_str("(module)").unwrap(),
    )
    .unwrap();
    desk.refused(
        &["plugin", "build", "--module", "empty.wasm"],
        3,
        "plugin.export-missing",
    );
    desk.refused(
        &["plugin", "build", "--module", "nowhere.wasm"],
        3,
        "plugin.no-module",
    );
}

/// Its offer is a network of its own, and Rainbond's installer brings one always: `validate` knows, whatever the plugin is called.
#[test]
fn what_a_platform_cannot_use_of_the_others_offers_is_told_before_any_node_is_asked() {
    const OFFER: &str = "(func (export \"arcus:plugin/storage@0.5.0#offer\")";
    let source = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../tests/wat-plugin");
    let (module, manifest) = ["plugin.wat", "manifest.toml"]
        .map(|name| std::fs::read_to_string(source.join(name)).unwrap())
        .into();
    let other = "(data (i32.const 256) \"mesh\") (data (i32.const 264) \"10.244.0.0/16\")
      (func (export \"arcus:plugin/network@0.5.0#offer\") (param $input i32) (result i32)
        (call $text (i32.add (global.get $result) (i32.const 4)) (i32.const 256) (i32.const 4))
        (call $text (i32.add (global.get $result) (i32.const 12)) (i32.const 264) (i32.const 13))
        (i32.store8 offset=20 (global.get $result) (i32.const BROUGHT))
        (global.get $result))
      (func";
    assert_eq!(module.matches(OFFER).count(), 1, "the plugin has changed");
    let desk = Desk::new();
    desk.folder
        .write("manifest.toml", &manifest.replace("storage", "network"));
    for (brought, words) in [
        ("0", "mesh cannot run beside it"),
        ("1", "does not support the network mesh"),
    ] {
        let module = module.replace(OFFER, &other.replace("BROUGHT", brought));
        std::fs::write(
            desk.folder.path().join("plugin.wasm"),
            wat::parse_str(&module).unwrap(),
        )
        .unwrap();
        let built = desk.run(&["plugin", "build", "--module", "plugin.wasm"]);
        assert_eq!(built.code, 0, "{built:?}");
        let alone = FILE.split_once("storage:").unwrap().0.to_owned()
            + "storage: { use: nfs, nfs: { server: 10.99.0.9, export: /srv/data } }\nnetwork: { use: wat }\n";
        desk.folder.write("cluster.yaml", &alone);
        let verb = if brought == "0" {
            &["plugin", "add", "./network-wat.wasm"][..]
        } else {
            &["plugin", "update", "network-wat"]
        };
        assert_eq!(desk.run(verb).code, 0);
        let digest = desk
            .run(&["plugin", "inspect", "./network-wat.wasm"])
            .json()["digest"]
            .as_str()
            .unwrap()
            .to_owned();
        assert_eq!(
            desk.run(&["plugin", "approve", "network-wat", "--digest", &digest])
                .code,
            0
        );
        let valid = desk.run(&["validate"]);
        assert_eq!(valid.code, 0, "{valid:?}");
        desk.folder.write(
            "cluster.yaml",
            &format!(
                "{alone}platform: {{ use: rainbond-5, rainbond-5: {{ version: \"5.1\" }} }}\n"
            ),
        );
        desk.refused(&["validate"], 3, "rainbond.network");
        let told = desk.run(&["validate"]).json()["error"].clone();
        let trouble = &told["troubles"][0];
        assert!(
            trouble["message"].as_str().unwrap().contains(words)
                && trouble["help"].is_string()
                && trouble["plugin"] == "platform-rainbond-5",
            "{told:#}"
        );
    }
}

#[test]
fn a_backup_plugin_that_would_miss_the_offered_disks_is_refused() {
    const MODULE: &str = include_str!("../../tests/wat-plugin/plugin.wat");
    const MANIFEST: &str = include_str!("../../tests/wat-plugin/manifest.toml");
    // `ok` and `some`, with source and fstype.
    const DISKS: &str = r#"(func (export "arcus:plugin/disks@0.5.0#offer") (param i32) (result i32)
        (i32.store8 offset=4 (global.get $result) (i32.const 1))
        (call $text (i32.add (global.get $result) (i32.const 16)) (i32.const 192) (i32.const 19))
        (call $text (i32.add (global.get $result) (i32.const 24)) (i32.const 224) (i32.const 4))
        (global.get $result))"#;
    let desk = Desk::new();
    let install = |module: &str, manifest: &str| {
        let manifest = Manifest::from_toml(manifest).unwrap();
        let (bytes, _) = componentize(&wat::parse_str(module).unwrap(), &manifest).unwrap();
        std::fs::write(desk.folder.path().join("new.wasm"), &bytes).unwrap();
        assert_eq!(desk.run(&["plugin", "add", "./new.wasm"]).code, 0);
        let digest = arcus_component::digest(&bytes);
        let approved = desk.run(&["plugin", "approve", &manifest.name, "--digest", &digest]);
        assert_eq!(approved.code, 0, "{approved:?}");
    };
    let (lifecycle, offer) = MODULE.split_at(MODULE.rfind("(func").unwrap());
    install(
        &format!("{lifecycle}{DISKS}{offer}"),
        &MANIFEST.replace("/srv/wat", "/srv/arcus-disks"),
    );
    let valid = desk.run(&["validate"]);
    assert_eq!(valid.code, 0, "{valid:?}");
}

#[test]
fn at_a_terminal_its_name_is_typed() {
    let desk = Desk::new();
    assert_eq!(desk.add().code, 0);
    // A yes is not enough, neither is the name of the cluster.
    for answer in ["yes\n", "demo\n", "\n"] {
        let mut terminal = desk.on_terminal(&["plugin", "approve", "storage-wat"]);
        terminal.until("Permissions:");
        terminal.until("These permissions give root on nodes");
        terminal.until("type the name of the plugin (storage-wat):");
        terminal.types(answer);
        assert_eq!(terminal.ends(), 7, "{}", terminal.seen());
    }
    desk.refused(&["validate"], 7, "plugin.not-approved");
    // Whoever wants to use it is asked as well, before anything else is done.
    let mut terminal = desk.on_terminal(&["plan"]);
    terminal.until("type the name of the plugin (storage-wat):");
    terminal.types("storage-wat\n");
    // No node answers, so nothing can be planned.
    assert_eq!(terminal.ends(), 4, "{}", terminal.seen());
    terminal.until("0 steps");
    let wat = desk.listed();
    assert_eq!(wat["state"], "approved", "{wat:#}");
    // There is nothing to confirm.
    let mut terminal = desk.on_terminal(&["apply"]);
    assert_eq!(terminal.ends(), 4, "{}", terminal.seen());
    let seen = terminal.seen();
    assert!(
        seen.contains("apply.no-answer") && !seen.contains("[y/N]"),
        "{seen}"
    );
}

#[test]
fn a_signature_counts_by_a_key_of_the_operators_policy() {
    let desk = Desk::signed(&policy("acme", &ACME));
    assert_eq!(desk.add().code, 0);
    assert!(desk.folder.read("arcus.lock").contains(&ACME.key()));
    assert!(desk.listed()["signed_by"].is_null());
    assert_eq!(
        desk.run(&["plugin", "approve", "storage-wat", "--digest", &digest()])
            .code,
        0
    );
    assert_eq!(desk.listed()["signed_by"], "acme");
    // What was signed by one key is not replaced by what nobody signed, or another.
    std::fs::remove_file(desk.signature()).unwrap();
    desk.refused(&["plugin", "update", "storage-wat"], 7, "plugin.other-key");
    assert_eq!(
        desk.run(&["plugin", "update", "storage-wat", "--accept", "other-key"])
            .code,
        0
    );
    assert!(
        !desk
            .folder
            .path()
            .join("plugins/storage-wat.wasm.minisig")
            .exists()
            && !desk.folder.read("arcus.lock").contains(&ACME.key())
    );
}

#[test]
fn what_was_approved_unsigned_and_is_signed_since_is_noted_so_by_another_yes() {
    let desk = Desk::signed("");
    let signature = desk.signature();
    std::fs::remove_file(&signature).unwrap();
    assert_eq!(desk.add().code, 0);
    let approve = ["plugin", "approve", "storage-wat", "--digest", &digest()];
    assert_eq!(desk.run(&approve).code, 0);
    assert!(desk.listed()["signed_by"].is_null());
    // Approved as it is, there is nothing to say yes to.
    let again = desk.folder.run_with(&approve, &desk.environment(), "");
    assert!(
        again.code == 0 && again.out.contains("is already approved"),
        "{again:?}"
    );
    std::fs::write(&signature, ACME.sign(&component())).unwrap();
    desk.policy(&policy("acme", &ACME));
    let updated = desk.folder.run_with(
        &["plugin", "update", "storage-wat"],
        &desk.environment(),
        "",
    );
    assert!(
        updated.code == 0
            && updated.out.contains("its approval remains valid")
            && !updated.out.contains("approved again"),
        "{updated:?}"
    );
    assert_eq!(desk.run(&["validate"]).code, 0);
    assert!(desk.listed()["signed_by"].is_null());
    assert_eq!(desk.run(&approve).code, 0);
    assert_eq!(desk.listed()["signed_by"], "acme");
}

#[test]
fn a_colleague_without_the_key_or_the_signature_does_not_approve_it_as_signed() {
    let desk = Desk::signed(&policy("acme", &ACME));
    assert_eq!(desk.add().code, 0);
    desk.policy(&policy("other", &OTHER));
    desk.refused(
        &["plugin", "approve", "storage-wat", "--digest", &digest()],
        7,
        "plugin.signature-missing",
    );
    desk.policy(&policy("acme", &ACME));
    let signature = desk.folder.path().join("plugins/storage-wat.wasm.minisig");
    let whole = std::fs::read_to_string(&signature).unwrap();
    std::fs::write(
        &signature,
        whole.replace("\ntrusted comment: a test", "\ntrusted comment: v9"),
    )
    .unwrap();
    desk.refused(
        &["plugin", "approve", "storage-wat", "--digest", &digest()],
        7,
        "plugin.signature-wrong",
    );
    std::fs::write(&signature, whole).unwrap();
    assert_eq!(
        desk.run(&["plugin", "approve", "storage-wat", "--digest", &digest()])
            .code,
        0
    );
}

#[test]
fn a_policy_can_refuse_what_is_not_signed() {
    let desk = Desk::signed("unsigned = \"refuse\"\n");
    let from = desk.offered.display().to_string();
    // A key that is not in the policy is as good as none.
    desk.refused(&["plugin", "add", &from], 7, "plugin.unsigned-refused");
    assert!(
        !desk.folder.path().join("arcus.lock").exists()
            && !desk.folder.path().join("plugins").exists()
    );
    desk.policy(&format!("unsigned = \"refuse\"\n{}", policy("acme", &ACME)));
    assert_eq!(desk.add().code, 0);
    desk.policy("unsigned = \"perhaps\"\n");
    desk.refused(
        &["plugin", "approve", "storage-wat", "--digest", &digest()],
        3,
        "policy.unreadable",
    );
}

#[test]
fn a_mistake_in_the_policy_has_its_file_and_line() {
    let ran = Desk::signed("[keys]\nacme = abc\"\n").add();
    assert!(ran.err.contains("arcus/policy.toml: line 2: "), "{ran:?}");
}

#[test]
fn pack_refuses_a_signature_that_is_wrong_or_that_it_cannot_check() {
    let desk = Desk::signed("");
    let offered = desk.offered.display().to_string();
    let pack = |more: &[&str]| desk.run(&[&["plugin", "pack", &offered], more].concat());
    let key = |author: &Author| format!("untrusted comment: a key\r\n{}\r\n", author.key());
    desk.folder.write("acme.pub", &key(&ACME));
    desk.folder.write("other.pub", &key(&OTHER));
    pack(&[]).must_fail(7, "plugin.signature-unchecked");
    pack(&["--key", "other.pub"]).must_fail(7, "plugin.signature-unchecked");
    pack(&["--key", "cluster.yaml"]).must_fail(3, "plugin.key-unreadable");
    assert_eq!(pack(&["--key", "acme.pub"]).code, 0);
    desk.policy(&policy("acme", &ACME));
    assert_eq!(pack(&[]).code, 0);
    std::fs::write(desk.signature(), ACME.sign(b"the last build")).unwrap();
    pack(&[]).must_fail(7, "plugin.signature-wrong");
}

#[test]
fn an_update_by_the_same_key_may_have_any_name_and_a_relative_path_stays_so() {
    let desk = Desk::signed(&policy("acme", &ACME));
    assert_eq!(desk.add().code, 0);
    let next = desk.side.path().join("storage-wat-0.2.0.wasm");
    std::fs::write(&next, component()).unwrap();
    let folder = desk.side.path().file_name().unwrap().display();
    let relative = format!("../{folder}/storage-wat-0.2.0.wasm");
    let update = || desk.run(&["plugin", "update", "storage-wat", &relative]);
    update().must_fail(7, "plugin.other-source");
    std::fs::write(next.with_extension("wasm.minisig"), ACME.sign(&component())).unwrap();
    assert_eq!(update().code, 0);
    assert!(
        desk.folder
            .read("arcus.lock")
            .contains(&format!("\"{relative}\""))
    );
}
