//! Permissions that depend on the cluster: a storage plugin may write to the shared directory, wherever the platform wants it.
//!
//! A manifest contains placeholders, and the host replaces them once it knows the requirements:
//!
//! - `<shared-directory>` in paths and words: path of the shared directory. In `roles`: the nodes that mount it.
//! - `<shared-users>` in `services`: the units that use the shared directory.
//! - `<cni-directory>` in paths and words: directory with the CNI configuration.
//! - `<cni-programs>` in paths and words: directory with the CNI programs.
//! - `<pod-nodes>` in `roles`: the nodes that run pods.
//! - `<address-nodes>` in `roles`: the roles of nodes that can hold a virtual address.
//! - `<lock-nodes>` in `roles`: the nodes that store Arcus's lock.
//!
//! Without a shared directory or pods, permissions that name them do not exist.

use arcus_contract::inputs::{PodNodes, Registry, RequirementSet, SharedDirectory};

use crate::manifest::{Manifest, Secret};

const SHARED_DIRECTORY: &str = "<shared-directory>";
const SHARED_USERS: &str = "<shared-users>";
const CNI_DIRECTORY: &str = "<cni-directory>";
const CNI_PROGRAMS: &str = "<cni-programs>";
const POD_NODES: &str = "<pod-nodes>";
const ADDRESS_NODES: &str = "<address-nodes>";
const LOCK_NODES: &str = "<lock-nodes>";

/// The manifest with the permissions that it has in a cluster with these requirements.
pub fn resolve(
    manifest: &Manifest,
    requirements: &RequirementSet,
    lock_nodes: &[String],
) -> Manifest {
    let shared = requirements.shared.as_ref();
    let pods = requirements.pods.as_ref();
    let words = [
        (SHARED_DIRECTORY, shared.map(|shared| shared.path.as_str())),
        (CNI_DIRECTORY, pods.map(|pods| pods.cni_directory.as_str())),
        (CNI_PROGRAMS, pods.map(|pods| pods.cni_programs.as_str())),
    ];
    let mut manifest = manifest.clone();
    let permissions = &mut manifest.permissions;
    for paths in [
        &mut permissions.read,
        &mut permissions.write,
        &mut permissions.secret,
    ] {
        *paths = paths.iter().filter_map(|path| fill(path, &words)).collect();
    }
    permissions.command.retain_mut(|command| {
        std::iter::once(&mut command.argv)
            .chain(&mut command.options)
            .all(|texts| fill_all(texts, &words))
    });
    permissions
        .query
        .retain_mut(|query| fill_all(&mut query.argv, &words));
    if take(&mut permissions.services, SHARED_USERS) {
        let users = shared.iter().flat_map(|shared| &shared.users);
        permissions
            .services
            .extend(users.map(|(_, unit)| unit.clone()));
    }
    if take(&mut permissions.roles, ADDRESS_NODES) {
        let checks = requirements.health.iter();
        permissions
            .roles
            .extend(checks.map(|check| check.role.clone()));
    }
    let nodes: [(&str, &[String]); 3] = [
        (SHARED_DIRECTORY, shared.map_or(&[], |shared| &shared.nodes)),
        (POD_NODES, pods.map_or(&[], |pods| &pods.nodes)),
        (LOCK_NODES, lock_nodes),
    ];
    let mut named: Option<Vec<String>> = None;
    for (placeholder, nodes) in nodes {
        if take(&mut permissions.roles, placeholder) {
            named.get_or_insert_default().extend_from_slice(nodes);
        }
    }
    permissions.nodes = named;
    if permissions.registry_passwords {
        for name in requirements.registries.iter().filter_map(Registry::secret) {
            // The host knows the plugin that declares it, and so its real origin.
            let given = Secret::Operator {
                pattern: None,
                expected: None,
            };
            permissions.secrets.insert(name.to_owned(), given);
        }
    }
    manifest
}

/// The manifest as it could be in some cluster, to check its shape.
pub(crate) fn example(manifest: &Manifest) -> Manifest {
    let requirements = RequirementSet {
        shared: Some(SharedDirectory {
            path: "/srv/shared".into(),
            ..SharedDirectory::default()
        }),
        pods: Some(PodNodes {
            nodes: Vec::new(),
            cni_directory: "/etc/cni/net.d".into(),
            cni_programs: "/opt/cni/bin".into(),
        }),
        ..RequirementSet::default()
    };
    resolve(manifest, &requirements, &[])
}

/// None: the text names something that the cluster does not have.
fn fill(text: &str, words: &[(&str, Option<&str>)]) -> Option<String> {
    let mut text = text.to_owned();
    for (placeholder, value) in words {
        if text.contains(placeholder) {
            text = text.replace(placeholder, (*value)?);
        }
    }
    Some(text)
}

fn fill_all(texts: &mut [String], words: &[(&str, Option<&str>)]) -> bool {
    texts.iter_mut().all(|text| match fill(text, words) {
        Some(filled) => {
            *text = filled;
            true
        }
        None => false,
    })
}

/// Removes an entry. False: it was not there.
fn take(list: &mut Vec<String>, entry: &str) -> bool {
    let before = list.len();
    list.retain(|own| own != entry);
    list.len() < before
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = r#"
        name = "storage-x"
        version = "0.1.0"
        concern = "storage"
        contract = "0.5"
        summary = "A storage."
        [permissions]
        roles = ["storage", "<shared-directory>"]
        write = ["<shared-directory>", "/etc/x"]
        services = ["x.service", "<shared-users>"]
        [[permissions.command]]
        argv = ["touch", "<shared-directory>/.lock"]
    "#;

    #[test]
    fn permissions_follow_the_shared_directory() {
        let manifest = Manifest::from_toml(MANIFEST).unwrap();
        let requirements = RequirementSet {
            shared: Some(SharedDirectory {
                path: "/data/shared".into(),
                nodes: vec!["web1".into()],
                attach: true,
                users: vec![("web".into(), "app.service".into())],
            }),
            ..RequirementSet::default()
        };
        let permissions = resolve(&manifest, &requirements, &[]).permissions;
        assert_eq!(permissions.write, ["/data/shared", "/etc/x"]);
        assert_eq!(permissions.services, ["x.service", "app.service"]);
        assert_eq!(permissions.command[0].argv, ["touch", "/data/shared/.lock"]);
        assert_eq!(permissions.roles, ["storage"]);
        assert_eq!(permissions.nodes, Some(vec!["web1".into()]));
    }

    #[test]
    fn without_a_shared_directory_its_permissions_do_not_exist() {
        let manifest = Manifest::from_toml(MANIFEST).unwrap();
        let permissions = resolve(&manifest, &RequirementSet::default(), &[]).permissions;
        assert_eq!(permissions.write, ["/etc/x"]);
        assert!(permissions.command.is_empty());
        assert_eq!(permissions.nodes, Some(vec![]));
    }
}
