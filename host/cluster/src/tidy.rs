//! Other ways in which people write a key or a value. Each means the same as its clean form.

use std::collections::HashMap;

use arcus_plan::schema::{Rule, Schema};
use serde_json::{Map, Value, json};

use crate::document::{MIGRATING_FROM, MIGRATION};
use crate::model::Concern;

/// What all spellings of a key or word have in common: letter case, `-` and `_` do not count.
pub fn folded(word: &str) -> String {
    let letters = word.chars().filter(|c| !matches!(c, '-' | '_'));
    letters.map(|c| c.to_ascii_lowercase()).collect()
}

/// The clean form of the name of a node, a role or a plugin.
pub fn name(text: &str) -> String {
    text.to_ascii_lowercase().replace('_', "-")
}

/// The word in `known` of which `word` is a spelling. `None` if there are several.
pub fn word<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let wanted = folded(word);
    let mut found = Vec::from_iter(known.into_iter().filter(|it| folded(it) == wanted));
    found.dedup();
    match found[..] {
        [one] => Some(one),
        _ => found.into_iter().find(|it| *it == word),
    }
}

/// The value of a key in any spelling, for settings that no schema has checked yet.
pub fn get<'a>(mapping: &'a Value, key: &str) -> Option<&'a Value> {
    let keys = mapping.as_object()?;
    keys.get(word(key, keys.keys().map(String::as_str))?)
}

/// A schema, and all its parts that describe the same value.
pub fn forms(schema: &Schema) -> Vec<&Schema> {
    let parts = [&schema.all_of, &schema.any_of, &schema.one_of];
    let below = parts.into_iter().flatten().flat_map(|part| forms(part));
    std::iter::once(schema).chain(below).collect()
}

/// The keys that a schema lists, by [`folded`]. Without those that differ only in their spelling.
pub fn listed_keys<'a>(forms: &[&'a Schema]) -> HashMap<String, &'a str> {
    let mut all: HashMap<String, Option<&str>> = HashMap::new();
    for key in forms.iter().flat_map(|form| form.properties.keys()) {
        let one = all.entry(folded(key)).or_insert(Some(key));
        *one = one.filter(|one| one == key);
    }
    let unique = all.into_iter();
    unique
        .filter_map(|(folded, key)| Some((folded, key?)))
        .collect()
}

/// What a text may mean if the schema refuses it, the likeliest first.
pub fn meanings(text: &str, schema: &Schema) -> Vec<Value> {
    let forms = forms(schema);
    let rules = forms.iter().flat_map(|form| &form.rules);
    let choices = rules.flat_map(|rule| match rule {
        Rule::Enum(options) => &options[..],
        _ => &[],
    });
    let choice = word(text, choices.filter_map(Value::as_str));
    let version = text
        .strip_prefix(['v', 'V'])
        .filter(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    let path = Some(text.trim_end_matches('/')).filter(|path| path.contains(['/', '.']));
    let switch = match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" => Some(true),
        "false" | "no" | "n" | "off" => Some(false),
        _ => None,
    };
    let number = serde_json::from_str(text).ok().filter(Value::is_number);
    let is_section = |form: &&Schema| form.required == ["use"];
    let section = forms.iter().any(is_section).then(|| json!({ "use": text }));
    let texts = [choice, version, path].into_iter().flatten();
    let texts = texts.map(String::from).chain(size(text)).map(Value::String);
    let others = [switch.map(Value::Bool), number, section];
    texts.chain(others.into_iter().flatten()).collect()
}

/// `10 GB` is `10Gi`. A fraction gets the next smaller unit, and is rounded up: `1.5Gi` is `1536Mi`.
fn size(text: &str) -> Option<String> {
    const UNITS: [&str; 4] = ["K", "M", "G", "T"];
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    let unit = unit.trim_start().to_ascii_uppercase();
    let unit = unit.trim_end_matches('B').trim_end_matches('I');
    let place = UNITS.iter().position(|known| *known == unit)?;
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let fraction = fraction.trim_end_matches('0');
    let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
    if fraction.is_empty() {
        return Some(format!("{digits}{unit}i"));
    }
    let scale = 10_u64.checked_pow(fraction.len().try_into().ok()?)?;
    let smaller = digits.checked_mul(1024)?.div_ceil(scale);
    Some(format!("{smaller}{}i", UNITS[place.checked_sub(1)?]))
}

/// Drops the keys `x-…`, which only hold anchors.
pub fn drop_anchors(document: &mut Value) {
    if let Some(keys) = document.as_object_mut() {
        keys.retain(|key, _| !key.starts_with("x-"));
    }
}

/// Gives the settings of a plugin the key that `use` names. No schema lists these keys.
pub fn sections(document: &mut Value) {
    for concern in Concern::SELECTABLE {
        if let Some(Value::Object(section)) = document.get_mut(concern.as_str()) {
            let selected = ["use", MIGRATING_FROM].map(|key| section.get(key)?.as_str());
            let names = selected.into_iter().flatten().chain([MIGRATION]);
            for name in Vec::from_iter(names.map(String::from)) {
                rename(section, name);
            }
        }
    }
}

/// A second spelling stays, and a rule reports it.
fn rename(keys: &mut Map<String, Value>, clean: String) {
    let typed = word(&clean, keys.keys().map(String::as_str)).map(String::from);
    if let Some(value) = typed.and_then(|typed| keys.remove(&typed)) {
        keys.insert(clean, value);
    }
}
