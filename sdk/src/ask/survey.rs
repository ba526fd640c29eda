//! Named facts of several nodes, read in one round trip; see [`crate::survey!`].

use crate::ask::answers::{PerNode, Probes, Read, probes_of};
use arcus_contract::facts::{Answer, Request};
use arcus_contract::types::Node;

/// Declares a struct of facts about several nodes, with each field beside its nodes and probes.
///
/// The struct gets a function `ask`, with the parameters that follow its name. Pass its result to
/// [`crate::Cluster::survey`], or use it as a field of another such struct: then both share one round trip.
///
/// ```no_run
/// # use arcus_sdk::prelude::*;
/// survey! {
///     struct Facts(nodes: &[Node], server: &Node) {
///         mounts: PerNode<Observed<Vec<Mounted>>> = survey::each(nodes, probe::mounts()),
///         sockets: Observed<Vec<Socket>> = survey::one(server, probe::sockets()),
///     }
/// }
/// # fn example(cluster: &Cluster<()>, server: &Node) {
/// let facts = cluster.survey(Facts::ask(&cluster.nodes, server));
/// # }
/// ```
#[macro_export]
macro_rules! survey {
    ($(
        $(#[$meta:meta])*
        $vis:vis struct $name:ident($($parameters:tt)*) {
            $($(#[$field_meta:meta])* $field_vis:vis $field:ident: $fact:ty = $part:expr),+ $(,)?
        }
    )+) => {$(
        $(#[$meta])*
        $vis struct $name {
            $($(#[$field_meta])* $field_vis $field: $fact,)+
        }

        impl $name {
            /// The requests of all fields.
            $vis fn ask($($parameters)*) -> $crate::Survey<Self> {
                let mut requests = ::std::vec::Vec::new();
                // In one statement, so that a field does not hide a parameter of the same name.
                let ($($field,)+) = ($($crate::Survey::<$fact>::add_to($part, &mut requests),)+);
                $crate::Survey::new(requests, move |answers| Self {
                    $($field: $field(answers),)+
                })
            }
        }
    )+};
}

/// Requests to any nodes whose answers become an `S`. [`crate::Cluster::survey`] sends them.
#[must_use]
pub struct Survey<S> {
    requests: Vec<Request>,
    read: Read<S>,
}

impl<S> Survey<S> {
    /// `read` must take one answer for each request.
    #[doc(hidden)]
    pub fn new(
        requests: Vec<Request>,
        read: impl FnOnce(&mut dyn Iterator<Item = Answer>) -> S + 'static,
    ) -> Self {
        let read = Box::new(read);
        Survey { requests, read }
    }

    /// Appends the requests, and returns the function that reads their answers.
    #[doc(hidden)]
    pub fn add_to(self, requests: &mut Vec<Request>) -> Read<S> {
        requests.extend(self.requests);
        self.read
    }

    /// Converts the result when it arrives.
    pub fn convert<T>(self, change: impl FnOnce(S) -> T + 'static) -> Survey<T>
    where
        S: 'static,
    {
        Survey::new(self.requests, |answers| change((self.read)(answers)))
    }
}

fn requests(node: &Node, probes: &impl Probes) -> Vec<Request> {
    Vec::from_iter(probes_of(probes).into_iter().map(|probe| Request {
        node: node.name.clone(),
        probe,
    }))
}

/// Probes for one node.
pub fn one<P: Probes + 'static>(node: &Node, probes: P) -> Survey<P::Answers> {
    Survey::new(requests(node, &probes), move |answers| probes.seen(answers))
}

/// The same probes for many nodes.
pub fn each<'n, P: Probes + 'static>(
    nodes: impl IntoIterator<Item = &'n Node>,
    probes: P,
) -> Survey<PerNode<P::Answers>> {
    let (mut names, mut all) = (Vec::new(), Vec::new());
    for node in nodes {
        names.push(node.name.clone());
        all.extend(requests(node, &probes));
    }
    Survey::new(all, move |answers| {
        PerNode::from_iter(names.into_iter().map(|name| (name, probes.seen(answers))))
    })
}

/// Probes that differ by node, such as the reachability of all *other* nodes.
pub fn each_of<'n, P: Probes + 'static>(
    nodes: impl IntoIterator<Item = &'n Node>,
    mut probes: impl FnMut(&'n Node) -> P,
) -> Survey<PerNode<P::Answers>> {
    pairs(nodes.into_iter().map(|node| (node, probes(node))))
}

/// As [`each_of`], from pairs of a node and its probes.
pub fn pairs<'n, P: Probes + 'static>(
    nodes: impl IntoIterator<Item = (&'n Node, P)>,
) -> Survey<PerNode<P::Answers>> {
    let (mut asked, mut all) = (Vec::new(), Vec::new());
    for (node, probes) in nodes {
        all.extend(requests(node, &probes));
        asked.push((node.name.clone(), probes));
    }
    Survey::new(all, move |answers| {
        let asked = asked.into_iter();
        PerNode::from_iter(asked.map(|(name, probes)| (name, probes.seen(answers))))
    })
}

/// Several surveys of one type, such as one for each volume. The results keep their order.
pub fn all<S: 'static>(parts: impl IntoIterator<Item = Survey<S>>) -> Survey<Vec<S>> {
    let mut requests = Vec::new();
    let readers = Vec::from_iter(parts.into_iter().map(|part| part.add_to(&mut requests)));
    Survey::new(requests, move |answers| {
        readers.into_iter().map(|read| read(answers)).collect()
    })
}

/// A survey that only some clusters need.
pub fn optional<S: 'static>(part: Option<Survey<S>>) -> Survey<Option<S>> {
    all(part).convert(|mut results| results.pop())
}
