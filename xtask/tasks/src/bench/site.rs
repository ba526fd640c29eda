//! Writes the files for one number of nodes to `target/bench/<number>/`: cluster file and scripts with the same values.

use std::fs;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use arcus_lab::{NodeSpec, World};

use super::values;

const CONVERGE: &str = include_str!("floor/converge.sh");
const RESET: &str = include_str!("floor/reset.sh");
/// Preflight checks that the lab's nodes cannot pass: they share the machine's CPUs, memory and clock, and have one
/// manager.
const RELAXED: &[&str] = &[
    "manage-count",
    "cpu",
    "memory",
    "disk-size",
    "os",
    "time-sync",
];
/// Copies of [`World::key`] and [`World::known_hosts`], with the same path for every world.
const KEY: &str = "key";
const KNOWN_HOSTS: &str = "known_hosts";

/// The files for one number of nodes.
pub struct Site {
    folder: PathBuf,
    nodes: Vec<NodeSpec>,
}

/// Scripts for the nodes.
#[derive(Clone, Copy)]
pub enum Script {
    /// Brings the node to the desired state.
    Converge,
    /// Fails if the node is not in the desired state.
    Check,
    /// Removes everything except the packages.
    Reset,
}

impl Script {
    fn folder(self) -> &'static str {
        match self {
            Script::Converge => "scripts",
            Script::Check => "check",
            Script::Reset => "reset",
        }
    }
}

impl Site {
    /// Writes all files except those of a world.
    pub fn new(folder: &Path, count: usize, component: &Path) -> Result<Self> {
        let _ = fs::remove_dir_all(folder);
        fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        let nodes = (0..count).map(|place| {
            let node = NodeSpec::new(
                &format!("node{:03}", place + 1),
                Ipv4Addr::new(10, 99, 0, 11 + place as u8),
            );
            node.role(if place == 0 { "manage" } else { "compute" })
        });
        let site = Self {
            folder: folder.to_owned(),
            nodes: nodes.collect(),
        };
        site.write_arcus(component)?;
        site.write_scripts()?;
        Ok(site)
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    pub fn nodes(&self) -> &[NodeSpec] {
        &self.nodes
    }

    /// The private key for all nodes.
    pub fn key(&self) -> PathBuf {
        self.folder.join(KEY)
    }

    /// The nodes' host keys, next to the cluster file.
    pub fn known_hosts(&self) -> PathBuf {
        self.folder.join("arcus").join(KNOWN_HOSTS)
    }

    /// The folder of a script, with one file `ADDRESS.sh` per node.
    pub fn scripts(&self, script: Script) -> PathBuf {
        self.folder.join(script.folder())
    }

    /// Copies the keys of a new world and removes the local state for the previous one.
    pub fn use_world(&self, world: &World) -> Result<()> {
        fs::copy(world.key(), self.key())?;
        fs::copy(world.known_hosts(), self.known_hosts())?;
        self.forget()
    }

    /// Removes the local state of Arcus.
    pub fn forget(&self) -> Result<()> {
        match fs::remove_dir_all(self.folder.join("arcus/.arcus")) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        }
    }

    fn write(&self, path: &str, text: &str) -> Result<()> {
        let path = self.folder.join(path);
        fs::create_dir_all(path.parent().context("the path has no folder")?)?;
        fs::write(&path, text).with_context(|| path.display().to_string())
    }

    fn write_arcus(&self, component: &Path) -> Result<()> {
        let mut text = String::from(
            "cluster: { name: bench, id: 5c4e8b0e-2f1d-4f57-9a53-0d6f3b1c7e21 }\nnodes:\n",
        );
        for node in &self.nodes {
            text += &format!(
                "  - {{ name: {}, address: {}, roles: [{}] }}\n",
                node.name,
                node.address,
                node.roles.join(", ")
            );
        }
        text += "storage: { use: bench, bench: {} }\nplugins: { storage-bench: ./storage-bench.wasm }\n";
        text += &format!("preflight: {{ relax: [{}] }}\n", RELAXED.join(", "));
        self.write("arcus/cluster.yaml", &text)?;
        fs::copy(component, self.folder.join("arcus/storage-bench.wasm"))
            .with_context(|| component.display().to_string())?;
        Ok(())
    }

    fn write_scripts(&self) -> Result<()> {
        for (place, node) in self.nodes.iter().enumerate() {
            let conf = values::filled(&self.values(place));
            for script in [Script::Converge, Script::Check, Script::Reset] {
                let text = match script {
                    Script::Converge => {
                        CONVERGE.replace("@check@", "no").replace("@conf@\n", &conf)
                    }
                    Script::Check => CONVERGE
                        .replace("@check@", "yes")
                        .replace("@conf@\n", &conf),
                    Script::Reset => RESET.to_owned(),
                };
                self.write(&format!("{}/{}.sh", script.folder(), node.address), &text)?;
            }
        }
        Ok(())
    }

    fn values(&self, place: usize) -> [(&'static str, String); 6] {
        let addresses: Vec<String> = self
            .nodes
            .iter()
            .map(|node| node.address.to_string())
            .collect();
        let nodes: Vec<(&str, &str)> = self
            .nodes
            .iter()
            .zip(&addresses)
            .map(|(node, address)| (node.name.as_str(), address.as_str()))
            .collect();
        values::values(&nodes, place)
    }
}
