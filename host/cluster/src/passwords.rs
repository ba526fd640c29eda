//! Finds passwords and tokens that were typed into the cluster file, so that errors do not copy them to logs.
//! The text need not be valid YAML.

use crate::pointer;

/// Parts of keys such as `adminPassword`, `token` and `AWS_SECRET_ACCESS_KEY`.
const SECRET_WORDS: [&str; 5] = ["password", "passwd", "passphrase", "token", "secret"];
/// Ends of keys that only say where a secret is, such as `secretName`.
const PLACE_WORDS: [&str; 5] = ["name", "namespace", "ref", "file", "path"];
const QUOTES_AND_SPACES: [char; 5] = ['"', '\'', ' ', '\t', '\r'];
const SEPARATORS: [char; 3] = [':', '：', '='];

fn names_place(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    !key.ends_with("username") && PLACE_WORDS.iter().any(|it| key.ends_with(it))
}

fn has_secret_word(text: &str) -> bool {
    let lower = text.to_ascii_lowercase();
    SECRET_WORDS.iter().any(|it| lower.contains(it))
}

fn names_secret(key: &str) -> bool {
    has_secret_word(key) && !names_place(key) || key == "key"
}

/// Whether the value at this JSON Pointer is a password, a token or another secret.
pub fn is_password(pointer: &str) -> bool {
    let keys = pointer::tokens(pointer);
    keys.iter().any(|it| names_secret(it)) && !keys.last().is_some_and(|it| names_place(it))
}

/// Whether the text after a key is no secret: nothing, a switch, or the name of a secret.
pub fn is_public(value: &str) -> bool {
    let value = value.trim_start_matches(QUOTES_AND_SPACES);
    let word = value.split([' ', '\r', ',', '}', '"', '\'']).next();
    value.starts_with("<secret:")
        || ["", "#", "|", "|-", ">", ">-", "true", "false"].contains(&word.unwrap_or_default())
}

/// The byte at which the first secret in a line begins. `above`: the text before that line.
pub fn password_start(above: &str, line: &str) -> Option<usize> {
    let (start, has_key) = (indent(line), first_key(line).is_some());
    let mut earlier = above.lines().rev().filter(|it| !it.trim().is_empty());
    let previous = earlier.clone().next().and_then(first_key);
    // Below a key that names a secret, also if the indentation is missing.
    let mut depth = start + usize::from(!has_key && previous.is_some_and(|it| it.1.is_empty()));
    let owner = earlier.find_map(|it| {
        if indent(it) >= depth || it.trim_start().starts_with('#') {
            return None;
        }
        depth = indent(it);
        first_key(it).filter(|(key, _)| names_secret(key))
    });
    match owner {
        Some((_, value)) if !has_key || !value.is_empty() && !value.starts_with('{') => {
            (!is_public(&line[start..])).then_some(start)
        }
        _ => {
            let is_variable = previous.is_some_and(|(key, it)| key == "name" && names_secret(it));
            let after_key = value_start(line, owner.is_some(), is_variable);
            after_key
                .into_iter()
                .chain(login(line).map(|it| it.start))
                .min()
        }
    }
}

/// `is_inside`: the line is part of a secret. `is_variable`: its `value` belongs to a variable that names one.
fn value_start(line: &str, mut is_inside: bool, mut is_variable: bool) -> Option<usize> {
    if !is_inside && !is_variable && !has_secret_word(line) && !line.contains("key") {
        return None;
    }
    for (at, separator) in line.match_indices(SEPARATORS) {
        let before = line[..at].trim_end_matches(QUOTES_AND_SPACES);
        let key = before.rsplit(|it| !is_in_key(it)).next()?;
        let value = line[at + separator.len()..].trim_start();
        let word = value.trim_start_matches(QUOTES_AND_SPACES);
        is_variable |= key == "name" && word.split(|it| !is_in_key(it)).take(1).any(names_secret);
        let is_secret =
            names_secret(key) || is_inside && !names_place(key) || is_variable && key == "value";
        if !is_secret || before.ends_with("<secret") {
            continue;
        }
        if value.starts_with('{') {
            is_inside = true;
        } else if !is_public(value) {
            return Some(line.len() - value.len());
        }
    }
    None
}

fn is_in_key(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_-.".contains(character)
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start_matches([' ', '\t', '-']).len()
}

