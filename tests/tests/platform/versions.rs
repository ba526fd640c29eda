//! Rainbond's versions and sources on real nodes, from bare machines to a verified cluster: version 5.0 with the port
//! of Kubernetes' API, an offline bundle, and separate gateways with an external database.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use arcus_lab::{NodeSpec, World, nodes_of, standin, wait_until};
use arcus_tests::{Checkout, Ended, Scenes, bare, root};

/// Time limit for an apply.
const LIMIT: Duration = Duration::from_secs(400);
/// Time limit for other commands.
const LOOK: Duration = Duration::from_secs(180);
const NAMES: [&str; 5] = [
    "kubeapi.goodrain.me",
    "goodrain.me",
    "repo.goodrain.me",
    "lang.goodrain.me",
    "maven.goodrain.me",
];
const VIP: &str = "10.99.0.100";
/// Seconds after which a node without reports is `unknown`.
const UNKNOWN: u64 = 15;

fn example(name: &str) -> PathBuf {
    root()
        .join("examples/rainbond-5")
        .join(name)
        .join("cluster.yaml")
}

fn sh(world: &World, node: &str, line: &str) -> Result<String> {
    world
        .node(node)?
        .sh(line)
        .with_context(|| format!("on {node}"))
}

/// Applies, verifies, and requires an empty plan.
fn apply_and_verify(operator: &Checkout<'_>, words: &[&str]) -> Result<Ended> {
    let applied = operator
        .run(&[words, &["apply", "--yes"]].concat(), LIMIT)?
        .code(0)?;
    operator.nothing_is_left_with(words, "applied and verified", LOOK)?;
    Ok(applied)
}

/// `verify` must fail with these messages.
fn verify_fails(operator: &Checkout<'_>, words: &[&str], says: &[&str]) -> Result<()> {
    let mut ended = operator
        .run(&[words, &["verify"]].concat(), LIMIT)?
        .code(6)?;
    for say in says {
        ended = ended.says(say)?;
    }
    Ok(())
}

fn installer_never_started(world: &World) -> Result<()> {
    let log = "cat /var/log/standin-grctl-init.log 2> /dev/null || true";
    ensure!(
        sh(world, "manage01", log)?.is_empty(),
        "the installer started"
    );
    Ok(())
}

/// The address of a name on a node, from its hosts file or name server.
fn resolves_to(world: &World, node: &str, name: &str, wanted: &str) -> Result<()> {
    let found = sh(
        world,
        node,
        &format!("getent ahostsv4 {name} | cut -d' ' -f1 | sort -u"),
    )?;
    ensure!(
        found.trim() == wanted,
        "{name} leads to {} on {node}",
        found.trim()
    );
    Ok(())
}

/// Asks a node's name server directly.
fn name_server_resolves(world: &World, node: &str, name: &str, wanted: &str) -> Result<()> {
    let address = world.node(node)?.address();
    let said = sh(
        world,
        node,
        &format!("busybox nslookup {name} {address} 2>&1 || true"),
    )?;
    ensure!(
        said.lines()
            .any(|line| line.contains(wanted) && line.contains("Address")),
        "the name server of {node} says of {name}:\n{said}"
    );
    Ok(())
}

