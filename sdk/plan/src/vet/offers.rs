//! Checks what a plugin passes to other plugins against its own permissions: they act on it, and may have more
//! permissions.

use std::collections::BTreeSet;
use std::net::IpAddr;

use arcus_contract::DISK_DIRECTORY;
use arcus_contract::inputs::{
    AddressPurpose, FenceOffer, GatewayOffer, HealthCheck, KubernetesOffer, NetworkOffer,
    OutsideOffer, RequirementSet, StorageOffer,
};
use arcus_contract::types::Node;

use super::{Denial, all_allowed, is_private, local_directories, may_write};
use crate::manifest::Manifest;
use crate::pattern;

/// Checks a storage offer: other plugins mount it.
///
/// # Errors
/// All denials.
pub fn storage(
    manifest: &Manifest,
    nodes: &[Node],
    offer: &StorageOffer,
) -> Result<(), Vec<Denial>> {
    let mut told = Checker::by(manifest);
    told.is(
        field(&offer.source),
        format!(
            "the source {:?} is not one word as fstab has it",
            offer.source
        ),
    );
    told.is(
        name(&offer.fstype),
        format!("the type {:?} is no name", offer.fstype),
    );
    for option in offer
        .options
        .iter()
        .filter(|option| !field(option) || option.contains(','))
    {
        told.is(
            false,
            format!("the option {option:?} is not one word as fstab has it"),
        );
    }
    told.nodes(nodes, &offer.local);
    for place in local_directories(&offer.source, &offer.fstype, &offer.options)
        .filter(|place| !may_write(manifest, place))
    {
        let reason = format!(
            "other plugins would mount the local directory {place}, which it may not write"
        );
        told.denials.push(Denial {
            permission: Some(format!("permissions.write = {place:?}")),
            ..told.denial(reason)
        });
    }
    told.result()
}

/// Checks the offer of a file system for disks: the agent waits until this plugin has mounted it.
///
/// # Errors
/// All denials.
pub fn disks(manifest: &Manifest, nodes: &[Node], offer: &StorageOffer) -> Result<(), Vec<Denial>> {
    let mut told = Checker::by(manifest);
    told.denials = storage(manifest, nodes, offer).err().unwrap_or_default();
    if !may_write(manifest, DISK_DIRECTORY) {
        let reason =
            format!("it offers a file system for {DISK_DIRECTORY}, where it may not mount");
        told.denials.push(Denial {
            permission: Some(format!("permissions.write = {DISK_DIRECTORY:?}")),
            ..told.denial(reason)
        });
    }
    told.result()
}

/// Checks the fence of this storage, of either kind. Returns it as other plugins get it.
///
/// # Errors
/// All denials.
pub fn fence(
    manifest: &Manifest,
    nodes: &[Node],
    storage: &StorageOffer,
    by_ports: Option<FenceOffer>,
    outside: Option<OutsideOffer>,
) -> Result<Option<FenceOffer>, Vec<Denial>> {
    let mut told = Checker::by(manifest);
    let hosts = || storage.servers.iter().map(|(host, _)| host);
    if let Some(offer) = &by_ports {
        let is_node =
            |host: &String| (nodes.iter()).any(|it| it.address == *host || it.name == *host);
        told.is(
            hosts().any(is_node) || !storage.local.is_empty(),
            "no server of the storage is a node, so closed ports stop nobody; export `outside-fence` instead".into(),
        );
        told.is(
            outside.is_none(),
            "a storage can have only one fence".into(),
        );
        told.denials
            .extend(ports(manifest, nodes, offer).err().into_iter().flatten());
    }
    if let Some(offer) = &outside {
        told.is(
            storage.fstype.starts_with("fuse."),
            format!("the agent cannot end a mount of the type {}; use a client of FUSE, with the type `fuse.NAME`", storage.fstype),
        );
        told.is(
            hosts().next().is_some() && hosts().all(|it| it.parse::<IpAddr>().is_ok()),
            "the storage's offer needs `servers`, as addresses, to find those of a node".into(),
        );
        for server in &offer.servers {
            let is_valid =
                server.parse::<IpAddr>().is_ok() || server.parse::<ipnet::IpNet>().is_ok();
            told.is(is_valid, format!("{server:?} is no address and no range"));
        }
        told.ports(&offer.ports);
    }
    told.result()?;
    Ok(by_ports.or(outside.map(FenceOffer::from)))
}

