//! Checks a value against a schema and reports every mistake in it; the schema of the cluster file itself.

use std::sync::{Arc, OnceLock};

use arcus_plan::schema::{OtherKeys, Rule, Schema, Type};
use schemars::transform::{RecursiveTransform, Transform as _};
use serde_json::{Map, Value};

use crate::document::Document;
use crate::{pointer, tidy, wording};

/// The JSON schema of `cluster.yaml`, without the settings of plugins.
pub fn schema() -> Value {
    let mut schema = schemars::schema_for!(Document);
    // `uint16` is no standard format. Its limits are in `minimum` and `maximum`.
    RecursiveTransform(|schema: &mut schemars::Schema| drop(schema.remove("format")))
        .transform(&mut schema);
    schema.to_value()
}

/// The schema of the cluster file, read once.
pub fn of_document() -> &'static Schema {
    static SCHEMA: OnceLock<Arc<Schema>> = OnceLock::new();
    SCHEMA.get_or_init(|| Schema::parse(&schema()).expect("the schema of `Document` is supported"))
}

/// A mistake, before its place in the file is looked up.
#[derive(Debug, PartialEq)]
pub struct Finding {
    /// Last part of the code.
    pub code: String,
    /// From the root of the file.
    pub pointer: String,
    /// The key is wrong, not the value.
    pub on_key: bool,
    pub message: String,
    pub help: Option<String>,
    allowed: Allowed,
}

/// What the schema allows at the place of a mistake. Alternatives that fail in the same way are reported as one mistake.
#[derive(Debug, PartialEq)]
enum Allowed {
    Types(Vec<Type>),
    Values(Vec<Value>),
    Other,
}

/// All mistakes in `value`, which is at `base` in its file. Gives `value` its clean form: see [`tidy`].
///
/// `written` returns a value as it is written in the file. Where the schema requires text and the value is a number without
/// quotes, `value` becomes that text: `version: 5.10` is `"5.10"`.
pub fn check<'t>(
    schema: &Schema,
    base: &str,
    value: &mut Value,
    written: &dyn Fn(&str) -> Option<&'t str>,
) -> Vec<Finding> {
    let mut pass = || {
        let mut check = Check::new(written);
        check.value(schema, value, base);
        let is_changed = !check.changes.is_empty();
        for (at, clean) in check.changes {
            if let Some(typed) = value.pointer_mut(&at[base.len()..]) {
                *typed = clean;
            }
        }
        (check.findings, is_changed)
    };
    match pass() {
        // Some mistakes show only in the clean form, such as `[worker, Worker]`.
        (findings, true) if findings.is_empty() => pass().0,
        (findings, _) => findings,
    }
}

struct Check<'a, 't> {
    written: &'a dyn Fn(&str) -> Option<&'t str>,
    findings: Vec<Finding>,
    /// Values that stand for others: their places, and what they mean. A value comes before its parts.
    changes: Vec<(String, Value)>,
}

impl<'a, 't> Check<'a, 't> {
    /// Ten times what is ever shown, because some mistakes are dropped as consequences of others.
    const MAX_FINDINGS: usize = 1000;

    fn new(written: &'a dyn Fn(&str) -> Option<&'t str>) -> Self {
        Self {
            written,
            findings: Vec::new(),
            changes: Vec::new(),
        }
    }

    /// Checks a value. One that does not fit can stand for a value that does.
    fn value(&mut self, schema: &Schema, value: &Value, at: &str) {
        let clean = self.spelling(schema, value, at);
        // An error quotes a name as it is typed.
        let clean = clean.filter(|it| it != value && (it.is_object() || fits(schema, it)));
        self.changes
            .extend(clean.clone().map(|clean| (at.to_owned(), clean)));
        let value = clean.as_ref().unwrap_or(value);
        let before = self.findings.len();
        self.exact(schema, value, at);
        let found = &self.findings[before..];
        let mut meanings = match value.as_str() {
            Some(text) if !found.is_empty() => tidy::meanings(text, schema),
            _ => Vec::new(),
        };
        let mut types = found.iter().filter_map(|one| one.types_at(at)).flatten();
        if !value.is_null() && types.any(|one| *one == Type::Array) {
            meanings.push(Value::Array(vec![value.clone()]));
        }
        for meaning in meanings {
            let mut check = Check::new(self.written);
            check.exact(schema, &meaning, at);
            if check.findings.is_empty() {
                self.findings.truncate(before);
                self.changes.push((at.to_owned(), meaning));
                self.changes.append(&mut check.changes);
                return;
            }
        }
    }

