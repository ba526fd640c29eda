//! A real Kubernetes on three bare machines, each with every role. Arcus is killed while it builds the cluster.
//! Ordinary applications run there, survive the replacement of a machine, and get their files back from a backup.

mod access;
pub mod applications;
pub mod hardening;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{KUBECTL, World, wait_until};
use arcus_tests::{Checkout, Ended, Running, Scenes};

use crate::storage::promises;

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(600);
/// Longest time for other commands.
const SOON: Duration = Duration::from_secs(180);
/// A stand-in for broken connections: each request to the virtual address fails once, except that for `/readyz`.
const FAILS_ONCE: &str = r#"#!/bin/sh
case "$*" in *"--server "* | *readyz* | *--client*) exec /usr/bin/kubectl "$@" ;; esac
mkdir "/run/broken.$(echo "$*" | cksum)" 2>/dev/null || exec /usr/bin/kubectl "$@"
echo 'Unable to connect to the server: connection reset by peer' >&2
exit 1
"#;
/// A stand-in for a busy node: the gateway's health check times out once, but never for keepalived.
const LATE_ONCE: &str = r#"#!/bin/sh
case "$*" in *"--max-time 1 "*)
    grep -q keepalived /proc/self/cgroup || ! mkdir /run/late 2>/dev/null || exit 28 ;;
esac
exec /usr/bin/curl.real "$@"
"#;

/// Scenes for which CI has no time. They need a cluster without claims, and delete their application.
pub fn details(world: &World, checkout: &Checkout<'_>, scenes: &mut Scenes) -> Result<()> {
    let cluster = Cluster { checkout, world };
    let users = &Users::on(world, "k2")?;
    scenes.require("start an ordinary application", || {
        applications::run_unchanged(users)
    });
    scenes.play(
        "broken connections to the API do not change the plan",
        || cluster.repeats_broken_queries(),
    );
    scenes.play("one late health check does not change the plan", || {
        cluster.repeats_a_late_check()
    });
    scenes.play("a plan reads the API through one `kubectl`", || {
        cluster.reads_together()
    });
    scenes.play("its Ingress gets TLS from a Secret", || {
        applications::get_tls_from_a_secret(users)
    });
    scenes.play("no Service takes a used port", || {
        applications::never_take_a_used_port(users)
    });
    scenes.play("the controller cannot change the image of a pod", || {
        applications::keep_their_image(users)
    });
    scenes.play("the files of a deleted claim stay", || {
        let others = "delete ingress/shop svc/shop svc/port-22 svc/port-6443 svc/port-8080";
        users.until(&format!("{others} --ignore-not-found"), |_| true)?;
        applications::delete(users)?;
        applications::keep_the_files_of_a_deleted_claim(users, checkout)
    });
    scenes.play(
        "killed during a drill: `drill restore` removes its application",
        || cluster.forgets_its_application(),
    );
    Ok(())
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn builds_kubernetes_for_an_application_that_stays_up() {
    let world = promises::lab(&[]).expect("a lab");
    hardening::remove_user_etcd(&world).expect("bare machines");
    let cluster = Cluster {
        checkout: &Checkout::new(&world, &promises::example()).expect("a checkout"),
        world: &world,
    };
    let mut scenes = Scenes::default();
    scenes.play(
        "the first plan fits on a page, and nothing is blocked",
        || {
            let plan = cluster.checkout.run(&["plan"], SOON)?.code(0)?.stdout;
            ensure!(
                plan.lines().count() <= 52 && !plan.contains("blocked"),
                "{plan}"
            );
            Ok(())
        },
    );
    scenes.play("before the first apply, verify has one line", || {
        let said = cluster.checkout.run(&["verify"], SOON)?.code(6)?.stdout;
        ensure!(
            said.lines().count() == 1 && said.contains("installed nothing"),
            "{said}"
        );
        Ok(())
    });
    scenes.play("killed during `kubeadm init`", || {
        let ended = cluster.killed_at("begin   create the cluster with Kubernetes")?;
        ended.looks_healthy().map(drop)
    });
    scenes.play("killed while a control plane joins", || {
        // The work of the killed run continues on the nodes, so they can change after the refresh of this one.
        cluster
            .killed_at("begin   add k2 as control plane")
            .map(drop)
    });
    scenes.require(
        "the next apply continues, and the next plan is empty",
        || cluster.checkout.converged(&[], APPLY),
    );
    scenes.play("all nodes are Ready in one cluster", || cluster.is_ready());
    scenes.play("the operator uses `kubectl` with a kubeconfig file", || {
        cluster.gives_access()
    });
    scenes.play("the cluster passes the checks of CIS", || {
        hardening::holds(&world)
    });
    let users = Users::on(&world, "k2").expect("a node");
    scenes.play("a colleague stays in one namespace", || {
        super::tenant::stays_in_the_namespace(&users, cluster.checkout)
    });
    scenes.play("an ordinary application runs unchanged", || {
        applications::run_unchanged(&users)
    });
    scenes.play(
        "other machines reach no internal port, pod or ClusterIP",
        || access::only_public_ports_are_open(&world),
    );
    scenes.play(
        "only nodes send into the tunnel, or use our router id",
        || access::only_nodes_use_tunnels_and_vrrp(&world),
    );
    scenes.play("a trusted machine reaches all but the storage", || {
        access::the_list_opens_all_but_the_storage(&world, cluster.checkout)
    });
    scenes.play("a claim is mounted on one node during a rollout", || {
        applications::write_on_one_node_at_a_time(&users)
    });
    scenes.play("delete the application", || applications::delete(&users));
    scenes.play("a claim returns from its backup", || {
        promises::add_backups(&world, cluster.checkout)?;
        promises::claim_returns_from_its_backup(&world, &users, cluster.checkout)
    });
    scenes.play("a claim with mixed modes has one writer", || {
        promises::mixed_modes_have_one_writer(&users)?;
        promises::read_only_claim_refuses_writes(&users)
    });
    scenes.play(
        "a fenced node writes nothing, although its writer lives",
        || promises::fence_stops_a_living_writer(&world),
    );
    scenes.play("a dead machine is replaced, and no write is lost", || {
        crate::life::replace_a_dead_machine(&world, cluster.checkout)
    });
    scenes.end();
    world.stop().expect("the end of the lab");
}

struct Cluster<'w> {
    checkout: &'w Checkout<'w>,
    world: &'w World,
}

