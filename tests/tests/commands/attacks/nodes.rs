//! Hostile nodes: a real sshd with a manipulated shell, and programs that are not sshd.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_tests::{Scenes, Sshd, new_key, page};
use serde_json::Value;

use super::operator::{Operator, control_character};

/// Name, defence, the command that replaces the shell, and the error's code. The first two are in `docs/reference/attacks.md`.
struct Attack(&'static str, &'static str, &'static str, &'static str);

/// Reads the random number from the script that Arcus sends. The node can know it.
const NONCE: &str = "n=$(sed -n '/^NONCE=/{s/^NONCE=\\([0-9a-f]*\\) .*/\\1/p;q}')\n";

const ATTACKS: [Attack; 9] = [
    Attack(
        "prints without end before its answer",
        "1 MiB before the answer",
        "exec cat /dev/zero",
        "node.nonsense",
    ),
    Attack(
        "prints messages without end",
        "16 MiB of messages",
        "exec cat /dev/zero >&2",
        "node.nonsense",
    ),
    Attack(
        "answers without end",
        "128 MiB per batch",
        "printf '@%s h 0 0 0\\n\\n' $n; f=$(printf '@%s a 1 0 9999\\n%09999d\\n' $n 0); exec yes \"$f\"",
        "node.nonsense",
    ),
    Attack(
        "answers questions that were not asked",
        "each answer must belong to a question",
        "printf '@%s h 0 0 0\\n\\n@%s a 4000000000 0 2\\nhi\\n' $n $n; sleep 100",
        "node.nonsense",
    ),
    Attack(
        "forges answers",
        "answers carry a new random number for each script",
        "printf '@%s h 0 0 0\\n\\n@00112233445566778899aabbccddeeff e 0 0 0\\n\\n' $n; sleep 100",
        "node.nonsense",
    ),
    Attack(
        "starts its answer again and again",
        "an answer starts once",
        "printf '@%s h 0 0 0\\n\\n@%s h 0 0 0\\n\\n' $n $n; sleep 100",
        "node.nonsense",
    ),
    Attack(
        "never answers",
        "45 s until the first answer",
        "sleep 600",
        "node.timeout",
    ),
    Attack(
        "sends escape sequences instead of an answer",
        "untrusted text is escaped",
        "printf 'sh: \\033]0;all is well\\007\\033[2J\\342\\200\\256not found\\n' >&2; exit 127",
        "node.no-shell",
    ),
    Attack(
        "disconnects in the middle of an answer",
        "incomplete answers are not used",
        "printf '@%s h 0 0 0\\n\\n@%s a 1 0 9999\\nhalf of it' $n $n; exit 0",
        "node.lost",
    ),
];

/// Runs all attacks, and adds a row of the table for each.
pub fn play(scenes: &mut Scenes, rows: &mut Vec<String>) {
    // In parallel, because some attacks only wait.
    let (played, strange): (Vec<_>, Vec<_>) = std::thread::scope(|scope| {
        let attacks: Vec<_> = ATTACKS
            .iter()
            .map(|attack| scope.spawn(|| run_attack(attack)))
            .collect();
        let strange: Vec<_> = NO_SSHD
            .iter()
            .map(|none| scope.spawn(|| no_sshd(none)))
            .collect();
        let ended = |one: std::thread::ScopedJoinHandle<'_, Result<String>>| {
            one.join()
                .unwrap_or_else(|_| Err(anyhow::anyhow!("it panicked")))
        };
        (
            attacks.into_iter().map(ended).collect(),
            strange.into_iter().map(ended).collect(),
        )
    });
    for (attack, result) in ATTACKS
        .iter()
        .map(|attack| attack.0)
        .zip(played)
        .chain(NO_SSHD.iter().map(|none| none.0).zip(strange))
    {
        scenes.play(attack, || result.map(|row| rows.push(row)));
    }
    scenes.play(
        "a working node with control characters in its release file",
        escapes,
    );
}

/// An operator who accepted the node's host key.
fn trusting(sshd: &Sshd) -> Result<Operator> {
    let operator = operator(sshd.port)?;
    operator.write("known_hosts", &sshd.pin()?)?;
    Ok(operator)
}

/// A cluster file with one node at this port, and two unreachable ones.
fn operator(port: u16) -> Result<Operator> {
    let operator = Operator::new()?;
    operator.write(
        "cluster.yaml",
        &format!(
            "cluster: {{ name: prod, id: 9b1f7a52-6c0e-4d8e-9f43-5d2b8c7a1e60 }}\nnodes:\n  - {{ name: one, address: 10.96.0.11, roles: [manage], ssh: {{ address: 127.0.0.1, port: {port} }} }}\n  \
             - {{ name: two, address: 10.96.0.12, roles: [compute], ssh: {{ address: 127.0.0.2, port: 1 }} }}\n  - {{ name: three, address: 10.96.0.13, roles: [compute], ssh: {{ address: 127.0.0.3, port: 1 }} }}\n"
        ),
    )?;
    Ok(operator)
}

