//! Renews the certificates of control planes before they expire. They are valid for one year.

use crate::config::{Config, layout, paths};
use crate::facts::state::State;
use crate::steps::keys::serving;
use crate::steps::nodes::join::Prepared;
use crate::steps::shared::membership;
use arcus_kubernetes::checks::RENEW_DAYS;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;
use arcus_sdk::timer::Hourly;

/// Time in seconds until the control plane runs again. The kubelet waits up to five minutes if a program failed often.
const RESTART_S: u32 = 360;

fn program() -> FileSpec {
    file(paths::RENEW)
        .content(include_str!("renew.sh"))
        .mode(0o700)
}

/// Renews them earlier than an apply does.
fn timer(cluster: &Cluster<Config>) -> Hourly<'_> {
    let nodes = layout::control_planes(cluster);
    let addresses = Vec::from_iter(nodes.iter().map(|node| node.address.as_str()));
    // With `-`, its failure does not stop the next command.
    let approve = match cluster.config.has_serving_certificates() {
        true => format!("-/bin/sh {}\nExecStart=", paths::APPROVE),
        false => String::new(),
    };
    Hourly {
        name: "arcus-certificates",
        description: "Renew the certificates of Kubernetes before they expire",
        // SELinux and `noexec` let systemd start no program in /var/lib.
        command: format!(
            "{approve}/bin/sh {} when-due {}",
            paths::RENEW,
            addresses.join(" ")
        ),
        nodes,
    }
}

/// Adds the steps that let control planes renew their certificates without Arcus.
pub fn plan_timers(cluster: &Cluster<Config>, prepared: &Prepared, plan: &mut Plan) {
    let timer = timer(cluster);
    for node in &timer.nodes {
        let written = plan
            .file("timer-program", node, program())
            .after(&prepared[&node.name]);
        timer.plan(node, &[written], plan);
    }
}

/// Removes the timer from a node that leaves.
pub fn remove_timer(cluster: &Cluster<Config>, node: &Node, plan: &mut Plan) {
    let timer = timer(cluster);
    if cluster
        .ask_one(node, probe::service(timer.unit()))
        .is_known_and(Option::is_some)
    {
        timer.remove(node, plan);
    }
}

/// Adds the checks `renewal` and `renewal-run`.
pub fn verify_timers(cluster: &Cluster<Config>, checks: &mut Checks) {
    let nodes = layout::control_planes(cluster);
    let service = probe::service("arcus-certificates.service");
    let services = cluster.ask_each(nodes.iter().copied(), service);
    for node in nodes {
        (checks.on(node, "renewal-run")).evaluate(services.of(node), |it| match it {
            Some(service) if service.failed => failed("it has failed, so nothing is renewed"),
            _ => passed("no failure"),
        });
    }
    let programs = Vec::from_iter([program()].into_iter().chain(serving::program(cluster)));
    timer(cluster).verify(cluster, "renewal", &programs, checks);
}

/// Adds steps for control planes whose certificates expire soon, one after the other.
pub fn plan(cluster: &Cluster<Config>, state: &State<'_>, plan: &mut Plan) {
    // After they have expired, etcd has no majority, so the first one could not become healthy alone.
    let is_one_at_a_time = expired(state).is_none();
    let mut before = Vec::new();
    for node in layout::control_planes(cluster) {
        let days = state.certificates(node).known().and_then(days_left);
        if days.is_none_or(|days| days >= RENEW_DAYS) {
            continue;
        }
        let program = plan.file("renewal", node, program()).after(&before);
        let renewed = plan
            .job("renew", node, [paths::RENEW])
            .until(
                [probe::query("certificates", []).on(node)],
                format!("the certificates are valid for {RENEW_DAYS} days or more"),
                10,
            )
            .title("renew the certificates, and restart the control plane")
            .timeout_s(300)
            // The program is usually in sync, and would not pass on the failure of another node.
            .after(before.iter().chain([&program]));
        let healthy = plan
            .wait(
                "member",
                node,
                membership::member_probes(state.leader, node),
                &format!("{} is a healthy member of etcd", node.name),
                RESTART_S,
            )
            .after([&renewed]);
        if is_one_at_a_time {
            before = vec![healthy];
        }
    }
}

