//! The contract of release 1, `wit/v0.1-release-1/`, without live steps.

use arcus_component::Contract;

use self::frozen::arcus::plugin::{actions, checks, facts, handoffs, types};
use super::convert::Conversion;
use super::value::{Error, Value, same};
use super::{Function, Release, link_ask};
use crate::export::Export;

mod frozen {
    wasmtime::component::bindgen!({
        path: "../../wit/v0.1-release-1",
        inline: "package arcus:frozen; world types { import arcus:plugin/checks@0.1.0; import arcus:plugin/handoffs@0.1.0; }",
        world: "arcus:frozen/types",
        additional_derives: [serde::Serialize, serde::Deserialize],
    });
}

#[cfg(test)]
pub(super) use self::frozen::arcus::plugin as old;

pub(super) static RELEASE: Release = Release {
    contract: Contract::Release1,
    function,
    link: link_ask::<facts::Request, facts::Answer>,
    renamed: &[
        ("beat", "check"),
        ("blackout", "outage"),
        ("heals", "after-restore"),
        ("held", "blocked"),
        ("holders", "open-files"),
        ("later", "deferred"),
        ("managers", "control-plane"),
        ("over", "may-replace"),
        ("recovers", "during-fault"),
        ("seen", "observations"),
        ("status-lies", "ignore-exit-status"),
        ("watches", "monitors"),
    ],
    for_plugin,
    for_host,
};

const ROLES: [&str; 5] = ["manage", "compute", "gateway", "storage", "network"];

/// Today's health checks: purpose and role, and the fields of `platform-demand` with the URL and the unit.
const HEALTH: [(&str, &str, &str, &str); 2] = [
    ("users", "gateway", "gateway-health", "gateway-unit"),
    ("control-plane", "manage", "manage-health", "manage-unit"),
];

type Problems = Vec<types::Problem>;

/// A function that takes the input, and returns `T` or problems.
fn returning<T>(interface: &'static str, function: &'static str) -> Function
where
    T: wasmtime::component::Lift + serde::Serialize + Send + Sync + 'static,
{
    Function::new::<(handoffs::Input,), Result<T, Problems>>((interface, function))
}

fn function(export: Export) -> Option<Function> {
    use handoffs::Input;
    Some(match export {
        Export::Plan => returning::<actions::Desired>("lifecycle", "plan"),
        Export::EvaluateGoals => Function::new::<
            (Input, Vec<checks::Weighing>, Vec<checks::Seen>),
            Vec<checks::Verdict>,
        >(("lifecycle", "judge")),
        Export::Pending => returning::<Problems>("lifecycle", "unfinished"),
        Export::Repair => returning::<actions::Desired>("lifecycle", "mend"),
        Export::RemoveNode => {
            let names = ("lifecycle", "leave");
            Function::new::<(Input, String), Result<actions::Desired, Problems>>(names)
        }
        Export::Verify => returning::<checks::Verified>("lifecycle", "verify"),
        Export::Drills => returning::<Vec<checks::Drill>>("lifecycle", "drills"),
        Export::Requirements => returning::<handoffs::PlatformDemand>("platform", "demands"),
        Export::OfferStorage => returning::<handoffs::StorageOffer>("storage", "offer"),
        Export::OfferNetwork => returning::<handoffs::NetworkOffer>("network", "offer"),
        Export::OfferGateway => returning::<handoffs::GatewayOffer>("gateway", "offer"),
        Export::Rollback => returning::<actions::Desired>("migration", "rollback"),
        Export::Confirm => returning::<actions::Desired>("migration", "confirm"),
        Export::Inspect => returning::<Vec<checks::Check>>("preflight", "inspect"),
        // A platform of release 1 refuses in `plan` what it cannot use.
        Export::CheckOffers | Export::OfferKubernetes => return None,
        Export::OfferFence
        | Export::OfferDisks
        | Export::Health
        | Export::FenceNode
        | Export::Openings
        | Export::Reset
        | Export::Downloads
        | Export::Restore
        | Export::Undelete
        | Export::Backups
        | Export::BeforeReboot
        | Export::AfterReboot => return None,
    })
}

