//! The state that Arcus keeps on the node: lock, secrets, completed steps, drills, observers and jobs.
use arcus_contract::facts::{Fact, JobFact};
use arcus_contract::types::Problem;

use super::{
    ABSENT, DENIED, Parts, ProbeScript, Sorted, base64, denied, problem, says_absent, unreadable,
};
use crate::library::Piece;
use crate::tasks::{job_folder, secret_file, watch_folder};
use crate::watch::{DrillNote, TimerFact, Watched};
use crate::{Hidden, Layout, LockFact, NodeResponse, UNREADABLE_STATE, quote};

pub fn render(all: &mut ProbeScript, sorted: &Sorted, layout: &Layout) {
    let indexes = sorted.locks.clone();
    let state = layout.state.clone();
    all.ask(
        indexes,
        Piece::StateProbe,
        &["lock_fact"],
        move |parts, id| lock(parts, id, &state).map(NodeResponse::Lock),
    );
    for (at, name) in &sorted.secrets {
        let path = secret_file(layout, name);
        all.ask(vec![*at], Piece::Paths, &["kept", &path], |parts, id| {
            Ok(NodeResponse::Secret(
                stored_file(parts, id)?.map(Hidden::new),
            ))
        });
    }
    for (at, run) in &sorted.records {
        let path = format!("{}/steps/{}", layout.state, quote::file_name(run));
        all.ask(vec![*at], Piece::Paths, &["kept", &path], |parts, id| {
            let bytes = stored_file(parts, id)?.unwrap_or_default();
            let steps = String::from_utf8_lossy(&bytes);
            Ok(NodeResponse::Record(
                steps.lines().map(Into::into).collect(),
            ))
        });
    }
    let (indexes, path) = (sorted.drills.clone(), format!("{}/drill", layout.state));
    all.ask(
        indexes,
        Piece::Paths,
        &["kept", &path.clone()],
        move |parts, id| drill(parts, id, &path).map(NodeResponse::Drill),
    );
    let indexes = sorted.timers.clone();
    all.ask(indexes, Piece::DrillProbe, &["timers"], |parts, id| {
        timers(&parts.text(id)?).map(NodeResponse::Timers)
    });
    for (at, name) in &sorted.watches {
        let call = ["watched", &watch_folder(layout, name)];
        all.ask(vec![*at], Piece::DrillProbe, &call, |parts, id| {
            watched(parts, id).map(NodeResponse::Watched)
        });
    }
    for (at, step) in &sorted.jobs {
        let folder = job_folder(layout, step);
        let former = crate::compat::former_job_folder(layout, step);
        let mut call = vec!["job_fact", &folder];
        call.extend(former.as_deref());
        all.needs.insert(Piece::JobRuns);
        all.ask(vec![*at], Piece::JobProbe, &call, |parts, id| {
            job(parts, id).map(Fact::Job).map(NodeResponse::Fact)
        });
    }
}

/// Content of a file in the state folder; `None` if it does not exist.
fn stored_file(parts: &Parts, id: u32) -> Result<Option<Vec<u8>>, Problem> {
    let part = parts.get(id)?;
    if part.status == 0 {
        return base64(&part.bytes).map(Some);
    }
    let error = part.text();
    if says_absent(&error) {
        Ok(None)
    } else {
        Err(unreadable(&error))
    }
}

/// The problem of a file in the state folder that cannot be parsed.
fn damaged(path: &str, help: &str) -> Problem {
    problem(UNREADABLE_STATE, format!("cannot parse {path}"), false).help(help)
}

