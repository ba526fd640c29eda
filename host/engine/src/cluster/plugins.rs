//! Loads the plugins that a cluster file uses, and gives each its input: configuration, requirements and offers.
//!
//! All of this comes from the cluster file alone. So mistakes are found before any node is contacted, and all plugins can plan at
//! the same time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arcus_cluster::{
    Cluster, Concern, Configured, DefaultSetting, Diagnostic, File, Use, relax_count,
};
use arcus_contract::inputs::{
    Input, Offers, PodNodes, Preparation, RequirementSet, SharedDirectory,
};
use arcus_contract::types::{Node, Problem};
use arcus_plan::manifest::{Manifest, Role};
use arcus_plan::vet::{Denial, offers as vet};
use arcus_plan::{marks, placeholders};
use arcus_plugin::{Approval, Embedded, Export, Failure, LoadError, Plugin, Sandbox, Source};
use futures::future::join_all;

use crate::cluster::admission::{Admission, refused};
use crate::cluster::secrets::lending::LentSecrets;
use crate::cluster::{defaults, preparation, restore};
use crate::model::error::{Error, ErrorDetail, Kind};

/// The plugin that checks machines. Cluster files do not name it.
const PREFLIGHT: &str = "preflight";

/// A plugin with the input of its functions.
pub struct PluginInstance {
    /// The plugin, with the permissions that it has in this cluster.
    pub plugin: Plugin,
    /// Its input.
    pub input: Input,
    /// JSON Pointer to its section of the cluster file.
    pub pointer: String,
    /// None: the plugin is part of Arcus.
    pub outside: Option<Outside>,
}

/// Origin of a third-party plugin.
pub struct Outside {
    /// Its file, in the folder of the cluster file.
    pub path: String,
    pub approval: Approval,
}

/// All plugins of a cluster.
pub struct PluginSet {
    /// Those that the cluster file uses, in the order of their plans: machines, storage, gateway, Kubernetes, network, agent,
    /// ingress, platform, add-ons, backup.
    pub instances: Vec<PluginInstance>,
    /// The plugin that checks machines.
    pub preflight: Option<PluginInstance>,
    /// What the defaults have added to their settings.
    pub defaults: Vec<DefaultSetting>,
}

impl PluginSet {
    /// Loads all plugins that the file uses, and collects their requirements and offers. Adds roles and notes to `cluster`.
    ///
    /// # Errors
    /// Missing or refused plugins, wrong settings, requirements that the cluster file does not meet.
    pub async fn load(
        sandbox: &Sandbox,
        embedded: &[Embedded],
        file: &File,
        cluster: &mut Cluster,
        gate: &Admission,
        read: impl Fn(&str) -> std::io::Result<Vec<u8>>,
    ) -> Result<Self, Error> {
        let mut known: Vec<&str> = embedded.iter().map(|plugin| plugin.name).collect();
        let has_preflight = known.contains(&PREFLIGHT);
        known.extend(gate.lock.pins.keys().map(String::as_str));
        let unknown = file.unknown_plugins(cluster, &known);
        if !unknown.is_empty() {
            return Err(Error::file(unknown));
        }
        // In parallel, because every command waits for this.
        let names = cluster
            .uses()
            .map(|used| used.plugin.as_str())
            .chain(has_preflight.then_some(PREFLIGHT));
        let mut loaded =
            join_all(names.map(|name| load(sandbox, embedded, cluster, gate, name, &read)))
                .await
                .into_iter();
        let mut used = Vec::new();
        for (section, plugin) in cluster.uses().zip(&mut loaded) {
            let plugin = plugin?;
            expect_concern(&plugin, section)?;
            used.push(plugin);
        }
        let preflight = loaded.next().transpose()?;

        let mut diagnostics = Vec::new();
        let mut configs = Vec::new();
        for (section, plugin) in cluster.uses().zip(&used) {
            match file.config(&section.pointer, &plugin.manifest().schema) {
                Ok(config) => configs.push(config),
                Err(found) => diagnostics.extend(found),
            }
        }
        let (roles, unused) = roles(embedded, &used);
        let relaxable = relaxable(used.iter().chain(&preflight), &roles);
        diagnostics.extend(file.unknown_relaxations(cluster, &relaxable));
        if !diagnostics.is_empty() {
            return Err(Error::file(diagnostics));
        }
        file.assign_roles(cluster, &roles, &unused)
            .map_err(Error::file)?;
        let manifests: Vec<&Manifest> = used.iter().map(|own| &**own.manifest()).collect();

        let pointers = Vec::from_iter(cluster.uses().map(|it| it.pointer.clone()));
        let sections = pointers.iter().zip(manifests).zip(configs);
        let mut written =
            Vec::from_iter(sections.map(|((pointer, manifest), config)| Configured {
                manifest,
                pointer,
                config,
            }));
        file.check_marks(cluster, &written).map_err(Error::file)?;
        file.enforce_policies(cluster, &mut written)
            .map_err(Error::file)?;
        let instance =
            |plugin: &Plugin, config: &serde_json::Value, pointer: &str| PluginInstance {
                input: input(cluster, config),
                outside: outside(embedded, cluster, gate, plugin),
                pointer: pointer.to_owned(),
                plugin: plugin.clone(),
            };
        let with_defaults = |defaults: &[DefaultSetting]| -> Result<Self, Error> {
            let instances = used.iter().zip(&written).map(|(plugin, own)| {
                defaults::config(file, own, defaults).map(|it| instance(plugin, &it, own.pointer))
            });
            Ok(Self {
                instances: instances.collect::<Result<_, Error>>()?,
                preflight: (preflight.as_ref())
                    .map(|plugin| instance(plugin, &serde_json::json!({}), "/preflight")),
                defaults: defaults.to_vec(),
            })
        };
        let defaults = file.default_settings(&written);
        let attempt = |defaults: &[DefaultSetting]| {
            let (set, mut cluster) = (with_defaults(defaults), cluster.clone());
            async move { Ok((Self::connect(set?, file, &mut cluster).await?, cluster)) }
        };
        let ((set, checked), warnings) = defaults::settle(file, defaults, attempt).await?;
        *cluster = checked;
        cluster.notes.extend(warnings);
        Ok(set)
    }

