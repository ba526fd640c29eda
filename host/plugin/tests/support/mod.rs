//! Plugins written by hand in WebAssembly text, correct and harmful ones, and a sandbox to run them.

use std::{
    collections::BTreeSet,
    path::Path,
    sync::{Arc, Mutex},
};

use arcus_component::required_functions;
use arcus_contract::{
    actions::Step,
    facts::{Answer, Probe, Request},
    inputs::{Input, Offers, RequirementSet},
    types::{Node, Problem},
};
use arcus_plan::manifest::{Concern, Manifest};
use arcus_plugin::{Asker, Cache, LogLine, Options, Plugin, Sandbox, Source, componentize};
use wasmtime::component::ComponentType as _;
use wit_component::StringEncoding;
use wit_parser::{Resolve, WorldId};

/// The files of the contract, as (name, text).
pub fn contract() -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../wit");
    let mut files: Vec<_> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "wit"))
        .map(|path| {
            (
                path.file_name().unwrap().to_string_lossy().into_owned(),
                std::fs::read_to_string(&path).unwrap(),
            )
        })
        .collect();
    files.sort();
    files
}

/// Builds a plugin.
pub struct Guest {
    /// Body of all exported functions except `evaluate-goals`, `verify` and `drills`. Takes the input's address in `$input`
    /// and leaves the result's address on the stack. A result of zeroes is an empty plan or offer.
    pub body: String,
    /// Additional functions and data.
    pub more: String,
    /// Replacements in the text of the contract that it is built for.
    pub wit: Vec<(&'static str, &'static str)>,
    pub concern: Concern,
    /// Whether it also has the functions that no concern requires.
    pub optional: bool,
    /// Further exported functions: interface and function.
    pub also: Vec<(&'static str, &'static str)>,
}

/// Functions that a plugin may have besides those of its concern: interface and function.
const OPTIONAL: [(&str, &str); 7] = [
    ("goals", "evaluate-goals"),
    ("requirements", "requirements"),
    ("requirements", "check-offers"),
    ("membership", "repair"),
    ("membership", "remove-node"),
    ("pending", "pending"),
    ("drills", "drills"),
];

/// Address of memory that contains zeroes.
pub const NOTHING: u32 = 1024;

impl Guest {
    /// A storage plugin.
    pub fn new(body: &str) -> Self {
        Self::of(Concern::Storage, body)
    }

    pub fn of(concern: Concern, body: &str) -> Self {
        Self {
            body: body.to_owned(),
            more: String::new(),
            wit: Vec::new(),
            concern,
            optional: true,
            also: Vec::new(),
        }
    }

    /// Only the functions that its concern requires.
    pub fn required_only(mut self) -> Self {
        self.optional = false;
        self
    }

    pub fn more(mut self, more: &str) -> Self {
        self.more.push_str(more);
        self
    }

    /// Replaces a text in the contract that the plugin is built for.
    pub fn wit(mut self, from: &'static str, to: &'static str) -> Self {
        self.wit.push((from, to));
        self
    }

    /// The exported functions: interface and function.
    fn functions(&self) -> Vec<(&'static str, &'static str)> {
        let mut functions = required_functions(self.concern);
        functions.extend(&self.also);
        if self.optional {
            functions.extend(OPTIONAL);
        }
        functions
    }

