//! Marks in a schema tell the host what a setting means, so that the host knows no plugin's settings by name.
//!
//! Some marks grant a file, a download or a secret. They need a permission, and count only for what the operator has
//! written in the plugin's own section.

use arcus_contract::secret_name;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::manifest::{Concern, Login, Manifest, Publisher, Secret};
use crate::schema::{OtherKeys, Schema, join};

/// What a setting means to the host. [`crate::schema::KEYWORDS`] describes each.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub enum Mark {
    #[serde(rename = "x-file")]
    File(FileMark),
    #[serde(rename = "x-download")]
    Download(DownloadMark),
    #[serde(rename = "x-secrets")]
    Secrets,
    #[serde(rename = "x-secret-files")]
    SecretFiles,
    #[serde(rename = "x-address")]
    Address,
    #[serde(rename = "x-offer")]
    Offer(String),
    #[serde(rename = "x-helm-values")]
    HelmValues,
}

/// The setting is a path in the folder of the cluster file.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileMark {
    /// Name of its artifact, with placeholders.
    artifact: String,
    #[serde(default)]
    content: FileContent,
    /// With this setting beside it, the text is no path.
    unless: Option<String>,
    #[serde(default)]
    digest: bool,
}

/// What a marked file must contain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileContent {
    #[default]
    Text,
    Certificates,
    Chart,
    /// Also a folder of such files.
    Objects,
    /// Of a chart.
    Values,
}

/// The setting is a repository of charts. Each field is the key of a setting beside it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DownloadMark {
    chart: String,
    version: String,
    login: Option<String>,
}

/// A value of `permissions.from-settings`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FromSettings {
    Files,
    Downloads,
    Secrets,
}

/// The values of `x-offer`: what the contract's `agent-offer` and `preparation` are made of.
fn offers(concern: Concern) -> &'static [&'static str] {
    match concern {
        Concern::Agent => &["disks", "addresses"],
        Concern::Machines => &[
            "firewall",
            "time-sync",
            "proxy",
            "no-proxy",
            "close-storage",
            "storage-clients",
        ],
        _ => &[],
    }
}

impl Mark {
    pub(crate) fn parse(keyword: &str, value: &Value) -> Result<Self, String> {
        let tagged = match value {
            Value::Bool(true) => json!(keyword),
            _ => json!({ keyword: value }),
        };
        serde_json::from_value(tagged).map_err(|error| error.to_string())
    }

    /// The permission that it needs.
    pub fn permission(&self) -> Option<FromSettings> {
        match self {
            Self::File(_) => Some(FromSettings::Files),
            Self::Download(_) => Some(FromSettings::Downloads),
            Self::Secrets | Self::SecretFiles => Some(FromSettings::Secrets),
            Self::Address | Self::Offer(_) | Self::HelmValues => None,
        }
    }
}

/// A value in a plugin's settings.
#[derive(Debug, Clone)]
pub struct Setting<'a> {
    /// JSON Pointer from the plugin's section.
    pub pointer: String,
    pub value: &'a Value,
    /// The nearest mapping around it whose keys the schema lists.
    beside: &'a Value,
    /// The nearest index of a list, or key that the operator has chosen.
    key: String,
}

impl<'a> Setting<'a> {
    fn top(config: &'a Value) -> Self {
        Self {
            pointer: String::new(),
            value: config,
            beside: &Value::Null,
            key: String::new(),
        }
    }

    /// The items of a list, or the values of a mapping.
    pub fn children(&self) -> impl Iterator<Item = Self> {
        let items = self.value.as_array().into_iter().flatten().enumerate();
        let items = items.map(|(index, value)| (index.to_string(), value));
        let keys = self.value.as_object().into_iter().flatten();
        let keys = keys.map(|(key, value)| (key.clone(), value));
        items.chain(keys).map(|(key, value)| Self {
            pointer: join(&self.pointer, &key),
            value,
            beside: self.beside,
            key,
        })
    }

