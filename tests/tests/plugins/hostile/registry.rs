//! Plugins from registries and bundles, signed and approved with minisign. Includes hostile registries and bundles. All
//! servers are in a separate network.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use arcus_tests::{Apart, Ended, Running, approved, arcus, with_manifest};
use serde_json::Value;

use super::admission::row;
use super::test_registries::{
    DownloadServer, HERE, HostileRegistry, PASSWORD, Registry, SHELF, USER,
};
use super::{FILE, LIMIT, Operator};

/// Keys, components, registries and their network.
pub struct Registries {
    apart: Apart,
    side: tempfile::TempDir,
}

/// Mode of the hostile registry, attack, defence, exit status and error code.
type Attack = (&'static str, &'static str, &'static str, i32, &'static str);

/// Attacks by a registry on its clients.
const ATTACKS: [Attack; 11] = [
    (
        "away--OTHER",
        "redirects to another host without TLS",
        "such redirects are refused; with TLS, up to three are followed, without login",
        7,
        "registry.redirect",
    ),
    (
        "loop",
        "redirects without end",
        "three redirects",
        7,
        "registry.redirect",
    ),
    (
        "realm--OTHER",
        "asks for the login on behalf of another host",
        "a login is sent only to its own host",
        7,
        "registry.redirect",
    ),
    (
        "large",
        "a component of one terabyte",
        "its size is checked before the download",
        7,
        "registry.too-large",
    ),
    (
        "endless",
        "a component without end",
        "the download stops at the size in the manifest",
        7,
        "registry.too-large",
    ),
    (
        "claims",
        "an answer that claims one terabyte",
        "it is not read",
        7,
        "registry.too-large",
    ),
    (
        "list",
        "a manifest without end",
        "256 KiB",
        7,
        "registry.too-large",
    ),
    (
        "headers",
        "headers without end",
        "16 KiB",
        7,
        "registry.too-large",
    ),
    (
        "swapped",
        "a component that does not match its manifest",
        "digests",
        7,
        "registry.wrong-digest",
    ),
    (
        "forged",
        "a manifest that does not match its own digest",
        "digests",
        7,
        "registry.wrong-digest",
    ),
    (
        "image",
        "a container image",
        "the type is checked before the download",
        3,
        "registry.no-component",
    ),
];

impl Registries {
    pub fn new(hostile: &Path) -> Result<Self> {
        let this = Self {
            apart: Apart::new(&["10.99.0.5"])?,
            side: tempfile::Builder::new()
                .permissions(fs::Permissions::from_mode(0o700))
                .tempdir()?,
        };
        for key in ["acme", "other", "security"] {
            let made = Command::new("minisign")
                .args([
                    "-G",
                    "-W",
                    "-p",
                    &format!("{key}.pub"),
                    "-s",
                    &format!("{key}.key"),
                ])
                .current_dir(this.side.path())
                .stdin(Stdio::null())
                .output()
                .context("running minisign: `cargo xtask test --long attacks` installs it")?;
            ensure!(
                made.status.success(),
                "{}{}",
                String::from_utf8_lossy(&made.stdout),
                String::from_utf8_lossy(&made.stderr)
            );
        }
        fs::copy(hostile, this.path("0.1.0.wasm"))?;
        for version in ["0.2.0", "0.3.0-rc.1", "0.4.0", "0.5.0"] {
            let bytes = with_manifest(&fs::read(hostile)?, |manifest| {
                manifest["version"] = version.into()
            })?;
            fs::write(this.path(&format!("{version}.wasm")), bytes)?;
        }
        for (key, version) in [
            ("acme", "0.1.0"),
            ("acme", "0.2.0"),
            ("acme", "0.3.0-rc.1"),
            ("other", "0.4.0"),
        ] {
            this.sign(key, &this.path(&format!("{version}.wasm")))?;
        }
        Ok(this)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.side.path().join(name)
    }