    /// A name in its clean form, or a mapping with the keys as the schema spells them.
    fn spelling(&mut self, schema: &Schema, value: &Value, at: &str) -> Option<Value> {
        let forms = tidy::forms(schema);
        if let Some(text) = value.as_str() {
            let is_name = forms.iter().any(|form| form.is_name);
            return is_name.then(|| tidy::name(text).into());
        }
        let keys = value.as_object()?;
        let listed = tidy::listed_keys(&forms);
        let mut names = forms.iter().filter_map(|it| it.property_names.as_ref());
        let are_names = names.any(|names| names.is_name);
        let mut clean = Map::new();
        for (typed, value) in keys {
            let key = match listed.get(&tidy::folded(typed)) {
                Some(key) if key == typed || !is_chosen(&forms, value) => (*key).to_owned(),
                None if are_names => tidy::name(typed),
                _ => typed.clone(),
            };
            if key != *typed && (keys.contains_key(&key) || clean.contains_key(&key)) {
                let (typed_key, key) = (wording::quoted(typed), wording::quoted(&key));
                let message = format!("duplicate key: {typed_key} also means {key}");
                self.find(Finding {
                    on_key: true,
                    help: Some("remove one of the two".to_owned()),
                    ..Finding::new("duplicate-key", &pointer::join(at, typed), message)
                });
            } else {
                clean.insert(key, value.clone());
            }
        }
        Some(Value::Object(clean))
    }

