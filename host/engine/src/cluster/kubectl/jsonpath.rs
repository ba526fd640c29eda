//! The usual part of kubectl's templates: text, `range`, fields, `[*]`, `[0]` and `[?(@.field=="text")]`.
//!
//! It is not RFC 9535. For everything else the result is `None`, and kubectl must do it.

use serde_json::Value;

enum Part {
    Text(String),
    Path(Vec<Step>),
    Range(Vec<Step>, Vec<Part>),
}

enum Step {
    Field(String),
    All,
    Index(usize),
    Equal(Vec<Step>, String),
}

/// A template from a manifest must not exhaust the stack.
const MAX_DEPTH: usize = 4;

pub fn print(mut template: &str, value: &Value) -> Option<String> {
    let mut text = String::new();
    write(&parts(&mut template, 0)?, value, &mut text)?;
    Some(text)
}

/// Go escapes these characters in JSON.
pub fn as_go_writes(json: &str) -> String {
    let escape = |text: String, it: char| text.replace(it, &format!("\\u{:04x}", u32::from(it)));
    let special = ['<', '>', '&', '\u{2028}', '\u{2029}'];
    special.into_iter().fold(json.to_owned(), escape)
}

/// Reads to the end of the template, or to that of the range at this depth.
fn parts(rest: &mut &str, depth: usize) -> Option<Vec<Part>> {
    let mut all = Vec::new();
    while let Some((text, after)) = rest.split_once('{') {
        let (inside, after) = after.split_once('}')?;
        *rest = after;
        all.push(Part::Text(text.into()));
        all.push(match inside.strip_prefix("range ") {
            Some(path) if depth < MAX_DEPTH => Part::Range(steps(path)?, parts(rest, depth + 1)?),
            None if inside == "end" => return (depth > 0).then_some(all),
            None if inside.starts_with('"') => Part::Text(serde_json::from_str(inside).ok()?),
            _ => Part::Path(steps(inside)?),
        });
    }
    all.push(Part::Text(std::mem::take(rest).into()));
    (depth == 0).then_some(all)
}

fn steps(mut rest: &str) -> Option<Vec<Step>> {
    let mut all = Vec::new();
    while !rest.is_empty() {
        if let Some(bracket) = rest.strip_prefix('[') {
            let (inside, after) = bracket.split_once(']')?;
            rest = after;
            all.push(match inside.strip_prefix("?(@") {
                None if inside == "*" => Step::All,
                None => Step::Index(inside.parse().ok()?),
                Some(test) => {
                    let (path, text) = test.strip_suffix(')')?.split_once("==")?;
                    Step::Equal(steps(path)?, serde_json::from_str(text).ok()?)
                }
            });
            continue;
        }
        rest = rest.strip_prefix('.')?;
        let is_plain = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_' | '/');
        let mut name = String::new();
        loop {
            let (word, after) = rest.split_at(rest.find(|it| !is_plain(it)).unwrap_or(rest.len()));
            name += word;
            rest = after.strip_prefix("\\.").unwrap_or(after);
            if rest.len() == after.len() {
                break;
            }
            name.push('.');
        }
        all.push(Step::Field(Some(name).filter(|it| !it.is_empty())?));
    }
    Some(all).filter(|it| !it.is_empty())
}

/// The values at a path. A missing field gives none.
fn find<'a>(path: &[Step], root: &'a Value) -> Option<Vec<&'a Value>> {
    path.iter().try_fold(vec![root], |values, step| {
        let mut found = Vec::new();
        for value in values {
            match step {
                Step::Field(name) => found.extend(value.get(name)),
                Step::All => found.extend(value.as_array()?),
                Step::Index(index) => found.push(value.as_array()?.get(*index)?),
                Step::Equal(path, text) => {
                    for item in value.as_array()? {
                        match find(path, item)?[..] {
                            [] => {}
                            [Value::String(own)] => found.extend((own == text).then_some(item)),
                            _ => return None,
                        }
                    }
                }
            }
        }
        Some(found)
    })
}

fn write(parts: &[Part], root: &Value, text: &mut String) -> Option<()> {
    for part in parts {
        match part {
            Part::Text(own) => *text += own,
            Part::Range(path, inner) => {
                for item in find(path, root)? {
                    write(inner, item, text)?;
                }
            }
            Part::Path(path) => {
                let words = find(path, root)?.into_iter().map(|value| match value {
                    Value::String(own) => Some(own.clone()),
                    _ if value.is_null() || value.is_f64() => None,
                    _ => Some(as_go_writes(&value.to_string())),
                });
                *text += &words.collect::<Option<Vec<_>>>()?.join(" ");
            }
        }
    }
    Some(())
}
