//! Recognises what the operator names as the source of a cluster: a node, or a file that lists its nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use arcus_cluster::File;
use arcus_contract::text::quoted;
use serde_json::Value;

use arcus_engine::{Error, Kind};

/// Groups of control planes in Ansible inventories, with `-` written as `_`.
const CONTROL_PLANES: [&str; 7] = [
    "control_plane",
    "kube_control_plane",
    "kube_master",
    "master",
    "masters",
    "server",
    "servers",
];
/// Endings of file names that cannot be host names.
const FILES: [&str; 6] = [".cfg", ".conf", ".ini", ".json", ".yaml", ".yml"];

/// A machine, as a source describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Machine {
    /// Name in the source, or the address.
    pub name: String,
    /// IP address or host name for SSH.
    pub address: String,
    /// IP address for the other nodes, if the source has one of its own.
    pub internal: Option<String>,
    pub port: Option<u16>,
    pub user: Option<String>,
    pub is_control_plane: bool,
    /// The address is that of the API, which can move to another machine.
    pub moves: bool,
}

/// Reads `[USER@]ADDRESS[:PORT]`.
///
/// # Errors
/// If the text cannot be an address.
pub fn machine(text: &str) -> Result<Machine, Error> {
    let (user, host) = match text.rsplit_once('@') {
        Some((user, host)) => (Some(user), host),
        None => (None, text),
    };
    let (address, port) = split_port(host);
    let is_file = FILES.iter().any(|end| text.ends_with(end));
    if is_file || !is_host(address) || !user.is_none_or(is_user) {
        let message = format!("there is no file `{text}`, and it is not the address of a node");
        return Err(Error::new(Kind::Input, "adopt.no-source", message)
            .help("name a control plane, such as root@10.0.0.11, or a file that lists the nodes"));
    }
    Ok(Machine {
        name: address.to_owned(),
        address: address.to_owned(),
        port,
        user: user.map(str::to_owned),
        is_control_plane: true,
        ..Machine::default()
    })
}

fn is_host(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok()
        || text.starts_with(|first: char| first.is_ascii_alphanumeric())
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c))
}

/// As the cluster file allows it.
fn is_user(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && text.len() <= 32
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "_.-".contains(c))
}

/// Splits `10.0.0.11:22` and `[fd00::11]:22`. An IPv6 address without brackets has no port.
pub fn split_port(host: &str) -> (&str, Option<u16>) {
    if let Some((address, rest)) = host.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        return (
            address,
            rest.strip_prefix(':').and_then(|port| port.parse().ok()),
        );
    }
    match host.split_once(':') {
        Some((address, port)) if !port.contains(':') => match port.parse() {
            Ok(port) => (address, Some(port)),
            Err(_) => (host, None),
        },
        _ => (host, None),
    }
}

/// Reads a file: the installer file of Rainbond's vendor, an Ansible inventory, or a kubeconfig. If the file does not
/// say which machines are control planes, each can be one.
///
/// # Errors
/// If the file is none of these, or lists no machine.
pub fn machines(name: &str, text: &str) -> Result<Vec<Machine>, Error> {
    let mut found: Vec<Machine> = listed(name, text)?.into_iter().filter(is_usable).collect();
    if found.iter().all(|one| !one.is_control_plane) {
        found.iter_mut().for_each(|one| one.is_control_plane = true);
    }
    if !found.is_empty() {
        return Ok(found);
    }
    let message = format!("{name} lists no machines that Arcus can read");
    Err(Error::new(Kind::Input, "adopt.unknown-file", message).help(
        "name a kubeconfig, an Ansible inventory or Rainbond's installer file; or a control plane, such as root@10.0.0.11",
    ))
}

/// The logins in a file that [`machines`] leaves out, each on one line with the reason.
pub fn unusable_logins(name: &str, text: &str) -> Vec<String> {
    let all = listed(name, text).unwrap_or_default();
    let describe = |one: &Machine| {
        format!(
            "the login of {}: its address or user has characters that Arcus cannot use; add `ssh` to this node",
            quoted(&one.name)
        )
    };
    all.iter()
        .filter(|one| !is_usable(one))
        .map(describe)
        .collect()
}

fn is_usable(one: &Machine) -> bool {
    is_host(&one.address) && one.user.as_deref().is_none_or(is_user)
}

