//! Measures packet loss between the nodes' own addresses, and finds the node that has it.
//!
//! The manifest must include `queries/loss.toml`.

use crate::peers;
use arcus_sdk::prelude::*;
use std::collections::BTreeSet;
use std::ops::Range;

/// Number of nodes to which each one sends. With two, a bad node differs from its neighbours.
const TARGETS: usize = 2;
/// Loss in percent that is reported. Less can be chance. More means that a node is off, or that it limits pings.
const REPORTED: Range<usize> = 3..90;

/// The way from one node to another, and back.
struct Link {
    ends: [String; 2],
    /// In percent.
    lost: usize,
}

/// The result of [`Loss::ask`].
pub struct Loss(Vec<Link>);

/// Reads `100 packets transmitted, 91 received, ...`.
fn percent_lost(output: &Output) -> Option<usize> {
    let text = output.text();
    let (sent, rest) = text
        .lines()
        .find_map(|it| it.split_once(" packets transmitted, "))?;
    let sent: usize = sent.parse().ok()?;
    let received = rest.split(' ').next()?.parse().ok()?;
    sent.checked_sub(received)?
        .checked_mul(100)?
        .checked_div(sent)
}

impl Loss {
    /// Sends small packets without a tunnel, so neither the MTU nor a closed port changes the result.
    pub fn ask(members: &[&Node]) -> Survey<Self> {
        let mut links = Vec::new();
        for (place, node) in members.iter().enumerate() {
            for other in peers(members, place).into_iter().take(TARGETS) {
                let ends = [node.name.clone(), other.name.clone()];
                let pings = survey::one(node, probe::query("loss", [other.address.as_str()]));
                links.push(pings.convert(|answer| {
                    let lost = percent_lost(answer.known()?)?;
                    (lost < REPORTED.end).then_some(Link { ends, lost })
                }));
            }
        }
        survey::all(links).convert(|links| Self(links.into_iter().flatten().collect()))
    }

    fn bad_links(&self) -> impl Iterator<Item = &Link> {
        self.0.iter().filter(|link| REPORTED.contains(&link.lost))
    }

    /// A node is the cause if most of its links lose packets, and these lead to several nodes.
    fn caused_by(&self, node: &String) -> Option<String> {
        let is_own = |link: &&Link| link.ends.contains(node);
        let bad = Vec::from_iter(self.bad_links().filter(is_own));
        let ends = bad.iter().flat_map(|link| &link.ends);
        let others = BTreeSet::from_iter(ends.filter(|it| *it != node).map(String::as_str));
        (others.len() > 1 && 2 * bad.len() > self.0.iter().filter(is_own).count()).then(|| {
            let lost = bad.iter().map(|link| link.lost).sum::<usize>() / bad.len();
            let others = Vec::from_iter(others).join(", ");
            format!("{node} loses about {lost} % of its packets, measured with {others}")
        })
    }

    /// Adds the check `packet-loss`, unless no node answers pings.
    pub fn check(&self, members: &[&Node], checks: &mut Checks) {
        if !self.0.is_empty() && self.bad_links().next().is_none() {
            let detail = format!("below {} % on {} paths", REPORTED.start, self.0.len());
            return checks.of_cluster("packet-loss").passed(detail);
        }
        let has_no_cause = |link: &&Link| link.ends.iter().all(|it| self.caused_by(it).is_none());
        for node in members {
            let mut sent = self.bad_links().filter(|link| link.ends[0] == node.name);
            let between = sent.find(has_no_cause).map(|Link { ends, lost }| {
                format!(
                    "about {lost} % of the packets between {} are lost",
                    ends.join(" and ")
                )
            });
            if let Some(detail) = self.caused_by(&node.name).or(between) {
                checks.on(node, "packet-loss").warned(detail);
            }
        }
    }
}
