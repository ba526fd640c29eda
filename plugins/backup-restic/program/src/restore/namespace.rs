//! Restores the objects of a namespace that no longer exist. The data returns first, so no pod starts without it.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};
use arcus_backup_types::{CHOICE, Preview};
use arcus_contract::tasks::{NamespaceRestore, TaskOutcome};
use arcus_contract::types::Problem;
use serde_json::Value;

use super::new_claim;
use super::refusal::refusal;
use crate::model::catalog::Catalog;
use crate::model::choice::{self, Choice, Source};
use crate::model::objects::{self as model, CLAIM, NAMESPACE};
use crate::model::snapshot::{Content, Snapshot};
use crate::model::{DUMPS, date};
use crate::run::node::Node as _;
use crate::system::kubernetes;
use crate::system::machine::Machine;
use crate::system::objects::{self, VOLUME};

/// The annotation of a claim that a restore has created, until it has its files. The next restore fills it.
const UNFINISHED: &str = "arcus/restoring";
/// Kubernetes creates it with each namespace.
const ACCOUNT: &str = "ServiceAccount/default";
/// A message names at most so many objects.
const NAMED: usize = 30;

pub struct Namespace<'a> {
    machine: &'a Machine,
    catalog: &'a Catalog,
    choice: Choice<'a>,
    wanted: &'a NamespaceRestore,
    snapshot: &'a Snapshot,
    target: &'a str,
    /// The namespace with its claims and its account, and then the other objects, in their order.
    first: Vec<Value>,
    others: Vec<Value>,
    /// By the name of the claim.
    data: BTreeMap<String, Source<'a>>,
    /// The objects that a message names, by its code.
    named: BTreeMap<&'static str, Vec<String>>,
}

impl<'a> Namespace<'a> {
    pub fn find(
        machine: &'a Machine,
        catalog: &'a Catalog,
        choice: Choice<'a>,
        wanted: &'a NamespaceRestore,
    ) -> Result<Self> {
        let (name, target) = (&wanted.name, wanted.target.as_ref().unwrap_or(&wanted.name));
        let snapshot = choice.of_namespace(catalog, name).ok_or_else(|| {
            let help = "choose an earlier backup with --before; those of Arcus 0.6 have only the data, for `arcus restore --claim`";
            refusal("backup.no-namespace", format!("no such backup has the objects of the namespace {name}"), help)
        })?;
        let saved = objects::saved(&machine.restic, &snapshot.id, name)?;
        let present = objects::get(&machine.settings, &["namespace", target])?;
        check_namespace(
            name,
            saved.iter().find(|it| model::kind(it) == NAMESPACE),
            false,
        )?;
        check_namespace(target, present.as_ref(), true)?;
        let mut own = Self {
            machine,
            catalog,
            choice,
            wanted,
            snapshot,
            target,
            first: Vec::new(),
            others: Vec::new(),
            data: BTreeMap::new(),
            named: BTreeMap::new(),
        };
        let applications = machine.applications()?;
        let claims = applications.claims.iter();
        let claims = claims.filter(|it| it.namespace == *target);
        let claims = claims.map(|it| format!("{}/{}", CLAIM.1, it.name));
        own.sort(&saved, present.is_some(), claims.collect())?;
        for claim in own.data.keys() {
            new_claim::require_unused(&applications, target, claim)?;
        }
        Ok(own)
    }

