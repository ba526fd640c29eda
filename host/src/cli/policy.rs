//! The operator's policy: whose signatures are valid, and which plugins are refused.
//! It is never read from the cluster's folder.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use arcus_engine::{Error, ErrorDetail, Kind};
use arcus_plugin::{Policy, SignatureError};

use crate::cli::Context;

/// Reads the operator's policy. A missing file is an empty policy.
pub fn policy(context: &Context) -> Result<Policy, Error> {
    let Some(path) = context.environment.policy() else {
        return Ok(Policy::default());
    };
    let invalid = |why: String| SignatureError::Policy(format!("{}: {why}", path.display()));
    match std::fs::read(&path).map(arcus_plan::text::decode) {
        Ok(text) => {
            check_private(context, &path)?;
            Policy::parse(&text).map_err(|error| match error {
                SignatureError::Policy(why) => to_error(&invalid(why)),
                other => to_error(&other),
            })
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Policy::default()),
        Err(error) => Err(to_error(&invalid(error.to_string()))),
    }
}

/// Fails if other users can change the policy: it decides who may sign and approve plugins.
fn check_private(context: &Context, path: &Path) -> Result<(), Error> {
    let exposed = |why: String| {
        Error::new(Kind::Input, "policy.not-private", format!("other users can change your policy {}: {why}", path.display())).help("check its content; it must belong to you, be writable only by you (`chmod go-w`), and lie outside the cluster's folder")
    };
    let project = context
        .global
        .file
        .parent()
        .filter(|parent| *parent != Path::new(""))
        .unwrap_or(Path::new("."));
    if let (Ok(policy), Ok(project)) = (path.canonicalize(), project.canonicalize())
        && policy.starts_with(&project)
    {
        return Err(exposed(format!(
            "it is in the folder of the cluster file, {}",
            project.display()
        )));
    }
    for place in [Some(path), path.parent()].into_iter().flatten() {
        let metadata = std::fs::metadata(place).map_err(|error| exposed(error.to_string()))?;
        if let Some(why) = arcus_plugin::exposed(metadata.uid(), metadata.mode()) {
            return Err(exposed(format!("{}: {why}", place.display())));
        }
    }
    Ok(())
}

pub fn to_error(error: &SignatureError) -> Error {
    let kind = if matches!(
        error,
        SignatureError::Policy(_) | SignatureError::NewerPolicy(_)
    ) {
        Kind::Input
    } else {
        Kind::Denied
    };
    Error::one(kind, ErrorDetail::of_error(error))
}
