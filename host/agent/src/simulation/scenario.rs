//! What a seed decides before the run: the cluster, the writer and the faults.

use std::sync::LazyLock;

/// Simulated milliseconds.
pub type Millis = u32;
pub const SECOND: Millis = 1000;
/// The writer runs by this second.
pub const FIRST: u32 = 4;

/// Nodes by their index. The first three are control planes and have a brick; the others only run pods.
pub const K1: usize = 0;
pub const K2: usize = 1;
pub const K3: usize = 2;
pub const K4: usize = 3;
pub const SERVERS: usize = 3;
pub static NAMES: LazyLock<[&str; SERVERS + 100]> =
    LazyLock::new(|| std::array::from_fn(|it| &*format!("k{}", it + 1).leak()));

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    PowerLoss,
    Isolation,
    /// The node cannot reach the API, but all else.
    ApiCut,
    /// The whole machine stands still, as a suspended virtual machine does.
    Freeze,
    KubeletStop,
    /// Requests, answers and watches of the node are late by seconds.
    SlowApi,
    /// On all nodes.
    ApiDown,
    ControllerStop,
    AgentStop,
    BrickDown,
    /// The agent cannot store its fences.
    DiskFull,
    /// `nft flush table`, at the start: the table stays, without rules.
    TableFlush,
    /// `nft flush ruleset`, at the start: the table is gone.
    FirewallReload,
    /// `kubectl drain`.
    Drain,
    /// `arcus-agent pause`, on all nodes.
    Migration,
    /// The node has a pod whose claim does not exist.
    MissingClaim,
    /// The node has a pod with a disk that no fence covers.
    ForeignVolume,
    /// The operator removes the node from the cluster file, and applies.
    Removal,
    /// `kubectl delete --force` of the writer. No seed has it: only a claim can be safe from that.
    ForceDelete,
    /// The node's clients cannot reach the bricks of k1. All else works, also the other direction.
    CutFromK1,
    CutFromK2,
    CutFromK3,
    /// No traffic of the storage passes between this node and any other.
    StorageCut,
    /// Only the brick of the place for disks is down.
    DiskBrickDown,
    /// The agent's test of its mounts hangs.
    SlowStorage,
    /// At the start, the controller's decisions return to those of a new cluster, as in a restore of etcd.
    OldState,
    /// The program of a storage outside the cluster fails at once.
    ProgramFails,
    /// It has begun, and reaches the storage only at the end.
    ProgramStalls,
    /// At the start, that storage ends the session of the node's mount.
    Eviction,
}

use Kind::*;

/// After these, the controller may declare the node lost.
pub const LOSSES: [Kind; 5] = [PowerLoss, Isolation, ApiCut, Freeze, KubeletStop];
/// By the brick.
pub const CUTS: [Kind; SERVERS] = [CutFromK1, CutFromK2, CutFromK3];
pub const OTHERS: [Kind; 13] = [
    SlowApi,
    ApiDown,
    ControllerStop,
    AgentStop,
    BrickDown,
    DiskFull,
    TableFlush,
    FirewallReload,
    Drain,
    Migration,
    MissingClaim,
    ForeignVolume,
    Removal,
];

#[derive(Debug, Clone, Copy)]
pub struct Fault {
    pub kind: Kind,
    pub node: usize,
    pub from: Millis,
    pub until: Millis,
}

/// The application that must never write from two nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writer {
    /// With a claim for `ReadWriteOnce`.
    Deployment,
    /// With the same claim.
    StatefulSet,
    /// A Deployment whose claim has `[ReadWriteOnce, ReadOnlyMany]`.
    MixedModes,
    /// A Deployment with a host path in the shared directory.
    HostPath,
    /// A StatefulSet with an inline volume on an NFS server outside the cluster.
    InlineNfs,
}

impl Writer {
    pub fn has_claim(self) -> bool {
        !matches!(self, Self::HostPath | Self::InlineNfs)
    }
}

#[derive(Debug, Clone)]
pub struct Scenario {
    /// Decides the delays, and where pods start.
    pub seed: u64,
    pub nodes: usize,
    pub writer: Writer,
    /// The node of the first pods.
    pub home: usize,
    pub faults: Vec<Fault>,
    /// Otherwise `nft` succeeds, and does nothing.
    pub nft_works: bool,
    /// Otherwise the storage has no program for fences.
    pub storage_refuses: bool,
    /// The storage has a place for disks, and the writer's claim is there.
    pub has_place: bool,
    pub fence_without_storage: bool,
    /// Otherwise only Kubernetes notices a lost node.
    pub is_fast: bool,
    /// The storage is outside the cluster, in a second network.
    pub is_outside: bool,
    /// Each node has many further pods and claims.
    pub has_crowd: bool,
}

impl Scenario {
    pub fn new(writer: Writer, home: usize) -> Self {
        Self {
            seed: 0,
            nodes: SERVERS.max(home + 1),
            writer,
            home,
            faults: Vec::new(),
            nft_works: true,
            storage_refuses: true,
            has_place: false,
            fence_without_storage: false,
            is_fast: true,
            is_outside: false,
            has_crowd: false,
        }
    }

    pub fn with(mut self, kind: Kind, node: usize, seconds: std::ops::Range<u32>) -> Self {
        let (from, until) = (seconds.start * SECOND, seconds.end * SECOND);
        self.faults.push(Fault {
            kind,
            node,
            from,
            until,
        });
        self
    }

