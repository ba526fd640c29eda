//! The logins in an inventory, by the rules of Ansible.

mod ini;
mod patterns;
mod yaml;

use std::collections::BTreeMap;
use std::path::Path;

use indexmap::{IndexMap, IndexSet};

use crate::source::{Listed, Machine, is_host, is_user};
pub use patterns::expand;

/// Groups of control planes, with `-` written as `_`.
const CONTROL_PLANES: [&str; 7] = [
    "control_plane",
    "kube_control_plane",
    "kube_master",
    "master",
    "masters",
    "server",
    "servers",
];
/// The variables that are read. The first of each pair wins.
const ADDRESS: [&str; 2] = ["ansible_ssh_host", "ansible_host"];
const PORT: [&str; 2] = ["ansible_ssh_port", "ansible_port"];
const USER: [&str; 2] = ["ansible_ssh_user", "ansible_user"];
const INTERNAL: [&str; 2] = ["access_ip", "ip"];
const PRIORITY: &str = "ansible_group_priority";

/// The number of the group for hosts without one.
const UNGROUPED: usize = 1;

/// A value, and its place as `FILE:LINE`.
#[derive(Clone)]
struct Variable {
    text: String,
    place: String,
}

#[derive(Clone, Default)]
struct Variables(BTreeMap<&'static str, Variable>);

impl Variables {
    /// Keeps only those that are read.
    fn set(&mut self, key: &str, text: &str, place: String) {
        let known = [ADDRESS, PORT, USER, INTERNAL].into_iter().flatten();
        if let Some(key) = known.chain([PRIORITY]).find(|it| *it == key) {
            let text = text.to_owned();
            self.0.insert(key, Variable { text, place });
        }
    }

    fn extend(&mut self, others: &Self) {
        self.0.extend(others.0.clone());
    }
}

#[derive(Default)]
pub struct Inventory {
    hosts: IndexMap<String, Entry>,
    groups: IndexMap<String, Entry>,
    /// Of hosts so far, with repetitions.
    count: usize,
}

/// A host or a group.
#[derive(Default)]
struct Entry {
    place: String,
    /// Their numbers in `groups`.
    parents: IndexSet<usize>,
    /// Those of the inventory, then those of the files beside it.
    variables: [Variables; 2],
}

/// The variable with the highest one wins: files before the inventory, then by the depth, the priority and the name of
/// its group.
type Rank<'a> = (usize, usize, i64, &'a str);

/// What a group hands down.
#[derive(Clone, Default)]
struct Heritage<'a> {
    depth: usize,
    is_control_plane: bool,
    variables: BTreeMap<&'static str, (Rank<'a>, &'a Variable)>,
}

impl<'a> Heritage<'a> {
    fn of(parents: impl Iterator<Item = Self>) -> Self {
        parents.fold(Self::default(), |mut own, parent| {
            own.depth = own.depth.max(parent.depth + 1);
            own.is_control_plane |= parent.is_control_plane;
            for (key, ranked) in parent.variables {
                own.offer(key, ranked.0, ranked.1);
            }
            own
        })
    }

    fn offer(&mut self, key: &'static str, rank: Rank<'a>, it: &'a Variable) {
        if self.variables.get(key).is_none_or(|old| old.0 < rank) {
            self.variables.insert(key, (rank, it));
        }
    }
}

impl Inventory {
    /// Also reads `group_vars` and `host_vars` beside the file. The error names the place.
    pub fn read(name: &str, text: &str, is_yaml: bool) -> Result<Listed, String> {
        let mut inventory = Self::default();
        inventory.group("all", name);
        inventory.group("ungrouped", name);
        match is_yaml {
            true => yaml::read(&mut inventory, name, text)?,
            false => ini::read(&mut inventory, name, text)?,
        }
        let beside = |folder| Path::new(name).with_file_name(folder);
        let mut left_out = yaml::read_folder(&mut inventory.groups, &beside("group_vars"))?;
        left_out.extend(yaml::read_folder(
            &mut inventory.hosts,
            &beside("host_vars"),
        )?);
        let groups = inventory.heritages()?;
        let machines = (inventory.hosts.iter()).map(|(name, host)| machine(name, host, &groups));
        let machines = machines.collect();
        Ok(Listed { machines, left_out })
    }

    /// The number of this group. Each one is below `all`, which has the number 0.
    fn group(&mut self, name: &str, place: &str) -> usize {
        let entry = self.groups.entry(name.to_owned());
        let number = entry.index();
        entry.or_insert_with(|| Entry {
            place: place.to_owned(),
            parents: IndexSet::from_iter((number > 0).then_some(0)),
            ..Entry::default()
        });
        number
    }

