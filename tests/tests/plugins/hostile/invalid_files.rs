//! Invalid plugin files, which Arcus refuses before it compiles or runs them, and components that return invalid
//! values.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use arcus_tests::{page, root, with_manifest};
use serde_json::Value;

use super::Operator;

/// Name, defence, error code, and a function that creates the file.
struct Offered(
    &'static str,
    &'static str,
    &'static str,
    fn(&[u8]) -> Result<Vec<u8>>,
);

const OUTSIDE: &str = "only `log.emit` and `observe.ask` may be imported";
const SAYS: &str = "the manifest must match the code";
const BYTES: &str = "the format is checked before it is compiled";

const OFFERED: [Offered; 13] = [
    Offered(
        "imports files and sockets",
        OUTSIDE,
        "plugin.imports-wasi",
        |_| {
            let wants = r#"(component (import "wasi:filesystem/preopens@0.2.6" (instance (export "get-directories" (func)))) (import "wasi:sockets/instance-network@0.2.6" (instance (export "instance-network" (func)))))"#;
            Ok(wat::parse_str(wants)?)
        },
    ),
    Offered(
        "imports an unknown function",
        OUTSIDE,
        "plugin.imports",
        |_| {
            Ok(wat::parse_str(
                r#"(component (import "evil:corp/run@1.0.0" (instance (export "sh" (func)))))"#,
            )?)
        },
    ),
    Offered(
        "its manifest names another concern",
        SAYS,
        "plugin.concern",
        |good| {
            with_manifest(good, |manifest| {
                manifest["concern"] = "network".into();
                manifest["name"] = "network-hostile".into();
            })
        },
    ),
    Offered(
        "its manifest names a later contract",
        SAYS,
        "plugin.manifest-wrong",
        |good| with_manifest(good, |manifest| manifest["contract"] = "0.9".into()),
    ),
    Offered(
        "its manifest has unknown fields",
        "unknown fields could be permissions",
        "plugin.manifest-wrong",
        |good| {
            with_manifest(good, |manifest| {
                manifest["permissions"]["everything"] = true.into()
            })
        },
    ),
    Offered(
        "a command with a placeholder for any text",
        "placeholders have types",
        "plugin.manifest-wrong",
        |good| {
            with_manifest(good, |manifest| {
                manifest["permissions"]["command"] =
                    serde_json::json!([{ "argv": ["sh", "-c", "<anything>"] }])
            })
        },
    ),
    Offered(
        "no manifest",
        "a manifest is required",
        "plugin.manifest-missing",
        |_| Ok(wat::parse_str("(component)")?),
    ),
    Offered(
        "two manifests",
        "exactly one is allowed",
        "plugin.manifest-wrong",
        |good| {
            let other = with_manifest(good, |manifest| manifest["summary"] = "harmless".into())?;
            Ok([good, &other[last_section(&other)..]].concat())
        },
    ),
    Offered("truncated", BYTES, "plugin.damaged", |good| {
        Ok(good[..good.len() / 2].to_vec())
    }),
    Offered("a flipped bit", BYTES, "plugin.damaged", |good| {
        let mut bytes = good.to_vec();
        // Changes the type of the first section, so that the error does not depend on sizes.
        bytes[8] ^= 0x40;
        Ok(bytes)
    }),
    Offered(
        "a module without an interface",
        BYTES,
        "plugin.core-module",
        |_| Ok(wat::parse_str("(module)")?),
    ),
    Offered("a script", BYTES, "plugin.not-wasm", |_| {
        Ok(b"#!/bin/sh\nreboot\n".to_vec())
    }),
    Offered("too large", "8 MiB", "plugin.too-large", |good| {
        // The size comes from a section that is never read.
        Ok([good, &[0, 0x81, 0x80, 0x80, 0x04, 0], &vec![0; 8 << 20]].concat())
    }),
];

/// Start of the last section. A changed manifest is always there.
fn last_section(component: &[u8]) -> usize {
    let mut at = 8;
    loop {
        let (mut size, mut shift, mut body) = (0_usize, 0, at + 1);
        while let Some(byte) = component.get(body) {
            size |= usize::from(byte & 0x7f) << shift;
            (body, shift) = (body + 1, shift + 7);
            if byte & 0x80 == 0 {
                break;
            }
        }
        if body + size >= component.len() {
            return at;
        }
        at = body + size;
    }
}

