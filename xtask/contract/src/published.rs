//! Checks that the contracts of releases, `wit/v*/`, are unchanged, and that `wit/` only adds to the last one.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, ensure};
use sha2::{Digest as _, Sha256};
use wit_parser::{Resolve, SourceMap, TypeDefKind};

use crate::page::wit;

/// The folder of each released contract and the SHA-256 of its files, oldest first.
const FROZEN: [(&str, &str); 5] = [
    (
        "v0.1-release-1",
        "f49054b760df727bc657b3fec1a3f3fd371d72360a06e6940fa23c87760865b7",
    ),
    (
        "v0.1",
        "0bb299c02a5f18d2262caa741fa79a84246a86c2c8cff5c9edecd94684482d18",
    ),
    (
        "v0.2",
        "83a69fc8cf6301af2e52c0ac71213e7891b859cdb09a280c5db2273b80331977",
    ),
    (
        "v0.3",
        "7a37a313e342bfb8128423c470a41cba37ea55167a15aeb8a6f28e5b15546a1a",
    ),
    (
        "v0.4",
        "2e24932096e36a9ff52d4a295511ea9c329f1e49375ff3564d98b29bdf75a5a5",
    ),
];

/// WIT files with their text.
type Files = Vec<(PathBuf, String)>;

/// Fails if a released contract has changed, or if the adapters cannot convert its values by their names.
pub fn check(wit: &Path) -> Result<()> {
    for entry in fs::read_dir(wit).with_context(|| wit.display().to_string())? {
        let entry = entry?;
        let name = entry.file_name();
        ensure!(
            !entry.file_type()?.is_dir() || FROZEN.iter().any(|(frozen, _)| name == *frozen),
            "add {} to FROZEN in xtask/contract/src/published.rs",
            entry.path().display()
        );
    }
    for (name, expected) in FROZEN {
        let found = digest(&read(&wit.join(name))?);
        ensure!(
            found == expected,
            "wit/{name}/ belongs to a release and must not change, but its digest is now {found}; restore it with git, and edit wit/ instead"
        );
    }
    let [.., (last, _)] = FROZEN;
    let (released, today) = (read(&wit.join(last))?, read(wit)?);
    // Built plugins have the exact types of their version, so even an addition breaks them.
    let (then, now) = (definitions(&released), definitions(&today));
    ensure!(
        then == now || package(&then) != package(&now),
        "wit/ differs from wit/{last}/, which is released, but has its version; start a new contract (wit/README.md)"
    );
    let lost = lost(released, today)?;
    ensure!(
        lost.is_empty(),
        "wit/ removes or changes these parts of wit/{last}/, which breaks its plugins; only add (docs/writing-plugins/versions-of-the-contract.md):\n{}",
        lost.join("\n")
    );
    Ok(())
}

fn read(folder: &Path) -> Result<Files> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "wit") {
            let text = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
            files.push((path, text));
        }
    }
    files.sort();
    Ok(files)
}

fn digest(files: &Files) -> String {
    let mut hash = Sha256::new();
    for (path, text) in files {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        hash.update(format!("{name}\0{text}\0"));
    }
    format!("{:x}", hash.finalize())
}

/// The lines without comments.
fn definitions(files: &Files) -> Vec<&str> {
    let lines = files.iter().flat_map(|(_, text)| text.lines());
    lines
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with("//"))
        .collect()
}

/// The line with the name and the version.
fn package<'a>(lines: &[&'a str]) -> Option<&'a str> {
    let mut lines = lines.iter().copied();
    lines.find(|line| line.starts_with("package ") && line.ends_with(';'))
}

/// The parts of the old contract that the new one does not have.
fn lost(old: Files, new: Files) -> Result<Vec<String>> {
    Ok(parts(old)?.difference(&parts(new)?).cloned().collect())
}

