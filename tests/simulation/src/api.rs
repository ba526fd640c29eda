//! Answers the commands with which the engine reads lists from Kubernetes.

use std::collections::BTreeMap;

use arcus_sdk::contract::facts::Output;
use arcus_sdk::fake::{Invocation, World};
use serde_json::{Value, json};

/// In the memory of the world: the bytes of all lists so far.
pub const SENT: &str = "bytes of lists";
/// In the memory of the world: JSON text that makes each pod and node as large as a real one.
pub const PADDING: &str = "padding";

pub fn simulate(world: &mut World, run: &Invocation) -> Option<Output> {
    let words = Vec::from_iter(run.argv.iter().map(String::as_str));
    let kubectl = match &words[..] {
        ["sh", "-c", _, "read", kubectl @ ..] | kubectl => kubectl,
    };
    let ["kubectl", "--kubeconfig", login, rest @ ..] = kubectl else {
        return None;
    };
    // The plugin's simulation has one API server, and knows whether it answers.
    let is_local = rest.contains(&"--tls-server-name=kubernetes");
    let is_list = rest
        .iter()
        .any(|it| *it == "secrets" || it.contains("?limit="));
    if words[0] != "sh" && !is_local && !is_list {
        return None;
    }
    let argv = ["kubectl", "--kubeconfig", login, "get", "--raw", "/readyz"];
    let argv = argv.map(String::from).into();
    let ready = world.run(&Invocation {
        argv,
        node: run.node.clone(),
        stdin: vec![],
    });
    let text = match rest {
        _ if ready.as_ref().is_none_or(|it| it.status != 0) => {
            return if words[0] == "sh" {
                Some(run.fails(1, ""))
            } else {
                ready
            };
        }
        _ if words[0] == "sh" => {
            let input = String::from_utf8_lossy(&run.stdin);
            let paths = input
                .split('"')
                .filter_map(|it| it.strip_prefix("http://localhost"));
            paths.map(|it| page(world, it) + "\nstatus 200\n").collect()
        }
        [.., "--raw", "/readyz"] => return ready,
        [.., "--raw", path] => page(world, path),
        [.., "secrets", namespace, labels, fields, _] => {
            secrets(world, [namespace, labels, fields])?
        }
        _ => return None,
    };
    let sent = world.memory.entry(SENT.into()).or_default();
    *sent = (sent.parse::<usize>().unwrap_or(0) + text.len()).to_string();
    Some(run.prints(text))
}

fn page(world: &World, url: &str) -> String {
    let (path, query) = url.split_once('?').unwrap();
    let options = BTreeMap::from_iter(query.split('&').filter_map(|it| it.split_once('=')));
    let option = |key: &str| {
        let bytes = options
            .get(key)
            .into_iter()
            .flat_map(|it| it.split('%').skip(1));
        String::from_iter(bytes.map(|it| char::from(u8::from_str_radix(it, 16).unwrap())))
    };
    let (resource, namespace) = match &Vec::from_iter(path.split('/'))[2..] {
        [version @ .., "namespaces", namespace, plural] => {
            (format!("{}/{plural}", version.join("/")), Some(*namespace))
        }
        parts => (parts.join("/"), None),
    };
    let all = world.select(
        &resource,
        namespace,
        &option("labelSelector"),
        &option("fieldSelector"),
    );
    let from = option("continue").parse::<usize>().unwrap_or(0);
    let to = all
        .len()
        .min(from + options["limit"].parse::<usize>().unwrap());
    let padding = world
        .memory
        .get(PADDING)
        .filter(|_| ["v1/pods", "v1/nodes"].contains(&&*resource));
    let item = |it: &Value| match padding {
        Some(padding) => format!(r#"{{"padding":{padding},{}"#, &it.to_string()[1..]),
        None => it.to_string(),
    };
    let items = Vec::from_iter(all[from..to].iter().map(item)).join(",");
    let metadata = json!({ "continue": (to < all.len()).then(|| to.to_string()) });
    format!(r#"{{"metadata":{metadata},"items":[{items}]}}"#)
}

fn secrets(world: &World, options: [&str; 3]) -> Option<String> {
    let [namespace, labels, fields] = options.map(|it| Some(it.split_once('=')?.1));
    let line = |secret: &Value| {
        let it = &secret["metadata"];
        Some(format!(
            "{} {} {}\n",
            it["namespace"].as_str()?,
            it["name"].as_str()?,
            it["labels"]
        ))
    };
    world
        .select("v1/secrets", namespace, labels?, fields?)
        .iter()
        .map(line)
        .collect()
}