fn lock(parts: &Parts, id: u32, state: &str) -> Result<LockFact, Problem> {
    let part = parts.get(id)?;
    if part.status != 0 {
        return Err(denied("the state folder of Arcus"));
    }
    let help = "make sure that no other run is active, then delete this file on the node";
    let nonsense = || damaged(&format!("{state}/lock"), help);
    let text = part.text();
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    let lacks_defaults = first.ends_with(" old");
    let epoch = first.trim_end_matches(" old").trim().parse();
    let epoch = epoch.map_err(|_| damaged(&format!("{state}/epoch"), help))?;
    let Some(times) = lines.next() else {
        return Ok(LockFact {
            epoch,
            lacks_defaults,
            owner: None,
            idle_s: 0,
        });
    };
    let (now, beat) = times.split_once(' ').ok_or_else(nonsense)?;
    // The lock may have been released between two reads.
    let Ok(beat) = beat.trim().parse::<u64>() else {
        return Ok(LockFact {
            epoch,
            lacks_defaults,
            owner: None,
            idle_s: 0,
        });
    };
    let idle_s = now
        .parse::<u64>()
        .map_err(|_| nonsense())?
        .saturating_sub(beat);
    let Some(_run) = lines.next() else {
        return Ok(LockFact {
            epoch,
            lacks_defaults,
            owner: None,
            idle_s: 0,
        });
    };
    let owner = serde_json::from_str(lines.next().unwrap_or_default()).map_err(|_| nonsense())?;
    Ok(LockFact {
        epoch,
        lacks_defaults,
        owner: Some(owner),
        idle_s,
    })
}

fn drill(parts: &Parts, id: u32, path: &str) -> Result<Option<DrillNote>, Problem> {
    let Some(bytes) = stored_file(parts, id)? else {
        return Ok(None);
    };
    // A power failure, as in a drill, can leave a new file without its content.
    if bytes.iter().all(|byte| *byte == 0) {
        return Ok(None);
    }
    let help = "it records a drill that may be open: move it away on the node, then run `arcus drill restore` and `arcus verify`";
    let nonsense = || damaged(path, help);
    let text = String::from_utf8(bytes).map_err(|_| nonsense())?;
    serde_json::from_str(text.lines().nth(1).unwrap_or_default())
        .map(Some)
        .map_err(|_| nonsense())
}

fn timers(text: &str) -> Result<Vec<TimerFact>, Problem> {
    let mut lines = text.lines();
    let now: u64 = lines
        .next()
        .and_then(|line| line.split('.').next()?.trim().parse().ok())
        .ok_or_else(|| unreadable(text))?;
    lines
        .map(|line| {
            let (due, unit) = line.split_once(' ').ok_or_else(|| unreadable(line))?;
            // Old versions recorded no time. Such a timer is overdue.
            Ok(TimerFact {
                unit: unit.to_owned(),
                left_s: due.parse::<u64>().unwrap_or(0).saturating_sub(now),
            })
        })
        .collect()
}

fn watched(parts: &Parts, id: u32) -> Result<Option<Watched>, Problem> {
    let head = parts.get(id)?;
    if head.status == ABSENT {
        return Ok(None);
    }
    let log = parts.text(id + 1)?;
    crate::watch::parse(&head.text(), &log)
        .map(Some)
        .ok_or_else(|| {
            problem(
                "node.nonsense",
                "cannot parse the measurements of the observer",
                false,
            )
        })
}

fn job(parts: &Parts, id: u32) -> Result<Option<JobFact>, Problem> {
    let part = parts.get(id)?;
    match part.status {
        0 => {}
        ABSENT => return Ok(None),
        DENIED => return Err(denied("the state folder of Arcus")),
        _ => return Err(unreadable(&part.text())),
    }
    let text = part.text();
    let mut lines = text.lines();
    let mut next = || lines.next().unwrap_or_default().trim().to_owned();
    let (began, status, _boot_then, _boot_now, state) = (next(), next(), next(), next(), next());
    let rest: Vec<&str> = lines.collect();
    let running = state == "running";
    if began.is_empty() && !running {
        // Prepared, but never started. It is safe to start the job again.
        return Ok(None);
    }
    let status: Option<i32> = status.parse().ok();
    Ok(Some(JobFact {
        running: running && status.is_none(),
        status,
        started_s: began.parse().unwrap_or(0),
        tail: base64(rest.join("").as_bytes())?,
    }))
}