/// Arcus can log in on any port, but Rainbond's installer cannot.
fn other_ssh_port(world: &World, file: &Path) -> Result<()> {
    let operator = Checkout::new(world, file)?.with_grctl("grctl-5.0");
    let address = "address: 10.99.0.22,";
    operator.replace(address, &format!("{address} ssh: {{ port: 2222 }},"))?;
    let known_hosts = operator.folder().join("known_hosts");
    let keys = std::fs::read_to_string(&known_hosts)?;
    std::fs::write(
        &known_hosts,
        keys.replace("10.99.0.22 ", "[10.99.0.22]:2222 "),
    )?;
    let setting = "/etc/ssh/sshd_config.d/port.conf";
    let restart = "systemctl restart ssh";
    sh(
        world,
        "compute02",
        &format!("echo 'Port 2222' > {setting} && {restart}"),
    )?;
    let refused = operator.run(&["plan"], LOOK);
    sh(world, "compute02", &format!("rm {setting} && {restart}"))?;
    world.wait_ssh(&["compute02"], LOOK)?;
    refused?
        .code(3)?
        .says("rainbond.ssh-port")?
        .says("port 22 of compute02")
        .map(drop)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-5"]
fn rainbond_5_0_moves_kubernetes_api_to_another_port() -> Result<()> {
    let file = example("5.0");
    let world = bare(&nodes_of(&file)?, |options| {
        options.knob("apiserver-port", "6443\n")
    })?;
    let operator = Checkout::new(&world, &file)?.with_grctl("grctl-5.0");
    let mut scenes = Scenes::default();
    scenes.play("an installer of another version is refused", || {
        let other = Checkout::new(&world, &file)?;
        let ended = other.run(&["apply", "--yes"], LIMIT)?.code(1)?;
        ended
            .says("rainbond.version-differs")?
            .says("the installer is for Rainbond 5.1, but the file has version 5.0")?;
        installer_never_started(&world)
    });
    scenes.play("a node without SSH on port 22 is refused", || {
        other_ssh_port(&world, &file)
    });
    scenes.play("apply and verify", || {
        let applied = apply_and_verify(&operator, &[])?;
        // The installer loses nodes that are installed at the same time.
        let inventory = sh(
            &world,
            "manage01",
            "cat /opt/rainbond/rainbond-ansible/inventory/hosts",
        )?;
        for node in world.nodes() {
            let entry = format!("ansible_host={}", node.address());
            ensure!(
                inventory.split_whitespace().any(|word| word == entry),
                "the inventory has lost {}:\n{inventory}",
                node.name()
            );
        }
        // Managers change one at a time. Each must answer before the next one.
        let mut turns: Vec<&str> = Vec::new();
        for line in applied.stderr.lines() {
            let node = line.split_whitespace().nth(1).unwrap_or_default();
            let moves = line.contains("  begin   move the Kubernetes API from port 6443");
            let runs = ["done   ", "in sync"]
                .iter()
                .any(|word| line.contains(&format!("  {word} restart kube-apiserver.service")));
            match (moves, runs) {
                (true, _) => turns.push(node),
                (_, true) => ensure!(
                    turns.last() == Some(&node),
                    "{node} was not the last to be moved:\n{}",
                    applied.stderr
                ),
                _ => {}
            }
        }
        turns.sort_unstable();
        ensure!(
            turns == ["manage01", "manage02", "manage03"],
            "moved: {turns:?}"
        );
        Ok(())
    });
    scenes.play("the gateway uses port 6443 on every manager", || {
        for manager in ["manage01", "manage02", "manage03"] {
            let listening = sh(&world, manager, "ss -Hltn | awk '{ print $4 }'")?;
            for port in ["0.0.0.0:6443", ":6442"] {
                ensure!(
                    listening.lines().any(|line| line.ends_with(port)),
                    "nothing listens on port {port} of {manager}:\n{listening}"
                );
            }
            sh(
                &world,
                manager,
                "test -e /opt/rainbond/conf/k8s-master.yaml.arcus-original",
            )?;
        }
        sh(
            &world,
            "compute01",
            &format!("curl -fsS -m 5 http://{VIP}:6443/ > /dev/null"),
        )
        .map(drop)
    });
    scenes.play("all names resolve to the virtual address", || {
        for node in world.nodes() {
            for name in NAMES.iter().chain(&["region.goodrain.me"]) {
                resolves_to(&world, node.name(), name, VIP)?;
            }
            name_server_resolves(&world, node.name(), "anything.goodrain.me", VIP)?;
            // The other lines of the installer stay.
            sh(&world, node.name(), "grep -q '^# Ansible inventory hosts BEGIN$' /etc/hosts && grep -q localhost /etc/hosts")?;
        }
        Ok(())
    });
    scenes.play("the console has the right addresses", || {
        let row = sh(&world, "manage01", "docker exec -i rbd-db mysql -Ne 'SELECT url, wsurl, tcpdomain FROM console.region_info'")?;
        ensure!(row.trim() == format!("https://region.goodrain.me:8443\tws://{VIP}:6060\t{VIP}"), "the row is {row}");
        Ok(())
    });
    scenes.play("verify finds wrong addresses, and apply corrects them", || {
        sh(&world, "compute01", "sed -i 's/^10.99.0.100 /10.99.0.11 /' /etc/hosts")?;
        sh(&world, "manage02", "sed -i 's/recoders=goodrain.me=10.99.0.100/recoders=goodrain.me=10.99.0.11/' /opt/rainbond/conf/dns.yaml && node service update")?;
        sh(&world, "compute02", "sed -i 's/--endpoints=[^ ]*/--endpoints=http:\\/\\/10.99.0.11:2379/' /opt/rainbond/scripts/start-etcd-proxy.sh")?;
        sh(&world, "manage01", "docker exec -i rbd-db mysql -e \"UPDATE console.region_info SET tcpdomain='10.99.0.11'\"")?;
        name_server_resolves(&world, "manage02", "goodrain.me", "10.99.0.11")?;
        verify_fails(
            &operator,
            &[],
            &[
                "/etc/hosts has other addresses than 10.99.0.100",
                "goodrain.me points to 10.99.0.11",
                "start-etcd-proxy.sh has http://10.99.0.11:2379",
                "tcpdomain is 10.99.0.11, not 10.99.0.100",
            ],
        )?;
        apply_and_verify(&operator, &[])?;
        name_server_resolves(&world, "manage02", "goodrain.me", VIP)
    });
    scenes.play("a manager that would not join etcd is refused", || {
        let text = operator.text()?;
        let compute = "  - { name: compute01,";
        let manager = "  - { name: manage04, address: 10.99.0.110, roles: [manage] }\n";
        operator.replace(compute, &format!("{manager}{compute}"))?;
        operator.replace("    - cpu\n", "    - cpu\n    - manage-count\n")?;
        let refused = operator.run(&["plan"], LOOK);
        operator.write(&text)?;
        refused?
            .code(3)?
            .says("rainbond.similar-address")?
            .says("10.99.0.110")
            .map(drop)
    });
    scenes.play("verify finds a conflict with the port of Kubernetes' API", || {
        sh(
            &world,
            "manage02",
            "sed -i 's/--secure-port=6442/--secure-port=6443/' /opt/rainbond/conf/k8s-master.yaml",
        )?;
        verify_fails(
            &operator,
            &[],
            &["port of Kubernetes' API", "both use port 6443"],
        )
    });
    scenes.end();
    world.stop()
}

/// Creates a bundle for the stand-in, and returns its digest.
fn bundle(version: &str, out: &Path) -> Result<String> {
    let made = Command::new("bash")
        .arg(standin("lib/bundle.sh")?)
        .arg(version)
        .arg(out)
        .status()?;
    ensure!(made.success(), "cannot create the bundle: {made}");
    let said = Command::new("sha256sum").arg(out).output()?;
    Ok(String::from_utf8(said.stdout)?
        .split_whitespace()
        .next()
        .context("no digest")?
        .to_owned())
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-5"]
fn offline_bundle_must_match_its_digest() -> Result<()> {
    let file = example("offline");
    let world = bare(&nodes_of(&file)?, |options| options)?;
    let operator = Checkout::new(&world, &file)?;
    let made = operator.folder().join("offline.tgz");
    let digest = bundle("5.1", &made)?;
    let mut scenes = Scenes::default();
    scenes.play("a bundle with another digest is refused", || {
        sh(
            &world,
            "manage01",
            "echo something else > /root/offline.tgz",
        )?;
        operator
            .run(&["apply", "--yes"], LIMIT)?
            .code(1)?
            .says("rainbond.bundle-digest")?;
        sh(
            &world,
            "manage01",
            "test ! -e /opt/arcus/offline && test ! -e /opt/rainbond/offline",
        )
        .map(drop)
    });
    scenes.play("the right bundle is installed", || {
        let written = world
            .node("manage01")?
            .command("tee")?
            .arg("/root/offline.tgz")
            .stdin(File::open(&made)?)
            .stdout(Stdio::null())
            .status()?;
        ensure!(written.success(), "the bundle was not written");
        operator.replace(&"0".repeat(64), &digest)?;
        apply_and_verify(&operator, &[])?;
        let log = sh(
            &world,
            "manage01",
            "cat /opt/rainbond/rainbond-ansible/scripts/installer/global.sh",
        )?;
        ensure!(
            log.contains("INSTALL_TYPE=\"offline\""),
            "the installation is not offline:\n{log}"
        );
        // Without a gateway plugin, names resolve to the installer's address.
        name_server_resolves(&world, "compute01", "shop.apps.example.org", "10.99.0.11")
    });
    scenes.play("verify finds a missing file of the bundle", || {
        sh(
            &world,
            "manage01",
            "rm /opt/rainbond/offline/rainbond.images.tgz",
        )?;
        verify_fails(
            &operator,
            &[],
            &["missing: /opt/rainbond/offline/rainbond.images.tgz"],
        )
    });
    scenes.end();
    world.stop()
}

const PASSWORD: &str = "a-Password.of+35@chars_that_is=kept";

/// An external MariaDB server with an administrator for Rainbond.
fn database(world: &World) -> Result<()> {
    sh(
        world,
        "database",
        "printf '[mariadbd]\\nbind-address=0.0.0.0\\n' > /etc/mysql/mariadb.conf.d/99-all.cnf && systemctl start mariadb",
    )?;
    sh(world, "database", &format!("mysql -e \"CREATE USER rainbond@'%' IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON *.* TO rainbond@'%' WITH GRANT OPTION\"")).map(drop)
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long rainbond-5"]
fn separate_gateways_with_an_external_database() -> Result<()> {
    let file = example("separate-gateways");
    let mut nodes = nodes_of(&file)?;
    nodes.push(NodeSpec::new("database", Ipv4Addr::new(10, 99, 0, 9)));
    let world = bare(&nodes, |options| {
        // The file sets no domain, and the vendor's server for domains does not answer.
        options
            .knob("unknown-seconds", &format!("{UNKNOWN}\n"))
            .knob("domain-service", "silent\n")
    })?;
    database(&world)?;
    let operator = Checkout::new(&world, &file)?;
    let secret = operator.folder().join("password");
    let give = |password: &str| -> Result<String> {
        std::fs::write(&secret, format!("{password}\n"))?;
        std::fs::set_permissions(&secret, std::os::unix::fs::PermissionsExt::from_mode(0o600))?;
        Ok(format!("exdb=file:{}", secret.display()))
    };
    let mut scenes = Scenes::default();
    scenes.play("a password in a command line needs consent", || {
        let text = operator.text()?;
        operator.replace("    accept-argv-secret: exdb\n", "")?;
        let refused = operator
            .run(&["apply", "--yes", "--secret", &give(PASSWORD)?], LIMIT)?
            .code(3);
        operator.write(&text)?;
        refused?
            .says("rainbond.argv-secret")?
            .says("accept-argv-secret: exdb")
            .map(drop)
    });
    scenes.play(
        "a password that the installer would change is refused",
        || {
            let refused = operator
                .run(&["apply", "--yes", "--secret", &give("cut:here")?], LIMIT)?
                .code(3)?;
            refused
                .says("secret.unusable")?
                .never_says("cut:here")
                .map(drop)
        },
    );
    scenes.play(
        "a wrong password is refused before the installation",
        || {
            let ended = operator
                .run(
                    &["apply", "--yes", "--secret", &give("wrong-password")?],
                    LIMIT,
                )?
                .code(1)?;
            ended.says("Access denied")?;
            installer_never_started(&world)
        },
    );
    scenes.play("apply and verify", || {
        let bound = give(PASSWORD)?;
        let applied = apply_and_verify(&operator, &["--secret", &bound])?
            .says("the database password is an argument")?;
        applied.never_says(PASSWORD).map(drop)
    });
    scenes.play("the password is in no journal, and only root can read its files", || {
        let kept = operator.folder().join(".arcus");
        let found = Command::new("grep").args(["-rl", "--", PASSWORD]).arg(&kept).output()?;
        ensure!(found.stdout.is_empty(), "it is in {}", String::from_utf8_lossy(&found.stdout));
        let jobs = sh(&world, "manage01", &format!("grep -rl -- '{PASSWORD}' /var/lib/arcus || true; journalctl -q --no-pager | grep -cF -- '{PASSWORD}' || true"))?;
        ensure!(jobs.trim() == "0", "it is in {jobs}");
        for path in ["/opt/rainbond/rainbond-ansible/scripts/installer/global.sh", "/opt/rainbond/.init/updatedb.sh", "/opt/arcus/database.cnf"] {
            let said = sh(&world, "manage01", &format!("stat -c %a {path}; grep -cF -- '{PASSWORD}' {path}"))?;
            ensure!(said == "600\n1\n", "{path}: {said}");
        }
        Ok(())
    });
    scenes.play(
        "both virtual addresses have the right holders and names",
        || {
            let holders = |address: &str| -> Result<Vec<String>> {
                let mut names = Vec::new();
                for node in world.nodes() {
                    if node.sh("ip -o -4 addr")?.contains(&format!(" {address}/")) {
                        names.push(node.name().to_owned());
                    }
                }
                Ok(names)
            };
            ensure!(
                holders(VIP)? == ["edge01"] && holders("10.99.0.101")? == ["manage01"],
                "{:?} {:?}",
                holders(VIP)?,
                holders("10.99.0.101")?
            );
            for node in ["manage02", "edge02", "compute01"] {
                for name in NAMES {
                    resolves_to(&world, node, name, VIP)?;
                }
                resolves_to(&world, node, "region.goodrain.me", "10.99.0.101")?;
            }
            let row = sh(
                &world,
                "database",
                "mysql -Ne 'SELECT url, wsurl, tcpdomain FROM console.region_info'",
            )?;
            ensure!(
                row.trim() == format!("https://10.99.0.101:8443\tws://10.99.0.101:6060\t{VIP}"),
                "the row is {row}"
            );
            sh(
                &world,
                "manage01",
                "test ! -e /etc/systemd/system/rbd-db.service",
            )?;
            let domain = sh(
                &world,
                "manage01",
                "sed -n 's/^domain: //p' /opt/rainbond/.init/domain.yaml",
            )?;
            resolves_to(&world, "manage01", &format!("shop.{}", domain.trim()), VIP)
        },
    );
    scenes.play("the cluster works without the first manager", || {
        world.node("manage01")?.power_off()?;
        let lost = Instant::now();
        let mut left = BTreeMap::from([("10.99.0.41", "edge01"), ("10.99.0.42", "edge02"), ("10.99.0.21", "compute01"), ("10.99.0.22", "compute02"), ("10.99.0.13", "manage03")]);
        let mut last = String::new();
        // A node counts if it is `running` long after the power loss. Not all nodes are so all the time: etcd's proxy
        // still sends one of three requests to the lost member, and that report is lost.
        let heard = wait_until("reports from the other nodes", Duration::from_secs(120), || {
            let Ok(list) = sh(&world, "manage02", "grctl node list") else { return Ok(false) };
            let row = |address: &str| list.lines().find(|line| line.contains(&format!("| {address} "))).unwrap_or_default();
            if lost.elapsed() > Duration::from_secs(UNKNOWN + 2) && row("10.99.0.11").contains("unknown") {
                left.retain(|address, _| !row(address).contains("running"));
            }
            last = list;
            Ok(left.is_empty())
        });
        heard.with_context(|| format!("no report from {:?}\n{last}", left.values()))?;
        sh(&world, "compute01", &format!("curl -fsS -m 5 http://10.99.0.101:8443/ > /dev/null && curl -fsS -m 5 http://{VIP}:6443/ > /dev/null")).map(drop)
    });
    scenes.end();
    world.stop()
}
