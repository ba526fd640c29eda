//! Files that a test puts on the stand-in for the internet, `internet.py`.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::world::{World, run};

impl World {
    /// Serves this content at an `https://` address, to the nodes and to later commands of [`World::operator`].
    pub fn publish(&self, url: &str, content: impl AsRef<[u8]>) -> Result<()> {
        Ok(fs::write(self.place_of(url)?, content)?)
    }

    /// Answers requests for `url` with a redirection, as GitHub does for the files of a release.
    pub fn redirect(&self, url: &str, to: &str) -> Result<()> {
        let place = self.place_of(url)?.with_added_extension("redirect");
        Ok(fs::write(place, to)?)
    }

    /// Removes all that was published. Connections to these hosts then fail.
    pub fn unpublish(&self) -> Result<()> {
        fs::remove_dir_all(self.published()).context("nothing is published")
    }

    /// The addresses that were requested from published hosts, in order.
    pub fn requested(&self) -> Result<Vec<String>> {
        let log = fs::read_to_string(self.dir().join("internet.log"))?;
        let urls = log.lines().filter(|line| line.starts_with("https://"));
        Ok(urls.map(str::to_owned).collect())
    }

    /// Has a folder and a certificate for each host.
    pub(crate) fn published(&self) -> PathBuf {
        self.dir().join("internet")
    }

    /// The operator's `/etc/hosts`. It exists only after something was published.
    pub(crate) fn hosts(&self) -> PathBuf {
        self.dir().join("hosts")
    }

    /// The certificate of the authority that nodes trust.
    pub(crate) fn authority(&self) -> PathBuf {
        let root = self.base().root();
        root.join("usr/local/share/ca-certificates/lab.crt")
    }

    fn place_of(&self, url: &str) -> Result<PathBuf> {
        ensure!(
            self.dir().join("internet.log").exists(),
            "only a world with Kubernetes has a stand-in for the internet"
        );
        let (host, path) = url
            .strip_prefix("https://")
            .and_then(|rest| rest.split_once('/'))
            .with_context(|| format!("{url} is not of the form https://HOST/PATH"))?;
        let folder = self.published().join(host);
        let (is_new, place) = (!folder.exists(), folder.join(path));
        fs::create_dir_all(place.parent().context("no folder")?)?;
        if is_new {
            self.add_host(host)?;
        }
        Ok(place)
    }

    fn add_host(&self, host: &str) -> Result<()> {
        let key = self.base().root().join("srv/internet.key");
        let mut openssl = Command::new("openssl");
        openssl
            .args(["req", "-x509", "-subj", &format!("/CN={host}")])
            .args(["-addext", &format!("subjectAltName=DNS:{host}")])
            .args(["-addext", "basicConstraints=CA:FALSE"]);
        openssl.arg("-CA").arg(self.authority());
        openssl.arg("-CAkey").arg(&key).arg("-key").arg(&key);
        let certificate = self.published().join(format!("{host}.crt"));
        run(openssl.arg("-out").arg(certificate), None)?;

        let line = format!("{} {host}", self.operator_address()?);
        let known = fs::read_to_string(self.hosts());
        let known = known.unwrap_or_else(|_| "127.0.0.1 localhost\n".to_owned());
        fs::write(self.hosts(), format!("{known}{line}\n"))?;
        for node in self.nodes().iter().filter(|node| node.is_on()) {
            let append = ["sh", "-c", "echo \"$0\" >> /etc/hosts", &line];
            node.exec(append)?.ok()?;
        }
        Ok(())
    }
}
