//! Reads everything that the plugin needs, in one probe batch.

use crate::exports::{self, Line};
use crate::phase::{self, Phase};
use crate::route::{Config, MEMORY, NEW, NEW_OWN, Route};
use crate::users::{self, User};
use arcus_sdk::prelude::*;

/// Observations on a node that uses the shared directory.
pub struct Member<'a> {
    pub node: &'a Node,
    pub mounts: Observed<Vec<Mounted>>,
    /// Units that use the directory, as before the freeze.
    pub users: Observed<Vec<User>>,
    /// Units that ran before the freeze, but do not run now.
    pub stopped: Vec<String>,
    /// Units that are blocked from starting.
    pub blocked: Vec<String>,
    pub holders: Observed<Vec<FileUser>>,
}

/// Observations on all nodes.
pub struct Observations<'a> {
    pub members: Vec<Member<'a>>,
    pub phase: Observed<Phase>,
    /// Operating system of the copying node.
    pub os: Observed<Os>,
    /// The original line that exports the old storage.
    pub export: Observed<Option<Line>>,
    /// Receipts of finished copies: `live`, `final`, `back-live`, `back`.
    pub receipts: Observed<Vec<&'static str>>,
    pub target: Target,
    /// Progress of the running copy.
    pub copying: Option<String>,
    /// Why the last copy of this phase failed.
    pub failed: Option<String>,
}

probes! {
    /// The new storage, mounted on the copying node.
    pub struct Target() {
        /// The file that marks the storage as the target of this migration.
        pub claim: Observed<Option<FileFact>> = content(claim()),
        /// The root directory.
        pub directory: Observed<Option<DirectoryFact>> = probe::directory(NEW),
        /// The storage's own directory in it, if any.
        pub own: Observed<Option<DirectoryFact>> = probe::directory(NEW_OWN),
    }

    struct OnMember(route: &Route, node: &Node) {
        mounts: Observed<Vec<Mounted>> = probe::mounts(),
        recorded: Observed<Option<FileFact>> = content(users::path()),
        holders: Observed<Vec<FileUser>> = probe::open_files(&route.shared.path),
        /// The units that the platform names.
        units: Vec<Observed<Option<ServiceFact>>> = Vec::from_iter(users::named(route, node).iter().map(probe::service)),
    }

    struct OnCopier(node: &Node) {
        os: Observed<Os> = probe::os(),
        exported: Observed<Option<FileFact>> = content(exports::FILE),
        kept: Observed<Option<FileFact>> = content(exports::KEPT),
        receipts: [Observed<Option<FileFact>>; 4] = RECEIPTS.map(receipt).map(probe::file),
        jobs: [Observed<Option<JobFact>>; 4] = RECEIPTS.map(|name| probe::job(format!("copy-{name}:{}", node.name))),
        target: Target = Target::ask(),
    }
}

survey! {
    struct Facts(route: &Route) {
        members: PerNode<OnMember> = survey::each_of(route.members.iter().copied(), |node| OnMember::ask(route, node)),
        phases: PerNode<Observed<Option<FileFact>>> = survey::each(route.keepers.iter().copied(), content(phase::path())),
        copier: OnCopier = survey::one(route.copier, OnCopier::ask(route.copier)),
    }
}

fn content(path: impl Into<String>) -> Ask<Option<FileFact>> {
    probe::content(path, 65_536)
}

const RECEIPTS: [&str; 4] = ["live", "final", "back-live", "back"];

/// Path of a receipt.
pub fn receipt(name: &str) -> String {
    format!("{MEMORY}/{name}")
}

/// Path of the file that marks the new storage as the migration's target. It stays after a rollback, so that a new
/// migration can reuse the copied files.
pub fn claim() -> String {
    receipt("target")
}

impl<'a> Observations<'a> {
    /// Reads the state of all nodes. Fails if the migration cannot be planned at all.
    pub fn observe(cluster: &'a Cluster<Config>, route: &Route<'a>) -> Result<Self, Vec<Problem>> {
        let facts = cluster.survey(Facts::ask(route));
        let copier = facts.copier;
        let members = route
            .members
            .iter()
            .map(|node| Member::new(route, node, facts.members.of(node)))
            .collect();
        let mut problems = Vec::new();
        let phase = latest_phase(route, &facts.phases, &mut problems);
        let export = if route.serves {
            line(route, &copier.exported, &copier.kept, &phase, &mut problems)
        } else {
            Known(None)
        };
        let receipts: Observed<Vec<Option<&str>>> = RECEIPTS
            .into_iter()
            .zip(copier.receipts)
            .map(|(name, observed)| observed.map(|file| file.map(|_| name)))
            .collect();
        let receipts = receipts.map(|names| names.into_iter().flatten().collect());
        let running = copier
            .jobs
            .iter()
            .filter_map(Observed::known)
            .flatten()
            .find(|job| job.running);
        let copying = running.map(last_line);
        let due = phase.known().and_then(|phase| phase.copy());
        let of_phase = RECEIPTS
            .iter()
            .zip(&copier.jobs)
            .find(|(name, _)| Some(**name) == due)
            .and_then(|(_, job)| job.known()?.as_ref());
        let failed = of_phase
            .filter(|job| !job.running && job.status.is_some_and(|status| status != 0))
            .map(last_line);
        if !problems.is_empty() {
            return Err(problems);
        }
        Ok(Observations {
            members,
            phase,
            os: copier.os,
            export,
            receipts,
            target: copier.target,
            copying,
            failed,
        })
    }

