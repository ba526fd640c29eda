//! Gives a virtual address to Services of type LoadBalancer. kube-proxy then forwards their ports at that address,
//! whatever else listens there. So a Service gets the first address at which all of its ports are free.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use k8s_openapi::api::core::v1::{LoadBalancerIngress, Service};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, Time};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use serde_json::json;

use super::{Controller, local};
use crate::client::done;

/// Who uses each port of an address, such as `22/TCP`.
type Taken = BTreeMap<String, String>;
/// Condition of a Service with a further address. It shows whose address that is after the settings have lost it.
const FURTHER: &str = "ArcusAddress";

pub async fn reconcile(own: &Controller) -> Result<()> {
    let Some(balancer) = &own.config.load_balancer else {
        return Ok(());
    };
    let addresses = [balancer.address]
        .into_iter()
        .chain(balancer.further.iter().copied());
    let addresses = Vec::from_iter(addresses.map(|it| it.to_string()));
    let services = own.cache.services.state_filter(|service| {
        let spec = service.spec.as_ref();
        let is_own =
            |it: &LoadBalancerIngress| addresses.iter().any(|own| it.ip.as_ref() == Some(own));
        // Others serve a Service with a class, or with another address.
        spec.is_some_and(|spec| spec.load_balancer_class.is_none())
            && (has_further(service)
                || was_assigned(service)
                || ingress(service).iter().all(is_own))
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
    for (service, mut address) in assign(&services, &addresses, taken) {
        if ipvs {
            address = Err("in the mode IPVS, kube-proxy would add the virtual address to every node; use another mode".into());
        }
        result = result.and(update(own, service, &addresses[0], address).await);
    }
    result
}

fn has_further(service: &Service) -> bool {
    let mut conditions = service
        .status
        .iter()
        .flat_map(|it| it.conditions.iter().flatten());
    conditions.any(|it| it.type_ == FURTHER)
}

/// Whether a controller of Arcus has given the address, which can be an earlier virtual one. No release sends its name,
/// so the API notes it as `unknown`. Other load balancers send theirs.
fn was_assigned(service: &Service) -> bool {
    let is_writer = |it: &&ManagedFieldsEntry| {
        it.fields_v1
            .as_ref()
            .is_some_and(|it| it.0.pointer("/f:status/f:loadBalancer/f:ingress").is_some())
    };
    let writer = service
        .managed_fields()
        .iter()
        .find(is_writer)
        .and_then(|it| it.manager.as_deref());
    writer == Some("unknown") && ingress(service).iter().all(|it| it.ports.is_some())
}

fn address_of(service: &Service) -> Option<&str> {
    ingress(service).first()?.ip.as_deref()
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

/// Each Service with its address, or the reason why it gets none. A Service keeps its ports; otherwise the older one wins.
/// `taken`: at the first address.
fn assign<'a>(
    services: &'a [Arc<Service>],
    addresses: &'a [String],
    taken: Taken,
) -> Vec<(&'a Service, Result<&'a str, String>)> {
    let mut services: Vec<&Service> = services.iter().map(|it| &**it).collect();
    let keeps =
        |it: &Service| is_served(it) && addresses.iter().any(|own| address_of(it) == Some(own));
    services.sort_by_key(|it| (!keeps(it), it.creation_timestamp(), it.uid()));
    let mut taken = BTreeMap::from([(addresses[0].as_str(), taken)]);
    let mut decide = |service: &Service| {
        let asked = service
            .spec
            .as_ref()
            .and_then(|it| it.load_balancer_ip.as_deref());
        let mut choices = Vec::from_iter(addresses.iter().map(String::as_str));
        choices.retain(|it| asked.is_none_or(|asked| asked == *it));
        choices.sort_by_key(|it| address_of(service) != Some(it));
        let ports = ports(service).into_iter();
        let ports: Vec<String> = ports.map(|(port, kind)| format!("{port}/{kind}")).collect();
        let mut refusal = None;
        for address in choices {
            let taken = taken.entry(address).or_default();
            // A program that begins to listen later takes nothing away from a Service.
            let has_it = is_served(service) && address_of(service) == Some(address);
            let mut used = ports.iter().filter_map(|port| taken.get_key_value(port));
            if let Some((port, user)) =
                used.find(|(_, user)| !(has_it && user.starts_with("a program")))
            {
                refusal.get_or_insert(format!(
                    "port {port} of {address} is used by {user}; choose another port, or add `addresses` below `agent` in the cluster file"
                ));
                continue;
            }
            let namespace = service.namespace().unwrap_or_default();
            let user = format!("the Service {namespace}/{}", service.name_any());
            taken.extend(ports.into_iter().map(|port| (port, user.clone())));
            return Ok(address);
        }
        Err(refusal.unwrap_or_else(|| {
            "the cluster does not have this address; remove `loadBalancerIP`, or add it to `addresses` below `agent` in the cluster file".into()
        }))
    };
    services.into_iter().map(|it| (it, decide(it))).collect()
}

/// `first`: the address of the users.
async fn update(
    own: &Controller,
    service: &Service,
    first: &str,
    mut address: Result<&str, String>,
) -> Result<()> {
    if address.is_ok()
        && let Some(why) = local::fault(own, service).await?
    {
        // Without its address, it would also stop on the gateways that have pods.
        match ingress(service).is_empty() {
            true => address = Err(why),
            false => own.events.complain(service, "LocalTraffic", &why),
        }
    }
    if let Err(why) = &address {
        own.events.complain(service, "NoAddress", why);
    }
    let wanted = match address {
        Err(_) if ingress(service).is_empty() => return Ok(()),
        Err(_) => json!(null),
        Ok(address) if is_served(service) && address_of(service) == Some(address) => return Ok(()),
        Ok(address) => {
            let ports = ports(service).into_iter();
            let ports = ports.map(|(port, protocol)| json!({ "port": port, "protocol": protocol }));
            json!([{ "ip": address, "ports": Vec::from_iter(ports) }])
        }
    };
    let mut status = json!({ "loadBalancer": { "ingress": wanted } });
    if address.is_ok_and(|it| it != first) {
        let time = Time(super::now());
        status["conditions"] = json!([{ "type": FURTHER, "status": "True", "reason": "Assigned", "message": "", "lastTransitionTime": time }]);
    } else if has_further(service) {
        status["conditions"] = json!(null);
    }
    let patch = Patch::Merge(json!({
        "metadata": { "resourceVersion": service.resource_version() },
        "status": status,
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
    fn only_its_own_services_follow_a_new_virtual_address() {
        for (manager, follows) in [("unknown", true), ("kube-vip", false)] {
            let mut service = Service::clone(&service("old", 0, 80, Some(80)));
            let fields = json!([{ "manager": manager, "fieldsV1": { "f:status": { "f:loadBalancer": { "f:ingress": {} } } } }]);
            service.metadata.managed_fields = serde_json::from_value(fields).unwrap();
            assert_eq!(was_assigned(&service), follows);
        }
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
        let given = |addresses: &[&str]| {
            let addresses = Vec::from_iter(addresses.iter().map(|it| it.to_string()));
            let mut all = assign(&services, &addresses, taken.clone());
            all.retain(|(_, address)| *address != Ok("vip"));
            let first = |it: Result<&str, String>| {
                it.map_or_else(|why| why.split(';').next().unwrap().into(), String::from)
            };
            Vec::from_iter(
                all.into_iter()
                    .map(|(it, address)| format!("{}: {}", it.name_any(), first(address))),
            )
        };
        assert_eq!(
            given(&["vip"]),
            [
                "edited: port 81/TCP of vip is used by the Service n/holder",
                "newer: port 83/TCP of vip is used by the Service n/older",
                "ssh: port 2222/TCP of vip is used by a program on k1",
            ]
        );
        assert_eq!(
            given(&["vip", "b", "c"]),
            ["edited: b", "newer: b", "ssh: b"]
        );
    }

    #[test]
    fn a_service_keeps_its_further_address_until_the_settings_lose_it() {
        let at = |name, second, address: &str| {
            let mut service = Service::clone(&service(name, second, 80, Some(80)));
            let status = service
                .status
                .as_mut()
                .unwrap()
                .load_balancer
                .as_mut()
                .unwrap();
            status.ingress.as_mut().unwrap()[0].ip = Some(address.into());
            Arc::new(service)
        };
        let (services, addresses) = (
            [at("moves", 0, "gone"), at("stays", 1, "b")],
            ["vip", "b", "c"].map(String::from),
        );
        let taken = Taken::from([("80/TCP".into(), "the cluster itself".into())]);
        let given = assign(&services, &addresses, taken).into_iter();
        assert_eq!(Vec::from_iter(given.map(|it| it.1.unwrap())), ["b", "c"]);
    }
}
