//! Package names by operating system. Software with the same package name everywhere, such as keepalived, is not
//! listed.

use crate::ask::answers::Observed::{self, Known, Unknown};
use crate::plan::steps::{Plan, Planned};
use crate::problem;
use arcus_contract::facts::Os;
use arcus_contract::types::Node;

/// Systems that share a package manager and package names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    /// Debian, Ubuntu and derived systems.
    Debian,
    /// Red Hat, CentOS, Rocky, AlmaLinux, Anolis, openEuler, Kylin server and derived systems.
    RedHat,
}

/// Ids in os-release of each family.
const FAMILIES: [(Family, &[&str]); 2] = [
    (Family::Debian, &["debian", "ubuntu"]),
    // openEuler and Kylin server have no ID_LIKE.
    (
        Family::RedHat,
        &[
            "rhel",
            "centos",
            "fedora",
            "rocky",
            "almalinux",
            "anolis",
            "openeuler",
            "kylin",
        ],
    ),
];

impl Family {
    /// The family of a system. `None`: unknown.
    pub fn of(os: &Os) -> Option<Self> {
        // ID_LIKE first: Kylin desktop is like Debian, but has the same ID as Kylin server.
        let named = |id: &str| {
            let id = id.to_ascii_lowercase();
            FAMILIES
                .iter()
                .find(|(_, ids)| ids.contains(&id.as_str()))
                .map(|(family, _)| *family)
        };
        os.like
            .iter()
            .find_map(|id| named(id))
            .or_else(|| named(&os.id))
    }
}

/// Software whose package name depends on the system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Software {
    /// GlusterFS server and command line.
    GlusterServer,
    /// GlusterFS client, to mount volumes.
    GlusterClient,
    /// NFS client, to mount exports.
    NfsClient,
    /// The `mysql` command.
    MariadbClient,
}

impl Software {
    /// The package name.
    pub fn package(self, family: Family) -> &'static str {
        match (self, family) {
            (Self::GlusterServer, _) => "glusterfs-server",
            (Self::GlusterClient, Family::Debian) => "glusterfs-client",
            (Self::GlusterClient, Family::RedHat) => "glusterfs-fuse",
            (Self::NfsClient, Family::Debian) => "nfs-common",
            (Self::NfsClient, Family::RedHat) => "nfs-utils",
            (Self::MariadbClient, Family::Debian) => "mariadb-client",
            (Self::MariadbClient, Family::RedHat) => "mariadb",
        }
    }

    /// The package that adds a repository, if the system's own repository lacks this software. CentOS 7 has no
    /// GlusterFS server, and its client is too old.
    pub fn repository(self, os: &Os) -> Option<&'static str> {
        let is_centos_7 = os.id == "centos" && os.version.split('.').next() == Some("7");
        match self {
            Self::GlusterServer | Self::GlusterClient if is_centos_7 => Some(GLUSTER_RELEASE),
            _ => None,
        }
    }
}

/// Adds the repository of the CentOS storage group.
const GLUSTER_RELEASE: &str = "centos-release-gluster";

impl Plan {
    /// Installs software by its package name on the node's system. If the system is not known, the step is deferred.
    /// A system of an unknown family is a problem.
    pub fn software(
        &mut self,
        verb: &str,
        node: &Node,
        software: Software,
        os: &Observed<Os>,
    ) -> Planned {
        let family = match os {
            Known(os) => Family::of(os).unwrap_or_else(|| {
                let message = format!("{} runs {} {}, which belongs to no supported family", node.name, os.id, os.version);
                let help = "use a system of the Debian or Red Hat family; derived systems name it as ID_LIKE in /etc/os-release";
                self.problem(problem("system.unknown", message).on(node).help(help));
                Family::Debian
            }),
            Unknown(_) => Family::RedHat,
        };
        self.package(verb, node, software.package(family)).known(os)
    }