    /// Gives each plugin the requirements and offers of all, and checks them.
    async fn connect(mut set: Self, file: &File, cluster: &mut Cluster) -> Result<Self, Error> {
        let (mut requirements, lent) = set.requirements(file).await?;
        file.check_requirements(cluster, &requirements)
            .map_err(Error::file)?;
        if cluster.network.is_some() && requirements.pods.is_none() {
            // No platform says which nodes run pods.
            requirements.pods = Some(PodNodes {
                nodes: cluster
                    .nodes
                    .iter()
                    .map(|member| member.node.name.clone())
                    .collect(),
                cni_directory: "/etc/cni/net.d".into(),
                cni_programs: "/opt/cni/bin".into(),
            });
        }
        if let Some(shared) = &mut requirements.shared
            && cluster.migrating.is_some()
        {
            // Only the migration mounts the directory while it moves.
            shared.attach = false;
        }
        for instance in set.instances.iter_mut().chain(&mut set.preflight) {
            let mut manifest = placeholders::resolve(
                instance.plugin.manifest(),
                &requirements,
                &cluster.lock_nodes,
            );
            lent.lend(&mut manifest)?;
            marks::grant(&mut manifest, &instance.input.config);
            instance.plugin = instance.plugin.with_manifest(manifest);
            instance.input.requirements = requirements.clone();
        }
        let offers = set.offers(file).await?;
        for instance in set.instances.iter_mut().chain(&mut set.preflight) {
            instance.input.offers = offers.clone();
        }
        super::disks::check(&set, file)?;
        set.check_offers(file).await?;
        set.prepare(file).await?;
        restore::check(cluster, &set, file)?;
        Ok(set)
    }

    /// The plugins in the order in which they let go of a node: first it gets no more traffic, then its applications move,
    /// and in the end nothing uses the storage.
    pub fn leaving(&self) -> Vec<&str> {
        use Concern::{
            Agent, Backup, Gateway, Ingress, Kubernetes, Machines, Network, Platform, Storage,
        };
        let of = |concern| {
            let all = self.instances.iter();
            all.map(|instance| instance.plugin.manifest())
                .filter(move |manifest| manifest.concern == concern)
                .map(|manifest| manifest.name.as_str())
        };
        [
            Backup, Gateway, Platform, Ingress, Kubernetes, Agent, Network, Storage, Machines,
        ]
        .into_iter()
        .flat_map(of)
        .collect()
    }

    /// Finds a plugin that the cluster file uses.
    pub fn by_name(&self, name: &str) -> Option<&Plugin> {
        let mut plugins = self.instances.iter().map(|instance| &instance.plugin);
        plugins.find(|plugin| plugin.name() == name)
    }

