//! Runs restic.

use std::fmt::Write as _;
use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::notes;
use super::process::{End, Ended, Limit, Process};
use crate::model::catalog::Catalog;
use crate::model::date;
use crate::model::snapshot::{List, Tagged};
use crate::run::locks::Access;
use crate::run::node::{Lock, NewPart, Outage, Repository};
use crate::settings::Settings;

/// restic says this when a request to the repository has failed. Since 0.17, it tries again for 15 minutes.
const RETRY: &str = "returned error, retrying after";
/// With these words, the next try would fail too.
const PERMANENT: [&str; 11] = [
    "no space left",
    "quota",
    "insufficient storage",
    "minimum free",
    "read-only",
    "denied",
    "forbidden",
    "unauthorized",
    "access key",
    "signature",
    "x509",
];
/// Enough for locks and a small index.
const RESERVE_BYTES: u64 = 8 << 20;

pub struct Restic {
    settings: Settings,
    environment: Vec<(String, String)>,
    options: Vec<String>,
}

impl Restic {
    /// `folder` has the settings and passwords.
    pub fn new(settings: &Settings, folder: &str) -> Result<Self> {
        let Settings {
            repository, user, ..
        } = settings;
        let proxy = notes::lines("/etc/arcus-proxy");
        let mut environment = Vec::from_iter(
            proxy
                .iter()
                .filter_map(|it| it.split_once('='))
                .map(|(name, value)| (name.into(), value.into())),
        );
        let mut set = |name: &str, value: &str| environment.push((name.into(), value.into()));
        let mut options = vec![format!("--option=s3.bucket-lookup={}", settings.s3_lookup)];
        let login = || {
            fs::read_to_string(format!("{folder}/login"))
                .context("cannot read the secret `repository-password`")
        };
        set("HOME", "/root");
        set("TZ", "UTC");
        set("RESTIC_CACHE_DIR", &format!("{}/cache", notes::NOTES));
        set("RESTIC_PASSWORD_FILE", &format!("{folder}/password"));
        set("RESTIC_REPOSITORY", repository);
        set("AWS_DEFAULT_REGION", &settings.s3_region);
        match repository
            .split_once(':')
            .filter(|_| !repository.starts_with('/'))
        {
            Some(("s3", _)) if !user.is_empty() => {
                set("AWS_ACCESS_KEY_ID", user);
                set("AWS_SECRET_ACCESS_KEY", login()?.trim_end_matches('\n'));
            }
            Some(("rest", _)) if !user.is_empty() => {
                let encoded = String::from_iter(login()?.bytes().map(|it| format!("%{it:02x}")));
                set(
                    "RESTIC_REPOSITORY",
                    &repository.replacen("://", &format!("://{user}:{encoded}@"), 1),
                );
            }
            Some(("sftp", rest)) => options.push(sftp_option(rest, &settings.sftp_port)),
            Some(_) => {}
            None => refuse_system_disk(repository)?,
        }
        if Path::new(folder).join("authority").exists() {
            options.push(format!("--cacert={folder}/authority"));
        }
        Ok(Self {
            settings: settings.clone(),
            environment,
            options,
        })
    }

    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new("restic");
        command
            .envs(self.environment.iter().cloned())
            .args(&self.options)
            .args(words);
        command
    }

    /// The snapshots as they are now. It changes no note.
    pub fn current_catalog(&self) -> Result<Catalog> {
        Ok(Catalog::new(self.snapshots()?.0, super::now()))
    }

    /// A command that only reads.
    pub fn reading(&self, words: &[&str], access: Access) -> Command {
        let mut command = self.command(words);
        command
            .arg("--quiet")
            .args((access == Access::Unlocked).then_some("--no-lock"));
        command
    }

    pub fn backup(&self, tags: &[String]) -> Command {
        let mut command = self.command(&["backup", "--quiet", "--host", &self.settings.cluster]);
        command.args(tags.iter().map(|it| format!("--tag={it}")));
        command
    }

    pub fn backup_of(&self, new: &NewPart<'_>) -> Command {
        let mut command = self.backup(&new.part.tags());
        command.args(["--time", &date(new.time)]);
        command
    }

    /// `retries`: how many of its requests may fail.
    fn start_with(command: &mut Command, patience: i64, mut retries: u32) -> Result<Process> {
        let is_fatal = move |line: &str| {
            retries = retries.saturating_sub(line.contains(RETRY).into());
            line.contains(RETRY)
                && (retries == 0 || PERMANENT.iter().any(|it| line.to_lowercase().contains(it)))
        };
        Process::watching(command, Limit::Idle(patience), Some(Box::new(is_fatal)))
    }

    pub fn start(&self, command: &mut Command) -> Result<Process> {
        Self::start_with(command, self.settings.patience, u32::MAX)
    }

    pub fn run(&self, command: &mut Command) -> Result<()> {
        check(&self.start(command)?.wait()?)
    }

    /// Runs `restic restore`.
    pub fn restore(&self, command: &mut Command) -> Result<()> {
        let ended = self.start(command)?.wait()?;
        match ended.end == End::Status(1) && has_only_kept_attributes(ended.messages()) {
            true => Ok(()),
            false => check(&ended),
        }
    }

    /// Gives its output to `read`. Of two errors, that of restic is the cause, unless `read` has stopped early.
    pub fn read<T>(
        &self,
        command: &mut Command,
        read: impl FnOnce(&mut dyn Read) -> Result<T>,
    ) -> Result<T> {
        let mut restic = self.start(command)?;
        let result = read(&mut io::BufReader::with_capacity(1 << 16, &mut restic));
        if result.is_ok() || restic.read(&mut [0])? == 0 {
            check(&restic.wait()?)?;
        }
        result
    }

    /// For small requests, which fail soon.
    pub fn ask(&self, words: &[&str], access: Access) -> Result<String> {
        let restic = Self::start_with(
            &mut self.reading(words, access),
            self.settings.patience.min(60),
            4,
        )?;
        let (text, ended) = restic.finish(|it| io::read_to_string(it))?;
        check(&ended)?;
        Ok(text?)
    }

    pub fn ask_json<T: DeserializeOwned>(&self, words: &[&str]) -> Result<T> {
        Ok(serde_json::from_str(&self.ask(words, Access::Unlocked)?)?)
    }

    /// Stores what `write` writes, as a file with this name. If that fails, restic stores no snapshot.
    pub fn store<T>(
        &self,
        mut backup: Command,
        name: &str,
        write: impl FnOnce(&mut dyn Write) -> Result<T>,
    ) -> Result<T> {
        // Without `--force`, it would read all snapshots to find a parent.
        let mut restic =
            self.start(backup.args(["--force", "--stdin", "--stdin-filename", name]))?;
        let result = write(&mut restic);
        if result.is_ok() || restic.has_closed_input() {
            check(&restic.wait()?)?;
        }
        result
    }

    /// Succeeds only if restic has read every file that still exists. Returns whether one has vanished.
    pub fn save_files(&self, backup: &mut Command) -> Result<bool> {
        let ended = self.start(backup)?.wait()?;
        if ended.end != End::Status(3) {
            return check(&ended).map(|()| false);
        }
        let is_gone = |it: &str| it.ends_with(": no such file or directory");
        let mut errors = ended.messages().filter(|it| {
            !it.starts_with("Warning: at least one source file") && !it.contains(RETRY)
        });
        match errors.find(|it| !is_gone(it)) {
            Some(line) => bail!("{}", line.trim_start_matches("error: ")),
            None if ended.messages().any(|it| is_gone(&it)) => Ok(true),
            None => bail!(ended.reason()),
        }
    }

    /// The oldest first, and restic's warning about one that it cannot read.
    pub fn snapshots(&self) -> Result<(Vec<Tagged>, Option<String>)> {
        #[derive(Deserialize)]
        struct Listed {
            short_id: String,
            time: Timestamp,
            tags: Option<Vec<String>>,
        }
        let mut command = self.reading(
            &["snapshots", "--json", "--host", &self.settings.cluster],
            Access::Unlocked,
        );
        let restic = Self::start_with(&mut command, self.settings.patience.min(120), 10)?;
        let (all, ended) = restic.finish(|it| {
            serde_json::from_reader::<_, Option<Vec<Listed>>>(io::BufReader::new(it))
        })?;
        check(&ended).context("cannot read the repository")?;
        let mut all = all
            .context("restic does not list its snapshots as JSON")?
            .unwrap_or_default();
        all.sort_by_key(|it| it.time);
        let tagged = |it: Listed| Tagged {
            id: it.short_id,
            time: it.time.as_second(),
            tags: it.tags.unwrap_or_default(),
        };
        let gap = ended
            .messages()
            .find(|it| it.contains("could not load snapshot") || it.starts_with("Ignoring "));
        match gap {
            Some(line) if all.is_empty() || line.contains("load snapshots") => {
                bail!("cannot read the repository: {line}")
            }
            _ => Ok((all.into_iter().map(tagged).collect(), gap)),
        }
    }
}

