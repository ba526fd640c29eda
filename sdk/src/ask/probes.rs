//! `probes!`: named facts of one node.

use crate::ask::answers::Probes;
use arcus_contract::facts::{Answer, Probe};
use std::collections::BTreeMap;

/// Declares a struct of facts about one node, with each field beside its probe.
///
/// The struct gets a function `ask`, with the parameters that follow its name. Its result is accepted wherever a probe
/// is, also as a field of another such struct. For different probes on different nodes, see [`crate::survey!`].
///
/// ```no_run
/// # use arcus_sdk::prelude::*;
/// probes! {
///     struct Machine(path: &str, has_server: bool) {
///         os: Observed<Os> = probe::os(),
///         folder: Observed<Option<DirectoryFact>> = probe::directory(path),
///         sockets: Option<Observed<Vec<Socket>>> = has_server.then(probe::sockets),
///     }
/// }
/// # fn example(cluster: &Cluster<()>, node: &Node) {
/// let machines = cluster.ask_each(&cluster.nodes, Machine::ask("/srv", true));
/// let is_debian = machines.of(node).os.is_known_and(|os| os.is_like("debian"));
/// # }
/// ```
#[macro_export]
macro_rules! probes {
    ($(
        $(#[$meta:meta])*
        $vis:vis struct $name:ident($($parameters:tt)*) {
            $($(#[$field_meta:meta])* $field_vis:vis $field:ident: $fact:ty = $probe:expr),+ $(,)?
        }
    )+) => {$(
        $(#[$meta])*
        $vis struct $name {
            $($(#[$field_meta])* $field_vis $field: $fact,)+
        }

        impl $name {
            /// The probes of all fields.
            $vis fn ask($($parameters)*) -> $crate::Asks<Self> {
                // In one statement, so that a field does not hide a parameter of the same name.
                let ($($field,)+) = ($($probe,)+);
                let mut probes = ::std::vec::Vec::new();
                $($crate::Probes::probes(&$field, &mut probes);)+
                $crate::Asks::new(probes, move |answers| Self {
                    $($field: $crate::Probes::seen(&$field, answers),)+
                })
            }
        }
    )+};
}

/// Probes for one node whose answers become an `S`. Created by [`crate::probes!`] and [`Probes::convert`].
pub struct Asks<S> {
    probes: Vec<Probe>,
    read: Read<S>,
}

type Read<S> = Box<dyn Fn(&mut dyn Iterator<Item = Answer>) -> S>;

impl<S> Asks<S> {
    /// `read` must take one answer for each probe.
    #[doc(hidden)]
    pub fn new(
        probes: Vec<Probe>,
        read: impl Fn(&mut dyn Iterator<Item = Answer>) -> S + 'static,
    ) -> Self {
        let read = Box::new(read);
        Asks { probes, read }
    }
}

impl<S> Probes for Asks<S> {
    type Answers = S;
    fn probes(&self, to: &mut Vec<Probe>) {
        to.extend_from_slice(&self.probes);
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> S {
        (self.read)(answers)
    }
}

impl<P: Probes> Probes for Option<P> {
    type Answers = Option<P::Answers>;
    fn probes(&self, to: &mut Vec<Probe>) {
        self.iter().for_each(|part| part.probes(to));
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers {
        self.as_ref().map(|part| part.seen(answers))
    }
}

impl<P: Probes, const N: usize> Probes for [P; N] {
    type Answers = [P::Answers; N];
    fn probes(&self, to: &mut Vec<Probe>) {
        self.iter().for_each(|part| part.probes(to));
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers {
        self.each_ref().map(|part| part.seen(answers))
    }
}

impl<K: Ord + Clone, P: Probes> Probes for BTreeMap<K, P> {
    type Answers = BTreeMap<K, P::Answers>;
    fn probes(&self, to: &mut Vec<Probe>) {
        self.values().for_each(|part| part.probes(to));
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers {
        let parts = self.iter();
        BTreeMap::from_iter(parts.map(|(key, part)| (key.clone(), part.seen(answers))))
    }
}