/// The agent closes the ports on these nodes, and then trusts that nobody else writes.
fn ports(manifest: &Manifest, nodes: &[Node], offer: &FenceOffer) -> Result<(), Vec<Denial>> {
    let mut told = Checker::by(manifest);
    told.is(
        !offer.ports.is_empty() && !offer.groups.is_empty(),
        "a fence without ports or groups stops nobody".into(),
    );
    told.ports(&offer.ports);
    for group in &offer.groups {
        told.nodes(nodes, &group.nodes);
        let count = group.nodes.iter().collect::<BTreeSet<_>>().len();
        told.is(
            count == group.nodes.len() && (1..=count).contains(&(group.needed as usize)),
            format!("a group of {:?} cannot need {}", group.nodes, group.needed),
        );
    }
    for unit in offer.units.iter().filter(|unit| !name(unit)) {
        told.is(false, format!("{unit:?} is not the name of a unit"));
    }
    told.result()
}

/// Checks a network offer: other plugins pass its kind and address range to the installer.
///
/// # Errors
/// All denials.
pub fn network(manifest: &Manifest, offer: &NetworkOffer) -> Result<(), Vec<Denial>> {
    let mut told = Checker::by(manifest);
    told.is(
        name(&offer.kind),
        format!("the kind {:?} is no name", offer.kind),
    );
    told.is(
        offer.pods.parse::<ipnet::IpNet>().is_ok(),
        format!("the pods' range {:?} is none", offer.pods),
    );
    told.result()
}

/// Checks a gateway offer: other plugins write its address to files, commands and the database.
///
/// # Errors
/// All denials at once.
pub fn gateway(manifest: &Manifest, offer: &GatewayOffer) -> Result<(), Vec<Denial>> {
    let mut told = Checker::by(manifest);
    for address in std::iter::once(&offer.address).chain(&offer.control_plane) {
        let bare = address.split('/').next().unwrap_or_default();
        // Without a gateway the address is empty.
        let is_one = address.is_empty()
            || offer.nodes.is_empty() && name(address)
            || if address.contains('/') {
                address.parse::<ipnet::IpNet>().is_ok()
            } else {
                bare.parse::<IpAddr>().is_ok()
            };
        told.is(is_one, format!("{address:?} is no address"));
    }
    told.result()
}

/// Checks a Kubernetes offer: other plugins connect to the API and run `kubectl` with the kubeconfig file.
///
/// # Errors
/// All denials at once.
pub fn kubernetes(
    manifest: &Manifest,
    nodes: &[Node],
    offer: &KubernetesOffer,
) -> Result<(), Vec<Denial>> {
    let mut told = Checker::by(manifest);
    let has_number = offer.version.starts_with(|c: char| c.is_ascii_digit());
    told.is(
        name(&offer.version) && has_number,
        format!("{:?} is not a version", offer.version),
    );
    told.is(
        pattern::is_url(&format!("{}/", offer.api)),
        format!("{:?} is not an HTTP URL without a path", offer.api),
    );
    for range in [&offer.pods, &offer.services] {
        told.is(
            range.parse::<ipnet::IpNet>().is_ok(),
            format!("{range:?} is not an address range"),
        );
    }
    told.is(
        pattern::is_under(&offer.kubeconfig, "/") && field(&offer.kubeconfig),
        format!("{:?} is not an absolute path", offer.kubeconfig),
    );
    told.nodes(nodes, &offer.nodes);
    told.result()
}

