//! What a stranger in the network gets from a new platform.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{World, wait_until};

use super::{ADDRESS, Rainbond, SOON};

const STRANGER: &str =
    "user_name=stranger&email=stranger@example.com&password=Stranger-1&password_repeat=Stranger-1";

/// The status of a request from outside the cluster. `000`: no answer.
fn status(world: &World, url: &str, form: Option<&str>, seconds: &str) -> Result<String> {
    let mut curl = world.operator("curl");
    curl.args([
        "--silent",
        "--noproxy",
        "*",
        "--connect-timeout",
        "1",
        "--max-time",
        seconds,
    ]);
    curl.args(["--output", "/dev/null", "--write-out", "%{http_code}", url]);
    curl.args(form.into_iter().flat_map(|form| ["--data", form]));
    Ok(String::from_utf8(curl.output()?.stdout)?)
}

fn registers(world: &World) -> Result<String> {
    status(
        world,
        &format!("http://{ADDRESS}:7070/console/users/register"),
        Some(STRANGER),
        "30",
    )
}

/// Does this while a stranger tries to register again and again, and fails if the console ever accepts it.
pub fn beside_a_stranger<T>(world: &World, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let (working, ended) = channel::<()>();
    std::thread::scope(|scope| {
        let stranger = scope.spawn(move || {
            while ended.recv_timeout(Duration::from_millis(500)) == Err(RecvTimeoutError::Timeout) {
                ensure!(registers(world)? != "200", "a stranger has registered");
            }
            Ok(())
        });
        let result = work();
        drop(working);
        stranger.join().expect("the stranger").and(result)
    })
}

impl Rainbond<'_> {
    pub fn admin_password(&self) -> Result<String> {
        self.world.nodes()[0].sh("cat /var/lib/arcus-rainbond/admin-password")
    }

    /// Whether the console accepts this login from outside the cluster.
    pub fn logs_in(&self, user: &str, password: &str) -> Result<bool> {
        let (url, form) = (
            format!("http://{ADDRESS}:7070/console/users/login"),
            format!("nick_name={user}&password={password}"),
        );
        Ok(status(self.world, &url, Some(&form), "30")? == "200")
    }

    pub fn is_closed(&self) -> Result<()> {
        let password = self.admin_password()?;
        ensure!(
            self.logs_in("admin", &password)?,
            "the administrator is refused"
        );
        ensure!(
            !self.logs_in("admin", "Another-one")?,
            "any password is accepted"
        );
        ensure!(registers(self.world)? == "403", "the registration is open");
        let variables = self.field(
            "deployment rbd-app-ui",
            ".spec.template.spec.containers[0].env[*].name",
        )?;
        for name in ["RAINBOND_TELEMETRY_DISABLED", "FIRST_DEPLOY_REPORT_URL"] {
            ensure!(variables.contains(name), "the console lacks {name}");
        }
        self.closes_again(&password)?;
        self.trusts_without_a_gate()
    }

    /// How many ways into the first gateway are open without a login.
    fn open_ways(&self) -> Result<usize> {
        let mut count = 0;
        for port in [6060, 7070, 9180, 12379] {
            let address = self.world.nodes()[0].address();
            let url = format!("http://{address}:{port}/console/perms");
            let status = status(self.world, &url, None, "30")?;
            count += usize::from(!["000", "401"].contains(&status.as_str()));
        }
        Ok(count)
    }

    fn closes_again(&self, password: &str) -> Result<()> {
        let gateway = &self.world.nodes()[0];
        ensure!(self.open_ways()? == 0, "a private port is open");
        gateway.sh("iptables -t mangle -F INPUT && iptables -t nat -F ARCUS-RAINBOND")?;
        wait_until("the rules after a reload of the firewall", SOON, || {
            Ok(self.open_ways()? == 0)
        })?;
        gateway.sh("systemctl stop arcus-rainbond-ports")?;
        gateway.kubectl("-n rbd-system delete networkpolicy arcus-platform")?;
        let open = self.open_ways()?;
        ensure!(open == 4, "only {open} ports are open without the rules");
        self.checkout
            .run(&["verify", "--no-wait", "-v"], SOON)?
            .code(6)?
            .says("another node reaches port 6060 of k1, port 9180 of k1, port 12379 of k1, port 7070 of k1")?
            .says("port 3306 of rbd-db")?;
        // As release 6 has left it. It would shut out trusted addresses.
        let old = "INPUT ! -i lo -p tcp --dport 7070 -j DROP";
        gateway.sh(&format!("iptables -t mangle -A {old}"))?;
        let applied = self.checkout.run(&["apply", "--yes"], SOON)?.code(0)?;
        gateway.sh(&format!("! iptables -t mangle -C {old}"))?;
        applied.never_says(password)?;
        ensure!(self.open_ways()? == 0, "apply has not closed the ports");
        Ok(())
    }

    /// As on a node for which Arcus has no program.
    fn trusts_without_a_gate(&self) -> Result<()> {
        let gateway = &self.world.nodes()[0];
        let url = format!("http://{}:7070/console/config/info", gateway.address());
        let answers = |wanted: &str| {
            let has_it = || Ok(status(self.world, &url, None, "30")? == wanted);
            wait_until(&format!("the status {wanted}"), SOON, has_it)
        };
        gateway.sh("systemctl disable --now arcus-rainbond-gate && rm /etc/systemd/system/arcus-rainbond-gate.service && systemctl daemon-reload")?;
        answers("000")?;
        let operator = self.world.operator_address()?;
        gateway.sh(&format!("echo other {operator}/24 >> /etc/arcus-trusted"))?;
        answers("200")?;
        ensure!(self.open_ways()? == 1, "a private port is open, too");
        let from_node = format!("curl --silent --noproxy '*' --max-time 2 {url}");
        let is_open = self.world.nodes()[1].sh(&from_node).is_ok();
        ensure!(!is_open, "pods get in with the address of their node");
        self.checkout.converged(&[], SOON)?;
        ensure!(self.open_ways()? == 0, "the gate is not back");
        Ok(())
    }
}