    /// Manifests by plugin name, including the preflight plugin.
    pub fn manifests(&self) -> BTreeMap<String, Arc<Manifest>> {
        let all = self.instances.iter().chain(&self.preflight);
        all.map(|instance| {
            let mut manifest = Manifest::clone(instance.plugin.manifest());
            let offer = instance.input.offers.kubernetes.as_ref();
            manifest.permissions.kubeconfig = offer.map(|it| it.kubeconfig.clone());
            (instance.plugin.name().to_owned(), Arc::new(manifest))
        })
        .collect()
    }

    /// Digests by plugin name.
    pub fn digests(&self) -> BTreeMap<String, String> {
        self.instances
            .iter()
            .map(|instance| {
                (
                    instance.plugin.name().to_owned(),
                    instance.plugin.digest().to_owned(),
                )
            })
            .collect()
    }

    /// What all plugins need, merged. Pointers lead into the cluster file.
    async fn requirements(&self, file: &File) -> Result<(RequirementSet, LentSecrets), Error> {
        let mut findings = Findings::new(file);
        let mut all = RequirementSet::default();
        let mut lent = LentSecrets::default();
        let calls = self
            .instances
            .iter()
            .map(|instance| instance.plugin.requirements(&instance.input));
        for (instance, result) in self.instances.iter().zip(join_all(calls).await) {
            let mut one = match result {
                Ok(one) => one,
                Err(failure) => {
                    findings.add(instance, failure);
                    continue;
                }
            };
            let vetted = vet::requirements(instance.plugin.manifest(), &instance.input.nodes, &one);
            findings.deny(Export::Requirements, vetted);
            lent.collect(instance.plugin.manifest(), &mut one.registries);
            for pointer in one
                .ranges
                .iter_mut()
                .filter_map(|range| range.pointer.as_mut())
            {
                pointer.insert_str(0, &instance.pointer);
            }
            let shared = join_shared(all.shared.take(), one.shared.take());
            if shared.is_err() || (all.pods.is_some() && one.pods.is_some()) {
                findings.error.troubles.push(second(instance));
            }
            all.counts.append(&mut one.counts);
            all.machines.append(&mut one.machines);
            all.ranges.append(&mut one.ranges);
            all.health.append(&mut one.health);
            all.registries.append(&mut one.registries);
            all.shared = shared.unwrap_or_default();
            all.pods = all.pods.or(one.pods);
        }
        findings.error.into_result().map(|()| (all, lent))
    }

    /// What storage, gateway, network and Kubernetes plugins offer. Kubernetes comes last, because its offer depends on the others.
    async fn offers(&self, file: &File) -> Result<Offers, Error> {
        let mut findings = Findings::new(file);
        let mut instances = self.instances.iter();
        let agent = instances.find(|it| it.plugin.manifest().concern == Concern::Agent);
        let mut offers = Offers {
            agent: agent.map(|agent| preparation::of_agent(agent.plugin.manifest(), &agent.input)),
            ..Offers::default()
        };
        let is_kubernetes =
            |instance: &&PluginInstance| instance.plugin.manifest().concern == Concern::Kubernetes;
        let others = self.instances.iter().filter(|one| !is_kubernetes(one));
        for instance in others.chain(self.instances.iter().filter(is_kubernetes)) {
            let (plugin, input) = (&instance.plugin, &instance.input);
            let manifest = plugin.manifest();
            let failure = match manifest.concern {
                Concern::Storage => match add_storage(instance, &mut offers, &mut findings).await {
                    Ok(()) => continue,
                    Err(failure) => failure,
                },
                Concern::Network => match plugin.offer_network(input).await {
                    Ok(offer) => {
                        findings.deny(Export::OfferNetwork, vet::network(manifest, &offer));
                        offers.network = Some(offer);
                        continue;
                    }
                    Err(failure) => failure,
                },
                Concern::Gateway => match plugin.offer_gateway(input).await {
                    Ok(offer) => {
                        findings.deny(Export::OfferGateway, vet::gateway(manifest, &offer));
                        offers.gateway = Some(offer);
                        continue;
                    }
                    Err(failure) => failure,
                },
                Concern::Kubernetes => {
                    let input = Input {
                        offers: offers.clone(),
                        ..input.clone()
                    };
                    match plugin.offer_kubernetes(&input).await {
                        Ok(offer) => {
                            let vetted = vet::kubernetes(manifest, &input.nodes, &offer);
                            findings.deny(Export::OfferKubernetes, vetted);
                            offers.kubernetes = Some(offer);
                            continue;
                        }
                        Err(failure) => failure,
                    }
                }
                Concern::Agent
                | Concern::Platform
                | Concern::Ingress
                | Concern::Addons
                | Concern::Machines
                | Concern::Backup
                | Concern::Migration
                | Concern::Preflight => continue,
            };
            findings.add(instance, failure);
        }
        findings.error.into_result().map(|()| offers)
    }

