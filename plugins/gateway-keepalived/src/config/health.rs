//! The health check: a script on each gateway that reports whether the gateway can serve traffic.
//!
//! A failed check lowers the priority; it never removes the address. Before the platform is installed, all gateways
//! fail alike, so the first one holds the address. It keeps the address while the platform starts there first, which
//! can take minutes.

use crate::config::vip_kind::VipKind;
use arcus_sdk::prelude::*;

pub const PATH: &str = "/etc/keepalived/arcus-gateway-check";
/// The checks of the ingress and of the mount. They count less than the first.
pub const APPLICATIONS: &str = "/etc/keepalived/arcus-applications-check";

/// SELinux confines keepalived's scripts in all other folders: they cannot reach ports such as 6443.
pub const UNCONFINED: &str = "/usr/libexec/keepalived";

/// The path of a script's copy in [`UNCONFINED`].
pub fn unconfined(path: &str) -> String {
    path.replacen("/etc/keepalived", UNCONFINED, 1)
}

const HEAD: &str = "#!/bin/bash\n\
    # Written by Arcus. keepalived runs this health check. Exit status 0: this gateway can serve traffic.\n";

/// What the health check tests: a URL, and a systemd unit that must be installed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    scheme: String,
    host: String,
    port: u16,
    path: String,
    unit: Option<String>,
}

impl Check {
    /// The platform's health check for this address. URL and unit become part of a script, so only safe characters are
    /// allowed.
    pub fn of(requirements: &RequirementSet, kind: VipKind) -> Option<Result<Self, Problem>> {
        let check = requirements
            .health
            .iter()
            .find(|check| check.purpose == kind.purpose())?;
        Some(Self::read(check))
    }

    /// The further checks for this address.
    pub fn of_applications(
        requirements: &RequirementSet,
        kind: VipKind,
    ) -> Result<Vec<Self>, Problem> {
        let is_further = |check: &&HealthCheck| {
            kind == VipKind::Users && check.purpose == AddressPurpose::Applications
        };
        let checks = requirements.health.iter().filter(is_further);
        checks.map(Self::read).collect()
    }

    fn read(check: &HealthCheck) -> Result<Self, Problem> {
        let (url, unit) = (check.url.as_str(), check.unit.clone());
        match read(url) {
            Some((scheme, host, port, path)) if unit.as_deref().is_none_or(is_unit) => Ok(Check {
                scheme,
                host,
                port,
                path,
                unit,
            }),
            Some(_) => Err(wrong(format!(
                "the platform's gateway unit {:?} is not a valid unit name",
                unit.unwrap_or_default()
            ))),
            None => Err(wrong(format!(
                "the platform's health URL {url:?} is not valid"
            ))),
        }
    }

    /// The unit that serves the traffic.
    pub fn unit(&self) -> Option<&str> {
        self.unit.as_deref()
    }

    /// The text of the script.
    pub fn program(&self) -> String {
        format!("{HEAD}{}", self.commands())
    }

    /// The text of a script that passes if all of these do.
    pub fn program_of_all(checks: &[Self]) -> String {
        let one = |check: &Self| format!("(\n{}) || exit 1\n", check.commands());
        HEAD.to_owned() + &checks.iter().map(one).collect::<String>()
    }

    fn commands(&self) -> String {
        let Check {
            scheme,
            host,
            port,
            path,
            unit,
        } = self;
        let mut text = String::new();
        if let Some(unit) = unit {
            text.push_str(&format!(
                "# A gateway without the unit cannot serve traffic, so it must not take the address from one that is starting.\n\
                 installed=\n\
                 for folder in /etc/systemd/system /run/systemd/system /usr/lib/systemd/system /lib/systemd/system; do\n    \
                     [ -e \"$folder/{unit}\" ] && installed=yes\n\
                 done\n\
                 [ -n \"$installed\" ] || exit 1\n"
            ));
        }
        if scheme == "tcp" {
            text.push_str(&format!("exec 3<>'/dev/tcp/{host}/{port}'\n"));
        } else if scheme == "https" {
            text.push_str(&format!(
                "# Without curl, HTTPS cannot be checked.\n\
                 [ -x /usr/bin/curl ] || exit 0\n\
                 code=$(/usr/bin/curl --silent --insecure --noproxy '*' --max-time 1 --output /dev/null --write-out '%{{http_code}}' 'https://{host}:{port}{path}')\n\
                 case $code in 2??) exit 0 ;; esac\n\
                 exit 1\n"
            ));
        } else {
            text.push_str(&format!(
                "exec 3<>'/dev/tcp/{host}/{port}' || exit 1\n\
                 printf 'GET {path} HTTP/1.0\\r\\nHost: {host}\\r\\n\\r\\n' >&3\n\
                 read -r -t 1 _ code _ <&3\n\
                 case $code in 2??) exit 0 ;; esac\n\
                 exit 1\n"
            ));
        }
        text
    }
}

