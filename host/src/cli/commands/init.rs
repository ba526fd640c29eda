//! `arcus init`: writes a commented cluster file.

mod addresses;

use std::io::Write as _;
use std::path::Path;

use arcus_cluster::Choices;
use arcus_engine::{Error, Kind};
use cap_std::fs::OpenOptions;
use uuid::Uuid;

use crate::cli::Context;
use crate::cli::args::Init;
use crate::cli::console::Console;
use crate::cli::folder::Folder;
use crate::cli::session::{block_on, open_offline};
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Writes the file. Never changes an existing one.
pub fn run(context: &Context, args: &Init) -> Result<(), Error> {
    let folder = Folder::open(&context.global.file)?;
    let name = match &args.name {
        Some(name) => name.clone(),
        None => folder_name(&folder.path),
    };
    let id = Uuid::new_v4();
    let example = arcus_cluster::template(&name, id);
    // Parse the new file first, so that an invalid name is never written.
    let parsed = arcus_cluster::File::parse(&folder.name, &example).and_then(|file| file.cluster());
    if !parsed.is_ok_and(|cluster| cluster.name == name) {
        return Err(Error::new(
            Kind::Input,
            "init.name",
            format!("`{name}` is not a valid cluster name"),
        )
        .help("use lower-case letters, digits and dashes, and start with a letter"));
    }
    let file = context.global.file.display().to_string();
    let exists = || {
        Error::new(Kind::Input, "init.exists", format!("{file} already exists"))
            .help("to write another file: -f FILE")
    };
    // Before the questions.
    if folder.dir.exists(&folder.name) {
        return Err(exists());
    }
    let addresses = addresses::read(&context.console, args)?;
    let mut choices = Choices {
        network: args.network.clone(),
        user: args.user.clone(),
        rainbond: args.platform.is_some(),
        ..Choices::default()
    };
    if let Some(addresses) = &addresses {
        (choices.nodes, choices.vip) = addresses.clone();
    }
    let text = arcus_cluster::template_for(&name, id, &choices);
    if addresses.is_some() || args.user.is_some() {
        validate(context, &folder.name, &text)?;
    }
    let write = || {
        let mut options = OpenOptions::new();
        let mut out = folder
            .dir
            .open_with(&folder.name, options.write(true).create_new(true))?;
        out.write_all(text.as_bytes())?;
        out.sync_all()
    };
    write().map_err(|error: std::io::Error| match error.kind() {
        std::io::ErrorKind::AlreadyExists => exists(),
        _ => Error::new(
            Kind::Input,
            "init.unwritable",
            format!("cannot write {file}: {error}"),
        )
        .help("choose a writable folder: -f FILE"),
    })?;
    let console = &context.console;
    console.report_all(&serde_json::json!({ "file": file, "cluster": { "name": name, "id": id } }));
    console.data(safe!("{}", Untrusted::line(&file)));
    advise(console, &choices, addresses.is_some());
    Ok(())
}

/// The checks of `arcus validate`, on a copy.
fn validate(context: &Context, name: &str, text: &str) -> Result<(), Error> {
    let unwritable = |error: std::io::Error| {
        let message = format!("cannot write a temporary file: {error}");
        Error::new(Kind::Input, "init.unwritable", message).help("set TMPDIR to a writable folder")
    };
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    let copy = tempfile::Builder::new()
        .permissions(private)
        .tempdir()
        .map_err(unwritable)?;
    let path = copy.path().join(name);
    crate::cli::write::replace(&path, 0o600, text.as_bytes()).map_err(unwritable)?;
    block_on(open_offline(context, Folder::open(&path)?)).map(drop).inspect_err(|_| {
        context.console.note("nothing was written; change the options, or run `arcus init` without them and edit its file");
    })
}

/// Explains the choices in the new file, and lists the next commands.
fn advise(console: &Console, choices: &Choices, has_addresses: bool) {
    // A test compares these versions with the support matrix.
    console.note("this file selects Kubernetes 1.36, with which Arcus has not been tested; the tests use 1.34.3. See docs/reference/support-matrix.md");
    console.note(safe!(
        "network: {}; the choices are routes, flannel and calico",
        Untrusted::word(&choices.network)
    ));
    if !choices.rainbond {
        console.note("for Rainbond, see `platform` in the file, or start with `arcus init --platform rainbond`");
    }
    console.note(match has_addresses {
        true => "written. Next, run:",
        false => "written. Enter the addresses of your machines, then run:",
    });
    console.note("  arcus validate    check the file");
    console.note("  arcus trust       accept the machines' host keys");
    console.note("  arcus preflight   check the machines");
    console.note("  arcus apply       show the plan, ask, apply and verify");
}

/// The name of the folder if it is a valid cluster name, else `demo`.
pub fn folder_name(path: &Path) -> String {
    let name = path
        .canonicalize()
        .ok()
        .and_then(|path| Some(path.file_name()?.to_str()?.to_lowercase()));
    let is_valid = |name: &String| {
        name.len() <= 32
            && name.starts_with(|first: char| first.is_ascii_lowercase())
            && name
                .bytes()
                .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
            && !name.ends_with('-')
    };
    name.filter(is_valid).unwrap_or_else(|| "demo".into())
}
