//! Reads the JSON schema in a manifest. Arcus supports a part of JSON Schema 2020-12 and refuses every other keyword.
//!
//! A schema comes from a third party: it cannot refer to other documents, and its size limits the time that a check takes.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use ipnet::Ipv4Net;
use regex_lite::{Regex, RegexBuilder};
use serde_json::{Map, Number, Value};

use crate::marks::Mark;
use crate::pattern::is_url;

/// The supported keywords, for `docs/writing-plugins/manifest.md`.
pub const KEYWORDS: [(&str, &str); 40] = [
    (
        "type",
        "`string`, `integer`, `number`, `boolean`, `array`, `object` or `null`, or a list of them. An `integer` is written without a fraction.",
    ),
    ("enum", "List of the allowed values."),
    ("const", "The only allowed value."),
    (
        "pattern",
        "Regular expression that the text must match, in the [syntax of regex-lite](https://docs.rs/regex-lite/latest/regex_lite/#syntax): no look-around, no back-references.",
    ),
    ("format", "One of the formats below."),
    ("minLength", "Minimum number of characters."),
    ("maxLength", "Maximum number of characters."),
    ("minimum", "Smallest allowed number."),
    ("maximum", "Largest allowed number."),
    ("exclusiveMinimum", "The number must be larger than this."),
    ("exclusiveMaximum", "The number must be smaller than this."),
    ("items", "Schema of every item of a list."),
    ("minItems", "Minimum number of items."),
    ("maxItems", "Maximum number of items."),
    ("uniqueItems", "`true`: no item is listed twice."),
    ("properties", "Schemas by key."),
    ("required", "Keys that must be set."),
    (
        "additionalProperties",
        "Schema of all keys that `properties` does not list; `false`: there are no others.",
    ),
    ("propertyNames", "Schema of the keys themselves."),
    ("allOf", "List of schemas: the value fits all of them."),
    ("anyOf", "List of schemas: the value fits at least one."),
    ("oneOf", "List of schemas: the value fits exactly one."),
    (
        "$ref",
        "Another place in the same schema, such as `#/$defs/port`. It cannot contain itself.",
    ),
    ("$defs", "Schemas for `$ref`, by name."),
    (
        "$schema",
        "Only `https://json-schema.org/draft/2020-12/schema`.",
    ),
    ("title", "Not checked."),
    (
        "description",
        "What the setting is for. Error messages show it.",
    ),
    (
        "default",
        "The value of a missing setting. The plugin fills it in; in Rust, `arcus_sdk::settings!()` does that.",
    ),
    ("examples", "Not checked."),
    ("$comment", "Not checked."),
    (
        "x-expected",
        "What a `pattern` or `format` stands for, in error messages: `an absolute path`.",
    ),
    (
        "x-code",
        "Last part of the error code, instead of `wrong-form` or `not-one-of`.",
    ),
    (
        "x-name",
        "`true`: the text names a node, a role or the like. The plugin gets it in lower case, with `-` for `_`. Also in `propertyNames`.",
    ),
    (
        "x-file",
        "The text is the path of a file in the folder of the cluster file, and the plugin gets it as an artifact: `{ artifact = 'authority-<*>' }`. In that name, `<*>` is the nearest key of a map or index of a list, and `<KEY>` is a setting beside it. Optional: `content` is `text`, `certificates`, `chart`, `values` or `objects`, which can also be a folder; `unless` names a setting beside it that turns the mark off; with `digest = true`, the plugin gets the SHA-256 of the file instead of its path. Needs `files` in `permissions.from-settings`.",
    ),
    (
        "x-download",
        "The text is a repository of Helm charts, at `https://` or `oci://`. `{ chart = 'KEY', version = 'KEY', login = 'KEY' }` names settings beside it; the optional login has `user` and `password`. The plugin gets the artifact `chart-NAME-VERSION`, as if it were in `publishers`. Needs `downloads` in `permissions.from-settings`.",
    ),
    (
        "x-secrets",
        "`true`: the plugin may use each secret that the operator names with `<secret:NAME>` in this setting or below it. Needs `secrets` in `permissions.from-settings`.",
    ),
    (
        "x-secret-files",
        "As `x-secrets`, but `file:PATH` gives the whole file if it has several lines. The secret `NAME.first-line` has the first of them.",
    ),
    (
        "x-address",
        "`true`: the text is a virtual address (VIP). Arcus refuses the address of a node, and one in the range of pods or services.",
    ),
    (
        "x-offer",
        "Arcus passes the setting to all plugins. For the concern `agent`: `disks` or `addresses`. For `machines`: `firewall`, `time-sync`, `proxy`, `no-proxy`, `close-storage` or `storage-clients`.",
    ),
    (
        "x-helm-values",
        "`true`: Arcus refuses each key and value below it that Helm would read differently, such as `no` or `0755`.",
    ),
];

