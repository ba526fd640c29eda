//! Reads when the key of a package repository expires (RFC 9580). Minimal systems have no program for that.

use base64::prelude::{BASE64_STANDARD, Engine as _};

const SIGNATURE: u8 = 2;
const PUBLIC_KEY: u8 = 6;
const SUBKEY: u8 = 14;
/// The part of a signature that has the key's lifetime in seconds.
const LIFETIME: u8 = 9;

/// Seconds since 1970. `None`: it never expires, or the text is no key.
pub fn expiry(armored: &str) -> Option<u64> {
    let lines = armored.lines().map(str::trim);
    let body = lines.skip_while(|it| !it.is_empty());
    let body: String = body.take_while(|it| !it.starts_with(['=', '-'])).collect();
    let bytes = BASE64_STANDARD.decode(body).ok()?;
    let (mut rest, mut created, mut lifetimes) = (bytes.as_slice(), None, Vec::new());
    while !rest.is_empty() {
        match packet(&mut rest)? {
            (PUBLIC_KEY, body) if created.is_none() => created = Some(number(body.get(1..5)?)),
            (PUBLIC_KEY | SUBKEY, _) => break,
            (SIGNATURE, body) => lifetimes.extend(lifetime(body)),
            _ => {}
        }
    }
    Some(created? + lifetimes.into_iter().max().filter(|it| *it > 0)?)
}

fn number(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |sum, it| sum << 8 | u64::from(*it))
}

fn take<'a>(rest: &mut &'a [u8], length: u64) -> Option<&'a [u8]> {
    rest.split_off(..usize::try_from(length).ok()?)
}

/// The bytes after a length of one, two or five bytes.
fn sized<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = match number(take(rest, 1)?) {
        first @ ..192 => first,
        255 => number(take(rest, 4)?),
        first => ((first - 192) << 8) + number(take(rest, 1)?) + 192,
    };
    take(rest, length)
}

/// The type and the body of the next packet.
fn packet<'a>(rest: &mut &'a [u8]) -> Option<(u8, &'a [u8])> {
    let head = take(rest, 1)?[0];
    if head & 0x40 != 0 {
        return Some((head & 0x3f, sized(rest)?));
    }
    let length = number(take(rest, 1 << (head & 3))?);
    Some((head >> 2 & 0xf, take(rest, length)?))
}

fn lifetime(signature: &[u8]) -> Option<u64> {
    let mut rest = signature.get(4..).filter(|_| signature[0] == 4)?;
    let length = number(take(&mut rest, 2)?);
    let mut parts = take(&mut rest, length)?;
    loop {
        let (kind, value) = sized(&mut parts)?.split_first()?;
        if kind & 0x7f == LIFETIME {
            return Some(number(value.get(..4)?));
        }
    }
}