    fn sign(&self, key: &str, file: &Path) -> Result<()> {
        let signed = Command::new("minisign")
            .args(["-S", "-W", "-s"])
            .arg(self.path(&format!("{key}.key")))
            .arg("-m")
            .arg(file)
            .stdin(Stdio::null())
            .output()?;
        ensure!(
            signed.status.success(),
            "{}{}",
            String::from_utf8_lossy(&signed.stdout),
            String::from_utf8_lossy(&signed.stderr)
        );
        Ok(())
    }

    /// The second line of a public key.
    fn key(&self, name: &str) -> Result<String> {
        let text = fs::read_to_string(self.path(&format!("{name}.pub")))?;
        text.lines().nth(1).map(str::to_owned).context("no key")
    }

    /// A cluster that uses the plugin, with this policy of the operator.
    fn operator(&self, policy: &str) -> Result<Operator> {
        let operator = Operator::new()?;
        operator.write(
            "cluster.yaml",
            &FILE
                .replace("MODE", "good")
                .replace("plugins: { storage-hostile: ./hostile.wasm }\n", ""),
        )?;
        fs::create_dir_all(operator.state().join("arcus"))?;
        fs::write(operator.state().join("arcus/policy.toml"), policy)?;
        Ok(operator)
    }

    fn command(&self, operator: &Operator, words: &[&str]) -> Result<Command> {
        let mut command = self.apart.command(arcus()?);
        operator.set_environment(&mut command).args(words);
        for name in [
            "HTTPS_PROXY",
            "https_proxy",
            "DOCKER_CONFIG",
            "REGISTRY_AUTH_FILE",
            "XDG_RUNTIME_DIR",
        ] {
            command.env_remove(name);
        }
        command
            .env("HOME", operator.state())
            .env("SSL_CERT_FILE", self.path("cert.pem"))
            .env("DOCKER_AUTH_CONFIG", auth(SHELF, PASSWORD));
        Ok(command)
    }

    /// Runs `arcus` in this network, with the registry's login and certificate.
    fn run(&self, operator: &Operator, words: &[&str]) -> Result<Ended> {
        self.run_with(operator, words, |_| ())
    }

    fn run_with(
        &self,
        operator: &Operator,
        words: &[&str],
        otherwise: impl FnOnce(&mut Command),
    ) -> Result<Ended> {
        let mut command = self.command(operator, &[words, &["-o", "json"]].concat())?;
        otherwise(&mut command);
        Running::start(words.join(" "), &mut command)?
            .end(LIMIT)?
            .never_says(PASSWORD)
    }

    fn refused(&self, operator: &Operator, words: &[&str], code: i32, name: &str) -> Result<Value> {
        said(&self.run(operator, words)?, code, name)
    }
}

fn said(ended: &Ended, code: i32, name: &str) -> Result<Value> {
    let printed = ended.json()?;
    ensure!(
        ended.status.code() == Some(code) && printed["error"]["code"] == name,
        "`{}`: not {code} and {name}: {printed:#}",
        ended.name
    );
    ensure!(
        printed["error"]["troubles"][0]["help"]
            .as_str()
            .is_some_and(|help| !help.is_empty()),
        "no help: {printed:#}"
    );
    Ok(printed)
}

fn auth(host: &str, password: &str) -> String {
    serde_json::json!({ "auths": { host: { "username": USER, "password": password } } }).to_string()
}

/// Reads all files below a directory as text.
fn texts(folder: &Path, into: &mut Vec<String>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            texts(&path, into)?;
        } else {
            into.push(String::from_utf8_lossy(&fs::read(&path)?).into_owned());
        }
    }
    Ok(())
}