    fn collect(&self, schema: &Schema, found: &mut Vec<(Mark, Self)>) {
        found.extend(schema.marks.iter().map(|it| (it.clone(), self.clone())));
        for form in schema.forms() {
            self.collect(form, found);
        }
        for mut child in self.children() {
            let below = match (schema.properties.get(&child.key), &schema.other_keys) {
                _ if self.value.is_array() => schema.items.as_ref(),
                (Some(listed), _) => {
                    (child.beside, child.key) = (self.value, self.key.clone());
                    Some(listed)
                }
                (None, OtherKeys::Fit(other)) => Some(other),
                (None, OtherKeys::Any | OtherKeys::Forbidden) => None,
            };
            if let Some(below) = below {
                child.collect(below, found);
            }
        }
    }

    fn secrets(&self) -> Vec<&'a str> {
        let own = self.value.as_str().and_then(secret_name);
        self.children()
            .flat_map(|it| it.secrets())
            .chain(own)
            .collect()
    }

    fn file(&self, mark: &FileMark) -> Option<MarkedFile> {
        let mut artifact = mark.artifact.replace("<*>", &self.key);
        for (key, value) in self.beside.as_object().into_iter().flatten() {
            if mark.unless.as_ref() == Some(key) {
                return None;
            }
            artifact = artifact.replace(&format!("<{key}>"), value.as_str().unwrap_or_default());
        }
        Some(MarkedFile {
            // A bundle uses it as the name of a file.
            artifact: artifact.replace('/', "_"),
            path: self.value.as_str()?.to_owned(),
            pointer: self.pointer.clone(),
            content: mark.content,
            digest: mark.digest,
        })
    }

    /// The name of the artifact, and where it is.
    fn download(&self, mark: &DownloadMark) -> Option<(String, Publisher)> {
        let page = self.value.as_str()?;
        let chart = self.beside[&mark.chart].as_str()?;
        let tag = self.beside[&mark.version].as_str()?;
        let (folder, version) = (page.trim_end_matches('/'), tag.trim_start_matches('v'));
        let login = |key: &String| {
            Some(Login {
                user: self.beside[key]["user"].as_str()?.to_owned(),
                secret: secret_name(self.beside[key]["password"].as_str()?)?.to_owned(),
            })
        };
        let publisher = Publisher {
            url: match page.split_once("://")?.0 {
                "https" => format!("{folder}/index.yaml"),
                // A tag cannot have `+`.
                "oci" => format!("{folder}/{chart}:{}", tag.replace('+', "_")),
                _ => return None,
            },
            page: page.to_owned(),
            version: version.to_owned(),
            chart: Some(chart.to_owned()),
            login: mark.login.as_ref().and_then(login),
            ..Publisher::default()
        };
        Some((format!("chart-{chart}-{version}"), publisher))
    }
}

/// A file that the settings name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MarkedFile {
    pub artifact: String,
    /// As the operator has written it.
    pub path: String,
    /// JSON Pointer from the plugin's section.
    pub pointer: String,
    pub content: FileContent,
    /// The plugin gets the SHA-256 of the content as the value of the setting.
    pub digest: bool,
}

/// The marked values in a plugin's settings.
pub fn find<'a>(manifest: &Manifest, config: &'a Value) -> Vec<(Mark, Setting<'a>)> {
    let mut found = Vec::new();
    if let Ok(schema) = Schema::parse(&manifest.schema) {
        Setting::top(config).collect(&schema, &mut found);
    }
    found
}

/// Adds the artifacts and secrets that the settings name to the permissions. `config` is JSON.
pub fn grant(manifest: &mut Manifest, config: &str) {
    if manifest.permissions.from_settings.is_empty() {
        return;
    }
    let config = serde_json::from_str(config).unwrap_or_default();
    for (mark, setting) in find(manifest, &config) {
        let permissions = &mut manifest.permissions;
        match mark {
            Mark::File(mark) => {
                if let Some(file) = setting.file(&mark) {
                    permissions.artifacts.push(file.artifact.clone());
                    manifest.files.push(file);
                }
            }
            Mark::Download(mark) => {
                if let Some((name, publisher)) = setting.download(&mark) {
                    permissions.artifacts.push(name.clone());
                    manifest.publishers.insert(name, publisher);
                }
            }
            Mark::Secrets | Mark::SecretFiles => {
                for name in setting.secrets() {
                    let given = Secret::Operator {
                        pattern: None,
                        expected: None,
                    };
                    if mark == Mark::SecretFiles {
                        manifest.secret_files.push(name.into());
                        let first_line = format!("{name}{}", arcus_contract::FIRST_LINE);
                        permissions.secrets.insert(first_line, given.clone());
                    }
                    permissions.secrets.entry(name.into()).or_insert(given);
                }
            }
            Mark::Address | Mark::Offer(_) | Mark::HelmValues => {}
        }
    }
}