/// The snapshots as this node has last read them.
pub fn noted_catalog() -> Catalog {
    let text = notes::read("snapshots").unwrap_or_default();
    let read = |line: &str| {
        let mut words = line.split(' ').map(String::from);
        Some(Tagged {
            time: words.next()?.parse().ok()?,
            id: words.nth(2)?,
            tags: words.collect(),
        })
    };
    Catalog::new(text.lines().filter_map(read).collect(), super::now())
}

/// Tells an [`Outage`] from other errors.
fn check(ended: &Ended) -> Result<()> {
    let retried = || ended.messages().filter(|it| it.contains(RETRY)).last();
    let is_full = |it: &String| it.contains("no space left") && !it.contains(super::storage::WORK);
    let cause = match ended.end {
        End::Status(0) => None,
        End::TimedOut => Some("the repository does not answer".into()),
        _ => retried()
            .and_then(|it| Some(it.split_once(RETRY)?.1.split_once(": ")?.1.to_owned()))
            .or_else(|| ended.messages().find(is_full)),
    };
    cause.map_or_else(|| ended.check(), |it| Err(Outage(it).into()))
}

/// Since 0.17.1, a restore fails if it cannot remove an attribute that SELinux or NFS 4 gives each new file. The files are
/// whole then.
fn has_only_kept_attributes(messages: impl Iterator<Item = String>) -> bool {
    let (mut kept, mut last) = (0, String::new());
    for line in messages {
        let cause = line.rsplit_once(": ").map_or("", |it| it.0);
        let is_kept = cause.ends_with(" security.selinux") || cause.ends_with(" system.nfs4_acl");
        kept += usize::from(is_kept && cause.contains(": xattr.LRemove "));
        last = line;
    }
    last == format!("Fatal: There were {kept} errors")
}

