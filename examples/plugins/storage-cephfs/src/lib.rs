//! Mounts a CephFS that runs outside the cluster. Ceph's blocklist is the fence.

use arcus_sdk::copies::Given;
use arcus_sdk::outside::{self, Leftover};
use arcus_sdk::prelude::*;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings!();

const FOLDER: &str = "/etc/arcus-cephfs";
const SETTINGS: &str = "/etc/arcus-cephfs/ceph.conf";
const KEYS: &str = "/etc/arcus-cephfs/keys";
const USER: &str = "/etc/arcus-cephfs/user";
const KEY: &str = "/etc/arcus-cephfs/keys/mount";
const FENCE_KEY: &str = "/etc/arcus-cephfs/keys/fence";
const SECRETS: [(&str, &str); 2] = [("ceph-key", KEY), ("ceph-fence-key", FENCE_KEY)];
const MONITOR_PORT: u16 = 3300;

/// The plugin.
pub struct Ceph;

impl Storage for Ceph {
    fn offer(cluster: &Cluster<Config>) -> Result<StorageOffer, Vec<Problem>> {
        let config = &cluster.config;
        let monitors = config.monitors.iter();
        Ok(StorageOffer {
            servers: monitors.map(|it| (it.clone(), MONITOR_PORT)).collect(),
            // `ceph-fuse` ignores it. With the name here, Arcus refuses another file system.
            source: format!("{}:/", config.file_system),
            fstype: "fuse.ceph".into(),
            options: vec![
                format!("ceph.id={}", config.user),
                format!("ceph.conf={SETTINGS}"),
                format!("ceph.client_fs={}", config.file_system),
                "_netdev".into(),
            ],
            local: Vec::new(),
        })
    }
}

/// Returns the steps that the mount and the program of the fence need.
fn install(
    config: &Config,
    secrets: &[Given<'_>],
    node: &Node,
    plan: &mut Plan,
) -> Result<Vec<Planned>, Problem> {
    let (user, monitors) = (&config.user, config.monitors.join(","));
    let settings = format!(
        "[global]\nmon host = {monitors}\nlog file =\n\n[client.{user}]\nkeyfile = {KEY}\n\n[client.{user}-fence]\nkeyfile = {FENCE_KEY}\n"
    );
    let program = file(outside::PROGRAM).content(include_str!("block.sh"));
    let files = [
        ("settings", file(SETTINGS).content(settings)),
        ("user", file(USER).content(format!("{user}\n"))),
        ("program", program.mode(0o700)),
    ];
    let folder = plan.directory("folder", node, FOLDER, 0o700);
    let keys = plan.directory("keys", node, KEYS, 0o700).after([&folder]);
    let mut steps = Vec::from(["ceph-fuse", "ceph-common"].map(|it| plan.package(it, node, it)));
    steps.extend(files.map(|(verb, it)| plan.file(verb, node, it).after([&folder])));
    for secret in secrets {
        steps.extend(secret.plan(node, &keys, plan)?);
    }
    Ok(steps)
}

fn mounting_nodes(cluster: &Cluster<Config>) -> Vec<&Node> {
    shared::attached(cluster).map_or(Vec::new(), |it| cluster.named(&it.nodes))
}

impl Plugin for Ceph {
    type Config = Config;

    fn plan(cluster: &Cluster<Config>, plan: &mut Plan) -> Result<(), Vec<Problem>> {
        let (offer, Some(shared)) = (Self::offer(cluster)?, &cluster.requirements.shared) else {
            return Ok(());
        };
        let nodes = cluster.named(&shared.nodes);
        let seen = cluster.ask_each(nodes.iter().copied(), Leftover::ask(&offer));
        let secrets = SECRETS.map(|(name, path)| Given::ask(cluster, &nodes, name, path));
        for node in nodes {
            let mut before = install(&cluster.config, &secrets, node, plan)?;
            let leftover = seen.of(node);
            before.extend(leftover.plan(&offer, node, &shared.path, &before, plan));
            let ready = plan
                .join("client", node, &before)
                .provides(milestone::STORAGE_READY)
                .provides(milestone::STORAGE_CLIENT);
            // During a migration, another plugin mounts it.
            if shared.attach {
                let wanted = mount(&offer.source, &shared.path, &offer.fstype);
                plan.mount("mount", node, wanted.options(offer.options.clone()))
                    .after([&ready])
                    .provides(milestone::STORAGE_MOUNTED);
            }
        }
        Ok(())
    }

    fn goals() -> Goals<Config> {
        Goals::new()
            .on("unblock", outside::is_lifted)
            .on("released", shared::is_released)
    }

    fn outside_fence(cluster: &Cluster<Config>) -> Result<Option<OutsideOffer>, Vec<Problem>> {
        let config = &cluster.config;
        Ok(Some(OutsideOffer {
            servers: [config.monitors.clone(), config.networks.clone()].concat(),
            // The monitors with both protocols; then the servers of data and of metadata.
            ports: vec![(MONITOR_PORT, MONITOR_PORT), (6789, 6789), (6800, 7568)],
        }))
    }

    fn remove_node(
        cluster: &Cluster<Config>,
        node: &Node,
        plan: &mut Plan,
    ) -> Result<(), Vec<Problem>> {
        shared::remove_node(cluster, node, plan);
        Ok(())
    }

    fn health(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let (source, nodes) = (Self::offer(cluster)?.source, mounting_nodes(cluster));
        shared::health(cluster, &nodes, checks, |it| it.source == source);
        Ok(())
    }

    fn verify(cluster: &Cluster<Config>, checks: &mut Checks) -> Result<(), Vec<Problem>> {
        let (offer, Some(shared)) = (Self::offer(cluster)?, shared::attached(cluster)) else {
            return Ok(());
        };
        Self::health(cluster, checks)?;
        let (nodes, servers) = (mounting_nodes(cluster), offer.servers.iter());
        let reach = Vec::from_iter(servers.map(|(host, port)| probe::reach(host, *port)));
        let needed = vec![SETTINGS, USER, KEY, FENCE_KEY, outside::PROGRAM];
        let probes = (probe::mounts(), reach, arcus_sdk::files::missing(needed));
        let seen = cluster.ask_each(nodes.iter().copied(), probes);
        for node in &nodes {
            let (mounts, reached, missing) = seen.of(node);
            arcus_sdk::files::check(checks, node, missing);
            checks.on(node, "fstab").evaluate(mounts, |it| {
                shared::at_boot(&shared.path, it, &offer.source, &offer.options)
            });
            let reached: Observed<Vec<_>> = reached.iter().cloned().collect();
            checks.on(node, "servers").evaluate(&reached, |all| {
                let open = all.iter().filter(|it| **it == Reachability::Open).count();
                let detail = format!("{open} of {} answer", all.len());
                match 2 * open > all.len() {
                    true => passed(detail),
                    false => failed(detail),
                }
            });
        }
        checks.witness("shared", nodes, shared.path.clone());
        Ok(())
    }
}

arcus_sdk::export!(storage + outside_fence + membership + health: Ceph);
