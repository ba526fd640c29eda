//! Installs a cluster with the old value of each row, applies the new one, and compares the outcome.

use crate::row::{Outcome, Row};
use crate::{coverage, evidence};
use arcus_plan::loss::lost;
use arcus_plan::manifest::{Manifest, Secret};
use arcus_sdk::Plugin;
use arcus_sdk::contract::actions::{Disruption, Step};
use arcus_sdk::fake::{Fixture, Lab, Report, Trouble, World};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;

const SECRET: &str = "secret:";

/// The rows of the plugin whose crate is tested.
pub struct Table<P> {
    settings: Value,
    fixture: fn(&str) -> Fixture,
    harmless: &'static [&'static str],
    view: fn(&World) -> String,
    /// Installed clusters by their [`Side`], because many rows begin with the same one.
    installed: BTreeMap<String, World>,
    plugin: PhantomData<P>,
}

/// What the operator gives, before or after an edit.
#[derive(Debug, Clone)]
struct Side {
    settings: Value,
    secrets: BTreeMap<&'static str, Value>,
}

impl Side {
    fn set(&mut self, setting: &'static str, value: &Value) {
        if let Some(name) = setting.strip_prefix(SECRET) {
            self.secrets.insert(name, value.clone());
        } else if let Some(path) = setting.strip_prefix('/') {
            set(&mut self.settings, &Vec::from_iter(path.split('/')), value);
        }
    }
}

/// `null` deletes the entry, and each map below the top that is then empty.
fn set(at: &mut Value, keys: &[&str], value: &Value) {
    let [key, rest @ ..] = keys else {
        return at.clone_from(value);
    };
    if at.is_null() && *key == "0" {
        *at = json!([]);
    }
    if let (Value::Array(all), Ok(place)) = (&mut *at, key.parse::<usize>()) {
        all.resize(all.len().max(place + 1), Value::Null);
        set(&mut all[place], rest, value);
        return all.retain(|it| !it.is_null());
    }
    set(&mut at[key], rest, value);
    if let Value::Object(all) = at {
        all.retain(|own, it| own != key || !(it.is_null() || *it == json!({})));
    }
}

impl<P: Plugin> Table<P> {
    /// `settings`: those that all rows begin with. `fixture` returns bare machines for some settings, as JSON.
    pub fn new(settings: Value, fixture: fn(&str) -> Fixture) -> Self {
        Self {
            settings,
            fixture,
            harmless: &[],
            view: evidence::everything,
            installed: BTreeMap::new(),
            plugin: PhantomData,
        }
    }

