//! Kills Arcus at every entry of its journal, during migration and rollback, while two clients write. Later runs cover
//! entries that did not appear before, and rollbacks from the middle of a migration.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{COMPUTE, LIMIT, Moving, ROLLBACK, SERVER, START};

/// Limits of the test.
pub struct Bounds {
    /// Number of migrated files.
    pub files: u32,
    /// Minutes after which no more runs are killed, once every entry was covered. Open runs still finish.
    pub minutes: u64,
}

impl Bounds {
    /// The values from `cargo xtask lab soak`. Default: 300 files, 15 minutes.
    pub fn from_environment() -> Self {
        let limit = |name: &str| {
            std::env::var(name)
                .ok()
                .map(|text| text.parse().expect("a number"))
        };
        Self {
            files: limit("ARCUS_SOAK_FILES").map_or(300, |files| {
                u32::try_from(files).expect("a number of files")
            }),
            minutes: limit("ARCUS_SOAK_MINUTES").unwrap_or(15),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Migrate,
    Rollback,
}

impl Direction {
    fn words(self) -> &'static [&'static str] {
        if self == Self::Migrate {
            START
        } else {
            ROLLBACK
        }
    }

    fn name(self) -> &'static str {
        if self == Self::Migrate {
            "there"
        } else {
            "back"
        }
    }
}

/// How a run ended.
enum End {
    /// Killed at an entry, or at several that were written together.
    Killed(Vec<String>),
    /// Finished.
    Finished,
}

struct Soak<'m> {
    moving: &'m Moving<'m>,
    began: Instant,
    until: Instant,
    /// Entries at which a run was killed, in the order of their first appearance.
    killed: Vec<String>,
    seen: BTreeSet<String>,
    runs: u32,
    digest: String,
}

/// Runs the whole test.
pub fn soak(moving: &Moving<'_>, bounds: &Bounds) -> Result<()> {
    moving.mounted(bounds.files)?;
    let digest = moving.digest()?;
    let began = Instant::now();
    let until = began + Duration::from_secs(60 * bounds.minutes);
    let mut soak = Soak {
        moving,
        began,
        until,
        killed: Vec::new(),
        seen: BTreeSet::new(),
        runs: 0,
        digest,
    };
    soak.say(&format!(
        "{} files; {} minutes",
        bounds.files, bounds.minutes
    ));
    let mut whole = 0;
    // Steps that were in sync in the first round appear in the second. Leave time for the rollbacks after it.
    let second = began + (until - began) / 5 * 4;
    loop {
        let before = soak.killed.len();
        soak.run_direction(Direction::Migrate)?;
        soak.run_direction(Direction::Rollback)?;
        whole += 1;
        if soak.killed.len() == before || Instant::now() >= second {
            break;
        }
    }
    let entries = (
        soak.count(Direction::Migrate),
        soak.count(Direction::Rollback),
    );
    let from_the_middle = soak.roll_back_from_the_middle()?;
    let all = if soak.has_time() {
        "all entries covered"
    } else {
        "time limit reached"
    };
    let written = soak.lines()?;
    soak.say(&format!(
        "{} files, {} runs in {} minutes; killed at {} entries of the migration and {} of the rollback, in {whole} rounds; {from_the_middle} rollbacks from the middle; {all}. The clients wrote {written} lines, and none is lost",
        bounds.files,
        soak.runs,
        soak.began.elapsed().as_secs() / 60,
        entries.0,
        entries.1
    ));
    Ok(())
}