/// restic gives ssh no time limit. The schema allows no blank and no quote in these settings.
fn sftp_option(place: &str, port: &str) -> String {
    let host = place.split(':').next().unwrap_or_default();
    let port = if port.is_empty() {
        String::new()
    } else {
        format!(" -p {port}")
    };
    format!(
        "--option=sftp.command=ssh -oBatchMode=yes -oConnectTimeout=15 -oServerAliveInterval=30{port} {host} -s sftp"
    )
}

fn refuse_system_disk(repository: &str) -> Result<()> {
    let path = repository.to_owned();
    let found = super::storage::in_time(repository, move || {
        Path::new(&path)
            .ancestors()
            .find_map(|it| it.metadata().ok())
    })?;
    ensure!(
        found.map(|it| it.dev()) != Some(fs::metadata("/")?.dev()),
        "{repository} is on the system's disk; mount another file system there"
    );
    Ok(())
}

impl Repository for Restic {
    fn catalog(&self) -> Result<Catalog> {
        let _lock = notes::lock(
            "/run/arcus-backup-list.lock",
            false,
            900,
            "a task that lists the backups",
        )?;
        let ((all, gap), mut text) = (self.snapshots()?, String::new());
        for Tagged { id, time, tags } in &all {
            writeln!(
                text,
                "{time} {} {id} {}",
                date(*time),
                tags.join(" ").replace('\n', " ")
            )?;
        }
        notes::write("snapshots", text)?;
        let mut catalog = Catalog::new(all, super::now());
        catalog.gap = gap;
        Ok(catalog)
    }

    fn store_list(&self, list: &List) -> Result<()> {
        self.store(self.backup(&list.tags()), "volumes", |to| {
            Ok(list
                .members
                .iter()
                .try_for_each(|it| writeln!(to, "{}", it.path))?)
        })
    }

    fn forget(&self, ids: &[&str]) -> Result<()> {
        (ids.chunks(10_000))
            .try_for_each(|ids| self.run(self.command(&["forget", "--quiet"]).args(ids)))
    }

    /// For restic 0.12, a size of 0 means no limit.
    fn prune(&self, is_full: bool) -> Result<()> {
        self.run(
            self.command(&["prune", "--quiet"])
                .args(is_full.then_some("--max-repack-size=1")),
        )
    }

