//! For the schema of the cluster file and those of all plugins: settings as people type them mean their clean form.

use arcus_cluster::File;
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use serde_json::{Map, Value, json};

use crate::manifests::manifests;

/// Invents values that fit a schema.
struct Typist<'a> {
    root: &'a Value,
    runner: &'a mut TestRunner,
}

impl Typist<'_> {
    fn any<T>(&mut self, strategy: impl Strategy<Value = T>) -> T {
        strategy.new_tree(self.runner).unwrap().current()
    }

    fn one_of<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.any(0..all.len())].clone()
    }

    fn respelled(&mut self, word: &str, separators: &[&str]) -> String {
        let letters = word.chars().map(|letter| match letter {
            '-' => self.one_of(separators).to_owned(),
            _ if self.any(any::<bool>()) => letter.to_ascii_uppercase().to_string(),
            _ => letter.to_string(),
        });
        letters.collect()
    }

    /// A clean value, and the same as somebody types it.
    fn value(&mut self, schema: &Value) -> (Value, Value) {
        if let Some(target) = schema["$ref"].as_str() {
            return self.value(self.root.pointer(&target[1..]).unwrap());
        }
        if let Some(forms) = schema["anyOf"].as_array() {
            return self.value(&forms[0]);
        }
        if let Some(options) = schema["enum"].as_array() {
            let clean = self.one_of(options);
            let word = clean.as_str().map(|it| self.respelled(it, &["-", "_", ""]));
            return (clean.clone(), word.map_or(clean, Value::String));
        }
        let mut types = schema["type"].as_array().cloned();
        let types = types.get_or_insert_with(|| vec![schema["type"].clone()]);
        types.retain(|it| it != "null");
        match self.one_of(types).as_str().unwrap_or("string") {
            "object" => self.mapping(schema),
            "array" => {
                let (clean, typed) = self.value(&schema["items"]);
                let typed = self.one_of(&[json!([typed]), typed]);
                (json!([clean]), typed)
            }
            "boolean" if types.len() == 1 => {
                let (clean, typed) = self.one_of(&[(true, "yes"), (true, "On"), (false, "NO")]);
                (clean.into(), typed.into())
            }
            "boolean" => (true.into(), true.into()),
            "string" => self.text(schema),
            _ => {
                let number = schema["minimum"].as_u64().unwrap_or(1);
                (number.into(), number.into())
            }
        }
    }

    fn text(&mut self, schema: &Value) -> (Value, Value) {
        let clean = match (schema["format"].as_str(), schema["pattern"].as_str()) {
            (Some("ipv4-cidr"), _) => "10.0.0.0/16".to_owned(),
            (Some("url"), _) => "http://10.0.0.1/api".to_owned(),
            (Some(_), _) => "10.0.0.1".to_owned(),
            (None, Some(pattern)) => {
                let pattern = pattern.trim_start_matches('^').trim_end_matches('$');
                // Short repetitions of ASCII, to stay below each `maxLength`.
                let pattern = pattern.replace("{0,61}", "?").replace("]*", "]{0,3}");
                let pattern = pattern.replace(")*", "){0,2}");
                let texts = proptest::string::string_regex(&pattern).unwrap();
                let text = self.any(texts);
                text.replace(|it: char| !it.is_ascii_graphic(), "x")
            }
            (None, None) => "some-text".to_owned(),
        };
        let typed = match schema["x-name"] == true {
            true => self.respelled(&clean, &["-", "_"]),
            false => clean.clone(),
        };
        (clean.into(), typed.into())
    }

    fn mapping(&mut self, schema: &Value) -> (Value, Value) {
        let (mut clean, mut typed) = (Map::new(), Map::new());
        for (key, schema) in schema["properties"].as_object().into_iter().flatten() {
            let values = self.value(schema);
            clean.insert(key.clone(), values.0);
            typed.insert(self.respelled(key, &["-", "_", ""]), values.1);
        }
        if clean.is_empty() {
            let keys = match &schema["propertyNames"] {
                Value::Null => (json!("My_Own-key"), json!("My_Own-key")),
                names => self.text(names),
            };
            let values = self.value(&schema["additionalProperties"]);
            if schema["additionalProperties"] != false {
                clean.insert(keys.0.as_str().unwrap().into(), values.0);
                typed.insert(keys.1.as_str().unwrap().into(), values.1);
            }
        }
        (clean.into(), typed.into())
    }
}

/// The settings that a plugin with this schema gets, or the codes of the errors.
fn meaning(schema: &Value, settings: &Value) -> Result<Value, Vec<String>> {
    let text = json!({ "settings": settings }).to_string();
    let file = File::parse("cluster.yaml", &text).unwrap();
    let config = file.config("/settings", schema);
    config.map_err(|found| found.into_iter().map(|it| it.code).collect())
}

#[test]
fn all_schemas_accept_other_spellings_but_not_two_of_one_key() {
    let plugins = manifests().into_iter().map(|it| it.schema);
    let mut runner = TestRunner::deterministic();
    for schema in plugins.chain([arcus_cluster::schema()]) {
        let Some(keys) = schema["properties"].as_object() else {
            continue;
        };
        for _ in 0..10 {
            let mut typist = Typist {
                root: &schema,
                runner: &mut runner,
            };
            let (mut clean, typed) = typist.value(&schema);
            assert_eq!(meaning(&schema, &clean), Ok(clean.clone()));
            assert_eq!(meaning(&schema, &typed), Ok(clean.clone()), "{typed}");
            if !keys.is_empty() {
                let key = typist.one_of(&Vec::from_iter(keys.keys()));
                clean[key.to_uppercase()] = clean[key].clone();
                let refused = meaning(&schema, &clean).unwrap_err();
                assert_eq!(refused, ["config.duplicate-key"]);
            }
        }
    }
}
