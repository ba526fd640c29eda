//! A platform that wants a shared directory and nothing else: a storage can be tried alone.

use arcus_sdk::prelude::*;

/// There is little to choose.
#[derive(Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Units that use the directory, wherever they are.
    #[serde(default)]
    users: Vec<String>,
}

/// The plugin.
pub struct Shelf;

/// Written when the directory is there: what begins only after the storage is proven.
const BEGUN: &str = "/etc/shelf";

fn members(cluster: &Cluster<Config>) -> Vec<&Node> {
    cluster.any_role(&["manage", "compute"])
}

impl Plugin for Shelf {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        for node in members(cluster) {
            plan.file(
                "begin",
                node,
                file(BEGUN).content("the shared directory is there\n"),
            )
            .needs(milestone::STORAGE_MOUNTED, [node]);
        }
        Ok(())
    }

    fn verify(_: &Cluster<Config>, _: &mut Checks) -> Result<(), Vec<Problem>> {
        Ok(())
    }

    fn requirements(cluster: &Cluster<Config>) -> Result<RequirementSet, Vec<Problem>> {
        let nodes = members(cluster)
            .into_iter()
            .map(|node| node.name.clone())
            .collect();
        let units = &cluster.config.users;
        let users = ["manage", "compute"]
            .into_iter()
            .flat_map(|role| {
                units
                    .iter()
                    .map(move |unit| (role.to_owned(), unit.clone()))
            })
            .collect();
        Ok(RequirementSet {
            shared: Some(SharedDirectory {
                path: "/grdata".into(),
                nodes,
                attach: true,
                users,
            }),
            ..RequirementSet::default()
        })
    }
}

arcus_sdk::export!(platform + requirements + maintenance: Shelf);
