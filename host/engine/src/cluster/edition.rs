//! Gives plugins the settings of `defaults: YEAR`, and finds the warnings that this line would end.

use arcus_cluster::{Concern, Configured, Diagnostic, EditionSetting, File, NEWEST_EDITION};
use arcus_plan::manifest::Manifest;
use serde_json::{Value, json};

use crate::model::error::Error;
use crate::model::verified::CheckReport;

const LEFT_OUT: &str = "cluster.default-left-out";

/// The settings of a plugin, with those of the edition.
pub fn config(
    file: &File,
    plugin: &Configured<'_>,
    settings: &[EditionSetting],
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
    mut settings: Vec<EditionSetting>,
    attempt: impl Fn(&[EditionSetting]) -> F,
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

fn left_out(file: &File, setting: &EditionSetting, why: &Diagnostic) -> Diagnostic {
    let message = format!(
        "`defaults` does not set `{}`: {}",
        setting.name(),
        why.message
    );
    let help = "Arcus sets it as soon as that is possible; to prevent this, turn the setting off in the cluster file";
    file.diagnose(LEFT_OUT, "/defaults", message)
        .help(help)
        .warning()
}

/// Marks the warnings about settings that the newest edition would turn on. `machines`: the manifest of that plugin if it
/// is not in `plugins`, because the line also selects it.
pub fn mark_warnings<'a>(
    file: &File,
    mut plugins: Vec<Configured<'a>>,
    machines: Option<&'a Manifest>,
    checks: &mut [CheckReport],
) {
    plugins.extend(machines.map(|manifest| Configured {
        manifest,
        pointer: "/machines",
        config: json!({}),
    }));
    let settings = file.edition_settings(NEWEST_EDITION, &plugins);
    for check in checks.iter_mut().filter(|it| it.result == "warned") {
        let Some(owner) = plugins.iter().find(|it| it.manifest.name == check.plugin) else {
            continue;
        };
        let name = format!("{}/{}", owner.manifest.concern.as_str(), check.id);
        check.needs_edition = settings.iter().any(|it| {
            it.entry.check.as_ref() == Some(&name)
                && (it.plugin == check.plugin || it.plugin == Concern::Machines.as_str())
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_setting_that_is_itself_refused_is_left_out() {
        let file = File::parse("cluster.yaml", "defaults: 2027").unwrap();
        let entry = json!({ "edition": 2027, "setting": "/x", "value": true });
        let settings = ["/a", "/b", "/c"].map(|pointer| EditionSetting {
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
            let attempt = |settings: &[EditionSetting]| {
                let names = String::from_iter(settings.iter().map(EditionSetting::name));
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

    #[test]
    fn only_warnings_that_the_line_would_end_are_marked() {
        let plugins = concat!(env!("CARGO_MANIFEST_DIR"), "/../../plugins");
        let manifest = |name| Manifest::read(format!("{plugins}/{name}")).unwrap();
        let (machines, nfs) = (manifest("machines"), manifest("storage-nfs"));
        let file = File::parse("cluster.yaml", "storage: nfs").unwrap();
        let is_marked = |id: &str, result: &str, section: Option<Value>| {
            let configured = |manifest, pointer, config| Configured {
                manifest,
                pointer,
                config,
            };
            let unused = section.is_none().then_some(&machines);
            let mut plugins = vec![configured(&nfs, "/storage/nfs", json!({}))];
            plugins.extend(section.map(|it| configured(&machines, "/machines", it)));
            let mut checks = [CheckReport {
                id: id.into(),
                plugin: nfs.name.clone(),
                result: result.into(),
                ..CheckReport::default()
            }];
            mark_warnings(&file, plugins, unused, &mut checks);
            checks[0].needs_edition
        };
        assert!(is_marked("closed", "warned", None));
        assert!(is_marked("closed", "warned", Some(json!({}))));
        assert!(!is_marked(
            "closed",
            "warned",
            Some(json!({ "close-storage": false }))
        ));
        assert!(!is_marked("closed", "failed", None));
        assert!(!is_marked("mounted", "warned", None));
    }
}
