//! Compares a cluster file with what plugins declare: their roles, and their requirements.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use arcus_contract::inputs::{AddressPurpose, AddressRange, NodeCount, RequirementSet};
use arcus_plan::manifest::Role;
use ipnet::IpNet;

use crate::diagnostic::{Diagnostic, Severity, in_order};
use crate::file::File;
use crate::model::{Cluster, Member};
use crate::tidy;
use crate::wording::{any_of, did_you_mean, quoted};

/// Name under `preflight.relax` for a cluster without a virtual address.
pub const VIRTUAL_ADDRESS: &str = "vip";

/// Name under `preflight.relax` for the number of nodes with a role.
pub fn relax_count(role: &str) -> String {
    format!("{role}-count")
}

impl File {
    /// Checks the roles of all nodes, gives nodes the roles that no node has, and finds the nodes that store Arcus's lock.
    /// `unused` are roles that belong to plugins of another kind than those in use.
    ///
    /// # Errors
    /// Unknown roles, or no node that stores the lock.
    pub fn assign_roles(
        &self,
        cluster: &mut Cluster,
        declared: &BTreeMap<String, Role>,
        unused: &BTreeSet<String>,
    ) -> Result<(), Vec<Diagnostic>> {
        let known: Vec<&str> = declared.keys().map(String::as_str).collect();
        let mut found = Vec::new();
        for member in &mut cluster.nodes {
            let mut seen = BTreeSet::new();
            for (place, role) in member.node.roles.iter_mut().enumerate() {
                let at = format!("{}/roles/{place}", member.pointer);
                if let Some(clean) = tidy::word(role, known.iter().copied()) {
                    clean.clone_into(role);
                }
                if !seen.insert(role.clone()) {
                    let message = format!("{} is listed twice", quoted(role));
                    let twice = self.diagnose("cluster.duplicate", &at, message);
                    found.push(twice.help("remove one of the two"));
                }
                if unused.contains(role) {
                    let message = format!("no plugin of this cluster uses the role `{role}`");
                    found.push(
                        self.diagnose("cluster.unused-role", &at, message)
                            .help("remove it, or choose the plugin that needs it")
                            .warning(),
                    );
                }
                if declared.contains_key(role) {
                    continue;
                }
                let usual = match role.as_str() {
                    "master" | "server" => "control-plane",
                    "node" | "agent" => "worker",
                    role => role,
                };
                let help = did_you_mean(usual, known.iter().copied())
                    .unwrap_or_else(|| format!("the plugins have the roles {}", known.join(", ")));
                let message = format!("unknown role {}", quoted(role));
                found.push(
                    self.diagnose("cluster.unknown-role", &at, message)
                        .help(help),
                );
            }
        }
        self.add(cluster, std::mem::take(&mut found))?;
        for (name, role) in declared {
            let Some(fallback) = role.fallback.as_deref() else {
                continue;
            };
            if cluster.with(name).next().is_some() || cluster.with(fallback).next().is_none() {
                continue;
            }
            let names: Vec<&str> = cluster.with(fallback).map(Member::name).collect();
            let message = format!(
                "no node has the role `{name}`, so nodes with the role `{fallback}` get it: {}",
                names.join(", ")
            );
            found.push(
                self.diagnose("cluster.default-role", "/nodes", message)
                    .help(format!(
                        "give the role `{name}` to other nodes if you want another layout"
                    ))
                    .note(),
            );
            for member in &mut cluster.nodes {
                if member.node.has_role(fallback) {
                    member.node.roles.push(name.clone());
                }
            }
        }
        let storing = |name: &&str| declared[*name].stores_lock;
        let storing: Vec<&str> = known.iter().copied().filter(storing).collect();
        cluster.lock_nodes = cluster
            .nodes
            .iter()
            .filter(|member| storing.iter().any(|role| member.node.has_role(role)))
            .map(|member| member.node.name.clone())
            .collect();
        if cluster.lock_nodes.is_empty() {
            let names: Vec<String> = storing.iter().map(|role| format!("`{role}`")).collect();
            let message = format!("no node has the role {}", any_of(&names));
            found.push(
                self.diagnose("cluster.no-lock-nodes", "/nodes", message)
                    .help("give it to three nodes, or to one without high availability: these nodes store Arcus's lock"),
            );
        }
        self.add(cluster, found)
    }

