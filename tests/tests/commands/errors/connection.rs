//! Connections to nodes: errors, and login methods that work.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::{OPSPW_PASSWORD, PLAIN_PASSWORD, World};
use arcus_tests::{Checkout, Picture, Running, Scenes, new_key};

use super::files::STORAGE;
use super::{LIMIT, errors, has_error, no_node_changed, nothing_changed, runs, word};

/// Runs all scenes.
pub fn play(world: &World, scenes: &mut Scenes) {
    scenes.play("a node without network", || cut(world));
    scenes.play("a node whose sshd is stopped", || refused(world));
    scenes.play("no accepted host keys", || nobody_pinned(world));
    scenes.play("a changed host key", || changed_key(world));
    scenes.play("a key that no node accepts", || wrong_key(world));
    scenes.play("no identity and no password", || no_key(world));
    scenes.play("a password that no node accepts", || wrong_password(world));
    scenes.play("a user without sudo", || plain(world));
    scenes.play("sudo without its password", || no_sudo_password(world));
    scenes.play("a bastion that is down", || no_bastion(world));
    scenes.play("other users and a bastion work", || {
        other_logins_work(world)
    });
}

/// Plan and apply must name exactly these nodes, with reason and help, and change nothing. If all nodes have the error,
/// apply also names the manager.
fn not_reached(
    world: &World,
    checkout: &Checkout<'_>,
    nodes: &[&str],
    code: &str,
    words: &[&str],
) -> Result<()> {
    let before = Picture::of_files(world)?;
    let apply = checkout
        .run(&["-o", "json", "apply", "--yes", "--no-verify"], LIMIT)?
        .code(4)?
        .json()?;
    let missing = apply["plan"]["missing"]
        .as_object()
        .context("the plan has no list of missing nodes")?;
    let mut asked = nodes.to_vec();
    asked.extend((nodes.len() > 1).then_some("one"));
    asked.sort_unstable();
    ensure!(
        missing.keys().map(String::as_str).eq(asked.iter().copied()),
        "missing are {:?}, expected {asked:?}",
        missing.keys()
    );
    for node in &asked {
        let one = &missing[*node];
        ensure!(one["code"] == code, "{node}: {one}");
        let text = one["message"].as_str().unwrap_or_default();
        ensure!(
            text.contains(node) && words.iter().all(|word| text.contains(word)),
            "{node}: {words:?} is not in {text:?}"
        );
        ensure!(
            one["help"].as_str().is_some_and(|help| !help.is_empty()),
            "{node}: no help: {one}"
        );
        has_error(&apply, code, Some(node), words)?;
    }
    // If some steps could run, what is missing is a manager for the lock.
    let reason = match nodes.len() {
        1 => "apply.needs-node",
        _ => "apply.no-answer",
    };
    has_error(&apply, reason, Some(nodes[0]), &[])?;
    // Waiting for an unreachable node takes long, so do it only once.
    if code == "node.unreachable" {
        return nothing_changed(world, checkout, &before, &[]);
    }
    // The text output names the nodes too.
    let shown = checkout.run(&["plan"], LIMIT)?.code(4)?;
    for node in nodes {
        ensure!(
            shown.stdout.contains(&format!("not reached: {node}")),
            "{}",
            shown.stdout
        );
    }
    nothing_changed(world, checkout, &before, &[])
}

fn cut(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let four = world.node("four")?;
    four.cut()?;
    let result = not_reached(
        world,
        &checkout,
        &["four"],
        "node.unreachable",
        &["10.97.0.14:22"],
    );
    four.heal()?;
    world.wait_ssh(&["four"], LIMIT)?;
    result
}

fn refused(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let four = world.node("four")?;
    four.sh("systemctl stop ssh")?;
    let result = not_reached(
        world,
        &checkout,
        &["four"],
        "node.refused",
        &["10.97.0.14:22", "refuses connections"],
    );
    four.sh("systemctl start ssh")?;
    result
}

/// Without any pinned key, there is one thing to do. With one missing, only that node is not reached.
fn nobody_pinned(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let pins = checkout.folder().join("known_hosts");
    let all = fs::read_to_string(&pins)?;
    fs::write(&pins, "")?;
    for words in [&["plan"][..], &["apply", "--yes"]] {
        checkout
            .run(words, LIMIT)?
            .code(3)?
            .says("trust.needed")?
            .says("arcus trust")?;
    }
    ensure!(
        fs::read(&pins)?.is_empty(),
        "a key was pinned that nobody accepted"
    );
    let others: Vec<&str> = all
        .lines()
        .filter(|line| !line.contains("10.97.0.14"))
        .collect();
    fs::write(&pins, others.join("\n"))?;
    not_reached(
        world,
        &checkout,
        &["four"],
        "node.host-key-unknown",
        &["not pinned yet", "SHA256:"],
    )
}

