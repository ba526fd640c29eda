//! The old and the new storage, and the nodes that take part. Reports every mistake that the cluster file shows.

use arcus_sdk::prelude::*;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

/// Directory for the plugin's files on the nodes.
pub const MEMORY: &str = "/var/lib/arcus-migration";
/// Directory for the mounts of the copying node.
pub const MOUNTS: &str = "/mnt/arcus-migration";
/// Mount point of the new storage on the copying node.
pub const NEW: &str = "/mnt/arcus-migration/new";
/// GlusterFS creates this directory in each volume.
pub const NEW_OWN: &str = "/mnt/arcus-migration/new/.trashcan";
/// Mount of the old storage on the copying node, if that node is not its server.
pub const OLD: &str = "/mnt/arcus-migration/old";
/// Writable mount of the old storage for a rollback.
pub const BACK: &str = "/mnt/arcus-migration/back";

/// The old or the new storage.
pub struct Side<'a> {
    pub name: &'a str,
    pub offer: &'a StorageOffer,
}

/// A migration from one storage to another.
pub struct Route<'a> {
    pub shared: &'a SharedDirectory,
    pub old: Side<'a>,
    pub new: Side<'a>,
    /// The old storage's place for disks. That of the new storage takes no part: the next apply mounts it.
    pub disks: Option<&'a StorageOffer>,
    /// All nodes that use the directory, without excluded ones.
    pub members: Vec<&'a Node>,
    /// The managers among them; they store the phase.
    pub keepers: Vec<&'a Node>,
    /// The node that copies: the server of the old storage if it is a node, otherwise the first manager.
    pub copier: &'a Node,
    /// Whether the copying node is the server of the old storage.
    pub serves: bool,
}

impl<'a> Route<'a> {
    /// Reads the cluster file, or reports all its mistakes.
    pub fn read(cluster: &'a Cluster<Config>) -> Result<Self, Vec<Problem>> {
        let Some(shared) = cluster.requirements.shared.as_ref() else {
            return Err(vec![problem(
                "migrate.nothing-shared",
                "the platform needs no shared directory, so there is nothing to migrate",
            )]);
        };
        let [new, old] = cluster.offers.storage.as_slice() else {
            let help =
                "add `migrating-from: NAME` to `storage`, and keep the section of the old storage";
            return Err(vec![
                problem(
                    "migrate.one-storage",
                    "a migration needs two storages in the cluster file, the old and the new one",
                )
                .help(help),
            ]);
        };
        let [new, old] = [new, old].map(|(name, offer)| Side { name, offer });
        let mut problems = Vec::new();
        for (place, name) in cluster.config.exclude.iter().enumerate() {
            let pointer = format!("/exclude/{place}");
            if !shared.nodes.contains(name) {
                problems.push(
                    problem(
                        "migrate.exclude",
                        format!("{name} is not a node that uses {}", shared.path),
                    )
                    .at(&pointer)
                    .help("correct the name, or remove it"),
                );
            } else if old.offer.local.is_empty() {
                let message = format!(
                    "{name} cannot be excluded: the server of {} is not a node of the cluster, so Arcus cannot make it refuse {name}",
                    old.offer.source
                );
                problems.push(
                    problem("migrate.cannot-fence", message)
                        .at(&pointer)
                        .help("repair the node, or remove it from the cluster"),
                );
            } else if old.offer.local.contains(name) {
                problems.push(
                    problem(
                        "migrate.exclude",
                        format!("{name} is the server of the old storage and cannot be excluded"),
                    )
                    .at(&pointer)
                    .help("start that node, and remove its name"),
                );
            }
        }
        if old.offer.local.len() > 1 || !new.offer.local.is_empty() {
            let message = format!(
                "migration from {} to {} is not supported: only the old storage may be served by a node, and only by one",
                old.name, new.name
            );
            problems.push(problem("migrate.unsupported", message));
        }
        let disks = cluster
            .offers
            .disks
            .iter()
            .find(|(name, _)| *name == old.name);
        if disks.is_some() && !old.offer.local.is_empty() {
            let message = format!(
                "migration from {} is not supported: it has a place for disks, and a node serves its directory",
                old.name
            );
            problems.push(problem("migrate.unsupported", message));
        }
        let members: Vec<&Node> = cluster
            .named(&shared.nodes)
            .into_iter()
            .filter(|node| !cluster.config.exclude.contains(&node.name))
            .collect();
        let keepers: Vec<&Node> = members
            .iter()
            .copied()
            .filter(|node| cluster.lock_nodes.contains(&node.name))
            .collect();
        let serving = old.offer.local.first().and_then(|name| cluster.node(name));
        let Some(copier) = serving.or(keepers.first().copied()) else {
            problems.push(problem(
                "migrate.no-manager",
                format!(
                    "no lock node uses {}, but these nodes must store the phase of the migration",
                    shared.path
                ),
            ).help("remove a control plane or manager from `exclude`"));
            return Err(problems);
        };
        if !problems.is_empty() {
            return Err(problems);
        }
        Ok(Route {
            shared,
            old,
            new,
            disks: disks.map(|(_, offer)| offer),
            members,
            keepers,
            copier,
            serves: serving.is_some(),
        })
    }

    /// The new storage's name for the operator: the volume's name for GlusterFS.
    pub fn target(&self) -> &str {
        let Side { name, offer } = self.new;
        let volume = offer
            .source
            .split_once(":/")
            .map_or("", |(_, volume)| volume);
        if offer.fstype == "glusterfs" && !volume.is_empty() {
            volume
        } else {
            name
        }
    }

    /// Where the copying node reads the old storage.
    pub fn source(&self) -> &str {
        if self.serves { &self.shared.path } else { OLD }
    }

    /// Where a rollback writes on the copying node.
    pub fn back(&self) -> &str {
        if self.serves { &self.shared.path } else { BACK }
    }

    /// Whether this node is the server of the old storage.
    pub fn is_server(&self, node: &Node) -> bool {
        self.serves && node.name == self.copier.name
    }
}
