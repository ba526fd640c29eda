//! Finds packages that a node cannot install, before a run changes anything.

use std::collections::BTreeMap;

use arcus_contract::actions::Action;
use arcus_contract::facts::Fact;
use arcus_node::{NodeRequest, NodeResponse};
use arcus_plan::manifest::Repository;
use arcus_plan::sequence::{Item, State};

use crate::cluster::site::Site;
use crate::model::error::{Error, ErrorDetail, Kind};
use crate::plan::evaluated::EvaluatedPlan;

/// A package whose step waits for another step is not checked: that step can add its repository.
pub async fn check_available(site: &Site, evaluated: &EvaluatedPlan) -> Result<(), Error> {
    let sequence = &evaluated.sequence;
    let bundled = site.store.artifacts.bundle.as_ref();
    let mut wanted: BTreeMap<&str, BTreeMap<&str, &Item>> = BTreeMap::new();
    for (place, item) in sequence.items().iter().enumerate() {
        if let Action::Package(package) = &item.step.action
            && item.state == State::Waiting
            && site.scope.within_limit(item)
            && !sequence.waits(place)
            && !bundled.is_some_and(|it| it.index.packages.contains(&package.name))
        {
            wanted
                .entry(&item.step.node)
                .or_default()
                .insert(&package.name, item);
        }
    }
    let plugins = site.plugins.instances.first();
    let proxy = plugins.and_then(|it| it.input.preparation.proxy.as_ref());
    let direct = proxy.map(|it| it.direct.join(",")).unwrap_or_default();
    let asks = wanted.iter().map(|(node, packages)| {
        let names = Vec::from_iter(packages.keys().copied());
        let proxy = proxy.map(|it| (it.url.as_str(), direct.as_str()));
        ((*node).to_owned(), NodeRequest::unavailable(&names, proxy))
    });
    let answers = site.fleet.look(asks.collect()).await;
    let mut troubles = Vec::new();
    for ((node, packages), answer) in wanted.iter().zip(answers) {
        let Ok(NodeResponse::Fact(Fact::Query(output))) = answer else {
            continue;
        };
        let missing = String::from_utf8_lossy(&output.stdout).into_owned();
        let system = missing.lines().find_map(|it| it.strip_prefix("system: "));
        for line in missing.lines() {
            let (name, lacks) = line.split_once(' ').unwrap_or((line, ""));
            let Some(item) = packages.get(name) else {
                continue;
            };
            let message = match lacks {
                "" => format!("no package {name} in the repositories of {node}"),
                _ => format!("{name} needs {lacks}, which no repository of {node} has"),
            };
            let plugin = site.plugins.by_name(&item.plugin);
            let repositories = plugin.map_or(&[][..], |it| &it.manifest().repositories);
            let help = help(repositories, name, system);
            let message = message + "; nothing was changed";
            let problem = item.step.problem("package.not-found", message).help(help);
            troubles.push(ErrorDetail::of_step(item, problem));
        }
    }
    Error::many(Kind::Step, troubles).into_result()
}

/// `system`: `ID` and `VERSION_ID` of os-release.
fn help(repositories: &[Repository], package: &str, system: Option<&str>) -> String {
    let system = system.unwrap_or_default().split('.').next();
    let id = system.and_then(|it| it.split(' ').next());
    let is_it = |listed: &String| [system, id].contains(&Some(listed));
    let mut all = repositories.iter();
    match all.find(|it| it.package == package && it.systems.iter().any(is_it)) {
        Some(found) => format!("on the node, run `{}`; then run `arcus apply` again", found.commands),
        None => "add a repository that has it, or choose another plugin; docs/reference/operating-systems.md lists what each system lacks".into(),
    }
}

#[cfg(test)]
mod tests {
    use arcus_plan::manifest::Manifest;

    #[test]
    fn rebuilds_of_red_hat_get_the_commands_for_their_version() {
        let plugins = concat!(env!("CARGO_MANIFEST_DIR"), "/../../plugins");
        let manifest = |name| Manifest::read(format!("{plugins}/{name}")).unwrap();
        let all = ["storage-glusterfs", "backup-restic"].map(|it| manifest(it).repositories);
        let help = |package, system| super::help(&all.concat(), package, system);
        assert!(help("glusterfs-server", Some("rocky 9.5")).contains("--set-enabled crb`"));
        assert!(help("glusterfs-server", Some("almalinux 8.10")).contains("powertools`"));
        assert!(help("restic", Some("rocky 9.5")).contains("epel-release"));
        for system in [None, Some("debian 12"), Some("openEuler 22.03")] {
            assert!(help("restic", system).starts_with("add a repository"));
        }
    }
}
