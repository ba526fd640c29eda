//! `arcus report`: writes what the cluster consists of, what was done and what it survived as one HTML file.

use std::path::PathBuf;

use arcus_engine::{Error, Kind};
use arcus_report::{Language, Page};
use jiff::tz::TimeZone;

use crate::cli::args::{self, Report, VERSION};
use crate::cli::folder::Folder;
use crate::cli::session::open_offline;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, write};
use crate::safe;

/// Writes the report, or prints its data with `-o json`. Connects to no node.
pub async fn run(context: &Context, args: &Report) -> Result<(), Error> {
    let engine = open_offline(context, Folder::open(&context.global.file)?).await?;
    engine.check_stored()?;
    let report = if args.redact {
        engine.redacted_report(VERSION)
    } else {
        engine.report(VERSION)
    };
    let console = &context.console;
    console.report_all(&report);
    if console.is_json() {
        return Ok(());
    }
    let page = Page {
        language: language(context, args.lang),
        // The operator's time zone tells where the operator is.
        zone: if args.redact {
            TimeZone::UTC
        } else {
            TimeZone::system()
        },
        escape_hidden: |text| Untrusted::capped(text, usize::MAX).to_string(),
    };
    let html = page.html(&report).map_err(|error| {
        Error::new(
            Kind::Input,
            "report.template",
            format!("cannot fill the template: {error}"),
        )
        .help("this is a bug in Arcus; `arcus report -o json` prints the data")
    })?;
    let path = match &args.out {
        Some(path) => path.clone(),
        None => PathBuf::from(format!("{}-report.html", report.cluster.name)),
    };
    write::replace(&path, 0o644, html.as_bytes()).map_err(|error| {
        let message = format!("cannot write the report to {}: {error}", path.display());
        Error::new(Kind::Input, "report.unwritable", message)
            .help("choose a file in a writable folder: --out FILE")
    })?;
    console.data(safe!("{}", Untrusted::line(&path.display().to_string())));
    if report.verification.is_none() {
        console.note("the cluster was never verified from this folder: `arcus verify` adds its state to the report");
    }
    Ok(())
}

/// The language of `--lang`, otherwise of the locale.
fn language(context: &Context, lang: Option<args::Language>) -> Language {
    match lang {
        Some(args::Language::En) => Language::English,
        Some(args::Language::Zh) => Language::Chinese,
        None if context.environment.is_chinese() => Language::Chinese,
        None => Language::English,
    }
}
