//! The login of a private registry. Also checks whether nodes can download the images of Kubernetes, before anything is
//! installed.

use crate::api;
use arcus_sdk::Finding;
use arcus_sdk::contract::inputs::Proxy;
use arcus_sdk::prelude::*;
use std::collections::BTreeMap;

/// URLs of mirrors, by registry.
type Mirrors = BTreeMap<String, Vec<String>>;

/// The secret with the operator's login: `USER:PASSWORD` in Base64.
pub const LOGIN: &str = "registry-login";

/// Host and port of a URL.
pub fn authority(url: &str) -> &str {
    let (_, rest) = url.split_once("://").unwrap_or(("", url));
    rest.split('/').next().unwrap_or(rest)
}

/// The query with this id for a URL. If the URL needs the proxy, the query is `ID-by-proxy`.
pub fn request(id: &str, url: &str, proxy: Option<&Proxy>) -> Ask<Output> {
    let host = crate::layout::host_of(authority(url));
    let is_direct = |entry: &String| {
        let domain = entry.trim_start_matches('.');
        let range = entry
            .parse::<net::IpNet>()
            .ok()
            .zip(host.parse::<std::net::IpAddr>().ok());
        host == domain
            || host.ends_with(&format!(".{domain}"))
            || range.is_some_and(|(range, own)| range.contains(&own))
    };
    match proxy.filter(|proxy| !proxy.direct.iter().any(is_direct)) {
        Some(proxy) => probe::query(
            format!("{id}-by-proxy"),
            [format!("{}/", proxy.url).as_str(), url],
        ),
        None => probe::query(id, [url]),
    }
}

/// Adds the check `registry`. One of the mirrors, or the registry of the images, must answer. `private`: the registry
/// that has a login. The check does not try it. `proxy`: the one that containerd uses.
pub fn inspect<C>(
    cluster: &Cluster<C>,
    nodes: &[&Node],
    images: &str,
    mirrors: &Mirrors,
    (private, proxy): (Option<&str>, Option<&Proxy>),
    checks: &mut Checks,
) {
    let urls = urls(images, mirrors);
    let probes: Vec<Ask<Output>> = urls
        .iter()
        .map(|url| request("registry", url, proxy))
        .collect();
    let answers = cluster.ask_each(nodes.iter().copied(), probes);
    for node in nodes {
        checks
            .on(node, "registry")
            .is(evaluate(&urls, private, answers.of(node)));
    }
}

fn evaluate(urls: &[String], private: Option<&str>, answers: &[Observed<Output>]) -> Finding {
    let mut refusals = Vec::new();
    for (url, answer) in urls.iter().zip(answers) {
        match answer {
            Known(output) => match refusal(authority(url), private, output) {
                None => return passed(url.as_str()),
                Some(why) => refusals.push(format!("{url}: {why}")),
            },
            Unknown(problem) if problem.code == "query.missing" => {
                return warned("unknown until curl is installed");
            }
            Unknown(problem) => return unknown(problem.message.as_str()),
        }
    }
    failed(format!(
        "{}; for another source, write `mirrors` or `image-bundle: true`",
        refusals.join("; ")
    ))
}

/// Where containerd looks for images such as `registry.example.com/k8s`, in its order.
fn urls(images: &str, mirrors: &Mirrors) -> Vec<String> {
    let registry = images.split('/').next().unwrap_or_default();
    let own = match registry {
        "docker.io" => "registry-1.docker.io",
        other => other,
    };
    let mirrors = mirrors.get(registry).or(mirrors.get("_default"));
    let mirrors = mirrors
        .into_iter()
        .flatten()
        .map(|url| url.trim_end_matches('/').to_owned());
    let all = mirrors.chain([format!("https://{own}")]);
    all.map(|url| format!("{url}/v2/")).collect()
}

/// Why images cannot come from the registry on this host, with this answer.
fn refusal(host: &str, private: Option<&str>, output: &Output) -> Option<String> {
    if output.status != 0 {
        return Some(api::reason(output));
    }
    let text = output.text().to_lowercase();
    // The last answer counts, after redirections.
    let mut lines = text.lines().rev();
    let code = lines.find_map(|line| line.strip_prefix("http/")?.split(' ').nth(1));
    match code.unwrap_or_default() {
        // Registries give a token to everybody for public images.
        "401" if private == Some(host) || text.contains("www-authenticate: bearer") => None,
        "401" => Some(format!(
            "it asks for a login: write `private-registry: {host}`"
        )),
        "403" => Some("it refuses this machine (status 403)".into()),
        code if code.starts_with('5') => Some(format!("it fails with status {code}")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: &str = "registry.example.com";
    const BASIC: &str = "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"x\"\r\n";

    fn output(status: i32, stdout: &str, stderr: &str) -> Output {
        Output {
            status,
            stdout: stdout.into(),
            stderr: stderr.into(),
            truncated: false,
        }
    }

    fn answer(status: i32, stdout: &str, stderr: &str) -> Option<String> {
        refusal(HOST, None, &output(status, stdout, stderr))
    }

    #[test]
    fn registries_that_refuse_are_reported_with_the_reason() {
        assert_eq!(answer(0, "HTTP/1.1 200 OK\r\n", ""), None);
        let bearer =
            "HTTP/2 401 \r\nwww-authenticate: Bearer realm=\"https://auth.docker.io/token\"\r\n";
        assert_eq!(answer(0, bearer, ""), None);
        for (status, stdout, stderr, wanted) in [
            (
                0,
                BASIC,
                "",
                "write `private-registry: registry.example.com`",
            ),
            (0, "HTTP/1.1 403 Forbidden\r\n", "", "status 403"),
            (
                60,
                "",
                "curl: (60) SSL certificate problem: unable to get local issuer certificate\n",
                "certificate",
            ),
            (
                6,
                "",
                "curl: (6) Could not resolve host: registry.example.com\n",
                "resolve",
            ),
        ] {
            let why = answer(status, stdout, stderr).unwrap();
            assert!(why.contains(wanted), "{why}");
        }
        assert_eq!(refusal(HOST, Some(HOST), &output(0, BASIC, "")), None);
    }
}
