//! Finds a chart in the `index.yaml` of a Helm repository.

use saphyr_parser::{Event, Parser};

/// An open mapping or list, with the key or the number of the value that comes next.
enum Open {
    Mapping(Option<String>),
    List(usize),
}

/// Calls `visit` for each text, with the keys and numbers that lead to it.
fn walk(text: &str, mut visit: impl FnMut(&[String], &str)) -> Result<(), String> {
    let (mut open, mut path): (Vec<Open>, Vec<String>) = (Vec::new(), Vec::new());
    for event in Parser::new_from_str(text) {
        let (event, _) = event.map_err(|error| error.to_string())?;
        if matches!(event, Event::MappingEnd | Event::SequenceEnd) {
            open.pop();
            path.pop();
            continue;
        }
        let place = match (open.last_mut(), &event) {
            (Some(Open::Mapping(key @ None)), Event::Scalar(text, ..)) => {
                *key = Some(text.to_string());
                continue;
            }
            (Some(Open::Mapping(key)), _) => key.take(),
            (Some(Open::List(next)), _) => Some(std::mem::replace(next, *next + 1).to_string()),
            (None, _) => None,
        };
        path.push(place.unwrap_or_default());
        match event {
            Event::MappingStart(..) => open.push(Open::Mapping(None)),
            Event::SequenceStart(..) => open.push(Open::List(0)),
            other => {
                if let Event::Scalar(text, ..) = other {
                    visit(&path[1..], &text);
                }
                path.pop();
            }
        }
    }
    Ok(())
}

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