    /// restic cannot store such a file on a server.
    fn keep_reserve(&self, is_wanted: bool) {
        let path = Path::new(&self.settings.repository).join("arcus-reserve");
        let fill = || {
            io::copy(
                &mut fs::File::open("/dev/urandom")?.take(RESERVE_BYTES),
                &mut fs::File::create(&path)?,
            )
        };
        if path.is_absolute() && !is_wanted {
            let _ = fs::remove_file(&path);
        } else if path.is_absolute() && !path.metadata().is_ok_and(|it| it.len() == RESERVE_BYTES) {
            // A part of it helps, too.
            let _ = fill();
        }
    }

    fn has_new_damage(&self) -> Result<bool> {
        if notes::read("old-damage").is_some() {
            return Ok(false);
        }
        // After a missing pack, restic would try to read it for minutes.
        let is_damage = |it: &str| {
            it.contains("repository contains errors")
                || (it.starts_with("pack ") && it.ends_with("does not exist"))
        };
        let mut command = self.reading(&["check"], Access::Unlocked);
        let ended = Process::watching(
            &mut command,
            Limit::Idle(self.settings.patience),
            Some(Box::new(is_damage)),
        )?
        .wait()?;
        if !ended.messages().any(|it| is_damage(&it)) {
            return check(&ended).map(|()| false);
        }
        Ok(true)
    }

    fn rebuild_index(&self) -> Result<()> {
        notes::write(notes::REPAIRED, "")?;
        self.run(&mut self.command(&["rebuild-index", "--quiet"]))?;
        // If that has not helped, the damage is older, and must not cost the next backup too.
        if self.has_new_damage()? {
            notes::write("old-damage", "")?;
            notes::write("checked", "failed the repository lacks data\n")?;
        }
        notes::remove("saved-files")
    }

    fn locks(&self) -> Result<Vec<Lock>> {
        #[derive(Deserialize)]
        struct Stored {
            time: Timestamp,
            exclusive: bool,
            hostname: String,
            pid: u32,
        }
        let own = rustix::system::uname();
        let runs = |pid| {
            notes::read(format!("/proc/{pid}/cmdline")).is_some_and(|it| it.contains("restic"))
        };
        let lock = |it: Stored| Lock {
            time: it.time.as_second(),
            is_exclusive: it.exclusive,
            is_orphan: it.hostname.as_bytes() == own.nodename().to_bytes() && !runs(it.pid),
            host: it.hostname,
        };
        // A lock can end between the two requests. restic itself then refuses what must wait.
        let ids = self.ask(&["list", "locks"], Access::Unlocked)?;
        Ok(ids
            .lines()
            .flat_map(|id| self.ask_json(&["cat", "lock", id]))
            .map(lock)
            .collect())
    }

    fn unlock(&self, all: bool) -> Result<()> {
        self.run(
            self.command(&["unlock", "--quiet"])
                .args(all.then_some("--remove-all")),
        )
    }

    fn can_lock(&self) -> bool {
        self.ask(&["cat", "config"], Access::Locked).is_ok()
    }
}

/// The pattern of restic for exactly this path.
pub fn pattern(path: &str) -> String {
    let escaped = path.chars().flat_map(|it| {
        "[]*?\\"
            .contains(it)
            .then_some('\\')
            .into_iter()
            .chain([it])
    });
    ['/'].into_iter().chain(escaped).collect()
}

#[cfg(test)]
mod tests {
    /// The lines are those of restic 0.18.1.
    #[test]
    fn a_restore_succeeds_if_only_the_attributes_of_the_target_stay() {
        let passes = |causes: &[&str], end: &str| {
            let lines = causes
                .iter()
                .map(|it| format!("ignoring error for /a: {it}: permission denied"));
            super::has_only_kept_attributes(lines.chain([format!("Fatal: {end}")]))
        };
        let (label, two) = ("xattr.LRemove /t/a security.selinux", "There were 2 errors");
        assert!(passes(&[label, "xattr.LRemove /t/a system.nfs4_acl"], two));
        assert!(!passes(&[label, "xattr.LSet /t/a system.nfs4_acl"], two));
        assert!(!passes(&[label, "xattr.LRemove /t/a user.note"], two));
        assert!(!passes(&[label, "write /t/a"], two));
        assert!(!passes(&[label], "context canceled"));
    }
}