/// Refuses a cluster that has stopped with expired certificates. Most steps of an apply would fail without its API.
pub fn expired(state: &State<'_>) -> Option<Problem> {
    let has_expired = |output: &Output| seconds_left(output).iter().any(|left| *left <= 0);
    let members = state.members().iter();
    let names: Vec<&str> = members
        .filter(|node| state.certificates(node).is_known_and(has_expired))
        .map(|node| node.name.as_str())
        .collect();
    if names.is_empty() || state.members().iter().any(|node| state.knows_nodes(node)) {
        return None;
    }
    let message = format!(
        "the API does not answer, and the certificates of {} have expired",
        names.join(", ")
    );
    Some(problem("kubernetes.expired", message).help("run `arcus repair`, which renews them"))
}

/// Days until the first certificate expires; 0 if one has expired. `None`: the output has no certificates.
pub fn days_left(output: &Output) -> Option<u32> {
    let least = seconds_left(output).into_iter().min()?;
    Some(u32::try_from(least / DAY_S).unwrap_or(0))
}

const DAY_S: i64 = 86_400;

/// The time that is left for each certificate that kubeadm renews. Somebody else renews those that are managed externally.
fn seconds_left(output: &Output) -> Vec<i64> {
    if let Some(all) = output.json::<serde_json::Value>() {
        let all = all["certificates"].as_array().into_iter().flatten();
        let own = all.filter(|it| it["missing"] != true && it["externallyManaged"] != true);
        return own.filter_map(|it| it["residualTime"].as_i64()).collect();
    }
    let text = output.text();
    // The second table has the authorities, which are valid for ten years.
    let own = text
        .lines()
        .skip(1)
        .take_while(|line| !line.trim().is_empty());
    own.filter_map(|line| {
        let (_, rest) = line.split_once(" UTC ")?;
        let words: Vec<&str> = rest.split_whitespace().collect();
        (words.last() != Some(&"yes")).then(|| seconds(words.first().copied().unwrap_or_default()))
    })
    .collect()
}

/// Parses the column `RESIDUAL TIME`: `364d`, `2y`, `23h` or `<invalid>`.
fn seconds(left: &str) -> i64 {
    let number = |unit: char| left.strip_suffix(unit)?.parse::<u32>().ok().map(i64::from);
    match (number('y'), number('d')) {
        (Some(years), _) => years * 365 * DAY_S,
        (_, Some(days)) => days * DAY_S,
        _ => i64::from(left != "<invalid>"),
    }
}

/// Evaluates `renew`.
pub fn are_valid(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match days_left(case.get::<Output>(0)?) {
        Some(days) if days >= RENEW_DAYS => met(),
        Some(days) => unmet(format!("a certificate expires in {days} days")),
        None => unmet("`kubeadm certs check-expiration` lists no certificates"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Recorded from kubeadm 1.34.
    const TABLE: &str = "CERTIFICATE                         EXPIRES                  RESIDUAL TIME   CERTIFICATE AUTHORITY   EXTERNALLY MANAGED\n\
        !MISSING! admin.conf                                                                                 \n\
        apiserver                           Dec 22, 2027 23:39 UTC   364d            ca                      no      \n\
        etcd-peer                           Dec 22, 2027 23:39 UTC   29d             etcd-ca                 no      \n\
        \n\
        CERTIFICATE AUTHORITY   EXPIRES                  RESIDUAL TIME   EXTERNALLY MANAGED\n\
        ca                      Dec 19, 2036 23:39 UTC   9d              no      \n";

    fn left(text: &str) -> Option<u32> {
        days_left(&Output {
            status: 0,
            stdout: text.into(),
            stderr: vec![],
            truncated: false,
        })
    }

    #[test]
    fn the_first_certificate_to_expire_counts() {
        assert_eq!(left(TABLE), Some(29));
        assert_eq!(left(&TABLE.replace("29d", "2y")), Some(364));
        assert_eq!(left(&TABLE.replace("29d", "23h")), Some(0));
        assert_eq!(left(&TABLE.replace("29d", "<invalid>")), Some(0));
        assert_eq!(left(""), None);
        let json = r#"{"certificates": [{"residualTime": 0, "missing": true}, {"residualTime": 9, "externallyManaged": true},
            {"residualTime": 2505700}], "certificateAuthorities": [{"residualTime": 9}]}"#;
        assert_eq!(left(json), Some(29));
        assert_eq!(left(&json.replace("2505700", "-90000")), Some(0));
    }
}