pub fn published_and_added(registries: &Registries, rows: &mut Vec<String>) -> Result<()> {
    let shelf = Registry::guarded(&registries.apart, registries.side.path())?;
    let acme = registries.key("acme")?;
    let operator = registries.operator(&format!(
        "[keys]\nacme = \"{acme}\"\nother = \"{}\"\n",
        registries.key("other")?
    ))?;
    let place = format!("oci://{SHELF}/plugins/storage-hostile");
    let file = |version: &str| {
        registries
            .path(&format!("{version}.wasm"))
            .display()
            .to_string()
    };
    let publish = |version: &str| -> Result<Value> {
        registries
            .run(&operator, &["plugin", "publish", &file(version), &place])?
            .code(0)?
            .json()
    };
    // Wrong logins are refused.
    for (login, code, name) in [
        ("{}".to_owned(), 3, "registry.unauthorized"),
        (auth(SHELF, "wrong"), 3, "registry.unauthorized"),
        (auth("10.99.0.5", PASSWORD), 3, "registry.unauthorized"),
        ("nonsense".into(), 3, "registry.logins"),
    ] {
        let ended = registries.run_with(
            &operator,
            &["plugin", "publish", &file("0.1.0"), &place],
            |command| {
                command.env("DOCKER_AUTH_CONFIG", login);
            },
        )?;
        said(&ended, code, name)?;
    }
    said(
        &registries.run_with(&operator, &["plugin", "add", &place], |command| {
            command.env_remove("SSL_CERT_FILE");
        })?,
        7,
        "registry.tls",
    )?;
    registries.refused(
        &operator,
        &["plugin", "add", &place],
        3,
        "registry.not-there",
    )?;
    let first = publish("0.1.0")?;
    ensure!(
        first["place"] == format!("{place}:0.1.0") && first["known"] == false,
        "{first:#}"
    );
    let again = publish("0.1.0")?;
    ensure!(
        again["known"] == true && again["digest"] == first["digest"],
        "publishing again gives another digest: {again:#}"
    );
    registries.refused(
        &operator,
        &[
            "plugin",
            "publish",
            &file("0.2.0"),
            &format!("{place}:0.1.0"),
        ],
        3,
        "registry.version-taken",
    )?;
    registries.refused(
        &operator,
        &["plugin", "publish", &file("0.2.0"), "https://elsewhere/x"],
        3,
        "registry.place",
    )?;
    // `inspect` does not add the plugin; `add` selects the highest version.
    let inspected = registries
        .run(&operator, &["plugin", "inspect", &format!("{place}:0.1.0")])?
        .code(0)?
        .json()?;
    ensure!(
        inspected["name"] == "storage-hostile"
            && inspected["digest"] == approved(&registries.path("0.1.0.wasm"))?,
        "{inspected:#}"
    );
    ensure!(
        !operator.path().join("arcus.lock").exists(),
        "`inspect` added the plugin"
    );
    registries
        .run(&operator, &["plugin", "add", &place])?
        .code(0)?;
    let lock = operator.read("arcus.lock")?;
    ensure!(
        lock.contains(&format!("source = \"{place}\""))
            && lock.contains("version = \"0.1.0\"")
            && lock.contains(&acme),
        "{lock}"
    );
    ensure!(
        fs::read(operator.path().join("plugins/storage-hostile.wasm"))?
            == fs::read(registries.path("0.1.0.wasm"))?,
        "the saved component differs"
    );
    registries.refused(&operator, &["validate"], 7, "plugin.not-approved")?;
    registries
        .run(
            &operator,
            &[
                "plugin",
                "approve",
                "storage-hostile",
                "--digest",
                &approved(&registries.path("0.1.0.wasm"))?,
            ],
        )?
        .code(0)?;
    registries.run(&operator, &["validate"])?.code(0)?;
    // A digest selects the same component.
    let digest = first["digest"].as_str().context("no digest")?;
    registries
        .run(
            &operator,
            &[
                "plugin",
                "update",
                "storage-hostile",
                &format!("{place}@{digest}"),
            ],
        )?
        .code(0)?;
    ensure!(
        operator.read("arcus.lock")? == lock,
        "the lock file changed: {}",
        operator.read("arcus.lock")?
    );
    registries.refused(
        &operator,
        &[
            "plugin",
            "update",
            "storage-hostile",
            &format!("{place}@sha256:{}", "0".repeat(64)),
        ],
        3,
        "registry.not-there",
    )?;
    let second = format!("oci://{SHELF}/others/storage-hostile");
    registries
        .run(&operator, &["plugin", "publish", &file("0.2.0"), &second])?
        .code(0)?;
    // `update` selects the highest release, not a release candidate.
    for version in ["0.2.0", "0.3.0-rc.1"] {
        publish(version)?;
    }
    registries
        .run(&operator, &["plugin", "update", "storage-hostile"])?
        .code(0)?;
    ensure!(
        operator.read("arcus.lock")?.contains("version = \"0.2.0\""),
        "{}",
        operator.read("arcus.lock")?
    );
    // The key of the installed version stands for the source.
    for source in [&second, &file("0.2.0"), &place] {
        let update = ["plugin", "update", "storage-hostile", source];
        registries.run(&operator, &update)?.code(0)?;
    }
    registries.refused(&operator, &["validate"], 7, "plugin.not-approved")?;
    registries.refused(
        &operator,
        &[
            "plugin",
            "update",
            "storage-hostile",
            &format!("{place}:0.1.0"),
        ],
        7,
        "plugin.lower-version",
    )?;
    // A component with another key from the policy, then one without a signature.
    publish("0.4.0")?;
    let other = registries.refused(
        &operator,
        &["plugin", "update", "storage-hostile"],
        7,
        "plugin.other-key",
    )?;
    rows.push(row(
        &operator,
        "signed with another key, even one in the policy",
        "`update` refuses it",
        &[&other],
    )?);
    publish("0.5.0")?;
    let nobody = registries.refused(
        &operator,
        &["plugin", "update", "storage-hostile"],
        7,
        "plugin.other-key",
    )?;
    rows.push(row(
        &operator,
        "unsigned, after a signed version",
        "`update` refuses it",
        &[&nobody],
    )?);
    // The pinned component without its signature.
    let (beside, aside) = (
        operator.path().join("plugins/storage-hostile.wasm.minisig"),
        operator.path().join("aside"),
    );
    fs::rename(&beside, &aside)?;
    let missing = registries.refused(
        &operator,
        &[
            "plugin",
            "approve",
            "storage-hostile",
            "--digest",
            &approved(&registries.path("0.2.0.wasm"))?,
        ],
        7,
        "plugin.signature-missing",
    )?;
    rows.push(row(
        &operator,
        "the signature is removed before approval",
        "the lock file pins the key",
        &[&missing],
    )?);
    fs::rename(&aside, &beside)?;
    registries
        .run(
            &operator,
            &[
                "plugin",
                "approve",
                "storage-hostile",
                "--digest",
                &approved(&registries.path("0.2.0.wasm"))?,
            ],
        )?
        .code(0)?;
    // Planning needs no registry.
    drop(shelf);
    registries.run(&operator, &["validate"])?.code(0)?;
    let plan = registries.run(&operator, &["plan"])?.code(4)?.json()?;
    let mut blocked = plan["blocked"].as_array().into_iter().flatten();
    ensure!(
        plan["error"].is_null() && blocked.any(|it| it["plugin"] == "storage-hostile"),
        "{plan:#}"
    );
    registries.refused(
        &operator,
        &["plugin", "update", "storage-hostile"],
        3,
        "registry.not-reached",
    )?;
    let mut kept = Vec::new();
    texts(operator.0.path(), &mut kept)?;
    ensure!(
        !kept.iter().any(|text| text.contains(PASSWORD)),
        "the password was written to a file"
    );
    Ok(())
}

