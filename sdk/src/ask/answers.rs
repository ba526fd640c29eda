//! Typed probes and their answers. "No answer" ([`Observed::Unknown`]) and "does not exist" (`None`, empty) are
//! different types.

use crate::ask::fact::FactType;
use crate::ask::probes::Asks;
use crate::problem;
use arcus_contract::facts::{Answer, Probe, Request};
use arcus_contract::types::{Node, Problem};
use std::collections::BTreeMap;
use std::marker::PhantomData;

/// The result of a probe: the fact, or the reason why there is none. A `Known` fact can say that something does not
/// exist.
#[derive(Debug, Clone, PartialEq)]
pub enum Observed<T> {
    /// The node answered.
    Known(T),
    /// The node did not answer, or the fact could not be read. Treat it neither as absent nor as healthy.
    Unknown(Problem),
}

impl<T> Observed<T> {
    /// The fact, if there is one. Use it where a missing answer needs no special treatment.
    pub fn known(&self) -> Option<&T> {
        match self {
            Observed::Known(value) => Some(value),
            Observed::Unknown(_) => None,
        }
    }

    /// Why there is no fact.
    pub fn problem(&self) -> Option<&Problem> {
        match self {
            Observed::Known(_) => None,
            Observed::Unknown(problem) => Some(problem),
        }
    }

    /// True if the fact is known and `predicate` holds. A missing answer gives false, so do not negate the result.
    pub fn is_known_and(&self, predicate: impl FnOnce(&T) -> bool) -> bool {
        self.known().is_some_and(predicate)
    }

    /// Converts the fact; a missing answer stays as it is.
    pub fn map<U>(self, change: impl FnOnce(T) -> U) -> Observed<U> {
        match self {
            Observed::Known(value) => Observed::Known(change(value)),
            Observed::Unknown(problem) => Observed::Unknown(problem),
        }
    }

    /// Borrows the fact.
    pub fn as_ref(&self) -> Observed<&T> {
        match self {
            Observed::Known(value) => Observed::Known(value),
            Observed::Unknown(problem) => Observed::Unknown(problem.clone()),
        }
    }

    /// Converts a missing answer to an error, for `?`. It ends the whole call, so prefer to plan the steps of the other
    /// nodes.
    pub fn or_problem(self) -> Result<T, Problem> {
        match self {
            Observed::Known(value) => Ok(value),
            Observed::Unknown(problem) => Err(problem),
        }
    }
}

/// Collects facts: all of them, or why the first missing one is missing.
impl<T, C: FromIterator<T>> FromIterator<Observed<T>> for Observed<C> {
    fn from_iter<I: IntoIterator<Item = Observed<T>>>(facts: I) -> Self {
        let all: Result<C, Problem> = facts.into_iter().map(Observed::or_problem).collect();
        all.map_or_else(Observed::Unknown, Observed::Known)
    }
}

impl<T: FactType> Observed<T> {
    pub(crate) fn from_answer(answer: Answer) -> Self {
        match answer {
            Ok(fact) => match T::from_fact(fact) {
                Some(value) => Observed::Known(value),
                None => Observed::Unknown(problem(
                    "plugin.answer",
                    "the answer does not match the type of the probe",
                )),
            },
            Err(problem) => Observed::Unknown(problem),
        }
    }
}

/// A probe whose fact is a `T`. Created by the functions of [`crate::probe`].
#[derive(Debug, Clone, PartialEq)]
pub struct Ask<T> {
    pub(crate) probe: Probe,
    answer: PhantomData<fn() -> T>,
}

impl<T> Ask<T> {
    pub(crate) fn new(probe: Probe) -> Self {
        Ask {
            probe,
            answer: PhantomData,
        }
    }
    /// The request for this node, for [`crate::Planned::until`].
    pub fn on(&self, node: &Node) -> Request {
        Request {
            node: node.name.clone(),
            probe: self.probe.clone(),
        }
    }
    /// One request for each of these nodes, for [`crate::Planned::until`].
    pub fn on_each<'a>(&self, nodes: impl IntoIterator<Item = &'a Node>) -> Vec<Request> {
        nodes.into_iter().map(|node| self.on(node)).collect()
    }
}

