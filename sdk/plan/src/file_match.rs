//! Renders the desired content of whole files, marked blocks and lines, and compares it with the file on the node.

use arcus_contract::facts::{FileFact, FileMatch};
use arcus_contract::files::{Content, EncodedSecret, Encoding, File, Part, Piece};
use arcus_contract::text::quoted;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use sha2::{Digest, Sha256};

/// Resolves content that a plugin only names: secrets, artifacts, files of nodes.
pub trait Contents {
    /// The value of a secret. `None`: not generated yet, or not provided.
    fn secret(&self, name: &str) -> Option<Vec<u8>>;
    /// The content of an artifact. `None`: not provided.
    fn artifact(&self, name: &str) -> Option<Vec<u8>>;
    /// SHA-256 of an artifact in lower-case hex. The host does not read several GB into memory for it.
    fn artifact_digest(&self, name: &str) -> Option<String> {
        self.artifact(name).map(|content| digest(&content))
    }
    /// The content of a node's file. `None`: it does not exist, or the node did not answer.
    fn node_file(&self, node: &str, path: &str) -> Option<Vec<u8>>;
    /// The last file fetched from this node under this name. `None`: never fetched.
    fn kept(&self, node: &str, name: &str) -> Option<Kept> {
        let _ = (node, name);
        None
    }
}

/// A fetched file on the local machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kept {
    /// In lower-case hex.
    pub sha256: String,
    /// Size in bytes.
    pub size: u64,
}

/// Resolves nothing, for content without secrets, artifacts or files of nodes.
pub struct Plain;

impl Contents for Plain {
    fn secret(&self, _: &str) -> Option<Vec<u8>> {
        None
    }
    fn artifact(&self, _: &str) -> Option<Vec<u8>> {
        None
    }
    fn node_file(&self, _: &str, _: &str) -> Option<Vec<u8>> {
        None
    }
}

/// Why content cannot be rendered yet.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Missing {
    /// The secret has no value yet.
    #[error("the secret `{0}` has no value yet")]
    Secret(String),
    /// The operator did not provide the artifact.
    #[error("the artifact `{0}` was not provided")]
    Artifact(String),
    /// The file does not exist on the other node.
    #[error("`{1}` does not exist on node {0}")]
    NodeFile(String, String),
    /// The secret cannot be quoted.
    #[error("the value of the secret `{0}` is not UTF-8 text")]
    Text(String),
}

/// SHA-256 in lower-case hex.
pub fn digest(bytes: &[u8]) -> String {
    hex::encode(Sha256::digest(bytes))
}

/// The content that the plugin specifies, without the rest of the file.
///
/// # Errors
/// Content that is not available yet.
pub fn body(content: &Content, contents: &dyn Contents) -> Result<Vec<u8>, Missing> {
    match content {
        Content::Pieces(pieces) => pieces_body(pieces, contents),
        Content::Artifact(name) => contents
            .artifact(name)
            .ok_or_else(|| Missing::Artifact(name.clone())),
        Content::NodeFile((node, path)) => contents
            .node_file(node, path)
            .ok_or_else(|| Missing::NodeFile(node.clone(), path.clone())),
    }
}

/// SHA-256 of the content that the plugin specifies.
fn body_digest(content: &Content, contents: &dyn Contents) -> Result<String, Missing> {
    match content {
        Content::Artifact(name) => contents
            .artifact_digest(name)
            .ok_or_else(|| Missing::Artifact(name.clone())),
        Content::Pieces(_) | Content::NodeFile(_) => Ok(digest(&body(content, contents)?)),
    }
}

/// Joins pieces and inserts secrets.
///
/// # Errors
/// The first secret without a value.
pub fn pieces_body(pieces: &[Piece], contents: &dyn Contents) -> Result<Vec<u8>, Missing> {
    let mut out = Vec::new();
    for piece in pieces {
        match piece {
            Piece::Text(text) => out.extend_from_slice(text.as_bytes()),
            Piece::Secret(name) => {
                out.extend(
                    contents
                        .secret(name)
                        .ok_or_else(|| Missing::Secret(name.clone()))?,
                );
            }
            Piece::EncodedSecret(secret) => out.extend(encoded(secret, contents)?.into_bytes()),
        }
    }
    Ok(out)
}

