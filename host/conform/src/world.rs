//! The fake cluster to test a plugin on, described by its author or derived from the manifest.

use std::collections::BTreeMap;

use arcus_contract::inputs::{KubernetesOffer, PodNodes, SharedDirectory};
use arcus_plan::manifest::{Concern, Manifest};
use arcus_sdk::fake::{Fixture, Package, World};
use serde::Deserialize;

/// The author's description of the fake cluster, a TOML file.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Description {
    /// The plugin's settings, as in the cluster file.
    pub config: toml::Table,
    /// The machines. If empty, two for each role.
    pub node: Vec<Machine>,
    /// Servers outside the cluster.
    pub server: Vec<Server>,
    /// Packages that can be installed. If empty, those in the manifest.
    pub package: Vec<Installable>,
    /// Directories that exist on every machine, in addition to the parents of paths that the plugin may write to.
    pub directories: Vec<String>,
    /// Programs and their effects. The first match counts.
    pub run: Vec<Program>,
    /// Effects of starting units.
    pub start: Vec<Start>,
    /// Milestones that other plugins provide, on every node.
    pub provided: Vec<String>,
    /// Nodes with `kubectl`. If there are any, the cluster has Kubernetes.
    pub kubernetes: Vec<String>,
    /// Objects in Kubernetes.
    pub object: Vec<Object>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Object {
    resource: String,
    value: serde_json::Value,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    name: String,
    address: String,
    roles: Vec<String>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Server {
    address: String,
    /// TCP ports that accept connections.
    ports: Vec<u16>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Installable {
    name: String,
    #[serde(default = "one")]
    version: String,
    /// Units that the package installs.
    #[serde(default)]
    units: Vec<String>,
    /// Files that the units read when they start.
    #[serde(default)]
    reads: Vec<String>,
    /// Whether the units start at once.
    #[serde(default)]
    started: bool,
}

fn one() -> String {
    "1".into()
}

/// A program with these arguments. `*` matches any one argument.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Program {
    argv: Vec<String>,
    /// Only on this machine.
    node: Option<String>,
    /// Only if the machine has stored these values (see [`Effect`]).
    #[serde(default)]
    when: BTreeMap<String, String>,
    #[serde(default)]
    status: i32,
    #[serde(default)]
    prints: String,
    #[serde(default)]
    then: Effect,
}

/// A unit with an effect when it starts.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Start {
    unit: String,
    #[serde(default)]
    then: Effect,
}

/// Changes on the machine.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Effect {
    /// Values to store, for `when`.
    remember: BTreeMap<String, String>,
    /// Kernel parameters to set.
    sysctl: BTreeMap<String, String>,
    /// Files to write: path and content.
    write: BTreeMap<String, String>,
    /// An address with prefix length, for the first interface.
    address: Option<String>,
}

/// Why a description is invalid.
#[derive(Debug, thiserror::Error)]
pub enum DescriptionError {
    /// It is not valid TOML, or has unknown fields.
    #[error("invalid description of the fake cluster: {0}")]
    Shape(String),
    /// Two machines have the same name.
    #[error("two machines have the name {0}")]
    Twice(String),
}

impl Description {
    /// Parses the text of a description.
    ///
    /// # Errors
    /// If it is invalid.
    pub fn parse(text: &str) -> Result<Self, DescriptionError> {
        let description: Self =
            toml::from_str(text).map_err(|error| DescriptionError::Shape(error.to_string()))?;
        for (index, machine) in description.node.iter().enumerate() {
            if description.node[..index]
                .iter()
                .any(|other| other.name == machine.name)
            {
                return Err(DescriptionError::Twice(machine.name.clone()));
            }
        }
        Ok(description)
    }

    /// The initial state for every trial.
    pub fn fixture(&self, manifest: &Manifest) -> Fixture {
        let config = serde_json::to_string(&self.config).expect("a table is plain data");
        let world = self.world(manifest);
        let names: Vec<String> = world.nodes.iter().map(|node| node.name.clone()).collect();
        // Nodes that this plugin has no role for use its storage and run pods.
        let own = |role: &String| manifest.roles.contains_key(role);
        let nodes: Vec<String> = world
            .nodes
            .iter()
            .filter(|node| !node.roles.iter().any(own))
            .map(|node| node.name.clone())
            .collect();
        let mut fixture = Fixture::of(manifest.clone(), config, world);
        fixture = fixture.given(|given| {
            given.lock_nodes = nodes.iter().take(3).cloned().collect();
            given.offers.kubernetes = (!self.kubernetes.is_empty()).then(|| KubernetesOffer {
                version: "1.34.3".into(),
                api: "https://10.99.0.100:6443".into(),
                pods: "10.244.0.0/16".into(),
                services: "10.96.0.0/16".into(),
                kubeconfig: "/etc/kubernetes/admin.conf".into(),
                nodes: self.kubernetes.clone(),
            });
            given.requirements.pods = Some(PodNodes {
                nodes: nodes.clone(),
                cni_directory: "/etc/cni/net.d".into(),
                cni_programs: "/opt/cni/bin".into(),
            });
            given.requirements.shared = Some(SharedDirectory {
                path: "/srv/shared".into(),
                nodes,
                attach: true,
                users: vec![],
            });
        });
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        for milestone in self
            .provided
            .iter()
            .map(String::as_str)
            .chain(other_milestones(manifest.concern).iter().copied())
        {
            fixture = fixture.provided(milestone, &names);
        }
        fixture
    }

