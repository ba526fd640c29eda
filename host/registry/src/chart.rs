//! Downloads a Helm chart from an OCI registry.

use serde::Deserialize;

use crate::artefact::MANIFEST;
use crate::client::Method;
use crate::image::MAX_MANIFEST;
use crate::{Login, Logins, Network, Place, Registry, Version, digest, is_digest};

/// Media types of a packed chart. Helm before 3.7 wrote the second one.
const CHART: [&str; 2] = [
    "application/vnd.cncf.helm.chart.content.v1.tar+gzip",
    "application/tar+gzip",
];

#[derive(Deserialize)]
struct Manifest {
    layers: Vec<Layer>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Layer {
    media_type: String,
    digest: String,
}

/// The packed chart at `oci://HOST/PATH:TAG`, of at most `most` bytes.
///
/// # Errors
/// Why there is none, in one sentence. It can contain untrusted text of the server.
pub fn get_chart(
    network: &Network,
    url: &str,
    login: Option<&Login>,
    most: u64,
) -> Result<Vec<u8>, String> {
    let place = Place::parse(url).map_err(|error| error.message)?;
    let mut logins = Logins::default();
    if let Some(login) = login {
        logins.insert(&place.host, login.clone());
    }
    let registry = Registry::open(&place, &logins, network).map_err(|error| error.message)?;
    let get = |accept, path: String, most| {
        let reply = registry.get(&Method::Get(accept), &path, &place.host, most);
        reply.map(|it| it.body).map_err(|error| error.message)
    };
    let tag = place.version.as_ref().map_or("latest", Version::word);
    let manifest = get(MANIFEST, format!("manifests/{tag}"), MAX_MANIFEST)?;
    let manifest = serde_json::from_slice::<Manifest>(&manifest);
    let layer = (manifest.iter().flat_map(|it| &it.layers))
        .find(|it| CHART.contains(&it.media_type.as_str()) && is_digest(&it.digest))
        .ok_or_else(|| format!("{url} is no Helm chart"))?;
    let chart = get("*/*", format!("blobs/{}", layer.digest), most)?;
    match digest(&chart) == layer.digest {
        true => Ok(chart),
        false => Err(format!(
            "{url} does not have the digest that its registry names"
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;

    use super::*;

    /// Starts a registry that needs the login `a:b`, and sends `blob` for the chart `chart`. Returns the chart's URL.
    fn registry(blob: &'static str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("oci://{}/x:1.0.0", listener.local_addr().unwrap());
        let layer = serde_json::json!({ "mediaType": CHART[0], "digest": digest(b"chart") });
        let manifest = format!(r#"{{"layers": [{layer}]}}"#);
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let lines = BufReader::new(&stream).lines().map(Result::unwrap);
                let head = String::from_iter(lines.take_while(|it| !it.is_empty()));
                let (status, body) = match head.contains("/v2/x/manifests/1.0.0") {
                    _ if !head.contains("Basic YTpi") => {
                        ("401 No\r\nWWW-Authenticate: Basic realm=\"x\"", "")
                    }
                    true => ("200 OK", manifest.as_str()),
                    false => ("200 OK", blob),
                };
                let length = body.len();
                write!(stream, "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}").unwrap();
            }
        });
        url
    }

    #[test]
    fn a_chart_needs_its_login_and_its_digest() {
        let login = Login {
            user: "a".into(),
            password: "b".into(),
        };
        let get = |blob, login| get_chart(&Network::default(), &registry(blob), login, 100);
        assert_eq!(get("chart", Some(&login)).unwrap(), b"chart");
        assert!(get("chart", None).is_err());
        assert!(get("other", Some(&login)).unwrap_err().contains("digest"));
    }
}
