//! What users of a Kubernetes in the lab do: they apply objects, find pods, and send requests to the virtual address.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};

use crate::node::Node;
use crate::wait::wait_until;
use crate::world::World;

/// The virtual address of the examples.
pub const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);
/// No application may pause longer while the cluster changes. It is a deadline: the benchmarks measure the outages.
pub const LONGEST_PAUSE: Duration = Duration::from_secs(120);
/// Longest time for a request.
const ANSWER: Duration = Duration::from_secs(2);
/// Longest time until a pod runs, or a node has rejoined, on a busy machine.
const SETTLES: Duration = Duration::from_secs(300);

/// Uses Kubernetes from one control plane, which must stay up.
pub struct Users<'w> {
    pub world: &'w World,
    pub node: Node<'w>,
    /// Longest time for each wait.
    pub limit: Duration,
}

impl<'w> Users<'w> {
    pub fn on(world: &'w World, control_plane: &str) -> Result<Self> {
        let node = world.node(control_plane)?;
        let limit = SETTLES;
        Ok(Self { world, node, limit })
    }

    /// From the first node that is not this one.
    pub fn beside(world: &'w World, other: &str) -> Result<Self> {
        let node = world.nodes().into_iter().find(|node| node.name() != other);
        Self::on(world, node.context("there is no other node")?.name())
    }

    /// Repeats `kubectl` until it succeeds and `accept` takes its output. The API may be down meanwhile.
    pub fn until(&self, words: &str, accept: impl Fn(&str) -> bool) -> Result<String> {
        let mut last = Ok(String::new());
        let waited = wait_until(&format!("`kubectl {words}`"), self.limit, || {
            last = self.node.kubectl(&format!("--request-timeout=10s {words}"));
            let is_done = last.as_deref().is_ok_and(&accept);
            if !is_done {
                // kubectl is slow to start, and would take the processors from what it waits for.
                std::thread::sleep(Duration::from_secs(1));
            }
            Ok(is_done)
        });
        waited.with_context(|| format!("it printed {last:?}"))?;
        last
    }

    /// Repeats it if the connection breaks: a node that has returned takes the virtual address back.
    pub fn apply(&self, objects: &str) -> Result<()> {
        let words = format!("apply -f - <<'END'\n{objects}\nEND");
        let mut last = Ok(());
        let waited = wait_until("a connection to the API", self.limit, || {
            last = self.node.kubectl(&words).map(drop);
            let said = format!("{last:?}");
            Ok(!["read tcp ", "dial tcp ", "connection lost"]
                .iter()
                .any(|it| said.contains(it)))
        });
        last.and(waited.map(drop))
    }

    /// Waits until a pod with this label is ready on another node than `not`. Returns its node.
    pub fn runs(&self, label: &str, not: &str) -> Result<String> {
        let fields = r#"{.status.conditions[?(@.type=="Ready")].status}{.metadata.deletionTimestamp} {.spec.nodeName}"#;
        let words = format!(
            r#"get pods -A -l {label} -o jsonpath='{{range .items[*]}}{fields}{{"\n"}}{{end}}'"#
        );
        let find = |text: &str| {
            let mut nodes = text.lines().filter_map(|line| line.strip_prefix("True "));
            nodes.find(|node| *node != not).map(str::to_owned)
        };
        find(&self.until(&words, |text| find(text).is_some())?).context("it was found")
    }

    /// Waits until the agent lists no lost node.
    pub fn all_have_rejoined(&self) -> Result<()> {
        let words = "-n arcus-system get configmap state -o jsonpath='{.data.lost}'";
        self.until(words, |lost| ["", "{}"].contains(&lost))
            .map(drop)
    }

    /// Waits until these bricks of GlusterFS have all copies. It heals only while all of them answer. So an earlier next
    /// fault would leave files with one good copy, and their pods would wait for the lost node.
    pub fn heals(&self, bricks: &[Node<'_>]) -> Result<()> {
        let is_healed =
            "! find /data/brick*/.glusterfs/indices/xattrop -type f ! -name 'xattrop-*' | grep .";
        wait_until("all copies are healed", self.limit, || {
            // This fails while a brick is starting.
            let _ = self
                .node
                .sh("gluster volume heal data; gluster volume heal data-disks");
            std::thread::sleep(Duration::from_secs(3));
            Ok(bricks.iter().all(|node| node.sh(is_healed).is_ok()))
        })
        .map(drop)
    }

    /// Waits until the page at this port has this text.
    pub fn gets(&self, port: u16, host: &str, text: &str) -> Result<Duration> {
        wait_until(&format!("{text:?} from {host}:{port}"), self.limit, || {
            let page = self.world.in_network(|| get(port, host))?;
            Ok(page.is_some_and(|page| page.contains(text)))
        })
    }
}

/// The page at the virtual address, if its status is 200. Call it in [`World::in_network`].
pub fn get(port: u16, host: &str) -> Option<String> {
    get_from(SocketAddr::from((ADDRESS, port)), host, "/", ANSWER)
}

/// As [`get`], for any address and path.
pub fn get_from(address: SocketAddr, host: &str, path: &str, limit: Duration) -> Option<String> {
    let mut stream = TcpStream::connect_timeout(&address, ANSWER).ok()?;
    stream.set_read_timeout(Some(limit)).ok()?;
    let request = format!("GET {path} HTTP/1.0\r\nHost: {host}\r\n\r\n");
    stream.write_all(request.as_bytes()).ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    let (head, page) = answer.split_once("\r\n\r\n")?;
    (head.split(' ').nth(1) == Some("200")).then(|| page.to_owned())
}

/// `examples/kubernetes` as it is without fast failover, ingress and agent.
pub fn without_agent(example: &str) -> String {
    let is_added = |part: &&str| {
        ["\nfailover:", "\ningress:", "\nagent:"]
            .iter()
            .any(|key| part.contains(key))
    };
    let parts: Vec<&str> = example
        .split("\n\n")
        .filter(|part| !is_added(part))
        .collect();
    parts.join("\n\n")
}