    /// Adds the package repository of this software, if it needs one. Install the software [`Planned::after`] this
    /// step.
    pub fn repository(
        &mut self,
        verb: &str,
        node: &Node,
        software: Software,
        os: &Observed<Os>,
    ) -> Option<Planned> {
        let name = match os {
            Known(os) => software.repository(os)?,
            // Announced, because it may be needed.
            Unknown(_) if matches!(software, Software::GlusterServer | Software::GlusterClient) => {
                GLUSTER_RELEASE
            }
            Unknown(_) => return None,
        };
        Some(
            self.package(verb, node, name)
                .title(format!("add a package repository: install {name}"))
                .known(os),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses an os-release file as the host does.
    fn os(text: &str) -> Os {
        let field = |key: &str| {
            text.lines()
                .find_map(|line| line.strip_prefix(&format!("{key}=")))
                .unwrap_or_default()
                .trim_matches('"')
                .to_owned()
        };
        Os {
            id: field("ID"),
            version: field("VERSION_ID"),
            like: field("ID_LIKE")
                .split_whitespace()
                .map(Into::into)
                .collect(),
            kernel: String::new(),
            arch: String::new(),
            hostname: String::new(),
            machine_id: String::new(),
            boot_id: String::new(),
        }
    }

    /// The texts come from public documentation, except Debian's, which was recorded.
    #[test]
    fn os_release_decides_the_family() {
        let debian = [
            "ID=debian\nVERSION_ID=\"12\"",
            "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=\"18.04\"",
            "ID=ubuntu\nID_LIKE=debian\nVERSION_ID=\"22.04\"",
            // Kylin desktop.
            "ID=kylin\nID_LIKE=debian\nVERSION_ID=\"v10\"",
        ];
        let red_hat = [
            "ID=\"centos\"\nID_LIKE=\"rhel fedora\"\nVERSION_ID=\"7\"",
            "ID=\"rhel\"\nID_LIKE=\"fedora\"\nVERSION_ID=\"7.4\"",
            "ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\nVERSION_ID=\"8.8\"",
            "ID=\"almalinux\"\nID_LIKE=\"rhel centos fedora\"\nVERSION_ID=\"9.3\"",
            "ID=\"anolis\"\nID_LIKE=\"rhel fedora centos\"\nVERSION_ID=\"7.9\"",
            "ID=\"anolis\"\nVERSION_ID=\"23\"",
            "ID=\"openEuler\"\nVERSION_ID=\"20.03\"",
            "ID=\"openEuler\"\nVERSION_ID=\"22.03\"",
            "ID=\"kylin\"\nVERSION_ID=\"V10\"",
            "ID=\"kylin\"\nID_LIKE=\"fedora\"\nVERSION_ID=\"V10\"",
        ];
        for (all, family) in [
            (&debian[..], Family::Debian),
            (&red_hat[..], Family::RedHat),
        ] {
            for text in all {
                assert_eq!(Family::of(&os(text)), Some(family), "{text}");
            }
        }
        for text in [
            "ID=arch",
            "ID=alpine\nVERSION_ID=3.19.0",
            "ID=\"opensuse-leap\"\nID_LIKE=\"suse opensuse\"",
            "ID=",
        ] {
            assert_eq!(Family::of(&os(text)), None, "{text}");
        }
    }

    #[test]
    fn only_centos_7_needs_an_additional_repository() {
        let of = |text: &str, software: Software| software.repository(&os(text));
        assert_eq!(
            of("ID=\"centos\"\nVERSION_ID=\"7\"", Software::GlusterServer),
            Some("centos-release-gluster")
        );
        assert_eq!(
            of("ID=\"centos\"\nVERSION_ID=\"7\"", Software::GlusterClient),
            Some("centos-release-gluster")
        );
        assert_eq!(
            of("ID=\"centos\"\nVERSION_ID=\"7\"", Software::NfsClient),
            None
        );
        for text in [
            "ID=\"centos\"\nVERSION_ID=\"8\"",
            "ID=\"rhel\"\nVERSION_ID=\"7.4\"",
            "ID=debian\nVERSION_ID=\"7\"",
        ] {
            assert_eq!(of(text, Software::GlusterServer), None, "{text}");
        }
    }
}
