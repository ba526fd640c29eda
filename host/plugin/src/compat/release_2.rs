//! The contract of release 2, `wit/v0.1/`. Today's contract only adds to it.

use arcus_component::Contract;
use arcus_plan::manifest::Concern;

use self::frozen::arcus::plugin::{actions, checks, facts, inputs, types};
use super::convert::Conversion;
use super::value::{Error, Value};
use super::{Function, Release, link_ask};
use crate::export::Export;

mod frozen {
    wasmtime::component::bindgen!({
        path: "../../wit/v0.1",
        inline: "package arcus:frozen; world types { import arcus:plugin/checks@0.1.0; import arcus:plugin/inputs@0.1.0; }",
        world: "arcus:frozen/types",
        additional_derives: [serde::Serialize, serde::Deserialize],
    });
}

#[cfg(test)]
pub(super) use self::frozen::arcus::plugin as old;

pub(super) static RELEASE: Release = Release {
    contract: Contract::Release2,
    function,
    link: link_ask::<facts::Request, facts::Answer>,
    renamed: &[],
    for_plugin,
    for_host: |_, _, _| Ok(()),
};

type Problems = Vec<types::Problem>;

/// A function that takes the input, and returns `T` or problems.
fn returning<T>(names: (&'static str, &'static str)) -> Function
where
    T: wasmtime::component::Lift + serde::Serialize + Send + Sync + 'static,
{
    Function::new::<(inputs::Input,), Result<T, Problems>>(names)
}

fn function(export: Export) -> Option<Function> {
    use inputs::Input;
    let names = export.names();
    Some(match export {
        Export::Plan | Export::Repair | Export::Rollback | Export::Confirm => {
            returning::<actions::Desired>(names)
        }
        Export::RemoveNode => {
            Function::new::<(Input, String), Result<actions::Desired, Problems>>(names)
        }
        Export::EvaluateGoals => Function::new::<
            (Input, Vec<checks::GoalInput>, Vec<checks::Observation>),
            Vec<checks::Verdict>,
        >(names),
        Export::Pending => returning::<Problems>(names),
        Export::Verify => returning::<checks::Verified>(names),
        Export::Drills => returning::<Vec<checks::Drill>>(names),
        Export::Requirements => returning::<inputs::RequirementSet>(names),
        Export::CheckOffers => Function::new::<(Input,), Problems>(names),
        Export::OfferStorage => returning::<inputs::StorageOffer>(names),
        Export::OfferNetwork => returning::<inputs::NetworkOffer>(names),
        Export::OfferGateway => returning::<inputs::GatewayOffer>(names),
        Export::OfferKubernetes => returning::<inputs::KubernetesOffer>(names),
        Export::Inspect => returning::<Vec<checks::Check>>(names),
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

/// Leaves out what the plugin does not need, and refuses input that it would misunderstand.
fn for_plugin(record: &str, value: &mut Value, conversion: &Conversion) -> Result<(), Error> {
    if record == "RequirementSet" {
        // An older gateway follows only the first check.
        let mut health = value.take("health").items().to_vec();
        health.retain(|check| check.get("purpose").word() != Some("applications"));
        value.set("health", Value::List(health));
    }
    // It would write the reference to the nodes as the password. Its other functions do not need the login.
    let uses_logins = conversion.concern == Concern::Kubernetes
        && matches!(conversion.export, Export::Plan | Export::Verify);
    if record == "Registry"
        && uses_logins
        && let Some(password) = value.get("login").items().get(1).and_then(Value::word)
        && password.starts_with("<secret:")
    {
        return Err(Error(format!(
            "that contract cannot pass the password of the registry {}, which is a secret",
            value.get("name").word().unwrap_or_default()
        )));
    }
    Ok(())
}