/// A value of `format`: its name, its check, and the words of an error message.
pub type Format = (&'static str, fn(&str) -> bool, &'static str);

/// The supported formats.
pub const FORMATS: [Format; 4] = [
    (
        "ipv4",
        |text| text.parse::<Ipv4Addr>().is_ok(),
        "an IPv4 address",
    ),
    (
        "ipv4-cidr",
        |text| text.parse::<Ipv4Net>().is_ok(),
        "an IPv4 network, such as `10.244.0.0/16`",
    ),
    (
        "ip-address",
        |text| text.parse::<IpAddr>().is_ok(),
        "an IP address",
    ),
    ("url", is_url, "a URL, such as `http://10.0.0.41:8080/api`"),
];

/// Largest number of schemas and rules, with every `$ref` replaced by its target: references can double it at each level.
const MAX_COST: usize = 20_000;
const MAX_DEPTH: usize = 100;
/// Memory for one compiled `pattern`, in bytes.
const MAX_PATTERN: usize = 1 << 20;

/// What a value must be like.
#[derive(Debug, Default)]
pub struct Schema {
    /// Empty: every type.
    pub types: Vec<Type>,
    /// Checks of the value itself.
    pub rules: Vec<Rule>,
    /// Schema of every item.
    pub items: Option<Arc<Schema>>,
    /// Schemas by key.
    pub properties: BTreeMap<String, Arc<Schema>>,
    /// Keys that must be set.
    pub required: Vec<String>,
    /// Keys that are not in `properties`.
    pub other_keys: OtherKeys,
    /// Schema of the keys.
    pub property_names: Option<Arc<Schema>>,
    /// The value fits all of them.
    pub all_of: Vec<Arc<Schema>>,
    /// The value fits at least one, unless the list is empty.
    pub any_of: Vec<Arc<Schema>>,
    /// The value fits exactly one, unless the list is empty.
    pub one_of: Vec<Arc<Schema>>,
    /// What the value is for.
    pub description: Option<String>,
    /// What a pattern stands for, in words.
    pub expected: Option<String>,
    /// Last part of the error code.
    pub code: Option<String>,
    /// Whether it is a name, in which letter case does not count.
    pub is_name: bool,
    /// What the value means to the host.
    pub marks: Vec<Mark>,
    cost: usize,
}

/// A type of JSON values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Type {
    Null,
    Boolean,
    Integer,
    Number,
    String,
    Array,
    Object,
}

/// A check of a value. It holds for values of other types.
#[derive(Debug)]
pub enum Rule {
    Enum(Vec<Value>),
    Pattern(Regex),
    Format {
        fits: fn(&str) -> bool,
        expected: &'static str,
    },
    MinLength(usize),
    MaxLength(usize),
    Minimum(Number),
    Maximum(Number),
    ExclusiveMinimum(Number),
    ExclusiveMaximum(Number),
    MinItems(usize),
    MaxItems(usize),
    UniqueItems(bool),
}

/// What `additionalProperties` says.
#[derive(Debug, Default)]
pub enum OtherKeys {
    #[default]
    Any,
    Forbidden,
    Fit(Arc<Schema>),
}

