//! SSH with servers and settings that operators have: certificates, slow name servers, rate limits, other languages.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::login::{connect, fixed_answer, refused, whoami};
use crate::sshd::{Agent, PASSWORD, Sshd, free_port, keygen, run};
use arcus_node::{
    AgentChoice, ConfigFile, ConnectError, Endpoint, Identity, KnownHosts, Layout, Login, Ssh,
    SshConfig, SshOptions, SshSettings, SshTarget, Transport,
};

fn unknown_keys(sshd: &Sshd, count: usize) -> Vec<PathBuf> {
    let path = |index| sshd.at(&format!("stranger{index}"));
    (0..count)
        .map(path)
        .inspect(|path| keygen(path, "ed25519", ""))
        .collect()
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn the_configuration_of_ssh_is_enough() {
    let (jump, node) = (Sshd::start(&["ed25519"], ""), Sshd::start(&["ed25519"], ""));
    let config = format!(
        "Host node\n  HostName 127.0.0.1\n  Port {}\n  User ops\n  IdentityFile {}\n  ProxyJump jump\n\
         Host jump\n  HostName 127.0.0.1\n  Port {}\n  User root\n  IdentityFile {}\n\
         Host proxied\n  HostName 127.0.0.1\n  Port {}\n  IdentityFile {}\n  HostKeyAlias node.example\n\
           ProxyCommand bash -c 'exec 3<>/dev/tcp/%h/%p; cat <&3 & cat >&3'\n",
        node.port,
        node.at("ed25519").display(),
        jump.port,
        jump.at("ed25519").display(),
        node.port,
        node.at("ed25519").display(),
    );
    fs::write(node.at("config"), config).unwrap();
    let config = SshConfig {
        file: ConfigFile::Only(node.at("config")),
        ..SshConfig::default()
    };
    let targets = ["node", "proxied"].map(|host| SshTarget {
        address: host.into(),
        port: None,
        user: None,
    });
    let settings = SshSettings::read(&config, targets.clone()).await.unwrap();
    let mut known = node.known(&["ed25519"]);
    known.add("127.0.0.1", jump.port, &jump.host_key("ed25519"), "jump");
    known.add("node.example", 22, &node.host_key("ed25519"), "node");
    let ssh = Ssh::new(node.layout(), Login::with_files([]), known);
    for target in targets {
        let endpoint = settings.endpoint("n1", &target, None);
        let link = connect(&ssh, &endpoint).await.unwrap();
        assert_eq!(whoami(&*link).await, "root", "{endpoint}");
    }
    assert_eq!(jump.log().matches("Accepted publickey for root").count(), 1);
    assert!(node.log().contains("Accepted publickey for ops"));

    // What a ProxyCommand says is in the error.
    let broken = Endpoint {
        options: SshOptions {
            proxy_command: Some("sh -c 'echo no route to the proxy >&2; exit 1'".into()),
            ..SshOptions::default()
        },
        ..node.endpoint("root")
    };
    let error = refused(&ssh, &broken).await;
    assert!(
        error.to_string().contains("no route to the proxy"),
        "{error}"
    );
}

/// A company whose nodes have no authorized_keys, but trust a certificate authority.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn certificates_are_offered() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    keygen(&at("ca"), "ed25519", "");
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
    let config = format!(
        "AuthorizedKeysFile none\nPasswordAuthentication no\nKbdInteractiveAuthentication no\nTrustedUserCAKeys {}",
        at("ca.pub").display()
    );
    let sshd = Sshd::start(&["ed25519"], &config);
    for kind in ["ed25519", "rsa"] {
        keygen(&at(kind), kind, "");
        run(
            "ssh-keygen",
            &[
                "-q",
                "-s",
                &text(&at("ca")),
                "-I",
                "eva",
                "-n",
                "root",
                &text(&at(&format!("{kind}.pub"))),
            ],
        );
    }
    let login = |identity: Option<PathBuf>, agent: Option<&Agent>| Login {
        agent: agent.map(|agent| agent.socket.clone()),
        ..Login::with_files(identity)
    };
    let try_login = |login, endpoint: Endpoint| {
        let ssh = sshd.ssh(login);
        async move {
            connect(&ssh, &endpoint)
                .await
                .map(drop)
                .map_err(|error| error.to_string())
        }
    };
    let root = sshd.endpoint("root");
    for kind in ["ed25519", "rsa"] {
        // `id-cert.pub` is beside the key.
        assert_eq!(
            try_login(login(Some(at(kind)), None), root.clone()).await,
            Ok(()),
            "{kind}"
        );
        // ssh-add adds the certificate too.
        let agent = Agent::start(folder.path(), &[at(kind)]);
        assert_eq!(
            try_login(login(None, Some(&agent)), root.clone()).await,
            Ok(()),
            "{kind}"
        );
        drop(agent);
        let _ = fs::remove_file(at("agent.sock"));
    }
    // The agent has only the key; the certificate is in a file that CertificateFile names.
    fs::rename(at("ed25519-cert.pub"), at("elsewhere.pub")).unwrap();
    let agent = Agent::start(folder.path(), &[at("ed25519")]);
    assert!(
        try_login(login(None, Some(&agent)), root.clone())
            .await
            .is_err()
    );
    let with_file = Endpoint {
        options: SshOptions {
            certificates: vec![at("elsewhere.pub")],
            ..SshOptions::default()
        },
        ..root
    };
    assert_eq!(
        try_login(login(None, Some(&agent)), with_file).await,
        Ok(())
    );
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn too_many_keys_are_reported_as_such() {
    let sshd = Sshd::start(&["ed25519"], "MaxAuthTries 3\nPasswordAuthentication no");
    let mut keys = unknown_keys(&sshd, 5);
    keys.push(sshd.at("ed25519"));
    let agent = Agent::start(sshd.folder.path(), &keys);
    let login = |identity: Option<PathBuf>| Login {
        agent: Some(agent.socket.clone()),
        ..Login::with_files(identity)
    };
    let error = refused(&sshd.ssh(login(None)), &sshd.endpoint("root")).await;
    assert_eq!(error.code(), "node.auth-refused", "{error}");
    assert!(!error.retryable());
    assert!(
        error
            .to_string()
            .contains("Too many authentication failures"),
        "{error}"
    );
    assert!(
        error.help().contains("name the right one with `-i"),
        "{}",
        error.help()
    );
    // A public key selects that key of the agent.
    let link = connect(
        &sshd.ssh(login(Some(sshd.at("ed25519.pub")))),
        &sshd.endpoint("root"),
    )
    .await;
    assert_eq!(whoami(&*link.unwrap()).await, "root");
    let error = refused(
        &sshd.ssh(Login::with_files([sshd.at("ed25519.pub")])),
        &sshd.endpoint("root"),
    )
    .await;
    assert!(
        error.to_string().contains("the agent does not have"),
        "{error}"
    );
    // IdentitiesOnly: one key of the agent, not six.
    let only = Endpoint {
        options: SshOptions {
            identities: Some(vec![sshd.at("ed25519.pub")]),
            identities_only: true,
            agent: AgentChoice::Socket(agent.socket.clone()),
            ..SshOptions::default()
        },
        ..sshd.endpoint("root")
    };
    connect(&sshd.ssh(Login::with_files([])), &only)
        .await
        .unwrap();
}

/// A listener that counts its connections, and ends each one.
async fn closing_server() -> (u16, Arc<AtomicUsize>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let count = Arc::new(AtomicUsize::new(0));
    let counted = count.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            counted.fetch_add(1, Ordering::Relaxed);
            drop(stream);
        }
    });
    (port, count)
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_failure_of_the_jump_host_counts_for_all_nodes() {
    let (port, count) = closing_server().await;
    let jump = Arc::new(Endpoint {
        port,
        ..Endpoint::new("jump", "127.0.0.1")
    });
    let ssh = Ssh::new(
        Layout::new("x"),
        Login::with_files([]),
        KnownHosts::default(),
    );
    let nodes = (0..8).map(|index| Endpoint {
        bastion: Some(jump.clone()),
        ..Endpoint::new(format!("n{index}"), format!("10.0.0.{index}"))
    });
    let all = nodes.map(|node| {
        let ssh = ssh.clone();
        async move { refused(&ssh, &node).await }
    });
    for (index, error) in futures::future::join_all(all).await.iter().enumerate() {
        assert_eq!(
            (error.code(), error.node()),
            ("node.bastion", format!("n{index}").as_str())
        );
    }
    assert_eq!(count.load(Ordering::Relaxed), 3, "three attempts for all");
    let late = Endpoint {
        bastion: Some(jump),
        ..Endpoint::new("late", "10.0.0.9")
    };
    refused(&ssh, &late).await;
    assert_eq!(count.load(Ordering::Relaxed), 3);
    // Until somebody asks for another attempt.
    ssh.retry().await;
    refused(&ssh, &late).await;
    assert_eq!(count.load(Ordering::Relaxed), 6);
}

