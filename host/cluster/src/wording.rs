//! Messages about values, keys and names that are wrong.

use std::collections::HashSet;

use arcus_plan::schema::{Rule, Schema, Type};
use serde_json::Value;

use crate::passwords::{is_password, is_public, without_secrets};
use crate::pointer;

/// Text in a message: shortened, on one line.
pub fn quoted(text: &str) -> String {
    const LONGEST: usize = 40;
    let text = without_secrets(text);
    let one_line: String = text
        .chars()
        .take(LONGEST)
        .map(|c| if c.is_whitespace() { ' ' } else { c })
        .collect();
    let more = if text.chars().nth(LONGEST).is_some() {
        "…"
    } else {
        ""
    };
    format!("`{one_line}{more}`")
}

/// `a`, `b` or `c`.
pub fn any_of<T: AsRef<str>>(words: &[T]) -> String {
    match words {
        [] => String::new(),
        [one] => one.as_ref().to_owned(),
        [all @ .., last] => format!(
            "{} or {}",
            all.iter().map(AsRef::as_ref).collect::<Vec<_>>().join(", "),
            last.as_ref()
        ),
    }
}

/// The word in `known` that `word` is probably a misspelling of.
fn meant<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    // Long words are compared in quadratic time; no name is that long.
    if word.len() > 64 {
        return None;
    }
    let wanted = crate::tidy::name(word);
    known
        .into_iter()
        .filter(|known| known.len() <= 64)
        .map(|known| {
            (
                strsim::damerau_levenshtein(&wanted, &known.to_lowercase()),
                known,
            )
        })
        .filter(|(distance, known)| {
            *distance <= 1.max(known.chars().count() / 3) && *distance < known.chars().count()
        })
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, known)| known)
}

/// Help for a word that is probably a misspelling of one in `known`.
pub fn did_you_mean<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    meant(word, known).map(|word| format!("did you mean `{word}`?"))
}

/// The value at `at`, in words.
pub fn found(value: &Value, at: &str) -> String {
    match value {
        Value::Null => "nothing".to_owned(),
        Value::Bool(yes) => format!("`{yes}`"),
        Value::Number(_) if is_password(at) => "a number".to_owned(),
        Value::Number(number) => format!("the number `{number}`"),
        Value::String(text) if text.is_empty() => "empty text".to_owned(),
        Value::String(text) if is_password(at) && !is_public(text) => "other text".to_owned(),
        Value::String(text) => format!("the text {}", quoted(text)),
        Value::Array(items) if items.is_empty() => "an empty list".to_owned(),
        Value::Array(_) => "a list".to_owned(),
        Value::Object(_) => "a mapping".to_owned(),
    }
}

fn type_name(one: Type) -> &'static str {
    match one {
        Type::Null => "nothing",
        Type::Boolean => "`true` or `false`",
        Type::Integer => "a whole number",
        Type::Number => "a number",
        Type::String => "text",
        Type::Array => "a list",
        Type::Object => "a mapping (`key: value`)",
    }
}

/// `expected A or B for `key`, found C`, with help for common mistakes.
pub fn wrong_type(types: &[Type], at: &str, value: &Value) -> (String, Option<String>) {
    let words: Vec<_> = types.iter().map(|one| type_name(*one)).collect();
    let message = format!(
        "expected {}{}, found {}",
        any_of(&words),
        for_key(at),
        found(value, at)
    );
    let help = match (types, value) {
        ([Type::Integer | Type::Number], Value::String(text)) if text.parse::<f64>().is_ok() => {
            Some("remove the quotes".to_owned())
        }
        ([Type::String], Value::Bool(_)) => {
            Some("put it into quotes if it is meant as text".to_owned())
        }
        ([Type::Array], Value::String(_) | Value::Number(_) | Value::Object(_)) => {
            Some("a list is written `[a, b]`, or one `- a` per line".to_owned())
        }
        ([Type::Object], Value::Array(_)) => Some("remove the `-` before the keys".to_owned()),
        (_, Value::Null) => Some("write a value, or remove the key".to_owned()),
        _ => None,
    };
    (message, help)
}

fn for_key(at: &str) -> String {
    match pointer::short(at) {
        short if short.is_empty() => String::new(),
        short => format!(" for `{short}`"),
    }
}

/// The value at `at`, as the subject of a sentence.
pub fn subject(at: &str) -> String {
    match pointer::short(at) {
        short if short.is_empty() => "it".to_owned(),
        short => format!("`{short}`"),
    }
}

fn plural(count: usize, one: &str) -> String {
    if count == 1 {
        format!("1 {one}")
    } else {
        format!("{count} {one}s")
    }
}

/// `key: what it is for`, from the schema.
pub fn described(schema: &Schema, at: &str) -> Option<String> {
    let text = schema.description.as_ref()?;
    Some(match pointer::short(at) {
        key if key.is_empty() => text.clone(),
        key => format!("{key}: {text}"),
    })
}

/// What text must be like by these rules of `schema`.
pub fn expected(schema: &Schema, rules: &[Rule]) -> String {
    let words = |rule: &Rule| match rule {
        Rule::Pattern(_) => Some("text of another form".to_owned()),
        Rule::Format { expected, .. } => Some((*expected).to_owned()),
        _ => None,
    };
    let expected = schema.expected.clone();
    expected
        .or_else(|| rules.iter().find_map(words))
        .unwrap_or_else(|| "another name".to_owned())
}