    fn exact(&mut self, schema: &Schema, value: &Value, at: &str) {
        let text = self.as_text(schema, value, at);
        let value = text.as_ref().unwrap_or(value);
        if !schema.types.is_empty() && !schema.types.iter().any(|one| one.has(value)) {
            self.wrong_type(schema.types.clone(), schema, value, at);
            return;
        }
        for rule in &schema.rules {
            self.rule(rule, schema, value, at);
        }
        match value {
            Value::Object(keys) => self.keys(schema, keys, at),
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    if let Some(schema) = &schema.items {
                        self.value(schema, item, &format!("{at}/{index}"));
                    }
                }
            }
            _ => {}
        }
        for part in &schema.all_of {
            self.exact(part, value, at);
        }
        self.alternatives(&schema.any_of, schema, value, at);
        if self.alternatives(&schema.one_of, schema, value, at) > 1 {
            let message = format!(
                "{} fits several forms that exclude each other",
                wording::subject(at)
            );
            self.find(Finding::new("wrong-form", at, message));
        }
    }

    /// The number as text, if the schema requires text.
    fn as_text(&mut self, schema: &Schema, value: &Value, at: &str) -> Option<Value> {
        if !value.is_number() || !requires_text(schema) {
            return None;
        }
        let text = (self.written)(at)?;
        self.changes.push((at.to_owned(), text.into()));
        Some(Value::String(text.to_owned()))
    }

    fn wrong_type(&mut self, mut types: Vec<Type>, schema: &Schema, value: &Value, at: &str) {
        // Nobody writes "nothing" on purpose.
        if types.iter().any(|one| *one != Type::Null) {
            types.retain(|one| *one != Type::Null);
        }
        let (message, help) = wording::wrong_type(&types, at, value);
        self.find(Finding {
            help: help.or_else(|| wording::described(schema, at)),
            allowed: Allowed::Types(types),
            ..Finding::new("wrong-type", at, message)
        });
    }

    fn rule(&mut self, rule: &Rule, schema: &Schema, value: &Value, at: &str) {
        if let Rule::Enum(options) = rule {
            if !options.iter().any(|option| same(option, value)) {
                self.not_one_of(options.clone(), schema, value, at);
            }
        } else if let Some((code, message)) = wording::broken_rule(rule, schema, value, at) {
            let help = match rule {
                Rule::UniqueItems(_) => Some("remove one of the two".to_owned()),
                _ => wording::described(schema, at),
            };
            self.find(Finding {
                help,
                ..Finding::new(code, at, message).with_code_of(schema)
            });
        }
    }

    fn not_one_of(&mut self, options: Vec<Value>, schema: &Schema, value: &Value, at: &str) {
        let (message, help) = wording::not_one_of(&options, at, value);
        // Words explain themselves, and numbers do not.
        let described =
            wording::described(schema, at).filter(|_| options.iter().all(Value::is_number));
        self.find(Finding {
            help: help.or(described),
            allowed: Allowed::Values(options),
            ..Finding::new("not-one-of", at, message).with_code_of(schema)
        });
    }

    fn keys(&mut self, schema: &Schema, keys: &Map<String, Value>, at: &str) {
        for key in &schema.required {
            if !keys.contains_key(key) {
                self.missing_key(key, schema, at);
            }
        }
        for (key, value) in keys {
            let place = pointer::join(at, key);
            if let Some(names) = &schema.property_names {
                self.key_name(key, names, &place);
            }
            match (schema.properties.get(key), &schema.other_keys) {
                (Some(schema), _) | (None, OtherKeys::Fit(schema)) => {
                    self.value(schema, value, &place);
                }
                (None, OtherKeys::Any) => {}
                (None, OtherKeys::Forbidden) => {
                    // A key that is set already cannot be the intended one.
                    let free = schema
                        .properties
                        .keys()
                        .filter(|key| !keys.contains_key(*key));
                    let mut free = Vec::from_iter(free.map(String::as_str));
                    if free.is_empty() {
                        free.extend(schema.properties.keys().map(String::as_str));
                    }
                    let (message, help) = wording::unknown_key(key, free);
                    self.find(Finding {
                        on_key: true,
                        help: Some(help),
                        ..Finding::new("unknown-key", &place, message)
                    });
                }
            }
        }
    }

    fn missing_key(&mut self, key: &str, schema: &Schema, at: &str) {
        let owner = match pointer::short(at) {
            owner if owner.is_empty() => String::new(),
            owner => format!(" in `{owner}`"),
        };
        let property = schema.properties.get(key);
        let description = property.and_then(|property| property.description.as_ref());
        let help = match (at, key) {
            ("/cluster", "id") => Some(format!(
                "for a new cluster, write `id: {}`; one that exists needs the id with which it was built",
                uuid::Uuid::new_v4()
            )),
            _ => description.map(|text| format!("{key}: {text}")),
        };
        self.find(Finding {
            on_key: true,
            help,
            ..Finding::new("missing-key", at, format!("`{key}` is missing{owner}"))
        });
    }

    fn key_name(&mut self, key: &str, names: &Schema, place: &str) {
        let before = self.findings.len();
        self.exact(names, &Value::String(key.to_owned()), place);
        if self.findings.len() > before {
            self.findings.truncate(before);
            let expected = wording::expected(names, &names.rules);
            let found = wording::quoted(key);
            let message = format!("expected {expected} as the key, found {found}");
            self.find(Finding {
                on_key: true,
                ..Finding::new("wrong-form", place, message).with_code_of(names)
            });
        }
    }

    /// Checks `anyOf` or `oneOf`, whose schemas are `forms`. Returns how many fit.
    fn alternatives(
        &mut self,
        forms: &[Arc<Schema>],
        schema: &Schema,
        value: &Value,
        at: &str,
    ) -> usize {
        let mut fitting = Vec::new();
        let mut failed = Vec::new();
        for form in forms {
            let (findings, changes) = (self.findings.len(), self.changes.len());
            self.exact(form, value, at);
            let changes = self.changes.split_off(changes);
            let found = self.findings.split_off(findings);
            if found.is_empty() {
                fitting.push(changes);
            } else {
                failed.push(found);
            }
        }
        // A number stays a number if a form accepts it as such.
        let fewest = fitting.iter().map(Vec::len).min();
        fitting.retain(|changes| Some(changes.len()) == fewest);
        if let Some(changes) = fitting.first_mut() {
            self.changes.append(changes);
        } else if !failed.is_empty() {
            self.no_form_fits(failed, schema, value, at);
        }
        fitting.len()
    }

    /// Reports the mistakes in the form that was probably intended. `failed` has those of every form.
    fn no_form_fits(
        &mut self,
        failed: Vec<Vec<Finding>>,
        schema: &Schema,
        value: &Value,
        at: &str,
    ) {
        let (other_type, mut likely): (Vec<_>, Vec<_>) = failed
            .into_iter()
            .partition(|found| found.iter().any(|one| one.types_at(at).is_some()));
        if likely.is_empty() {
            let found = other_type.iter().flatten();
            let mut types: Vec<Type> = found
                .filter_map(|one| one.types_at(at))
                .flatten()
                .copied()
                .collect();
            types.sort();
            types.dedup();
            self.wrong_type(types, schema, value, at);
            return;
        }
        // A form in which a key has another fixed value, such as `kind: nfs`, is not the intended one.
        let fits_values = |found: &Vec<Finding>| found.iter().all(|one| one.values().is_none());
        if likely.iter().filter(|found| fits_values(found)).count() == 1 {
            likely.retain(fits_values);
        }
        if likely.len() == 1 {
            self.findings.extend(likely.into_iter().flatten());
            return;
        }
        let found = likely.iter().flatten();
        let (places, values): (Vec<&str>, Vec<&[Value]>) = found
            .filter_map(|one| Some((one.pointer.as_str(), one.values()?)))
            .unzip();
        if let Some(place) = places.first() {
            let value = value.pointer(&place[at.len()..]).unwrap_or(value);
            self.not_one_of(values.concat(), schema, value, place);
            return;
        }
        let expected = match &schema.expected {
            Some(expected) => expected.clone(),
            None => format!("one of {} forms", likely.len()),
        };
        let message = format!("expected {expected}, found {}", wording::found(value, at));
        self.find(Finding::new("wrong-form", at, message));
    }

    fn find(&mut self, finding: Finding) {
        if self.findings.len() < Self::MAX_FINDINGS {
            self.findings.push(finding);
        }
    }
}