impl Schema {
    /// Reads a schema.
    ///
    /// # Errors
    /// The first keyword that is not supported or has a wrong value, with its place.
    pub fn parse(schema: &Value) -> Result<Arc<Self>, String> {
        Reader {
            root: schema,
            targets: HashMap::new(),
        }
        .schema(schema, "", 0)
    }

    /// The other schemas of the same value.
    pub(crate) fn forms(&self) -> impl Iterator<Item = &Arc<Schema>> {
        [&self.all_of, &self.any_of, &self.one_of]
            .into_iter()
            .flatten()
    }

    fn parts(&self) -> impl Iterator<Item = &Arc<Schema>> {
        self.properties
            .values()
            .chain(&self.items)
            .chain(&self.property_names)
            .chain(self.other_keys.schema())
            .chain(self.forms())
    }
}

impl OtherKeys {
    pub(crate) fn schema(&self) -> Option<&Arc<Schema>> {
        match self {
            Self::Fit(schema) => Some(schema),
            Self::Any | Self::Forbidden => None,
        }
    }
}

impl Type {
    const NAMES: [(&str, Type); 7] = [
        ("null", Type::Null),
        ("boolean", Type::Boolean),
        ("integer", Type::Integer),
        ("number", Type::Number),
        ("string", Type::String),
        ("array", Type::Array),
        ("object", Type::Object),
    ];

    /// Whether the value is of this type.
    pub fn has(self, value: &Value) -> bool {
        match self {
            Self::Null => value.is_null(),
            Self::Boolean => value.is_boolean(),
            Self::Integer => value.is_i64() || value.is_u64(),
            Self::Number => value.is_number(),
            Self::String => value.is_string(),
            Self::Array => value.is_array(),
            Self::Object => value.is_object(),
        }
    }
}

struct Reader<'a> {
    root: &'a Value,
    /// Targets of `$ref`; `None` while one is read.
    targets: HashMap<String, Option<Arc<Schema>>>,
}