fn changed_key(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let four = world.node("four")?;
    let before = four.sh("cat /etc/ssh/ssh_host_ed25519_key.pub")?;
    let old = four.sh("ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub | cut -d' ' -f2")?;
    four.sh("cp -p /etc/ssh/ssh_host_ed25519_key /etc/ssh/ssh_host_ed25519_key.pub /root/ && rm /etc/ssh/ssh_host_ed25519_key && \
             ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key && systemctl restart ssh")?;
    let new = four.sh("ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub | cut -d' ' -f2")?;
    world.wait_ssh(&["four"], LIMIT)?;
    let result = not_reached(
        world,
        &checkout,
        &["four"],
        "node.host-key-changed",
        &["has changed", old.trim(), new.trim()],
    )
    .and_then(|()| {
        // The command from the error's help. The given fingerprint replaces the question.
        let known = format!("four={}", new.trim());
        checkout
            .run(
                &["trust", "--replace", "four", "--fingerprint", &known],
                LIMIT,
            )?
            .code(0)?;
        checkout.run(&["plan"], LIMIT)?.code(0).map(drop)
    });
    four.sh("mv /root/ssh_host_ed25519_key /root/ssh_host_ed25519_key.pub /etc/ssh/ && systemctl restart ssh")?;
    ensure!(
        four.sh("cat /etc/ssh/ssh_host_ed25519_key.pub")? == before,
        "the old key was not restored"
    );
    world.wait_ssh(&["four"], LIMIT)?;
    result
}

fn wrong_key(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?;
    let key = checkout.folder().join("other");
    new_key(&key)?;
    let path = word(&key);
    let checkout = checkout.with_login(["--identity", &path, "--no-agent"]);
    not_reached(
        world,
        &checkout,
        &["four", "three"],
        "node.auth-refused",
        &["refused every login method", &path, "SHA256:", "refused"],
    )
}

fn no_key(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, STORAGE)?.with_login(["--no-agent"]);
    // `HOME` has no keys.
    let run = |words: &[&str]| -> Result<_> {
        let mut command = checkout.command(words)?;
        command.env("HOME", checkout.folder());
        Running::start(words.join(" "), &mut command)?
            .end(LIMIT)?
            .code(4)
    };
    let before = Picture::of_files(world)?;
    let apply = run(&["-o", "json", "apply", "--yes", "--no-verify"])?.json()?;
    for node in ["three", "four"] {
        has_error(
            &apply,
            "node.auth-refused",
            Some(node),
            &["there is no identity, no agent and no password"],
        )?;
    }
    nothing_changed(world, &checkout, &before, &[])
}

/// Creates a file for `--password-file`.
fn password(checkout: &Checkout<'_>, text: &str) -> Result<PathBuf> {
    let path = checkout.folder().join("password");
    fs::write(&path, format!("{text}\n"))?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
    Ok(path)
}

/// A checkout that logs in as `user`, with the lab's key or an unknown one, and this password.
fn user<'w>(world: &'w World, user: &str, key: bool, secret: Option<&str>) -> Result<Checkout<'w>> {
    let checkout = Checkout::from_text(
        world,
        &STORAGE.replace("user: root", &format!("user: {user}")),
    )?;
    let mut login = vec!["--no-agent".to_owned()];
    if key {
        login.extend(["--identity".into(), word(&world.key())]);
    } else {
        // An unknown key, so that SSH does not use the keys of the person who runs the test.
        let other = checkout.folder().join("other");
        new_key(&other)?;
        login.extend(["--identity".into(), word(&other)]);
    }
    if let Some(secret) = secret {
        login.extend([
            "--password-file".into(),
            word(&password(&checkout, secret)?),
        ]);
    }
    Ok(checkout.with_login(login))
}

/// The password must not be in the output or in saved files.
fn kept_secret(checkout: &Checkout<'_>, secret: &str) -> Result<()> {
    let plan = checkout.run(&["-vv", "plan"], LIMIT)?;
    ensure!(
        !plan.stdout.contains(secret) && !plan.stderr.contains(secret),
        "the password was printed:\n{}",
        plan.stderr
    );
    // The login takes the password from this file.
    let found = Command::new("grep")
        .args(["-rlF", "--exclude=password", "--", secret])
        .arg(checkout.folder())
        .output()?;
    ensure!(
        found.stdout.is_empty(),
        "the password is in {}",
        String::from_utf8_lossy(&found.stdout)
    );
    Ok(())
}