fn wrong(message: String) -> Problem {
    problem("vrrp.health", message).help("this is a bug in the platform plugin")
}

/// Parses `SCHEME://host[:port][/path]` for HTTP, HTTPS and TCP. Only safe characters are allowed.
fn read(url: &str) -> Option<(String, String, u16, String)> {
    let (scheme, rest) = url.split_once("://")?;
    let (place, path) = rest
        .find('/')
        .map_or((rest, "/"), |slash| rest.split_at(slash));
    let (host, port) = match place.split_once(':') {
        Some((host, port)) => (host, port.parse::<u16>().ok().filter(|port| *port > 0)?),
        None => (place, if scheme == "https" { 443 } else { 80 }),
    };
    let plain = |text: &str, more: &[u8]| {
        text.bytes()
            .all(|b| b.is_ascii_alphanumeric() || more.contains(&b))
    };
    // `%` is not allowed, because `printf` would interpret it.
    let good = ["http", "https", "tcp"].contains(&scheme)
        && !host.is_empty()
        && !host.starts_with('-')
        && plain(host, b".-")
        && plain(path, b"/._~?=&-")
        && url.len() <= 200;
    good.then(|| (scheme.to_owned(), host.to_owned(), port, path.to_owned()))
}

fn is_unit(name: &str) -> bool {
    let plain = |b: u8| b.is_ascii_alphanumeric() || b"._@-".contains(&b);
    name.ends_with(".service")
        && name.len() <= 100
        && !name.starts_with(['-', '.'])
        && name.bytes().all(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(url: &str, unit: Option<&str>) -> Option<Result<Check, Problem>> {
        let health = HealthCheck {
            role: "gateway".into(),
            purpose: AddressPurpose::Users,
            url: url.into(),
            unit: unit.map(Into::into),
        };
        let requirements = RequirementSet {
            health: vec![health],
            ..RequirementSet::default()
        };
        Check::of(&requirements, VipKind::Users)
    }

    #[test]
    fn unsafe_urls_and_units_are_refused() {
        for url in [
            "http://127.0.0.1:18080/healthz",
            "http://localhost",
            "https://127.0.0.1/a?b=c&d",
        ] {
            assert!(check(url, None).unwrap().is_ok(), "{url}");
        }
        for url in [
            "ftp://a",
            "http://",
            "http://a:0/",
            "http://a:99999/",
            "http://a/'; reboot; '",
            "http://a/$(x)",
            "http://a/%n",
            "http://a b/",
            "http://-a/",
        ] {
            assert!(check(url, None).unwrap().is_err(), "{url}");
        }
        assert!(check("http://a", Some("proxy.service")).unwrap().is_ok());
        for unit in [
            "x",
            "a b.service",
            "../x.service",
            "$(x).service",
            "a/b.service",
        ] {
            assert!(check("http://a", Some(unit)).unwrap().is_err(), "{unit}");
        }
        assert!(Check::of(&RequirementSet::default(), VipKind::Users).is_none());
    }

    #[test]
    fn a_check_with_tcp_passes_if_the_port_is_open() {
        let check = check("tcp://127.0.0.1:80/", None).unwrap().unwrap();
        let program = Check::program_of_all(&[check]);
        assert!(
            program.ends_with("(\nexec 3<>'/dev/tcp/127.0.0.1/80'\n) || exit 1\n"),
            "{program}"
        );
    }
}
