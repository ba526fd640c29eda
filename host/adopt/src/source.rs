//! Recognises what the operator names as the source of a cluster: a node, or a file that lists its nodes.

use std::net::IpAddr;
use std::path::Path;

use arcus_contract::text::quoted;
use arcus_engine::{Error, Kind};
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_saphyr::DuplicateKeyPolicy;

use crate::inventory::{self, Inventory};

/// Largest file that is read, in bytes.
const MAX_BYTES: u64 = 1 << 20;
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
fn machine(text: &str) -> Result<Machine, Error> {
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

pub fn is_host(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok()
        || text.starts_with(|first: char| first.is_ascii_alphanumeric())
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || ".-_".contains(c))
}

/// As the cluster file allows it.
pub fn is_user(text: &str) -> bool {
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

/// What a file lists.
#[derive(Default)]
pub struct Listed {
    /// Each with the place and the reason if its login cannot be used.
    pub machines: Vec<(Machine, Option<String>)>,
    pub left_out: Vec<String>,
}

/// The machines that an operator names: one by its address, or those in an Ansible inventory, in the file of KubeKey
/// or of Rainbond's installer, or in a kubeconfig. Also what is left out, each on one line with the reason.
///
/// # Errors
/// If the source is none of these, or has no control plane with a usable login.
pub fn machines(source: &str) -> Result<(Vec<Machine>, Vec<String>), Error> {
    if !Path::new(source).exists() {
        return Ok((vec![machine(source)?], Vec::new()));
    }
    of_text(source, &read_text(Path::new(source)).map_err(unreadable)?)
}

fn unreadable(message: String) -> Error {
    Error::new(Kind::Input, "adopt.unreadable", message)
        .help("correct the file, or name a control plane instead, such as root@10.0.0.11")
}

pub fn read_text(path: &Path) -> Result<String, String> {
    let wrong = |why: &dyn std::fmt::Display| format!("cannot read {}: {why}", path.display());
    let metadata = std::fs::metadata(path).map_err(|it| wrong(&it))?;
    if !metadata.is_file() || metadata.len() > MAX_BYTES {
        return Err(wrong(&"it is no file of up to 1 MiB"));
    }
    std::fs::read(path)
        .map(arcus_plan::text::decode)
        .map_err(|it| wrong(&it))
}

/// The first document. The error has only the place, because a value can be a password.
pub fn read_yaml<T: DeserializeOwned + Default>(name: &str, text: &str) -> Result<T, String> {
    let options = serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins, strict_booleans: true };
    let documents = serde_saphyr::from_multiple_with_options(text, options).map_err(|error| {
        let line = error.location().map_or(1, |it| it.line());
        format!("{name}:{line}: this is no valid YAML, or not what belongs here; check the indentation, and use no tabs")
    })?;
    Ok(documents.into_iter().next().unwrap_or_default())
}

fn of_text(name: &str, text: &str) -> Result<(Vec<Machine>, Vec<String>), Error> {
    let Listed {
        mut machines,
        mut left_out,
    } = listed(name, text)?;
    if machines.is_empty() {
        let message = format!("{name} lists no machines");
        return Err(Error::new(Kind::Input, "adopt.unknown-file", message).help(
            "name a kubeconfig, an Ansible inventory, or the file of KubeKey or of Rainbond's installer; or a control plane, such as root@10.0.0.11",
        ));
    }
    // If the file does not say which machines are control planes, each can be one.
    if machines.iter().all(|it| !it.0.is_control_plane) {
        machines
            .iter_mut()
            .for_each(|it| it.0.is_control_plane = true);
    }
    let mut planes = machines
        .iter()
        .filter(|it| it.0.is_control_plane)
        .map(|it| it.1.as_ref());
    if let Some(first) = planes
        .next()
        .flatten()
        .filter(|_| planes.all(|it| it.is_some()))
    {
        return Err(unreadable(format!(
            "{first}, so it cannot log in to a control plane"
        )));
    }
    left_out.extend(machines.iter().filter_map(|(it, why)| {
        Some(format!(
            "the login of {}: {}; add `ssh` to this node",
            quoted(&it.name),
            why.as_ref()?
        ))
    }));
    let usable = machines.into_iter().filter(|it| it.1.is_none());
    Ok((usable.map(|it| it.0).collect(), left_out))
}

/// Whether the first line with content is a key, or begins a document.
fn is_yaml(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|it| !it.is_empty() && !it.starts_with(['#', ';']));
    let word = first.and_then(|it| it.split_whitespace().next());
    word.is_some_and(|it| it == "---" || it.starts_with('{') || it.ends_with(':'))
}

fn listed(name: &str, text: &str) -> Result<Listed, Error> {
    let is_yaml = is_yaml(text);
    let file: Value = match is_yaml {
        true => read_yaml(name, text).map_err(unreadable)?,
        false => Value::Null,
    };
    let has = |pointer| file.pointer(pointer).is_some();
    let machines = match &file {
        Value::Object(keys) if has("/clusters") => kubeconfig(keys)?,
        _ if has("/roleGroups") => of_installer(&file),
        _ if has("/kind") && has("/spec/roleGroups") => of_installer(&file["spec"]),
        _ if has("/cluster") && has("/nodes") => {
            let message = format!("{name} is a cluster file of Arcus already");
            return Err(Error::new(Kind::Input, "adopt.cluster-file", message)
                .help(format!("arcus plan -f {name}")));
        }
        _ => return Inventory::read(name, text, is_yaml).map_err(unreadable),
    };
    let checked = |it: Machine| {
        let is_usable = is_host(&it.address) && it.user.as_deref().is_none_or(is_user);
        let why = format!(
            "{name}: Arcus cannot use the address or user of {}",
            quoted(&it.name)
        );
        (it, (!is_usable).then_some(why))
    };
    Ok(Listed {
        machines: machines.into_iter().map(checked).collect(),
        left_out: Vec::new(),
    })
}

