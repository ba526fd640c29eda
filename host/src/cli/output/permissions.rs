//! Shows a plugin's permissions, and which of them give root on a node.

use arcus_plan::manifest::{Manifest, Permissions, Secret};
use arcus_plan::marks::{self, FromSettings};
use arcus_plan::schema::Schema;
use arcus_plugin::{Approval, Inspection, beyond};

use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Shows a plugin's manifest, origin and permissions.
pub fn plugin(inspection: &Inspection, origin: &str, paint: Paint) -> Safe {
    let manifest = &inspection.manifest;
    let mut text = Safe::new();
    text.line(&safe!(
        "{} {}: {}",
        paint.bold(Untrusted::word(&manifest.name)),
        Untrusted::word(&manifest.version),
        Untrusted::line(&manifest.summary)
    ));
    text.line(&safe!("  from       {}", Untrusted::line(origin)));
    text.line(&safe!(
        "  sha256     {}",
        Untrusted::word(&inspection.digest)
    ));
    text.line(&safe!("  size       {} bytes", inspection.size));
    text.line(&safe!("  concern    {}", manifest.concern.as_str()));
    text.line(&safe!(
        "  contract   {}",
        Untrusted::word(&manifest.contract)
    ));
    text.line(&safe!("  tested on  {}", words(&manifest.tested_on)));
    text.line(&safe!("  imports    {}", words(&inspection.imports)));
    if !inspection.withheld.is_empty() {
        text.line(&safe!(
            "  withheld   {} (imported by the runtime of its language; a call stops the plugin)",
            words(&inspection.withheld)
        ));
    }
    text.line(&"");
    text.line(&paint.bold("Permissions:"));
    let permissions = &manifest.permissions;
    if permissions.roles.is_empty() {
        text.line(&safe!("  {:<15} {}", "steps on roles", "all"));
    }
    for (what, list) in [
        ("steps on roles", &permissions.roles),
        ("actions", &permissions.actions),
        ("packages", &permissions.packages),
        ("services", &permissions.services),
        ("sysctls", &permissions.sysctls),
        ("kernel modules", &permissions.kernel_modules),
        ("write below", &permissions.write),
        ("read below", &permissions.read),
        ("read objects", &permissions.kubernetes),
        ("list Secrets in", &permissions.kubernetes_secrets),
        ("kubectl", &Vec::from_iter(permissions.kubectl.clone())),
        ("secret files", &permissions.secret),
        ("artifacts", &permissions.artifacts),
    ] {
        if !list.is_empty() {
            text.line(&safe!("  {:<15} {}", what, words(list)));
        }
    }
    for command in &permissions.command {
        text.line(&safe!("  {:<15} {}", "command", argv(&command.argv)));
        for option in &command.options {
            text.line(&safe!("  {:<15}   with {}", "", argv(option)));
        }
        if let Some(stdin) = &command.stdin {
            text.line(&safe!(
                "  {:<15}   with input {}",
                "",
                Untrusted::line(stdin)
            ));
        }
    }
    for query in &permissions.query {
        text.line(&safe!(
            "  {:<15} {} ({})",
            "query",
            argv(&query.argv),
            Untrusted::word(&query.id)
        ));
        if query.temporary {
            text.line(&safe!(
                "  {:<15}   makes temporary changes, only in `verify`",
                ""
            ));
        }
        if !query.redact.is_empty() {
            text.line(&safe!("  {:<15}   redacted: {}", "", words(&query.redact)));
        }
    }
    for (name, secret) in &permissions.secrets {
        let origin = match secret {
            Secret::Operator { .. } => safe!(
                "given by the operator: --secret {}=...",
                Untrusted::word(name)
            ),
            Secret::Generated { length, .. } => safe!(
                "generated once, {} characters, stored on the nodes that use it",
                *length
            ),
        };
        text.line(&safe!(
            "  {:<15} {}: {}",
            "secret",
            Untrusted::word(name),
            origin
        ));
    }
    text.push(&from_settings(manifest));
    if permissions.registry_passwords {
        text.line(&safe!(
            "  {:<15} {}",
            "secret",
            "the passwords of the platform's registries"
        ));
    }
    text.line(&"");
    let powers = powers(permissions);
    if powers.is_empty() {
        text.line(&"It may not change a node, or run a program there.");
        text.line(&"But other plugins act as root on what it requires and offers.");
    } else {
        text.line(&paint.red("These permissions give root on nodes:"));
        for power in &powers {
            text.line(&safe!("  - {}", power));
        }
        text.line(&"Arcus applies no step outside the permissions, and shows each step first.");
    }
    text
}

