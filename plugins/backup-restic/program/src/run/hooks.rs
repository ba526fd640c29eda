//! Shares the time for hooks. Each namespace has its own, so no tenant stops the backups of others.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, anyhow, bail};

use super::node::{NewPart, Node, TimedOut};
use crate::model::applications::Pod;
use crate::model::snapshot::Facts;

pub struct Hooks {
    /// The pods whose last hook has not ended in time.
    pub slow: BTreeSet<String>,
    /// By pod. The hooks of a pod run once, however many volumes it has.
    results: BTreeMap<String, Result<Facts, String>>,
    namespaces: BTreeMap<String, Spent>,
}

#[derive(Default)]
struct Spent {
    seconds: i64,
    /// After the first of these pods, the others get the whole time again.
    timed_out: Vec<String>,
}

impl Hooks {
    pub fn new(slow: BTreeSet<String>) -> Self {
        Self {
            slow,
            results: BTreeMap::new(),
            namespaces: BTreeMap::new(),
        }
    }

    pub fn run(&mut self, node: &dyn Node, pod: &Pod, dump: &NewPart<'_>) -> Result<Facts> {
        if let Some(result) = self.results.get(&pod.full_name()) {
            return result.clone().map_err(|it| anyhow!(it));
        }
        let result = self.run_once(node, pod, dump);
        let copy = result.as_ref().cloned().map_err(|it| format!("{it:#}"));
        self.results.insert(pod.full_name(), copy);
        result
    }

    fn run_once(&mut self, node: &dyn Node, pod: &Pod, dump: &NewPart<'_>) -> Result<Facts> {
        let (name, begun) = (pod.full_name(), node.now());
        let spent = self.namespaces.entry(pod.namespace.clone()).or_default();
        if let [first, second] = &spent.timed_out[..] {
            bail!(
                "the hook of the pod {name} has not run, because {first} and {second} have used the time"
            );
        }
        let left = (node.settings().hook_time - spent.seconds).max(1);
        let result = node.run_hooks(pod, left, dump);
        if result.as_ref().is_err_and(|it| it.is::<TimedOut>()) {
            spent.seconds = 0;
            spent.timed_out.push(name.clone());
            self.slow.insert(name.clone());
            bail!(
                "the command of the pod {name} has not ended in the {left} s that its namespace had left; correct it, or raise `hook-minutes`"
            );
        }
        spent.seconds += (node.now() - begun).max(0);
        self.slow.remove(&name);
        result
    }
}