/// `ufw limit ssh` refuses connections for 30 s.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_rate_limit_is_waited_for_once() {
    let sshd = Sshd::start(&["ed25519"], "");
    let port = free_port();
    let forward = move |target: u16| {
        tokio::spawn(async move {
            let listener = tokio::net::TcpListener::bind(("127.0.0.1", port))
                .await
                .unwrap();
            while let Ok((mut near, _)) = listener.accept().await {
                let mut far = tokio::net::TcpStream::connect(("127.0.0.1", target))
                    .await
                    .unwrap();
                tokio::spawn(
                    async move { tokio::io::copy_bidirectional(&mut near, &mut far).await },
                );
            }
        })
    };
    let answers = tempfile::tempdir().unwrap();
    let notes = Arc::new(Mutex::new(Vec::new()));
    let mut known = KnownHosts::default();
    known.add("127.0.0.1", port, &sshd.host_key("ed25519"), "n1");
    let ssh = || {
        let notes = notes.clone();
        Ssh::new(sshd.layout(), sshd.login("ed25519"), known.clone())
            .with_answers(Some(answers.path().join("a")))
            .with_notes(Arc::new(move |text| notes.lock().unwrap().push(text)))
    };
    let endpoint = Endpoint {
        port,
        ..sshd.endpoint("root")
    };
    // Nobody has answered there yet.
    assert_eq!(refused(&ssh(), &endpoint).await.code(), "node.refused");
    assert!(notes.lock().unwrap().is_empty());
    let open = forward(sshd.port);
    tokio::time::sleep(Duration::from_millis(200)).await;
    connect(&ssh(), &endpoint).await.unwrap();
    open.abort();
    let _ = open.await;
    // The next run is refused, until the limit ends.
    let begun = Instant::now();
    let (sshd_port, again) = (sshd.port, forward);
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(20)).await;
        // It goes on when its handle is dropped.
        drop(again(sshd_port));
    });
    let link = connect(&ssh(), &endpoint).await.unwrap();
    assert_eq!(whoami(&*link).await, "root");
    assert!(begun.elapsed() > Duration::from_secs(30));
    let notes = notes.lock().unwrap();
    assert!(
        notes.len() == 1 && notes[0].contains("rate limit"),
        "{notes:?}"
    );
}