impl Finding {
    fn new(code: &str, pointer: &str, message: String) -> Self {
        Self {
            code: code.to_owned(),
            pointer: pointer.to_owned(),
            on_key: false,
            message,
            help: None,
            allowed: Allowed::Other,
        }
    }

    /// `x-code` replaces the codes that say little.
    fn with_code_of(mut self, schema: &Schema) -> Self {
        if let ("wrong-form" | "not-one-of", Some(code)) = (self.code.as_str(), &schema.code) {
            self.code.clone_from(code);
        }
        self
    }

    fn types_at(&self, at: &str) -> Option<&[Type]> {
        match &self.allowed {
            Allowed::Types(types) if self.pointer == at => Some(types),
            _ => None,
        }
    }

    fn values(&self) -> Option<&[Value]> {
        match &self.allowed {
            Allowed::Values(values) => Some(values),
            _ => None,
        }
    }
}

/// Whether this value fits a key that the user chooses. Such a key stays as typed.
fn is_chosen(forms: &[&Schema], value: &Value) -> bool {
    let mut others = forms.iter().map(|form| &form.other_keys);
    others.any(|other| matches!(other, OtherKeys::Fit(schema) if fits(schema, value)))
}

fn fits(schema: &Schema, value: &Value) -> bool {
    let mut check = Check::new(&|_| None);
    check.exact(schema, value, "");
    check.findings.is_empty()
}

fn requires_text(schema: &Schema) -> bool {
    let numbers = [Type::Integer, Type::Number];
    if !schema.types.is_empty() {
        return schema.types.contains(&Type::String)
            && !schema.types.iter().any(|one| numbers.contains(one));
    }
    let is_text =
        |rule: &Rule| matches!(rule, Rule::Enum(options) if options.iter().all(Value::is_string));
    schema.rules.iter().any(is_text) || schema.all_of.iter().any(|part| requires_text(part))
}