    /// With the defaults of the plugin.
    pub fn with_defaults(self) -> Self {
        Self {
            has_place: true,
            fence_without_storage: true,
            ..self
        }
    }

    pub fn outside(self) -> Self {
        Self {
            is_outside: true,
            has_place: false,
            fence_without_storage: true,
            ..self
        }
    }

    /// The writer's node loses links to bricks, mostly for long enough to be fenced. Up to two faults come on top.
    pub fn of_links(seed: u64) -> Self {
        use Writer::*;
        let mut random = Random(!seed);
        let writer = random.pick(&[Deployment, StatefulSet, MixedModes, HostPath]);
        let nodes = random.pick(&[3, 3, 4]);
        let (home, end) = (random.index(nodes), random.pick(&[30, 36, 40, 65, 80]));
        let mut scenario = Self {
            seed,
            nodes,
            ..Self::new(writer, home).with_defaults()
        };
        let cuts = match random.index(SERVERS + 1) {
            SERVERS => vec![StorageCut],
            first => vec![CUTS[first], CUTS[(first + 1) % SERVERS]],
        };
        for kind in cuts {
            scenario = scenario.with(kind, home, FIRST + random.below(3)..end + random.below(3));
        }
        let of_storage = [&CUTS[..], &[StorageCut, DiskBrickDown, SlowStorage]].concat();
        let others = Vec::from_iter(OTHERS.into_iter().filter(|it| *it != Removal));
        for _ in 0..random.pick(&[0, 1, 1, 2, 2]) {
            let kinds = random.pick(&[&of_storage[..], &LOSSES, &others]);
            let start = FIRST + random.below(end);
            let seconds = start..start + random.pick(&[5, 15, 45]);
            scenario = scenario.with(random.pick(kinds), random.index(nodes), seconds);
        }
        scenario
    }

    /// One to three faults. Most begin with the loss of the writer's node, because only that needs a fence.
    pub fn of(seed: u64) -> Self {
        use Writer::*;
        let mut random = Random(!seed);
        let writer = match random.below(4) {
            0 => random.pick(&[MixedModes, HostPath, InlineNfs]),
            _ => random.pick(&[Deployment, StatefulSet]),
        };
        let nodes = random.pick(&[3, 3, 4]);
        let home = random.index(nodes);
        let mut scenario = Self {
            seed,
            nodes,
            ..Self::new(writer, home)
        };
        let (mut from, mut until) = (FIRST, FIRST);
        for place in 0..random.pick(&[1, 2, 2, 2, 3, 3]) {
            let is_loss = random.below(10) < if place == 0 { 8 } else { 3 };
            let kind = random.pick(if is_loss { &LOSSES[..] } else { &OTHERS });
            let is_at_home = place == 0 && random.below(5) > 0;
            let node = if is_at_home {
                home
            } else {
                random.index(nodes)
            };
            // It overlaps the earlier ones, or hits the recovery from them.
            let start = from + random.below(until - from + 3);
            let longest = random.pick(&[6, 15, 25, 25, 45]);
            let end = start + longest / 3 + random.below(longest - longest / 3);
            scenario = match kind {
                Removal => Self {
                    nodes: 4,
                    home: K4,
                    ..scenario
                }
                .with(Isolation, K4, start..end)
                .with(Removal, K4, end - 1..end),
                _ => scenario.with(kind, node, start..end),
            };
            (from, until) = (from.min(start), until.max(end));
        }
        scenario
    }

    /// The first fault hits the writer's node, and the second one a server, during the first. `variant` chooses the
    /// writer, that server, and whether the second one comes before or after a fence.
    pub fn of_pair(first: Kind, second: Kind, variant: usize) -> Self {
        use Writer::*;
        let writer = [Deployment, StatefulSet, MixedModes, HostPath, InlineNfs][variant % 5];
        let home = if [first, second].contains(&Removal) {
            K4
        } else {
            K1
        };
        let other = if variant % 4 == 3 { K1 } else { K2 };
        let start = [16, 5, 16][variant % 3];
        let mut scenario = Self {
            seed: variant as u64,
            ..Self::new(writer, home)
        };
        for (kind, node, seconds) in [(first, home, FIRST..24), (second, other, start..22)] {
            scenario = match kind {
                Removal => scenario
                    .with(Isolation, K4, seconds)
                    .with(Removal, K4, 21..22),
                _ => scenario.with(kind, node, seconds),
            };
        }
        scenario
    }

    /// When the last fault ends.
    pub fn end(&self) -> Millis {
        let ends = self.faults.iter().map(|fault| fault.until);
        ends.max().unwrap_or(FIRST * SECOND)
    }
}

/// Random numbers that depend only on the seed, whatever the version of a library.
pub struct Random(pub u64);

impl Random {
    pub fn below(&mut self, limit: u32) -> u32 {
        // The shift separates the sequences of neighbouring seeds.
        for _ in 0..2 {
            self.0 = (self.0 ^ self.0 >> 29)
                .wrapping_mul(6364136223846793005)
                .wrapping_add(1442695040888963407);
        }
        (self.0 >> 32) as u32 % limit
    }

    fn index(&mut self, count: usize) -> usize {
        self.below(count as u32) as usize
    }

    pub fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.index(all.len())]
    }
}
