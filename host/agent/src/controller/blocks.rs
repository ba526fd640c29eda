//! The fence of a storage outside the cluster: which addresses it must block, and which node tells it so.
//!
//! The storage takes each request, however late. So the state keeps each order until its node reports that it has ended.
//! A fence does not hold while an order to lift its address is open, and each late order is followed by a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{Controller, links, now};
use crate::state::{Block, Lost, Order, Phase, Report};

pub type Blocks = BTreeMap<IpAddr, Block>;

/// Stands for all servers outside the cluster. No node can have this name.
pub const STORAGE: &str = "the storage";
/// Milliseconds until another node gets an order that has failed.
const RETRY: u64 = 2_000;
/// The same for an order without an answer. Each open order to lift delays the next fence, so those wait longer.
const PATIENCE: [u64; 2] = [12_000, 4_000];

/// Removes the orders that have ended, or whose node can no longer perform them.
pub fn collect(own: &Controller, blocks: &mut Blocks, lost: &BTreeMap<String, Lost>) {
    for block in blocks.values_mut() {
        let mut ended = Vec::new();
        block.orders.retain(|order| {
            let Order { by, id, .. } = order;
            let is_gone = lost.get(by).is_some_and(|it| it.declared)
                || own.config.member(by).is_none() && own.cache.node(by).is_none();
            let result = own.cache.report(by).and_then(|mut it| it.ended.remove(id));
            let result = result.or(is_gone.then(|| "it is gone".into()));
            ended.extend(result.clone().map(|it| (order.clone(), it)));
            result.is_none()
        });
        let blocks = block.is_wanted();
        if ended.iter().any(|(order, _)| order.blocks != blocks) {
            begin_again(block);
            continue;
        }
        for (order, error) in ended {
            match error.is_empty() {
                true => block.is_done |= order.counts,
                false => block.failure = format!("on {}, {error}", order.by),
            }
        }
    }
}

/// What the storage has is unknown, and no open order can show it.
fn begin_again(block: &mut Block) {
    (block.is_done, block.tried, block.failure) = (false, 0, String::new());
    block.orders.iter_mut().for_each(|it| it.counts = false);
}

/// Notes what these lost nodes need, and gives the orders for it.
pub fn follow(own: &Controller, blocks: &mut Blocks, lost: &BTreeMap<String, Lost>) {
    let mut wanted: BTreeMap<IpAddr, BTreeSet<String>> = BTreeMap::new();
    for (name, lost) in lost.iter().filter(|(_, it)| it.is_blocked()) {
        for address in &lost.addresses {
            wanted.entry(*address).or_default().insert(lost.id(name));
            blocks.entry(*address).or_default();
        }
    }
    for (address, block) in blocks.iter_mut() {
        let fences = wanted.remove(address).unwrap_or_default();
        // A new machine lifts an old fence of its address by itself, so each fence needs its own order.
        if !fences.is_subset(&block.fences) || fences.is_empty() && block.is_wanted() {
            begin_again(block);
        }
        block.fences = fences;
    }
    blocks.retain(|_, it| it.is_wanted() || !it.is_done || !it.orders.is_empty());
    let time = now().as_millisecond();
    for address in Vec::from_iter(blocks.keys().copied()) {
        let block = &blocks[&address];
        let pause = match block.orders.iter().any(|it| it.counts) {
            true => PATIENCE[usize::from(block.is_wanted())],
            false => RETRY,
        };
        if block.is_done || block.tried != 0 && time.abs_diff(block.tried) < pause {
            continue;
        }
        let chosen = choose(own, blocks, address, lost);
        if let Some(((by, report), block)) = chosen.zip(blocks.get_mut(&address)) {
            block.orders.push(Order {
                id: format!("{time} {address}"),
                by: by.clone(),
                run: report.run,
                blocks: block.is_wanted(),
                counts: true,
            });
            (block.tried, block.last) = (time, by);
        }
    }
}

/// The node for the next order: one that works, and that has not got the last one.
fn choose(
    own: &Controller,
    blocks: &Blocks,
    address: IpAddr,
    lost: &BTreeMap<String, Lost>,
) -> Option<(String, Report)> {
    let block = &blocks[&address];
    let open = |name: &String, it: &Block| it.orders.iter().filter(|it| it.by == *name).count();
    let all = own.config.pod_nodes().filter_map(|member| {
        let (name, report) = (&member.name, own.cache.report(&member.name)?);
        let is_own = member.address == address || report.addresses.contains(&address);
        let is_well = lost
            .get(name)
            .is_none_or(|it| it.phase == Phase::Rejoining && !it.addresses.contains(&address));
        let can = own.detector.reports(name) && !report.run.is_empty() && open(name, block) == 0;
        (can && is_well && !is_own).then(|| (name.clone(), report))
    });
    all.min_by_key(|(name, report)| {
        let busy: usize = blocks.values().map(|it| open(name, it)).sum();
        let has_failed = !block.failure.is_empty() && *name <= block.last;
        (has_failed, !links::has_storage(report), busy)
    })
}

/// Who enforces the fence of this node: servers in the cluster, or the storage outside.
pub fn enforcers(own: &Controller, blocks: &Blocks, name: &str, lost: &Lost) -> BTreeSet<String> {
    match own.config.outside() {
        Some(_) => BTreeSet::from_iter(
            hold(blocks, &lost.id(name), &lost.addresses).then(|| STORAGE.into()),
        ),
        None => own.cache.enforcers(own.config, name, lost),
    }
}

/// Whether the storage blocks all these addresses for this fence, and no late order can lift it.
fn hold(blocks: &Blocks, id: &String, addresses: &BTreeSet<IpAddr>) -> bool {
    let holds =
        |it: &Block| it.fences.contains(id) && it.is_done && it.orders.iter().all(|it| it.blocks);
    !addresses.is_empty() && (addresses.iter()).all(|it| blocks.get(it).is_some_and(holds))
}

/// Whether the storage may still block one of these addresses.
pub fn refuse(blocks: &Blocks, addresses: &BTreeSet<IpAddr>) -> bool {
    let mut own = addresses.iter().filter_map(|it| blocks.get(it));
    own.any(|it| it.is_wanted() || !it.is_done)
}

/// Why a fence of these addresses has not yet begun or ended, for people.
pub fn obstacle(blocks: &Blocks, addresses: &BTreeSet<IpAddr>) -> Option<String> {
    addresses
        .iter()
        .filter_map(|it| blocks.get(it))
        .find_map(|block| {
            let late = (block.orders.iter()).find(|it| block.is_wanted() && !it.blocks);
            let late = late.map(|it| format!("{} may still lift an earlier fence", it.by));
            late.or((!block.is_done && !block.failure.is_empty()).then(|| block.failure.clone()))
        })
}
