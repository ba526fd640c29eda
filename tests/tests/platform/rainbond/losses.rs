//! What users of Rainbond see when a machine is lost.

use anyhow::{Context as _, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::wait_until;
use arcus_tests::Power;
use serde_json::Value;

use super::{APPLY, Rainbond, SOON};

impl Rainbond<'_> {
    /// The database's machine loses power. Outages are printed, but never asserted, because a busy machine makes them longer.
    pub fn survives(&self) -> Result<()> {
        let power = Power::new(self.world)?;
        let hook = power.hook();
        let hook = hook.to_str().context("the path of the hook")?;
        let words = [
            "-o",
            "json",
            "drill",
            "rainbond-database-power",
            "--accept",
            "outage",
            "--yes",
            "--power-hook",
            hook,
        ];
        let mut ended = None;
        power.while_serving(|| ended = Some(self.checkout.run(&words, APPLY)));
        let ended = ended.context("it has run")??;
        let report: Value =
            serde_json::from_str(&ended.stdout).with_context(|| ended.stderr.clone())?;
        let result = &report["drills"][0];
        let monitors = result["watches"]
            .as_array()
            .with_context(|| format!("{report:#}"))?;
        let ids: Vec<&Value> = monitors.iter().map(|monitor| &monitor["id"]).collect();
        ensure!(
            ids == ["login", "push-and-pull", "application"],
            "{report:#}"
        );
        for monitor in monitors {
            let (id, outage, back) = (
                &monitor["id"],
                &monitor["outage_ms"],
                &monitor["fail_back_ms"],
            );
            eprintln!("          {id}: outage {outage} ms, and {back} ms while restoring");
            ensure!(outage.is_u64(), "{report:#}");
        }
        ensure!(
            result["restored"] == true && report["not_verified"] == serde_json::json!([]),
            "{report:#}"
        );
        if let Some(returned) = power.returned.get() {
            let seconds = returned.elapsed().as_secs();
            eprintln!("          all checks pass {seconds} s after the return of the power");
        }
        let priority = self.field("pod rbd-db-0", ".spec.priorityClassName")?;
        ensure!(
            priority == "arcus-platform",
            "the moved database has no priority"
        );
        self.checkout.nothing_is_left("after the drill", SOON)
    }

    /// Makes the gateways as release 3 had them, with two on one node and none on the last.
    pub fn gateway_is_moved(&self) -> Result<()> {
        let users = Users::on(self.world, "k1")?;
        let kubectl = |words: &str| users.node.kubectl(&format!("-n rbd-system {words}"));
        kubectl(
            r#"patch rbdcomponent rbd-gateway --type merge --patch '{"metadata":{"annotations":{"arcus-placement":null}},"spec":{"affinity":null}}'"#,
        )?;
        let rule = "-n rbd-system get deployment rbd-gateway -o jsonpath='{.spec.template.spec.affinity.podAntiAffinity}'";
        users.until(rule, |rule| rule.trim().is_empty())?;
        kubectl("rollout status deployment rbd-gateway --timeout=170s")?;
        // Without its label, the node does not fit the next pod.
        kubectl("label node k3 kubernetes.io/hostname-")?;
        kubectl("delete pods -l name=rbd-gateway --field-selector spec.nodeName=k3")?;
        let nodes =
            "-n rbd-system get pods -l name=rbd-gateway -o jsonpath='{.items[*].spec.nodeName}'";
        users.until(nodes, |nodes| {
            nodes.split_whitespace().count() == 3 && !nodes.contains("k3")
        })?;
        kubectl("label --overwrite node k3 kubernetes.io/hostname=k3")?;
        // Without a grace period, the pod leaves the API before its container ends.
        let last = self.world.node("k3")?;
        wait_until("the end of the gateway on k3", SOON, || {
            Ok(last.sh("ss -Hltn sport = :7080")?.is_empty())
        })?;
        let verified = self.checkout.run(&["verify", "--no-wait"], SOON)?.code(6)?;
        verified.says("has two; run `arcus apply`")?;
        self.checkout.converged(&[], APPLY)
    }
}