    fn world(&self, manifest: &Manifest) -> World {
        let mut world = World::new();
        if self.node.is_empty() {
            let own = manifest.roles.keys().map(String::as_str);
            for (place, role) in own.chain(["control", "worker"]).enumerate() {
                for number in 1..=2 {
                    world.node(
                        &format!("{role}0{number}"),
                        &format!("10.99.0.{}", 10 * (place + 1) + number),
                        &[role],
                    );
                }
            }
        }
        for machine in &self.node {
            let roles: Vec<&str> = machine.roles.iter().map(String::as_str).collect();
            world.node(&machine.name, &machine.address, &roles);
        }
        for Server { address, ports } in &self.server {
            (world.servers).extend(ports.iter().map(|it| (address.clone(), *it)));
        }
        for Object { resource, value } in self.object.clone() {
            world.serve(&resource, move |_| vec![value.clone()]);
        }
        let names: Vec<String> = world.machines.keys().cloned().collect();
        let parents = manifest
            .permissions
            .write
            .iter()
            .filter_map(|path| path.rsplit_once('/'))
            .map(|(parent, _)| parent)
            .filter(|parent| !parent.is_empty());
        for directory in parents.chain(self.directories.iter().map(String::as_str)) {
            for name in &names {
                world.directory(name, directory);
            }
        }
        for package in &self.package {
            let mut offered = Package::new(&package.name, &package.version);
            let reads: Vec<&str> = package.reads.iter().map(String::as_str).collect();
            for unit in &package.units {
                offered = offered.unit(unit).reads(&reads);
            }
            world.offers(if package.started {
                offered.started()
            } else {
                offered
            });
        }
        if self.package.is_empty() {
            guess_packages(&mut world, manifest);
        }
        let programs = self.run.clone();
        world.simulate(move |world, run| {
            let program = programs
                .iter()
                .find(|program| program.matches(world, &run.node, &run.argv))?;
            program.then.apply(world, &run.node);
            Some(if program.status == 0 {
                run.prints(program.prints.clone())
            } else {
                run.fails(program.status, program.prints.clone())
            })
        });
        let starts = self.start.clone();
        world.on_start(move |world, node, unit| {
            starts
                .iter()
                .filter(|start| start.unit == unit)
                .for_each(|start| start.then.apply(world, node));
            Ok(())
        });
        world
    }
}

/// Offers all packages of the manifest. The first one installs the units that the plugin does not write itself.
fn guess_packages(world: &mut World, manifest: &Manifest) {
    let permissions = &manifest.permissions;
    let written = |unit: &&String| {
        permissions.write.iter().any(|prefix| {
            arcus_plan::pattern::is_under(&format!("/etc/systemd/system/{unit}"), prefix)
        })
    };
    for (index, name) in permissions.packages.iter().enumerate() {
        let mut package = Package::new(name, "1");
        if index == 0 {
            for unit in permissions.services.iter().filter(|unit| !written(unit)) {
                package = package.unit(unit);
            }
        }
        world.offers(package);
    }
}

impl Program {
    fn matches(&self, world: &World, node: &str, argv: &[String]) -> bool {
        let words = self.argv.len() == argv.len()
            && self
                .argv
                .iter()
                .zip(argv)
                .all(|(pattern, word)| pattern == "*" || pattern == word);
        let memory = &world.at(node).memory;
        let on_node = self.node.as_ref().is_none_or(|name| name == node);
        words
            && on_node
            && self
                .when
                .iter()
                .all(|(key, value)| memory.get(key) == Some(value))
    }
}

impl Effect {
    fn apply(&self, world: &mut World, node: &str) {
        for (path, content) in &self.write {
            world.write(node, path, content.as_str());
        }
        let machine = world.machine(node);
        machine.memory.extend(self.remember.clone());
        machine.sysctls.extend(self.sysctl.clone());
        if let (Some(address), Some(interface)) = (&self.address, machine.interfaces.first_mut())
            && !interface.addresses.contains(address)
        {
            interface.addresses.push(address.clone());
        }
    }
}

/// Milestones that plugins of other concerns provide.
fn other_milestones(concern: Concern) -> &'static [&'static str] {
    use arcus_sdk::milestone::{
        KUBERNETES_INITIALISED, KUBERNETES_JOINED, NETWORK_READY, STORAGE_CLIENT, STORAGE_MOUNTED,
        STORAGE_READY, VIP_ANSWERING,
    };
    match concern {
        Concern::Kubernetes => &[
            STORAGE_READY,
            STORAGE_CLIENT,
            STORAGE_MOUNTED,
            NETWORK_READY,
            VIP_ANSWERING,
        ],
        Concern::Machines => &[],
        Concern::Platform
        | Concern::Migration
        | Concern::Ingress
        | Concern::Agent
        | Concern::Addons
        | Concern::Backup => &[
            STORAGE_READY,
            STORAGE_CLIENT,
            STORAGE_MOUNTED,
            NETWORK_READY,
            VIP_ANSWERING,
            KUBERNETES_INITIALISED,
            KUBERNETES_JOINED,
        ],
        _ => &[],
    }
}