    /// The state of one node.
    pub fn of(&self, node: &Node) -> &Member<'a> {
        self.members
            .iter()
            .find(|member| member.node.name == node.name)
            .expect("every member was probed")
    }

    pub fn has(&self, name: &str) -> bool {
        self.receipts
            .is_known_and(|receipts| receipts.contains(&name))
    }
}

impl<'a> Member<'a> {
    fn new(route: &Route, node: &'a Node, facts: &OnMember) -> Self {
        let units: Observed<Vec<(String, Option<ServiceFact>)>> = users::named(route, node)
            .into_iter()
            .zip(&facts.units)
            .map(|(unit, observed)| observed.clone().map(|fact| (unit, fact)))
            .collect();
        let known_units = units.known().map(Vec::as_slice).unwrap_or_default();
        let named = |is: fn(&ServiceFact) -> bool| -> Vec<String> {
            known_units
                .iter()
                .filter(|(_, fact)| fact.as_ref().is_some_and(is))
                .map(|(unit, _)| unit.clone())
                .collect()
        };
        let (blocked, active) = (named(|fact| fact.blocked), named(|fact| fact.active));
        let recorded = facts
            .recorded
            .clone()
            .map(|file| file.map(|file| users::parse(&file.text())));
        let stopped = match (&units, &recorded) {
            (Known(_), Known(Some(users))) => users
                .iter()
                .filter(|user| user.running && !active.contains(&user.unit))
                .map(|user| user.unit.clone())
                .collect(),
            _ => Vec::new(),
        };
        Member {
            node,
            mounts: facts.mounts.clone(),
            users: match recorded {
                Known(Some(users)) => Known(users),
                Known(None) => units.map(|units| users::of(&units)),
                Unknown(problem) => Unknown(problem),
            },
            stopped,
            blocked,
            holders: facts.holders.clone(),
        }
    }

    /// The live mount at a path.
    pub fn live(&self, path: &str) -> Option<&Mounted> {
        let found = self.mounts.known()?.at(path);
        found.filter(|mounted| mounted.live)
    }

    /// Whether the node uses the new storage.
    pub fn is_switched(&self, route: &Route) -> bool {
        self.live(&route.shared.path)
            .is_some_and(|mounted| is(mounted, route.new.offer))
    }
}

/// The latest phase that a manager has recorded.
fn latest_phase(
    route: &Route,
    recorded: &PerNode<Observed<Option<FileFact>>>,
    problems: &mut Vec<Problem>,
) -> Observed<Phase> {
    let mut latest = Phase::None;
    for node in &route.keepers {
        match recorded.of(node) {
            // This manager may have a later phase.
            Unknown(problem) => return Unknown(problem.clone()),
            Known(None) => {}
            Known(Some(file)) => match phase::parse(route, node, &file.text()) {
                Ok(found) => latest = latest.max(found),
                Err(problem) => problems.push(problem),
            },
        }
    }
    Known(latest)
}

/// The last line of a copy's output: its progress or its error.
fn last_line(job: &JobFact) -> String {
    job.text().lines().last().unwrap_or_default().to_owned()
}

/// Whether a mount comes from this storage. The mount helper of GlusterFS removes a slash, and the kernel uses other
/// names for types.
pub fn is(mounted: &Mounted, offer: &StorageOffer) -> bool {
    mounted.source.replacen(":/", ":", 1) == offer.source.replacen(":/", ":", 1)
}

/// The original line in /etc/exports; the saved copy if the export is closed.
fn line(
    route: &Route,
    exported: &Observed<Option<FileFact>>,
    kept: &Observed<Option<FileFact>>,
    phase: &Observed<Phase>,
    problems: &mut Vec<Problem>,
) -> Observed<Option<Line>> {
    let path = &route.shared.path;
    match (kept, exported) {
        (Unknown(problem), _) | (_, Unknown(problem)) => Unknown(problem.clone()),
        (Known(Some(kept)), _) => Known(exports::find(&kept.text(), path).ok()),
        (Known(None), Known(exported)) => {
            let text = exported.as_ref().map(FileText::text).unwrap_or_default();
            match exports::find(&text, path) {
                Ok(line) => Known(Some(line)),
                // After the switch, the export is no longer needed.
                Err(_) if phase.is_known_and(|phase| *phase >= Phase::Thawed) => Known(None),
                Err(why) => {
                    let help = format!("export {path} with exactly one line in {}", exports::FILE);
                    problems.push(problem("migrate.exports", why).on(route.copier).help(help));
                    Known(None)
                }
            }
        }
    }
}
