//! The cluster of `arcus init` in the lab. Its file is the only list of its nodes, so operations can run in any order.

use std::fs;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use arcus_lab::users::Users;
use arcus_lab::{Node, NodeSpec, System, World, backups, life, nodes_of};
use arcus_tests::{Checkout, Ended};

use super::ceph;
use super::traffic::Ledger;

pub use arcus_lab::life::{NEW_VERSION, OLD_VERSION};

/// Longest time for a command of Arcus.
pub const LIMIT: Duration = Duration::from_secs(2400);
/// Longest time for other waits.
pub const SOON: Duration = Duration::from_secs(300);

/// Three machines for the cluster, two spare ones, and one for the backups. The names of the operations decide their kind.
pub fn machines(operations: &str) -> Vec<NodeSpec> {
    let [is_cloud, has_ceph] = ["cloud-", "ceph-"].map(|it| operations.contains(it));
    let system = if is_cloud {
        System::Cloud
    } else {
        System::Kubernetes
    };
    let machine = |number: u8| {
        let machine = life::machine(number, system);
        match has_ceph || is_cloud && number == 2 {
            true => machine.role("second-card"),
            false => machine,
        }
    };
    (1..=5)
        .map(machine)
        .chain([backups::machine()])
        .chain(has_ceph.then(ceph::machine))
        .collect()
}

/// Runs `arcus init`, and changes only what the lab cannot offer. `kubeadm`: the lines instead of its version.
pub fn init_for_the_lab(checkout: &Checkout<'_>, kubeadm: &str) -> Result<()> {
    let init = Vec::from_iter(life::INIT.split(' '));
    checkout.run(&init, SOON)?.code(0)?;
    checkout.write(&life::fit(&checkout.text()?, kubeadm)?)
}

pub struct Cluster<'w> {
    pub world: &'w World,
    pub checkout: &'w Checkout<'w>,
    pub ledger: Ledger,
}

/// A node of the cluster file. After a replacement, its machine has another name in the lab.
pub struct Member<'w> {
    pub name: String,
    pub machine: Node<'w>,
}

impl Member<'_> {
    /// How its line in the cluster file begins.
    pub fn line(&self) -> String {
        format!(
            "  - {{ name: {}, address: {},",
            self.name,
            self.machine.address()
        )
    }

    pub fn set_up(&self) -> Result<()> {
        life::set_up(&self.machine, &self.name)
    }
}

impl<'w> Cluster<'w> {
    pub fn open(world: &'w World, checkout: &'w Checkout<'w>) -> Result<Self> {
        (world.node(&backups::machine().name))
            .context("this is another lab; run `cargo xtask lab down` first")?;
        let ledger = Ledger::open(world.dir().join("acknowledged.json"))?;
        Ok(Self {
            world,
            checkout,
            ledger,
        })
    }

    pub fn build(&self) -> Result<()> {
        if !self.checkout.file().exists() {
            backups::start_server(self.world)?;
            self.arcus(life::INIT)?;
            life::complete(&self.checkout.file())?;
            self.planes()?.iter().try_for_each(Member::set_up)?;
            if self.has_ceph() {
                ceph::start(self.world, self.checkout)?;
                (self.planes()?.iter()).try_for_each(|it| ceph::add_repository(&it.machine))?;
            }
        }
        self.arcus("trust --accept host-keys")?;
        let mut apply = format!("apply --yes {}", backups::password(self.world)?);
        if self.has_ceph() {
            self.try_arcus(&apply)?
                .says("secret.missing")?
                .says("--secret ceph-fence-key=prompt")?;
            let first = self.world.node("node1")?;
            first.sh("! test -e /etc/arcus-cephfs")?;
            apply += &ceph::keys(self.world)?;
        }
        let (text, line) = (self.checkout.text()?, "ssh: { user: debian }");
        if self.world.node("node1")?.spec().system == System::Cloud && !text.contains(line) {
            self.try_arcus(&apply)?
                .says("node.other-user")?
                .says("`ssh: { user: NAME }`")?
                .says("\"debian\"")?;
            self.checkout.write(&format!("{text}{line}\n"))?;
        }
        self.arcus(&apply).map(drop)
    }

    pub fn has_ceph(&self) -> bool {
        ceph::server(self.world).is_ok()
    }

    /// Runs a command that must succeed.
    pub fn arcus(&self, line: &str) -> Result<Ended> {
        self.try_arcus(line)?.code(0)
    }

    /// Also appends its output to `arcus.log` in the lab's folder.
    pub fn try_arcus(&self, line: &str) -> Result<Ended> {
        let begun = Instant::now();
        let ended = self.checkout.run(&Vec::from_iter(line.split(' ')), LIMIT)?;
        eprintln!("          {:>4} s  arcus {line}", begun.elapsed().as_secs());
        let mut log = fs::File::options()
            .create(true)
            .append(true)
            .open(self.world.dir().join("arcus.log"))?;
        writeln!(log, "$ arcus {line}\n{}{}", ended.stderr, ended.stdout)?;
        Ok(ended)
    }