impl Soak<'_> {
    fn has_time(&self) -> bool {
        Instant::now() < self.until
    }

    fn say(&self, words: &str) {
        eprintln!("{:>5} s  {words}", self.began.elapsed().as_secs());
    }

    fn count(&self, direction: Direction) -> usize {
        self.killed
            .iter()
            .filter(|entry| entry.starts_with(direction.name()))
            .count()
    }

    /// Runs one direction to its end, killed at every entry that is new.
    fn run_direction(&mut self, direction: Direction) -> Result<()> {
        while let End::Killed(entries) =
            self.run(direction, |soak, entry| !soak.seen.contains(entry))?
        {
            self.record_kill(direction, &entries)?;
        }
        self.check_result(direction)
            .with_context(|| format!("after the {}", direction.name()))?;
        self.say(&format!(
            "{}: {} entries so far, {} runs, no data lost",
            direction.name(),
            self.count(direction),
            self.runs
        ));
        Ok(())
    }

    /// Rolls back from the entries of a migration, or from the next ones that appear. Begins with entries that are far
    /// from each other.
    fn roll_back_from_the_middle(&mut self) -> Result<usize> {
        const STEP: usize = 7;
        let mut met = BTreeSet::new();
        let of_the_way = self
            .killed
            .iter()
            .filter(|entry| entry.starts_with(Direction::Migrate.name()));
        let there: Vec<String> = of_the_way
            .map(|entry| place(entry).to_owned())
            .filter(|place| met.insert(place.clone()))
            .collect();
        let mut times = 0;
        for at in (0..STEP).flat_map(|first| (first..there.len()).step_by(STEP)) {
            if !self.has_time() {
                break;
            }
            let reached = |found: &String| there[at..].iter().any(|one| one == place(found));
            if let End::Killed(entries) = self.run(Direction::Migrate, |_, found| reached(found))? {
                self.record_kill(Direction::Migrate, &entries)?;
            }
            let End::Finished = self.run(Direction::Rollback, |_, _| false)? else {
                unreachable!("nobody kills it")
            };
            self.check_result(Direction::Rollback)
                .with_context(|| format!("rollback from `{}`", there[at]))?;
            times += 1;
            self.say(&format!("rollback from `{}`, no data lost", there[at]));
        }
        Ok(times)
    }

    /// Runs once, and kills Arcus when the journal has an entry that `at` selects.
    fn run(&mut self, direction: Direction, at: impl Fn(&Self, &String) -> bool) -> Result<End> {
        let before = self.journals()?;
        let mut running = self.moving.checkout.start(direction.words())?;
        self.runs += 1;
        let until = Instant::now() + 6 * LIMIT;
        loop {
            let over = running.is_over()?;
            let entries = self.entries(direction, &before)?;
            let fresh: Vec<String> = entries
                .into_iter()
                .filter(|entry| at(self, entry))
                .collect();
            if over {
                running.end(LIMIT)?.code(0)?;
                return Ok(End::Finished);
            }
            if !fresh.is_empty() {
                // The run can have finished in the meantime.
                return Ok(match running.kill() {
                    Ok(_) => End::Killed(fresh),
                    Err(error) => {
                        self.say(&format!("not killed in time: {error:#}"));
                        self.seen.extend(fresh);
                        End::Finished
                    }
                });
            }
            ensure!(
                Instant::now() < until,
                "a run exceeded its time limit:\n{}",
                running.lines().join("\n")
            );
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// After each kill, `status` must show the phase and the next command.
    fn record_kill(&mut self, direction: Direction, entries: &[String]) -> Result<()> {
        for entry in entries {
            if self.seen.insert(entry.clone()) {
                self.killed.push(entry.clone());
            }
        }
        let phase = self
            .moving
            .phase()
            .with_context(|| format!("killed {}", entries.join(", ")))?;
        ensure!(
            !phase.contains("migration from") || phase.contains("next: `arcus migrate "),
            "killed {}, it says: {phase}",
            entries.join(", ")
        );
        self.say(&format!(
            "killed {} ({})",
            entries.join(", "),
            if phase.is_empty() {
                direction.name()
            } else {
                phase.split(';').next().unwrap_or_default()
            }
        ));
        Ok(())
    }

    /// No data is lost, the units run, and all nodes use the right storage.
    fn check_result(&self, direction: Direction) -> Result<()> {
        let moving = self.moving;
        let volume = if direction == Direction::Migrate {
            "data"
        } else {
            "old"
        };
        for (node, unit) in [(SERVER, "rbd-api.service"), (COMPUTE, "node.service")] {
            let line = format!(
                "findmnt -n -o SOURCE /grdata | grep -q ':/*{volume}$' && ! grep -q noauto /etc/fstab && systemctl is-active -q {unit} && systemctl is-enabled -q {unit}"
            );
            moving
                .on(node, &line)
                .with_context(|| format!("{node} was not restored"))?;
        }
        moving.nothing_lost()?;
        let now = moving.digest()?;
        ensure!(
            now == self.digest,
            "the files differ:\n{}{now}",
            self.digest
        );
        let phase = moving.phase()?;
        ensure!(
            phase.contains("phase 6 of 7") == (direction == Direction::Migrate),
            "{phase}"
        );
        Ok(())
    }

    fn lines(&self) -> Result<u64> {
        let mut all = 0;
        for node in [SERVER, COMPUTE] {
            all += self
                .moving
                .on(node, &format!("wc -l < /grdata/log-{node}"))?
                .trim()
                .parse::<u64>()?;
        }
        Ok(all)
    }

    fn journals(&self) -> Result<BTreeSet<PathBuf>> {
        match fs::read_dir(self.moving.checkout.folder().join(".arcus/runs")) {
            Ok(files) => files.map(|file| Ok(file?.path())).collect(),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(BTreeSet::new()),
            Err(error) => Err(error.into()),
        }
    }

    /// Entries in the journals of the last run.
    fn entries(&self, direction: Direction, before: &BTreeSet<PathBuf>) -> Result<Vec<String>> {
        let mut entries = Vec::new();
        for journal in self.journals()?.difference(before) {
            // An incomplete line is read next time.
            let text = fs::read_to_string(journal)?;
            entries.extend(
                text.lines()
                    .filter_map(|line| named(direction, &serde_json::from_str(line).ok()?)),
            );
        }
        Ok(entries)
    }
}

/// The entry without its result, which differs between runs.
fn place(entry: &str) -> &str {
    entry.split(" (").next().unwrap_or_default()
}

/// Name of an entry: `migrate: before switch:compute01`. Entries about earlier runs and the end of a run have none.
fn named(direction: Direction, entry: &Value) -> Option<String> {
    let direction = direction.name();
    let word = |key: &str| entry[key].as_str();
    match word("event")? {
        "run" => Some(format!("{direction}: begun")),
        "intent" => Some(format!("{direction}: before {}", word("step")?)),
        "outcome" => Some(format!(
            "{direction}: after {} ({})",
            word("step")?,
            word("end")?
        )),
        _ => None,
    }
}
