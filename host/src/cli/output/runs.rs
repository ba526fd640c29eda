//! Shows the journal: one line per run, or the entries of one run.

use arcus_engine::{Entry, Journal};

use crate::cli::output::drill::milliseconds;
use crate::cli::output::table::table;
use crate::cli::paint::Paint;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// The row of a run names so many changes.
const NAMED: usize = 2;

/// Summarises a run in a row: time, id, command, operator, result, numbers of steps, changes.
pub fn line(run: &str, entries: &[Entry], is_running: bool, paint: Paint) -> Vec<Safe> {
    let (mut at, mut verb, mut operator, mut end) = ("", "", "", None);
    let (mut done, mut failed) = (0_usize, 0_usize);
    for entry in entries {
        match entry {
            Entry::Run {
                at: begun,
                verb: word,
                operator: who,
                ..
            } => (at, verb, operator) = (begun, word, who),
            Entry::Outcome { end, .. } if end == "done" => done += 1,
            Entry::Outcome { end, .. } if end == "failed" => failed += 1,
            Entry::End { end: word, .. } => end = Some(word.as_str()),
            _ => {}
        }
    }
    let open = Journal::open_steps(entries).len();
    let mut counts = vec![safe!("{} done", done)];
    if failed > 0 {
        counts.push(paint.red(safe!("{} failed", failed)));
    }
    if open > 0 {
        counts.push(paint.yellow(safe!("{} open", open)));
    }
    let end = match end {
        Some("done") => paint.green("done"),
        Some(end) => paint.red(Untrusted::word(end)),
        None if is_running => paint.cyan("running"),
        None => paint.yellow("interrupted"),
    };
    let changes = Journal::changes(entries);
    let named = changes.iter().take(NAMED);
    let mut named = Vec::from_iter(named.map(|it| Safe::of(&Untrusted::line(it))));
    if changes.len() > NAMED {
        named.push(safe!("and {} more", changes.len() - NAMED));
    }
    vec![
        Safe::of(&Untrusted::word(at)),
        Safe::of(&Untrusted::word(run)),
        Safe::of(&Untrusted::word(verb)),
        Safe::of(&Untrusted::word(operator)),
        end,
        Safe::join(&counts, ", "),
        Safe::join(&named, "; "),
    ]
}

pub fn run(entries: &[Entry], paint: Paint) -> Safe {
    let rows: Vec<Vec<Safe>> = entries.iter().map(|entry| row(entry, paint)).collect();
    table(&rows)
}

fn row(entry: &Entry, paint: Paint) -> Vec<Safe> {
    let word = |text: &str| Safe::of(&Untrusted::word(text));
    let step =
        |plugin: &str, step: &str| safe!("{}/{}", Untrusted::word(plugin), Untrusted::word(step));
    match entry {
        Entry::Run {
            run,
            verb,
            operator,
            at,
            plugins,
            ..
        } => {
            let plugins: Vec<Safe> = plugins
                .iter()
                .map(|(name, digest)| {
                    safe!(
                        "{} {}",
                        Untrusted::word(name),
                        Untrusted::capped(digest, 12)
                    )
                })
                .collect();
            vec![
                word(at),
                paint.bold(Untrusted::word(verb)),
                word(operator),
                word(run),
                Safe::join(&plugins, ", "),
            ]
        }
        Entry::Intent {
            plugin,
            step: id,
            node,
            title,
            action,
            at,
            ..
        } => vec![
            word(at),
            paint.dim("begins"),
            word(node),
            step(plugin, id),
            safe!("{}: {}", Untrusted::word(action), Untrusted::line(title)),
        ],
        Entry::Outcome {
            plugin,
            step: id,
            node,
            end,
            detail,
            at,
            ..
        } => {
            let painted = match end.as_str() {
                "done" | "became-so" => paint.green(Untrusted::word(end)),
                "failed" | "unknown" => paint.red(Untrusted::word(end)),
                _ => paint.yellow(Untrusted::word(end)),
            };
            vec![
                word(at),
                painted,
                word(node),
                step(plugin, id),
                Safe::of(&Untrusted::line(detail)),
            ]
        }
        Entry::Live {
            plugin,
            step: id,
            node,
            what,
            end,
            at,
        } => vec![
            word(at),
            paint.dim("live"),
            word(node),
            step(plugin, id),
            match end.as_str() {
                "" => Safe::of(&Untrusted::line(what)),
                end => safe!("{}: {}", Untrusted::line(what), Untrusted::line(end)),
            },
        ],
        Entry::Drill { result, at, .. } => {
            let outage = match result.outage_ms {
                Some(_) => safe!("outage {}", milliseconds(result.outage_ms)),
                None => safe!("no outage measured"),
            };
            vec![
                word(at),
                paint.bold("drill"),
                word(&result.node),
                word(&result.id),
                outage,
            ]
        }
        Entry::Decided {
            run,
            plugin,
            step: id,
            node,
            as_seen,
            at,
        } => {
            vec![
                word(at),
                paint.cyan("decided"),
                word(node),
                step(plugin, id),
                safe!(
                    "{}, pending since run {}",
                    Untrusted::word(as_seen),
                    Untrusted::word(run)
                ),
            ]
        }
        Entry::End { end, at } => {
            let painted = if end == "done" {
                paint.green(Untrusted::word(end))
            } else {
                paint.red(Untrusted::word(end))
            };
            vec![word(at), paint.bold("end"), painted]
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn journal() -> Vec<Entry> {
        let at = |second: u32| format!("2026-05-01T10:00:{second:02}.000Z");
        vec![
            Entry::Run {
                format: 1,
                run: "r7".into(),
                verb: "apply".into(),
                operator: "eva@desk".into(),
                at: at(0),
                plugins: BTreeMap::from([("storage-glusterfs".into(), "0123456789abcdef".into())]),
                accepted: vec![],
            },
            Entry::Decided {
                run: "r6".into(),
                plugin: "storage-glusterfs".into(),
                step: "volume".into(),
                node: "storage01".into(),
                as_seen: "done".into(),
                at: at(1),
            },
            Entry::Intent {
                plugin: "storage-glusterfs".into(),
                step: "mount-compute01".into(),
                node: "compute01".into(),
                title: "mount /data".into(),
                action: "mount".into(),
                wanted: "ab".into(),
                at: at(2),
            },
            Entry::Outcome {
                plugin: "storage-glusterfs".into(),
                step: "mount-compute01".into(),
                node: "compute01".into(),
                end: "failed".into(),
                detail: "mount: no route".into(),
                took_ms: 900,
                at: at(3),
            },
            Entry::Intent {
                plugin: "storage-glusterfs".into(),
                step: "mount-compute02".into(),
                node: "compute02".into(),
                title: "mount /data".into(),
                action: "mount".into(),
                wanted: "ab".into(),
                at: at(4),
            },
            Entry::End {
                end: "failed".into(),
                at: at(5),
            },
        ]
    }

    #[test]
    fn a_run_has_a_line_per_entry() {
        insta::assert_snapshot!(run(&journal(), Paint::new(false)).as_str());
    }

    #[test]
    fn the_summary_of_a_run_counts_open_steps() {
        let line = line("r7", &journal(), false, Paint::new(false));
        let cells: Vec<&str> = line.iter().map(Safe::as_str).collect();
        assert_eq!(
            cells,
            [
                "2026-05-01T10:00:00.000Z",
                "r7",
                "apply",
                "eva@desk",
                "failed",
                "0 done, 1 failed, 1 open",
                ""
            ]
        );
    }
}