fn encoded(secret: &EncodedSecret, contents: &dyn Contents) -> Result<String, Missing> {
    let value = contents
        .secret(&secret.name)
        .or_else(|| secret.fallback.clone().map(String::into_bytes))
        .ok_or_else(|| Missing::Secret(secret.name.clone()))?;
    let whole = [secret.prefix.as_bytes(), &value].concat();
    encode(secret.encoding, &whole).ok_or_else(|| Missing::Text(secret.name.clone()))
}

/// The value in this encoding. `None`: the encoding needs UTF-8, and the value is something else.
pub fn encode(encoding: Encoding, value: &[u8]) -> Option<String> {
    match encoding {
        Encoding::Quoted => std::str::from_utf8(value).ok().map(quoted),
        Encoding::Base64 => Some(BASE64_STANDARD.encode(value)),
    }
}

/// Whether the content must never be shown.
pub fn is_secret(file: &File) -> bool {
    match &file.content {
        Content::Pieces(pieces) => pieces.iter().any(|piece| piece.secret().is_some()),
        Content::Artifact(_) => false,
        Content::NodeFile(_) => true,
    }
}

/// The whole desired file. `current` is its content on the node, `None` if it does not exist.
///
/// # Errors
/// Content that is not available yet.
pub fn render(
    file: &File,
    current: Option<&[u8]>,
    contents: &dyn Contents,
) -> Result<Vec<u8>, Missing> {
    let body = body(&file.content, contents)?;
    Ok(match &file.part {
        Part::Whole => body,
        Part::Block(marker) => with_block(current.unwrap_or_default(), marker, &body),
        Part::Line(key) => with_line(current.unwrap_or_default(), key, &body),
        Part::Hosts => with_hosts(current.unwrap_or_default(), &body),
    })
}

/// Compares a file with its desired state. Mode, owner and group count only if the plugin manages the whole file.
///
/// # Errors
/// Content that is not available yet.
pub fn file_match(
    file: &File,
    fact: Option<&FileFact>,
    contents: &dyn Contents,
) -> Result<FileMatch, Missing> {
    let Some(fact) = fact else {
        body_digest(&file.content, contents)?;
        return Ok(FileMatch::Absent);
    };
    let same = match file.part {
        Part::Whole => {
            body_digest(&file.content, contents)? == fact.sha256
                && fact.mode == file.mode
                && fact.owner == file.owner
                && fact.group == file.group
        }
        Part::Block(_) | Part::Line(_) | Part::Hosts => {
            render(file, Some(&fact.content), contents)? == fact.content
        }
    };
    Ok(if same {
        FileMatch::Same
    } else {
        FileMatch::Differs
    })
}

fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split_inclusive(|b| *b == b'\n')
}

fn end_line(out: &mut Vec<u8>) {
    if out.last().is_some_and(|b| *b != b'\n') {
        out.push(b'\n');
    }
}

fn with_block(current: &[u8], marker: &str, body: &[u8]) -> Vec<u8> {
    let begin = format!("# >>> {marker}");
    let end = format!("# <<< {marker}");
    let mut block = format!("{begin}\n").into_bytes();
    block.extend_from_slice(body);
    end_line(&mut block);
    block.extend_from_slice(end.as_bytes());
    block.push(b'\n');

    let (mut out, mut inside, mut placed) = (
        Vec::with_capacity(current.len() + block.len()),
        false,
        false,
    );
    for line in lines(current) {
        let text = line.trim_ascii();
        if !inside && text == begin.as_bytes() {
            inside = true;
            if !placed {
                out.extend_from_slice(&block);
                placed = true;
            }
        } else if inside && text == end.as_bytes() {
            inside = false;
        } else if !inside {
            out.extend_from_slice(line);
        }
    }
    if !placed {
        end_line(&mut out);
        out.extend_from_slice(&block);
    }
    out
}