/// Checks requirements: other plugins mount the directory, stop the units and request the URLs.
///
/// # Errors
/// All denials at once.
pub fn requirements(
    manifest: &Manifest,
    nodes: &[Node],
    requirements: &RequirementSet,
) -> Result<(), Vec<Denial>> {
    let mut told = Checker::by(manifest);
    let RequirementSet {
        counts: _,
        machines,
        ranges,
        shared,
        pods,
        health,
        registries,
    } = requirements;
    for path in shared
        .iter()
        .map(|shared| &shared.path)
        .chain(pods.iter().map(|pods| &pods.cni_directory))
        .chain(pods.iter().map(|pods| &pods.cni_programs))
    {
        told.is(
            pattern::is_under(path, "/") && field(path),
            format!("{path:?} is not an absolute path"),
        );
        told.is(
            path != "/"
                && !SYSTEM
                    .iter()
                    .any(|system| path == *system || is_private(path)),
            format!("{path} belongs to the system and cannot be given to other plugins"),
        );
    }
    if let Some(shared) = shared {
        told.nodes(nodes, &shared.nodes);
    }
    if let Some(pods) = pods {
        told.nodes(nodes, &pods.nodes);
    }
    let units = shared
        .iter()
        .flat_map(|shared| shared.users.iter().map(|(_, unit)| unit))
        .chain(health.iter().filter_map(|check| check.unit.as_ref()))
        .chain(
            machines
                .iter()
                .filter_map(|machine| machine.installed_unit.as_ref()),
        );
    for unit in units.filter(|unit| !name(unit)) {
        told.is(false, format!("{unit:?} is not the name of a unit"));
    }
    let has_url = |check: &HealthCheck| match check.purpose {
        AddressPurpose::Applications => {
            pattern::is_url(&check.url.replacen("tcp://", "http://", 1))
        }
        AddressPurpose::Users | AddressPurpose::ControlPlane => pattern::is_url(&check.url),
    };
    for check in health.iter().filter(|check| !has_url(check)) {
        told.is(false, format!("{:?} is not an HTTP URL", check.url));
    }
    for registry in registries {
        told.is(
            field(&registry.name) && !registry.name.contains('/'),
            format!("{:?} is not the name of a registry", registry.name),
        );
        if let Some(secret) = registry.secret() {
            told.is(
                manifest.permissions.secrets.contains_key(secret),
                format!(
                    "the login of {} refers to the secret {secret:?}, which is not in the manifest",
                    registry.name
                ),
            );
        }
        for url in &registry.urls {
            // They need no path.
            told.is(
                pattern::is_url(&format!("{url}/")),
                format!("{url:?} is not an HTTP URL"),
            );
        }
    }
    for range in ranges {
        told.is(
            range.range.parse::<ipnet::IpNet>().is_ok(),
            format!("{:?} is not an address range", range.range),
        );
    }
    for path in machines
        .iter()
        .flat_map(|machine| machine.disks.iter().map(|disk| &disk.path))
    {
        told.is(
            pattern::is_under(path, "/"),
            format!("{path:?} is not an absolute path"),
        );
    }
    told.result()
}

/// Directories that a plugin cannot declare as shared: others get write access to them.
const SYSTEM: [&str; 14] = [
    "/bin", "/boot", "/dev", "/etc", "/home", "/lib", "/lib64", "/proc", "/root", "/run", "/sbin",
    "/sys", "/usr", "/var",
];

/// Collects denials.
struct Checker<'m> {
    manifest: &'m Manifest,
    denials: Vec<Denial>,
}

impl<'m> Checker<'m> {
    fn by(manifest: &'m Manifest) -> Self {
        Self {
            manifest,
            denials: Vec::new(),
        }
    }

    fn denial(&self, reason: String) -> Denial {
        Denial {
            plugin: self.manifest.name.clone(),
            step: String::new(),
            permission: None,
            reason,
        }
    }

    fn is(&mut self, right: bool, otherwise: String) {
        if !right {
            self.denials.push(self.denial(otherwise));
        }
    }

    fn ports(&mut self, ranges: &[(u16, u16)]) {
        for (first, last) in ranges {
            let is_valid = 0 < *first && first <= last;
            self.is(
                is_valid,
                format!("{first} to {last} is not a range of ports"),
            );
        }
    }

    fn nodes(&mut self, all: &[Node], named: &[String]) {
        for name in named
            .iter()
            .filter(|name| all.iter().all(|node| node.name != **name))
        {
            self.is(false, format!("the cluster has no node `{name}`"));
        }
    }

    fn result(self) -> Result<(), Vec<Denial>> {
        all_allowed(self.denials)
    }
}

/// True for a text that is one word in fstab and on a command line.
fn field(text: &str) -> bool {
    pattern::is_plain(text)
}

fn name(text: &str) -> bool {
    !text.is_empty()
        && text.len() <= 100
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"._@-".contains(&byte))
        && !text.starts_with('-')
}

#[cfg(test)]
mod tests {
    use arcus_contract::inputs::{AddressPurpose, FenceGroup, HealthCheck, SharedDirectory};

