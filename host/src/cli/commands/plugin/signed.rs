//! Checks signatures of components with the keys of the operator's policy.

use std::io::Read as _;
use std::path::Path;

use arcus_engine::{Error, Kind};
use arcus_plugin::{Policy, SignatureError, Signer};

use super::source::Component;
use crate::cli::Context;
use crate::cli::policy::{policy, to_error};
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Largest signature that is read, in bytes. Minisign writes four lines.
const MAX_SIZE: u64 = 16 << 10;

/// The path of a component's signature.
pub fn file_name(path: &str) -> String {
    format!("{path}.minisig")
}

/// Reads a signature. A missing file is None.
pub fn read(file: std::io::Result<impl std::io::Read>) -> Result<Option<String>, Error> {
    let failed = |error: std::io::Error| {
        Error::new(
            Kind::Input,
            "plugin.signature-unreadable",
            format!("cannot read the signature: {error}"),
        )
        .help("it must be a text file written by minisign")
    };
    match file {
        Ok(file) => {
            let mut bytes = Vec::new();
            file.take(MAX_SIZE)
                .read_to_end(&mut bytes)
                .map_err(failed)?;
            Ok(Some(arcus_plan::text::decode(bytes)))
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(error)),
    }
}

/// The signer of a component, if the policy has the key. Otherwise warns, or fails if the policy requires signatures.
pub fn signer(
    context: &Context,
    name: &str,
    bytes: &[u8],
    signature: Option<&str>,
) -> Result<Option<Signer>, Error> {
    let policy = policy(context)?;
    let console = &context.console;
    let signer = match signature {
        Some(signature) => policy
            .signer(bytes, signature)
            .map_err(|error| to_error(&error))?,
        None => None,
    };
    let why = match (&signer, signature) {
        (Some(_), _) => return Ok(signer),
        (None, Some(_)) => "is signed by a key that is not in your policy",
        (None, None) => "is not signed",
    };
    if policy.refuses_unsigned {
        return Err(Error::new(
            Kind::Denied,
            "plugin.unsigned-refused",
            format!("{name} {why}, which your policy does not allow"),
        )
        .help("get the author's signature, and add their key to your policy"));
    }
    console.note(
        console
            .terminal()
            .err
            .yellow(safe!("{} {}", Untrusted::word(name), why)),
    );
    Ok(None)
}

/// Fails unless the component is unsigned, or the key in this file, or else one of the policy, confirms its signature.
pub fn require_valid(
    context: &Context,
    component: &Component,
    key: Option<&Path>,
) -> Result<(), Error> {
    let (shown, Some(signature)) = (&component.shown, &component.signature) else {
        let unsigned = Error::new(
            Kind::Denied,
            "plugin.not-signed",
            format!("{} has no signature", component.shown),
        );
        return key.map_or(Ok(()), |_| {
            Err(unsigned.help("sign it with `minisign -Sm FILE`"))
        });
    };
    let trusted = match key {
        Some(path) => {
            let unusable = |why: String| {
                Error::new(
                    Kind::Input,
                    "plugin.key-unreadable",
                    format!("{}: {why}", path.display()),
                )
                .help("give the public key that `minisign -G` has written")
            };
            let text = std::fs::read(path).map_err(|it| unusable(it.to_string()))?;
            Policy::of_key(&arcus_plan::text::decode(text))
                .map_err(|it| unusable(it.to_string()))?
        }
        None => policy(context)?,
    };
    let (code, why, help) = match trusted.signer(&component.bytes, signature) {
        Ok(Some(_)) => return Ok(()),
        Ok(None) => (
            "plugin.signature-unchecked",
            "is by a key that Arcus does not know",
            "give its public key with `--key FILE`, or add it to your policy",
        ),
        Err(SignatureError::Wrong(_)) => (
            "plugin.signature-wrong",
            "is of other content",
            "after each build, sign it again with `minisign -Sm FILE`",
        ),
        Err(other) => return Err(to_error(&other)),
    };
    Err(Error::new(
        Kind::Denied,
        code,
        format!("the signature of {shown} {why}"),
    )
    .help(help))
}