fn with_line(current: &[u8], key: &str, body: &[u8]) -> Vec<u8> {
    let mut wanted = body.to_vec();
    end_line(&mut wanted);
    let (mut out, mut placed) = (Vec::with_capacity(current.len() + wanted.len()), false);
    for line in lines(current) {
        if has_key(line, key) {
            if !placed {
                out.extend_from_slice(&wanted);
                placed = true;
            }
        } else {
            out.extend_from_slice(line);
        }
    }
    if !placed {
        end_line(&mut out);
        out.extend_from_slice(&wanted);
    }
    out
}

/// An entry of a hosts file.
struct HostsEntry<'a> {
    address: &'a [u8],
    names: Vec<&'a [u8]>,
    comment: &'a [u8],
}

/// The entry on a line of a hosts file, if there is one.
fn hosts_entry(line: &[u8]) -> Option<HostsEntry<'_>> {
    let end = line.iter().position(|b| *b == b'#').unwrap_or(line.len());
    let (fields, comment) = line.split_at(end);
    let mut fields = fields
        .split(u8::is_ascii_whitespace)
        .filter(|field| !field.is_empty());
    Some(HostsEntry {
        address: fields.next()?,
        names: fields.collect(),
        comment: comment.trim_ascii_end(),
    })
}

/// Replaces the first line that has one of the names, because the position of an entry can matter to an installer.
fn with_hosts(current: &[u8], body: &[u8]) -> Vec<u8> {
    let mut wanted = body.to_vec();
    end_line(&mut wanted);
    let names: Vec<&[u8]> = lines(&wanted)
        .filter_map(hosts_entry)
        .flat_map(|entry| entry.names)
        .collect();
    let ours = |name: &&[u8]| names.iter().any(|own| own.eq_ignore_ascii_case(name));
    let (mut out, mut placed) = (Vec::with_capacity(current.len() + wanted.len()), false);
    for line in lines(current) {
        let Some(entry) = hosts_entry(line).filter(|entry| entry.names.iter().any(ours)) else {
            out.extend_from_slice(line);
            continue;
        };
        if !placed {
            out.extend_from_slice(&wanted);
            placed = true;
        }
        let rest: Vec<&[u8]> = entry.names.into_iter().filter(|name| !ours(name)).collect();
        if !rest.is_empty() {
            out.extend_from_slice(
                &[
                    &[entry.address][..],
                    &rest,
                    &[entry.comment][..usize::from(!entry.comment.is_empty())],
                ]
                .concat()
                .join(&b' '),
            );
            out.push(b'\n');
        }
    }
    if !placed {
        end_line(&mut out);
        out.extend_from_slice(&wanted);
    }
    out
}