fn for_plugin(record: &str, value: &mut Value, _: &Conversion) -> Result<(), Error> {
    match record {
        "Input" => {
            let mut handed = value.take("offers");
            handed.set("demands", value.take("requirements"));
            handed.set("others", Value::Empty);
            value.set("handed", handed);
        }
        "PlatformDemand" => {
            let health = value.take("health");
            for (purpose, _, url, unit) in HEALTH {
                let mut checks = health.items().iter();
                let check = checks.find(|check| check.get("purpose").word() == Some(purpose));
                let check = check.unwrap_or(&Value::Empty);
                value.set(url, check.get("url").clone());
                value.set(unit, check.get("unit").clone());
            }
        }
        "Node" => keep_known_roles(value)?,
        "SharedDirectory" => {
            let mut users = value.get("users").items().to_vec();
            users.retain(|user| user.items().first().is_some_and(is_known_role));
            value.set("users", Value::List(users));
        }
        _ => {}
    }
    Ok(())
}

fn is_known_role(role: &Value) -> bool {
    role.word().is_some_and(|role| ROLES.contains(&role))
}

/// Leaves out the roles that release 1 did not have. Refuses a node that the plugin would then ignore by mistake.
fn keep_known_roles(node: &mut Value) -> Result<(), Error> {
    let roles = node.get("roles").items().iter().cloned();
    let (known, others): (Vec<Value>, Vec<Value>) = roles.partition(is_known_role);
    // Nodes of any kind can be gateways.
    if let Some(other) = others.first()
        && known.iter().all(|role| role.word() == Some("gateway"))
    {
        return Err(Error(format!(
            "that contract does not have the role `{}` of the node {}; it has only {}",
            other.word().unwrap_or_default(),
            node.get("name").word().unwrap_or_default(),
            ROLES.join(", ")
        )));
    }
    node.set("roles", Value::List(known));
    Ok(())
}

fn for_host(record: &str, value: &mut Value, conversion: &Conversion) -> Result<(), Error> {
    match record {
        "Group" => {
            let name = std::mem::take(value);
            *value = Value::Record(vec![("name", name), ("kind", Value::text("step"))]);
        }
        "Step" => {
            let provides = value.get("provides").items().iter().map(milestone);
            value.set("provides", Value::List(provides.collect()));
        }
        "Need" => value.set("milestone", milestone(value.get("milestone"))),
        "Monitor" if value.get("observer").word() == Some("controller") => {
            value.set("observer", Value::text("local"));
        }
        "Check" | "Witness" => {
            let title = value.take("title").word().unwrap_or_default().to_owned();
            let text = |field| value.get(field).word().map(str::to_owned);
            let key = (text("id").unwrap_or_default(), text("node"));
            conversion.titles.borrow_mut().insert(key, title);
        }
        "GatewayOffer" => {
            let nodes = conversion.nodes.items().iter();
            let gateway = Value::text("gateway");
            let gateways = nodes.filter(|node| node.get("roles").items().contains(&gateway));
            let names = gateways.map(|node| node.get("name").clone());
            value.set("nodes", Value::List(names.collect()));
        }
        "RequirementSet" => {
            let mut health = Vec::new();
            for (purpose, role, url, unit) in HEALTH {
                let (url, unit) = (value.take(url), value.take(unit));
                if url != Value::Empty {
                    health.push(Value::Record(vec![
                        ("role", Value::text(role)),
                        ("purpose", Value::text(purpose)),
                        ("url", url),
                        ("unit", unit),
                    ]));
                }
            }
            value.set("health", Value::List(health));
        }
        "SharedDirectory" => {
            let users = value.get("users").items().iter();
            let users = users.map(|user| Value::List(user.items().iter().map(as_text).collect()));
            value.set("users", Value::List(users.collect()));
        }
        _ => {}
    }
    Ok(())
}

fn milestone(name: &Value) -> Value {
    match name.word() {
        Some("vip.managers-answering") => Value::text("vip.control-plane-answering"),
        _ => name.clone(),
    }
}

/// A role was a case, and is now a text.
fn as_text(value: &Value) -> Value {
    let role = match value {
        Value::Case(name, _) => ROLES.iter().find(|role| same(role, name)),
        _ => None,
    };
    role.map_or_else(|| value.clone(), |role| Value::text(role))
}