/// With UseDNS and two dead name servers, sshd answers the first key after 24 s.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_slow_login_is_explained_and_waited_for() {
    // It receives questions and never answers.
    let dead = [1, 2].map(|last| std::net::UdpSocket::bind(format!("127.0.53.{last}:53")).unwrap());
    let resolver = "options timeout:12 attempts:1\nnameserver 127.0.53.1\nnameserver 127.0.53.2\n";
    let sshd = Sshd::start_with(
        &["ed25519"],
        "UseDNS yes",
        &[
            ("resolv.conf", resolver),
            ("hosts", "10.9.9.9 nobody\n"),
            (
                "nsswitch.conf",
                "passwd: files\nshadow: files\ngroup: files\nhosts: files dns\n",
            ),
        ],
    );
    let notes = Arc::new(Mutex::new(Vec::new()));
    let heard = notes.clone();
    let ssh = sshd
        .ssh(sshd.login("ed25519"))
        .with_notes(Arc::new(move |text| heard.lock().unwrap().push(text)));
    let begun = Instant::now();
    let link = connect(&ssh, &sshd.endpoint("root")).await;
    assert!(
        begun.elapsed() > Duration::from_secs(20),
        "{:?}",
        begun.elapsed()
    );
    assert_eq!(whoami(&*link.unwrap()).await, "root");
    let notes = notes.lock().unwrap();
    assert!(
        notes.iter().any(|text| text.contains("UseDNS")),
        "{notes:?}"
    );
    drop(dead);
}

/// The program `sudo` of a node with the locale zh_CN. For `ops`, it wants a password.
const CHINESE_SUDO: &str = r#"#!/bin/sh
case $1 in
  -n) echo 'sudo: 需要密码' >&2; exit 1 ;;
  -S) printf '请输入口令：' >&2 ;;
  *) exit 9 ;;
