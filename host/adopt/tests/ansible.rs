//! Compares the logins in `inventories` with those that the real Ansible finds. Each file in `listed` is the output of
//! `ansible-inventory -i FILE --list | jq -c`, from ansible-core 2.22.1.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};

const CONTROL_PLANES: [&str; 5] = [
    "master",
    "masters",
    "server",
    "kube-master",
    "kube_control_plane",
];

/// The hosts of a group and of its children.
fn hosts(listed: &Value, group: &str) -> Vec<String> {
    let names = |key: &str| {
        listed[group][key]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
    };
    let below = names("children").flat_map(|it| hosts(listed, it));
    names("hosts").map(str::to_owned).chain(below).collect()
}

fn of_ansible(listed: &Value) -> BTreeMap<String, Value> {
    let planes = CONTROL_PLANES.map(|it| hosts(listed, it)).concat();
    let login = |host: &String| {
        let get = |name: &str| {
            let own = &listed["_meta"]["hostvars"][host];
            let it = own
                .get(format!("ansible_ssh_{name}"))
                .or(own.get(format!("ansible_{name}")))?;
            Some(it.as_str().map_or(it.to_string(), str::to_owned))
        };
        let is_plane = planes.is_empty() || planes.contains(host);
        json!([
            get("host").unwrap_or(host.clone()),
            get("port"),
            get("user"),
            is_plane
        ])
    };
    hosts(listed, "all")
        .into_iter()
        .map(|it| (it.clone(), login(&it)))
        .collect()
}

#[test]
fn each_inventory_has_the_logins_that_ansible_finds() -> std::io::Result<()> {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let mut count = 0;
    for entry in fs::read_dir(tests.join("listed"))? {
        let path = entry?.path();
        let name = path
            .file_stem()
            .unwrap()
            .to_str()
            .unwrap()
            .replace("kubespray-", "kubespray/");
        let inventory = tests.join("inventories").join(&name);
        let (machines, left_out) = arcus_adopt::machines(inventory.to_str().unwrap()).unwrap();
        let own = BTreeMap::from_iter(machines.into_iter().map(|it| {
            let port = it.port.map(|it| it.to_string());
            (
                it.name,
                json!([it.address, port, it.user, it.is_control_plane]),
            )
        }));
        assert_eq!(
            own,
            of_ansible(&serde_json::from_slice(&fs::read(&path)?)?),
            "{name}"
        );
        assert!(left_out.is_empty(), "{left_out:?}");
        count += 1;
    }
    assert_eq!(count, fs::read_dir(tests.join("inventories"))?.count());
    Ok(())
}