    /// Compares numbers of nodes and addresses with the requirements of all plugins. Pointers in `requirements` lead into the file.
    ///
    /// # Errors
    /// Requirements that the file does not meet and does not relax.
    pub fn check_requirements(
        &self,
        cluster: &mut Cluster,
        requirements: &RequirementSet,
    ) -> Result<(), Vec<Diagnostic>> {
        let mut found = Vec::new();
        for count in &requirements.counts {
            found.extend(self.count(cluster, count));
        }
        found.extend(self.no_virtual_address(cluster, requirements));
        found.extend(self.no_pod_network(cluster, requirements));
        for (place, range) in requirements.ranges.iter().enumerate() {
            found.extend(self.overlaps(range, &requirements.ranges[place + 1..]));
            found.extend(self.inside(cluster, range));
        }
        self.add(cluster, found)
    }

    /// Adds findings to the cluster's notes, or to its relaxed ones.
    pub(crate) fn add(
        &self,
        cluster: &mut Cluster,
        found: Vec<Diagnostic>,
    ) -> Result<(), Vec<Diagnostic>> {
        let relaxes = |one: &Diagnostic| {
            one.relax
                .as_ref()
                .is_some_and(|name| cluster.relax.iter().any(|relaxed| relaxed.name == *name))
        };
        let (relaxed, found): (Vec<_>, Vec<_>) = found.into_iter().partition(relaxes);
        if found.iter().any(|one| one.severity == Severity::Error) {
            return Err(in_order(found));
        }
        cluster.relaxed.extend(in_order(relaxed));
        cluster.notes.extend(in_order(found));
        Ok(())
    }

    fn count(&self, cluster: &Cluster, wanted: &NodeCount) -> Option<Diagnostic> {
        let role = &wanted.role;
        let members: Vec<&Member> = cluster.with(role).collect();
        let count = u32::try_from(members.len()).unwrap_or(u32::MAX);
        let found = match count {
            0 => format!("no node has the role `{role}`"),
            1 => format!("1 node has the role `{role}`"),
            _ => format!("{count} nodes have the role `{role}`"),
        };
        let (message, help, severity) = if count < wanted.minimum {
            let message = format!(
                "{found}, at least {} must: {}",
                wanted.minimum, wanted.reason
            );
            let help = format!("give `{role}` to {} nodes", wanted.recommended);
            (message, help, Severity::Error)
        } else if let Some(maximum) = wanted.maximum.filter(|maximum| count > *maximum) {
            let message = format!("{found}, at most {maximum} can");
            let help = format!("remove `{role}` from {} nodes", count - maximum);
            (message, help, Severity::Error)
        } else if wanted.odd && count > 0 && count.is_multiple_of(2) {
            let message = format!(
                "{found}, an even number: the cluster survives the loss of no more nodes than with {}",
                count - 1
            );
            let help = format!("give it to {} or {} nodes", count - 1, count + 1);
            (message, help, Severity::Error)
        } else if count < wanted.recommended {
            let message = format!("{found}: {}", wanted.reason);
            let help = format!("{} nodes are recommended", wanted.recommended);
            (message, help, Severity::Warning)
        } else {
            return None;
        };
        let at = match members.as_slice() {
            [only] => format!("{}/roles", only.pointer),
            _ => "/nodes".to_owned(),
        };
        let mut diagnostic = self.diagnose("cluster.node-count", &at, message);
        diagnostic.severity = severity;
        Some(relaxable(diagnostic, relax_count(role), &help))
    }

