//! Writes the Rust source for a schema. Limits and patterns are not part of it, because the host checks them.

use std::collections::BTreeMap;

use toml::de::{DeTable, DeValue};

const JSON: &str = "::arcus_sdk::__json";

/// `Config` and the types in it. `own_types` has the arguments of the macro.
pub fn types(manifest: &str, own_types: &str) -> Result<String, String> {
    let manifest = DeTable::parse(manifest).map_err(|error| error.to_string())?;
    let manifest = DeValue::Table(manifest.into_inner());
    let schema = get(&manifest, "schema").ok_or("`settings!` needs the table `[schema]`")?;
    let mut writer = Writer {
        own_types: arguments(own_types)?,
        ..Writer::default()
    };
    if kind(schema) == "array" {
        let list = writer.type_of(schema, "entry");
        writer.source += &format!("/// The plugin's settings.\npub type Config = {list};");
    } else {
        writer.write_struct(schema, "", "Config");
    }
    match writer.own_types.keys().next() {
        Some(unused) => Err(format!("the schema has no setting `{unused}`")),
        None => Ok(writer.source),
    }
}

/// Reads `PATH: TYPE, …`.
fn arguments(text: &str) -> Result<BTreeMap<String, String>, String> {
    let text: String = text.split_whitespace().collect();
    let mut depth = 0;
    let parts = text.split(|c| {
        depth += i32::from("<([".contains(c)) - i32::from(">)]".contains(c));
        c == ',' && depth == 0
    });
    let pair = |part: &str| match part.split_once(':') {
        Some((path, name)) => Ok((path.replace('-', "_"), name.to_owned())),
        None => Err(format!("`settings!` expects `SETTING: TYPE`, not `{part}`")),
    };
    parts.filter(|part| !part.is_empty()).map(pair).collect()
}

#[derive(Default)]
struct Writer {
    /// By path, such as `database.port`. An entry is removed when it is used.
    own_types: BTreeMap<String, String>,
    enums: Vec<String>,
    source: String,
}

impl Writer {
    /// The name of a setting's type. A struct or an enum is also added to the source.
    fn type_of(&mut self, schema: &DeValue, path: &str) -> String {
        if let Some(own) = self.own_types.remove(path) {
            return own;
        }
        let inner = |keyword| get(schema, keyword).filter(|it| it.is_table());
        let fits_u32 = |limit| get(schema, limit).is_some_and(|it| json(it).parse::<u32>().is_ok());
        match kind(schema) {
            "boolean" => "bool".into(),
            "number" => "f64".into(),
            "integer" if fits_u32("minimum") && fits_u32("maximum") => "u32".into(),
            "integer" => "i64".into(),
            "string" if is_enum_of_words(schema) => self.write_enum(schema, &camel_case(path)),
            "string" => "String".into(),
            "array" => match inner("items") {
                Some(item) => format!("Vec<{}>", self.type_of(item, path)),
                None => format!("Vec<{JSON}::Value>"),
            },
            "object" => match (inner("properties"), inner("additionalProperties")) {
                (Some(_), None) => {
                    self.write_struct(schema, &format!("{path}."), &camel_case(path))
                }
                (None, Some(value)) => {
                    let value = self.type_of(value, path);
                    format!("::std::collections::BTreeMap<String,{value}>")
                }
                _ => format!("{JSON}::Map<String,{JSON}::Value>"),
            },
            _ => format!("{JSON}::Value"),
        }
    }