impl Reader<'_> {
    /// `place` is a JSON pointer from the root of the schema.
    fn schema(&mut self, value: &Value, place: &str, depth: usize) -> Result<Arc<Schema>, String> {
        if depth > MAX_DEPTH {
            return Err(format!("it is nested more than {MAX_DEPTH} deep"));
        }
        let mut schema = Schema::default();
        if *value != Value::Bool(true) {
            for (keyword, value) in object(value, place)? {
                let place = join(place, keyword);
                if !field(&mut schema, keyword, value, &place)?
                    && !self.part(&mut schema, keyword, value, &place, depth + 1)?
                {
                    schema.rules.push(rule(keyword, value, &place)?);
                }
            }
        }
        schema.cost = 1 + schema.rules.iter().map(Rule::cost).sum::<usize>();
        schema.cost += schema.parts().map(|part| part.cost).sum::<usize>();
        if schema.cost > MAX_COST {
            return Err(format!(
                "it is longer than {MAX_COST} parts with every `$ref` replaced by its target"
            ));
        }
        Ok(Arc::new(schema))
    }

    /// Reads a keyword that contains schemas; `false` if this is none.
    fn part(
        &mut self,
        schema: &mut Schema,
        keyword: &str,
        value: &Value,
        place: &str,
        depth: usize,
    ) -> Result<bool, String> {
        match keyword {
            "items" => schema.items = Some(self.schema(value, place, depth)?),
            "propertyNames" => schema.property_names = Some(self.schema(value, place, depth)?),
            "additionalProperties" => {
                schema.other_keys = match value {
                    Value::Bool(false) => OtherKeys::Forbidden,
                    _ => OtherKeys::Fit(self.schema(value, place, depth)?),
                }
            }
            "properties" => {
                for (key, value) in object(value, place)? {
                    let property = self.schema(value, &join(place, key), depth)?;
                    schema.properties.insert(key.clone(), property);
                }
            }
            "allOf" => schema.all_of.extend(self.list(value, place, depth)?),
            "anyOf" => schema.any_of = self.list(value, place, depth)?,
            "oneOf" => schema.one_of = self.list(value, place, depth)?,
            "$ref" => {
                let target = self.target(text(value, place)?, place, depth)?;
                schema.all_of.push(target);
            }
            "$defs" => {
                for name in object(value, place)?.keys() {
                    self.target(&format!("#{}", join(place, name)), place, depth)?;
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn list(
        &mut self,
        value: &Value,
        place: &str,
        depth: usize,
    ) -> Result<Vec<Arc<Schema>>, String> {
        let schemas = list(value, place)?.iter().enumerate();
        schemas
            .map(|(index, value)| self.schema(value, &format!("{place}/{index}"), depth))
            .collect()
    }

    /// The schema that a `$ref` means.
    fn target(
        &mut self,
        reference: &str,
        place: &str,
        depth: usize,
    ) -> Result<Arc<Schema>, String> {
        match self.targets.get(reference) {
            Some(Some(target)) => return Ok(target.clone()),
            Some(None) => return wrong(place, &format!("{reference:?} leads back to itself")),
            None => {}
        }
        let target = reference
            .strip_prefix('#')
            .and_then(|target| Some((target, self.root.pointer(target)?)));
        let Some((target, value)) = target else {
            return wrong(
                place,
                &format!("{reference:?} is not a place in the same schema, such as `#/$defs/port`"),
            );
        };
        self.targets.insert(reference.to_owned(), None);
        let schema = self.schema(value, target, depth)?;
        self.targets
            .insert(reference.to_owned(), Some(schema.clone()));
        Ok(schema)
    }
}

/// Reads a keyword that is neither a rule nor contains schemas; `false` if this is none.
fn field(schema: &mut Schema, keyword: &str, value: &Value, place: &str) -> Result<bool, String> {
    match keyword {
        "title" | "default" | "examples" | "$comment" => {}
        "description" => schema.description = Some(text(value, place)?.to_owned()),
        "x-expected" => schema.expected = Some(text(value, place)?.to_owned()),
        "x-name" => match value {
            Value::Bool(is_name) => schema.is_name = *is_name,
            _ => return wrong(place, "expected `true` or `false`"),
        },
        "x-file" | "x-download" | "x-secrets" | "x-secret-files" | "x-address" | "x-offer"
        | "x-helm-values" => {
            let mark = Mark::parse(keyword, value).or_else(|why| wrong(place, &why))?;
            schema.marks.push(mark);
        }
        "x-code" => {
            let code = text(value, place)?;
            if !code.bytes().all(|b| b.is_ascii_lowercase() || b == b'-') {
                return wrong(place, "a code is lower-case letters and dashes");
            }
            schema.code = Some(code.to_owned());
        }
        "$schema" => {
            if text(value, place)?.trim_end_matches('#')
                != "https://json-schema.org/draft/2020-12/schema"
            {
                return wrong(
                    place,
                    "`$schema` must be `https://json-schema.org/draft/2020-12/schema`",
                );
            }
        }
        "type" => {
            let names = match value {
                Value::Array(_) => list(value, place)?,
                _ => std::slice::from_ref(value),
            };
            for name in names {
                let known = Type::NAMES.iter().find(|(known, _)| name == known);
                let Some((_, known)) = known else {
                    return wrong(place, &format!("{name} is not a type"));
                };
                schema.types.push(*known);
            }
            // Messages list them in this order.
            schema.types.sort();
        }
        "required" => {
            let Value::Array(keys) = value else {
                return wrong(place, "expected a list");
            };
            for key in keys {
                schema.required.push(text(key, place)?.to_owned());
            }
        }
        _ => return Ok(false),
    }
    Ok(true)
}

fn rule(keyword: &str, value: &Value, place: &str) -> Result<Rule, String> {
    Ok(match keyword {
        "enum" => Rule::Enum(list(value, place)?.to_vec()),
        "const" => Rule::Enum(vec![value.clone()]),
        "pattern" => {
            let pattern = regex(text(value, place)?);
            Rule::Pattern(pattern.or_else(|error| wrong(place, &error.to_string()))?)
        }
        "format" => {
            let name = text(value, place)?;
            match FORMATS.iter().find(|(known, ..)| *known == name) {
                Some(&(_, fits, expected)) => Rule::Format { fits, expected },
                None => return wrong(place, &format!("the format {name:?} is not supported")),
            }
        }
        "minLength" => Rule::MinLength(count(value, place)?),
        "maxLength" => Rule::MaxLength(count(value, place)?),
        "minimum" => Rule::Minimum(number(value, place)?),
        "maximum" => Rule::Maximum(number(value, place)?),
        "exclusiveMinimum" => Rule::ExclusiveMinimum(number(value, place)?),
        "exclusiveMaximum" => Rule::ExclusiveMaximum(number(value, place)?),
        "minItems" => Rule::MinItems(count(value, place)?),
        "maxItems" => Rule::MaxItems(count(value, place)?),
        "uniqueItems" => match value {
            Value::Bool(unique) => Rule::UniqueItems(*unique),
            _ => return wrong(place, "expected `true` or `false`"),
        },
        _ => {
            return wrong(
                place,
                &format!(
                    "the keyword `{keyword}` is not supported; docs/writing-plugins/manifest.md lists the supported ones"
                ),
            );
        }
    })
}

/// Compiles a pattern of a third party.
pub(crate) fn regex(pattern: &str) -> Result<Regex, regex_lite::Error> {
    RegexBuilder::new(pattern).size_limit(MAX_PATTERN).build()
}

impl Rule {
    fn cost(&self) -> usize {
        match self {
            Self::Enum(options) => options.len(),
            _ => 1,
        }
    }
}

fn wrong<T>(place: &str, reason: &str) -> Result<T, String> {
    Err(match place {
        "" => reason.to_owned(),
        _ => format!("at `{place}`: {reason}"),
    })
}

/// Appends a key to a JSON pointer.
pub(crate) fn join(place: &str, key: &str) -> String {
    format!("{place}/{}", key.replace('~', "~0").replace('/', "~1"))
}

fn object<'a>(value: &'a Value, place: &str) -> Result<&'a Map<String, Value>, String> {
    value
        .as_object()
        .map_or_else(|| wrong(place, "expected an object"), Ok)
}

fn list<'a>(value: &'a Value, place: &str) -> Result<&'a [Value], String> {
    value
        .as_array()
        .map(Vec::as_slice)
        .filter(|items| !items.is_empty())
        .map_or_else(
            || wrong(place, "expected a list with at least one item"),
            Ok,
        )
}

