//! Gives the virtual address to Services of type LoadBalancer. kube-proxy then forwards their ports at that address,
//! whatever else listens there. So a Service gets it only if all of its ports are free.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Service};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::{Controller, local};
use crate::client::done;

/// Who uses each port, such as `22/TCP`.
type Taken = BTreeMap<String, String>;

pub async fn reconcile(own: &Controller) -> Result<()> {
    let Some(balancer) = &own.config.load_balancer else {
        return Ok(());
    };
    let address = balancer.address.to_string();
    let services = own.cache.services.state_filter(|service| {
        let spec = service.spec.as_ref();
        // Others serve a Service with a class, or with another address.
        spec.is_some_and(|spec| spec.load_balancer_class.is_none())
            && ingress(service)
                .iter()
                .all(|it| it.ip.as_ref() == Some(&address))
    });
    let mut taken = Taken::new();
    let mut ipvs = false;
    for gateway in own.config.nodes.iter().filter(|node| node.gateway) {
        let report = own.cache.report(&gateway.name).unwrap_or_default();
        let user = format!("a program on {}", gateway.name);
        taken.extend(report.ports.into_iter().map(|port| (port, user.clone())));
        ipvs |= report.ipvs;
    }
    let reserved = balancer.reserved.iter().map(|port| format!("{port}/TCP"));
    taken.extend(reserved.map(|port| (port, "the cluster itself".to_owned())));
    let mut result = Ok(());
    for (service, refusal) in assign(&services, &address, taken) {
        let ipvs = ipvs.then(|| {
            "in the mode IPVS, kube-proxy would add the virtual address to every node; use another mode".into()
        });
        result = result.and(update(own, service, &address, ipvs.or(refusal)).await);
    }
    result
}

fn ingress(service: &Service) -> &[LoadBalancerIngress] {
    let balancer = service
        .status
        .as_ref()
        .and_then(|it| it.load_balancer.as_ref());
    balancer
        .and_then(|it| it.ingress.as_deref())
        .unwrap_or_default()
}

/// The ports that the Service asks for: number and protocol.
fn ports(service: &Service) -> Vec<(i32, &str)> {
    let ports = service.spec.iter().flat_map(|it| it.ports.iter().flatten());
    ports
        .map(|it| (it.port, it.protocol.as_deref().unwrap_or("TCP")))
        .collect()
}

/// Whether the Service has the address for exactly these ports.
fn is_served(service: &Service) -> bool {
    let granted = ingress(service)
        .iter()
        .flat_map(|it| it.ports.iter().flatten());
    !ingress(service).is_empty()
        && granted
            .map(|it| (it.port, &*it.protocol))
            .eq(ports(service))
}

/// Each Service, with the reason why it gets no address. A Service keeps its ports; otherwise the older one wins.
fn assign<'a>(
    services: &'a [Arc<Service>],
    address: &str,
    mut taken: Taken,
) -> Vec<(&'a Service, Option<String>)> {
    let mut services: Vec<&Service> = services.iter().map(|it| &**it).collect();
    services.sort_by_key(|it| (!is_served(it), it.creation_timestamp(), it.uid()));
    let mut decide = |service: &Service| {
        let asked = service.spec.as_ref()?.load_balancer_ip.as_deref();
        if asked.is_some_and(|asked| asked != address) {
            return Some(format!(
                "the only address is {address}; remove `loadBalancerIP`"
            ));
        }
        let ports = ports(service).into_iter();
        let ports: Vec<String> = ports.map(|(port, kind)| format!("{port}/{kind}")).collect();
        // A program that begins to listen later takes nothing away from a Service.
        let is_lost = |user: &str| !(is_served(service) && user.starts_with("a program"));
        let mut used = ports.iter().filter_map(|port| taken.get_key_value(port));
        if let Some((port, user)) = used.find(|(_, user)| is_lost(user)) {
            return Some(format!(
                "port {port} of {address} is used by {user}; choose another port"
            ));
        }
        let namespace = service.namespace().unwrap_or_default();
        let user = format!("the Service {namespace}/{}", service.name_any());
        taken.extend(ports.into_iter().map(|port| (port, user.clone())));
        None
    };
    services.into_iter().map(|it| (it, decide(it))).collect()
}

async fn update(
    own: &Controller,
    service: &Service,
    address: &str,
    mut refusal: Option<String>,
) -> Result<()> {
    if refusal.is_none()
        && let Some(why) = local::fault(own, service).await?
    {
        // Without its address, it would also stop on the gateways that have pods.
        match ingress(service).is_empty() {
            true => refusal = Some(why),
            false => own.events.complain(service, "LocalTraffic", &why),
        }
    }
    if let Some(why) = &refusal {
        own.events.complain(service, "NoAddress", why);
    }
    let wanted = match refusal {
        Some(_) if ingress(service).is_empty() => return Ok(()),
        Some(_) => json!(null),
        None if is_served(service) => return Ok(()),
        None => {
            let ports = ports(service).into_iter();
            let ports = ports.map(|(port, protocol)| json!({ "port": port, "protocol": protocol }));
            json!([{ "ip": address, "ports": Vec::from_iter(ports) }])
        }
    };
    let patch = Patch::Merge(json!({
        "metadata": { "resourceVersion": service.resource_version() },
        "status": { "loadBalancer": { "ingress": wanted } },
    }));
    let namespace = service.namespace().unwrap_or_default();
    let api = Api::<Service>::namespaced(own.client.clone(), &namespace);
    done(api.patch_status(&service.name_any(), &PatchParams::default(), &patch)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `granted`: the port for which it has the address.
    fn service(name: &str, second: u32, port: u16, granted: Option<u16>) -> Arc<Service> {
        let ingress = granted
            .map(|port| json!([{ "ip": "vip", "ports": [{ "port": port, "protocol": "TCP" }] }]));
        let value = json!({
            "metadata": { "name": name, "namespace": "n", "creationTimestamp": format!("2026-01-01T00:00:0{second}Z") },
            "spec": { "ports": [{ "port": port }] },
            "status": { "loadBalancer": { "ingress": ingress } },
        });
        Arc::new(serde_json::from_value(value).unwrap())
    }

    #[test]
    fn no_service_takes_a_port_from_somebody_else() {
        let services = [
            service("edited", 0, 81, Some(82)),
            service("holder", 5, 81, Some(81)),
            service("older", 1, 83, None),
            service("newer", 2, 83, None),
            service("ssh", 3, 2222, None),
            service("before-the-program", 4, 84, Some(84)),
        ];
        let program = |port: &str| (port.to_owned(), "a program on k1".to_owned());
        let taken = Taken::from(["2222/TCP", "84/TCP", "83/UDP"].map(program));
        let refused = assign(&services, "vip", taken).into_iter();
        let refused = refused.filter_map(|(it, why)| Some(format!("{}: {}", it.name_any(), why?)));
        assert_eq!(
            Vec::from_iter(refused),
            [
                "edited: port 81/TCP of vip is used by the Service n/holder; choose another port",
                "newer: port 83/TCP of vip is used by the Service n/older; choose another port",
                "ssh: port 2222/TCP of vip is used by a program on k1; choose another port",
            ]
        );
    }
}
