//! Finds keys and values that Helm reads differently: it follows YAML 1.1, and Arcus follows YAML 1.2.

use arcus_plan::marks::Setting;
use serde_json::Value;

use crate::Diagnostic;
use crate::passwords::is_password;
use crate::positioned_text::PositionedText;

/// An error for each difference below this setting. `section` is the JSON Pointer of its plugin's settings.
pub fn differences(text: &PositionedText, section: &str, setting: &Setting<'_>) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for child in setting.children() {
        let (at, own) = (format!("{section}{}", child.pointer), child.value);
        // A plan shows only the message.
        let line = || text.span(&at).line;
        let key = text.written_key(&at).unwrap_or_default();
        if let Some(helms) = as_helm(key).filter(|it| it != key) {
            let message = format!(
                "Arcus passes the key `{key}` of line {} on as it is, but in a file of values, Helm reads `{helms}`",
                line()
            );
            let finding = text.diagnose_key("config.helm-differs", &at, message);
            found.push(finding.help(format!("write `\"{key}\"` or `\"{helms}\"`")));
        }
        let word = text.written(&at).unwrap_or_default();
        if let Some(helms) = as_helm(word).filter(|it| !is_same(it, own)) {
            let line = line();
            let is_switch = helms.parse::<bool>().is_ok();
            let (message, help) = match is_password(&at) && !is_switch {
                true => (
                    format!("Arcus and Helm read the password in line {line} differently"),
                    "put it into quotes, or write `<secret:NAME>`".to_owned(),
                ),
                false => (
                    format!(
                        "Arcus reads `{word}` in line {line} as {own}, but in a file of values, Helm reads {helms}"
                    ),
                    match own.is_string() {
                        true => format!("write `{helms}`, or `{own}` to keep the present value"),
                        false => format!(
                            "write `\"{word}\"` for a text, `{helms}`, or `{own}` to keep the present value"
                        ),
                    },
                ),
            };
            found.push(
                text.diagnose("config.helm-differs", &at, message)
                    .help(help),
            );
        }
        found.extend(differences(text, section, &child));
    }
    found
}

fn is_same(helms: &str, own: &Value) -> bool {
    match own {
        Value::Bool(_) => true,
        Value::Number(own) => own.as_f64() == helms.parse().ok(),
        _ => false,
    }
}

/// The boolean or number that Helm reads, in its usual spelling. `None`: the word is neither.
fn as_helm(word: &str) -> Option<String> {
    for (meaning, words) in [
        (true, "y Y yes Yes YES on On ON true True TRUE"),
        (false, "n N no No NO off Off OFF false False FALSE"),
    ] {
        if words.split(' ').any(|it| it == word) {
            return Some(meaning.to_string());
        }
    }
    let number = word.replace('_', "").to_ascii_lowercase();
    let unsigned = number.strip_prefix(['-', '+']).unwrap_or(&number);
    if word.starts_with('_') || !unsigned.starts_with(|c: char| c.is_ascii_digit() || c == '.') {
        return None;
    }
    let sign = if number.starts_with('-') { -1 } else { 1 };
    let whole = |(prefix, radix)| {
        let digits = unsigned
            .strip_prefix(prefix)
            .filter(|it| !it.starts_with('+'))?;
        Some((sign * i128::from(u64::from_str_radix(digits, radix).ok()?)).to_string())
    };
    let fraction = number.parse::<f64>().ok().filter(|it| it.is_finite());
    let mut forms = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)].into_iter();
    forms.find_map(whole).or(fraction.map(|it| it.to_string()))
}

#[cfg(test)]
mod tests {
    use arcus_plan::manifest::Manifest;

    use crate::{Configured, Diagnostic, File};

    /// `Ok`: the warnings.
    fn check(values: &str) -> Result<Vec<Diagnostic>, Vec<Diagnostic>> {
        let text = format!(
            "cluster: {{ name: a, id: 4f1c2f0e-7d3a-4c56-9b1e-2a8f0c6d5e41 }}\n\
             nodes: [{{ name: a, address: 10.0.0.1, roles: [worker] }}]\n\
             addons: [{{ values: {{ {values} }} }}]"
        );
        let manifest = "name = 'addons'\nversion = '1.0.0'\nconcern = 'addons'\ncontract = '0.5'\nsummary = 'x'\n\
            schema.items.properties.values.x-helm-values = true";
        let (manifest, pointer) = (&Manifest::from_toml(manifest).unwrap(), "/addons");
        let file = File::parse("cluster.yaml", &text).unwrap();
        let config = file.config(pointer, &manifest.schema).unwrap();
        let mut cluster = file.cluster().unwrap();
        file.check_marks(
            &mut cluster,
            &[Configured {
                manifest,
                pointer,
                config,
            }],
        )?;
        Ok(cluster.notes)
    }

    #[test]
    fn a_difference_does_not_show_a_password() {
        let shown = check("rootPassword: 0755").unwrap_err()[0].to_string();
        assert!(!shown.contains("755") && !shown.contains("493"), "{shown}");
    }

    /// Helm 4.2.0 has read each of these.
    #[test]
    fn each_difference_is_an_error() {
        for (values, helms) in [
            ("guests: no", "false"),
            ("usePassword: no", "false"),
            ("a: [{ b: On }]", "true"),
            ("mode: 0755", "493"),
            ("a: 1_000", "1000"),
            ("a: 0b11", "3"),
            ("a: -0x10", "-16"),
            ("y: 1", "`true`"),
            ("1.10: a", "`1.1`"),
        ] {
            let found = check(values).unwrap_err();
            assert!(
                found.len() == 1 && found[0].message.ends_with(helms),
                "{found:?}"
            );
        }
        let same = "'on': 'no', 80: [True, 0, 007, 08, 1.10, 1e3, 0x10, 0o17, 1:30, 2027-01-02, 1.2.3, nO, nan, _1, ~]";
        assert!(check(same).unwrap().is_empty());
    }
}
