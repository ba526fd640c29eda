//! Functions of release 4 that take a batch. New code uses surveys.

use crate::other_networks::{Found, problems, traces};
use crate::pods::{Host, pings};
use arcus_sdk::prelude::*;
use arcus_sdk::{Batch, Got, Ticket};

/// Probes for other networks, as part of a batch.
pub type Search = Ticket<PerNode<Vec<Found>>>;

/// Adds the probes of [`crate::other_networks::ask`] to a batch.
pub fn search<C>(cluster: &Cluster<C>, members: &[&Node], batch: &mut Batch<'_, C>) -> Search {
    batch.each(members.iter().copied(), traces(cluster))
}

/// The result of [`search`].
pub fn find<C>(
    _: &Cluster<C>,
    members: &[&Node],
    network: &str,
    search: Search,
    got: &mut Got,
) -> Vec<Problem> {
    problems(members, network, &got.take(search))
}

/// Adds [`pings`] to a batch.
pub fn ask<C>(
    hosts: &[Host<'_>],
    ping: impl Fn(&str, &str) -> Ask<Output>,
    batch: &mut Batch<'_, C>,
) -> Ticket<PerNode<Vec<Observed<Output>>>> {
    batch.add(pings(hosts, ping))
}