fn text<'a>(value: &'a Value, place: &str) -> Result<&'a str, String> {
    value
        .as_str()
        .map_or_else(|| wrong(place, "expected text"), Ok)
}

fn number(value: &Value, place: &str) -> Result<Number, String> {
    value
        .as_number()
        .cloned()
        .map_or_else(|| wrong(place, "expected a number"), Ok)
}

fn count(value: &Value, place: &str) -> Result<usize, String> {
    value
        .as_u64()
        .and_then(|count| usize::try_from(count).ok())
        .map_or_else(|| wrong(place, "expected a whole number from 0 up"), Ok)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn refused(schema: Value) -> String {
        Schema::parse(&schema).unwrap_err()
    }

    #[test]
    fn every_documented_keyword_is_supported() {
        let schema = json!({
            "$schema": "https://json-schema.org/draft/2020-12/schema",
            "$comment": "-",
            "title": "-",
            "description": "-",
            "default": 1,
            "examples": [1],
            "x-expected": "-",
            "x-code": "bad-name",
            "x-name": true,
            "x-file": { "artifact": "a" }, "x-download": { "chart": "a", "version": "b" }, "x-secrets": true,
            "x-secret-files": true, "x-address": true, "x-offer": "disks", "x-helm-values": true,
            "type": ["string", "null"],
            "enum": ["a"],
            "const": "a",
            "pattern": "a",
            "format": "url",
            "minLength": 1,
            "maxLength": 1,
            "minimum": 1,
            "maximum": 1.5,
            "exclusiveMinimum": 1,
            "exclusiveMaximum": 1,
            "items": true,
            "minItems": 1,
            "maxItems": 1,
            "uniqueItems": true,
            "properties": {"a": true},
            "required": [],
            "additionalProperties": false,
            "propertyNames": true,
            "allOf": [true],
            "anyOf": [true],
            "oneOf": [true],
            "$ref": "#/$defs/a~1b",
            "$defs": {"a/b": true},
        });
        let used: Vec<&String> = schema.as_object().unwrap().keys().collect();
        let mut documented = KEYWORDS.map(|(keyword, _)| keyword);
        documented.sort_unstable();
        assert_eq!(used, documented);
        Schema::parse(&schema).unwrap();
    }

    #[test]
    fn an_unsupported_keyword_is_named_with_its_place() {
        for (schema, place) in [
            (json!({"if": true}), "`/if`"),
            (
                json!({"properties": {"a/b": {"items": {"if": 1}}}}),
                "`/properties/a~1b/items/if`",
            ),
            (
                json!({"$defs": {"unused": {"if": 1}}}),
                "`/$defs/unused/if`",
            ),
            (json!({"anyOf": [true, {"if": 1}]}), "`/anyOf/1/if`"),
        ] {
            let message = refused(schema);
            assert!(
                message.contains(place) && message.contains("keyword `if` is not supported"),
                "{message}"
            );
        }
    }

    #[test]
    fn wrong_values_of_keywords_are_refused() {
        for schema in [
            json!("string"),
            json!(false),
            json!({"type": []}),
            json!({"type": "text"}),
            json!({"enum": []}),
            json!({"anyOf": []}),
            json!({"required": "a"}),
            json!({"required": [1]}),
            json!({"minLength": -1}),
            json!({"minimum": "1"}),
            json!({"uniqueItems": 1}),
            json!({"format": "hostname"}),
            json!({"x-code": "\u{1b}[2J"}),
        ] {
            refused(schema);
        }
    }

    #[test]
    fn formats_accept_only_their_text() {
        let examples = [
            ("ipv4", "10.0.0.1", "10.0.0.256"),
            ("ipv4-cidr", "10.244.0.0/16", "10.244.0.0"),
            ("ip-address", "fd00::1", "node1"),
            ("url", "http://10.0.0.1:8080/api", "ftp://10.0.0.1/api"),
        ];
        for ((name, fits, _), (format, good, bad)) in FORMATS.iter().zip(examples) {
            assert_eq!(*name, format);
            assert!(fits(good) && !fits(bad), "{name}");
        }
    }

    #[test]
    fn schemas_that_refer_elsewhere_or_to_themselves_are_refused() {
        for reference in [
            "https://example.com/s.json",
            "file:///etc/passwd",
            "other.json",
            "#/$defs/none",
            "#anchor",
        ] {
            assert!(
                refused(json!({"$ref": reference})).contains("not a place in the same schema"),
                "{reference}"
            );
        }
        assert!(refused(json!({"$ref": "#"})).contains("leads back"));
        assert!(refused(json!({"allOf": [{"$ref": "#/$defs/a"}], "$defs": {"a": {"anyOf": [{"$ref": "#/$defs/a"}]}}})).contains("leads back"));
        assert!(refused(json!({"$id": "https://example.com/"})).contains("`$id`"));
        assert!(refused(json!({"$schema": "https://example.com/"})).contains("`$schema`"));
    }

    #[test]
    fn schemas_that_are_slow_to_check_are_refused() {
        assert!(
            Schema::parse(&json!({"pattern": "(?=x)"})).is_err(),
            "only patterns that take linear time"
        );
        assert!(
            Schema::parse(&json!({"pattern": "(a{1000}){1000}"})).is_err(),
            "and little memory"
        );
        let mut defs = Map::new();
        for level in 0..20 {
            let next = format!("#/$defs/d{}", level + 1);
            defs.insert(
                format!("d{level}"),
                json!({"allOf": [{"$ref": next}, {"$ref": next}]}),
            );
        }
        defs.insert("d20".to_owned(), json!(true));
        assert!(refused(json!({"$ref": "#/$defs/d0", "$defs": defs})).contains("longer than"));
    }
}