    /// Decides on each saved object. `existing`: the claims, which a gap in the list of all objects must not hide.
    fn sort(
        &mut self,
        saved: &[Value],
        has_namespace: bool,
        mut existing: BTreeSet<String>,
    ) -> Result<()> {
        let mut living = BTreeSet::new();
        if has_namespace {
            // If a kind is missing here, the API still refuses to create its objects twice.
            objects::each(&self.machine.settings, Some(self.target), |it| {
                living.insert(model::text(&it, "/metadata/uid").to_owned());
                if model::kind(&it) != CLAIM || it["metadata"]["annotations"][UNFINISHED].is_null()
                {
                    existing.insert(model::title(&it));
                } else {
                    existing.remove(&model::title(&it));
                }
                Ok(())
            })?;
        }
        let is_copy = self.wanted.target.is_some();
        for object in saved.iter().filter(|it| !model::is_derived(it, saved)) {
            let (kind, title) = (model::kind(object), model::title(object));
            if is_copy && !model::is_copied(object) {
                self.named
                    .entry("backup.not-copied")
                    .or_default()
                    .push(title);
                continue;
            } else if existing.contains(&title) {
                let is_news = title != ACCOUNT || object["imagePullSecrets"].is_array();
                self.named
                    .entry("backup.exists")
                    .or_default()
                    .extend(is_news.then_some(title));
                continue;
            }
            let mut new = model::renewed(object, self.target, &living);
            if is_copy {
                model::make_idle(&mut new);
            }
            match kind {
                NAMESPACE if has_namespace => {}
                NAMESPACE => self.first.insert(0, new),
                CLAIM => self.add_claim(new),
                _ if title == ACCOUNT => self.first.push(new),
                _ => self.others.push(new),
            }
        }
        self.others.sort_by_key(model::order);
        Ok(())
    }

    fn add_claim(&mut self, mut claim: Value) {
        let volume = claim.as_object_mut().and_then(|it| it.remove(VOLUME));
        let path = volume.as_ref().and_then(Value::as_str);
        // Other volumes do not return with their claims.
        let path = path.filter(|it| self.machine.settings.layout.disk_name(it).is_some());
        let name = model::name(&claim).to_owned();
        match path.and_then(|it| self.choice.with_objects(self.catalog, self.snapshot, it)) {
            Some(source) => {
                let marked = source
                    .member
                    .facts
                    .mark
                    .as_ref()
                    .map(|it| format!("{name} ({it})"));
                self.named
                    .entry("backup.marked")
                    .or_default()
                    .extend(marked);
                model::annotate(&mut claim, UNFINISHED, "true");
                self.data.insert(name, source);
            }
            None => self.named.entry("backup.lacks").or_default().push(name),
        }
        self.first.push(claim);
    }

    fn notes(&self) -> Vec<Problem> {
        let mut all = Vec::new();
        for (code, names) in self.named.iter().filter(|it| !it.1.is_empty()) {
            let (what, help) = match *code {
                "backup.exists" => (
                    "these exist, and stay as they are",
                    "to get the saved one, delete an object first; for the files of a PVC, run `arcus restore --claim`",
                ),
                "backup.not-copied" => (
                    "the copy does not get these, because they could act as the originals",
                    "create those that it needs, with names and hosts of its own",
                ),
                "backup.marked" => (
                    "the saved files of these PVCs may not fit together",
                    "check the application's data",
                ),
                _ => (
                    "these PVCs get no files, because the backup has none that fit a new volume",
                    "load their dumps; for a volume of your own, create it, and run `arcus restore --claim`",
                ),
            };
            let more = (names.len() > NAMED).then(|| format!(", and {} more", names.len() - NAMED));
            let shown = names[..names.len().min(NAMED)].join(", ") + &more.unwrap_or_default();
            all.push(Problem::new(*code, format!("{what}: {shown}")).help(help));
        }
        if matches!(
            self.snapshot.content,
            Content::Kubernetes {
                lacks_objects: true,
                ..
            }
        ) {
            let message =
                "the API did not list all kinds of objects for this backup, so some can be missing";
            all.push(
                Problem::new("backup.lacks", message)
                    .help("restore an earlier backup afterwards, with --before"),
            );
        }
        all.extend(self.dumps());
        all
    }

