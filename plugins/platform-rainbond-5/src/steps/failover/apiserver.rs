//! The port of the Kubernetes API. On managers, the gateway listens on 6443 and forwards to the APIs on 6442. Some builds of 5.0 let the API
//! use 6443 as well, and then it answers only at the node's own address.

use crate::config::{Config, member, paths};
use crate::facts::installed;
use arcus_sdk::prelude::*;

/// Port of the gateway.
pub const GATEWAY_PORT: u16 = 6443;
/// Port of the API behind the gateway.
const API_PORT: u16 = 6442;
pub const UNIT: &str = "kube-apiserver.service";

/// The lines of the API among the settings of all Kubernetes services.
fn section(lines: &[&str]) -> Option<std::ops::Range<usize>> {
    let from = lines
        .iter()
        .position(|line| line.trim_end() == "- name: kube-apiserver")?;
    let length = lines[from + 1..]
        .iter()
        .position(|line| line.starts_with("- name:"))
        .unwrap_or(lines.len() - from - 1);
    Some(from..from + 1 + length)
}

/// The port of the API in these settings. `None`: they have no API.
pub fn port(text: &str) -> Option<u16> {
    let lines: Vec<&str> = text.lines().collect();
    let configured = lines[section(&lines)?]
        .iter()
        .find_map(|line| installed::value(line, "--secure-port=", &['"']));
    // Kubernetes uses 6443 by default.
    Some(
        configured
            .map_or(Some(GATEWAY_PORT), |(_, port)| port.parse().ok())
            .unwrap_or_default(),
    )
}

/// The settings with the API on port 6442. `None`: they have an unknown form.
fn with_free_port(text: &str) -> Option<String> {
    if port(text)? != GATEWAY_PORT {
        return Some(text.to_owned());
    }
    let lines: Vec<&str> = text.lines().collect();
    let section = section(&lines)?;
    let has_option = lines[section.clone()]
        .iter()
        .any(|line| line.contains("--secure-port="));
    // An option of the API, not of docker: it comes after the name of the image.
    let argument = |line: &str| {
        [
            "--insecure-bind-address",
            "--insecure-port",
            "--advertise-address",
            "--etcd-servers",
        ]
        .iter()
        .any(|word| line.trim_start().starts_with(word))
    };
    let place = section
        .clone()
        .find(|place| argument(lines[*place]))
        .filter(|_| !has_option);
    if !has_option && place.is_none() {
        return None;
    }
    let mut out = String::with_capacity(text.len() + 32);
    for (at, line) in lines.iter().enumerate() {
        if place == Some(at) {
            let indent = &line[..line.len() - line.trim_start().len()];
            out += &format!("{indent}--secure-port={API_PORT}\n");
        }
        let line = match section.contains(&at) {
            true if line.trim() == format!("port: {GATEWAY_PORT}") => {
                line.replace(&GATEWAY_PORT.to_string(), &API_PORT.to_string())
            }
            true => line.replace(
                &format!("--secure-port={GATEWAY_PORT}"),
                &format!("--secure-port={API_PORT}"),
            ),
            false => (*line).to_owned(),
        };
        out += &line;
        out.push('\n');
    }
    if !text.ends_with('\n') {
        out.pop();
    }
    Some(out)
}