/// The key with which a line begins, and the rest.
fn first_key(line: &str) -> Option<(&str, &str)> {
    let (key, rest) = line[indent(line)..].split_once([':', '：'])?;
    let key = key.trim_matches(QUOTES_AND_SPACES);
    let is_key = key.chars().all(is_in_key) && rest.chars().take(1).all(char::is_whitespace);
    let rest = rest.trim();
    is_key.then_some((key, if rest.starts_with("# ") { "" } else { rest }))
}

/// The first login in a URL, or in `USER:PASSWORD@HOST`. A password can have any character but a space.
fn login(text: &str) -> Option<std::ops::Range<usize>> {
    let mut start = 0;
    text.split(' ').find_map(|word| {
        let offset = start;
        start += word.len() + 1;
        let (before, host) = word.rsplit_once('@')?;
        // A key can end with a full-width colon and no space.
        let key = before.find('：').map_or(0, |it| it + '：'.len_utf8());
        let scheme = before.split_once("://").map(|it| it.1);
        let plain = before[key..].trim_start_matches(['"', '\'', '`']);
        let login = scheme.unwrap_or(plain.strip_prefix("sftp:").unwrap_or(plain));
        let is_login = login.contains(':') || scheme.is_some() && !login.contains('/');
        (is_login && !host.starts_with("sha256:"))
            .then(|| offset + before.len() - login.len()..offset + before.len())
    })
}

/// The text with `…` instead of each login.
pub fn without_logins(text: &str) -> String {
    if !text.contains('@') {
        return text.to_owned();
    }
    let word = |word: &str| match login(word) {
        Some(range) => format!("{}…{}", &word[..range.start], &word[range.end..]),
        None => word.to_owned(),
    };
    Vec::from_iter(text.split(' ').map(word)).join(" ")
}

/// A text that may be a key with its value, such as `password:abc`, without its secrets.
pub fn without_secrets(text: &str) -> String {
    let text = without_logins(text);
    match value_start(&text, false, false) {
        Some(end) => format!("{}…", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        let mut start = 0;
        let line = |line: &str| {
            let end = password_start(&text[..start], line);
            start += line.len() + 1;
            end.map_or(line.to_owned(), |end| format!("{}…", &line[..end]))
        };
        Vec::from_iter(text.split('\n').map(line)).join("\n")
    }

    #[test]
    fn a_secret_is_hidden_wherever_it_stands() {
        for before in [
            "  password: ",
            "login: { user: 张三, password：",
            "\"adminPassword\" : ",
            "{ password: <secret:db-password>, ROOT_PASSWORD: ",
            "AWS_SECRET_ACCESS_KEY: ",
            "token = ",
            "password:\n  ",
            "password: # the old one\r\n\r\n",
            "tokens:\n- ",
            "a:\n  token: |\n    ",
            "secrets:\n  login:\n    key: ",
            "secrets: { login: { key: ",
            "- name: DB_PASSWORD\n  value: ",
            "[{ name: 'API_TOKEN', value: ",
            "repository: rest:https://",
            "proxy: \"",
        ] {
            let text = format!("{before}a:hu/n@ter2@host");
            assert_eq!(shown(&text), before.to_owned() + "…");
        }
        assert_eq!(
            shown("token: >\n  a: b\n  c\nd: e"),
            "token: >\n  …\n  …\nd: e"
        );
    }

    #[test]
    fn names_of_secrets_and_switches_stay() {
        for text in [
            "password: \"<secret:db>\"",
            "password:\n  <secret:db>\nuser: a",
            "password:\r",
            "password-file: a",
            "secretName: tls",
            "usePassword: true",
            "secret:\n  name: tls\n  create: false",
            "secrets: { login: { password: <secret:db> } }",
            "repository: sftp:backup@host:/path",
            "image: oci://host:5000/chart@sha256:0a",
            "- name: USER\n  value: a@example.com",
        ] {
            assert_eq!(shown(text), text);
        }
    }

    #[test]
    fn a_message_keeps_the_host_of_a_login() {
        let message = "`http://a:b@proxy:3128` and https://key@host/x";
        assert_eq!(
            without_logins(message),
            "`http://…@proxy:3128` and https://…@host/x"
        );
        assert_eq!(without_secrets("password:abc"), "password:…");
    }
}