    /// The dumps of the new claims that get no files, or files that were read while their pod ran.
    fn dumps(&self) -> Vec<Problem> {
        let Some(id) = self.choice.of_volumes(self.catalog) else {
            return Vec::new();
        };
        let read = (self.data.iter()).filter(|it| !self.catalog.is_from_clone(it.1.member));
        let lacking = self.named.get("backup.lacks").into_iter().flatten();
        let claims = Vec::from_iter(lacking.chain(read.map(|it| it.0)));
        let backups = (self.data.values().map(|it| it.backup))
            .chain(self.catalog.backup(id))
            .take(1);
        let dumps = backups.flat_map(|it| choice::dumps(self.catalog, it));
        let own = dumps.filter(|(_, part)| {
            claims
                .iter()
                .any(|it| part.is_dump_of(&self.wanted.name, it))
        });
        let note = |(dump, _): (Source<'_>, _)| {
            let help = format!(
                "`arcus-backup dump {}` prints it on a control plane",
                choice::dump_arguments(dump)
            );
            let message = format!(
                "you must load the dump of the pod {}",
                &dump.member.path[DUMPS.len()..]
            );
            Problem::new("backup.load-dump", message).help(help)
        };
        own.map(note).collect()
    }

    pub fn preview(&self) -> Result<Preview> {
        let needed = self
            .data
            .values()
            .filter_map(|it| it.member.facts.kib)
            .sum::<u64>()
            * 21
            / 20
            / 1024
            + 32;
        if !self.data.is_empty()
            && let Some(free) = self
                .machine
                .storage()
                .shared()?
                .free_mib()?
                .filter(|it| *it < needed)
        {
            let message =
                format!("the PVCs need {needed} MiB, and the storage has {free} MiB free");
            return Err(refusal(
                "backup.no-space",
                message,
                "free some space; `arcus volumes` shows what uses it",
            ));
        }
        let ids = BTreeSet::from_iter(
            self.data
                .values()
                .map(|it| &*it.backup.id)
                .chain([&*self.snapshot.id]),
        );
        Ok(Preview {
            title: format!(
                "create {} objects in {}, and fill {} PVCs, from {} as on {} UTC",
                self.first.len() + self.others.len(),
                self.target,
                self.data.len(),
                self.wanted.name,
                date(self.snapshot.time)
            ),
            warnings: self.notes(),
            before: Some(format!("{CHOICE}{}", Vec::from_iter(ids).join(" "))),
        })
    }

    pub fn restore(&self, run: &str) -> Result<TaskOutcome> {
        let (machine, settings) = (self.machine, &self.machine.settings);
        let errors = objects::create(settings, &self.first)?;
        ensure!(errors.is_empty(), errors.join("; "));
        if let Some(account) = self.first.iter().find(|it| model::title(it) == ACCOUNT) {
            objects::update_account(settings, account)?;
        }
        let names = Vec::from_iter(self.data.keys().map(String::as_str));
        let claims = new_claim::wait_for_volumes(machine, self.target, &names)?;
        for (claim, source) in claims.iter().zip(self.data.values()) {
            new_claim::fill(machine, *source, claim, run).context("no pods were started")?;
            objects::remove_annotation(settings, (self.target, &claim.name), UNFINISHED)?;
        }
        machine.say(&format!("creating {} objects", self.others.len()));
        let errors = objects::create(settings, &self.others)?;
        if let [.., last] = &errors[..] {
            errors.iter().for_each(|it| machine.say(it));
            bail!(
                "{} objects are not restored, the others are; correct the cause, and run the command again: {last}",
                errors.len()
            );
        }
        Ok(TaskOutcome {
            notes: self.notes(),
            ..TaskOutcome::default()
        })
    }
}

fn check_namespace(name: &str, object: Option<&Value>, is_target: bool) -> Result<()> {
    if let Some(keeper) = model::keeper(name, object, &kubernetes::labels_of_plugins()) {
        let help = "restore single PVCs with --claim, or the whole cluster";
        return Err(refusal(
            "backup.protected-namespace",
            format!("the namespace {name} belongs to {keeper}"),
            help,
        ));
    }
    if is_target && object.is_some_and(|it| !it["metadata"]["deletionTimestamp"].is_null()) {
        let help = format!("wait until `kubectl get namespace {name}` no longer finds it");
        return Err(refusal(
            "backup.terminating",
            format!("the namespace {name} is still being deleted"),
            help,
        ));
    }
    Ok(())
}