    /// The contract, a world with the exported functions, and the contract's version.
    fn resolve(&self) -> (Resolve, WorldId, String) {
        let folder = tempfile::tempdir().unwrap();
        let mut found = vec![false; self.wit.len()];
        for (name, mut text) in contract() {
            for ((from, to), found) in self.wit.iter().zip(&mut found) {
                *found |= text.contains(from);
                text = text.replace(from, to);
            }
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        assert!(
            found.iter().all(|found| *found),
            "the contract no longer has the text to change: {:?}",
            self.wit
        );
        let mut resolve = Resolve::default();
        let (package, _) = resolve.push_path(folder.path()).unwrap();
        let version = resolve.packages[package].name.version.clone().unwrap();
        let interfaces: BTreeSet<&str> = self
            .functions()
            .into_iter()
            .map(|(interface, _)| interface)
            .collect();
        let exports: String = interfaces
            .into_iter()
            .map(|interface| format!("export arcus:plugin/{interface}@{version}; "))
            .collect();
        let world = format!(
            "package arcus:tried; world tried {{ import arcus:plugin/log@{version}; import arcus:plugin/observe@{version}; {exports}}}"
        );
        let package = resolve.push_str("tried.wit", &world).unwrap();
        let world = resolve.select_world(&[package], Some("tried")).unwrap();
        (resolve, world, version.to_string())
    }

    /// The core module with the types of the contract.
    pub fn module(&self) -> Vec<u8> {
        let (resolve, world, version) = self.resolve();
        let mut functions = String::new();
        for (interface, function) in self.functions() {
            let body = match function {
                "evaluate-goals" | "verify" => format!("(i32.const {NOTHING})"),
                // An error without a problem.
                "drills" => {
                    "(i32.store8 (i32.const 2048) (i32.const 1)) (i32.const 2048)".to_owned()
                }
                _ => self.body.clone(),
            };
            // Several interfaces have an `offer`.
            let id = if function == "offer" {
                interface
            } else {
                function
            };
            functions.push_str(&format!(
                "(func ${id} (export \"arcus:plugin/{interface}@{version}#{function}\") (param $input i32) (result i32) {body})\n"
            ));
        }
        let text = format!(
            r#"(module
              (import "arcus:plugin/log@{version}" "emit" (func $emit (param i32 i32 i32)))
              (import "arcus:plugin/observe@{version}" "ask" (func $ask (param i32 i32 i32)))
              (memory (export "memory") 2)
              (global $heap (mut i32) (i32.const 65536))
              (global $stride i32 (i32.const {stride}))
              (data (i32.const 16) "n1")
              (func $alloc (export "cabi_realloc") (param $old i32) (param $was i32) (param $align i32) (param $new i32) (result i32)
                (local $at i32)
                (local.set $at (i32.and (i32.add (global.get $heap) (i32.const 15)) (i32.const -16)))
                (global.set $heap (i32.add (local.get $at) (local.get $new)))
                (block $fits
                  (loop $grow
                    (br_if $fits (i32.le_u (global.get $heap) (i32.mul (memory.size) (i32.const 65536))))
                    (drop (memory.grow (i32.const 1)))
                    (br $grow)))
                (local.get $at))
              {functions}
              {more})"#,
            more = self.more,
            stride = Step::SIZE32,
        );
        let mut module = wat::parse_str(&text).unwrap_or_else(|error| panic!("{error}"));
        wit_component::embed_component_metadata(
            &mut module,
            &resolve,
            world,
            StringEncoding::UTF8,
            false,
        )
        .unwrap();
        module
    }

    /// The component with the manifest of [`manifest`].
    pub fn build(&self) -> Vec<u8> {
        componentize(&self.module(), &manifest_of(self.concern))
            .unwrap()
            .0
    }

    /// The component with any number of manifests, without checking it.
    pub fn raw(&self, sections: &[&[u8]]) -> Vec<u8> {
        let bytes = wit_component::ComponentEncoder::default()
            .validate(true)
            .module(&self.module())
            .unwrap()
            .encode()
            .unwrap();
        sections.iter().fold(bytes, |bytes, data| {
            with_section(bytes, arcus_plan::manifest::SECTION, data)
        })
    }
}

/// Appends a custom section.
pub fn with_section(mut bytes: Vec<u8>, name: &str, data: &[u8]) -> Vec<u8> {
    fn number(bytes: &mut Vec<u8>, mut value: usize) {
        while value >= 0x80 {
            bytes.push((value & 0x7f) as u8 | 0x80);
            value >>= 7;
        }
        bytes.push(value as u8);
    }
    let mut section = Vec::new();
    number(&mut section, name.len());
    section.extend_from_slice(name.as_bytes());
    section.extend_from_slice(data);
    bytes.push(0);
    number(&mut bytes, section.len());
    bytes.extend_from_slice(&section);
    bytes
}

