//! One version of a published artifact: downloads it, compares its checksum, and unpacks it.

use std::fmt;
use std::io::Write as _;
use std::process::{Command, Stdio};

use arcus_plan::file_match::digest;
use arcus_plan::manifest::Publisher;

use super::{Credentials, Internet, MISSING, chart_index};
use crate::model::error::{Error, Kind};

/// Largest download, in bytes. It is held in memory.
const MAX_SIZE: u64 = 128 << 20;

#[derive(Debug, Clone)]
pub struct Release {
    /// Name of the artifact.
    name: String,
    /// With the chosen version, and without placeholders.
    publisher: Publisher,
    /// None: the file is the same for all processors.
    arch: Option<String>,
    /// The cluster file names this version, or cannot name one.
    pub is_chosen: bool,
    /// None: it needs none, or the operator has not given the password.
    pub login: Option<Credentials>,
}

/// `1.2.3`, without the `v` that it can have.
fn whole_version(text: &str) -> Option<&str> {
    let version = text.strip_prefix('v').unwrap_or(text);
    let is_number = |it: &str| !it.is_empty() && it.bytes().all(|b| b.is_ascii_digit());
    (version.split('.').count() == 3 && version.split('.').all(is_number)).then_some(version)
}

impl Release {
    /// `config` is the plugin's section as JSON. `kept` replaces the default version. `arch` is as `uname -m` prints it.
    pub fn of(
        name: &str,
        publisher: &Publisher,
        config: &str,
        kept: Option<&str>,
        arch: &str,
    ) -> Self {
        let config: serde_json::Value = serde_json::from_str(config).unwrap_or_default();
        let chosen = publisher
            .setting
            .as_ref()
            .and_then(|key| config[key].as_str());
        let version = [chosen, kept].into_iter().flatten().find_map(whole_version);
        let version = version.unwrap_or(&publisher.version);
        // A node prints it, and it becomes part of a URL and of a path.
        let arch = match arch {
            "x86_64" => "amd64".into(),
            "aarch64" => "arm64".into(),
            other => other.replace(|it: char| !it.is_ascii_alphanumeric(), ""),
        };
        let fill = |text: &String| text.replace("<version>", version).replace("<arch>", &arch);
        Self {
            name: name.to_owned(),
            login: None,
            publisher: Publisher {
                version: version.to_owned(),
                url: fill(&publisher.url),
                checksum: publisher.checksum.as_ref().map(fill),
                member: publisher.member.as_ref().map(fill),
                ..publisher.clone()
            },
            arch: publisher.url.contains("<arch>").then_some(arch),
            is_chosen: chosen.and_then(whole_version).is_some() || publisher.setting.is_none(),
        }
    }

    /// Its name in a bundle, which is for one processor.
    pub fn part(&self) -> String {
        format!("{}@{}", self.name, self.publisher.version)
    }

    /// Its name in `.arcus/downloads`.
    pub fn stored_name(&self) -> String {
        let arch = self.arch.iter().map(|arch| format!("-{arch}"));
        self.part() + &String::from_iter(arch)
    }

    /// The name that the publisher gives the file.
    fn file(&self) -> String {
        let Publisher { url, version, .. } = &self.publisher;
        match &self.publisher.chart {
            Some(chart) => format!("{chart}-{version}.tgz"),
            None => url.rsplit('/').next().unwrap_or(url).to_owned(),
        }
    }

    fn error(&self, code: &str, message: String, first: &str) -> Error {
        let Publisher { page, member, .. } = &self.publisher;
        let member = member.as_ref().map(|it| format!("{it} in "));
        let (member, file, name) = (member.unwrap_or_default(), self.file(), &self.name);
        Error::new(Kind::Input, code, message).help(format!(
            "{first}get {member}{file} from {page}, and give it with `--artifact {name}=PATH`"
        ))
    }

    pub fn missing(&self, why: &str) -> Error {
        self.error(MISSING, format!("{self} is missing: {why}"), "")
    }

    /// The cluster had some version before, perhaps another one.
    pub fn unknown(&self) -> Error {
        let Publisher { page, setting, .. } = &self.publisher;
        let (name, key) = (&self.name, setting.as_deref().unwrap_or_default());
        let message = format!("the artifact `{name}` is missing, and its version is not known");
        Error::new(Kind::Input, MISSING, message).help(format!(
            "write the version that the cluster had as `{key}`; or get that version from {page}, and give it with `--artifact {name}=PATH`"
        ))
    }

