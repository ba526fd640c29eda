//! Objects of Kubernetes in the answers of a goal.

use crate::ask::objects::{Object, decode, only};
use crate::plan::goal::{Case, GoalResult};
use arcus_contract::facts::{Fact, Output, Probe};

impl Case<'_> {
    /// Like [`Case::list`], for the first request that has the fields of `T`.
    pub fn objects<T: Object>(&self) -> GoalResult<Vec<T>> {
        let reads = |it: &Probe| matches!(it, Probe::Objects(it) if it.fields == T::FIELDS);
        let fits = |place: &usize| self.raw(*place).is_some_and(|(it, _)| reads(&it.probe));
        self.list((0..self.len()).find(fits).unwrap_or(self.len()))
    }

    /// The objects of the request at this index. Without them, the goal is not met, and the reason is shown.
    pub fn list<T: Object>(&self, place: usize) -> GoalResult<Vec<T>> {
        let answer = self.raw(place).map(|(_, answer)| answer);
        match answer {
            Some(Ok(Fact::Objects(_))) => {}
            Some(Err(problem)) if problem.code.starts_with("kubernetes.") => {}
            // Reports a node without an answer, or a wrong index.
            _ => _ = self.get::<Output>(place)?,
        }
        Ok(decode(answer).map_err(|problem| problem.message)?)
    }

    /// As [`Case::list`], for one object. `None`: it does not exist.
    pub fn object<T: Object>(&self, place: usize) -> GoalResult<Option<T>> {
        Ok(only(self.list(place)?)?)
    }
}