    fn no_pod_network(
        &self,
        cluster: &Cluster,
        requirements: &RequirementSet,
    ) -> Option<Diagnostic> {
        let has_range = requirements.ranges.iter().any(|it| it.purpose == "pods");
        (cluster.kubernetes.is_some() && cluster.network.is_none() && !has_range).then(|| {
            let message = "the file has no pod network, and without one no node becomes ready";
            let help = "add a section `network`; for a network of your own, write its range as `pods` in the settings of Kubernetes";
            (self.diagnose("cluster.no-network", "/kubernetes", message).warning()).help(help)
        })
    }

    fn no_virtual_address(
        &self,
        cluster: &Cluster,
        requirements: &RequirementSet,
    ) -> Option<Diagnostic> {
        let check = requirements
            .health
            .iter()
            .find(|check| check.purpose == AddressPurpose::Users)?;
        let count = cluster.with(&check.role).count();
        if cluster.gateway.is_some() || count < 2 {
            return None;
        }
        let message = format!(
            "{count} nodes have the role `{}`, but there is no virtual address: users of a lost node are cut off",
            check.role
        );
        let diagnostic = self
            .diagnose("cluster.no-virtual-address", "/nodes", message)
            .warning();
        Some(relaxable(
            diagnostic,
            VIRTUAL_ADDRESS.into(),
            crate::template::ADD_GATEWAY,
        ))
    }

    fn overlaps(&self, one: &AddressRange, others: &[AddressRange]) -> Vec<Diagnostic> {
        let Some(net) = net(one) else {
            return Vec::new();
        };
        let mut found = Vec::new();
        for other in others {
            let Some(other_net) = self::net(other) else {
                continue;
            };
            let Some(at) = one.pointer.as_ref().or(other.pointer.as_ref()) else {
                continue;
            };
            if net.contains(&other_net) || other_net.contains(&net) {
                let message = format!(
                    "the range {net} for {} overlaps {other_net} for {}",
                    one.purpose, other.purpose
                );
                found.push(
                    self.diagnose("cluster.cidr-overlap", at, message)
                        .help("choose an unused range, for example 10.244.0.0/16"),
                );
            }
        }
        found
    }

    /// Addresses of nodes, and the virtual address, in a range that something else uses.
    fn inside(&self, cluster: &Cluster, range: &AddressRange) -> Vec<Diagnostic> {
        let Some(net) = net(range) else {
            return Vec::new();
        };
        let nodes = cluster.nodes.iter().map(|member| {
            let whose = format!("address of `{}`", member.node.name);
            (
                member.node.address.clone(),
                format!("{}/address", member.pointer),
                whose,
            )
        });
        let vip = cluster.virtual_addresses.iter().cloned();
        let vip = vip.map(|(at, ip)| (ip.to_string(), at, "virtual address".to_owned()));
        let help = match range.pointer {
            Some(_) => "choose another range, without addresses of machines",
            None => "this range cannot be changed: use another address",
        };
        let mut found = Vec::new();
        for (address, at, whose) in nodes.chain(vip) {
            if address.parse::<IpAddr>().is_ok_and(|ip| net.contains(&ip)) {
                let message = format!(
                    "the {whose}, {address}, is in {net}, the range for {}",
                    range.purpose
                );
                let mut finding = self
                    .diagnose("cluster.address-in-range", &at, message)
                    .help(help);
                if let Some(at) = &range.pointer {
                    let label = format!("range for {}", range.purpose);
                    finding = finding.related(self.span(at), label);
                }
                found.push(finding);
            }
        }
        found
    }
}

fn net(range: &AddressRange) -> Option<IpNet> {
    range.range.parse::<IpNet>().ok().map(|net| net.trunc())
}

fn relaxable(diagnostic: Diagnostic, name: String, help: &str) -> Diagnostic {
    diagnostic
        .help(format!(
            "{help}; to accept it, add `{name}` to `preflight.relax`"
        ))
        .relaxed_by(name)
}
