//! Writes certificates, and the parts of requests for them. Their signatures are empty.

use base64::prelude::{BASE64_STANDARD, Engine as _};

pub const ORGANIZATION: u8 = 10;
pub const COMMON_NAME: u8 = 3;

pub fn element(tag: u8, content: impl AsRef<[u8]>) -> Vec<u8> {
    let content = content.as_ref();
    let head = match u16::try_from(content.len()).unwrap().to_be_bytes() {
        [0, low @ ..128] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    [&head, content].concat()
}

pub fn sequence(parts: &[Vec<u8>]) -> Vec<u8> {
    element(0x30, parts.concat())
}

pub fn subject(parts: &[(u8, &str)]) -> Vec<u8> {
    let part = |(kind, text): &(u8, &str)| {
        element(
            0x31,
            sequence(&[element(6, [85, 4, *kind]), element(19, text)]),
        )
    };
    sequence(&Vec::from_iter(parts.iter().map(part)))
}

fn algorithm() -> Vec<u8> {
    sequence(&[element(6, [43, 101, 112])])
}

pub fn key() -> Vec<u8> {
    sequence(&[algorithm(), element(3, [0])])
}

/// In Base64.
pub fn signed(parts: &[Vec<u8>]) -> String {
    BASE64_STANDARD.encode(sequence(&[sequence(parts), algorithm(), element(3, [0])]))
}

/// That of a kubelet. `end`: its last day, as `YYMMDD`.
pub fn certificate(node: &str, end: &str) -> String {
    let name = subject(&[
        (ORGANIZATION, "system:nodes"),
        (COMMON_NAME, &format!("system:node:{node}")),
    ]);
    self_signed(name, key(), end)
}

pub fn authority(key: &str, end: &str) -> String {
    let key = sequence(&[algorithm(), element(3, format!("\0{key}"))]);
    self_signed(subject(&[(COMMON_NAME, "kubernetes")]), key, end)
}

fn self_signed(name: Vec<u8>, key: Vec<u8>, end: &str) -> String {
    let validity = sequence(&["251222", end].map(|it| element(23, format!("{it}000000Z"))));
    signed(&[
        element(2, [1]),
        algorithm(),
        name.clone(),
        validity,
        name,
        key,
    ])
}