    fn write_struct(&mut self, schema: &DeValue, prefix: &str, name: &str) -> String {
        let required = texts(schema, "required");
        let (mut fields, mut functions, mut defaults) = <(String, String, String)>::default();
        let properties = get(schema, "properties").and_then(DeValue::as_table);
        for (key, setting) in properties.into_iter().flatten() {
            let (key, setting): (&str, _) = (key.get_ref(), setting.get_ref());
            let field = snake_case(key);
            let mut rust = self.type_of(setting, &format!("{prefix}{field}"));
            let mut default = "Default::default()".to_owned();
            if let Some(value) = get(setting, "default") {
                let value = self.expression(value, &rust);
                functions += &format!("fn __{field}() -> {rust} {{ {value} }}");
                fields += &format!("#[serde(default = \"{name}::__{field}\")]");
                default = format!("Self::__{field}()");
            } else if !required.contains(&key) {
                fields += "#[serde(default)]";
                if !can_be_empty(setting) {
                    rust = format!("Option<{rust}>");
                }
            }
            let doc = doc(setting);
            fields += &format!("{doc} #[serde(rename = {key:?})] pub r#{field}: {rust},");
            defaults += &format!("r#{field}: {default},");
        }
        let closed = match get(schema, "additionalProperties") {
            Some(DeValue::Boolean(false)) => "#[serde(deny_unknown_fields)]",
            _ => "",
        };
        let doc = doc(schema);
        self.source += &format!(
            "{doc} #[derive(Debug, Clone, ::serde::Deserialize)] {closed} pub struct {name} {{ {fields} }}
            impl {name} {{ {functions} }}"
        );
        if required.is_empty() {
            self.source += &format!(
                "impl Default for {name} {{ fn default() -> Self {{ Self {{ {defaults} }} }} }}"
            );
        }
        name.to_owned()
    }

    fn write_enum(&mut self, schema: &DeValue, name: &str) -> String {
        let (mut cases, mut arms) = (String::new(), String::new());
        for word in texts(schema, "enum") {
            let case = camel_case(word);
            cases += &format!("#[doc = \"`{word}`\"] #[serde(rename = {word:?})] {case},");
            arms += &format!("Self::{case} => {word:?},");
        }
        let doc = doc(schema);
        self.source += &format!(
            "{doc} #[derive(Debug, Clone, Copy, PartialEq, Eq, ::serde::Deserialize)] pub enum {name} {{ {cases} }}
            impl {name} {{
                /// The value in the cluster file.
                pub fn word(self) -> &'static str {{ match self {{ {arms} }} }}
            }}"
        );
        self.enums.push(name.to_owned());
        name.to_owned()
    }

    /// A default. Where it is a literal, the compiler checks its type.
    fn expression(&self, value: &DeValue, rust: &str) -> String {
        let item = rust
            .strip_prefix("Vec<")
            .and_then(|it| it.strip_suffix('>'));
        if let (Some(item), Some(items)) = (item, value.as_array()) {
            let items = items.iter().map(|it| self.expression(it.get_ref(), item));
            return format!("vec![{}]", Vec::from_iter(items).join(","));
        }
        let value = json(value);
        match rust {
            "bool" | "u8" | "u16" | "u32" | "u64" | "i32" | "i64" => value,
            "f64" => format!("{value}f64"),
            "String" => format!("String::from({value})"),
            _ if self.enums.iter().any(|it| it == rust) => {
                format!("{rust}::{}", camel_case(&value))
            }
            _ => format!(
                "{JSON}::from_value({JSON}::json!({value})).expect(\"the default in the manifest fits {rust}\")"
            ),
        }
    }
}

fn get<'a, 'i>(schema: &'a DeValue<'i>, keyword: &str) -> Option<&'a DeValue<'i>> {
    Some(schema.get(keyword)?.get_ref())
}

fn list<'a, 'i>(schema: &'a DeValue<'i>, keyword: &str) -> Vec<&'a DeValue<'i>> {
    let items = get(schema, keyword).and_then(DeValue::as_array);
    items.into_iter().flatten().map(|it| it.get_ref()).collect()
}

fn texts<'a>(schema: &'a DeValue, keyword: &str) -> Vec<&'a str> {
    let items = list(schema, keyword).into_iter();
    items.filter_map(DeValue::as_str).collect()
}

/// The `type`, or that of all values in `enum`. Empty if there are several.
fn kind<'a>(schema: &'a DeValue) -> &'a str {
    match (get(schema, "type"), &list(schema, "enum")[..]) {
        (Some(DeValue::String(kind)), _) => kind,
        (None, [first, rest @ ..]) if rest.iter().all(|it| it.same_type(first)) => first.type_str(),
        _ => "",
    }
}

