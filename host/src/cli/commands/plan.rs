//! `arcus plan`: shows what `apply` would change.

use arcus_engine::{Error, Kind, PlanPreview};

use crate::cli::args::Plan;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, output, saved};
use crate::safe;

/// Reads the nodes and shows the plan. Applies no step.
pub async fn run(context: &Context, args: &Plan) -> Result<(), Error> {
    let session = ClusterSession::open_to_read(context).await?;
    let result = match unknown_node(&session, &args.nodes) {
        Some(error) => Err(error),
        // In JSON, `left_out` counts the steps of the plugins outside `--only`.
        None if args.out.is_some() || context.console.is_json() => {
            session.read_only(session.engine.plan()).await
        }
        None => session.read_only(session.engine.plan_to_show()).await,
    };
    session.end(context).await;
    let preview = result?;
    let console = &context.console;
    console.report_all(&saved::as_json(&preview));
    if args.nodes.is_empty() {
        console.data(output::plan::plan(&preview, args.diff, context.out()));
        next_commands(context, &preview);
    } else {
        console.data(output::steps::of_nodes(
            &preview,
            &args.nodes,
            context.out(),
        ));
    }
    if !preview.missing.is_empty() {
        console.cause(Kind::Unreachable);
    }
    if args.detailed_exitcode && preview.has_drift() {
        console.cause(Kind::Pending);
    }
    if let Some(path) = &args.out {
        saved::write(path, &session.cluster, &preview)?;
        console.note(safe!(
            "saved as {}",
            Untrusted::line(&path.display().to_string())
        ));
    }
    preview.conflicts().map_or(Ok(()), Err)
}

fn next_commands(context: &Context, preview: &PlanPreview) {
    if preview.is_empty() || context.global.verbose > 0 {
        return;
    }
    context
        .console
        .note("details: arcus plan -v, arcus plan NODE, arcus plan --diff    apply: arcus apply");
}

/// Returns an error if the cluster file does not have one of the nodes.
pub fn unknown_node(session: &ClusterSession, nodes: &[String]) -> Option<Error> {
    let unknown = nodes
        .iter()
        .find(|node| session.cluster.node(node).is_none())?;
    let names: Vec<&str> = session
        .cluster
        .nodes
        .iter()
        .map(|member| member.node.name.as_str())
        .collect();
    let message = format!("the cluster file has no node `{unknown}`");
    let help = if std::path::Path::new(unknown).is_file() {
        format!("to use it as the cluster file: -f {unknown}")
    } else {
        format!("nodes: {}", names.join(", "))
    };
    Some(Error::new(Kind::Input, "node.unknown", message).help(help))
}
