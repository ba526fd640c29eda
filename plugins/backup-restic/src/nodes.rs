//! The nodes that save backups, and their files.

use crate::config::{Config, FOLDER, PROGRAM, WANTED};
use crate::status::{Installed, Kind};
use crate::{program, volumes};
use arcus_sdk::FileSpec;
use arcus_sdk::copies::{Given, Written, secret_file};
use arcus_sdk::prelude::*;
use arcus_sdk::timer::Hourly;

/// With the password, a node can read all keys of the cluster. So only this many workers get it.
const MAX_WORKERS: usize = 2;

probes! {
    /// What a node still has if it has saved backups.
    pub struct Leftovers(savers: &Savers<'_>) {
        unit: Observed<Option<ServiceFact>> = probe::service(savers.timer().unit()),
        wanted: Observed<Option<DirectoryFact>> = probe::directory(WANTED),
        program: program::Facts = program::Facts::ask(),
    }
}

pub struct Savers<'a> {
    cluster: &'a Cluster<Config>,
    planes: Vec<&'a Node>,
    /// Those that have the shared directory: control planes, if any has it.
    readers: Vec<&'a Node>,
}

impl<'a> Savers<'a> {
    pub fn of(cluster: &'a Cluster<Config>) -> Self {
        let sorted = |names: Option<&Vec<String>>| {
            let mut nodes = Vec::from_iter(
                cluster
                    .nodes
                    .iter()
                    .filter(|node| names.is_some_and(|it| it.contains(&node.name))),
            );
            nodes.sort_by_key(|node| &node.name);
            nodes
        };
        let planes = sorted(cluster.offers.kubernetes.as_ref().map(|it| &it.nodes));
        let users = sorted(cluster.requirements.shared.as_ref().map(|it| &it.nodes));
        let (mut readers, workers): (Vec<_>, Vec<_>) =
            users.into_iter().partition(|node| planes.contains(node));
        if readers.is_empty() {
            readers.extend(workers.into_iter().take(MAX_WORKERS));
        }
        Savers {
            cluster,
            planes,
            readers,
        }
    }

