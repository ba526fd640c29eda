//! Text in files: how it is quoted, and how it refers to secrets. Written by hand, unlike the generated modules.

use crate::files::Piece;
use crate::inputs::Registry;

/// The text as a string with double quotes. JSON, YAML and TOML all read it back unchanged.
pub fn quoted(text: &str) -> String {
    let mut quoted = String::from('"');
    for character in text.chars() {
        match character {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\r' => quoted.push_str("\\r"),
            '\t' => quoted.push_str("\\t"),
            '\u{8}' => quoted.push_str("\\b"),
            '\u{c}' => quoted.push_str("\\f"),
            // YAML forbids these, or reads them as line breaks.
            '\0'..='\u{1f}'
            | '\u{7f}'..='\u{9f}'
            | '\u{2028}'
            | '\u{2029}'
            | '\u{feff}'
            | '\u{fffe}'
            | '\u{ffff}' => quoted.push_str(&format!("\\u{:04x}", u32::from(character))),
            _ => quoted.push(character),
        }
    }
    quoted.push('"');
    quoted
}

/// A number of bytes for people, such as `1.5 GiB`.
pub fn size(bytes: u64) -> String {
    let power = (bytes.max(1).ilog2() / 10).clamp(1, 4);
    let tenths = (u128::from(bytes) * 10) >> (10 * power);
    let unit = ["KiB", "MiB", "GiB", "TiB"][power as usize - 1];
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

/// An age for people, such as `5 hours`.
pub fn age(seconds: u64) -> String {
    match seconds / 60 {
        minutes @ ..120 => format!("{minutes} min"),
        minutes @ ..2880 => format!("{} hours", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    }
}

/// The password for the login of a [`Registry`] that refers to this secret.
pub fn secret_password(name: &str) -> String {
    format!("<secret:{name}>")
}

impl Registry {
    /// The name of the secret that its password refers to. `None`: it has no login, or a password in plain text.
    pub fn secret(&self) -> Option<&str> {
        let (_, password) = self.login.as_ref()?;
        password.strip_prefix("<secret:")?.strip_suffix('>')
    }
}

impl Piece {
    /// The name of the secret that it inserts.
    pub fn secret(&self) -> Option<&str> {
        match self {
            Self::Text(_) => None,
            Self::Secret(name) => Some(name),
            Self::EncodedSecret(secret) => Some(&secret.name),
        }
    }
}