    /// Tells all plugins what the section `machines` prepares.
    async fn prepare(&mut self, file: &File) -> Result<(), Error> {
        let is_machines = |it: &&PluginInstance| it.plugin.manifest().concern == Concern::Machines;
        let Some(machines) = self.instances.iter().find(is_machines) else {
            return Ok(());
        };
        let (mut preparation, mut findings) = (
            preparation::of(machines.plugin.manifest(), &machines.input),
            Findings::new(file),
        );
        for instance in &self.instances {
            // A pod network that Arcus does not install stays as it is.
            let network = instance.input.offers.network.as_ref();
            if instance.plugin.manifest().concern == Concern::Network
                && network.is_some_and(|it| it.by_platform)
            {
                continue;
            }
            match instance.plugin.openings(&instance.input).await {
                Ok(openings) => preparation.openings.extend(openings),
                Err(failure) => findings.add(instance, failure),
            }
        }
        for instance in self.instances.iter_mut().chain(&mut self.preflight) {
            instance.input.preparation = preparation.clone();
            // The plugin `machines` also needs them for its own table.
            if !preparation.firewall && instance.plugin.manifest().concern != Concern::Machines {
                instance.input.preparation.openings.clear();
            }
        }
        findings.error.into_result()
    }

    /// Asks each plugin whether it can use the offers of the others.
    async fn check_offers(&self, file: &File) -> Result<(), Error> {
        let mut findings = Findings::new(file);
        let calls = self
            .instances
            .iter()
            .map(|instance| instance.plugin.check_offers(&instance.input));
        for (instance, result) in self.instances.iter().zip(join_all(calls).await) {
            if let Err(failure) = result {
                findings.add(instance, failure);
            }
        }
        findings.error.into_result()
    }
}

/// Adds what a storage plugin offers: the shared directory, its fence, and its file system for disks.
async fn add_storage(
    instance: &PluginInstance,
    offers: &mut Offers,
    findings: &mut Findings<'_>,
) -> Result<(), Failure> {
    let plugin = &instance.plugin;
    let (manifest, nodes) = (plugin.manifest(), &instance.input.nodes);
    let name = plugin.name();
    let name = name.strip_prefix("storage-").unwrap_or(name);
    let offer = plugin.offer_storage(&instance.input).await?;
    findings.deny(Export::OfferStorage, vet::storage(manifest, nodes, &offer));

    let mut input = instance.input.clone();
    input.offers.agent.clone_from(&offers.agent);
    let by_ports = plugin.offer_fence(&input).await?;
    let outside = plugin.offer_outside_fence(&input).await?;
    let export = match by_ports {
        Some(_) => Export::OfferFence,
        None => Export::OfferOutsideFence,
    };
    if offers.storage.is_empty() {
        let vetted = vet::fence(manifest, nodes, &offer, by_ports, outside);
        findings.deny(export, vetted.map(|it| offers.fence = it));
    }
    offers.storage.push((name.to_owned(), offer));
    if let Some(disks) = plugin.offer_disks(&input).await? {
        findings.deny(Export::OfferDisks, vet::disks(manifest, nodes, &disks));
        offers.disks.push((name.to_owned(), disks));
    }
    Ok(())
}

/// All roles that plugins declare, also those that are part of Arcus but not in use. With them, the roles that a node should not
/// have in this cluster, because only another plugin of the same concern uses them.
fn roles(embedded: &[Embedded], used: &[Plugin]) -> (BTreeMap<String, Role>, BTreeSet<String>) {
    let others = embedded
        .iter()
        .filter(|plugin| used.iter().all(|used| used.name() != plugin.name));
    let mut roles = BTreeMap::new();
    let mut unused = BTreeSet::new();
    for (concern, own) in others.filter_map(Embedded::roles) {
        if used.iter().any(|used| used.manifest().concern == concern) {
            unused.extend(own.keys().cloned());
        }
        // Nobody needs nodes with the role of a plugin that is not in use.
        roles.extend(own.into_iter().map(|(name, role)| {
            let fallback = None;
            (name, Role { fallback, ..role })
        }));
    }
    for plugin in used {
        unused.retain(|role| !plugin.manifest().roles.contains_key(role));
        roles.extend(plugin.manifest().roles.clone());
    }
    (roles, unused)
}

