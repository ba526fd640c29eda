//! Adds the keys of release 1 to the JSON output, beside today's.

use serde_json::{Map, Value};

/// Today's problem codes, with those of release 1.
const CODES: [(&str, &str); 9] = [
    ("cluster.default-role", "cluster.gateways-default"),
    ("cluster.no-lock-nodes", "cluster.no-manager"),
    ("cluster.no-virtual-address", "cluster.vip-wanted"),
    ("migrate.may_replace", "migrate.over"),
    ("plugin.goal-missing", "plugin.no-judge"),
    ("rainbond.bootstrap-unknown", "rainbond.seat-unknown"),
    ("service.blocked-running", "service.held-running"),
    ("trust.not-accepted", "trust.not-met"),
    ("trust.unusable-record", "trust.met-unusable"),
];

/// The codes that `cluster.node-count` replaced, by the name that relaxes the problem.
const COUNTS: [(&str, &str); 4] = [
    ("compute-count", "cluster.compute-count"),
    ("manage-count", "cluster.manager-count"),
    ("network-count", "cluster.network-nodes"),
    ("storage-count", "cluster.storage-count"),
];

/// Adds former keys to the object that a command prints.
pub fn add_former_keys(output: &mut Map<String, Value>) {
    if let Some(restored) = output.get("restored").or(output.get("restored_first")) {
        let restored = restored.clone();
        output.insert("taken_back".into(), restored);
    }
    output.values_mut().for_each(add_below);
    // An error has the code of its first detail, and only that has the name that relaxes it.
    if let Some(Value::Object(error)) = output.get_mut("error")
        && let Some(first) = error.get("diagnostics").and_then(|all| all.get(0))
        && first.get("code") == error.get("code")
        && let Some(former) = first.get("former_code").cloned()
    {
        error.insert("former_code".into(), former);
    }
}

fn add_below(value: &mut Value) {
    let former = [
        ("blackout_ms", value.get("outage_ms").cloned()),
        ("former_code", former_code(value).map(Value::from)),
        ("former_id", former_check(value).map(Value::from)),
    ];
    match value {
        Value::Array(items) => items.iter_mut().for_each(add_below),
        Value::Object(object) => {
            object.values_mut().for_each(add_below);
            let former = former.into_iter();
            object.extend(former.filter_map(|(key, value)| Some((key.to_owned(), value?))));
        }
        _ => {}
    }
}

fn former_code(problem: &Value) -> Option<&'static str> {
    problem.get("message")?;
    let (table, today) = match problem["code"].as_str()? {
        "cluster.node-count" => (&COUNTS[..], problem["relax"].as_str()?),
        code => (&CODES[..], code),
    };
    let found = table.iter().find(|(known, _)| *known == today);
    found.map(|(_, former)| *former)
}

fn former_check(check: &Value) -> Option<String> {
    check.get("result")?;
    Some(match (check["plugin"].as_str()?, check["id"].as_str()?) {
        ("gateway-keepalived", id) => format!("managers-{}", id.strip_prefix("control-plane-")?),
        ("platform-rainbond-5", "network") => "deployed".into(),
        ("platform-rainbond-5", "network-service") => "service".into(),
        ("preflight", "disk-free") => "disk-room".into(),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn printed(mut output: Value) -> Value {
        add_former_keys(output.as_object_mut().unwrap());
        output
    }

    #[test]
    fn drills_have_the_former_keys_beside_todays() {
        let output = printed(json!({
            "restored_first": ["vip-stop"],
            "drills": [{ "outage_ms": 800, "restored": true, "watches": [{ "outage_ms": null }] }],
        }));
        let wanted = json!({
            "restored_first": ["vip-stop"],
            "taken_back": ["vip-stop"],
            "drills": [{
                "outage_ms": 800,
                "blackout_ms": 800,
                "restored": true,
                "watches": [{ "outage_ms": null, "blackout_ms": null }],
            }],
        });
        assert_eq!(output, wanted);
        assert_eq!(printed(json!({ "restored": [] }))["taken_back"], json!([]));
    }

    #[test]
    fn only_renamed_checks_have_a_former_id() {
        let former = |plugin: &str, id: &str| {
            let check = json!({ "plugin": plugin, "id": id, "result": "passed" });
            printed(json!({ "checks": [check] }))["checks"][0]["former_id"].take()
        };
        let id = "control-plane-answers";
        assert_eq!(former("gateway-keepalived", id), "managers-answers");
        assert_eq!(former("gateway-other", id), Value::Null);
        assert_eq!(former("gateway-keepalived", "answers"), Value::Null);
    }
}
