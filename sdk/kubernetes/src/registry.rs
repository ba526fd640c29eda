//! The login of a private registry. Also checks whether nodes can download the images of Kubernetes, before anything is
//! installed.

mod access;
pub mod pull;

pub use access::{
    Access, Entry, Login, Registries, authority_path, copy_authorities, is_project, server,
};

use crate::api;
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
    match way(url, proxy) {
        [way, proxy] if way == "proxy" => probe::query(format!("{id}-by-proxy"), [&proxy, url]),
        _ => probe::query(id, [url]),
    }
}

/// Two arguments for a script: `proxy` with its URL, or `direct` with this one.
pub fn way(url: &str, proxy: Option<&Proxy>) -> [String; 2] {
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
        Some(proxy) => ["proxy".into(), format!("{}/", proxy.url)],
        None => ["direct".into(), url.into()],
    }
}

/// Adds the check `registry`. One of the mirrors, or the registry of `images`, must answer. That is a repository, or an
/// image with its tag. The nodes have no logins and private authorities yet, so the check does not try them.
pub fn inspect<'a, C>(
    cluster: &Cluster<C>,
    nodes: &[&Node],
    images: &str,
    mirrors: &Mirrors,
    access: impl Into<Access<'a>>,
    checks: &mut Checks,
) {
    let access = access.into();
    let found = reach(cluster, nodes, &urls(images, mirrors, access), access);
    for (node, found) in nodes.iter().zip(found) {
        checks.on(node, "registry").evaluate(&found, |it| match it {
            Ok(url) => passed(url.as_str()),
            Err(why) => failed(format!(
                "{why}; for another source, write `mirrors` or `image-bundle: true`"
            )),
        });
    }
}

/// Adds the check `other-registries`, for the images that other plugins usually need. It only warns, because the operator
/// can have chosen others.
pub fn inspect_others<'a, C>(
    cluster: &Cluster<C>,
    nodes: &[&Node],
    images: &[&str],
    mirrors: &Mirrors,
    access: impl Into<Access<'a>>,
    checks: &mut Checks,
) {
    let access = access.into();
    let of_image = |image: &&str| reach(cluster, nodes, &urls(image, mirrors, access), access);
    let found = Vec::from_iter(images.iter().map(of_image));
    for (place, node) in nodes.iter().enumerate() {
        let why = found.iter().find_map(|it| it[place].known()?.clone().err());
        let all: Observed<Vec<_>> = found.iter().map(|it| it[place].clone()).collect();
        (checks.on(node, "other-registries")).evaluate(&all, |_| match &why {
            None => passed("they answer"),
            Some(why) => warned(format!(
                "{why}; pods with images from there will not start: write `mirrors`, or in China `region: china`"
            )),
        });
    }
}

/// For each node, the first of the URLs that answers, or why none does.
fn reach<C>(
    cluster: &Cluster<C>,
    nodes: &[&Node],
    urls: &[String],
    access: Access<'_>,
) -> Vec<Observed<Result<String, String>>> {
    let proxy = access.proxy;
    let with_curl = Vec::from_iter(urls.iter().map(|url| request("registry", url, proxy)));
    let with_curl = cluster.ask_each(nodes.iter().copied(), with_curl);
    let lacks_curl = |node: &&Node| matches!(with_curl.of(node).first(), Some(Unknown(it)) if it.code == "query.missing");
    let with_apt = Vec::from_iter(urls.iter().map(|url| {
        let [way, proxy] = way(url, proxy);
        probe::query("registry-by-apt", [way.as_str(), &proxy, url])
    }));
    let with_apt = cluster.ask_each(nodes.iter().copied().filter(lacks_curl), with_apt);
    let of_node = |node: &&Node| {
        let answers = with_apt.get(&node.name).unwrap_or(with_curl.of(node));
        let mut refusals = Vec::new();
        for (url, answer) in urls.iter().zip(answers) {
            let registry = url.split_inclusive("/v2/").next().unwrap_or(url);
            match answer {
                Known(output) => match refusal(authority(url), access, output) {
                    None => return Known(Ok(registry.to_owned())),
                    Some(why) => refusals.push(format!("{registry}: {why}")),
                },
                Unknown(problem) => return Unknown(problem.clone()),
            }
        }
        Known(Err(refusals.join("; ")))
    };
    nodes.iter().map(of_node).collect()
}

/// Where containerd looks for images, in its order. A registry can answer itself, and send the request for a manifest on
/// to a host that is blocked.
fn urls(images: &str, mirrors: &Mirrors, access: Access<'_>) -> Vec<String> {
    let (registry, name) = images.split_once('/').unwrap_or((images, ""));
    let manifest = name.rsplit_once(':');
    let path = manifest.map_or(String::new(), |(name, tag)| {
        format!("{name}/manifests/{tag}")
    });
    let roots = access.roots(registry, mirrors).into_iter();
    roots.map(|root| format!("{root}/{path}")).collect()
}

/// Why images cannot come from the registry on this host, with this answer.
fn refusal(host: &str, access: Access<'_>, output: &Output) -> Option<String> {
    if output.status != 0 {
        let is_untrusted = String::from_utf8_lossy(&output.stderr)
            .to_lowercase()
            .contains("certificate");
        return (!is_untrusted || !access.has_authority(host)).then(|| api::reason(output));
    }
    let has_login = access.private == Some(host) || access.has_login(host);
    let text = output.text().to_lowercase();
    // The last answer counts, after redirections.
    let mut lines = text.lines().rev();
    let code = lines.find_map(|line| line.strip_prefix("http/")?.split(' ').nth(1));
    match code.unwrap_or_default() {
        // Registries give a token to everybody for public images.
        "401" if has_login || text.contains("www-authenticate: bearer") => None,
        "401" => Some(format!(
            "it asks for a login: give {host} a `login` in `registries`"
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
        refusal(HOST, (None, None).into(), &output(status, stdout, stderr))
    }

    #[test]
    fn registries_that_refuse_are_reported_with_the_reason() {
        assert_eq!(answer(0, "HTTP/1.1 200 OK\r\n", ""), None);
        let bearer =
            "HTTP/2 401 \r\nwww-authenticate: Bearer realm=\"https://auth.docker.io/token\"\r\n";
        assert_eq!(answer(0, bearer, ""), None);
        for (status, stdout, stderr, wanted) in [
            (0, BASIC, "", "give registry.example.com a `login`"),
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
        assert_eq!(
            refusal(HOST, (Some(HOST), None).into(), &output(0, BASIC, "")),
            None
        );
    }
}