/// All machines in a file.
fn listed(name: &str, text: &str) -> Result<Vec<Machine>, Error> {
    let found = match &File::plain_yaml(text) {
        Some(Value::Object(keys)) if keys.contains_key("clusters") => kubeconfig(keys)?,
        Some(Value::Object(keys)) if keys.contains_key("roleGroups") => rainbond(keys),
        Some(Value::Object(keys)) if keys.contains_key("cluster") && keys.contains_key("nodes") => {
            let message = format!("{name} is a cluster file of Arcus already");
            return Err(Error::new(Kind::Input, "adopt.cluster-file", message)
                .help(format!("arcus plan -f {name}")));
        }
        Some(Value::Object(groups)) => Inventory::of_yaml(groups).machines(),
        _ => Inventory::of_ini(text).machines(),
    };
    Ok(found)
}

fn text(value: &Value, key: &str) -> Option<String> {
    match value.get(key)? {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// The server of the current context. It has no login name.
fn kubeconfig(keys: &serde_json::Map<String, Value>) -> Result<Vec<Machine>, Error> {
    let named = |list: &str, name: &str| {
        let mut entries = keys.get(list)?.as_array()?.iter();
        entries
            .find(|entry| entry.get("name").and_then(Value::as_str) == Some(name))
            .cloned()
    };
    let current = keys.get("current-context").and_then(Value::as_str);
    let cluster = current.and_then(|name| {
        let context = named("contexts", name)?;
        named("clusters", context.pointer("/context/cluster")?.as_str()?)
    });
    let cluster = cluster.or_else(|| keys.get("clusters")?.get(0).cloned());
    let server = cluster.and_then(|cluster| {
        let server = cluster.pointer("/cluster/server")?.as_str()?;
        let (_, rest) = server.split_once("://")?;
        Some(split_port(rest.split('/').next()?).0.to_owned())
    });
    let Some(server) = server else {
        return Ok(Vec::new());
    };
    if ["127.0.0.1", "localhost", "::1"].contains(&server.as_str()) {
        let message = format!("the kubeconfig names {server}, which is another machine here");
        return Err(Error::new(Kind::Input, "adopt.local-server", message)
            .help("name the machine that the file is from, such as root@10.0.0.11"));
    }
    Ok(vec![Machine {
        name: server.clone(),
        address: server,
        is_control_plane: true,
        moves: true,
        ..Machine::default()
    }])
}

/// `cluster.yaml` of Rainbond's installer. The machine on which the installer runs comes first.
fn rainbond(keys: &serde_json::Map<String, Value>) -> Vec<Machine> {
    let masters = keys
        .get("roleGroups")
        .and_then(|groups| groups.get("master")?.as_array());
    let hosts = keys.get("hosts").and_then(Value::as_array);
    let mut hosts: Vec<&Value> = hosts.into_iter().flatten().collect();
    hosts.sort_by_key(|host| host["bootstrap"] != true);
    let machine = |host: &Value| {
        let internal = text(host, "internalAddress");
        let address = text(host, "address").or_else(|| internal.clone())?;
        Some(Machine {
            name: text(host, "name").unwrap_or_else(|| address.clone()),
            address,
            internal,
            port: text(host, "port").and_then(|port| port.parse().ok()),
            user: text(host, "user"),
            is_control_plane: masters.is_some_and(|masters| masters.contains(&host["name"])),
            moves: false,
        })
    };
    hosts.into_iter().filter_map(machine).collect()
}

/// Variables of a host or group.
type Variables = BTreeMap<String, String>;

/// The parts of an Ansible inventory that say how to log in.
#[derive(Default)]
struct Inventory {
    /// In the order of the file.
    hosts: Vec<(String, Variables)>,
    groups: BTreeMap<String, Group>,
}

#[derive(Default)]
struct Group {
    hosts: BTreeSet<String>,
    children: BTreeSet<String>,
    variables: Variables,
}

impl Inventory {
    fn of_ini(text: &str) -> Self {
        let mut inventory = Self::default();
        let (mut group, mut part) = ("ungrouped".to_owned(), "hosts".to_owned());
        for line in text.lines().map(str::trim) {
            if line.is_empty() || line.starts_with(['#', ';']) {
                continue;
            }
            if let Some(head) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
                let (name, kind) = head.0.split_once(':').unwrap_or((head.0, "hosts"));
                (group, part) = (name.to_owned(), kind.to_owned());
                continue;
            }
            let entry = inventory.groups.entry(group.clone()).or_default();
            let mut words = line.split_whitespace();
            match part.as_str() {
                "children" => entry.children.extend(words.next().map(str::to_owned)),
                "vars" => entry.variables.extend(variable(line)),
                _ => {
                    let host = words.next().unwrap_or_default().to_owned();
                    entry.hosts.insert(host.clone());
                    inventory.add(host, words.filter_map(variable).collect());
                }
            }
        }
        inventory
    }

    fn of_yaml(groups: &serde_json::Map<String, Value>) -> Self {
        let mut inventory = Self::default();
        for (name, group) in groups {
            inventory.add_group(name, group);
        }
        inventory
    }

    fn add_group(&mut self, name: &str, value: &Value) {
        let part = |key: &str| {
            value
                .get(key)
                .and_then(Value::as_object)
                .into_iter()
                .flatten()
        };
        let variables = |value: &Value| -> Variables {
            let keys = value.as_object().into_iter().flatten();
            keys.filter_map(|(key, _)| Some((key.clone(), text(value, key)?)))
                .collect()
        };
        let group = self.groups.entry(name.to_owned()).or_default();
        group
            .hosts
            .extend(part("hosts").map(|(host, _)| host.clone()));
        group
            .children
            .extend(part("children").map(|(child, _)| child.clone()));
        group
            .variables
            .extend(value.get("vars").map(variables).unwrap_or_default());
        for (host, own) in part("hosts") {
            self.add(host.clone(), variables(own));
        }
        for (child, own) in part("children") {
            self.add_group(child, own);
        }
    }

    /// A host can be in several groups, and have variables in each.
    fn add(&mut self, host: String, variables: Variables) {
        match self.hosts.iter_mut().find(|(name, _)| *name == host) {
            Some((_, known)) => known.extend(variables),
            None => self.hosts.push((host, variables)),
        }
    }

    /// The hosts of a group and of the groups in it.
    fn members(&self, group: &str, seen: &mut BTreeSet<String>) -> BTreeSet<String> {
        let Some(found) = self.groups.get(group) else {
            return BTreeSet::new();
        };
        if !seen.insert(group.to_owned()) {
            return BTreeSet::new();
        }
        let mut hosts = found.hosts.clone();
        for child in &found.children {
            hosts.extend(self.members(child, seen));
        }
        hosts
    }

    fn machines(&self) -> Vec<Machine> {
        let is_control = |name: &&String| CONTROL_PLANES.contains(&name.replace('-', "_").as_str());
        let mut seen = BTreeSet::new();
        let groups = self.groups.keys().filter(is_control);
        let control: BTreeSet<String> = groups
            .flat_map(|group| self.members(group, &mut seen))
            .collect();
        let common = self.groups.get("all").map(|all| &all.variables);
        let machine = |(name, own): &(String, Variables)| {
            let value = |keys: [&str; 2]| {
                let find = |all: &Variables| keys.iter().find_map(|key| all.get(*key).cloned());
                find(own).or_else(|| common.and_then(find))
            };
            Machine {
                name: name.clone(),
                address: value(["ansible_host", "ansible_ssh_host"])
                    .unwrap_or_else(|| name.clone()),
                internal: value(["access_ip", "ip"]),
                port: value(["ansible_port", "ansible_ssh_port"])
                    .and_then(|port| port.parse().ok()),
                user: value(["ansible_user", "ansible_ssh_user"]),
                is_control_plane: control.contains(name),
                moves: false,
            }
        };
        self.hosts.iter().map(machine).collect()
    }
}

/// `key=value`, with or without quotes.
fn variable(word: &str) -> Option<(String, String)> {
    let (key, value) = word.split_once('=')?;
    let value = value.trim().trim_matches(['"', '\'']);
    Some((key.trim().to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Control planes as `NAME USER@ADDRESS:PORT`.
    fn shown(machines: &[Machine]) -> Vec<String> {
        let show = |one: &Machine| {
            let user = one.user.as_deref().unwrap_or("-");
            let port = one.port.map_or("-".into(), |port| port.to_string());
            format!("{} {user}@{}:{port}", one.name, one.address)
        };
        let planes = machines.iter().filter(|one| one.is_control_plane);
        planes.map(show).collect()
    }

    #[test]
    fn logins_that_cannot_be_used_are_reported() {
        let text = "k1 ansible_user=ops\nk2 ansible_user={{admin}}\n";
        assert_eq!(shown(&machines("hosts", text).unwrap()), ["k1 ops@k1:-"]);
        let left_out = unusable_logins("hosts", text);
        assert!(
            left_out.len() == 1 && left_out[0].contains("k2"),
            "{left_out:?}"
        );
    }

    #[test]
    fn a_node_has_a_user_an_address_and_a_port() {
        for (text, expected) in [
            ("10.0.0.11", "10.0.0.11 -@10.0.0.11:-"),
            ("root@10.0.0.11", "10.0.0.11 root@10.0.0.11:-"),
            (
                "k1.example.com:2222",
                "k1.example.com -@k1.example.com:2222",
            ),
            ("ops@[fd00::11]:2222", "fd00::11 ops@fd00::11:2222"),
            ("fd00::11", "fd00::11 -@fd00::11:-"),
        ] {
            assert_eq!(shown(&[machine(text).unwrap()]), [expected]);
        }
        for text in [
            "",
            "root@",
            "@10.0.0.11",
            "inventory.ini",
            "./k1",
            "a b",
            "-oProxyCommand=x",
            "k1:22:x y",
            "root@\u{1b}[31m",
        ] {
            let error = machine(text).unwrap_err();
            assert_eq!(error.troubles[0].code, "adopt.no-source", "{text:?}");
        }
    }

    const INSTALLER: &str = "\
hosts:
  - { name: n1, address: 203.0.113.1, internalAddress: 10.0.0.1, user: root, password: secret, port: 22 }
  - { name: n2, address: 203.0.113.2, internalAddress: 10.0.0.2, user: root, port: 2222, bootstrap: true }
  - { name: n3, address: 203.0.113.3, user: root }
roleGroups: { etcd: [n1], master: [n1, n2], worker: [n1, n2, n3], nfs-server: [n1] }
storage: { nfs: { enabled: true, sharePath: /nfs-data } }
";
    const INI: &str = "\
; Kubespray
[all:vars]
ansible_user = \"ops\"

[all]
node1 ansible_host=10.0.0.1 ip=10.0.0.1 etcd_member_name=etcd1
node2 ansible_host=10.0.0.2 ansible_port=2222
node3 ansible_host=10.0.0.3

[kube_control_plane:children]
first

[first]
node2 ansible_user=root

[kube_node]
node1
node3
";
    const YAML: &str = "\
all:
  vars: { ansible_user: ops }
  hosts:
    node1: { ansible_host: 10.0.0.1, ansible_port: 2222 }
    node2: { ansible_host: 10.0.0.2, ansible_password: !vault x }
  children:
    kube-master: { hosts: { node1: } }
    kube_node: { hosts: { node2: } }
";
    const KUBECONFIG: &str = "\
apiVersion: v1
kind: Config
clusters:
  - { name: other, cluster: { server: https://10.9.9.9:6443 } }
  - { name: kubernetes, cluster: { server: https://10.0.0.100:6443, certificate-authority-data: AAAA } }
contexts:
  - { name: admin, context: { cluster: kubernetes, user: admin } }
current-context: admin
users:
  - { name: admin, user: { client-key-data: AAAA } }
";

    #[test]
    fn files_are_recognised_by_their_content() {
        let cases: [(&str, &[&str]); 6] = [
            (
                INSTALLER,
                &["n2 root@203.0.113.2:2222", "n1 root@203.0.113.1:22"],
            ),
            (INI, &["node2 root@10.0.0.2:2222"]),
            (YAML, &["node1 ops@10.0.0.1:2222"]),
            (KUBECONFIG, &["10.0.0.100 -@10.0.0.100:-"]),
            // Without a group of control planes, each machine can be one.
            (
                "[k8s]\n10.0.0.1\n10.0.0.2 ansible_user=root\n",
                &["10.0.0.1 -@10.0.0.1:-", "10.0.0.2 root@10.0.0.2:-"],
            ),
            ("10.0.0.1\n", &["10.0.0.1 -@10.0.0.1:-"]),
        ];
        for (text, expected) in cases {
            assert_eq!(shown(&machines("file", text).unwrap()), expected, "{text}");
        }
        assert!(machines("file", KUBECONFIG).unwrap()[0].moves);
        // Workers are known too, for their login.
        let worker = &machines("file", INSTALLER).unwrap()[2];
        assert_eq!(
            (worker.name.as_str(), worker.is_control_plane),
            ("n3", false)
        );
    }

    #[test]
    fn other_files_are_refused() {
        let local = KUBECONFIG.replace("10.0.0.100", "127.0.0.1");
        let circle = "[master:children]\na\n[a:children]\nmaster\n";
        let hostile = "[master]\n-oProxyCommand=reboot ansible_host=$(reboot)\n";
        let deep = "[".repeat(100_000);
        for (text, code) in [
            ("", "adopt.unknown-file"),
            ("\0\u{1b}[2J", "adopt.unknown-file"),
            ("a: [", "adopt.unknown-file"),
            ("clusters: 7", "adopt.unknown-file"),
            (
                "roleGroups: { master: 7 }\nhosts: [7, {}]",
                "adopt.unknown-file",
            ),
            (
                "all: { children: { master: { hosts: 7 } } }",
                "adopt.unknown-file",
            ),
            (&deep, "adopt.unknown-file"),
            (circle, "adopt.unknown-file"),
            (hostile, "adopt.unknown-file"),
            (&local, "adopt.local-server"),
            ("cluster: { name: demo }\nnodes: []", "adopt.cluster-file"),
        ] {
            let error = machines("file", text).unwrap_err();
            assert_eq!(error.troubles[0].code, code, "{text:.40}");
        }
    }
}
