//! `arcus node reboot`: restarts nodes one at a time.

use arcus_engine::{Error, Kind, PlanMode};

use crate::cli::commands::plan::unknown_node;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, commands, output, prompts};
use crate::safe;

const OUTAGE: &str = "outage";

pub struct Options {
    /// Empty: all.
    pub nodes: Vec<String>,
    pub update: bool,
    pub dry_run: bool,
    pub yes: bool,
    pub accept: Vec<String>,
}

pub async fn run(context: &Context, options: &Options) -> Result<(), Error> {
    check_flags(context, &options.accept)?;
    let session = ClusterSession::open(context).await?;
    let result = reboot(context, options, &session).await;
    commands::apply::end(context, &session).await;
    result
}

/// Also for `node maintenance`.
pub fn check_flags(context: &Context, accept: &[String]) -> Result<(), Error> {
    prompts::check_accepted(accept, |it| it == OUTAGE, "the only risk is `outage`")?;
    let pace = &context.global.pace;
    if pace.limit.is_empty() && pace.only.is_empty() {
        return Ok(());
    }
    let message = "this command checks the whole cluster, so it takes neither --limit nor --only";
    Err(Error::new(Kind::Input, "reboot.partial", message)
        .help("name the node as an argument, as in `arcus node reboot NODE`"))
}

pub fn require_consent(
    session: &ClusterSession,
    node: &str,
    accept: &[String],
) -> Result<(), Error> {
    if !accept.is_empty() || !session.engine.needs(node) {
        return Ok(());
    }
    let message = format!(
        "the cluster stops while {node} is off, because too few other nodes can do its work"
    );
    Err(Error::new(Kind::Pending, "apply.unaccepted", message)
        .help("to accept this: --accept outage"))
}

async fn reboot(
    context: &Context,
    options: &Options,
    session: &ClusterSession,
) -> Result<(), Error> {
    let (console, engine) = (&context.console, &session.engine);
    if let Some(error) = unknown_node(session, &options.nodes) {
        return Err(error);
    }
    let all = session
        .cluster
        .nodes
        .iter()
        .map(|node| node.name().to_owned());
    let nodes: Vec<String> = all
        .filter(|it| options.nodes.is_empty() || options.nodes.contains(it))
        .collect();
    // The first plan also shows whether the plugins allow a reboot.
    for node in nodes
        .iter()
        .take(if options.dry_run { usize::MAX } else { 1 })
    {
        let preview = session
            .read_only(engine.plan_for(PlanMode::BeforeReboot(node.clone())))
            .await?;
        engine.require_all_nodes("a reboot")?;
        session.pause();
        console.say(safe!("before {} reboots:", Untrusted::word(node)));
        console.say(output::plan::plan(&preview, false, context.err()));
    }
    if options.update {
        console.say(safe!(
            "each drained node then installs the updates of its system, except those of Kubernetes"
        ));
    }
    if options.dry_run {
        return Ok(());
    }
    for node in &nodes {
        require_consent(session, node, &options.accept)?;
    }
    let names = nodes.join(", ");
    if !options.yes {
        let question = safe!("Reboot {}, one at a time? [y/N]", Untrusted::line(&names));
        prompts::yes(console, question, "--yes")?;
    }
    session
        .with_progress(engine.reboot(&nodes, options.update, options.accept.clone()))
        .await?;
    console.changed();
    console.report("rebooted", &nodes);
    console.data(safe!(
        "rebooted {}; all checks pass",
        Untrusted::line(&names)
    ));
    Ok(())
}