/// One or more probes: an [`Ask`], the result of `ask` of [`crate::probes!`], or an `Option`, array, `Vec`, `BTreeMap`
/// or tuple of these.
pub trait Probes {
    /// One [`Observed`] for each probe, in the same shape.
    type Answers;
    #[doc(hidden)]
    fn probes(&self, to: &mut Vec<Probe>);
    #[doc(hidden)]
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers;

    /// Converts the answers when they arrive, for example to parse the output of a query.
    fn convert<T>(self, change: impl Fn(Self::Answers) -> T + 'static) -> Asks<T>
    where
        Self: Sized + 'static,
    {
        Asks::new(probes_of(&self), move |answers| change(self.seen(answers)))
    }
}

impl<T: FactType> Probes for Ask<T> {
    type Answers = Observed<T>;
    fn probes(&self, to: &mut Vec<Probe>) {
        to.push(self.probe.clone());
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Observed<T> {
        match answers.next() {
            Some(answer) => Observed::from_answer(answer),
            None => Observed::Unknown(problem(
                "plugin.unanswered",
                "the host gave fewer answers than there were requests",
            )),
        }
    }
}

impl<P: Probes> Probes for Vec<P> {
    type Answers = Vec<P::Answers>;
    fn probes(&self, to: &mut Vec<Probe>) {
        self.iter().for_each(|part| part.probes(to));
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers {
        self.iter().map(|part| part.seen(answers)).collect()
    }
}

macro_rules! tuple_probes {
    ($($part:ident $place:tt),+) => {
        impl<$($part: Probes),+> Probes for ($($part,)+) {
            type Answers = ($($part::Answers,)+);
            fn probes(&self, to: &mut Vec<Probe>) {
                $(self.$place.probes(to);)+
            }
            fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers {
                ($(self.$place.seen(answers),)+)
            }
        }
    };
}
tuple_probes!(A 0, B 1);
tuple_probes!(A 0, B 1, C 2);
tuple_probes!(A 0, B 1, C 2, D 3);
tuple_probes!(A 0, B 1, C 2, D 3, E 4);
tuple_probes!(A 0, B 1, C 2, D 3, E 4, F 5);
tuple_probes!(A 0, B 1, C 2, D 3, E 4, F 5, G 6);
tuple_probes!(A 0, B 1, C 2, D 3, E 4, F 5, G 6, H 7);

/// Results of probes by node.
#[derive(Debug, Clone)]
pub struct PerNode<S> {
    seen: BTreeMap<String, S>,
}

impl<S> PerNode<S> {
    /// The result for this node.
    ///
    /// # Panics
    /// If the node was not probed: a mistake in the plugin.
    pub fn of(&self, node: &Node) -> &S {
        match self.seen.get(&node.name) {
            Some(seen) => seen,
            None => panic!("node {} was not asked", node.name),
        }
    }
    /// The result for this node, if it was probed.
    pub fn get(&self, node: &str) -> Option<&S> {
        self.seen.get(node)
    }
    /// Takes the result for this node out, if it was probed.
    pub fn remove(&mut self, node: &Node) -> Option<S> {
        self.seen.remove(&node.name)
    }
    /// All results, sorted by node name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &S)> {
        self.seen.iter().map(|(node, seen)| (node.as_str(), seen))
    }
}

impl<S> IntoIterator for PerNode<S> {
    type Item = (String, S);
    type IntoIter = std::collections::btree_map::IntoIter<String, S>;
    fn into_iter(self) -> Self::IntoIter {
        self.seen.into_iter()
    }
}

impl<S> FromIterator<(String, S)> for PerNode<S> {
    fn from_iter<I: IntoIterator<Item = (String, S)>>(results: I) -> Self {
        let seen = BTreeMap::from_iter(results);
        PerNode { seen }
    }
}

impl<T> PerNode<Observed<T>> {
    /// The nodes that answered, with their facts, sorted by name.
    pub fn known(&self) -> impl Iterator<Item = (&str, &T)> {
        self.seen
            .iter()
            .filter_map(|(node, look)| look.known().map(|value| (node.as_str(), value)))
    }
}

/// Reads the result of a survey from the answers.
pub(crate) type Read<S> = Box<dyn FnOnce(&mut dyn Iterator<Item = Answer>) -> S>;

pub(crate) fn probes_of(probes: &impl Probes) -> Vec<Probe> {
    let mut all = Vec::new();
    probes.probes(&mut all);
    all
}
