//! All differences between the tools of Rainbond 5.0 and 5.1.

use crate::config::role::{Role, Roles};
use arcus_sdk::contract::inputs::StorageOffer;
use std::fmt;

/// A minor version of Rainbond.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize)]
pub enum Version {
    /// January 2019.
    #[serde(rename = "5.0")]
    V50,
    /// March 2019 to March 2020.
    #[serde(rename = "5.1")]
    V51,
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl Version {
    /// Value of `--rainbond-version`.
    pub fn word(self) -> &'static str {
        match self {
            Version::V50 => "5.0",
            Version::V51 => "5.1",
        }
    }

    /// The minor version in a text such as `5.1.1-5cb66ee-2019-03-21-10` or `v5.0`. Self-built tools have none.
    pub fn line(text: &str) -> Option<String> {
        let text = text.trim().trim_start_matches(['v', 'V']);
        let mut parts = text.split(['.', '-']);
        let (major, minor) = (parts.next()?, parts.next()?);
        let number = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
        (number(major) && number(minor)).then(|| format!("{major}.{minor}"))
    }

    /// The minor version in the output of `grctl version`.
    pub fn of_grctl(output: &str) -> Option<String> {
        output
            .lines()
            .find_map(|line| Self::line(line.trim().strip_prefix("Rainbond grctl")?))
    }

    /// The default version in the help of `grctl init`, for tools that were built without a version.
    pub fn of_help(output: &str) -> Option<String> {
        let line = output
            .lines()
            .find(|line| line.trim_start().starts_with("--rainbond-version"))?;
        Self::line(line.split("(default: \"").nth(1)?.split('"').next()?)
    }

    /// The patch release in the output of `grctl version`.
    pub fn patch(text: &str) -> Option<u32> {
        let text = text
            .lines()
            .find_map(|line| line.trim().strip_prefix("Rainbond grctl"))?;
        let third = text
            .trim()
            .trim_start_matches(['v', 'V'])
            .split(['.', '-'])
            .nth(2)?;
        third.parse().ok()
    }

    /// The first patch release of 5.1 whose `grctl node add` accepts these roles.
    pub fn adds_since(self, roles: &Roles) -> u32 {
        match self {
            Version::V50 => 0,
            Version::V51 if roles.len() > 1 => 6,
            Version::V51 if roles.contains(&Role::Gateway) => 4,
            Version::V51 => 0,
        }
    }

    /// `grctl node install` searches its inventory with `grep` and edits it in place. So it confuses similar addresses, and parallel runs
    /// lose nodes. 5.1 replaces the whole file each time.
    pub fn greps_inventory(self) -> bool {
        self == Version::V50
    }

    /// Value of `--role` for `grctl init`.
    pub fn init_roles(self, roles: &Roles) -> String {
        let compute = roles.contains(&Role::Compute);
        match self {
            Version::V50 => if compute { "master,worker" } else { "master" }.to_owned(),
            Version::V51 => self.add_roles(&roles.iter().copied().chain([Role::Gateway]).collect()),
        }
    }

    /// Value of `--role` for `grctl node add`.
    pub fn add_roles(self, roles: &Roles) -> String {
        let words = [
            (Role::Manage, "manage"),
            (Role::Gateway, "gateway"),
            (Role::Compute, "compute"),
        ];
        let words = words
            .iter()
            .filter(|(role, _)| roles.contains(role))
            .map(|(_, word)| *word);
        words.collect::<Vec<_>>().join(",")
    }

    /// Whether every manager is a gateway, without a role for it.
    pub fn gateway_on_every_manager(self) -> bool {
        self == Version::V50
    }

    /// Whether the installer refuses a first node that is no gateway.
    pub fn first_node_is_a_gateway(self) -> bool {
        self == Version::V51
    }

