//! `arcus validate`: checks the cluster file and its plugins' sections without connecting to nodes.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use arcus_cluster::{Cluster, Diagnostic, File};
use arcus_engine::{Engine, Error, Kind};

use crate::cli::Context;
use crate::cli::console::count;
use crate::cli::folder::Folder;
use crate::cli::output::snippet;
use crate::cli::safe::Safe;
use crate::cli::session::{block_on, check_sections, open_offline, require_plugins};
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Checks the file. `-` reads standard input, which plugins do not check.
pub fn run(context: &Context, path: Option<PathBuf>) -> Result<(), Error> {
    let mut context = context.clone();
    if let Some(path) = path {
        context.global.file = path;
    }
    let context = &context;
    context.console.report("valid", &false);
    if context.global.file == Path::new("-") {
        let mut bytes = Vec::new();
        // One byte above the limit, so that a larger input is an error.
        std::io::stdin()
            .take((1 << 20) + 1)
            .read_to_end(&mut bytes)
            .map_err(|error| {
                Error::new(
                    Kind::Input,
                    "file.unreadable",
                    format!("cannot read standard input: {error}"),
                )
                .help("to read a file: -f FILE")
            })?;
        let file = File::from_bytes("standard input", &bytes).map_err(Error::file)?;
        let mut cluster = file.cluster().map_err(Error::file)?;
        let checked = check_sections(&file, &mut cluster);
        notes(context, &cluster);
        require_plugins(&cluster)?;
        checked?;
        context
            .console
            .note("standard input: skipped the checks of the plugins");
        valid(context, &cluster);
        return Ok(());
    }
    let (folder, open_to_all) = Folder::open_to_check(&context.global.file)?;
    let cluster = folder.cluster()?;
    // The plugins check their sections, their requirements, and the offers of the others.
    let engine = block_on(open_offline(context, folder));
    let mut cluster = engine.as_ref().map_or(&cluster, Engine::cluster).clone();
    cluster.notes.extend(open_to_all.map(Diagnostic::warning));
    cluster
        .notes
        .extend(engine.iter().flat_map(Engine::unmaintained));
    notes(context, &cluster);
    valid(context, engine?.cluster());
    Ok(())
}

fn notes(context: &Context, cluster: &Cluster) {
    let console = &context.console;
    let terminal = console.terminal();
    console.report("diagnostics", &cluster.notes);
    console.report("relaxed", &cluster.relaxed);
    if !cluster.notes.is_empty() {
        console.note(snippet::draw(&cluster.notes, terminal.err, terminal));
    }
    for relaxed in &cluster.relaxed {
        let place = relaxed
            .span
            .map(|span| safe!(" (line {})", span.line))
            .unwrap_or_default();
        console.note(safe!(
            "{} {}{}",
            terminal.err.yellow("relaxed:"),
            Untrusted::line(&relaxed.message),
            place
        ));
    }
}

fn valid(context: &Context, cluster: &Cluster) {
    let console = &context.console;
    console.report("valid", &true);
    console.report("cluster", &serde_json::json!({ "name": cluster.name, "id": cluster.id, "nodes": cluster.nodes.len() }));
    let plugins: Vec<Safe> = cluster
        .uses()
        .map(|used| Safe::of(&Untrusted::word(&used.plugin)))
        .collect();
    let relax: Vec<Safe> = cluster
        .relax
        .iter()
        .map(|relaxed| Safe::of(&Untrusted::word(&relaxed.name)))
        .collect();
    let mut line = safe!(
        "{}: valid; cluster {}, {}",
        Untrusted::line(&context.global.file.display().to_string()),
        Untrusted::word(&cluster.name),
        count(cluster.nodes.len(), "node", "nodes")
    );
    if !plugins.is_empty() {
        line.push(&safe!(", {}", Safe::join(&plugins, ", ")));
    }
    if !relax.is_empty() {
        line.push(&safe!("; relaxed: {}", Safe::join(&relax, ", ")));
    }
    console.data(line);
    if cluster.uses().all(|it| it.plugin == "machines") {
        console.note(
            "it has only nodes, so nothing would be installed; `arcus init` writes a whole cluster",
        );
    }
}