/// Names that `preflight.relax` may contain.
fn relaxable<'a>(
    plugins: impl Iterator<Item = &'a Plugin>,
    roles: &BTreeMap<String, Role>,
) -> Vec<String> {
    plugins
        .flat_map(|plugin| plugin.manifest().relaxable().cloned())
        .chain(roles.keys().map(|role| relax_count(role)))
        .collect()
}

/// Mistakes that plugins report, with their place in the cluster file if they have one.
struct Findings<'a> {
    file: &'a File,
    error: Error,
}

/// The error of a function that reads no node, with its place in the cluster file.
pub fn failed(file: &File, instance: &PluginInstance, failure: Failure) -> Error {
    let mut findings = Findings::new(file);
    findings.add(instance, failure);
    findings.error
}

impl<'a> Findings<'a> {
    fn new(file: &'a File) -> Self {
        Self {
            file,
            error: Error::many(Kind::Input, vec![]),
        }
    }

    /// Adds what a plugin returned without permission. Other plugins would act on it.
    fn deny(&mut self, export: Export, vetted: Result<(), Vec<Denial>>) {
        for denial in vetted.err().into_iter().flatten() {
            if denial.permission.is_some() {
                self.error.kind = Kind::Denied;
            }
            let mut detail = ErrorDetail::from(denial);
            detail.message = format!("{} (returned by `{export}`)", detail.message);
            self.error.troubles.push(detail);
        }
    }

    fn add(&mut self, instance: &PluginInstance, failure: Failure) {
        match failure {
            Failure::Problems(problems) => {
                for problem in problems {
                    match place(self.file, instance, &problem) {
                        Some(diagnostic) => self.error.diagnostics.push(diagnostic),
                        None => self
                            .error
                            .troubles
                            .push(ErrorDetail::of(Some(instance.plugin.name()), problem)),
                    }
                }
            }
            Failure::Call(error) => self.error.troubles.push(broken(&error)),
        }
    }
}

/// A plugin's problem as a diagnostic, if it points to a place in the configuration.
pub fn place(file: &File, instance: &PluginInstance, problem: &Problem) -> Option<Diagnostic> {
    let pointer = problem.pointer.as_deref()?;
    let diagnostic = file.diagnose(
        &problem.code,
        &format!("{}{pointer}", instance.pointer),
        problem.message.clone(),
    );
    Some(match &problem.help {
        Some(help) => diagnostic.help(help.clone()),
        None => diagnostic,
    })
}

/// The error of a plugin that failed to return a result.
pub fn broken(error: &arcus_plugin::CallError) -> ErrorDetail {
    ErrorDetail {
        plugin: Some(error.plugin.clone()),
        tail: (!error.backtrace.is_empty()).then(|| error.backtrace.join("\n")),
        ..ErrorDetail::of_error(error)
    }
}

/// What two plugins need of the shared directory. `Err`: they need it at different paths.
fn join_shared(
    one: Option<SharedDirectory>,
    other: Option<SharedDirectory>,
) -> Result<Option<SharedDirectory>, ()> {
    let (mut one, other) = match (one, other) {
        (Some(one), Some(other)) => (one, other),
        (one, other) => return Ok(one.or(other)),
    };
    if one.path != other.path {
        return Err(());
    }
    let more = other.nodes.into_iter();
    let more: Vec<String> = more.filter(|node| !one.nodes.contains(node)).collect();
    one.nodes.extend(more);
    one.users.extend(other.users);
    Ok(Some(one))
}

fn second(instance: &PluginInstance) -> ErrorDetail {
    ErrorDetail {
        code: "plugin.second-requirement".into(),
        message:
            "another plugin already requires a pod network, or a shared directory at another path"
                .into(),
        help: Some(
            "use only one of these plugins in a cluster, or the same `shared-directory` for both"
                .into(),
        ),
        plugin: Some(instance.plugin.name().to_owned()),
        ..ErrorDetail::default()
    }
}