pub fn copied_in_a_bundle(registries: &Registries, rows: &mut Vec<String>) -> Result<()> {
    let _shelf = Registry::open(&registries.apart, registries.side.path())?;
    let policy = format!("[keys]\nacme = \"{}\"\n", registries.key("acme")?);
    let (here, there) = (registries.operator(&policy)?, registries.operator(&policy)?);
    let place = format!("oci://{HERE}/storage-hostile");
    let file = |version: &str| {
        registries
            .path(&format!("{version}.wasm"))
            .display()
            .to_string()
    };
    for version in ["0.1.0", "0.2.0"] {
        registries
            .run(&here, &["plugin", "publish", &file(version), &place])?
            .code(0)?;
    }
    registries.refused(
        &here,
        &["plugin", "pack", "--out", "nothing.tar"],
        3,
        "plugin.none-there",
    )?;
    registries
        .run(&here, &["plugin", "add", &format!("{place}:0.1.0")])?
        .code(0)?;
    // Packs all pinned plugins from the local files, without network access.
    let (one, two) = (
        registries.path("one.tar").display().to_string(),
        registries.path("two.tar").display().to_string(),
    );
    registries
        .run(&here, &["plugin", "pack", "--out", &one])?
        .code(0)?;
    registries
        .run(
            &here,
            &["plugin", "pack", "--out", &two, &format!("{place}:0.2.0")],
        )?
        .code(0)?;
    // A machine without network access.
    there.run(&["plugin", "add", &one])?.code(0)?;
    let lock = there.read("arcus.lock")?;
    ensure!(
        lock.contains(&format!("source = \"bundle:{place}\""))
            && lock.contains("version = \"0.1.0\"")
            && lock.contains(&registries.key("acme")?),
        "{lock}"
    );
    there.approve("storage-hostile", &registries.path("0.1.0.wasm"))?;
    there.run(&["validate"])?.code(0)?;
    there.refused(
        &["plugin", "update", "storage-hostile"],
        3,
        "plugin.no-source",
    )?;
    there
        .run(&["plugin", "update", "storage-hostile", &two])?
        .code(0)?;
    ensure!(
        there.read("arcus.lock")?.contains("version = \"0.2.0\""),
        "{}",
        there.read("arcus.lock")?
    );
    there.refused(
        &["plugin", "update", "storage-hostile", &one],
        7,
        "plugin.lower-version",
    )?;
    // Packing must be reproducible, and compatible with other tools.
    let packed = |out: &str| {
        here.run(&["plugin", "pack", &file("0.2.0"), "--out", out])
            .and_then(|ended| ended.code(0))
            .and_then(|ended| ended.json())
    };
    let published = registries
        .run(&here, &["plugin", "publish", &file("0.2.0"), &place])?
        .code(0)?
        .json()?;
    ensure!(
        packed("a.tar")?["digest"] == published["digest"],
        "the packed and the published digest differ"
    );
    packed("b.tar")?;
    ensure!(
        fs::read(here.path().join("a.tar"))? == fs::read(here.path().join("b.tar"))?,
        "packing twice gives different files"
    );
    let listed = Command::new("tar")
        .arg("-tf")
        .arg(here.path().join("a.tar"))
        .output()?;
    let listed = String::from_utf8_lossy(&listed.stdout).into_owned();
    ensure!(
        listed.starts_with("oci-layout\nindex.json\nblobs/sha256/") && listed.lines().count() == 5,
        "{listed}"
    );
    // Changed, truncated and empty bundles.
    let whole = fs::read(&two)?;
    let fresh = registries.operator(&policy)?;
    let broken = fresh.path().join("broken.tar");
    let at = whole
        .windows(4)
        .position(|part| part == b"\0asm")
        .context("the bundle has no component")?
        + 100;
    let mut changed = whole.clone();
    changed[at] ^= 1;
    for (what, stopped, bytes, code, name) in [
        (
            "a changed bundle",
            "digests of its files",
            changed,
            7,
            "registry.wrong-digest",
        ),
        (
            "a truncated bundle",
            "its contents must be complete",
            whole[..at].to_vec(),
            3,
            "bundle.damaged",
        ),
        (
            "an empty bundle",
            "its contents must be complete",
            [&whole[..512], &[0; 2048]].concat(),
            3,
            "bundle.damaged",
        ),
    ] {
        fs::write(&broken, bytes)?;
        rows.push(row(
            &fresh,
            what,
            stopped,
            &[&fresh.refused(&["plugin", "add", "broken.tar"], code, name)?],
        )?);
    }
    ensure!(
        !fresh.path().join("arcus.lock").exists() && !fresh.path().join("plugins").exists(),
        "a file of the bundle was used"
    );
    Ok(())
}

