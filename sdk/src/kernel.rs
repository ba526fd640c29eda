//! Checks kernel parameters and modules, now and at the next boot.

use crate::prelude::*;
use arcus_contract::facts::BootLine;

probes! {
    /// Kernel parameters and modules of a node. As a field of [`probes!`], it saves the round trip of [`verify`].
    pub struct Facts(parameters: &[(&str, &str)], modules: &[&str]) {
        now: Vec<Observed<Option<String>>> = Vec::from_iter(parameters.iter().map(|(key, _)| probe::sysctl(*key))),
        /// For the parameters, then for the modules.
        at_boot: Vec<Observed<Option<BootLine>>> =
            Vec::from_iter(parameters.iter().map(|(key, _)| key).chain(modules).map(|it| probe::at_boot(*it))),
    }
}

/// Adds the check `at-boot` on each node: these parameters have these values, now and after a boot, and nothing keeps
/// these modules from loading.
pub fn verify<'a, C>(
    cluster: &Cluster<C>,
    checks: &mut Checks,
    nodes: impl IntoIterator<Item = &'a Node> + Clone,
    parameters: &[(&str, &str)],
    modules: &[&str],
) {
    let seen = cluster.ask_each(nodes.clone(), Facts::ask(parameters, modules));
    for node in nodes {
        seen.of(node).check(checks, node, parameters);
    }
}

impl Facts {
    /// Adds the check `at-boot`. `parameters` are those of `ask`.
    pub fn check(&self, checks: &mut Checks, node: &Node, parameters: &[(&str, &str)]) {
        let now: Observed<Vec<_>> = self.now.iter().cloned().collect();
        let later: Observed<Vec<_>> = self.at_boot.iter().cloned().collect();
        let check = checks.on(node, "at-boot");
        let (now, later) = match (now.or_problem(), later.or_problem()) {
            (Ok(now), Ok(later)) => (now, later),
            (Err(problem), _) | (_, Err(problem)) => {
                check.unanswered(&problem);
                return;
            }
        };
        let mut wrong = Vec::new();
        for (((key, wanted), now), later) in parameters.iter().zip(now).zip(&later) {
            wrong.extend(match (later, now) {
                (Some(line), _) if line.value != *wanted => Some(format!(
                    "{} sets {key} to {} at each boot, but it must be {wanted}",
                    line.file, line.value
                )),
                (_, Some(now)) if now != *wanted => {
                    Some(format!("{key} is {now}, but it must be {wanted}"))
                }
                (None, _) => Some(format!("no file sets {key} at boot")),
                _ => None,
            });
        }
        let forbidding = later.iter().skip(parameters.len()).flatten();
        wrong.extend(forbidding.map(|line| format!("{} has `{}`", line.file, line.value)));
        check.is(match wrong.is_empty() {
            true => passed("a reboot keeps them"),
            false => failed(wrong.join("; ")),
        });
    }
}