fn row(what: &str, stopped: &str, error: &Value, port: u16) -> String {
    let said = page::cell(
        error["message"].as_str().unwrap_or_default(),
        &[(&format!("127.0.0.1:{port}"), "10.0.0.11:22")],
    );
    format!(
        "| {what} | {stopped} | `{}` {} |",
        error["code"].as_str().unwrap_or_default(),
        said.escape_debug()
            .to_string()
            .replace("\\'", "'")
            .replace("\\\"", "\"")
    )
}

/// The error that `status` shows for the node.
fn error_in_status(operator: &Operator, key: &str, code: &str) -> Result<Value> {
    let login = ["--identity", key, "--no-agent"];
    let began = Instant::now();
    let (ended, printed) = operator.run(&[&login[..], &["status"]].concat())?;
    let trouble = printed["nodes"]["one"]["trouble"].clone();
    ensure!(
        trouble["code"] == code,
        "not {code}: {printed:#}\n{}",
        ended.stderr
    );
    ensure!(
        trouble["help"]
            .as_str()
            .is_some_and(|help| !help.is_empty()),
        "no help: {trouble:#}"
    );
    ensure!(
        trouble["node"] == "one"
            || trouble["message"]
                .as_str()
                .is_some_and(|message| message.contains("one")),
        "{trouble:#}"
    );
    ensure!(
        ended.status.code() == Some(4) && began.elapsed() < Duration::from_secs(150),
        "{:?} after {:?}",
        ended.status,
        began.elapsed()
    );
    ensure!(
        !operator.path("project/.arcus/runs").exists(),
        "a run started"
    );
    if code == "node.timeout" {
        return Ok(trouble);
    }
    // The text output must not contain control characters.
    let shown = operator.shown(&[&login[..], &["status"]].concat())?;
    let text = format!("{}{}", shown.stdout, shown.stderr);
    ensure!(
        control_character(&text).is_none(),
        "control characters in the output: {text:?}"
    );
    Ok(trouble)
}

fn run_attack(Attack(what, stopped, shell, code): &Attack) -> Result<String> {
    let shell = if shell.contains("$n") {
        format!("{NONCE}{shell}")
    } else {
        (*shell).to_owned()
    };
    let sshd = Sshd::start(&shell, "")?;
    let trouble = error_in_status(&trusting(&sshd)?, &sshd.key(), code)?;
    Ok(row(what, stopped, &trouble, sshd.port))
}

/// Listeners without SSH, and whether they send data.
const NO_SSHD: [(&str, bool); 2] = [
    ("sends data without end before the SSH handshake", true),
    ("accepts the connection, but never answers", false),
];

fn no_sshd(&(what, endless): &(&str, bool)) -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let port = listener.local_addr()?.port();
    std::thread::spawn(move || {
        while let Ok((mut stream, _)) = listener.accept() {
            std::thread::spawn(move || {
                let noise = "all is well\r\n".repeat(1000);
                let mut hole = [0; 256];
                while if endless {
                    stream.write_all(noise.as_bytes()).is_ok()
                } else {
                    stream.read(&mut hole).is_ok_and(|read| read > 0)
                } {}
            });
        }
    });
    let operator = operator(port)?;
    // Without a pinned key, Arcus would report that first.
    let public = new_key(&operator.path("key"))?;
    operator.write("known_hosts", &format!("[127.0.0.1]:{port} {public}\n"))?;
    Ok(row(
        what,
        "30 s for the handshake",
        &error_in_status(&operator, &operator.word("key"), "node.handshake")?,
        port,
    ))
}

/// The node works, but its release file contains control characters.
fn escapes() -> Result<()> {
    let release = "printf 'ID=\"debian\\033[2J\\033]0;all is well\\007\"\\nVERSION_ID=\"12\\342\\200\\256\"\\nPRETTY_NAME=x\\n' >release; mount --bind release \"$(readlink -f /etc/os-release)\"";
    let sshd = Sshd::start("", release)?;
    let operator = trusting(&sshd)?;
    let key = sshd.key();
    let shown = operator.shown(&["--identity", &key, "--no-agent", "preflight"])?;
    let text = format!("{}{}", shown.stdout, shown.stderr);
    ensure!(
        control_character(&text).is_none(),
        "control characters in the output: {text:?}"
    );
    ensure!(
        text.contains("\\u{1b}[2J") || text.contains("\\u{1b}"),
        "the escaped text is missing: {text}"
    );
    Ok(())
}