/// Body of `plan`: sends `count` equal probes at once, then continues.
pub fn ask(count: usize) -> String {
    // The requests: node `n1`, probe 0 (`os`).
    let size = Request::SIZE32;
    format!(
        "(local $i i32) (local $requests i32)
         (local.set $requests (call $alloc (i32.const 0) (i32.const 0) (i32.const 8) (i32.const {})))
         (loop $fill
           (i32.store (i32.add (local.get $requests) (i32.mul (local.get $i) (i32.const {size}))) (i32.const 16))
           (i32.store offset=4 (i32.add (local.get $requests) (i32.mul (local.get $i) (i32.const {size}))) (i32.const 2))
           (local.set $i (i32.add (local.get $i) (i32.const 1)))
           (br_if $fill (i32.lt_u (local.get $i) (i32.const {count}))))
         (call $ask (local.get $requests) (i32.const {count}) (i32.const 512))",
        count * size
    )
}

/// Body of `plan`: sends one probe and returns the problem in its answer as the only warning.
pub fn echo() -> String {
    format!(
        "{}
         ;; Ok(desired {{ steps: [], warnings: [that problem] }}); the problem starts at byte 8 of the answer.
         (i32.store offset=12 (i32.const {NOTHING}) (i32.add (i32.load (i32.const 512)) (i32.const 8)))
         (i32.store offset=16 (i32.const {NOTHING}) (i32.const 1))
         (i32.const {NOTHING})",
        ask(1)
    )
}

pub fn manifest() -> Manifest {
    manifest_of(Concern::Storage)
}

pub fn manifest_of(concern: Concern) -> Manifest {
    let concern = concern.as_str();
    Manifest::from_toml(&format!(
        r#"
        name = "{concern}-tried"
        version = "0.1.0"
        concern = "{concern}"
        contract = "0.5"
        summary = "A test plugin."
        "#
    ))
    .unwrap()
}

pub fn input() -> Input {
    Input {
        cluster_id: "4f1c2f0e-0000-4000-8000-000000000000".into(),
        cluster: "tried".into(),
        config: "{}".into(),
        nodes: vec![Node {
            name: "n1".into(),
            address: "10.0.0.1".into(),
            roles: vec!["storage".into()],
            labels: vec![],
        }],
        fast_failover: false,
        preparation: Default::default(),
        lock_nodes: vec![],
        artifacts: vec![],
        requirements: RequirementSet::default(),
        offers: Offers::default(),
    }
}

pub fn problem(code: &str, message: &str) -> Problem {
    Problem::new(code, message)
}

pub fn os(node: &str) -> Request {
    Request {
        node: node.into(),
        probe: Probe::Os,
    }
}

/// Answers each probe with a problem that names the plugin and the node.
pub struct Parrot;

#[async_trait::async_trait]
impl Asker for Parrot {
    async fn ask(&self, plugin: &str, requests: Vec<Request>) -> Vec<Answer> {
        requests
            .iter()
            .map(|request| {
                Err(problem(
                    "parrot",
                    &format!("{plugin} asks {}", request.node),
                ))
            })
            .collect()
    }
}

/// A sandbox that permits all probes and collects log lines.
pub struct Bench {
    pub options: Options,
    pub logs: Arc<Mutex<Vec<LogLine>>>,
}

impl Bench {
    pub fn new() -> Self {
        let logs = Arc::new(Mutex::new(Vec::new()));
        let mut options = Options::new(Arc::new(|_, _| Ok(())));
        let sink = Arc::clone(&logs);
        options.log = Arc::new(move |line| sink.lock().unwrap().push(line));
        Self { options, logs }
    }

    pub fn with_cache(mut self, cache: Cache) -> Self {
        self.options.cache = Some(Arc::new(cache));
        self
    }

    pub fn sandbox(&self) -> Sandbox {
        Sandbox::new(self.options.clone()).unwrap()
    }

    pub async fn load(&self, guest: &Guest) -> Plugin {
        self.sandbox()
            .load(Source::Bytes("tried", &guest.build()))
            .await
            .unwrap_or_else(|error| panic!("{error}"))
    }
}