    fn failed(&self, why: &str) -> Error {
        let first = match &self.publisher.setting {
            Some(key) => format!("check `{key}`, this machine's network and HTTPS_PROXY; or "),
            None if self.publisher.chart.is_some() => {
                "check the version, the login, this machine's network and HTTPS_PROXY; or "
                    .to_owned()
            }
            None => "check this machine's network and HTTPS_PROXY; or ".to_owned(),
        };
        self.error(MISSING, format!("cannot download {self}: {why}"), &first)
    }

    /// An index can name a file on another host, which must not get the login.
    fn get(&self, internet: &dyn Internet, url: &str) -> Result<Vec<u8>, String> {
        let is_own = url
            .split('/')
            .take(3)
            .eq(self.publisher.url.split('/').take(3));
        internet.get(url, self.login.as_ref().filter(|_| is_own), MAX_SIZE)
    }

    /// Returns the URL and the artifact.
    pub fn download(&self, internet: &dyn Internet) -> Result<(String, Vec<u8>), Error> {
        if let (Some(login), None) = (&self.publisher.login, &self.login) {
            let message = format!(
                "the download of {self} needs the password of {}",
                login.user
            );
            let first = format!("add `--secret {}=prompt`; or ", login.secret);
            return Err(self.error(MISSING, message, &first));
        }
        let (url, expected) = self.locate(internet).map_err(|why| self.failed(&why))?;
        let content = self.get(internet, &url);
        let content = content.map_err(|why| self.failed(&why))?;
        let found = digest(&content);
        if let Some(expected) = expected.filter(|it| !it.eq_ignore_ascii_case(&found)) {
            let message =
                format!("{url} has the SHA-256 {found}, but its publisher names {expected}");
            return Err(self.error("artifact.wrong-digest", message, "try again; or "));
        }
        // A proxy can answer with a page of its own, and not every file has a checksum.
        if content
            .trim_ascii_start()
            .first()
            .is_none_or(|it| *it == b'<')
        {
            return Err(self.failed(&format!("{url} is empty or a web page")));
        }
        let Some(member) = &self.publisher.member else {
            return Ok((url, content));
        };
        let unpacked = unpack(&content, member).map_err(|why| {
            self.missing(&format!("`tar` on this machine cannot unpack it: {why}"))
        })?;
        Ok((url, unpacked))
    }

    /// The URL of the file, and the publisher's SHA-256.
    fn locate(&self, internet: &dyn Internet) -> Result<(String, Option<String>), String> {
        let Publisher { url, version, .. } = &self.publisher;
        let text = |url: &str| {
            let bytes = self.get(internet, url)?;
            Ok::<_, String>(String::from_utf8_lossy(&bytes).into_owned())
        };
        if let Some(chart) = &self.publisher.chart
            && !url.starts_with("oci://")
        {
            return chart_index::find(url, &text(url)?, chart, version);
        }
        let Some(checksum) = &self.publisher.checksum else {
            return Ok((url.clone(), None));
        };
        let is_sha256 = |it: &&str| it.len() == 64 && it.bytes().all(|b| b.is_ascii_hexdigit());
        match text(checksum)?.split_whitespace().next().filter(is_sha256) {
            Some(sha256) => Ok((url.clone(), Some(sha256.to_owned()))),
            None => Err(format!("{checksum} has no SHA-256")),
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (file, version) = (self.file(), &self.publisher.version);
        match file.contains(version) {
            true => write!(out, "{file}"),
            false => write!(out, "{file} of version {version}"),
        }
    }
}

/// One file of a `.tar.gz`. Nothing is written to the disk.
fn unpack(archive: &[u8], member: &str) -> Result<Vec<u8>, String> {
    let mut tar = Command::new("tar");
    tar.args(["-xzOf", "-", "--", member]);
    tar.stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut tar = tar.spawn().map_err(|error| error.to_string())?;
    let input = tar.stdin.take();
    let output = std::thread::scope(|threads| {
        threads.spawn(|| input.map(|mut it| it.write_all(archive)));
        tar.wait_with_output()
    });
    let output = output.map_err(|error| error.to_string())?;
    let said = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(output.stdout),
        false => Err(said.trim().lines().next().unwrap_or_default().to_owned()),
    }
}