    use super::*;

    fn manifest() -> Manifest {
        Manifest::from_toml("name = \"storage-x\"\nversion = \"0.1.0\"\nconcern = \"storage\"\ncontract = \"0.5\"\nsummary = \"x\"\n[permissions]\nwrite = [\"/srv/x\"]\n").unwrap()
    }

    fn reasons(result: Result<(), Vec<Denial>>) -> Vec<String> {
        result
            .err()
            .into_iter()
            .flatten()
            .map(|denial| denial.reason)
            .collect()
    }

    #[test]
    fn an_offer_for_disks_needs_the_permission_to_mount_it() {
        let offer = |source: &str| StorageOffer {
            source: source.into(),
            fstype: "nfs4".into(),
            ..StorageOffer::default()
        };
        let mut manifest = manifest();
        let denials = disks(&manifest, &[], &offer("x:/disks")).unwrap_err();
        assert_eq!(
            denials[0].permission.as_deref(),
            Some("permissions.write = \"/srv/arcus-disks\"")
        );
        manifest.permissions.write.push(DISK_DIRECTORY.into());
        assert_eq!(disks(&manifest, &[], &offer("x:/disks")), Ok(()));
        assert!(disks(&manifest, &[], &offer("/root")).is_err());
    }

    #[test]
    fn a_fence_must_be_able_to_stop_a_node() {
        let nodes = ["a", "b"].map(|name| Node {
            name: name.into(),
            ..Node::default()
        });
        let is_valid = |ports: (u16, u16), group: &[&str], needed| {
            let group = FenceGroup {
                nodes: group.iter().map(ToString::to_string).collect(),
                needed,
            };
            let offer = FenceOffer {
                ports: vec![ports],
                groups: vec![group],
                units: vec![],
            };
            super::ports(&manifest(), &nodes, &offer).is_ok()
        };
        assert!(is_valid((2049, 2049), &["a", "b"], 2));
        assert!(!is_valid((2, 1), &["a", "b"], 2));
        assert!(!is_valid((1, 2), &["a", "b"], 0));
        assert!(!is_valid((1, 2), &["a", "a"], 2));
        assert!(!is_valid((1, 2), &["a", "c"], 2));
    }

    #[test]
    fn the_kind_of_a_fence_must_fit_the_servers_and_the_mount() {
        let nodes = [Node {
            name: "a".into(),
            address: "10.0.0.1".into(),
            ..Node::default()
        }];
        let by_ports = FenceOffer {
            ports: vec![(6800, 7300)],
            groups: vec![FenceGroup {
                nodes: vec!["a".into()],
                needed: 1,
            }],
            units: vec![],
        };
        for (server, fstype, is_outside, says) in [
            ("10.0.0.1", "ceph", false, ""),
            (
                "10.1.0.9",
                "ceph",
                false,
                "no server of the storage is a node",
            ),
            ("10.1.0.9", "fuse.ceph", true, ""),
            ("10.1.0.9", "ceph", true, "the agent cannot end a mount"),
            ("mon.example", "fuse.ceph", true, "as addresses"),
        ] {
            let storage = StorageOffer {
                servers: vec![(server.into(), 6789)],
                fstype: fstype.into(),
                ..StorageOffer::default()
            };
            let (ports, outside) = match is_outside {
                true => (None, Some(OutsideOffer::default())),
                false => (Some(by_ports.clone()), None),
            };
            match fence(&manifest(), &nodes, &storage, ports, outside) {
                Ok(it) => assert_eq!((it.unwrap().outside().is_some(), says), (is_outside, "")),
                Err(all) => assert!(!says.is_empty() && all[0].reason.contains(says), "{all:?}"),
            }
        }
    }

