//! Lists and creates objects of Kubernetes of any kind. A backup has a file for each namespace, with an object in each line.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufReader, Write as _};
use std::path::Path;

use anyhow::Result;
use serde_json::{Deserializer, Value, json};

use super::kubectl;
use super::process::{self, End, Limit, Process};
use super::restic::Restic;
use crate::model::is_plain;
use crate::model::objects::{self, CLAIM, NAMESPACE, UNSAVED};
use crate::run::locks::Access;
use crate::settings::Settings;

/// In the backup of Kubernetes.
pub const FOLDER: &str = "objects";
/// A key of a saved PVC: the path of its volume, if that is in the shared directory.
pub const VOLUME: &str = "arcusVolume";
const TIMEOUT: &str = "--request-timeout=120s";
const LIMIT: Limit = Limit::Seconds(1800);

/// Gives `take` the objects of one namespace, or of all. Returns why some kinds are missing, as for a webhook that is down.
pub fn each(
    settings: &Settings,
    namespace: Option<&str>,
    mut take: impl FnMut(Value) -> Result<()>,
) -> Result<Option<String>> {
    let words = [
        "api-resources",
        "--namespaced",
        "--verbs=list,create",
        "--output=name",
        TIMEOUT,
    ];
    // It also fails for the API of metrics, which has nothing to restore.
    let kubectl = Process::start(kubectl::command(settings).args(words), LIMIT)?;
    let (kinds, ended) = kubectl.finish(|it| io::read_to_string(it))?;
    let kinds = kinds?;
    let mut kinds = Vec::from_iter(
        kinds
            .lines()
            .filter(|it| is_plain(it) && !UNSAVED.contains(it)),
    );
    if kinds.is_empty() {
        return Ok(Some(ended.reason()));
    }
    kinds.extend(namespace.is_none().then_some("namespaces"));
    let mut command = kubectl::command(settings);
    command.args([
        "get",
        &kinds.join(","),
        TIMEOUT,
        "--output=jsonpath={range .items[*]}{@}{\"\\n\"}{end}",
    ]);
    command.arg(namespace.map_or("--all-namespaces".into(), |it| format!("--namespace={it}")));
    let (taken, ended) = Process::start(&mut command, LIMIT)?.finish(|it| {
        let mut all = Deserializer::from_reader(BufReader::new(it)).into_iter();
        all.try_for_each(|it| take(it?))
    })?;
    match ended.end {
        End::Status(0) => taken.map(|()| None),
        End::Status(_) => taken.map(|()| Some(ended.reason())),
        End::TimedOut | End::Stopped => Ok(Some(ended.reason())),
    }
}

/// Writes the files, and returns the tags. The snapshot of etcd has all objects, so a failure of the API is no error.
pub fn save(settings: &Settings, folder: &Path) -> Result<Vec<String>> {
    let has_login = Path::new(&settings.kubeconfig).exists();
    let (true, Ok(applications)) = (has_login, kubectl::applications(settings)) else {
        return Ok(Vec::new());
    };
    fs::create_dir_all(folder)?;
    let mut namespaces = BTreeSet::new();
    let gap = each(settings, None, |mut object| {
        let name = objects::name(&object).to_owned();
        let namespace = match objects::kind(&object) {
            NAMESPACE => name.clone(),
            _ => objects::text(&object, "/metadata/namespace").into(),
        };
        if objects::kind(&object) == CLAIM {
            object[VOLUME] = json!(
                applications
                    .claim(&namespace, &name)
                    .and_then(|it| it.volume.as_ref())
            );
        }
        if is_plain(&namespace) {
            let path = folder.join(format!("{namespace}.json"));
            let mut file = File::options().create(true).append(true).open(path)?;
            file.write_all(format!("{object}\n").as_bytes())?;
            // One that is being deleted has lost objects, so a restore takes an earlier backup.
            let is_whole = object["metadata"]["deletionTimestamp"].is_null();
            namespaces
                .extend((objects::kind(&object) == NAMESPACE && is_whole).then_some(namespace));
        }
        Ok(())
    })?;
    let tags = namespaces.into_iter().map(|it| format!("namespace={it}"));
    Ok(tags.chain(gap.map(|_| "objects=partly".into())).collect())
}

/// The objects of a namespace in a backup of Kubernetes.
pub fn saved(restic: &Restic, id: &str, namespace: &str) -> Result<Vec<Value>> {
    let path = format!("/{FOLDER}/{namespace}.json");
    restic.read(
        &mut restic.reading(&["dump", id, &path], Access::Unlocked),
        |it| {
            Ok(Deserializer::from_reader(it)
                .into_iter()
                .collect::<Result<_, _>>()?)
        },
    )
}

/// `words`: its kind and name, and perhaps its namespace.
pub fn get(settings: &Settings, words: &[&str]) -> Result<Option<Value>> {
    let mut command = kubectl::command(settings);
    command.args(["get", TIMEOUT, "--ignore-not-found", "--output=json"]);
    let text = process::output(command.args(words), LIMIT)?;
    Ok(Deserializer::from_str(&text)
        .into_iter()
        .next()
        .transpose()?)
}

/// Creates all that it can, in their order. Returns the reasons for the others. One that exists stays as it is.
pub fn create(settings: &Settings, all: &[Value]) -> Result<Vec<String>> {
    if all.is_empty() {
        return Ok(Vec::new());
    }
    let words = [
        "create",
        TIMEOUT,
        "--validate=false",
        // Nobody would read its output while the objects are written.
        "--output=go-template={{\"\"}}",
        "--filename=-",
    ];
    let mut kubectl = Process::start(kubectl::command(settings).args(words), LIMIT)?;
    let written = all
        .iter()
        .try_for_each(|it| kubectl.write_all(format!("{it}\n").as_bytes()));
    let ended = kubectl.wait()?;
    let is_error = |it: &String| !it.starts_with("Warning:") && !it.starts_with("ensure CRDs");
    let mut errors = Vec::from_iter(ended.messages().filter(is_error));
    errors.retain(|_| ended.end != End::Status(0));
    if errors.is_empty() {
        ended.check()?;
        written?;
    }
    errors.retain(|it| !it.contains("(AlreadyExists)"));
    Ok(errors)
}

/// Gives an account that Kubernetes has created the fields of this one.
pub fn update_account(settings: &Settings, account: &Value) -> Result<()> {
    let mut command = kubectl::command(settings);
    command.args(["patch", TIMEOUT, "serviceaccount", objects::name(account)]);
    command.args(["--namespace", objects::text(account, "/metadata/namespace")]);
    command.args(["--type=merge", "--patch", &account.to_string()]);
    process::output(&mut command, LIMIT).map(drop)
}

pub fn remove_annotation(
    settings: &Settings,
    (namespace, claim): (&str, &str),
    key: &str,
) -> Result<()> {
    let words = [
        "annotate",
        TIMEOUT,
        "--namespace",
        namespace,
        "pvc",
        claim,
        &format!("{key}-"),
    ];
    process::output(kubectl::command(settings).args(words), LIMIT).map(drop)
}
