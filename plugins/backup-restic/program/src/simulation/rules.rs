//! What must hold after each step of a history.

use anyhow::{Context, Result, ensure};

use super::world::{Application, State, World};
use crate::model::applications::Scope;
use crate::model::catalog::Catalog;
use crate::model::snapshot::Content;
use crate::model::{REST, choice, report};
use crate::run::node::Way;

pub fn check(world: &mut World, node: usize) -> Result<()> {
    let catalog = world.catalog(node);
    each_backup_can_be_restored(world, &catalog).context("restorable")?;
    protected_backups_stay(world, &catalog).context("protected")?;
    pauses_only_what_needs_it(world).context("paused")?;
    for application in world.applications.clone() {
        // Nothing is left of such an application.
        if !application.has_claim && application.state == State::Stopped {
            world.listed.remove(application.name);
            continue;
        }
        keeps_its_last_copy(world, &catalog, &application).context("kept")?;
        is_saved_or_named(world, &catalog, &application).context("named")?;
    }
    Ok(())
}

fn each_backup_can_be_restored(world: &World, catalog: &Catalog) -> Result<()> {
    let parts = catalog
        .backups
        .iter()
        .flat_map(choice::sources)
        .map(|it| it.id);
    for id in parts.chain(catalog.of_kubernetes().map(|it| &*it.id)) {
        ensure!(world.read(id).is_some(), "{id} lacks data");
    }
    Ok(())
}

/// After a forced run without errors, also a kept snapshot has the present files.
pub fn has_present_files(world: &World, scope: Option<&Scope>) -> Result<()> {
    let catalog = world.catalog(0);
    let is_wanted = |it: &&Application| {
        scope.is_none_or(|scope| scope.claim.iter().all(|name| name == it.name))
    };
    for application in world.applications.iter().filter(is_wanted) {
        let member = (application.volume.as_ref())
            .map(|path| catalog.last()?.list.member(path)?.id.as_ref());
        let version = member.map(|id| Some(world.read(id?)?.version));
        ensure!(
            version.is_none_or(|it| it == Some(application.version)),
            "{} has {version:?}",
            application.name
        );
    }
    Ok(())
}

fn protected_backups_stay(world: &mut World, catalog: &Catalog) -> Result<()> {
    for snapshot in &catalog.snapshots {
        let until = match &snapshot.content {
            Content::List(list) if list.is_finished => list.keep_until,
            Content::Kubernetes { keep_until, .. }
                if world.unconfirmed.iter().all(Option::is_none) =>
            {
                *keep_until
            }
            _ => None,
        };
        world
            .protected
            .extend(until.map(|it| (snapshot.id.clone(), it)));
    }
    let mut due = world
        .protected
        .iter()
        .filter(|it| *it.1 > world.time && !world.has_jumped);
    let lost = due.find(|it| catalog.get(it.0).is_none());
    ensure!(lost.is_none(), "{lost:?} has expired");
    Ok(())
}

/// Only a busy volume without a dump is paused, and the disks of a running pod stop together.
fn pauses_only_what_needs_it(world: &mut World) -> Result<()> {
    for (way, paths) in std::mem::take(&mut world.holds) {
        let own = world.owner(&paths[0]);
        let is_copy = matches!(way, Way::Copy { .. });
        ensure!(
            paths[0] != REST && !(is_copy && own.is_none_or(|it| it.has_dump)),
            "{way:?} of {paths:?}"
        );
        let runs = own.is_some_and(|it| {
            it.name == "web" && ![State::Pending, State::Stopped].contains(&it.state)
        });
        ensure!(
            paths.len() == 2 || !(runs && world.has_api && world.second.is_some()),
            "{paths:?} alone"
        );
    }
    Ok(())
}

/// What has the data of an application.
fn subject(application: &Application) -> &str {
    application.volume.as_deref().unwrap_or(application.name)
}

/// After a jump of the clock, nobody knows which copy is the last one.
fn keeps_its_last_copy(
    world: &mut World,
    catalog: &Catalog,
    application: &Application,
) -> Result<()> {
    let own = subject(application);
    let version = |id: &str| {
        world
            .read(id)
            .filter(|it| it.of == own)
            .map(|it| it.version)
    };
    let newest = catalog
        .backups
        .iter()
        .flat_map(choice::sources)
        .filter_map(|it| version(it.id))
        .max();
    let earlier = world.listed.get(own).copied();
    ensure!(
        newest >= earlier || (world.has_jumped && newest.is_some()),
        "version {earlier:?} of {own} has expired"
    );
    if let Some(last) = catalog
        .last()
        .filter(|_| !world.has_jumped && application.has_claim && newest.is_some())
    {
        let chosen = match &application.volume {
            Some(path) => choice::of_claim(catalog, &last.id, path)?,
            None => choice::dump(catalog, "shop", application.name, catalog.limit())?,
        };
        ensure!(
            version(chosen.id) == newest,
            "a restore of {own} takes {}",
            chosen.id
        );
    }
    // A dump from before the application was gone does not count.
    let counts = earlier.is_some()
        || catalog
            .last()
            .is_some_and(|it| world.runs[&it.list.full] >= application.since && !it.list.lacks_api);
    world
        .listed
        .extend(newest.filter(|_| counts).map(|it| (own.into(), it)));
    Ok(())
}

/// The plugin reports the age of the last full run, an API that has not answered, and a claim without any pod.
fn is_saved_or_named(world: &World, catalog: &Catalog, application: &Application) -> Result<()> {
    let Some(last) = catalog
        .last()
        .filter(|it| world.runs[&it.list.full] >= application.since)
    else {
        return Ok(());
    };
    let own = subject(application);
    if application.volume.is_none() && (last.list.lacks_api || application.state == State::Stopped)
    {
        return Ok(());
    }
    let is_saved = choice::sources(last).any(|it| {
        it.member.time >= last.list.full && world.read(it.id).is_some_and(|it| it.of == own)
    });
    // A node whose clock is ahead can expire a member of this list. Its path was in the deleted snapshot.
    let is_expired = |path: &str| world.has_jumped && path.contains("a-deleted-snapshot");
    let listing = report::listing(catalog);
    let mut named = (listing.backups.iter().filter(|it| it.id == last.id))
        .flat_map(|it| it.behind.iter().chain(&it.waiting));
    ensure!(
        is_saved || named.any(|it| it.path.contains(own) || is_expired(&it.path)),
        "{} silently lacks {own}",
        last.id
    );
    Ok(())
}
