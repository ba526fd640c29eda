//! Bundles: files with components, for machines without network. A bundle is an OCI image layout in a tar file, which
//! skopeo and oras call `oci-archive:`. <https://github.com/opencontainers/image-spec/blob/main/image-layout.md>

use std::collections::BTreeMap;
use std::io::Read;

use serde::{Deserialize, Serialize};
use tar::{Archive, Builder, EntryType, Header};

use crate::artefact::{Artefact, Contents, Descriptor, MANIFEST, MAX_MANIFEST};
use crate::error::RegistryError;
use crate::{digest, is_digest};

const LAYOUT: (&str, &[u8]) = ("oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#);
const INDEX: &str = "index.json";
const INDEX_TYPE: &str = "application/vnd.oci.image.index.v1+json";
/// Annotation with the name and version of a component.
const REF: &str = "org.opencontainers.image.ref.name";
/// Annotation with the address that a component came from.
const SOURCE: &str = "dev.arcus.source";
/// Most files in a bundle.
const MAX_FILES: usize = 1024;
/// Most bytes in a bundle.
const MAX_BYTES: u64 = 256 << 20;

/// A component from a bundle.
#[derive(Debug)]
pub struct Bundled {
    pub component: Vec<u8>,
    /// Text of its signature.
    pub signature: Option<String>,
    /// The address that it came from, according to the author of the bundle.
    pub source: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Index {
    schema_version: u32,
    /// Other tools omit it.
    #[serde(default)]
    media_type: Option<String>,
    manifests: Vec<Descriptor>,
}

/// Whether a file with this beginning is a bundle.
pub fn is_bundle(head: &[u8]) -> bool {
    head.get(257..262) == Some(b"ustar")
}

/// Writes a bundle of components, each with the address that it came from. The same components produce the same bytes.
///
/// # Errors
/// If a component cannot be written, for example because its name is too long.
pub fn write(artefacts: &[(Artefact, Option<String>)]) -> std::io::Result<Vec<u8>> {
    let mut contents: BTreeMap<String, &[u8]> = BTreeMap::new();
    let mut manifests = Vec::new();
    for (artefact, source) in artefacts {
        for bytes in [&artefact.manifest, &artefact.config, &artefact.component] {
            contents.insert(path(&digest(bytes)), bytes);
        }
        let mut annotations = BTreeMap::from([(
            REF.to_owned(),
            format!("{}:{}", artefact.name, artefact.version),
        )]);
        annotations.extend(source.clone().map(|source| (SOURCE.to_owned(), source)));
        manifests.push(Descriptor::of(
            MANIFEST,
            &artefact.manifest,
            Some(annotations),
        ));
    }
    let index = serde_json::to_vec(&Index {
        schema_version: 2,
        media_type: Some(INDEX_TYPE.to_owned()),
        manifests,
    })?;
    let mut tar = Builder::new(Vec::new());
    let all = [
        (LAYOUT.0.to_owned(), LAYOUT.1),
        (INDEX.to_owned(), index.as_slice()),
    ];
    for (path, bytes) in all.into_iter().chain(contents) {
        let mut header = Header::new_ustar();
        header.set_size(bytes.len() as u64);
        header.set_mode(0o644);
        header.set_mtime(0);
        header.set_entry_type(EntryType::Regular);
        tar.append_data(&mut header, path, bytes)?;
    }
    tar.into_inner()
}

/// Reads the components in a bundle, each of at most `most` bytes. Writes nothing to the disk.
///
/// # Errors
/// If it is not a bundle, is damaged, or has files that are not allowed.
pub fn read(from: impl Read, origin: &str, most: u64) -> Result<Vec<Bundled>, RegistryError> {
    let wrong = |why: String| {
        RegistryError::new(
            "bundle.damaged",
            format!("cannot read {origin}: {why}"),
            "copy the file again, or create a new one with `arcus plugin pack`",
        )
    };
    let mut files: BTreeMap<String, Vec<u8>> = BTreeMap::new();
    // tar headers can have any length, so limit the whole file.
    let mut archive = Archive::new(from.take(MAX_BYTES));
    for entry in archive
        .entries()
        .map_err(|error| wrong(error.to_string()))?
    {
        let entry = entry.map_err(|error| wrong(error.to_string()))?;
        match entry.header().entry_type() {
            EntryType::Regular => {}
            EntryType::Directory => continue,
            other => {
                return Err(wrong(format!(
                    "it contains an entry that is neither file nor folder ({other:?})"
                )));
            }
        }
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        if entry.size() > most.max(MAX_MANIFEST) || files.len() >= MAX_FILES {
            return Err(RegistryError::denied(
                "bundle.too-large",
                format!("{origin} has too many or too large files for a bundle of plugins"),
                "do not use it",
            ));
        }
        let (size, mut bytes) = (entry.size(), Vec::new());
        entry
            .take(size)
            .read_to_end(&mut bytes)
            .map_err(|error| wrong(error.to_string()))?;
        files.insert(path.strip_prefix("./").unwrap_or(&path).to_owned(), bytes);
    }
    let index = files
        .get(INDEX)
        .ok_or_else(|| wrong("it has no index".into()))?;
    let index: Index =
        serde_json::from_slice(index).map_err(|error| wrong(format!("invalid index: {error}")))?;
    let content = |descriptor: &Descriptor| {
        let bytes = is_digest(&descriptor.digest)
            .then(|| files.get(&path(&descriptor.digest)))
            .flatten()
            .ok_or_else(|| wrong(format!("{} is missing", descriptor.digest)))?;
        if digest(bytes) == descriptor.digest {
            Ok(bytes)
        } else {
            Err(RegistryError::denied(
                "registry.wrong-digest",
                format!("{} in {origin} has another digest", descriptor.digest),
                "it was damaged or changed: do not use it",
            ))
        }
    };
    let mut all = Vec::new();
    for manifest in &index.manifests {
        let contents = Contents::read(content(manifest)?, origin, most)?;
        let component = content(&contents.layer)?;
        contents.check(component, origin)?;
        let source = manifest
            .annotations
            .as_ref()
            .and_then(|annotations| annotations.get(SOURCE))
            .cloned();
        all.push(Bundled {
            component: component.clone(),
            signature: contents.signature,
            source,
        });
    }
    if all.is_empty() {
        Err(wrong("it has no component".into()))
    } else {
        Ok(all)
    }
}

fn path(digest: &str) -> String {
    format!("blobs/{}", digest.replacen(':', "/", 1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::artefact::Described;

    fn artefact(name: &str, component: &[u8]) -> Artefact {
        Artefact::of(
            &Described {
                name: name.into(),
                version: "1.0.0".into(),
                ..Described::default()
            },
            component.to_vec(),
            Some("signed"),
        )
    }

    fn bundle() -> Vec<u8> {
        write(&[
            (
                artefact("storage-x", b"\0asm one"),
                Some("oci://host/x".into()),
            ),
            (artefact("network-y", b"\0asm two"), None),
        ])
        .unwrap()
    }

    #[test]
    fn bundles_can_be_written_and_read_again() {
        let bytes = bundle();
        assert!(is_bundle(&bytes) && !is_bundle(b"\0asm") && bytes == bundle());
        let all = read(bytes.as_slice(), "x.tar", 100).unwrap();
        let found: Vec<_> = all
            .iter()
            .map(|one| {
                (
                    one.component.as_slice(),
                    one.signature.as_deref(),
                    one.source.as_deref(),
                )
            })
            .collect();
        assert_eq!(
            found,
            [
                (&b"\0asm one"[..], Some("signed"), Some("oci://host/x")),
                (b"\0asm two", Some("signed"), None)
            ]
        );
    }

    /// skopeo writes no media type in the index, has entries for folders, and starts paths with `./`.
    #[test]
    fn bundles_of_other_tools_can_be_read() {
        let artefact = artefact("storage-x", b"\0asm one");
        let index = serde_json::json!({ "schemaVersion": 2, "manifests": [Descriptor::of(MANIFEST, &artefact.manifest, None)] }).to_string();
        let mut tar = Builder::new(Vec::new());
        let mut put = |path: &str, kind: EntryType, bytes: &[u8]| {
            let mut header = Header::new_gnu();
            header.set_size(bytes.len() as u64);
            header.set_entry_type(kind);
            tar.append_data(&mut header, path, bytes).unwrap();
        };
        put("./blobs/sha256/", EntryType::Directory, b"");
        for bytes in [&artefact.component, &artefact.config, &artefact.manifest] {
            put(
                &format!("./{}", path(&digest(bytes))),
                EntryType::Regular,
                bytes,
            );
        }
        put("./index.json", EntryType::Regular, index.as_bytes());
        let bytes = tar.into_inner().unwrap();
        assert!(is_bundle(&bytes));
        let all = read(bytes.as_slice(), "x.tar", 100).unwrap();
        assert_eq!(
            (
                all.len(),
                all[0].component.as_slice(),
                all[0].signature.as_deref()
            ),
            (1, &b"\0asm one"[..], Some("signed"))
        );
    }

    #[test]
    fn changed_and_truncated_bundles_are_refused() {
        let bytes = bundle();
        let at = bytes
            .windows(8)
            .position(|part| part == b"\0asm one")
            .unwrap();
        let mut changed = bytes.clone();
        changed[at + 7] = b'E';
        assert_eq!(
            read(changed.as_slice(), "x", 100).unwrap_err().code,
            "registry.wrong-digest"
        );
        assert_eq!(
            read(bytes.as_slice(), "x", 7).unwrap_err().code,
            "registry.too-large"
        );
        assert_eq!(
            read(&bytes[..at + 2], "x", 100).unwrap_err().code,
            "bundle.damaged"
        );
        assert_eq!(
            read(&b"text"[..], "x", 100).unwrap_err().code,
            "bundle.damaged"
        );
        assert_eq!(
            read(&[0; 1024][..], "x", 100).unwrap_err().code,
            "bundle.damaged"
        );
    }

    #[test]
    fn links_and_large_files_are_refused() {
        let with = |kind: EntryType, size: u64| {
            let mut tar = Builder::new(Vec::new());
            let mut header = Header::new_ustar();
            header.set_size(size);
            header.set_entry_type(kind);
            if kind == EntryType::Symlink {
                header.set_link_name("/etc/passwd").unwrap();
            }
            tar.append_data(&mut header, "index.json", std::io::repeat(b'x').take(size))
                .unwrap();
            read(tar.into_inner().unwrap().as_slice(), "x", 100)
                .unwrap_err()
                .code
        };
        assert_eq!(with(EntryType::Symlink, 0), "bundle.damaged");
        assert_eq!(
            with(EntryType::Regular, MAX_MANIFEST + 1),
            "bundle.too-large"
        );
    }
}