/// The last part of the code, and the message, if `value` breaks `rule`.
pub fn broken_rule(
    rule: &Rule,
    schema: &Schema,
    value: &Value,
    at: &str,
) -> Option<(&'static str, String)> {
    let requirement = match (rule, value) {
        (Rule::Pattern(pattern), Value::String(text)) if !pattern.is_match(text) => {
            return Some(("wrong-form", wrong_form(rule, schema, value, at)));
        }
        (Rule::Format { fits, .. }, Value::String(text)) if !fits(text) => {
            return Some(("wrong-form", wrong_form(rule, schema, value, at)));
        }
        (Rule::UniqueItems(true), Value::Array(items)) if !are_unique(items) => {
            let message = format!("{} has the same item twice", subject(at));
            return Some(("duplicate", message));
        }
        (Rule::Minimum(limit), Value::Number(it)) if it.as_f64() < limit.as_f64() => {
            format!("be at least {limit}, but is {it}")
        }
        (Rule::Maximum(limit), Value::Number(it)) if it.as_f64() > limit.as_f64() => {
            format!("be at most {limit}, but is {it}")
        }
        (Rule::ExclusiveMinimum(limit), Value::Number(it)) if it.as_f64() <= limit.as_f64() => {
            format!("be more than {limit}, but is {it}")
        }
        (Rule::ExclusiveMaximum(limit), Value::Number(it)) if it.as_f64() >= limit.as_f64() => {
            format!("be less than {limit}, but is {it}")
        }
        (Rule::MinLength(limit), Value::String(text)) if text.chars().count() < *limit => {
            at_least(*limit, "character")
        }
        (Rule::MaxLength(limit), Value::String(text)) if text.chars().count() > *limit => {
            format!("have at most {}", plural(*limit, "character"))
        }
        (Rule::MinItems(limit), Value::Array(items)) if items.len() < *limit => {
            at_least(*limit, "item")
        }
        (Rule::MaxItems(limit), Value::Array(items)) if items.len() > *limit => {
            format!("have at most {}", plural(*limit, "item"))
        }
        _ => return None,
    };
    Some((
        "out-of-range",
        format!("{} must {requirement}", subject(at)),
    ))
}

fn wrong_form(rule: &Rule, schema: &Schema, value: &Value, at: &str) -> String {
    let expected = expected(schema, std::slice::from_ref(rule));
    format!(
        "expected {expected}{}, found {}",
        for_key(at),
        found(value, at)
    )
}

fn are_unique(items: &[Value]) -> bool {
    let mut seen = HashSet::new();
    items.iter().all(|item| seen.insert(item))
}

fn at_least(limit: usize, one: &str) -> String {
    match limit {
        1 => "not be empty".to_owned(),
        _ => format!("have at least {}", plural(limit, one)),
    }
}

/// A value that is not one of `options`.
pub fn not_one_of(options: &[Value], at: &str, value: &Value) -> (String, Option<String>) {
    let words: Vec<String> = options
        .iter()
        .filter(|one| !one.is_null())
        .map(|one| one.as_str().map_or_else(|| one.to_string(), str::to_owned))
        .map(|word| quoted(&word))
        .collect();
    let message = format!(
        "expected {}{}, found {}",
        any_of(&words),
        for_key(at),
        found(value, at)
    );
    let texts = options.iter().filter_map(Value::as_str);
    let help = value.as_str().and_then(|text| did_you_mean(text, texts));
    (message, help)
}

/// A key that the schema does not have.
pub fn unknown_key<'a>(key: &str, known: impl IntoIterator<Item = &'a str>) -> (String, String) {
    let known: Vec<&str> = known.into_iter().collect();
    let help = did_you_mean(key, known.iter().copied()).unwrap_or_else(|| {
        let known: Vec<String> = known.iter().map(|word| format!("`{word}`")).collect();
        match known.is_empty() {
            true => "remove it: no key can be set here".to_owned(),
            false => format!("known here: {}", known.join(", ")),
        }
    });
    (format!("unknown key {}", quoted(key)), help)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn similar_words_are_suggested() {
        assert_eq!(
            meant("adress", ["name", "address", "roles"]),
            Some("address")
        );
        assert_eq!(meant("Manage", ["manage", "compute"]), Some("manage"));
        assert_eq!(meant("mange", ["manage", "storage"]), Some("manage"));
        assert_eq!(meant("nmae", ["name"]), Some("name"));
        assert_eq!(meant("xyz", ["name", "address"]), None);
        assert_eq!(meant("a", ["b"]), None);
        assert_eq!(meant(&"x".repeat(1000), ["name"]), None);
    }

    #[test]
    fn quoted_text_is_short() {
        assert_eq!(quoted("a\nb"), "`a b`");
        assert_eq!(quoted(&"ä".repeat(41)), format!("`{}…`", "ä".repeat(40)));
        assert_eq!(any_of(&["a", "b", "c"]), "a, b or c");
    }
}