    /// The settings that name no data, address or password, as JSON pointers. `*` is any entry of a list or map.
    pub fn harmless(mut self, settings: &'static [&'static str]) -> Self {
        self.harmless = settings;
        self
    }

    /// Where a value must arrive. Without it, any file, mount or memory of the machines counts.
    pub fn view(mut self, view: fn(&World) -> String) -> Self {
        self.view = view;
        self
    }

    /// Runs all rows.
    ///
    /// # Panics
    /// If a row has another outcome, or the manifest has a setting or a secret of the operator that the table forgets.
    pub fn check(mut self, rows: impl IntoIterator<Item = Row>) {
        let folder = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default();
        let manifest = Manifest::read(folder).unwrap_or_else(|error| panic!("{error}"));
        let (mut faults, mut edits) = (Vec::new(), Vec::new());
        for row in rows {
            for (old, new) in &row.edits {
                let before = self.side(&row, old, &[]);
                let after = self.side(&row, new, &row.and);
                if let Err(why) = self.run(&row, [old, new], [&before, &after]) {
                    let Row {
                        setting, outcome, ..
                    } = &row;
                    faults.push(format!("{setting}, {old} to {new}, {outcome:?}: {why}"));
                }
                edits.push((row.setting, before.settings, after.settings));
            }
        }
        faults.extend(coverage::gaps(&manifest.schema, &edits, self.harmless));
        for (name, secret) in &manifest.permissions.secrets {
            let has_row = |it: &coverage::Edit| it.0.strip_prefix(SECRET) == Some(name);
            if matches!(secret, Secret::Operator { .. }) && !edits.iter().any(has_row) {
                faults.push(format!("no row changes {SECRET}{name}"));
            }
        }
        assert!(faults.is_empty(), "\n{}\n", faults.join("\n"));
    }

    fn side(&self, row: &Row, value: &Value, more: &[(&'static str, Value)]) -> Side {
        let mut side = Side {
            settings: self.settings.clone(),
            secrets: BTreeMap::new(),
        };
        for (setting, value) in row.with.iter().chain(more) {
            side.set(setting, value);
        }
        side.set(row.setting, value);
        side
    }

    /// `world`: the machines, unless they are bare.
    fn lab(&self, row: &Row, value: &Value, side: &Side, world: Option<World>) -> Lab<P> {
        let mut fixture = (self.fixture)(&side.settings.to_string());
        for (name, value) in &side.secrets {
            fixture = match value.as_str() {
                Some(value) => fixture.secret(name, value),
                None => fixture.without_secret(name),
            };
        }
        if let Some(world) = world {
            fixture.world = world;
        }
        if let Some(follow) = row.also {
            follow(&mut fixture, value);
        }
        Lab::new(fixture)
    }

    /// A cluster that runs with the old value.
    fn install(&mut self, row: &Row, old: &Value, side: &Side) -> Result<Lab<P>, String> {
        let (mut lab, key) = (self.lab(row, old, side, None), format!("{side:?}"));
        let is_plain = row.also.is_none();
        if let Some(world) = self.installed.get(&key).filter(|_| is_plain) {
            *lab.world() = world.clone();
        } else {
            apply(&mut lab).map_err(|why| format!("the installation fails: {why}"))?;
            (self.installed).extend(is_plain.then(|| (key, lab.world().clone())));
        }
        if let Some(prepare) = row.running {
            prepare(&mut lab.world());
        }
        Ok(lab)
    }

    fn run(&mut self, row: &Row, values: [&Value; 2], sides: [&Side; 2]) -> Result<(), String> {
        let old = self.install(row, values[0], sides[0])?;
        let mut world = old.world().clone();
        let users = evidence::write_files(&mut world, &shared_directory(&old));
        let mut lab = self.lab(row, values[1], sides[1], Some(world));
        let before = (self.view)(&lab.world());
        let expected = match row.outcome {
            Outcome::Refused(code) => return is_refused(&lab, code),
            Outcome::Stops(id) => {
                return match lab.converge() {
                    Err(Trouble::Failed { step, .. }) if step == id => {
                        let is_same = (self.view)(&lab.world()) == before;
                        (is_same.then_some(())).ok_or_else(|| "it stops too late".into())
                    }
                    Err(trouble) => Err(trouble.to_string()),
                    Ok(_) => Err("no step fails".into()),
                };
            }
            Outcome::Warned(code) if warns(&old, code) || !warns(&lab, code) => {
                return Err("the plan has no such new warning".into());
            }
            Outcome::Warned(_) | Outcome::Unchanged(_) => None,
            Outcome::Applied => Some(""),
            Outcome::Consent(risks) => Some(risks),
        };
        let report = apply(&mut lab)?;
        let directory = shared_directory(&lab);
        evidence::has_files(&lab.world(), &directory, &users)?;
        let (performed, risks) = (report.performed(), risks(&report));
        match expected {
            None if performed.is_empty() => Ok(()),
            None => Err(format!("it runs {performed:?}")),
            Some(_) if performed.is_empty() => Err("the edit is ignored".into()),
            Some(expected) if expected != risks => {
                Err(format!("it runs {performed:?}, with the risks `{risks}`"))
            }
            Some(_) => evidence::has_arrived(row, values, [&before, &(self.view)(&lab.world())]),
        }
    }
}

/// Applies until a plan is empty.
fn apply<P: Plugin>(lab: &mut Lab<P>) -> Result<Report, String> {
    if let Err(refused @ Trouble::Refused(_)) = lab.requirements() {
        return Err(refused.to_string());
    }
    let report = lab.converge().map_err(|trouble| trouble.to_string())?;
    match report.is_done() {
        true => Ok(report),
        false => Err(format!("steps are left: {:?}", report.left())),
    }
}

fn shared_directory<P: Plugin>(lab: &Lab<P>) -> String {
    let shared = lab.input().requirements.shared;
    shared.map(|it| it.path).unwrap_or_default()
}

fn warns<P: Plugin>(lab: &Lab<P>, code: &str) -> bool {
    (lab.plan()).is_ok_and(|plan| plan.warnings.iter().any(|it| it.code == code))
}

fn is_refused<P: Plugin>(lab: &Lab<P>, code: &str) -> Result<(), String> {
    let problems = match (lab.requirements(), lab.plan()) {
        (Err(Trouble::Refused(problems)), _) | (_, Err(Trouble::Refused(problems))) => problems,
        (_, Err(trouble)) => return Err(trouble.to_string()),
        (_, Ok(_)) => return Err("there is a plan".into()),
    };
    match problems.iter().find(|it| it.code == code) {
        None => Err(Trouble::Refused(problems).to_string()),
        Some(it) if it.help.is_none() => Err(format!("no next step: {}", it.message)),
        Some(it) if it.pointer.is_none() && it.node.is_none() => {
            Err(format!("no place: {}", it.message))
        }
        Some(_) => Ok(()),
    }
}

/// The risks that the operator must accept for the first plan, in the order of the alphabet.
fn risks(report: &Report) -> String {
    let name = |step: &Step, risk: &Disruption| {
        let subject = lost(step).unwrap_or_default();
        match risk {
            Disruption::Data => format!("data-loss:{subject}"),
            Disruption::Adopt => format!("adopt:{subject}"),
            Disruption::Quorum | Disruption::Outage => risk.word().to_owned(),
        }
    };
    let (first, performed) = (&report.rounds[0], report.performed());
    let is_open =
        |it: &&Step| first.remaining.contains(&it.id) || performed.contains(&it.id.as_str());
    let open = first.steps.iter().filter(is_open);
    let all = open.flat_map(|step| step.disrupts.iter().map(move |it| name(step, it)));
    Vec::from_iter(BTreeSet::from_iter(all)).join(" ")
}
