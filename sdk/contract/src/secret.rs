//! How settings refer to the operator's secrets.

/// The name in `<secret:NAME>`. The mark `x-secrets` in a schema permits the secrets that a setting names in this way.
pub fn secret_name(text: &str) -> Option<&str> {
    let name = text.strip_prefix("<secret:")?.strip_suffix('>')?;
    let is_plain = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit() || it == b'-';
    (name.starts_with(char::is_alphabetic) && name.len() <= 63 && name.bytes().all(is_plain))
        .then_some(name)
}

/// Added to the name of a secret of `x-secret-files`, it names the first line of that secret's file.
pub const FIRST_LINE: &str = ".first-line";