/// Every command must refuse each file. Adds a row of the table for each.
pub fn refused(hostile: &Path, rows: &mut Vec<String>) -> Result<()> {
    let good = fs::read(hostile)?;
    for Offered(what, stopped, code, make) in &OFFERED {
        let operator = Operator::in_mode(hostile, "hang")?;
        fs::write(operator.path().join("hostile.wasm"), make(&good)?)?;
        let mut first = None;
        for words in [
            &["plugin", "inspect", "./hostile.wasm"][..],
            &["plugin", "add", "./hostile.wasm"],
            &["plugin", "approve", "storage-hostile"],
            &["plan"],
            &["apply", "--yes"],
        ] {
            let ended = operator
                .run(words)?
                .code(3)
                .with_context(|| format!("{what}: {words:?}"))?;
            let printed = ended.json()?;
            let trouble = printed["error"]["troubles"][0].clone();
            ensure!(
                trouble["code"] == *code,
                "{what}: {words:?}: not {code}: {printed:#}"
            );
            ensure!(
                trouble["help"]
                    .as_str()
                    .is_some_and(|help| !help.is_empty()),
                "{what}: no help: {printed:#}"
            );
            first.get_or_insert(trouble);
        }
        ensure!(
            !operator.path().join("arcus.lock").exists()
                && !operator.path().join("plugins").exists()
                && !operator.path().join(".arcus/runs").exists(),
            "{what}: a file was written"
        );
        rows.push(row(
            what,
            stopped,
            &first.context("no error")?,
            &operator.path(),
        ));
    }
    Ok(())
}

fn row(what: &str, stopped: &str, error: &Value, folder: &Path) -> String {
    let said = page::cell(
        error["message"].as_str().unwrap_or_default(),
        &[
            (&format!("{}/", folder.display()), "./"),
            ("./hostile.wasm is not a usable plugin: ", ""),
        ],
    );
    // Byte positions depend on the build.
    let said = said.split(" (at byte").next().unwrap_or_default();
    format!(
        "| {what} | {stopped} | `{}` {said} |",
        error["code"].as_str().unwrap_or_default()
    )
}

/// Invalid results of `plan`: name, defence, and the code that replaces the function of `tests/wat-plugin`.
const RETURNED: [(&str, &str, &str); 3] = [
    (
        "a list that repeats one text of 32 MiB",
        "64 MiB per result",
        "(local $left i32) (local $step i32)
         (drop (call $take (i32.const 40000000)))
         (local.set $left (i32.const 1000))
         (local.set $step (call $take (i32.mul (local.get $left) (global.get $step))))
         (i32.store offset=4 (global.get $result) (local.get $step))
         (i32.store offset=8 (global.get $result) (local.get $left))
         (loop $each
           (call $text (local.get $step) (i32.const 4194304) (i32.const 33554432))
           (local.set $step (i32.add (local.get $step) (global.get $step)))
           (local.set $left (i32.sub (local.get $left) (i32.const 1)))
           (br_if $each (local.get $left)))
         (global.get $result)",
    ),
    (
        "text that is not UTF-8",
        "results are validated",
        "(local $step i32)
         (local.set $step (call $take (global.get $step)))
         (i32.store8 (i32.const 1000) (i32.const 0xff))
         (call $text (local.get $step) (i32.const 1000) (i32.const 1))
         (i32.store offset=4 (global.get $result) (local.get $step))
         (i32.store offset=8 (global.get $result) (i32.const 1))
         (global.get $result)",
    ),
    (
        "a list beyond the end of its memory",
        "results are validated",
        "(i32.store offset=4 (global.get $result) (i32.const 8))
         (i32.store offset=8 (global.get $result) (i32.const 1000000))
         (global.get $result)",
    ),
];

/// These components are written in WebAssembly text, because an SDK would not create them.
pub fn returned(rows: &mut Vec<String>) -> Result<()> {
    const HEAD: &str =
        "(func (export \"arcus:plugin/lifecycle@0.5.0#plan\") (param $input i32) (result i32)";
    let text = fs::read_to_string(root().join("tests/wat-plugin/plugin.wat"))?;
    ensure!(text.matches(HEAD).count() == 1, "the plugin has changed");
    for (what, stopped, body) in RETURNED {
        let operator = Operator::with_wat(&text.replace(
            HEAD,
            &format!("{HEAD} {body})\n(func $good (param $input i32) (result i32)"),
        ))?;
        operator
            .run(&["plugin", "add", "./storage-wat.wasm"])?
            .code(0)?;
        operator.approve("storage-wat", &operator.path().join("storage-wat.wasm"))?;
        let printed = operator
            .run(&["plan"])?
            .code(1)
            .with_context(|| what.to_owned())?
            .json()?;
        let trouble = &printed["error"]["troubles"][0];
        ensure!(
            trouble["code"] == "plugin.output" && trouble["plugin"] == "storage-wat",
            "{what}: {printed:#}"
        );
        rows.push(row(what, stopped, trouble, &operator.path()));
    }
    Ok(())
}