/// `4` and `4.0` are the same number.
fn same(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => one.as_f64() == other.as_f64(),
        _ => one == other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn found(schema: Value, mut value: Value) -> Vec<String> {
        let schema = Schema::parse(&schema).unwrap();
        let mut found: Vec<String> = check(&schema, "", &mut value, &|_| None)
            .into_iter()
            .map(|one| {
                format!(
                    "{} {}{} {}{}",
                    one.code,
                    one.pointer,
                    if one.on_key { " key" } else { "" },
                    one.message,
                    one.help.map_or(String::new(), |help| format!(" / {help}"))
                )
            })
            .collect();
        found.sort();
        found
    }

    #[test]
    fn reports_each_kind_of_mistake() {
        let schema = json!({
            "type": "object",
            "required": ["name"],
            "additionalProperties": false,
            "properties": {
                "name": {"type": "string", "description": "How it is called."},
                "count": {"type": "integer", "minimum": 1},
                "on": {"type": "boolean"},
                "mode": {"enum": ["fast", "safe"]},
                "list": {"type": "array", "items": {"type": "string"}, "minItems": 1, "maxItems": 2},
                "path": {"type": "string", "pattern": "^/", "x-expected": "an absolute path"},
            }
        });
        assert_eq!(
            found(
                schema,
                json!({"count": "x", "on": "maybe", "mode": "fsat", "list": [], "path": "x", "naem": "b"})
            ),
            [
                "missing-key  key `name` is missing / name: How it is called.",
                "not-one-of /mode expected `fast` or `safe` for `mode`, found the text `fsat` / did you mean `fast`?",
                "out-of-range /list `list` must not be empty",
                "unknown-key /naem key unknown key `naem` / did you mean `name`?",
                "wrong-form /path expected an absolute path for `path`, found the text `x`",
                "wrong-type /count expected a whole number for `count`, found the text `x`",
                "wrong-type /on expected `true` or `false` for `on`, found the text `maybe`",
            ]
        );
    }

    #[test]
    fn reports_the_mistakes_of_the_intended_form() {
        let schema = json!({
            "properties": {
                "opt": {"anyOf": [{"$ref": "#/$defs/inner"}, {"type": "null"}]},
                "either": {"anyOf": [{"type": "string"}, {"type": "array", "items": {"type": "string"}}]},
                "word": {"oneOf": [{"const": "a", "description": "A"}, {"const": "b", "description": "B"}]},
                "kind": {"oneOf": [
                    {"type": "object", "properties": {"t": {"const": "x"}, "n": {"type": "integer"}}, "required": ["t"]},
                    {"type": "object", "properties": {"t": {"const": "y"}, "s": {"type": "string"}}, "required": ["t"]},
                ]},
            },
            "$defs": {"inner": {"type": "object", "properties": {"n": {"type": "integer"}}}},
        });
        assert_eq!(
            found(schema.clone(), json!({"opt": {"n": "x"}})),
            ["wrong-type /opt/n expected a whole number for `n`, found the text `x`"]
        );
        assert_eq!(
            found(schema.clone(), json!({"opt": 5})),
            ["wrong-type /opt expected a mapping (`key: value`) for `opt`, found the number `5`"]
        );
        assert_eq!(
            found(schema.clone(), json!({"either": true})),
            ["wrong-type /either expected text or a list for `either`, found `true`"]
        );
        assert_eq!(
            found(schema.clone(), json!({"word": "c"})),
            ["not-one-of /word expected `a` or `b` for `word`, found the text `c`"]
        );
        assert_eq!(
            found(schema.clone(), json!({"kind": {"t": "x", "n": "one"}})),
            ["wrong-type /kind/n expected a whole number for `n`, found the text `one`"]
        );
        assert_eq!(
            found(schema, json!({"kind": {"t": "z"}})),
            ["not-one-of /kind/t expected `x` or `y` for `t`, found the text `z`"]
        );
    }

    #[test]
    fn numbers_become_text_where_text_is_required() {
        let schema = Schema::parse(&json!({
            "properties": {
                "version": {"type": "string", "pattern": r"^\d+\.\d+$"},
                "maybe": {"anyOf": [{"type": "string"}, {"type": "null"}]},
                "of": {"type": "string", "enum": ["5.0", "5.10"]},
                "both": {"type": ["string", "number"]},
            }
        }))
        .unwrap();
        let mut value = json!({"version": 5.1, "maybe": 1, "of": 5.1, "both": 5.1});
        let found = check(&schema, "", &mut value, &|at| match at {
            "/maybe" => Some("0x01"),
            _ => Some("5.10"),
        });
        assert_eq!(found, []);
        assert_eq!(
            value,
            json!({"version": "5.10", "maybe": "0x01", "of": "5.10", "both": 5.1})
        );
        let mut value = json!({"version": 5});
        let found = check(&schema, "", &mut value, &|_| Some("5"));
        assert_eq!(found.len(), 1, "the text is checked as such");
        assert_eq!(found[0].code, "wrong-form");
    }

    #[test]
    fn oneof_forms_exclude_each_other() {
        let schema = json!({"oneOf": [{"type": "string"}, {"type": "integer"}, {"minimum": 3}]});
        assert_eq!(found(schema.clone(), json!(2)), [""; 0]);
        assert_eq!(
            found(schema, json!(3)),
            ["wrong-form  it fits several forms that exclude each other"]
        );
    }

    #[test]
    fn keys_are_checked_by_property_names() {
        assert_eq!(
            found(
                json!({"propertyNames": {"pattern": "^[a-z]+$"}}),
                json!({"good": 1, "Bad": 1})
            ),
            ["wrong-form /Bad key expected text of another form as the key, found `Bad`"]
        );
    }

    #[test]
    fn the_schema_of_the_cluster_file_is_supported() {
        assert_eq!(schema()["title"], "cluster.yaml of Arcus");
        assert!(of_document().properties.contains_key("nodes"));
    }
}
