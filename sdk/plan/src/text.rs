//! Turns the bytes of a text file into text, however an editor saved it.

/// Reads UTF-8, or UTF-16 with a byte order mark. Drops the mark. Invalid bytes become U+FFFD.
pub fn decode(bytes: impl AsRef<[u8]>) -> String {
    encoding_rs::UTF_8.decode(bytes.as_ref()).0.into_owned()
}