    pub fn of_kind(&self, kind: Kind) -> Vec<&'a Node> {
        match kind {
            Kind::Kubernetes => self.planes.clone(),
            Kind::Volumes => self.readers.clone(),
        }
    }

    pub fn saves(&self, node: &Node, kind: Kind) -> bool {
        self.of_kind(kind).contains(&node)
    }

    /// Control planes first.
    pub fn all(&self) -> Vec<&'a Node> {
        let workers = self
            .readers
            .iter()
            .filter(|node| !self.planes.contains(node));
        self.planes.iter().chain(workers).copied().collect()
    }

    pub fn timer(&self) -> Hourly<'a> {
        Hourly {
            name: "arcus-backup",
            description: "Save a backup if the last one is old",
            command: format!("{PROGRAM} due"),
            nodes: self.all(),
        }
    }

    pub fn settings(&self, node: &Node) -> FileSpec {
        let (cluster, config) = (self.cluster, &self.cluster.config);
        let kinds = Kind::ALL.into_iter().filter(|kind| self.saves(node, *kind));
        let storage = cluster.offers.storage.first();
        let mounts = storage.is_some_and(|(_, offer)| !offer.local.contains(&node.name));
        let text = format!(
            "repository={}\nuser={}\ncluster={}\nevery-hours={}\nkeep-days={}\nkeep-at-least={}\nkinds={}\nshared={}\nmounted={}\nkubeconfig={}\n",
            config.repository,
            config.user.as_deref().unwrap_or_default(),
            cluster.cluster_id,
            config.every_hours,
            config.keep_days,
            config.keep_at_least,
            Vec::from_iter(kinds.map(Kind::word)).join(" "),
            cluster
                .requirements
                .shared
                .as_ref()
                .map_or("", |it| &it.path),
            if mounts { "yes" } else { "no" },
            cluster
                .offers
                .kubernetes
                .as_ref()
                .map_or("", |it| &it.kubeconfig),
        );
        let is_plane = self.saves(node, Kind::Kubernetes);
        let minutes = config.hook_minutes.map(|it| it.to_string());
        let has_place =
            storage.is_some_and(|(name, _)| cluster.offers.disks.iter().any(|it| it.0 == *name));
        let port = config.sftp_port.map(|it| it.to_string());
        let hour = config.start_hour_utc.map(|it| it.to_string());
        let weeks = config.keep_weekly.map(|it| it.to_string());
        let months = config.keep_monthly.map(|it| it.to_string());
        let optional = [
            ("start-hour-utc", hour.as_deref()),
            ("keep-weekly", weeks.as_deref()),
            ("keep-monthly", months.as_deref()),
            ("sftp-port", port.as_deref()),
            ("s3-path-style", config.s3_path_style.then_some("yes")),
            ("s3-region", config.s3_region.as_deref()),
            // So that its removal opens the repository again.
            ("authority", config.authority.as_ref().map(|_| "yes")),
            ("node", is_plane.then_some(node.name.as_str())),
            ("hook-minutes", minutes.as_deref()),
            ("disks", has_place.then_some(arcus_sdk::DISK_DIRECTORY)),
        ];
        let lines = optional
            .into_iter()
            .filter_map(|(name, value)| Some(format!("{name}={}\n", value?)));
        let text = text + &String::from_iter(lines) + &volumes::settings();
        file(format!("{WANTED}/settings")).content(text).mode(0o600)
    }

    /// Name and path of the password of the backups and, with a user, of that of the repository.
    fn secrets(&self) -> impl Iterator<Item = (&'static str, String)> {
        let login = (self.cluster.config.user.as_ref()).map(|_| ("repository-password", "login"));
        let all = [("backup-password", "password")].into_iter().chain(login);
        all.map(|(name, file)| (name, format!("{WANTED}/{file}")))
    }

    /// The files with the settings and the passwords.
    pub fn wanted(&self, node: &Node) -> Vec<FileSpec> {
        let secrets = self.secrets().map(|(name, path)| secret_file(name, path));
        [self.settings(node)].into_iter().chain(secrets).collect()
    }

    pub fn authority(&self) -> Option<FileSpec> {
        let copy = |_| {
            file(format!("{WANTED}/authority"))
                .artifact("backup-authority")
                .mode(0o600)
        };
        self.cluster.config.authority.as_ref().map(copy)
    }

    /// The facts for [`Savers::install`].
    pub fn written(&self, nodes: Vec<&Node>) -> Survey<PerNode<Vec<Written>>> {
        survey::each_of(nodes, |_| {
            Vec::from_iter(self.secrets().map(|(name, path)| Written::ask(name, &path)))
        })
    }

    /// Adds the steps for restic, the program and its settings. A password that the operator does not give again stays, or
    /// is copied from another node. Refuses copies that differ.
    pub fn install(
        &self,
        node: &Node,
        programs: &PerNode<program::Facts>,
        seen: &PerNode<Vec<Written>>,
        plan: &mut Plan,
    ) -> Result<Vec<Planned>, Problem> {
        let folder = plan.directory("folder", node, FOLDER, 0o700);
        let folder = plan
            .directory("settings-folder", node, WANTED, 0o700)
            .after([&folder]);
        let mut steps = vec![plan.package("install", node, "restic")];
        steps.extend(program::install(
            self.cluster,
            node,
            programs.of(node),
            plan,
        )?);
        steps.push(match self.authority() {
            Some(copy) => plan.file("authority", node, copy).after([&folder]),
            None => plan.absent("no-authority", node, format!("{WANTED}/authority")),
        });
        let settings = plan.file("settings", node, self.settings(node));
        steps.push(settings.after([&folder]));
        for (place, (name, path)) in self.secrets().enumerate() {
            let all = self.all().into_iter();
            let nodes = all.filter_map(|it| Some((it, seen.get(&it.name)?[place].clone())));
            let (path, nodes) = (&path, nodes.collect());
            let given = Given { name, path, nodes };
            if given.is_missing(node) {
                let help = format!("add `--secret {name}=prompt`, or `--secret {name}=file:PATH`");
                let message = format!("{} needs the secret `{name}`", node.name);
                let found = problem("backup.no-password", message).help(help);
                return Err(match name {
                    "repository-password" => found.at("/user"),
                    _ => found,
                });
            }
            steps.extend(given.plan(node, &folder, plan)?);
        }
        if self.cluster.config.user.is_none() {
            steps.push(plan.absent("no-login", node, format!("{WANTED}/login")));
        }
        Ok(steps)
    }

    /// Removes the timer and the passwords from those of these nodes that have them. The repository stays.
    pub fn remove(&self, seen: &PerNode<Leftovers>, plan: &mut Plan) -> Result<(), Problem> {
        let timer = self.timer();
        for node in &self.cluster.nodes {
            let Some(Leftovers {
                unit,
                wanted,
                program,
            }) = seen.get(&node.name)
            else {
                continue;
            };
            let stopped = unit
                .is_known_and(Option::is_some)
                .then(|| timer.remove(node, plan));
            if wanted.is_known_and(Option::is_some) {
                let written = match program.installed() {
                    Some(Installed::Binary) => None,
                    _ => program::install(self.cluster, node, program, plan)?,
                };
                plan.job("forget", node, [PROGRAM, "forget"])
                    .until(
                        [probe::directory(WANTED).on(node)],
                        "the node has no password",
                        10,
                    )
                    .title("delete the password of the backups from the node")
                    .after(&stopped)
                    .after(&written);
            }
        }
        Ok(())
    }
}
