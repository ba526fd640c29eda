use std::sync::{Arc, Mutex};

use serde_json::json;

use super::*;
use crate::testing::{TestEngine, answering};

/// From a cluster with Kubernetes 1.34.3: a command, the API's answers for its paths, and what kubectl has printed.
const RECORDED: &str = include_str!("recorded.jsonl");

fn words(line: &str) -> Vec<String> {
    let line = format!("kubectl --kubeconfig /etc/admin {line}");
    line.split(' ').map(String::from).collect()
}

#[test]
fn the_output_is_that_of_the_real_kubectl() {
    assert!(RECORDED.lines().count() > 5);
    for line in RECORDED.lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let argv: Vec<String> = serde_json::from_value(case["argv"].clone()).unwrap();
        let bodies = serde_json::from_value(case["api"].clone()).unwrap();
        let printed = Get::of(&argv).and_then(|it| it.print(&bodies));
        assert_eq!(printed.as_deref(), case["printed"].as_str(), "{argv:?}");
    }
}

#[test]
fn unusual_commands_are_left_to_kubectl() {
    for line in [
        "get nodes",
        "get nodes --output wide",
        "get nodes --output json --server https://other",
        "get nodes --output json --all-namespaces=false",
        "get pods --output json",
        "--namespace a get secrets --output name",
        "--namespace a get pods ../secrets --output json",
        "--namespace .. get pods --output json",
        "--namespace a get pod one --selector b --output json",
        "delete nodes --output name",
    ] {
        assert!(Get::of(&words(line)).is_none(), "{line}");
    }
    assert!(dry_run(&words("diff --server-side --filename a")).is_none());
}

#[test]
fn unusual_templates_and_values_are_left_to_kubectl() {
    let value = json!({"a": [{"b": 1}], "empty": [], "none": null, "half": 0.5});
    assert_eq!(jsonpath::print("{.a[0].b}{.c}", &value).unwrap(), "1");
    let deep = "{range .a[*]}".repeat(100_000);
    for template in [
        "{..b}",
        "{.a[-1]}",
        "{.a[0:1]}",
        "{.*}",
        "{$.a}",
        "{.a",
        "{end}",
        "{range .a[*]}",
        "{.empty[0]}",
        "{.none}",
        "{.half}",
        r#"{.a[?(@.b=="1")]}"#,
        r#"{.a[?(@.b!="1")]}"#,
        &deep,
    ] {
        assert_eq!(jsonpath::print(template, &value), None, "{template:.30}");
    }
}

const QUERIES: [&str; 4] = [
    "get nodes --output name",
    "get nodes --output jsonpath={.items[*].metadata.name}",
    "get pv --output name",
    "diff --filename /etc/objects",
];

/// The node prints `read` for the API, and `dry` for the dry run. Returns the answers, and how many commands ran.
async fn ask(read: String, dry: &'static str) -> (Vec<String>, usize) {
    let count = Arc::new(Mutex::new(0));
    let counted = count.clone();
    let transport = answering(move |_, look| {
        let Look::Command { argv, .. } = look else {
            panic!("{look:?}")
        };
        *counted.lock().unwrap() += 1;
        let text = match argv[0].as_str() {
            "sh" => &read,
            "timeout" => dry,
            _ => "itself",
        };
        printed(look, text.into()).unwrap()
    });
    let engine = TestEngine::new(transport).await;
    let asks = QUERIES.map(|line| (("m1".into(), command(words(line))), None));
    let answers = look(&engine.site().fleet, None, asks.to_vec()).await;
    let text = |it| String::from_utf8_lossy(stdout(it).unwrap()).into_owned();
    (answers.iter().map(text).collect(), *count.lock().unwrap())
}

const NODES: &str = r#"{"kind": "NodeList", "items": [{"metadata": {"name": "k1"}}]}"#;
const SAME: &str = "namespace/a unchanged (server dry run)\n";

#[tokio::test]
async fn queries_share_one_command_and_equal_requests() {
    let volumes = r#"{"kind": "PersistentVolumeList", "items": []}"#;
    let (answers, commands) = ask(format!("{NODES}\n{volumes}\n"), SAME).await;
    assert_eq!(answers, ["node/k1\n", "k1", "", ""]);
    assert_eq!(commands, 2);
}

#[tokio::test]
async fn a_query_runs_itself_after_an_error_a_part_of_a_list_or_a_change() {
    let changed = "namespace/a unchanged (server dry run)\npod/b configured (server dry run)\n";
    for volumes in [
        r#"{"kind": "Status", "reason": "Forbidden"}"#,
        r#"{"kind": "PersistentVolumeList", "metadata": {"continue": "x"}, "items": []}"#,
    ] {
        let (answers, _) = ask(format!("{NODES}{volumes}"), changed).await;
        assert_eq!(answers, ["node/k1\n", "k1", "itself", "itself"]);
    }
    // Nobody knows which answer is missing.
    assert_eq!(ask(NODES.into(), "").await.0, ["itself"; 4]);
}