esac
IFS= read -r password
[ "$password" = "corr'ect horse" ] || { printf '\n对不起，请重试。\n请输入口令：' >&2; read -r password; exit 1; }
shift 4
exec /usr/bin/sudo -n "$@"
"#;

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn sudo_works_in_every_language() {
    let folder = tempfile::tempdir().unwrap();
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).unwrap();
    fs::write(folder.path().join("sudo"), CHINESE_SUDO).unwrap();
    fs::set_permissions(
        folder.path().join("sudo"),
        fs::Permissions::from_mode(0o755),
    )
    .unwrap();
    let path = format!("SetEnv PATH={}:/usr/bin:/bin", folder.path().display());
    let sshd = Sshd::start(&["ed25519"], &path);
    let ssh = |answer| {
        let login = Login {
            prompt: fixed_answer(answer),
            ..sshd.login("ed25519")
        };
        sshd.ssh(login)
    };
    let link = connect(&ssh(Some(PASSWORD)), &sshd.endpoint("ops"))
        .await
        .unwrap();
    assert_eq!(whoami(&*link).await, "root");
    let error = refused(&ssh(Some("wrong")), &sshd.endpoint("ops")).await;
    assert_eq!(error.code(), "node.sudo-refused", "{error}");
    let error = refused(&ssh(None), &sshd.endpoint("ops")).await;
    assert!(
        error.code() == "node.no-sudo" && error.to_string().contains("需要密码"),
        "{error}"
    );
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_login_shell_that_ends_is_reported_as_such() {
    let sshd = Sshd::start(&["ed25519"], "");
    let ssh = sshd.ssh(sshd.login("ed25519"));
    for (bashrc, expected) in [
        // As `exec zsh`.
        (
            "exec env ZSH_VERSION=5.9 sh",
            "status 65, last output: this is zsh, not sh",
        ),
        (
            "echo moved to another host; exit 3",
            "status 3, last output: moved to another host",
        ),
        (
            "exec perl -e 'print STDERR qq(not a shell\\n); exit 7'",
            "status 7, last output: not a shell",
        ),
    ] {
        fs::write(sshd.at("home/.bashrc"), format!("{bashrc}\n")).unwrap();
        let link = connect(&ssh, &sshd.endpoint("root")).await.unwrap();
        let lost = link
            .look(vec![arcus_node::NodeRequest::Lock])
            .await
            .unwrap_err();
        assert_eq!(lost.code, "node.no-shell", "{lost}");
        assert!(
            lost.reason.contains(expected) && lost.reason.contains("/root/.bashrc"),
            "{lost}"
        );
        assert!(!lost.to_problem().retryable && !link.is_lost());
    }
    let of_cloud_init =
        r#"echo 'Please login as the user "ubuntu" rather than the user "root".'; echo; exit 142"#;
    fs::write(sshd.at("home/.bashrc"), of_cloud_init).unwrap();
    let link = connect(&ssh, &sshd.endpoint("root")).await.unwrap();
    let lost = link
        .look(vec![arcus_node::NodeRequest::Lock])
        .await
        .unwrap_err();
    assert!(
        lost.reason.contains("ubuntu") && !lost.reason.contains(".bashrc"),
        "{lost}"
    );
    assert!(lost.help().contains("ssh: { user: NAME }") && !lost.to_problem().retryable);
}

/// Before the handshake, a server can only write lines of text.
#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_server_that_refuses_a_connection_is_quoted() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            use tokio::io::AsyncWriteExt as _;
            let _ = stream.write_all(b"Exceeded MaxStartups\r\n").await;
        }
    });
    let ssh = Ssh::new(
        Layout::new("x"),
        Login::with_files([]),
        KnownHosts::default(),
    );
    let endpoint = Endpoint {
        port,
        ..Endpoint::new("n1", "127.0.0.1")
    };
    let error = refused(&ssh, &endpoint).await;
    assert!(matches!(error, ConnectError::Handshake { .. }), "{error}");
    assert!(
        error.to_string().contains("Exceeded MaxStartups"),
        "{error}"
    );
}

#[tokio::test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
async fn a_wrong_identity_is_found_before_the_first_connection() {
    let sshd = Sshd::start(&["ed25519"], "");
    fs::write(sshd.at("notes"), "not a key\n").unwrap();
    for (name, good) in [
        ("ed25519", true),
        ("ed25519.pub", true),
        ("missing", false),
        ("notes", false),
    ] {
        let ssh = Ssh::new(
            sshd.layout(),
            Login::with_files([sshd.at(name)]),
            KnownHosts::default(),
        );
        let result = ssh.check_identities().await;
        assert_eq!(result.is_ok(), good, "{name}: {result:?}");
        assert!(good || result.unwrap_err().contains(name));
    }
    // The usual keys need not exist.
    let login = Login {
        identities: vec![Identity::File {
            path: sshd.at("missing"),
            explicit: false,
        }],
        ..Login::with_files([])
    };
    let ssh = Ssh::new(sshd.layout(), login, KnownHosts::default());
    assert_eq!(ssh.check_identities().await, Ok(()));
}
