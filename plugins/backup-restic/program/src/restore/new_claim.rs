//! Creates PVCs, and gives them saved files before any pod can use them.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_backup_types::{CHOICE, Preview};
use arcus_contract::tasks::{ClaimCopy, TaskOutcome};
use serde_json::{Value, json};

use super::claim::{self, Request};
use super::refusal::refusal;
use crate::model::applications::{Applications, Claim};
use crate::model::catalog::Catalog;
use crate::model::choice::{Choice, Source};
use crate::model::{date, objects as model};
use crate::run::node::Node as _;
use crate::system::machine::Machine;
use crate::system::objects;

/// Time in which the agent gives volumes to new claims.
const BOUND: Duration = Duration::from_secs(300);

/// The saved files of a PVC, which may have been deleted.
pub fn saved<'a>(
    machine: &Machine,
    catalog: &'a Catalog,
    choice: Choice<'_>,
    (namespace, name): &(String, String),
) -> Result<Source<'a>> {
    let all = machine.applications().unwrap_or_default();
    let present = all.claim(namespace, name).and_then(|it| it.volume.clone());
    let usual = || {
        format!(
            "{}/{namespace}_{name}_0",
            machine.settings.layout.disk_folder
        )
    };
    let id = choice
        .of_volumes(catalog)
        .context("the repository has no such backup of the volumes");
    let found =
        id.and_then(|id| claim::source(machine, catalog, id, &present.unwrap_or_else(usual)));
    found.map_err(|error| {
        let help = format!("`arcus restore --list --claim {namespace}/{name}` shows its backups; choose one with --from");
        refusal("backup.no-choice", error.to_string(), help)
    })
}

/// A pod that waits for a claim would start before its files are there.
pub fn require_unused(all: &Applications, namespace: &str, name: &str) -> Result<()> {
    let mut pods = all.pods.iter().filter(|it| it.namespace == namespace);
    match pods.find(|it| it.claims.iter().any(|it| it == name)) {
        None => Ok(()),
        Some(pod) => Err(refusal(
            "backup.claim-in-use",
            format!(
                "the pod {} would start on {namespace}/{name} before its files are there",
                pod.name
            ),
            format!(
                "delete the pod, or scale its owner to 0; `kubectl --namespace {namespace} describe pod {}` names it",
                pod.name
            ),
        )),
    }
}

/// Waits until the agent has given volumes to these claims.
pub fn wait_for_volumes(machine: &Machine, namespace: &str, names: &[&str]) -> Result<Vec<Claim>> {
    let begun = Instant::now();
    loop {
        let all = machine.applications()?;
        let ready = |name: &str| all.claim(namespace, name).filter(|it| it.has_folder);
        let Some(late) = names.iter().find(|it| ready(it).is_none()) else {
            return Ok(names.iter().filter_map(|it| ready(it).cloned()).collect());
        };
        ensure!(
            begun.elapsed() < BOUND,
            "{namespace}/{late} has got no volume of the agent; `kubectl --namespace {namespace} describe pvc {late}` shows why"
        );
        std::thread::sleep(Duration::from_millis(500));
    }
}

pub fn fill(machine: &Machine, source: Source<'_>, claim: &Claim, run: &str) -> Result<()> {
    machine.say(&format!(
        "restoring the files of {}/{}",
        claim.namespace, claim.name
    ));
    let request = Request::of(source, run, claim);
    request.fetch(machine)?;
    require_unused(&machine.applications()?, &claim.namespace, &claim.name)?;
    request.replace(machine)
}

/// `arcus restore --into` for a PVC that does not exist.
pub struct NewClaim<'a> {
    machine: &'a Machine,
    source: Source<'a>,
    copy: &'a ClaimCopy,
    /// Its namespace, and the claim.
    objects: [Value; 2],
}

impl<'a> NewClaim<'a> {
    pub fn find(
        machine: &'a Machine,
        catalog: &'a Catalog,
        choice: Choice<'_>,
        copy: &'a ClaimCopy,
    ) -> Result<Self> {
        let (source, (namespace, name)) =
            (saved(machine, catalog, choice, &copy.source)?, &copy.target);
        let all = machine.applications()?;
        if all.claim(namespace, name).is_some() {
            let message =
                format!("{namespace}/{name} exists, but has no volume in the shared storage");
            return Err(refusal(
                "backup.no-claim",
                message,
                "wait until it is Bound, or name another PVC",
            ));
        }
        require_unused(&all, namespace, name)?;
        let is_agents = machine
            .settings
            .layout
            .disk_name(&source.member.path)
            .is_some();
        let original = original(machine, catalog, &copy.source)?.filter(|_| is_agents);
        let original = original.ok_or_else(|| {
            let message = format!(
                "Arcus does not know how to create a PVC like {}/{}",
                copy.source.0, copy.source.1
            );
            refusal(
                "backup.no-claim",
                message,
                format!("create {namespace}/{name} yourself, and run the command again"),
            )
        })?;
        let spec = |key: &str| &original["spec"][key];
        let objects = [
            json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace } }),
            json!({
                "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": name, "namespace": namespace },
                "spec": { "accessModes": spec("accessModes"), "resources": spec("resources"), "storageClassName": spec("storageClassName") },
            }),
        ];
        Ok(Self {
            machine,
            source,
            copy,
            objects,
        })
    }

    pub fn preview(&self) -> Preview {
        let ClaimCopy { source, target } = self.copy;
        let time = date(self.source.member.time);
        Preview {
            title: format!(
                "create {}/{} with the files of {}/{} as on {time} UTC",
                target.0, target.1, source.0, source.1
            ),
            warnings: Vec::new(),
            before: Some(format!("{CHOICE}{}", self.source.id)),
        }
    }

    pub fn create(&self, run: &str) -> Result<TaskOutcome> {
        let errors = objects::create(&self.machine.settings, &self.objects)?;
        ensure!(errors.is_empty(), errors.join("; "));
        let (namespace, name) = &self.copy.target;
        for claim in wait_for_volumes(self.machine, namespace, &[name])? {
            fill(self.machine, self.source, &claim, run)?;
        }
        Ok(TaskOutcome::default())
    }
}

/// The claim as it is now, or else as it was last saved.
fn original(
    machine: &Machine,
    catalog: &Catalog,
    (namespace, name): &(String, String),
) -> Result<Option<Value>> {
    let present = objects::get(&machine.settings, &["pvc", name, "--namespace", namespace])?;
    let Some(saved) = Choice::Last
        .of_namespace(catalog, namespace)
        .filter(|_| present.is_none())
    else {
        return Ok(present);
    };
    let mut all = objects::saved(&machine.restic, &saved.id, namespace)?.into_iter();
    Ok(all.find(|it| model::kind(it) == model::CLAIM && model::name(it) == name))
}
