//! Configuration of containerd, which runs the containers.

use crate::config::version::Version;
use crate::config::{CgroupDriver, Config, paths};
use arcus_kubernetes::registry::{Access, LOGIN, authority, authority_path, is_project, server};
use arcus_sdk::prelude::*;
use arcus_sdk::{Unit, base64_secret, quoted};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use std::collections::BTreeMap;

/// How files that Arcus writes begin.
pub const HEADER: &str = "# Written by Arcus.";

/// The keys in the files that packages bring.
const OF_PACKAGES: [&str; 5] = ["version", "bin_dir", "conf_dir", "path", "disabled_plugins"];

/// Settings of containerd's unit. Containers inherit the limit. By the distribution, it would be so high that programs run
/// out of memory, or 1024.
pub fn drop_in(cluster: &Cluster<Config>) -> String {
    let proxy = cluster.preparation.proxy.as_ref().map(|proxy| {
        let (url, direct) = (&proxy.url, proxy.direct.join(","));
        format!("HTTP_PROXY={url} HTTPS_PROXY={url} NO_PROXY={direct}")
    });
    Unit::drop_in()
        .section("Service")
        .set("LimitNOFILE", 1_048_576)
        .set_each("Environment", proxy)
        .to_string()
}

/// Whether Arcus takes the package of this system. Earlier openEuler and Kylin have only containerd 1.2.
pub fn is_in_system(os: &Os) -> bool {
    let major = os.version.trim_start_matches(['V', 'v']).split('.').next();
    let major = major.and_then(|it| it.parse().ok()).unwrap_or(0);
    match os.id.to_ascii_lowercase().as_str() {
        _ if Family::of(os) != Some(Family::RedHat) => true,
        "fedora" => true,
        "openeuler" => major >= 24,
        "kylin" => major >= 11,
        _ => false,
    }
}

fn key(line: &str) -> Option<&str> {
    Some(line.split_once('=')?.0.trim()).filter(|key| !key.starts_with('#'))
}

/// Whether somebody has written settings into this configuration file.
pub fn has_settings_of_others(text: &str) -> bool {
    !text.starts_with(HEADER)
        && text
            .lines()
            .filter_map(key)
            .any(|key| !OF_PACKAGES.contains(&key))
}

/// The number and text of the line that disables the plugin for Kubernetes, as in the file of Docker's package.
pub fn turns_off_kubernetes(text: &str) -> Option<(usize, &str)> {
    let names_it = |line: &str| {
        let mut names = line
            .split('#')
            .next()
            .unwrap_or_default()
            .split(['"', '\'']);
        names.any(|it| ["cri", "io.containerd.grpc.v1.cri"].contains(&it))
    };
    let mut lines = (1..).zip(text.lines().map(str::trim));
    lines.find(|(_, line)| key(line) == Some("disabled_plugins") && names_it(line))
}

/// The configuration file. containerd 2 converts this version of the format. The places of data stay as in `found`.
pub fn text(config: &Config, version: Version, found: &str) -> String {
    let top = found
        .lines()
        .map(str::trim)
        .take_while(|line| !line.starts_with('['));
    let places: String = top
        .filter(|line| matches!(key(line), Some("root" | "state")))
        .map(|line| format!("{line}\n"))
        .collect();
    let imports = match config.has_logins() {
        true => format!("imports = [{}]\n", quoted(paths::LOGINS)),
        false => String::new(),
    };
    format!(
        "{HEADER} It overwrites manual changes. The original file is {}.arcus-original.\nversion = 2\n{imports}{places}\n{}",
        paths::CONTAINERD,
        section(config, version)
    )
}

/// The file with the logins, which only root reads. A header in `hosts.toml` would not reach a registry's token service.
/// It repeats the section, because in containerd 1 an imported section replaces the whole one.
pub fn logins(config: &Config, version: Version) -> Vec<Piece> {
    let mut pieces = text![
        HEADER,
        " It overwrites manual changes.\nversion = 2\n\n",
        section(config, version)
    ];
    for (name, entry) in &config.registries {
        if let Some(login) = &entry.login {
            let table = format!(
                "\n[plugins.\"io.containerd.grpc.v1.cri\".registry.configs.{}.auth]\n",
                quoted(server(name))
            );
            pieces.extend(text![table, "  auth = \"", login.encoded(), "\"\n"]);
        }
    }
    pieces
}

