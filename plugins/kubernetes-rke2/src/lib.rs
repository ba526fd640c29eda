//! Runs Kubernetes on the nodes with RKE2: servers behind one address, then agents. Also manages clusters that exist.

mod certificates;
mod config;
mod existing;
mod health;
mod machine;
mod nodes;
mod paths;
mod preflight;
mod programs;
mod release;
mod remove_node;
mod requirements;
mod settings;
mod snapshot;
mod state;
mod verify;

use arcus_kubernetes::layout::{self, Endpoint};
use arcus_kubernetes::{admin, checks, drain, local_volumes, objects, pending};
use arcus_sdk::prelude::*;
use config::Cni;
pub use config::Config;
use release::Release;
use state::State;

/// The plugin.
pub struct Rke2;

impl Plugin for Rke2 {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let release = Release::supported(&cluster.config.version)?;
        let state = State::look(cluster, Endpoint::of(cluster)?);
        let problems = existing::problems(cluster, release, &state);
        if !problems.is_empty() {
            return Err(problems);
        }
        state.compare_tokens()?;
        let joined = nodes::plan(cluster, release, &state, plan);
        // `kubectl apply` would create a node that has not joined.
        let answers = |node: &&Node| state.answers(node) || state.entry(node).is_some();
        let nodes: Vec<&Node> = layout::all(cluster).into_iter().filter(answers).collect();
        let returning = nodes.iter().copied().find(|node| state.is_replaced(node));
        let (admin, volumes) = (state.admin(), cluster.config.volumes());
        objects::plan(cluster, admin, &nodes, returning, volumes, &joined, plan);
        checks::still_there(cluster, &state.listed, plan);
        layout::warn_of_one_address(cluster, state.endpoint.address, plan);
        Ok(())
    }

    fn goals() -> Goals<Config> {
        drain::goals(Goals::new())
            .on("unpack", machine::is_installed)
            .on("reach", nodes::is_reached)
            .on("run", nodes::is_ready)
            .on("answers", nodes::has_api)
            .on("renew", certificates::are_renewed)
            .on("snapshot", snapshot::is_found)
            .on("settle", admin::has_settled)
            .on("note-pods", local_volumes::are_noted)
            .on("local-pods", local_volumes::have_returned)
            .on("delete", admin::is_deleted)
            .on("uncordon", |cluster, case| {
                let release = Release::supported(&cluster.config.version)?;
                let is_old = |own: &str| Release::parse(own).is_none_or(|own| own < release);
                admin::is_uncordoned(case, is_old)
            })
            .on("uninstall", remove_node::is_uninstalled)
            .on("apply-objects", |cluster, case| {
                objects::are_applied(cluster, cluster.config.volumes(), case)
            })
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        health::check(cluster, checks);
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        verify::verify(cluster, checks)
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        requirements::all(cluster)
    }

    fn openings(cluster: &Cluster<Config>) -> Result<Vec<Opening>, Vec<Problem>> {
        let (servers, all) = (layout::control_planes(cluster), layout::all(cluster));
        let internal = |nodes, port| firewall::internal(nodes, Protocol::Tcp, port..=port);
        // etcd, and the kubelet.
        let mut openings = Vec::from([2379, 2380].map(|it| internal(&servers, it)));
        openings.push(internal(&all, 10250));
        // Behind a load balancer, nodes join from its addresses, which Arcus does not know.
        if !layout::has_load_balancer(cluster) {
            openings.push(internal(&servers, settings::SUPERVISOR));
        }
        // https://docs.rke2.io/install/requirements#cni-specific-inbound-network-rules
        let (tunnels, others): (&[u16], &[u16]) = match cluster.config.cni {
            Cni::Canal => (&[8472], &[9099]),
            Cni::Calico => (&[4789], &[179, 5473, 9098, 9099]),
            Cni::Cilium => (&[8472], &[4240]),
            Cni::Flannel => (&[4789, 8472], &[]),
        };
        let tunnel = |port: &u16| firewall::internal(&all, Protocol::Udp, *port..=*port);
        openings.extend(tunnels.iter().map(tunnel));
        openings.extend(others.iter().map(|it| internal(&all, *it)));
        openings.push(firewall::public(&servers, layout::PORT));
        Ok(openings)
    }

    fn check_offers(cluster: &Cluster<Config>) -> Vec<Problem> {
        requirements::mistakes_in_offers(cluster)
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        remove_node::plan(cluster, node, plan)
    }

    fn pending(cluster: &Cluster<Config>) -> Result<Vec<Problem>, Vec<Problem>> {
        let state = State::look(cluster, Endpoint::of(cluster)?);
        let nodes = layout::all(cluster).into_iter();
        let mut found: Vec<Problem> = nodes
            .filter_map(|node| pending::closed(node, &state.machine(node).closed))
            .collect();
        if let Known(nodes) = &state.listed {
            let members = nodes.iter().filter(|entry| nodes::is_member(entry));
            found.extend(pending::missing_members(cluster, members.count()));
        }
        Ok(found)
    }
}

impl Kubernetes for Rke2 {
    fn offer(cluster: &Cluster<Config>) -> Result<KubernetesOffer, Vec<Problem>> {
        let endpoint = Endpoint::of(cluster)?;
        let release = Release::supported(&cluster.config.version)?;
        let servers = layout::control_planes(cluster).into_iter();
        Ok(KubernetesOffer {
            version: release.kubernetes(),
            api: format!("https://{}", endpoint.authority()),
            pods: cluster.config.pods.clone(),
            services: cluster.config.services.clone(),
            kubeconfig: paths::ADMIN.into(),
            nodes: servers.map(|node| node.name.clone()).collect(),
        })
    }
}

arcus_sdk::export!(kubernetes + requirements + membership + firewall + pending + preflight + health: Rke2);