/// Moves the API to port 6442, on one manager after the other.
pub fn plan(
    cluster: &Cluster<Config>,
    settings: &PerNode<Observed<Option<FileFact>>>,
    plan: &mut Plan,
) {
    if !cluster.config.version.may_clash_with_gateway() {
        return;
    }
    for node in member::managers(cluster) {
        // The next manager follows when this one's API answers.
        let in_turn = |step: Planned| {
            step.needs(milestone::PLATFORM_JOINED, [node])
                .rolling("kubernetes-api")
        };
        let file = match settings.of(node) {
            Known(None) => {
                plan.deferred("api-port", node, "Rainbond is installed there", &["file"])
            }
            unknown @ Unknown(_) => plan
                .file("api-port", node, file(paths::KUBERNETES))
                .known(unknown),
            Known(Some(found)) => match with_free_port(&found.text()) {
                // Keep mode and owner of the file.
                Some(text) => {
                    let corrected = file(paths::KUBERNETES)
                        .content(text)
                        .mode(found.mode)
                        .owner(&found.owner, &found.group);
                    plan.file("api-port", node, corrected.keep_original())
                }
                None => {
                    let message = format!(
                        "{} on {} lets the Kubernetes API use port {GATEWAY_PORT}, which the gateway needs, and has an unknown form",
                        paths::KUBERNETES,
                        node.name
                    );
                    plan.warn(problem("rainbond.port-by-hand", message).on(node).help(format!("set --secure-port={API_PORT} and the port of its endpoint there, run `node service update` and restart {UNIT}, one manager after the other")));
                    continue;
                }
            },
        };
        let file =
            in_turn(file.title("move the Kubernetes API from port 6443, which the gateway needs"));
        let update = plan
            .command("api-update", node, [paths::NODE_TOOL, "service", "update"])
            .ignore_exit_status()
            .until(
                [probe::content(paths::KUBERNETES_UNIT, 65_536).on(node)],
                format!("the unit of the Kubernetes API has port {API_PORT}"),
                30,
            )
            .title("update the units of Rainbond's services (node service update)")
            .after([&file]);
        let update = in_turn(update);
        let answers = [
            probe::service_with(UNIT, [paths::KUBERNETES_UNIT]).on(node),
            probe::query("kubernetes-health", []).on(node),
            probe::sockets().on(node),
        ];
        let restart = plan
            .service("api-run", node, UNIT)
            .newer_than([paths::KUBERNETES_UNIT])
            .until(
                answers,
                format!(
                    "the Kubernetes API on {} uses port {API_PORT}, and the gateway {GATEWAY_PORT}",
                    node.name
                ),
                120,
            )
            .title(format!("restart {UNIT}"))
            .after([&update]);
        in_turn(restart);
    }
}

/// Evaluates `api-update`.
pub fn updated(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match case.get::<Option<FileFact>>(0)? {
        Some(unit) if unit.text().contains(&format!("--secure-port={API_PORT}")) => met(),
        Some(_) => unmet(format!("{UNIT} does not have --secure-port={API_PORT}")),
        None => unmet(format!("there is no {UNIT}")),
    }
}

/// Evaluates `api-run`.
pub fn runs(_: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    installed::runs_with_new_settings(case)?;
    let output = case.query("kubernetes-health")?;
    if output.status != 0 {
        return unmet(format!(
            "it does not answer: {}",
            output.error_text().lines().next().unwrap_or_default()
        ));
    }
    let sockets = case.fact(probe::sockets())?;
    let is_open = |port: u16| {
        sockets
            .iter()
            .any(|socket| socket.tcp && socket.port == port)
    };
    match (is_open(API_PORT), is_open(GATEWAY_PORT)) {
        (true, true) => met(),
        (false, _) => unmet(format!("no program listens on port {API_PORT}")),
        (true, false) => unmet(format!(
            "the gateway does not listen on port {GATEWAY_PORT} yet"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "version: '2.1'\nservices:\n- name: kube-apiserver\n  endpoints:\n  - name: APISERVER_ENDPOINTS\n    port: 6443\n  start: >-\n    docker run --name kube-apiserver\n    goodrain.me/kube-apiserver:v1.10.11\n    --insecure-port=8181\n    --etcd-servers=x\n- name: kube-scheduler\n  endpoints:\n  - name: SCHEDULER_ENDPOINTS\n    port: 6443\n";

    #[test]
    fn only_the_lines_of_the_api_change() {
        assert_eq!(port(OLD), Some(6443));
        let new = with_free_port(OLD).unwrap();
        assert_eq!(port(&new), Some(6442));
        assert!(new.contains("    goodrain.me/kube-apiserver:v1.10.11\n    --secure-port=6442\n    --insecure-port=8181\n"), "{new}");
        assert!(
            new.contains("APISERVER_ENDPOINTS\n    port: 6442\n")
                && new.ends_with("SCHEDULER_ENDPOINTS\n    port: 6443\n"),
            "{new}"
        );
        assert_eq!(with_free_port(&new).unwrap(), new);
        let configured = OLD.replace("--insecure-port=8181", "--secure-port=6443");
        assert_eq!(port(&with_free_port(&configured).unwrap()), Some(6442));
    }

    #[test]
    fn settings_of_unknown_form_are_not_changed() {
        assert_eq!(port("services: []\n"), None);
        assert_eq!(
            with_free_port(
                &OLD.replace("--insecure-port=8181", "--x")
                    .replace("--etcd-servers=x", "--y")
            ),
            None
        );
    }
}