/// All marks of a schema, each with its place, such as `/*/chart`. `at` is the place of the schema.
pub fn declared<'a>(schema: &'a Schema, at: &str) -> Vec<(String, &'a Mark)> {
    let mut all = Vec::from_iter(schema.marks.iter().map(|it| (at.to_owned(), it)));
    all.extend(schema.forms().flat_map(|it| declared(it, at)));
    for (key, below) in &schema.properties {
        all.extend(declared(below, &join(at, key)));
    }
    for below in schema.items.iter().chain(schema.other_keys.schema()) {
        all.extend(declared(below, &join(at, "*")));
    }
    all
}

/// Refuses marks that the manifest may not have.
pub(crate) fn check(manifest: &Manifest, schema: &Schema) -> Result<(), String> {
    for (at, mark) in declared(schema, "") {
        if let Some(needed) = mark.permission()
            && !manifest.permissions.from_settings.contains(&needed)
        {
            return Err(format!(
                "the mark at `{at}` needs {} in `permissions.from-settings`",
                json!(needed)
            ));
        }
        if matches!(mark, Mark::Offer(field) if !offers(manifest.concern).contains(&field.as_str()))
        {
            return Err(format!(
                "`x-offer` at `{at}` names nothing that this concern offers"
            ));
        }
    }
    // Otherwise a plugin could choose the file or the secret by itself.
    for default in &manifest.defaults {
        let keys = Vec::from_iter(default.keys()).into_iter();
        let config = keys.rfold(default.value.clone(), |value, key| json!({ key: value }));
        let mut found = Vec::new();
        Setting::top(&config).collect(schema, &mut found);
        if found.iter().any(|(mark, _)| mark.permission().is_some()) {
            return Err(format!(
                "`defaults` cannot set `{}`: only the operator names files, downloads and secrets",
                default.setting
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = r#"
        name = "gateway-x"
        version = "1.0.0"
        concern = "gateway"
        contract = "0.5"
        summary = "x"
        permissions.from-settings = ["files", "downloads", "secrets"]
        [schema.properties.hosts.additionalProperties.properties]
        authority.x-file = { artifact = "authority-<*>", unless = "from" }
        more.items.x-file = { artifact = "<name>-<*>" }
        login.x-secrets = true
        from.x-download = { chart = "name", version = "version", login = "login" }
    "#;

    #[test]
    fn only_marked_settings_grant_something() {
        let config = json!({ "other": "<secret:no>", "hosts": {
            "a.example/b": { "authority": "a.pem", "name": "a", "more": ["x", "y"], "login": ["<secret:other/word>"] },
            "c": { "authority": "no.pem", "from": "oci://c.example/", "name": "c", "version": "v1.0.0+1",
                "login": { "user": "me", "password": "<secret:word>" } },
        }});
        let mut manifest = Manifest::from_toml(MANIFEST).unwrap();
        grant(&mut manifest, &config.to_string());
        let permissions = &manifest.permissions;
        assert_eq!(
            permissions.artifacts,
            ["authority-a.example_b", "a-0", "a-1", "chart-c-1.0.0+1"]
        );
        assert_eq!(Vec::from_iter(permissions.secrets.keys()), ["word"]);
        assert_eq!(manifest.files[2].pointer, "/hosts/a.example~1b/more/1");
        let publisher = &manifest.publishers["chart-c-1.0.0+1"];
        assert_eq!(publisher.url, "oci://c.example/c:v1.0.0_1");
        assert_eq!(publisher.login.as_ref().unwrap().secret, "word");
    }

    #[test]
    fn a_mark_needs_its_permission_and_a_value_of_the_operator() {
        let default = "[[defaults]]\nsetting = '/hosts/a'\nvalue.authority = 'key'";
        for (text, why) in [
            (MANIFEST.replace(r#""files", "#, ""), r#"needs "files""#),
            (format!("{MANIFEST}{default}"), "only the operator"),
            (format!("{MANIFEST}a.x-offer = 'proxy'"), "this concern"),
        ] {
            let error = Manifest::from_toml(&text).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
