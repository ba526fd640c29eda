//! Removing a gateway: keepalived stops on it, or loses Arcus's instance if others use it, and another gateway takes the
//! address.

use crate::config::Config;
use crate::config::paths;
use crate::config::vrrp::VrrpInstance;
use crate::facts::gateways::GatewayStates;
use arcus_sdk::prelude::*;

/// Adds the steps. Fails if no other node could hold the address.
pub fn plan(
    cluster: &Cluster<Config>,
    instances: &[VrrpInstance],
    node: &Node,
    plan: &mut Plan,
) -> Result<(), Vec<Problem>> {
    let Some(instance) = instances
        .iter()
        .find(|instance| instance.nodes().any(|member| member.name == node.name))
    else {
        return Ok(());
    };
    let others: Vec<&Node> = instance
        .nodes()
        .filter(|member| member.name != node.name)
        .collect();
    if others.is_empty() {
        let message = format!(
            "{} is the only node for the virtual address {}",
            node.name,
            instance.address()
        );
        return Err(problem("vrrp.last-one", message)
            .on(node)
            .help("add another node with its role first")
            .into());
    }
    let gateways = cluster.survey(GatewayStates::ask(&cluster.config, instance));
    let state = gateways.at(node);
    if state.service.is_known_and(Option::is_none) {
        return Ok(());
    }
    let leave = if state.place(&instance.address()).added {
        // Only Arcus's own file becomes empty: the others still include it.
        let emptied = plan
            .file("empty", node, file(paths::ADDED).content(""))
            .title(format!("remove {} from keepalived", instance.address()));
        plan.service("leave", node, paths::UNIT)
            .newer_than([paths::ADDED])
            .reload()
            .after([&emptied])
            .title(format!("reload keepalived on {}", node.name))
    } else {
        plan.service("leave", node, paths::UNIT)
            .stopped()
            .disabled()
            .title(format!("stop keepalived on {}", node.name))
    };
    leave
        .until(
            probe::interfaces().on_each(others),
            format!("another {} has {}", instance.member(), instance.address()),
            30,
        )
        .known(&state.service)
        .known(&state.configuration);
    Ok(())
}