    /// The repair with the consents that Arcus asks for, and the plan that it has shown.
    pub fn proposed_repair(&self, options: &str) -> Result<(String, Ended)> {
        let line = format!("repair --yes{options}");
        let refused = self.try_arcus(&line)?.says("apply.unaccepted")?;
        let help = refused
            .stderr
            .rsplit("apply.unaccepted")
            .next()
            .unwrap_or_default();
        let words = Vec::from_iter(help.split_whitespace());
        let risks = words.windows(2).filter(|it| it[0] == "--accept");
        let flags = String::from_iter(risks.map(|it| format!(" --accept {}", it[1])));
        Ok((line + &flags, refused))
    }

    /// Kills a command when it begins the step with this title.
    pub fn kill_at(&self, line: &str, title: &str) -> Result<()> {
        let mut running = self.checkout.start(&Vec::from_iter(line.split(' ')))?;
        running.says(&format!("begin   {title}"), LIMIT)?;
        std::thread::sleep(Duration::from_secs(1));
        eprintln!("          killed  arcus {line}");
        running.kill().map(drop)
    }

    /// Accepts the host key of a machine that was just installed.
    pub fn trust(&self, new: &Member<'_>) -> Result<()> {
        new.set_up()?;
        self.arcus(&format!("trust --replace {} --accept host-keys", new.name))
            .map(drop)
    }

    fn members(&self, is_wanted: impl Fn(&NodeSpec) -> bool) -> Result<Vec<Member<'w>>> {
        let mut lines = nodes_of(&self.checkout.file())?;
        lines.sort_by(|one, other| one.name.cmp(&other.name));
        let member = |NodeSpec { name, address, .. }| {
            let machine = self
                .world
                .nodes()
                .into_iter()
                .find(|it| it.address() == address);
            Ok(Member {
                name,
                machine: machine.context("the lab has no such machine")?,
            })
        };
        lines.into_iter().filter(is_wanted).map(member).collect()
    }

    pub fn all(&self) -> Result<Vec<Member<'w>>> {
        self.members(|_| true)
    }

    /// The nodes with all roles, by name. Arcus prefers the first one for its commands.
    pub fn planes(&self) -> Result<[Member<'w>; 3]> {
        let all = self.members(|it| it.is("control-plane"))?;
        all.try_into()
            .ok()
            .context("the cluster needs three control planes")
    }

    pub fn worker(&self) -> Result<Member<'w>> {
        let found = self.members(|it| !it.is("control-plane"))?.pop();
        found.context("a worker; run `add-worker` first")
    }

    pub fn spares(&self) -> Result<Vec<Node<'w>>> {
        let used = Vec::from_iter(self.all()?.iter().map(|it| it.machine.address()));
        let mut all = self.world.nodes();
        all.retain(|it| it.spec().is("storage") && !used.contains(&it.address()));
        Ok(all)
    }

    pub fn spare(&self) -> Result<Node<'w>> {
        let first = self.spares()?.first().copied();
        first.context("a spare machine; run `remove-worker` first")
    }

    /// On the last control plane that is on and has Kubernetes.
    pub fn users(&self) -> Result<Users<'w>> {
        let works = |it: &Member<'_>| {
            it.machine
                .path("/etc/kubernetes/admin.conf")
                .is_ok_and(|it| it.exists())
        };
        let member = self
            .planes()?
            .into_iter()
            .rfind(works)
            .context("no control plane runs")?;
        Users::on(self.world, member.machine.name())
    }

    pub fn kubectl(&self, words: &str) -> Result<String> {
        self.users()?.until(words, |_| true)
    }

    pub fn vip(&self) -> Result<Ipv4Addr> {
        let text = self.checkout.text()?;
        let value = text
            .lines()
            .find_map(|it| it.strip_prefix("    vip: ")?.split('/').next());
        Ok(value.context("the cluster file has no VIP")?.parse()?)
    }

    /// Waits until the agent gives a lost node this phase.
    pub fn wait_for_phase(&self, node: &str, phase: &str) -> Result<()> {
        let words = "-n arcus-system get configmap state -o jsonpath='{.data.lost}'";
        let has_it = |text: &str| {
            text.parse::<serde_json::Value>()
                .is_ok_and(|it| it[node]["phase"] == phase)
        };
        self.users()?.until(words, has_it).map(drop)
    }

    /// Fails unless the firewalls and the bricks of all storage nodes refuse this machine.
    pub fn refuses(&self, machine: &Node<'_>) -> Result<()> {
        let address = machine.address();
        let line = format!(
            "nft list table inet arcus_fence | grep -w {address} && grep 'reject .*{address}' /var/lib/glusterd/vols/data/*.vol"
        );
        self.planes()?
            .iter()
            .try_for_each(|it| it.machine.sh(&line).map(drop))
    }
}