    fn add_hosts(
        &mut self,
        group: usize,
        pattern: &str,
        own: &Variables,
        place: &str,
    ) -> Result<(), String> {
        let (names, port) = patterns::expand(pattern).map_err(|why| format!("{place}: {why}"))?;
        self.count += names.len();
        if self.count > 10 * patterns::MAX_HOSTS {
            return Err(format!(
                "{place}: the groups have more than {} entries",
                10 * patterns::MAX_HOSTS
            ));
        }
        for name in names {
            let host = self.hosts.entry(name).or_insert_with(|| {
                let mut host = Entry {
                    place: place.to_owned(),
                    ..Entry::default()
                };
                if let Some(port) = port {
                    host.variables[0].set(PORT[1], port, place.to_owned());
                }
                host
            });
            host.parents.insert(group);
            host.variables[0].extend(own);
        }
        Ok(())
    }

    /// By the numbers of the groups. Each is computed after those of its parents.
    fn heritages(&self) -> Result<Vec<Heritage<'_>>, String> {
        let mut waits = Vec::from_iter(self.groups.values().map(|it| it.parents.len()));
        let mut children = vec![Vec::new(); waits.len()];
        for (child, group) in self.groups.values().enumerate() {
            group
                .parents
                .iter()
                .for_each(|it| children[*it].push(child));
        }
        let mut all = vec![Heritage::default(); waits.len()];
        let mut ready = Vec::from_iter((waits[0] == 0).then_some(0));
        while let Some((number, (name, group))) = ready
            .pop()
            .and_then(|it| Some((it, self.groups.get_index(it)?)))
        {
            let mut own = Heritage::of(group.parents.iter().map(|it| all[*it].clone()));
            own.is_control_plane |= CONTROL_PLANES.contains(&name.replace('-', "_").as_str());
            let priority = group.variables[0].0.get(PRIORITY);
            let priority = priority.and_then(|it| it.text.parse().ok()).unwrap_or(1);
            for (source, variables) in group.variables.iter().enumerate() {
                for (key, it) in &variables.0 {
                    own.offer(key, (source, own.depth, priority, name), it);
                }
            }
            all[number] = own;
            for child in &children[number] {
                waits[*child] -= 1;
                ready.extend((waits[*child] == 0).then_some(*child));
            }
        }
        match self.groups.iter().zip(waits).find(|it| it.1 > 0) {
            Some(((name, group), _)) => Err(format!(
                "{}: the group `{name}` is in a circle of groups",
                group.place
            )),
            None => Ok(all),
        }
    }
}

/// The machine, and why its login cannot be used.
fn machine(name: &str, host: &Entry, groups: &[Heritage<'_>]) -> (Machine, Option<String>) {
    let parents = host.parents.iter().filter(|it| **it > UNGROUPED);
    let ungrouped = parents.clone().next().is_none().then_some(&UNGROUPED);
    let heritage = Heritage::of(parents.chain(ungrouped).map(|it| groups[*it].clone()));
    let own = |key| host.variables.iter().rev().find_map(|it| it.0.get(key));
    let get = |key| own(key).or_else(|| Some(heritage.variables.get(key)?.1));
    let find = |keys: [&'static str; 2]| keys.into_iter().find_map(|key| Some((key, get(key)?)));
    let text = |keys| find(keys).map(|it| it.1.text.clone());
    let wrong = |keys, is_valid: fn(&str) -> bool| {
        let (key, it) = find(keys).filter(|it| !is_valid(&it.1.text))?;
        Some(format!(
            "{}: Arcus cannot use this value of {key}",
            it.place
        ))
    };
    let has_address = find(ADDRESS).is_some() || is_host(name);
    let trouble = (wrong(ADDRESS, is_host).or_else(|| wrong(USER, is_user)))
        .or_else(|| wrong(PORT, |it| it.parse::<u16>().is_ok()))
        .or_else(|| (!has_address).then(|| format!("{}: this is no host name", host.place)));
    let machine = Machine {
        name: name.to_owned(),
        address: text(ADDRESS).unwrap_or_else(|| name.to_owned()),
        internal: text(INTERNAL).filter(|it| is_host(it)),
        port: text(PORT).and_then(|it| it.parse().ok()),
        user: text(USER),
        is_control_plane: heritage.is_control_plane,
        moves: false,
    };
    (machine, trouble)
}