pub fn scalar(value: &Value) -> Option<String> {
    match value {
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

/// The file of KubeKey, or that of Rainbond's installer, in which the machine that runs it comes first.
fn of_installer(file: &Value) -> Vec<Machine> {
    let text = |host: &Value, key: &str| scalar(&host[key]);
    let groups = ["control-plane", "master"].map(|it| file["roleGroups"][it].as_array());
    let patterns = groups
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(Value::as_str);
    let planes = patterns
        .filter_map(|it| inventory::expand(it).ok())
        .flat_map(|it| it.0);
    let planes = std::collections::BTreeSet::from_iter(planes.take(100_000));
    let mut hosts = Vec::from_iter(file["hosts"].as_array().into_iter().flatten());
    hosts.sort_by_key(|host| host["bootstrap"] != true);
    let machine = |host: &Value| {
        // With two families, it has an address of each.
        let internal =
            text(host, "internalAddress").and_then(|it| it.split(',').next().map(str::to_owned));
        let address = text(host, "address").or_else(|| internal.clone())?;
        let name = text(host, "name").unwrap_or_else(|| address.clone());
        Some(Machine {
            is_control_plane: planes.contains(&name),
            name,
            address,
            internal,
            port: text(host, "port").and_then(|port| port.parse().ok()),
            user: text(host, "user"),
            moves: false,
        })
    };
    hosts.into_iter().filter_map(machine).collect()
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

    fn machines(name: &str, text: &str) -> Result<Vec<Machine>, Error> {
        of_text(name, text).map(|it| it.0)
    }

    #[test]
    fn logins_that_cannot_be_used_are_reported() {
        let text = "k1 ansible_user=ops\nk2 ansible_user={{admin}}\n";
        let (usable, left_out) = of_text("hosts", text).unwrap();
        assert_eq!(shown(&usable), ["k1 ops@k1:-"]);
        let is_named = matches!(&left_out[..], [it] if it.contains("k2") && it.contains("hosts:2"));
        assert!(is_named, "{left_out:?}");
    }

    #[test]
    fn what_cannot_be_read_is_named_with_its_line_and_without_its_text() {
        for (text, line) in [
            ("k1\n[all:vars]\nansible_user=ops # secret", 3),
            (
                "[node]\nk2\n[master]\nk1 ansible_user=secret@corp.example",
                4,
            ),
            ("k1\nk2 ansible_port=ssh secret", 2),
            ("k1 ansible_port=70000", 1),
            ("k1\nk2 ansible_password='secret", 2),
            ("k1\n[master:vars]\nansible_user=ops", 2),
            ("[master:children]\nfirst\n", 2),
            ("k1\n[master:var]", 2),
            ("k1\nk[9:1]", 2),
            ("k1\nk[01:100]", 2),
            ("k1\nk[1:999][1:999]", 2),
            ("k1\nk[1:4000000000]", 2),
            ("all:\n  hosts:\n    k1:\n   k2: secret", 4),
            ("all:\n  hosts:\n\tk1:", 3),
            ("all:\n  hosts: [secret]", 2),
            (
                "all:\n  hosts:\n    k1:\n      ansible_user: '{{ secret }}'",
                4,
            ),
        ] {
            let message = machines("hosts", text)
                .unwrap_err()
                .troubles
                .remove(0)
                .message;
            let is_named = message.starts_with(&format!("hosts:{line}: "));
            assert!(is_named && !message.contains("secret"), "{text}: {message}");
        }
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
    const KUBEKEY: &str = "\
apiVersion: kubekey.kubesphere.io/v1alpha2
kind: Cluster
spec:
  hosts:
  - {name: node1, address: 203.0.113.1, internalAddress: '10.0.0.1,fd00::1', user: ubuntu, port: 8022}
  - {name: node2, address: 203.0.113.2}
  - {name: node3, address: 203.0.113.3}
  roleGroups:
    control-plane:
    - node[1:2]
    worker: [node3]
---
kind: ClusterConfiguration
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
        let cases: [(&str, &[&str]); 7] = [
            (
                KUBEKEY,
                &["node1 ubuntu@203.0.113.1:8022", "node2 -@203.0.113.2:-"],
            ),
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
            ("\0\u{1b}[2J", "adopt.unreadable"),
            ("a: [", "adopt.unreadable"),
            ("clusters: 7", "adopt.unknown-file"),
            (
                "roleGroups: { master: 7 }\nhosts: [7, {}]",
                "adopt.unknown-file",
            ),
            (
                "all: { children: { master: { hosts: 7 } } }",
                "adopt.unreadable",
            ),
            (&deep, "adopt.unreadable"),
            (circle, "adopt.unreadable"),
            (hostile, "adopt.unreadable"),
            (&local, "adopt.local-server"),
            ("cluster: { name: demo }\nnodes: []", "adopt.cluster-file"),
        ] {
            let error = machines("file", text).unwrap_err();
            assert_eq!(error.troubles[0].code, code, "{text:.40}");
        }
    }
}