/// The settings for Kubernetes.
fn section(config: &Config, version: Version) -> String {
    let pause = quoted(&format!(
        "{}/pause:{}",
        config.image_repository(),
        version.pause()
    ));
    let [programs, cni, mirrors] =
        [config.cni_programs.as_str(), paths::CNI, paths::MIRRORS].map(quoted);
    // containerd 2.4 has only the second key. It needs none for its default.
    let folders = match config.cni_programs.as_str() {
        "/opt/cni/bin" => String::new(),
        _ => format!("\n  bin_dirs = [{programs}]"),
    };
    let systemd = config.cgroup_driver == CgroupDriver::Systemd;
    format!(
        r#"[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = {pause}

[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = {programs}{folders}
  conf_dir = {cni}

[plugins."io.containerd.grpc.v1.cri".registry]
  config_path = {mirrors}

[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"

[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
  SystemdCgroup = {systemd}
"#
    )
}

/// Settings of registries, by name: the private one and the mirrors of the operator, and those that a platform brings.
/// containerd reads these files at each download.
/// `has_bundle`: the node asks its own mirror first.
pub fn registries(
    config: &Config,
    brought: &[Registry],
    has_bundle: bool,
) -> BTreeMap<String, Vec<Piece>> {
    let private = config.private_registry.as_deref();
    let access = config.access(None);
    let local = Vec::from_iter(has_bundle.then(|| format!("http://{}", arcus_sdk::bundle::MIRROR)));
    let hosts_of = |(name, urls): (String, Vec<String>)| {
        (name, hosts(&[local.clone(), urls].concat(), None, access))
    };
    let own = private.map(|name| (name.to_owned(), vec![format!("https://{name}")]));
    let others = has_bundle.then(|| ("_default".to_owned(), Vec::new()));
    // A platform must not get the operator's login.
    let of_platform = Access {
        private: None,
        ..access
    };
    let brought = brought.iter().map(|registry| {
        (
            registry.name.clone(),
            hosts(&registry.urls, Some(registry), of_platform),
        )
    });
    let mut all = BTreeMap::from_iter(brought);
    let mut given = BTreeMap::from_iter(others.into_iter().chain(own).chain(config.mirrors()));
    for name in config.registries.keys().filter(|it| !all.contains_key(*it)) {
        let own = format!("https://{}", server(name));
        let urls = given.entry(name.clone()).or_default();
        if !urls.iter().any(|url| url.trim_end_matches('/') == own) {
            urls.push(own);
        }
    }
    all.extend(given.into_iter().map(hosts_of));
    all
}

/// The URLs to download from, with the login and certificate of the registry.
fn hosts(urls: &[String], registry: Option<&Registry>, access: Access<'_>) -> Vec<Piece> {
    let mut pieces = text![HEADER, " It overwrites manual changes.\n"];
    for url in urls {
        let host = quoted(url.trim_end_matches('/'));
        pieces.extend(text![format!(
            "\n[host.{host}]\n  capabilities = [\"pull\", \"resolve\"]\n"
        )]);
        if registry.is_some_and(|registry| !registry.verify_certificate) {
            pieces.extend(text!["  skip_verify = true\n"]);
        }
        // Otherwise containerd appends a second `/v2`.
        if is_project(url) {
            pieces.extend(text!["  override_path = true\n"]);
        }
        if access.has_authority(authority(url)) {
            let path = authority_path(paths::CONTAINERD_FOLDER, authority(url));
            pieces.extend(text![format!("  ca = {}\n", quoted(&path))]);
        }
        let own = (access.private == Some(authority(url))).then(|| secret(LOGIN));
        if let Some(login) = registry.and_then(login).or(own) {
            let header = format!("\n[host.{host}.header]\n  Authorization = \"Basic ");
            pieces.extend(text![header, login, "\"\n"]);
        }
    }
    pieces
}

/// `USER:PASSWORD` of a platform's registry, in Base64.
fn login(registry: &Registry) -> Option<Piece> {
    let (user, password) = registry.login.as_ref()?;
    Some(match registry.secret() {
        Some(name) => base64_secret(format!("{user}:"), name),
        None => Piece::Text(BASE64_STANDARD.encode(format!("{user}:{password}"))),
    })
}