/// The settings with which the operator gives the plugin files, downloads and secrets.
fn from_settings(manifest: &Manifest) -> Safe {
    let (schema, mut text) = (
        Schema::parse(&manifest.schema).unwrap_or_default(),
        Safe::new(),
    );
    for (at, mark) in marks::declared(&schema, "") {
        let what = match mark.permission() {
            Some(FromSettings::Files) => "the file",
            Some(FromSettings::Downloads) => "the download",
            Some(FromSettings::Secrets) => "the secrets",
            None => continue,
        };
        let at = Untrusted::word(if at.is_empty() { "/" } else { &at });
        text.line(&safe!(
            "  {:<15} {} that you name at {}",
            "from settings",
            what,
            at
        ));
    }
    text
}

/// Compares the permissions with those of the last approval.
pub fn difference(before: &Approval, inspection: &Inspection, paint: Paint) -> Safe {
    change(&before.version, &before.permissions, inspection, paint)
}

/// Compares the permissions with those of an older version.
pub fn change(version: &str, before: &Permissions, inspection: &Inspection, paint: Paint) -> Safe {
    let now = &inspection.manifest.permissions;
    let (more, less) = (beyond(before, now), beyond(now, before));
    let mut text = Safe::new();
    if more.is_empty() && less.is_empty() {
        text.line(&safe!("Same permissions as {}.", Untrusted::word(version)));
        return text;
    }
    text.line(&paint.bold(safe!("Compared with {}:", Untrusted::word(version))));
    for permission in &more {
        text.line(&paint.red(safe!("  + {}", Untrusted::line(permission))));
    }
    for permission in &less {
        text.line(&paint.green(safe!("  - {}", Untrusted::line(permission))));
    }
    let known = powers(before);
    let new: Vec<Safe> = powers(now)
        .into_iter()
        .filter(|power| !known.contains(power))
        .collect();
    if !new.is_empty() {
        text.line(&paint.red("New permissions that give root:"));
        for power in &new {
            text.line(&safe!("  - {}", power));
        }
    }
    text
}

fn words(list: &[String]) -> Safe {
    if list.is_empty() {
        return safe!("nothing");
    }
    Safe::join(
        &list
            .iter()
            .map(|word| Safe::of(&Untrusted::word(word)))
            .collect::<Vec<_>>(),
        ", ",
    )
}

/// Shows a command line. Arguments with spaces are quoted, so that one does not look like two.
fn argv(words: &[String]) -> Safe {
    let quoted = |word: &String| {
        let shown = Untrusted::line(word);
        if word.contains([' ', '"']) || word.is_empty() {
            safe!("\"{}\"", shown)
        } else {
            Safe::of(&shown)
        }
    };
    Safe::join(&words.iter().map(quoted).collect::<Vec<_>>(), " ")
}

/// Paths that are known to hold no password or key, and what they hold.
const HARMLESS_TO_READ: [(&str, &str); 9] = [
    ("/etc/hostname", "the name of the machine"),
    ("/etc/hosts", "names of other machines"),
    ("/etc/os-release", "the name of the system"),
    ("/etc/resolv.conf", "name servers"),
    ("/proc/cmdline", "arguments of the kernel"),
    ("/proc/filesystems", "types of file systems"),
    ("/proc/meminfo", "use of memory"),
    ("/proc/modules", "loaded kernel modules"),
    ("/sys/fs/cgroup", "limits of resources"),
];

