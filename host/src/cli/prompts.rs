//! Prompts for confirmation. A plan needs a yes; a plan with risks needs the name of the cluster, or `--accept`.

use arcus_engine::{Error, Kind, PlanPreview};

use crate::cli::console::{Console, count};
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Asks for confirmation of a plan. Returns the accepted risks.
///
/// `approved`: the operator confirmed the plan with `--yes` or a saved plan. This does not accept its risks.
pub fn confirm_plan(
    console: &Console,
    preview: &PlanPreview,
    approved: bool,
    accept: &[String],
) -> Result<Vec<String>, Error> {
    let risks = preview.risks();
    // A deferred step can still get the risk.
    let is_needless = |it: &&String| !risks.contains(it) && preview.later.is_empty();
    for accepted in accept.iter().filter(is_needless) {
        console.note(safe!(
            "--accept {}: the plan has no such risk",
            Untrusted::word(accepted)
        ));
    }
    let open: Vec<&String> = risks.iter().filter(|risk| !accept.contains(risk)).collect();
    if !open.is_empty() {
        if !console.terminal().person {
            let names: Vec<&str> = open.iter().map(|risk| risk.as_str()).collect();
            let help = names
                .iter()
                .map(|risk| format!("--accept {risk}"))
                .collect::<Vec<_>>()
                .join(" ");
            return Err(Error::new(
                Kind::Pending,
                "apply.unaccepted",
                format!(
                    "the plan has risks that --yes does not accept: {}",
                    names.join(", ")
                ),
            )
            .help(format!("to accept them: {help}")));
        }
        let question = safe!(
            "To accept the {}, type the name of the cluster ({}):",
            count(open.len(), "risk", "risks"),
            Untrusted::word(&preview.cluster)
        );
        if !console.ask_word(question, &preview.cluster) {
            return Err(declined());
        }
        return Ok(risks);
    }
    if !approved {
        let later = if preview.later.is_empty() {
            safe!("")
        } else {
            safe!(", and {} later", preview.later.len())
        };
        let steps = preview.steps.iter().filter(|step| !step.outside_limit);
        let question = safe!(
            "Apply {}{}? [y/N]",
            count(steps.count(), "step", "steps"),
            later
        );
        yes(console, question, "--yes")?;
    }
    Ok(risks)
}

/// Asks for yes or no. `instead`: the option that confirms without a prompt.
pub fn yes(
    console: &Console,
    question: crate::cli::safe::Safe,
    instead: &'static str,
) -> Result<(), Error> {
    match console.ask(question).as_deref() {
        Some("y" | "Y" | "yes" | "Yes") => Ok(()),
        Some(_) => Err(declined()),
        None => Err(Error::new(
            Kind::Input,
            "cli.nobody-to-ask",
            "cannot ask for confirmation: there is no terminal",
        )
        .help(format!("to confirm without a prompt: {instead}"))),
    }
}

/// Shows `what` and asks for the name of the cluster. `instead`: the option that confirms without a prompt.
pub fn by_name(
    console: &Console,
    name: &str,
    what: crate::cli::safe::Safe,
    instead: &'static str,
) -> Result<(), Error> {
    if !console.terminal().person {
        return Err(Error::new(
            Kind::Input,
            "cli.nobody-to-ask",
            "cannot ask for confirmation: there is no terminal",
        )
        .help(format!("to confirm without a prompt: {instead}")));
    }
    console.say(what);
    if console.ask_word(
        safe!(
            "To continue, type the name of the cluster ({}):",
            Untrusted::word(name)
        ),
        name,
    ) {
        Ok(())
    } else {
        Err(declined())
    }
}

/// Refuses risks that no plan has.
pub fn check_risks(accept: &[String]) -> Result<(), Error> {
    let is_known = |word: &str| match word.split_once(':') {
        Some(("data-loss" | "replace" | "adopt" | "abandon", name)) => !name.is_empty(),
        Some(_) => false,
        None => matches!(word, "quorum" | "outage" | "defaults"),
    };
    let help = "risks: data-loss:NAME, replace:NAME, adopt:NAME and abandon:SECTION, as the plan names them; quorum; outage; defaults";
    check_accepted(accept, is_known, help)
}

/// Refuses words of `--accept` that this command does not know. `help` lists those that it knows.
pub fn check_accepted(
    accept: &[String],
    is_known: impl Fn(&str) -> bool,
    help: &str,
) -> Result<(), Error> {
    let Some(word) = accept.iter().find(|word| !is_known(word)) else {
        return Ok(());
    };
    let message = format!("--accept {word}: unknown risk");
    Err(Error::new(Kind::Input, "cli.unknown-risk", message).help(help))
}

fn declined() -> Error {
    Error::new(
        Kind::Pending,
        "cli.declined",
        "not confirmed: nothing was changed",
    )
    .help("`arcus plan` shows the plan again")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_risks_are_refused() {
        let check = |word: &str| check_risks(&[word.to_owned()]).is_ok();
        assert!(
            check("data-loss:data")
                && check("data-loss:storage01:/srv/data")
                && check("replace:10.0.0.50")
                && check("adopt:kubernetes")
                && check("abandon:agent")
                && check("quorum")
                && check("outage")
        );
        assert!(
            !check("data-loss")
                && !check("data-loss:")
                && !check("replace:")
                && !check("all")
                && !check("quorum:x")
                && !check("host-keys")
        );
    }
}