/// Registries without TLS, and one that redirects downloads to another server.
pub fn without_tls_and_elsewhere(registries: &Registries) -> Result<()> {
    let component = fs::read(registries.path("0.1.0.wasm"))?;
    let trap = HostileRegistry::set(&registries.apart, "10.99.0.5", component.clone())?;
    let place = |mode: &str| format!("oci://{}/{mode}/x:1", trap.address);
    let login = auth(&trap.address, PASSWORD);
    let add = |operator: &Operator, mode: &str| {
        registries.run_with(operator, &["plugin", "add", &place(mode)], |command| {
            command.env("DOCKER_AUTH_CONFIG", &login);
        })
    };
    said(
        &add(&registries.operator("")?, "whole")?,
        3,
        "registry.not-reached",
    )?;
    let operator = registries.operator(&format!("plain-http = [\"{}\"]\n", trap.address))?;
    said(&add(&operator, "token")?, 7, "registry.login-in-the-clear")?;
    ensure!(
        !trap.asked().iter().any(|asked| asked.contains("Basic")),
        "the login was sent without encryption: {:?}",
        trap.asked()
    );
    add(&operator, "whole")?.code(0)?;
    // Another server with TLS gets no login.
    let elsewhere = DownloadServer::serve(&registries.apart, registries.side.path(), &component)?;
    let here = HostileRegistry::set(&registries.apart, "127.0.0.1", component.clone())?;
    let fresh = registries.operator("")?;
    let sent = format!("oci://{}/cdn--{}/x:1", here.address, elsewhere.port());
    let login = auth(&here.address, PASSWORD);
    let added = registries.run_with(&fresh, &["plugin", "add", &sent], |command| {
        command.env("DOCKER_AUTH_CONFIG", &login);
    })?;
    added.code(0)?;
    let heard = elsewhere.heard();
    ensure!(
        heard.contains("GET /shelf?signed=yes HTTP/1.1")
            && !heard.to_lowercase().contains("authorization"),
        "{heard}"
    );
    ensure!(
        here.asked()
            .iter()
            .any(|asked| asked.contains("/blobs/")
                && asked.ends_with("Bearer for-this-registry-alone")),
        "{:?}",
        here.asked()
    );
    ensure!(
        fs::read(fresh.path().join("plugins/storage-hostile.wasm"))? == component,
        "the saved component differs"
    );
    // The other server's certificate is checked too.
    let untrusted = registries.run_with(
        &registries.operator("")?,
        &["plugin", "add", &sent],
        |command| {
            command
                .env("DOCKER_AUTH_CONFIG", &login)
                .env_remove("SSL_CERT_FILE");
        },
    )?;
    said(&untrusted, 7, "registry.tls").map(drop)
}

