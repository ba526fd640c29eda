//! `arcus schema`: prints the JSON schema of the cluster file, for editors.

use std::io::Write as _;

use arcus_engine::Error;

use crate::cli::Context;
use crate::cli::untrusted::PlainJson;

/// Prints the schema. The output format does not matter.
pub fn run(context: &Context) -> Result<(), Error> {
    let schema = arcus_cluster::editor_schema(&super::plugin::manifests(context)?);
    // An error is not reported: the reader may have closed the pipe.
    let _ = writeln!(std::io::stdout(), "{}", PlainJson::text(&schema));
    Ok(())
}
