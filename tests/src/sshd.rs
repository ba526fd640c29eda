//! An sshd on this machine with its own keys, for one test.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

/// Writes a new private key to `path`, and the public one next to it. Returns the public key.
///
/// # Errors
/// If there is no `ssh-keygen`, or the file exists.
pub fn new_key(path: &Path) -> Result<String> {
    let made = Command::new("ssh-keygen")
        .args(["-q", "-t", "ed25519", "-N", "", "-C", "", "-f"])
        .arg(path)
        .status()?;
    ensure!(
        made.success(),
        "cannot run ssh-keygen; install openssh-client"
    );
    let public = fs::read_to_string(path.with_extension("pub"))?;
    Ok(public.trim().to_owned())
}

/// A port on 127.0.0.1 for a server that starts later. For a minute, the kernel gives it to no other test.
///
/// # Errors
/// If there is no loopback interface.
pub fn free_port() -> Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    let _client = TcpStream::connect(address)?;
    // The side that closes first keeps its port in the state TIME_WAIT.
    drop(listener.accept()?);
    Ok(address.port())
}

/// The server. It ends when it is dropped.
pub struct Sshd {
    folder: tempfile::TempDir,
    /// The port on 127.0.0.1.
    pub port: u16,
    child: Child,
}

impl Sshd {
    /// Starts a server that runs `shell` for every login, or the requested command if `shell` is empty. Before that,
    /// `prepare` runs in the server's own mount namespace.
    ///
    /// # Errors
    /// If it does not start.
    pub fn start(shell: &str, prepare: &str) -> Result<Self> {
        let folder = tempfile::Builder::new()
            .permissions(fs::Permissions::from_mode(0o755))
            .tempdir()?;
        let at = |name: &str| folder.path().join(name);
        let port = free_port()?;
        new_key(&at("host"))?;
        new_key(&at("key"))?;
        fs::copy(at("key.pub"), at("authorized_keys"))?;
        let mut config = format!(
            "ListenAddress 127.0.0.1\nPort {port}\nPidFile none\nUseDNS no\nStrictModes no\nPermitRootLogin yes\nHostKey {}\nAuthorizedKeysFile {}\n",
            at("host").display(),
            at("authorized_keys").display()
        );
        if !shell.is_empty() {
            fs::write(at("shell"), format!("#!/bin/sh\n{shell}\n"))?;
            fs::set_permissions(at("shell"), fs::Permissions::from_mode(0o755))?;
            config += &format!("ForceCommand {}\n", at("shell").display());
        }
        fs::write(at("config"), config)?;
        let script = format!(
            "set -e; cd \"$1\"; mount --make-rprivate /; mount -t tmpfs tmpfs /run; mkdir /run/sshd; {prepare}\nexec /usr/sbin/sshd -D -E log -f config"
        );
        let child = Command::new("unshare")
            .args(["-m", "sh", "-c", &script, "_"])
            .arg(folder.path())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .context("cannot run unshare; install util-linux")?;
        let sshd = Self {
            folder,
            port,
            child,
        };
        let begun = Instant::now();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            ensure!(
                begun.elapsed() < Duration::from_secs(30),
                "sshd does not start; it needs root and the package openssh-server"
            );
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(sshd)
    }

    /// The server's line in `known_hosts`.
    ///
    /// # Errors
    /// If its key cannot be read.
    pub fn pin(&self) -> Result<String> {
        let key = fs::read_to_string(self.folder.path().join("host.pub"))?;
        Ok(format!("[127.0.0.1]:{} {key}", self.port))
    }

    /// The path of the key that can log in.
    #[must_use]
    pub fn key(&self) -> String {
        self.folder.path().join("key").display().to_string()
    }
}

impl Drop for Sshd {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