    #[test]
    fn a_plugin_can_only_offer_directories_that_it_may_write() {
        let offer = |source: &str, fstype: &str, options: &[&str]| {
            let offer = StorageOffer {
                servers: vec![],
                source: source.into(),
                fstype: fstype.into(),
                options: options.iter().map(|one| (*one).to_owned()).collect(),
                local: vec![],
            };
            reasons(storage(&manifest(), &[], &offer))
        };
        for (source, fstype, options) in [
            ("10.0.0.9:/srv", "nfs4", &["nfsvers=4.2", "_netdev"][..]),
            ("[fd00::1]:/srv", "nfs4", &[]),
            ("none", "tmpfs", &[]),
            ("/srv/x/y", "none", &["bind"]),
            ("/dev/sdb", "gfs2", &[]),
        ] {
            assert_eq!(
                offer(source, fstype, options),
                Vec::<String>::new(),
                "{source}"
            );
        }
        for (source, fstype, options, words) in [
            (
                "/root",
                "none",
                &["bind"][..],
                "other plugins would mount the local directory /root, which it may not write",
            ),
            (
                "over",
                "overlay",
                &["lowerdir=/etc"],
                "other plugins would mount the local directory /etc, which it may not write",
            ),
            (
                "x:/y /srv/shared nfs4 defaults 0 0\n/root",
                "nfs4",
                &[],
                "is not one word as fstab has it",
            ),
            ("x:/y", "nfs4 --bind", &[], "is no name"),
            (
                "x:/y",
                "nfs4",
                &["rw,suid"],
                "the option \"rw,suid\" is not one word as fstab has it",
            ),
            (
                "x:/y",
                "nfs4",
                &["rw\u{1b}[2J"],
                "is not one word as fstab has it",
            ),
        ] {
            let told = offer(source, fstype, options);
            assert!(told.len() == 1 && told[0].contains(words), "{told:?}");
        }
        let stranger = StorageOffer {
            servers: vec![],
            source: "x:/y".into(),
            fstype: "nfs4".into(),
            options: vec![],
            local: vec!["nobody".into()],
        };
        assert_eq!(
            reasons(storage(&manifest(), &[], &stranger)),
            ["the cluster has no node `nobody`"]
        );
    }

    #[test]
    fn offers_and_requirements_cannot_inject_commands() {
        let offered = |kind: &str, pods: &str| {
            reasons(network(
                &manifest(),
                &NetworkOffer {
                    kind: kind.into(),
                    pods: pods.into(),
                    by_platform: true,
                },
            ))
        };
        assert!(offered("calico", "10.1.0.0/16").is_empty());
        assert_eq!(
            (
                offered("--x", "10.1.0.0/16").len(),
                offered("calico", "10.1.0.0/16;reboot").len()
            ),
            (1, 1)
        );
        let held = |address: &str| {
            reasons(gateway(
                &manifest(),
                &GatewayOffer {
                    address: address.into(),
                    nodes: vec![],
                    control_plane: None,
                },
            ))
        };
        assert!(
            held("10.0.0.1").is_empty()
                && held("10.0.0.1/24").is_empty()
                && held("fd00::1").is_empty()
                && held("").is_empty()
        );
        assert_eq!(
            held("10.0.0.1'; DROP TABLE x"),
            ["\"10.0.0.1'; DROP TABLE x\" is no address"]
        );
        let shared = SharedDirectory {
            path: "/srv/shared".into(),
            nodes: vec![],
            attach: true,
            users: vec![],
        };
        let health = |url: &str, unit: &str| {
            vec![HealthCheck {
                role: "gateway".into(),
                purpose: AddressPurpose::Users,
                url: url.into(),
                unit: Some(unit.into()),
            }]
        };
        let good = RequirementSet {
            shared: Some(shared.clone()),
            health: health("http://127.0.0.1:80/x", "x@1.service"),
            ..RequirementSet::default()
        };
        assert!(reasons(requirements(&manifest(), &[], &good)).is_empty());
        for bad in [
            RequirementSet {
                shared: Some(SharedDirectory {
                    path: "/srv/shared/../etc".into(),
                    ..shared.clone()
                }),
                ..good.clone()
            },
            RequirementSet {
                shared: Some(SharedDirectory {
                    path: "/etc".into(),
                    ..shared.clone()
                }),
                ..good.clone()
            },
            RequirementSet {
                shared: Some(SharedDirectory {
                    nodes: vec!["nobody".into()],
                    ..shared
                }),
                ..good.clone()
            },
            RequirementSet {
                health: health("http://127.0.0.1/$(reboot)", "x.service"),
                ..good.clone()
            },
            RequirementSet {
                health: health("http://127.0.0.1/", "x.service; reboot"),
                ..good
            },
        ] {
            assert_eq!(
                reasons(requirements(&manifest(), &[], &bad)).len(),
                1,
                "{bad:?}"
            );
        }
    }
}