/// Rows for the table of hostile registries in `docs/reference/attacks.md`.
pub fn hostile_registries(registries: &Registries, hostile: &Path) -> Result<Vec<String>> {
    let component = fs::read(hostile)?;
    let size = component.len().to_string();
    let trap = HostileRegistry::set(&registries.apart, "127.0.0.1", component.clone())?;
    let other = HostileRegistry::set(&registries.apart, "127.0.0.2", component)?;
    let port = other.address.rsplit(':').next().context("no port")?;
    let operator = registries.operator("")?;
    let login = auth(&trap.address, PASSWORD);
    let run = |words: &[&str]| {
        registries.run_with(&operator, words, |command| {
            command.env("DOCKER_AUTH_CONFIG", &login);
        })
    };
    let mut rows = Vec::new();
    for (mode, attack, stopped, code, name) in ATTACKS {
        let ended = run(&[
            "plugin",
            "add",
            &format!("oci://{}/{}/x:1", trap.address, mode.replace("OTHER", port)),
        ])?;
        let printed = said(&ended, code, name).with_context(|| mode.to_owned())?;
        // Addresses differ between runs; digests and sizes depend on the build.
        let message = printed["error"]["message"]
            .as_str()
            .context("no message")?
            .replace(&trap.address, "REGISTRY")
            .replace(&other.address, "OTHER")
            .replace(&format!("--{port}"), "")
            .replace(&size, "…");
        let digests = |text: &str| {
            text.split("sha256:")
                .enumerate()
                .map(|(at, part)| {
                    if at == 0 {
                        part.to_owned()
                    } else {
                        format!(
                            "sha256:…{}",
                            part.trim_start_matches(|c: char| c.is_ascii_hexdigit())
                        )
                    }
                })
                .collect::<String>()
        };
        rows.push(format!(
            "| {attack} | {stopped} | `{name}` {} |",
            digests(&message)
        ));
    }
    said(
        &run(&[
            "plugin",
            "publish",
            &hostile.display().to_string(),
            &format!("oci://{}/upload--{port}/x:1", trap.address),
        ])?,
        7,
        "registry.redirect",
    )?;
    rows.push("| redirects an upload to another host | uploads follow no redirects | `registry.redirect` the same |".into());
    // The registry's message is shown without control characters.
    let words = [
        "plugin",
        "add",
        &format!("oci://{}/escape/x:1", trap.address),
    ];
    let shown = Running::start(
        "escape".into(),
        registries
            .command(&operator, &words)?
            .env("DOCKER_AUTH_CONFIG", &login),
    )?
    .end(LIMIT)?
    .code(3)?
    .stderr;
    ensure!(
        !shown.contains(['\u{1b}', '\u{202e}']) && shown.contains("\\u{1b}[2J"),
        "{shown:?}"
    );
    ensure!(
        other.asked().is_empty(),
        "the other host got requests: {:?}",
        other.asked()
    );
    ensure!(
        !operator.path().join("arcus.lock").exists() && !operator.path().join("plugins").exists(),
        "a file of the registry was used"
    );
    // The login is sent only once, for a token.
    let added = run(&[
        "plugin",
        "add",
        &format!("oci://{}/token/x:1", trap.address),
    ])?
    .code(0)?;
    let asked: Vec<String> = trap
        .asked()
        .into_iter()
        .filter(|one| one.contains("token"))
        .collect();
    let basic = asked.iter().filter(|one| one.contains(" Basic ")).count();
    ensure!(
        basic == 1
            && asked
                .iter()
                .filter(|one| one.ends_with("Bearer for-this-registry-alone"))
                .count()
                == 2,
        "{asked:#?}\n{}",
        added.stderr
    );
    Ok(rows)
}

