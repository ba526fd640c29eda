//! Writes values as YAML, with sorted keys, and reads what programs of Kubernetes have written.

use arcus_sdk::contract::files::{EncodedSecret, Encoding, Piece};
use arcus_sdk::quoted;
use granit_parser::{Event, Parser, ScalarStyle};
use serde_json::{Value, json};

/// Key of the object that stands for a secret. A cluster file cannot have this character.
const SECRET: &str = "\0secret";

/// A string that is the secret of this name. See [`pieces`].
pub fn secret(name: &str) -> Value {
    secret_after("", name)
}

/// A string that has `prefix`, and then the secret of this name.
pub fn secret_after(prefix: &str, name: &str) -> Value {
    json!({ SECRET: [prefix, name, false] })
}

/// Like [`secret_after`], in Base64.
pub fn base64_secret(prefix: &str, name: &str) -> Value {
    json!({ SECRET: [prefix, name, true] })
}

/// The content of a YAML document with secrets. The host quotes them.
pub fn pieces(value: &Value) -> Vec<Piece> {
    let piece = |(place, part): (usize, &str)| match place % 2 {
        0 => Piece::Text(part.to_owned()),
        _ => {
            let (prefix, name, is_base64) = serde_json::from_str(part).unwrap_or_default();
            Piece::EncodedSecret(EncodedSecret {
                name,
                prefix,
                encoding: if is_base64 {
                    Encoding::Base64
                } else {
                    Encoding::Quoted
                },
                fallback: None,
            })
        }
    };
    marked(value).split('\0').enumerate().map(piece).collect()
}

/// The text of a YAML document. It has `<NAME>` instead of each secret.
pub fn document(value: &Value) -> String {
    let text = |piece| match piece {
        Piece::Text(text) => text,
        Piece::Secret(name) => format!("<{name}>"),
        Piece::EncodedSecret(secret) => quoted(&format!("{}<{}>", secret.prefix, secret.name)),
    };
    pieces(value).into_iter().map(text).collect()
}

/// The text of a file with these documents.
pub fn documents(values: &[Value]) -> String {
    Vec::from_iter(values.iter().map(document)).join("---\n")
}

/// The first document of a text. `None`: it is not valid, or has aliases.
pub fn read(text: &str) -> Option<Value> {
    // Whether each open value is a mapping, and its keys and values so far.
    let mut open: Vec<(bool, Vec<Value>)> = Vec::new();
    for event in Parser::new_from_str(text) {
        let value = match event.ok()?.0 {
            start @ (Event::MappingStart(..) | Event::SequenceStart(..)) => {
                open.push((matches!(start, Event::MappingStart(..)), Vec::new()));
                continue;
            }
            Event::SequenceEnd => Value::Array(open.pop()?.1),
            Event::MappingEnd => {
                let items = open.pop()?.1;
                let pairs = (items.as_chunks().0.iter())
                    .map(|[key, value]| Some((key.as_str()?, value.clone())));
                pairs.collect::<Option<Value>>()?
            }
            Event::Scalar(text, style, ..) => {
                let is_key = open
                    .last()
                    .is_some_and(|(is_map, items)| *is_map && items.len() % 2 == 0);
                match &*text {
                    text if is_key || style != ScalarStyle::Plain => json!(text),
                    "" | "~" => Value::Null,
                    text => serde_json::from_str(text).unwrap_or_else(|_| json!(text)),
                }
            }
            Event::Alias(_) => return None,
            _ => continue,
        };
        match open.last_mut() {
            Some((_, items)) => items.push(value),
            None => return Some(value),
        }
    }
    None
}

/// The text, with each secret between two null characters. No string has one, because it would be escaped.
fn marked(value: &Value) -> String {
    let mut text = String::new();
    match value {
        Value::Object(_) | Value::Array(_) if !is_empty(value) => write(value, 0, &mut text),
        _ => text = scalar(value),
    }
    text.trim_start_matches('\n').to_owned() + "\n"
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Object(map) => map.is_empty(),
        Value::Array(list) => list.is_empty(),
        _ => true,
    }
}

/// JSON texts are valid in YAML.
fn scalar(value: &Value) -> String {
    match value {
        Value::String(text) => quoted(text),
        _ => value.to_string(),
    }
}

/// Each line begins with a line break.
fn write(value: &Value, indent: usize, text: &mut String) {
    let start = format!("\n{}", " ".repeat(indent));
    match value {
        Value::Object(map) if map.contains_key(SECRET) => {
            text.push_str(&format!(" \0{}\0", map[SECRET]));
        }
        Value::Object(map) if !map.is_empty() => {
            let mut keys: Vec<&String> = map.keys().collect();
            keys.sort();
            for key in keys {
                text.push_str(&start);
                text.push_str(&name(key));
                text.push(':');
                write(&map[key], indent + 2, text);
            }
        }
        Value::Array(list) if !list.is_empty() => {
            for item in list {
                text.push_str(&start);
                text.push('-');
                let mut inner = String::new();
                write(item, indent + 2, &mut inner);
                // The first key of an object stands behind the dash.
                let first = inner.trim_start();
                text.push_str(&format!(" {first}"));
            }
        }
        _ => text.push_str(&format!(" {}", scalar(value))),
    }
}

/// Words that are no text in YAML 1.1.
const RESERVED: [&str; 9] = ["false", "n", "no", "null", "off", "on", "true", "y", "yes"];

/// A key, with quotes if it needs them.
fn name(key: &str) -> String {
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"_.-/".contains(&b);
    let is_plain = key.starts_with(|c: char| c.is_ascii_alphabetic())
        && key.bytes().all(plain)
        && !RESERVED.contains(&key.to_lowercase().as_str());
    match is_plain {
        true => key.to_owned(),
        false => quoted(key),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_can_pass_for_a_secret() {
        let value = json!({ "a": "<x> \0[\"\",\"x\"]\0", "b": [secret_after("id.", "x")] });
        let pieces = pieces(&value);
        let secrets: Vec<&str> = pieces.iter().filter_map(Piece::secret).collect();
        assert_eq!(secrets, ["x"]);
        let wanted = r#"a: "<x> \u0000[\"\",\"x\"]\u0000"
b:
  - "id.<x>"
"#;
        assert_eq!(document(&value), wanted);
    }

    #[test]
    fn values_are_written_as_yaml() {
        let value = json!({
            "kind": "Example",
            "args": [{"name": "v", "value": "2"}, {"name": "node-ip"}],
            "empty": [],
            "nested": {"a b": null, "list": [1, true]},
        });
        let wanted = "args:\n  - name: \"v\"\n    value: \"2\"\n  - name: \"node-ip\"\nempty: []\nkind: \"Example\"\nnested:\n  \"a b\": null\n  list:\n    - 1\n    - true\n";
        assert_eq!(document(&value), wanted);
    }
}
