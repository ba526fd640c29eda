//! `arcus kubeconfig`: gives the operator a file for `kubectl`.

use std::path::Path;

use arcus_engine::{Error, Kind, NamedCredential};
use arcus_node::Hidden;

use crate::cli::args::{Credential, Kubeconfig};
use crate::cli::console::Console;
use crate::cli::output::table::table;
use crate::cli::safe::Safe;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, write};
use crate::safe;

pub async fn run(context: &Context, args: &Kubeconfig) -> Result<(), Error> {
    let session = ClusterSession::open(context).await?;
    let result = perform(&context.console, args, &session).await;
    // Not `end`: one control plane is enough, so the others may be down.
    session.close().await;
    result
}

async fn perform(
    console: &Console,
    args: &Kubeconfig,
    session: &ClusterSession,
) -> Result<(), Error> {
    let Some(command) = &args.named else {
        let file = session.read_only(session.engine.kubeconfig()).await?;
        session.pause();
        return deliver(console, &file, args.out.as_deref());
    };
    let credentials = session
        .read_only(session.engine.named_credentials())
        .await?;
    session.pause();
    match command {
        Credential::List => list(console, &credentials.all),
        Credential::Create {
            name,
            role,
            lifetime,
            out,
        } => {
            let (created, file) = credentials.create(name, role, *lifetime).await?;
            if let Err(error) = deliver(console, &file, out.as_deref().or(args.out.as_deref())) {
                // Nobody has the token, and the name must be free for the next attempt.
                credentials.revoke(name).await?;
                return Err(error);
            }
            console.changed();
            console.report("credential", &created);
            console.note(safe!("valid until {}", Untrusted::line(&created.expires)));
        }
        Credential::Revoke { name } => {
            credentials.revoke(name).await?;
            console.changed();
            console.report("revoked", name);
            console.data(safe!("revoked {}", Untrusted::word(name)));
        }
    }
    Ok(())
}

fn list(console: &Console, all: &[NamedCredential]) {
    console.report("credentials", &all);
    let mut rows = vec![vec![safe!("NAME"), safe!("ROLE"), safe!("VALID UNTIL")]];
    rows.extend(all.iter().map(|it| {
        let expired = if it.expired { " (expired)" } else { "" };
        vec![
            safe!("{}", Untrusted::word(&it.name)),
            safe!("{}", Untrusted::word(&it.role)),
            safe!("{}{}", Untrusted::line(&it.expires), expired),
        ]
    }));
    console.data(table(&rows));
}

/// Prints the file or writes it. Changes no other file of the operator.
fn deliver(console: &Console, kubeconfig: &Hidden, out: Option<&Path>) -> Result<(), Error> {
    let Some(path) = out else {
        let text = String::from_utf8_lossy(kubeconfig.reveal());
        console.report("kubeconfig", &text);
        // Without a limit: a certificate is one long line.
        let whole = |line| Safe::of(&Untrusted::capped(line, usize::MAX));
        let lines: Vec<Safe> = text.lines().map(whole).collect();
        console.data(Safe::join(&lines, "\n"));
        return Ok(());
    };
    let shown = path.display().to_string();
    write::replace(path, 0o600, kubeconfig.reveal()).map_err(|error| {
        let message = format!("cannot write the kubeconfig file to {shown}: {error}");
        Error::new(Kind::Input, "kubeconfig.unwritable", message)
            .help("choose a file in a writable folder: --out FILE")
    })?;
    console.report("file", &shown);
    console.data(safe!("{}", Untrusted::line(&shown)));
    Ok(())
}