/// Every function, field, case and alias with its type, one line each.
fn parts(files: Files) -> Result<BTreeSet<String>> {
    let mut map = SourceMap::default();
    for (path, text) in files {
        map.push(&path, text);
    }
    let group = map.parse().map_err(|(_, error)| anyhow!("{error}"))?;
    let mut resolve = Resolve::default();
    resolve
        .push_group(group)
        .map_err(|error| anyhow!("{error}"))?;
    let show = |ty: &Option<_>| {
        ty.as_ref()
            .map_or(Ok(String::new()), |ty| wit(&resolve, ty))
    };
    let mut parts = BTreeSet::new();
    for (_, interface) in &resolve.interfaces {
        let home = interface.name.as_deref().unwrap_or_default();
        for (name, function) in &interface.functions {
            let params = function.params.iter().map(|param| wit(&resolve, &param.ty));
            let params = params.collect::<Result<Vec<_>>>()?.join(", ");
            let result = show(&function.result)?;
            parts.insert(format!("{home}.{name}: func({params}) -> {result}"));
        }
        for (name, id) in &interface.types {
            let members: Vec<(&str, Option<_>)> = match &resolve.types[*id].kind {
                TypeDefKind::Record(record) => {
                    let fields = record.fields.iter();
                    fields.map(|one| (&*one.name, Some(one.ty))).collect()
                }
                TypeDefKind::Variant(variant) => {
                    let cases = variant.cases.iter();
                    cases.map(|one| (&*one.name, one.ty)).collect()
                }
                TypeDefKind::Enum(cases) => {
                    cases.cases.iter().map(|one| (&*one.name, None)).collect()
                }
                TypeDefKind::Result(result) => vec![("ok", result.ok), ("err", result.err)],
                // `use` of another interface's type, which is compared there.
                TypeDefKind::Type(wit_parser::Type::Id(_)) => Vec::new(),
                TypeDefKind::Type(ty) => vec![("type", Some(*ty))],
                other => anyhow::bail!("{name}: {} is not supported", other.as_str()),
            };
            for (member, ty) in members {
                parts.insert(format!("{home}.{name}.{member}: {}", show(&ty)?));
            }
        }
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is lost if a text in a file of release 2's contract is replaced.
    fn lost_by(file: &str, from: &str, to: &str) -> Vec<String> {
        let old = read(&crate::root().join("wit/v0.1")).unwrap();
        let mut new = old.clone();
        let found = new.iter_mut().find(|(path, _)| path.ends_with(file));
        let (_, text) = found.unwrap();
        assert!(text.contains(from), "{file} does not have {from:?}");
        *text = text.replacen(from, to, 1);
        lost(old, new).unwrap()
    }

    #[test]
    fn removed_and_changed_parts_are_found() {
        for (file, from, to, expected) in [
            (
                "types.wit",
                "retryable: bool",
                "retryable: u8",
                "types.problem.retryable: bool",
            ),
            (
                "types.wit",
                "retryable: bool",
                "again: bool",
                "types.problem.retryable: bool",
            ),
            (
                "actions.wit",
                "        unmount(string),\n",
                "        umount(string),\n",
                "actions.action.unmount: string",
            ),
            (
                "log.wit",
                "    emit: func",
                "    say: func",
                "log.emit: func(level, string) -> ",
            ),
        ] {
            assert_eq!(lost_by(file, from, to), [expected]);
        }
    }

    #[test]
    fn additions_lose_nothing() {
        for (file, from, to) in [
            (
                "types.wit",
                "retryable: bool,",
                "retryable: bool, url: string,",
            ),
            (
                "actions.wit",
                "deferred(deferred),",
                "deferred(deferred), reboot,",
            ),
            (
                "log.wit",
                "    emit: func",
                "    flush: func();\n    emit: func",
            ),
        ] {
            assert_eq!(lost_by(file, from, to), [""; 0]);
        }
    }

    /// The released contracts, and the last one again as today's.
    fn released() -> tempfile::TempDir {
        let copy = tempfile::tempdir().unwrap();
        let [.., (last, _)] = FROZEN;
        let folders = FROZEN.map(|(name, _)| (name, name));
        for (from, to) in folders.into_iter().chain([(last, "")]) {
            let target = copy.path().join(to);
            fs::create_dir_all(&target).unwrap();
            for (path, text) in read(&crate::root().join("wit").join(from)).unwrap() {
                fs::write(target.join(path.file_name().unwrap()), text).unwrap();
            }
        }
        copy
    }

    /// Replaces a text in all files of a folder.
    fn replace(folder: &Path, from: &str, to: &str) {
        for (path, text) in read(folder).unwrap() {
            fs::write(path, text.replace(from, to)).unwrap();
        }
    }

    #[test]
    fn a_changed_contract_of_a_release_is_refused() {
        for (name, _) in FROZEN {
            let wit = released();
            replace(&wit.path().join(name), "/// ", "///  ");
            let error = check(wit.path()).unwrap_err().to_string();
            let expected = format!("wit/{name}/ belongs to a release");
            assert!(error.starts_with(&expected), "{error}");
        }
    }

    #[test]
    fn an_addition_needs_a_new_version_and_a_comment_does_not() {
        let copy = released();
        let wit = copy.path();
        let error = || check(wit).unwrap_err().to_string();
        replace(wit, "/// ", "///  ");
        check(wit).unwrap();
        replace(wit, "retryable: bool,", "retryable: bool, url: string,");
        assert!(error().contains("start a new contract"), "{}", error());
        replace(wit, "arcus:plugin@0.", "arcus:plugin@9.");
        check(wit).unwrap();
        replace(wit, "retryable: bool,", "");
        assert!(error().contains("retryable: bool"), "{}", error());
    }
}
