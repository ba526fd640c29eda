//! Renews certificates. They are valid for one year, and RKE2 renews them only when its service starts.

use crate::config::Config;
use crate::nodes;
use crate::state::{State, unit};
use arcus_sdk::prelude::*;

/// Time limit of a restart in seconds, and time until the node is Ready.
const RESTART_S: u32 = 600;

/// Lines of `rke2 certificate check` about certificates that a restart renews. Those of the authorities are valid for ten
/// years and stay.
fn own_lines(output: &Output) -> Vec<String> {
    let text = format!("{}\n{}", output.text(), output.error_text());
    let is_own = |line: &&str| line.contains("certificate ") && !line.contains("-ca@");
    text.lines().filter(is_own).map(str::to_owned).collect()
}

/// Whether a start of the service now would renew a certificate. The limit depends on the release.
fn is_due(output: &Output) -> bool {
    let is_due = |line: &String| line.contains("will expire within") || line.contains("expired at");
    own_lines(output).iter().any(is_due)
}

/// As [`is_due`], for a node that has answered.
pub fn expire(answer: &Observed<Output>) -> bool {
    answer.is_known_and(is_due)
}

/// When the first certificate expires, such as `2027-12-22T23:39:00Z`, and whether a restart renews it.
pub fn first_expiry(output: &Output) -> Option<(String, bool)> {
    let time = |line: &String| {
        let (_, time) = line.rsplit_once(" at ")?;
        Some(time.trim_end_matches(['"', ' ']).to_owned())
    };
    let first = own_lines(output).iter().filter_map(time).min()?;
    Some((first, is_due(output)))
}

/// Restarts the service.
pub fn renew(state: &State<'_>, node: &Node, after: &Planned, plan: &mut Plan) -> Planned {
    let mut requests = nodes::is_ready_requests(state, node);
    requests.push(probe::query("certificates", []).on(node));
    plan.command("renew", node, ["systemctl", "restart", unit(node)])
        .until(
            requests,
            format!("{} is Ready with new certificates", node.name),
            RESTART_S,
        )
        .title("restart RKE2, which renews its certificates")
        .timeout_s(RESTART_S)
        .after([after])
}

/// Evaluates `renew`.
pub fn are_renewed(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult {
    match is_due(case.query("certificates")?) {
        true => unmet("a certificate expires soon"),
        false => nodes::is_ready(cluster, case),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(text: &str) -> Output {
        Output {
            status: 0,
            stdout: vec![],
            stderr: text.into(),
            truncated: false,
        }
    }

    #[test]
    fn only_certificates_that_a_restart_renews_count() {
        let fine = "time=\"2026-12-22T23:39:00Z\" level=info msg=\"client-kubelet.crt: certificate system:node:k1 (ClientAuth) is ok, expires at 2027-12-22T23:39:00Z\"\n";
        let soon = "time=\"2026-12-22T23:39:00Z\" level=warning msg=\"client-admin.crt: certificate system:admin (ClientAuth) will expire within 120 days at 2027-02-01T10:00:00Z\"\n";
        let authority = "time=\"2026-12-22T23:39:00Z\" level=warning msg=\"client-admin.crt: certificate rke2-client-ca@1749726675 (CertSign) will expire within 120 days at 2027-01-01T10:00:00Z\"\n";
        let of = |text: &str| first_expiry(&output(text));
        assert_eq!(of(fine), Some(("2027-12-22T23:39:00Z".into(), false)));
        assert_eq!(of(&[fine, authority].concat()), of(fine));
        assert_eq!(
            of(&[fine, soon].concat()),
            Some(("2027-02-01T10:00:00Z".into(), true))
        );
        assert_eq!(of(""), None);
    }
}
