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
        let gateway = &self.world.nodes()[0];
        let open = || -> Result<usize> {
            let mut count = 0;
            for port in [9180, 12379] {
                let url = format!("http://{}:{port}/", gateway.address());
                count += usize::from(status(self.world, &url, None, "5")? != "000");
            }
            Ok(count)
        };
        ensure!(open()? == 0, "a private port is open");
        gateway.sh("iptables -t mangle -F INPUT")?;
        wait_until("the rules after a reload of the firewall", SOON, || {
            Ok(open()? == 0)
        })?;
        gateway.sh("systemctl stop arcus-rainbond-ports")?;
        ensure!(open()? == 2, "the ports are closed without the rules, too");
        self.checkout
            .run(&["verify"], SOON)?
            .code(6)?
            .says("port 12379 gives all routes")?;
        let applied = self.checkout.run(&["apply", "--yes"], SOON)?.code(0)?;
        applied.never_says(&password)?;
        ensure!(open()? == 0, "apply has not closed the ports");
        Ok(())
    }
}
