//! Checks kernel parameters and modules, now and at the next boot.

use crate::prelude::*;
use arcus_contract::facts::BootLine;

probes! {
    /// Kernel parameters and modules of a node.
    pub struct Facts(parameters: &[(&str, &str)], modules: &[&str]) {
        now: Vec<Observed<Option<String>>> = Vec::from_iter(parameters.iter().map(|(key, _)| probe::sysctl(*key))),
        /// For the parameters, then for the modules.
        at_boot: Vec<Observed<Option<BootLine>>> =
            Vec::from_iter(parameters.iter().map(|(key, _)| key).chain(modules).map(|it| probe::at_boot(*it))),
    }
}

impl Facts {
    /// Adds the check `at-boot`: the parameters of `ask` have their values, now and after a boot, and nothing keeps the
    /// modules from loading.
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
