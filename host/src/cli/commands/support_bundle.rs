//! `arcus support-bundle`: writes versions, the plan, checks and logs into one archive.

use std::io;
use std::path::{Path, PathBuf};

use arcus_engine::{Error, Kind};

use crate::cli::args::LONG_VERSION;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, write};
use crate::safe;

/// Changes nothing on the nodes. A node that is down is a part of the result, and no error.
pub async fn run(context: &Context, out: Option<PathBuf>) -> Result<(), Error> {
    let session = ClusterSession::open_to_read(context).await?;
    let collect = async { Ok(session.engine.support_bundle(LONG_VERSION).await) };
    let files = session.read_only(collect).await;
    let missing = session.close().await.missing;
    let (files, console) = (files?, &context.console);
    let folder = format!("{}-support", session.cluster.name);
    let path = out.unwrap_or_else(|| format!("{folder}.tar").into());
    save(&path, &folder, &files).map_err(|error| {
        let message = format!("cannot write {}: {error}", path.display());
        Error::new(Kind::Input, "support-bundle.unwritable", message)
            .help("choose a file in a writable folder: --out FILE")
    })?;
    console.report("file", &path);
    console.report("missing", &missing);
    console.data(safe!("{}", Untrusted::line(&path.display().to_string())));
    console
        .note("secrets are removed, but names and addresses are not: read it before you send it");
    Ok(())
}

fn save(path: &Path, folder: &str, files: &[(String, String)]) -> io::Result<()> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, text) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(jiff::Timestamp::now().as_second().unsigned_abs());
        archive.append_data(&mut header, format!("{folder}/{name}"), text.as_bytes())?;
    }
    write::replace(path, 0o600, &archive.into_inner()?)
}