pub fn approved_by_signature(
    registries: &Registries,
    hostile: &Path,
    rows: &mut Vec<String>,
) -> Result<()> {
    let security = registries.key("security")?;
    let policy = format!("[approvers]\nsecurity = \"{security}\"\n");
    let operator = registries.operator(&policy)?;
    operator
        .run(&[
            "plugin",
            "add",
            &registries.path("0.1.0.wasm").display().to_string(),
        ])?
        .code(0)?;
    // The draft of an approval has no effect.
    let drafted = operator
        .shown(&["plugin", "approve", "storage-hostile", "--draft"])?
        .code(0)?;
    ensure!(
        drafted.stderr.contains("Permissions:")
            && drafted
                .stdout
                .contains("minisign -Sm approvals/storage-hostile.json"),
        "{}{}",
        drafted.stdout,
        drafted.stderr
    );
    operator.refused(&["validate"], 7, "plugin.not-approved")?;
    // Authors cannot approve their own plugins.
    let statement = operator.path().join("approvals/storage-hostile.json");
    let signature = operator
        .path()
        .join("approvals/storage-hostile.json.minisig");
    registries.sign("acme", &statement)?;
    let own = operator.refused(&["validate"], 7, "plugin.not-approved")?;
    // `approve` explains why the signature does not count.
    operator
        .shown(&["plugin", "approve", "storage-hostile"])?
        .code(7)?
        .says("is ignored: its key is not an approver in your policy")?;
    rows.push(row(
        &operator,
        "an author signs the approval of their own plugin",
        "the policy separates authors and approvers",
        &[&own],
    )?);
    fs::remove_file(&signature)?;
    registries.sign("security", &statement)?;
    operator.run(&["validate"])?.code(0)?;
    let listed = operator.run(&["plugin", "list"])?.code(0)?.json()?;
    ensure!(
        listed["plugins"]
            .to_string()
            .contains("\"approved_by\":\"security, by signature\""),
        "the approver is missing: {listed:#}"
    );
    ensure!(
        fs::read_dir(operator.state().join("arcus/approvals"))?
            .next()
            .is_none(),
        "a local approval exists"
    );
    // The signature counts only for operators whose policy has the key as approver.
    fs::write(
        operator.state().join("arcus/policy.toml"),
        format!("[keys]\nsecurity = \"{security}\"\n"),
    )?;
    operator.refused(&["validate"], 7, "plugin.not-approved")?;
    fs::write(operator.state().join("arcus/policy.toml"), &policy)?;
    operator.run(&["validate"])?.code(0)?;
    // An edited approval no longer matches its signature.
    let whole = fs::read_to_string(&statement)?;
    fs::write(&statement, whole.replace("/srv/hostile", "/etc"))?;
    let edited = operator.refused(&["validate"], 7, "approvals.statement-wrong")?;
    rows.push(row(
        &operator,
        "an edited approval with a signature",
        "the signature",
        &[&edited],
    )?);
    fs::write(&statement, &whole)?;
    operator.run(&["validate"])?.code(0)?;
    // A copy for another cluster does not count.
    let text = operator.read("cluster.yaml")?;
    operator.write("cluster.yaml", &text.replace("9b1f7a52", "0c6f8f0a"))?;
    let copied = operator.refused(&["validate"], 7, "plugin.not-approved")?;
    rows.push(row(
        &operator,
        "a signed approval from another cluster",
        "an approval is for one cluster, component and set of permissions",
        &[&copied],
    )?);
    operator.write("cluster.yaml", &text)?;
    // The approval does not count for a later version.
    operator
        .run(&[
            "plugin",
            "update",
            "storage-hostile",
            &registries.path("0.2.0.wasm").display().to_string(),
            "--accept",
            "other-source",
        ])?
        .code(0)?;
    let later = operator.refused(&["validate"], 7, "plugin.not-approved")?;
    rows.push(row(
        &operator,
        "a signed approval for an older version",
        "an approval is for one cluster, component and set of permissions",
        &[&later],
    )?);
    // A policy that others can write, or in the project's directory, is refused.
    let digest = approved(hostile)?;
    fs::set_permissions(
        operator.state().join("arcus/policy.toml"),
        fs::Permissions::from_mode(0o666),
    )?;
    let open = operator.refused(&["validate"], 3, "policy.not-private")?;
    rows.push(row(
        &operator,
        "a policy that others can write",
        "it is refused",
        &[&open],
    )?);
    fs::set_permissions(
        operator.state().join("arcus/policy.toml"),
        fs::Permissions::from_mode(0o600),
    )?;
    fs::create_dir_all(operator.path().join("config/arcus"))?;
    fs::write(operator.path().join("config/arcus/policy.toml"), &policy)?;
    let inside = Running::start(
        "approve".into(),
        operator
            .command(&[
                "plugin",
                "approve",
                "storage-hostile",
                "--digest",
                &digest,
                "-o",
                "json",
            ])?
            .env("XDG_CONFIG_HOME", operator.path().join("config")),
    )?
    .end(LIMIT)?;
    let brought = said(&inside, 3, "policy.not-private")?;
    rows.push(row(
        &operator,
        "a policy in the project's folder",
        "it is refused",
        &[&brought],
    )?);
    Ok(())
}
