//! Gives plugins their conditional defaults.

use arcus_cluster::{Configured, DefaultSetting, Diagnostic, File};
use serde_json::Value;

use crate::model::error::Error;

const LEFT_OUT: &str = "cluster.default-left-out";

/// The settings of a plugin, with its defaults.
pub fn config(
    file: &File,
    plugin: &Configured<'_>,
    settings: &[DefaultSetting],
) -> Result<Value, Error> {
    let (manifest, mut config) = (plugin.manifest, plugin.config.clone());
    for setting in settings.iter().filter(|it| it.plugin == manifest.name) {
        let refusal = |why| Error::file(vec![file.diagnose(LEFT_OUT, &setting.pointer, why)]);
        setting
            .add_to(&mut config, &manifest.schema)
            .map_err(refusal)?;
    }
    Ok(config)
}

/// Runs `attempt` without the settings that plugins refuse. Also returns a
/// warning for each of those.
///
/// # Errors
/// Mistakes in what the operator has written.
pub async fn settle<T, F: Future<Output = Result<T, Error>>>(
    file: &File,
    mut settings: Vec<DefaultSetting>,
    attempt: impl Fn(&[DefaultSetting]) -> F,
) -> Result<(T, Vec<Diagnostic>), Error> {
    let mut warnings = Vec::new();
    loop {
        let error = match attempt(&settings).await {
            Ok(done) => return Ok((done, warnings)),
            Err(error) => error,
        };
        let refused = error.diagnostics.iter().find_map(|why| {
            Some((
                settings.iter().position(|it| it.pointer == why.pointer)?,
                why,
            ))
        });
        match refused {
            Some((place, why)) => warnings.push(left_out(file, &settings.remove(place), why)),
            None => return Err(error),
        }
    }
}

fn left_out(file: &File, setting: &DefaultSetting, why: &Diagnostic) -> Diagnostic {
    let message = format!(
        "the default of `{}` is left out: {}",
        setting.name(),
        why.message
    );
    let help = "Arcus sets it as soon as that is possible; to prevent this, turn the setting off in the cluster file";
    file.diagnose(LEFT_OUT, &setting.pointer, message)
        .help(help)
        .warning()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn only_a_setting_that_is_itself_refused_is_left_out() {
        let file = File::parse("cluster.yaml", "a: 1").unwrap();
        let entry = json!({ "setting": "/x", "value": true });
        let settings = ["/a", "/b", "/c"].map(|pointer| DefaultSetting {
            plugin: "x".into(),
            pointer: pointer.into(),
            entry: serde_json::from_value(entry.clone()).unwrap(),
        });
        // Every list has the empty cause.
        for (cause, at, wanted) in [
            ("b", "/b", Some("ac")),
            ("b", "/other", None),
            ("", "/other", None),
        ] {
            let attempt = |settings: &[DefaultSetting]| {
                let names = String::from_iter(settings.iter().map(DefaultSetting::name));
                std::future::ready(match names.contains(cause) {
                    true => Err(Error::file(vec![file.diagnose("x.refused", at, "refused")])),
                    false => Ok(names),
                })
            };
            let found = settle(&file, settings.to_vec(), attempt).await.ok();
            assert_eq!(found.as_ref().map(|it| it.0.as_str()), wanted);
            assert!(found.is_none_or(|it| it.1.len() == 1));
        }
    }
}