/// The permissions that give root on a node, each with the reason. Whatever is not known to be harmless counts.
pub fn powers(permissions: &Permissions) -> Vec<Safe> {
    // Without `..`, so that a new permission must be judged here.
    let Permissions {
        read,
        write,
        packages,
        services,
        sysctls,
        kernel_modules,
        command,
        query,
        kubernetes,
        kubectl,
        // Only names and labels.
        kubernetes_secrets: _,
        // These limit the others, or only take effect through them.
        roles: _,
        nodes: _,
        kubeconfig: _,
        actions: _,
        secret: _,
        artifacts: _,
        from_settings: _,
        secrets: _,
        registry_passwords: _,
    } = permissions;
    let is_harmless = |path: &&String| {
        let mut known = HARMLESS_TO_READ.iter();
        known.any(|(harmless, _)| arcus_plan::pattern::is_under(path, harmless))
    };
    let read: Vec<String> = read
        .iter()
        .filter(|path| !is_harmless(path))
        .cloned()
        .collect();
    let mut powers = Vec::new();
    for (verb, list, why) in [
        ("write below", write, "root may run or trust what is there"),
        (
            "read below",
            &read,
            "on any node; files can have passwords and keys",
        ),
        (
            "install",
            packages,
            "packages contain scripts that run as root",
        ),
        ("read all", kubernetes, "objects can have passwords"),
        ("run", &Vec::from_iter(kubectl.clone()), "as root"),
        ("control", services, "services run as root"),
        ("set", sysctls, "it changes the kernel"),
        ("load", kernel_modules, "modules run in the kernel"),
    ] {
        powers.extend(
            list.iter()
                .map(|one| safe!("{} {} ({})", verb, Untrusted::word(one), why)),
        );
    }
    for command in command {
        powers.push(safe!("run {} (as root)", argv(&command.argv)));
    }
    for query in query {
        powers.push(safe!(
            "query {} (as root on any node, also in `arcus plan`; Arcus cannot check that it only reads)",
            argv(&query.argv)
        ));
    }
    powers
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = r#"
        name = "gateway-x"
        version = "0.1.0"
        concern = "gateway"
        contract = "0.5"
        summary = "A virtual address."
        tested-on = ["debian 12"]
        [permissions]
        roles = ["gateway"]
        actions = ["file", "package", "command", "service"]
        read = ["/etc/x"]
        write = ["/etc/keepalived", "/srv/x"]
        packages = ["keepalived"]
        services = ["keepalived.service"]
        [[permissions.command]]
        argv = ["/usr/bin/x", "set", "<address>", "two words"]
        options = [["--weight", "<uint>"]]
        [[permissions.query]]
        id = "state"
        argv = ["/usr/bin/x", "show"]
        redact = ["/password"]
        [permissions.secrets.pass]
        origin = "generated"
        length = 8
        [permissions.secrets.token]
        origin = "operator"
    "#;

    fn inspection() -> Inspection {
        Inspection {
            manifest: Manifest::from_toml(MANIFEST).unwrap(),
            digest: "ab".repeat(32),
            size: 1234,
            imports: vec!["arcus:plugin/log@0.5.0#emit".into()],
            withheld: vec![],
            exports: vec![],
            interfaces: vec![],
        }
    }

    #[test]
    fn all_permissions_are_shown() {
        insta::assert_snapshot!(plugin(&inspection(), "./x.wasm", Paint::new(false)).as_str());
    }

    #[test]
    fn only_known_reads_are_described_as_harmless() {
        let mut harmless = inspection();
        harmless.manifest.permissions = Permissions {
            read: vec!["/etc/os-release".into()],
            ..Permissions::default()
        };
        let text = plugin(&harmless, "x", Paint::new(false));
        assert!(text.as_str().contains("It may not change a node"));
    }

    #[test]
    fn added_and_removed_permissions_are_listed() {
        let mut before = inspection().manifest.permissions;
        before.write = vec!["/srv/x".into(), "/srv/\u{1b}[2Jy".into()];
        before.packages.clear();
        let text = change("0.0.9", &before, &inspection(), Paint::new(false));
        insta::assert_snapshot!(text.as_str());
        assert_eq!(
            change(
                "0.1.0",
                &inspection().manifest.permissions,
                &inspection(),
                Paint::new(false)
            )
            .as_str(),
            "Same permissions as 0.1.0.\n"
        );
        let everywhere = Inspection {
            manifest: Manifest {
                permissions: Permissions {
                    roles: vec![],
                    ..inspection().manifest.permissions
                },
                ..inspection().manifest
            },
            ..inspection()
        };
        assert!(
            change(
                "0.1.0",
                &inspection().manifest.permissions,
                &everywhere,
                Paint::new(false)
            )
            .as_str()
            .contains("+ permissions.roles = every role")
        );
        assert!(
            plugin(&everywhere, "x", Paint::new(false))
                .as_str()
                .contains("steps on roles  all")
        );
    }

    #[test]
    fn every_other_permission_gives_root() {
        for permission in [
            "query = [{ id = \"q\", argv = [\"rm\", \"-rf\", \"/srv\"] }]",
            "actions = [\"file\"]\nwrite = [\"/etc/kubernetes/manifests\"]",
            "actions = [\"file\"]\nwrite = [\"/srv/x\"]",
            "actions = [\"absent\"]\nwrite = [\"/etc/nologin\"]",
            "actions = [\"mount\"]\nwrite = [\"<shared-directory>\"]",
            "actions = [\"job\"]\ncommand = [{ argv = [\"x\"] }]",
            "actions = [\"package\"]\npackages = [\"x\"]",
            // Drills stop them without an action.
            "services = [\"firewalld.service\"]",
            "actions = [\"sysctl\"]\nsysctls = [\"kernel.kptr_restrict\"]",
            "actions = [\"kernel-module\"]\nkernel-modules = [\"x\"]",
            "read = [\"/etc/kubernetes/admin.conf\"]",
            "read = [\"/etc\"]",
        ] {
            let (head, _) = MANIFEST.split_once("[permissions]").unwrap();
            let manifest = Manifest::from_toml(&format!("{head}[permissions]\n{permission}"));
            let powers = powers(&manifest.unwrap().permissions);
            assert_eq!(powers.len(), 1, "{permission}");
        }
    }
}