    /// Why `grctl node add` refuses a node with these roles, in every patch release.
    pub fn cannot_add(self, roles: &Roles) -> Option<&'static str> {
        match self {
            Version::V51 => None,
            Version::V50 if roles.contains(&Role::Gateway) => {
                Some("Rainbond 5.0 runs gateways on managers only")
            }
            Version::V50 if roles.contains(&Role::Manage) && roles.contains(&Role::Compute) => {
                Some("in Rainbond 5.0, a node is a manager or a compute node, not both")
            }
            Version::V50 => None,
        }
    }

    /// Whether `grctl` connects to the virtual address, already during `init`. That address must lead to the first node then.
    pub fn asks_at_virtual_address(self) -> bool {
        self == Version::V51
    }

    /// Arguments that keep the installer from mounting its own NFS. 5.0 has none, but leaves existing mounts alone. 5.1 gets the same fstab
    /// line as the storage plugin writes. If nodes serve the directory themselves, the default NFS is right: it leaves those nodes alone
    /// (rainbond-ansible, `roles/storage`).
    pub fn storage_args(self, path: &str, offer: &StorageOffer) -> Vec<String> {
        if self == Version::V50 || !offer.local.is_empty() {
            return Vec::new();
        }
        let kind = if offer.fstype == "glusterfs" {
            "gfs"
        } else {
            "nas"
        };
        let options = if offer.options.is_empty() {
            "defaults".to_owned()
        } else {
            offer.options.join(",")
        };
        let line = format!("{} {path} {} {options} 0 0", offer.source, offer.fstype);
        vec![
            "--storage".into(),
            kind.into(),
            "--storage-args".into(),
            line,
        ]
    }

    /// Whether the console connects to the API by name, as its certificate says. In 5.1 both use the address that was given to `init`.
    pub fn names_its_api(self) -> bool {
        self == Version::V50
    }

    /// Whether Rainbond can use an external database.
    pub fn takes_external_database(self) -> bool {
        self == Version::V51
    }

    /// Whether some builds let the Kubernetes API listen on the gateway's port.
    pub fn may_clash_with_gateway(self) -> bool {
        self == Version::V50
    }

    /// Whether the files of an offline installation are in the shared directory. A later mount there would hide them.
    pub fn offline_in_shared(self) -> bool {
        self == Version::V50
    }

    /// Files that an offline installation needs on the first node.
    pub fn offline_files(self) -> &'static [&'static str] {
        match self {
            Version::V50 => &[
                "/grdata/services/offline/base.images.tgz",
                "/grdata/services/offline/rainbond.images.tgz",
                "/grdata/services/offline/pkgs/rpm/centos/7/repodata/repomd.xml",
                "/opt/rainbond/rainbond-ansible/roles/prepare/templates/rainbond.repo.j2",
                "/opt/rainbond/rainbond-ansible/setup.sh",
            ],
            Version::V51 => &[
                "/opt/rainbond/offline/base.images.tgz",
                "/opt/rainbond/offline/rainbond.images.tgz",
                "/opt/rainbond/rainbond-ansible/setup.sh",
            ],
        }
    }

    /// Whether `grctl cluster` ignores nodes with a combination of roles that it does not know, and calls the cluster unavailable.
    pub fn miscounts_roles(self) -> bool {
        self == Version::V50
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_found_in_the_output_of_the_tools() {
        assert_eq!(
            Version::of_grctl("Rainbond grctl 5.1.1-5cb66ee-2019-03-21-10\n").as_deref(),
            Some("5.1")
        );
        assert_eq!(
            Version::of_grctl("noise\nRainbond grctl 5.0.4-standin-2019-03-05-10").as_deref(),
            Some("5.0")
        );
        assert_eq!(Version::of_grctl("Rainbond grctl \n"), None);
        assert_eq!(Version::of_grctl("No help topic for 'version'"), None);
        assert_eq!(Version::of_help("   --rainbond-version value   Rainbond Install Version. default 5.1 (default: \"5.1\")\n").as_deref(), Some("5.1"));
        assert_eq!(Version::line("5.0\n").as_deref(), Some("5.0"));
        assert_eq!(Version::line("-"), None);
    }

    #[test]
    fn each_version_has_its_own_words_for_roles() {
        let roles = |list: &[Role]| list.iter().copied().collect::<Roles>();
        let all = roles(&[Role::Compute, Role::Gateway, Role::Manage]);
        assert_eq!(Version::V51.init_roles(&all), "manage,gateway,compute");
        assert_eq!(Version::V50.init_roles(&roles(&[Role::Manage])), "master");
        assert_eq!(
            Version::V50.init_roles(&roles(&[Role::Manage, Role::Compute])),
            "master,worker"
        );
        assert_eq!(Version::V50.add_roles(&roles(&[Role::Compute])), "compute");
        assert!(Version::V50.cannot_add(&roles(&[Role::Gateway])).is_some());
        assert_eq!(
            Version::V51.init_roles(&roles(&[Role::Manage])),
            "manage,gateway",
            "the installer requires a gateway"
        );
    }
}
