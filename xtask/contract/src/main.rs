//! `cargo xtask contract`: generates `sdk/contract/src/*.rs`, `docs/writing-plugins/contract.md` and `docs/writing-plugins/manifest.md` from `wit/` and
//! from the code that reads manifests.

mod manifest;
mod page;
mod rust;

use std::{
    fmt::Write as _,
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, bail};
use wit_parser::{Docs, Resolve, TypeDefKind};

/// Interfaces without functions, in the order of the generated modules.
const INTERFACES: [&str; 7] = [
    "types", "files", "facts", "actions", "checks", "inputs", "tasks",
];

fn main() -> Result<()> {
    let check = match std::env::args().nth(1).as_deref() {
        None => false,
        Some("--check") => true,
        Some(other) => bail!("unknown argument {other}; use --check"),
    };
    generate(&root(), check)
}

/// The root of the workspace.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Generates the modules and pages. With `check`, only compares them and fails if one is out of date.
pub fn generate(root: &Path, check: bool) -> Result<()> {
    let mut resolve = Resolve::default();
    let (package, _) = resolve
        .push_path(root.join("wit"))
        .context("cannot parse wit/")?;
    documented(&resolve)?;
    put(
        &root.join("docs/writing-plugins/contract.md"),
        &page::of(&resolve, package)?,
        check,
    )?;
    put(
        &root.join("docs/writing-plugins/manifest.md"),
        &manifest::page(root)?,
        check,
    )?;
    let mut lib = String::from(
        "//! The types of the contract `arcus:plugin`, generated from `wit/` by `cargo xtask contract`: edit the WIT instead.\n\
         //!\n\
         //! Guests, the SDK and the host use the same ones. Feature `host` lets wasmtime lift and lower them.\n\n",
    );
    for name in INTERFACES {
        let id = *resolve.packages[package]
            .interfaces
            .get(name)
            .with_context(|| format!("no interface {name}"))?;
        let source = formatted(&rust::module(&resolve, &resolve.interfaces[id])?)?;
        put(
            &root.join(format!("sdk/contract/src/{name}.rs")),
            &source,
            check,
        )?;
        let _ = writeln!(lib, "pub mod {name};");
    }
    lib.push_str("\npub mod boot;\nmod disks;\npub mod outside;\npub mod planned;\npub mod pods;\nmod problem;\nmod roles;\nmod secret;\npub mod text;\n\npub use disks::DISK_DIRECTORY;\npub use secret::{FIRST_LINE, secret_name};\n\n/// Everything in one place.\npub mod prelude {\n");
    for name in INTERFACES {
        let _ = writeln!(lib, "    pub use crate::{name}::*;");
    }
    lib.push_str("}\n");
    put(
        &root.join("sdk/contract/src/lib.rs"),
        &formatted(&lib)?,
        check,
    )
}

/// Formats Rust source with the rustfmt settings of the workspace.
fn formatted(source: &str) -> Result<String> {
    let mut rustfmt = Command::new("rustfmt")
        .args(["--edition", "2024", "--config-path"])
        .arg(root())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .context("cannot run rustfmt; install it with `rustup component add rustfmt`")?;
    let mut input = rustfmt
        .stdin
        .take()
        .context("rustfmt has no standard input")?;
    input.write_all(source.as_bytes())?;
    drop(input);
    let output = rustfmt.wait_with_output()?;
    if !output.status.success() {
        bail!("rustfmt failed with {}", output.status);
    }
    String::from_utf8(output.stdout).context("the output of rustfmt is not UTF-8")
}

/// Checks that every type has documentation, and that either all or none of its fields or cases have it.
fn documented(resolve: &Resolve) -> Result<()> {
    for (_, ty) in &resolve.types {
        let Some(name) = &ty.name else { continue };
        let parts: Vec<(&str, &Docs)> = match &ty.kind {
            TypeDefKind::Record(record) => record
                .fields
                .iter()
                .map(|field| (field.name.as_str(), &field.docs))
                .collect(),
            TypeDefKind::Variant(variant) => variant
                .cases
                .iter()
                .map(|case| (case.name.as_str(), &case.docs))
                .collect(),
            TypeDefKind::Enum(cases) => cases
                .cases
                .iter()
                .map(|case| (case.name.as_str(), &case.docs))
                .collect(),
            // Defined in another interface.
            TypeDefKind::Type(_) => continue,
            _ => vec![],
        };
        if ty.docs.contents.is_none() {
            bail!("wit/: {name} is not documented");
        }
        let undocumented: Vec<&str> = parts
            .iter()
            .filter(|(_, docs)| docs.contents.is_none())
            .map(|(part, _)| *part)
            .collect();
        if !undocumented.is_empty() && undocumented.len() < parts.len() {
            bail!(
                "wit/: these parts of {name} are not documented: {}",
                undocumented.join(", ")
            );
        }
    }
    Ok(())
}

fn put(path: &Path, text: &str, check: bool) -> Result<()> {
    if fs::read_to_string(path).is_ok_and(|old| old == text) {
        return Ok(());
    }
    if check {
        bail!(
            "{} is out of date: run `cargo xtask contract`",
            path.display()
        );
    }
    fs::write(path, text).with_context(|| path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partly_documented_type_is_refused() {
        let check = |fields: &str| {
            let mut resolve = Resolve::default();
            resolve
                .push_str(
                    "x.wit",
                    &format!("package a:b; interface i {{ /// One.\n record r {{ {fields} }} }}"),
                )
                .unwrap();
            documented(&resolve).map_err(|error| error.to_string())
        };
        assert_eq!(check("a: u8, b: u8"), Ok(()));
        assert_eq!(check("/// Bytes.\n a: u8, /// Seconds.\n b: u8"), Ok(()));
        assert_eq!(
            check("/// Bytes.\n a: u8, b: u8"),
            Err("wit/: these parts of r are not documented: b".into())
        );
    }

    #[test]
    fn generated_files_are_up_to_date() {
        generate(&crate::root(), true).unwrap();
    }
}
