//! `arcus kubeconfig`: gives the operator a file for `kubectl`.

use std::path::Path;

use arcus_engine::{Error, Kind, NamedCredential, Violation};
use arcus_node::Hidden;

use crate::cli::args::{Credential, Kubeconfig};
use crate::cli::console::Console;
use crate::cli::output::table::table;
use crate::cli::safe::Safe;
use crate::cli::session::ClusterSession;
use crate::cli::untrusted::Untrusted;
use crate::cli::{Context, prompts, write};
use crate::safe;

const OUTAGE: &str = "outage";

pub async fn run(context: &Context, args: &Kubeconfig) -> Result<(), Error> {
    if let Some(Credential::Create {
        role,
        namespace,
        accept,
        ..
    }) = &args.named
    {
        prompts::check_accepted(accept, |it| it == OUTAGE, "the only risk is `outage`")?;
        if role == "cluster-admin" && !namespace.is_empty() {
            let message = "the role `cluster-admin` can lift the limits of its namespace";
            return Err(Error::new(Kind::Input, "kubeconfig.wider-rights", message)
                .help("with --namespace, use `--role edit` or `--role view`"));
        }
    }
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
        Credential::List => {
            list(console, &credentials.all);
            let broken = credentials.broken_limits().await?;
            console.report("broken_limits", &broken);
            for way in &broken {
                console.say(safe!("warning: {}", Untrusted::line(way)));
            }
        }
        Credential::Create {
            name,
            role,
            namespace,
            accept,
            lifetime,
            out,
        } => {
            let draft = credentials.draft(name, role, namespace).await?;
            confirm(console, &draft.violations, !accept.is_empty())?;
            let (created, file) = credentials.create(&draft, *lifetime).await?;
            if let Err(error) = deliver(console, &file, out.as_deref().or(args.out.as_deref())) {
                // Nobody has the token, and the name must be free for the next attempt.
                credentials.revoke(name).await?;
                return Err(error);
            }
            console.changed();
            console.report("credential", &created);
            console.report("pod_security", &draft.levels());
            for (namespace, level) in draft.levels() {
                let namespace = Untrusted::word(namespace);
                console.note(safe!(
                    "{} enforces the Pod Security level {}",
                    namespace,
                    level
                ));
            }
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

/// Names the pods that their namespace will refuse, and asks for consent.
fn confirm(console: &Console, violations: &[Violation], is_accepted: bool) -> Result<(), Error> {
    console.report("violations", &violations);
    if violations.is_empty() {
        return Ok(());
    }
    console.say("these pods violate the limits that their namespace gets:");
    for it in violations {
        console.say(safe!(
            "  {}/{}: {}",
            Untrusted::word(&it.namespace),
            Untrusted::line(&it.pod),
            Untrusted::line(&it.reasons)
        ));
    }
    console.say("they keep running, but Kubernetes will not create them again");
    console
        .say("until they end, the role `edit` can enter them, and use what they have of the node");
    let is_confirmed = || {
        matches!(
            console.ask("Continue? [y/N]").as_deref(),
            Some("y" | "Y" | "yes" | "Yes")
        )
    };
    if is_accepted || is_confirmed() {
        return Ok(());
    }
    let message = "nothing was changed, because running pods violate the limits of their namespace";
    Err(Error::new(Kind::Pending, "kubeconfig.unaccepted", message)
        .help("correct these pods, or move them to another namespace; to accept the risk: --accept outage"))
}

fn list(console: &Console, all: &[NamedCredential]) {
    console.report("credentials", &all);
    let mut rows = vec![vec![
        safe!("NAME"),
        safe!("ROLE"),
        safe!("VALID UNTIL"),
        safe!("NAMESPACES"),
    ]];
    rows.extend(all.iter().map(|it| {
        let expired = if it.expired { " (expired)" } else { "" };
        let namespaces = match it.namespaces.is_empty() {
            true => "(all)".into(),
            false => it.namespaces.join(","),
        };
        vec![
            safe!("{}", Untrusted::word(&it.name)),
            safe!("{}", Untrusted::word(&it.role)),
            safe!("{}{}", Untrusted::line(&it.expires), expired),
            safe!("{}", Untrusted::line(&namespaces)),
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