fn wrong_password(world: &World) -> Result<()> {
    let checkout = user(world, "plain", false, Some("no-such-word"))?;
    not_reached(
        world,
        &checkout,
        &["four", "three"],
        "node.auth-refused",
        &["plain@10.97.0.1", "refused every login method", "password"],
    )?;
    kept_secret(&checkout, "no-such-word")
}

fn plain(world: &World) -> Result<()> {
    let checkout = user(world, "plain", false, Some(PLAIN_PASSWORD))?;
    not_reached(
        world,
        &checkout,
        &["four", "three"],
        "node.no-sudo",
        &["plain may not become root"],
    )?;
    kept_secret(&checkout, PLAIN_PASSWORD)
}

fn no_sudo_password(world: &World) -> Result<()> {
    let checkout = user(world, "opspw", true, None)?;
    not_reached(
        world,
        &checkout,
        &["four", "three"],
        "node.no-sudo",
        &["password of opspw", "none was given"],
    )?;
    let checkout = user(world, "opspw", true, Some("no-such-word"))?;
    not_reached(
        world,
        &checkout,
        &["four", "three"],
        "node.sudo-refused",
        &["refused the password of opspw"],
    )
}

const BASTION: &str =
    "ssh: { user: root, bastion: jump, hosts: { jump: { address: 10.97.0.15, user: ops } } }";

fn no_bastion(world: &World) -> Result<()> {
    let checkout = Checkout::from_text(world, &STORAGE.replace("ssh: { user: root }", BASTION))?;
    let five = world.node("five")?;
    five.sh("systemctl stop ssh")?;
    let result = not_reached(
        world,
        &checkout,
        &["four", "three"],
        "node.bastion",
        &["not tried", "jump host", "10.97.0.15:22"],
    );
    five.sh("systemctl start ssh")?;
    result
}

/// All login methods must give the same plan and change nothing.
fn other_logins_work(world: &World) -> Result<()> {
    let root = Checkout::from_text(world, STORAGE)?;
    let wanted = root.planned(LIMIT)?;
    ensure!(!wanted.0.is_empty(), "root's plan is empty");
    let before = Picture::of_files(world)?;
    let same = |who: &str, checkout: &Checkout<'_>| -> Result<()> {
        let planned = checkout.planned(LIMIT).with_context(|| who.to_owned())?;
        ensure!(
            planned == wanted,
            "{who} plans {planned:#?}, root {wanted:#?}"
        );
        no_node_changed(world, &before, &[])
    };
    same("ops", &user(world, "ops", true, None)?)?;

    let opspw = user(world, "opspw", true, Some(OPSPW_PASSWORD))?;
    same("opspw, its password in a file", &opspw)?;
    kept_secret(&opspw, OPSPW_PASSWORD)?;

    // Only a password, from the environment. sudo uses the same one.
    for variables in [
        ["ARCUS_PASSWORD"].as_slice(),
        &["ARCUS_PASSWORD", "ARCUS_SUDO_PASSWORD"],
    ] {
        let checkout = user(world, "opspw", false, None)?;
        let mut command = checkout.command(&["-o", "json", "plan"])?;
        command.envs(variables.iter().map(|name| (*name, OPSPW_PASSWORD)));
        let plan = Running::start("plan".into(), &mut command)?
            .end(LIMIT)?
            .code(0)?
            .json()?;
        ensure!(
            plan["steps"].as_array().map(Vec::len) == Some(wanted.0.len())
                && errors(&plan).is_empty(),
            "by {variables:?}: {plan:#}"
        );
    }
    // A password file that others can read is refused.
    let open = user(world, "opspw", true, Some(OPSPW_PASSWORD))?;
    fs::set_permissions(
        open.folder().join("password"),
        fs::Permissions::from_mode(0o644),
    )?;
    open.run(&["plan"], LIMIT)?
        .code(3)?
        .says("cli.secret-file-open")?;

    // journalctl selects whole seconds, so wait until earlier logins are excluded.
    std::thread::sleep(Duration::from_millis(1100));
    let since = world.node("four")?.sh("date +%s")?;
    let bastion = Checkout::from_text(world, &STORAGE.replace("ssh: { user: root }", BASTION))?;
    same("by a bastion", &bastion)?;
    ensure!(runs(&bastion) == 0, "plan started a run");
    for node in ["three", "four"] {
        let log = world.node(node)?.sh(&format!(
            "journalctl -q -u ssh --since=@{} | grep Accepted",
            since.trim()
        ))?;
        ensure!(
            log.lines().all(|line| line.contains("from 10.97.0.15")),
            "the connection to {node} did not use the bastion:\n{log}"
        );
    }
    Ok(())
}