impl Cluster<'_> {
    /// Kills Arcus two seconds after it reports this step.
    fn killed_at(&self, line: &str) -> Result<Ended> {
        let mut running = self.checkout.start(&["apply", "--yes", "--no-verify"])?;
        running.says(line, APPLY)?;
        std::thread::sleep(Duration::from_secs(2));
        running.kill()
    }

    fn is_ready(&self) -> Result<()> {
        let nodes = self.world.node("k1")?.sh(&format!(
            "{KUBECTL} get nodes -o jsonpath='{{range .items[*]}}{{.metadata.name}} {{end}}' && \
             {KUBECTL} wait --for=condition=Ready nodes --all --timeout=60s >&2"
        ))?;
        ensure!(nodes.trim() == "k1 k2 k3", "{nodes}");
        Ok(())
    }

    fn repeats_broken_queries(&self) -> Result<()> {
        let leader = self.world.node("k1")?;
        leader.sh(&format!(
            "install /dev/stdin /usr/sbin/kubectl << 'END'\n{FAILS_ONCE}END"
        ))?;
        let planned = self
            .checkout
            .nothing_is_left("with broken connections", SOON);
        // This fails if no connection was broken.
        leader.sh("rm /usr/sbin/kubectl && rmdir /run/broken.*")?;
        planned
    }

    fn repeats_a_late_check(&self) -> Result<()> {
        let holder = self.world.node("k1")?;
        holder.sh(&format!(
            "install /dev/stdin /usr/bin/curl.late << 'END'\n{LATE_ONCE}END"
        ))?;
        holder.sh("cd /usr/bin && cp curl curl.real && mv curl.late curl")?;
        let planned = self.checkout.nothing_is_left("after a late check", SOON);
        // This fails if no check was late.
        holder.sh("mv /usr/bin/curl.real /usr/bin/curl && rmdir /run/late")?;
        planned
    }

    fn reads_together(&self) -> Result<()> {
        let leader = self.world.node("k1")?;
        let noting = r#"echo "$*" >>/run/started; exec /usr/bin/kubectl "$@""#;
        leader.sh(&format!(
            "install /dev/stdin /usr/sbin/kubectl << 'END'\n#!/bin/sh\n{noting}\nEND"
        ))?;
        let mut started = String::new();
        // While the API is slow, the queries rightly run one by one.
        let found = wait_until("a plan without single queries", SOON, || {
            self.checkout.nothing_is_left("through the proxy", SOON)?;
            started = leader.sh("cat /run/started && rm /run/started")?;
            // Secrets never pass the proxy, because their data must stay on the node.
            let mut others = started.lines().filter(|it| !it.contains(" get secrets "));
            Ok(started.contains(" proxy ")
                && !others.any(|it| it.contains("jsonpath") || it.contains("?limit="))
                && !started.contains(" diff "))
        });
        leader.sh("rm /usr/sbin/kubectl")?;
        found.map(drop).map_err(|error| error.context(started))
    }

    /// Runs the `kubectl` of a node on the operator's machine, which needs none of its own.
    fn gives_access(&self) -> Result<()> {
        let file = self.checkout.folder().join("demo.conf");
        self.checkout
            .run(&["kubeconfig", "--out", "demo.conf"], SOON)?
            .code(0)?;
        let mode = fs::metadata(&file)?.permissions().mode() & 0o777;
        ensure!(mode == 0o600, "the file has mode {mode:o}");
        let printed = self.checkout.run(&["kubeconfig"], SOON)?.code(0)?.stdout;
        ensure!(
            printed == fs::read_to_string(&file)?,
            "the printed file differs from the written one"
        );
        let program = self.world.node("k1")?.upper().join("usr/bin/kubectl");
        let mut kubectl = self.world.operator(self.world.outside(&program));
        kubectl
            .env("HOME", self.checkout.folder())
            .arg("--kubeconfig")
            .arg(&file)
            .args(["get", "nodes", "--output=name"]);
        Running::start("kubectl".into(), &mut kubectl)?
            .end(SOON)?
            .code(0)?
            .says("node/k3")
            .map(drop)
    }

    fn forgets_its_application(&self) -> Result<()> {
        let control = self.world.node("k2")?;
        let exists = || {
            let namespace = format!("{KUBECTL} get namespace arcus-drill");
            Ok(control.sh(&namespace).is_ok())
        };
        let words = [
            "drill",
            "app-gateway-isolate",
            "--accept",
            "outage",
            "--yes",
        ];
        let drill = self.checkout.start(&words)?;
        wait_until("the application starts", SOON, exists)?;
        drill.kill()?;
        self.checkout
            .run(&["drill", "restore"], SOON)?
            .code(0)?
            .says("restored: app-gateway-isolate on k1")?;
        ensure!(!exists()?, "the application still exists");
        control.sh("[ ! -e /srv/shared/arcus-drill ]").map(drop)
    }
}