fn input(cluster: &Cluster, config: &serde_json::Value) -> Input {
    let nodes: Vec<Node> = cluster
        .nodes
        .iter()
        .map(|member| member.node.clone())
        .collect();
    Input {
        cluster_id: cluster.id.to_string(),
        cluster: cluster.name.clone(),
        config: config.to_string(),
        nodes,
        lock_nodes: cluster.lock_nodes.clone(),
        artifacts: Vec::new(),
        requirements: RequirementSet::default(),
        offers: Offers::default(),
        fast_failover: cluster.fast_failover,
        preparation: Preparation::default(),
    }
}

async fn load(
    sandbox: &Sandbox,
    embedded: &[Embedded],
    cluster: &Cluster,
    gate: &Admission,
    name: &str,
    read: &impl Fn(&str) -> std::io::Result<Vec<u8>>,
) -> Result<Plugin, Error> {
    let unusable = |error: LoadError| {
        let detail = ErrorDetail {
            plugin: Some(name.to_owned()),
            ..ErrorDetail::of_error(&error)
        };
        Error::one(Kind::Input, detail)
    };
    let plugin = if let Some(path) = path_of(embedded, cluster, gate, name) {
        let bytes = read(&path).map_err(|error| {
            Error::new(Kind::Input, "plugin.unreadable", format!("{path}: {error}"))
                .help("the path is relative to the cluster file")
        })?;
        // A plugin that is not approved is neither compiled nor run.
        let read = sandbox
            .read(Source::Bytes(&path, &bytes))
            .await
            .map_err(unusable)?;
        check_name(&read.inspection().manifest.name, name)?;
        gate.admit(cluster, read.inspection())
            .map_err(|refusal| refused(read.inspection(), &refusal))?;
        sandbox.load_read(read).await
    } else {
        let plugin = embedded.iter().find(|plugin| plugin.name == name);
        let plugin = plugin.ok_or_else(|| {
            Error::new(
                Kind::Input,
                "plugin.unknown",
                format!("there is no plugin `{name}`"),
            )
            .help("`arcus plugin list` lists all plugins; `arcus plugin add` adds one")
        })?;
        sandbox.load(Source::Embedded(*plugin)).await
    };
    let plugin = plugin.map_err(unusable)?;
    check_name(plugin.name(), name)?;
    Ok(plugin)
}

/// The file of a third-party plugin. None: the plugin is part of Arcus. The lock file cannot replace such a plugin.
fn path_of(
    embedded: &[Embedded],
    cluster: &Cluster,
    gate: &Admission,
    name: &str,
) -> Option<String> {
    let path = gate.path(cluster, name)?;
    (cluster.plugins.contains_key(name) || !embedded.iter().any(|plugin| plugin.name == name))
        .then_some(path)
}

fn outside(
    embedded: &[Embedded],
    cluster: &Cluster,
    gate: &Admission,
    plugin: &Plugin,
) -> Option<Outside> {
    let path = path_of(embedded, cluster, gate, plugin.name())?;
    let approval = gate.admit(cluster, plugin.inspection()).ok()?;
    Some(Outside { path, approval })
}

/// The names in the cluster file and in the manifest must be equal.
fn check_name(own: &str, name: &str) -> Result<(), Error> {
    if own == name {
        return Ok(());
    }
    let message = format!("the plugin `{name}` has the name `{own}` in its manifest");
    Err(Error::new(Kind::Input, "plugin.other-name", message)
        .help("use that name in the cluster file"))
}

fn expect_concern(plugin: &Plugin, used: &Use) -> Result<(), Error> {
    if plugin.manifest().concern == used.concern {
        return Ok(());
    }
    let message = format!(
        "`{}` is a plugin for {}, not for {}",
        plugin.name(),
        plugin.manifest().concern.as_str(),
        used.concern
    );
    Err(
        Error::new(Kind::Input, "plugin.other-concern", message).help(format!(
            "choose a plugin for {}; `arcus plugin list` lists them",
            used.concern
        )),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plugins_can_use_the_same_shared_directory() {
        let needs = |path: &str, node: &str| {
            Some(SharedDirectory {
                path: path.into(),
                nodes: vec!["web1".into(), node.into()],
                attach: true,
                users: vec![],
            })
        };
        let both = join_shared(needs("/srv", "web2"), needs("/srv", "web3"));
        assert_eq!(both.unwrap().unwrap().nodes, ["web1", "web2", "web3"]);
        assert_eq!(
            join_shared(None, needs("/srv", "a")),
            Ok(needs("/srv", "a"))
        );
        assert_eq!(
            join_shared(needs("/srv", "a"), needs("/data", "a")),
            Err(())
        );
    }
}