fn is_enum_of_words(schema: &DeValue) -> bool {
    let is_word = |text: &&str| {
        text.starts_with(|c: char| c.is_ascii_alphabetic())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
            && camel_case(text) != "Self"
    };
    let words = texts(schema, "enum");
    !words.is_empty() && words.iter().all(is_word)
}

fn can_be_empty(schema: &DeValue) -> bool {
    matches!(kind(schema), "array" | "object") && list(schema, "required").is_empty()
}

fn doc(schema: &DeValue) -> String {
    let text = get(schema, "description").and_then(DeValue::as_str);
    format!("#[doc = {:?}]", text.unwrap_or("See `manifest.toml`."))
}

/// A value in the syntax of `json!`.
fn json(value: &DeValue) -> String {
    match value {
        DeValue::String(text) => format!("{text:?}"),
        DeValue::Integer(number) => number.to_string().replace('+', ""),
        DeValue::Float(number) => number.to_string().replace('+', ""),
        DeValue::Boolean(value) => value.to_string(),
        DeValue::Datetime(time) => format!("\"{time}\""),
        DeValue::Array(items) => {
            let items = items.iter().map(|it| json(it.get_ref()) + ",");
            format!("[{}]", String::from_iter(items))
        }
        DeValue::Table(table) => {
            let pairs = table.iter();
            let pairs =
                pairs.map(|(key, it)| format!("{:?}:{},", key.get_ref(), json(it.get_ref())));
            format!("{{{}}}", String::from_iter(pairs))
        }
    }
}

fn snake_case(key: &str) -> String {
    let name = key.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let name = name.to_ascii_lowercase();
    // `r#` allows all other keywords.
    let is_reserved = ["self", "super", "crate"].contains(&name.as_str());
    if is_reserved || name.starts_with(|c: char| c.is_ascii_digit()) {
        return format!("setting_{name}");
    }
    name
}

fn camel_case(text: &str) -> String {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    words
        .filter_map(|word| word.split_at_checked(1))
        .map(|(first, rest)| first.to_ascii_uppercase() + rest)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(setting: &str, own_types: &str) -> Result<String, String> {
        types(
            &format!("schema.properties.my-key = {{ {setting} }}"),
            own_types,
        )
    }

    #[test]
    fn the_schema_decides_type_and_default() {
        for (setting, expected) in [
            ("type = 'string'", "my_key: Option<String>,"),
            ("type = 'integer', minimum = 0, maximum = 9", "Option<u32>"),
            ("type = 'integer', minimum = -1, maximum = 9", "Option<i64>"),
            ("type = 'integer', minimum = 0, default = 7", "i64 { 7 }"),
            ("enum = ['a', 'b-c'], default = 'b-c'", "{ MyKey::BC }"),
            ("enum = ['5.0', '5.1']", "Option<String>"),
            ("enum = [3, '3']", "::Value>"),
            ("type = 'array', items.enum = ['a']", "my_key: Vec<MyKey>,"),
            ("type = 'object', default.a = [1]", "json!({\"a\":[1,],})"),
            ("type = 'object', properties.a = {}", "my_key: MyKey,"),
            ("type = 'object', properties.2fa = {}", "r#setting_2fa:"),
            (
                "type = 'object', properties.a = {}, required = ['a']",
                "Option<MyKey>",
            ),
        ] {
            let source = source(setting, "").unwrap();
            assert!(source.contains(expected), "{setting}: {source}");
        }
    }

    #[test]
    fn an_own_type_must_name_a_setting() {
        let setting = "type = 'object', properties.a.type = 'object'";
        let own = source(setting, "my_key.a : Map<A, B>,").unwrap();
        assert!(own.contains("r#a: Map<A,B>,"), "{own}");
        let error = source(setting, "a: u8").unwrap_err();
        assert_eq!(error, "the schema has no setting `a`");
        assert!(source(setting, "u8").is_err());
    }
}
