//! Finds a chart in the `index.yaml` of a Helm repository.

use crate::cluster::yaml::walk;

/// The URL of a chart, and its SHA-256 if the index has one. `index` is the URL of `text`.
pub fn find(
    index: &str,
    text: &str,
    chart: &str,
    version: &str,
) -> Result<(String, Option<String>), String> {
    // Number of the entry, key, value.
    let mut fields = Vec::new();
    walk(text, |path, value| match path {
        [entries, name, number, key @ ..] if entries == "entries" && name == chart => {
            fields.push((number.clone(), key.join("/"), value.to_owned()));
        }
        _ => {}
    })
    .map_err(|why| format!("{index} is no index of charts: {why}"))?;
    let versions = fields.iter().filter(|(_, key, _)| key == "version");
    let mut all = versions.clone();
    let Some((entry, ..)) = all.find(|(.., it)| it.trim_start_matches('v') == version) else {
        let some = Vec::from_iter(versions.take(5).map(|(.., it)| it.as_str()));
        return Err(match some.is_empty() {
            true => format!("{index} has no chart `{chart}`"),
            false => format!("{index} lacks this version, but has {}", some.join(", ")),
        });
    };
    let field = |wanted: &str| {
        let mut own = fields.iter().filter(|(number, ..)| number == entry);
        let (.., value) = own.find(|(_, key, value)| key == wanted && !value.is_empty())?;
        Some(value.as_str())
    };
    let url = field("urls/0").ok_or_else(|| format!("{index} has no URL for this version"))?;
    let folder = index.rsplit_once('/').map_or(index, |(folder, _)| folder);
    let url = match url.split_once("://") {
        // Arcus downloads nothing without TLS.
        Some(("http", rest)) => format!("https://{rest}"),
        Some(_) => url.to_owned(),
        None if url.starts_with('/') => Vec::from_iter(index.split('/').take(3)).join("/") + url,
        None => format!("{folder}/{url}"),
    };
    let digest = field("digest").map(|it| it.trim_start_matches("sha256:").to_owned());
    Ok((url, digest))
}