/// A line has this key if the key is followed by a blank, `=`, `:` or the end of the line.
fn has_key(line: &[u8], key: &str) -> bool {
    line.trim_ascii_start()
        .strip_prefix(key.as_bytes())
        .is_some_and(|rest| {
            rest.first()
                .is_none_or(|b| b.is_ascii_whitespace() || matches!(b, b'=' | b':'))
        })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// An artifact that is too large for the memory.
    pub struct Large;

    impl Contents for Large {
        fn secret(&self, _: &str) -> Option<Vec<u8>> {
            None
        }
        fn artifact(&self, _: &str) -> Option<Vec<u8>> {
            panic!("it was read into memory")
        }
        fn artifact_digest(&self, name: &str) -> Option<String> {
            (name == "bundle").then(|| "ab12".into())
        }
        fn node_file(&self, _: &str, _: &str) -> Option<Vec<u8>> {
            None
        }
    }

    #[test]
    fn artifacts_are_compared_by_digest() {
        let file = |artifact: &str| File {
            path: "/opt/bundle".into(),
            part: Part::Whole,
            content: Content::Artifact(artifact.into()),
            mode: 0o644,
            owner: "root".into(),
            group: "root".into(),
            keep_original: false,
        };
        let on_node = |sha256: &str| FileFact {
            mode: 0o644,
            owner: "root".into(),
            group: "root".into(),
            size_bytes: 5 << 30,
            sha256: sha256.into(),
            content: vec![],
        };
        let compare = |sha256: &str| file_match(&file("bundle"), Some(&on_node(sha256)), &Large);
        assert_eq!(compare("ab12"), Ok(FileMatch::Same));
        assert_eq!(compare("cd34"), Ok(FileMatch::Differs));
        assert_eq!(compare(""), Ok(FileMatch::Differs), "unknown is not same");
        assert_eq!(
            file_match(&file("bundle"), None, &Large),
            Ok(FileMatch::Absent)
        );
        assert_eq!(
            file_match(&file("other"), None, &Large),
            Err(Missing::Artifact("other".into()))
        );
    }

    #[test]
    fn a_block_is_replaced_in_place_or_appended_once() {
        let first = with_block(b"127.0.0.1 localhost", "arcus", b"10.0.0.1 a\n");
        assert_eq!(
            first,
            b"127.0.0.1 localhost\n# >>> arcus\n10.0.0.1 a\n# <<< arcus\n"
        );
        let mut edited = first.clone();
        edited.extend_from_slice(b"10.9.9.9 other\n");
        let second = with_block(&edited, "arcus", b"10.0.0.2 b");
        assert_eq!(
            second,
            b"127.0.0.1 localhost\n# >>> arcus\n10.0.0.2 b\n# <<< arcus\n10.9.9.9 other\n"
        );
        assert_eq!(with_block(&second, "arcus", b"10.0.0.2 b"), second);
    }

    #[test]
    fn a_line_is_found_by_its_whole_key() {
        let text = b"vm.swappiness = 10\nvm.swappiness_other=1\n";
        let out = with_line(text, "vm.swappiness", b"vm.swappiness = 0");
        assert_eq!(out, b"vm.swappiness = 0\nvm.swappiness_other=1\n");
        assert_eq!(with_line(&out, "vm.swappiness", b"vm.swappiness = 0"), out);
    }

    #[test]
    fn odd_lines_of_hosts_and_exports() {
        for (line, fields) in crate::odd_lines::HOSTS {
            let found: Vec<&[u8]> = hosts_entry(line.as_bytes())
                .map(|entry| [&[entry.address][..], &entry.names].concat())
                .unwrap_or_default();
            let fields: Vec<&[u8]> = fields.iter().map(|field| field.as_bytes()).collect();
            assert_eq!(found, fields, "{line:?}");
        }
        for (line, fields) in crate::odd_lines::EXPORTS {
            let found = has_key(line.as_bytes(), "/srv/data");
            assert_eq!(found, fields.contains(&"/srv/data"), "{line:?}");
        }
    }

    #[test]
    fn hosts_entries_are_replaced_and_other_lines_kept() {
        let text = b"127.0.0.1 localhost\n# Rainbond hosts BEGIN\n10.0.0.11  kubeapi.x x\n# Rainbond hosts END\n10.0.0.11 first X # both\n#10.0.0.9 x\n";
        let out = with_hosts(text, b"10.0.0.100 kubeapi.x x");
        assert_eq!(
            String::from_utf8_lossy(&out),
            "127.0.0.1 localhost\n# Rainbond hosts BEGIN\n10.0.0.100 kubeapi.x x\n# Rainbond hosts END\n10.0.0.11 first # both\n#10.0.0.9 x\n"
        );
        assert_eq!(with_hosts(&out, b"10.0.0.100 kubeapi.x x"), out);
        // Two new entries, in a file without a final line break.
        let out = with_hosts(b"::1 six", b"10.0.0.1 a\n10.0.0.2 b\n");
        assert_eq!(out, b"::1 six\n10.0.0.1 a\n10.0.0.2 b\n");
        assert_eq!(with_hosts(&out, b"10.0.0.1 a\n10.0.0.2 b\n"), out);
        let moved = with_hosts(&out, b"10.0.0.2 a b\n");
        assert_eq!(moved, b"::1 six\n10.0.0.2 a b\n");
    }
}
