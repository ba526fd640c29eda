//! Files and directories. One `stat` and one `sha256sum` for all of them, and file contents.
use std::collections::HashMap;

use arcus_contract::facts::{DirectoryFact, Fact, FileFact};
use arcus_contract::types::Problem;
use sha2::{Digest, Sha256};

use super::{
    DENIED, Part, Parts, ProbeScript, Sorted, base64, denied, fact, many_files, problem, same,
    says_absent, unreadable,
};
use crate::library::Piece;
use crate::{Content, Hidden, Named, NodeResponse, quote};

/// Most bytes of a file's content that a probe returns.
const MAX_CONTENT: u32 = 1 << 20;

pub fn render(all: &mut ProbeScript, sorted: &Sorted) {
    let mut paths: Vec<&str> = sorted
        .files
        .iter()
        .map(|(_, file)| file.path.as_str())
        .collect();
    paths.extend(sorted.directories.iter().map(|(_, path)| path.as_str()));
    paths.extend(sorted.contents.iter().map(|(_, path, _)| path.as_str()));
    paths.sort_unstable();
    paths.dedup();
    if !paths.is_empty() {
        let id = all.ids(1);
        all.line(
            Piece::Paths,
            &format!("paths {id} {}", quote::words(paths.iter().copied())),
        );
        let requested: Vec<String> = paths.iter().map(|path| (*path).to_owned()).collect();
        let followed = all.ids(1);
        files(all, sorted, id, followed, &requested);
        directories(all, sorted, id, &requested);
        contents(all, sorted, id, followed, &requested);
        all.line(Piece::Paths, &format!("followed {followed}"));
    }
    for (at, directory, prefix) in &sorted.names {
        let (call, folder) = (["names", directory, prefix], directory.clone());
        all.ask(vec![*at], Piece::Paths, &call, move |parts, id| {
            names(parts, id, &folder).map(NodeResponse::Names)
        });
    }
}

fn files(all: &mut ProbeScript, sorted: &Sorted, stat: u32, followed: u32, requested: &[String]) {
    if sorted.files.is_empty() {
        return;
    }
    // Send each file once, with the largest size that a probe requests.
    let mut limits: Vec<(&str, u32)> = Vec::new();
    for (_, file) in &sorted.files {
        let limit = file.content.min(MAX_CONTENT);
        match limits.iter_mut().find(|(path, _)| *path == file.path) {
            Some((_, largest)) => *largest = limit.max(*largest),
            None => limits.push((&file.path, limit)),
        }
    }
    let many = many_files::render(all, &limits);
    let mut contents: HashMap<String, (u32, u32)> = HashMap::new();
    for (path, limit) in limits {
        let id = all.ids(1);
        all.line(
            Piece::Paths,
            &format!("one_file {id} {limit} {}", quote::word(path)),
        );
        contents.insert(path.to_owned(), (id, limit));
    }
    let digests = all.ids(1);
    all.needs.insert(Piece::Digests);
    all.line(Piece::Paths, &format!("digests {digests}"));
    let (requested, wanted, private) =
        (requested.to_vec(), sorted.files.clone(), all.private_paths);
    all.parser(move |parts| {
        let stats = Stats::read(parts, stat, &requested);
        let links = Links::read(parts, followed, private);
        let sums = parts.get(digests).map(|part| sums(&part.text()));
        let size = |path: &str| Some(stats.as_ref().ok()?.found.get(path)?.size);
        let read = many.map(|id| many_files::contents(parts, id, size));
        let read = read.unwrap_or_default();
        let one = |path: &str, wanted: u32| -> Result<Option<FileFact>, Problem> {
            let Some(mut stat) = stats.as_ref().map_err(Clone::clone)?.file(path)? else {
                return Ok(None);
            };
            let (id, limit) = contents[path];
            if wanted > 0 {
                links.check(path)?;
            }
            let mut content = match (limit, read.get(path), parts.get(id)) {
                (0, ..) => vec![],
                (_, Some(content), _) => content.clone().ok_or_else(|| changed(path))?,
                (.., Ok(part)) if part.status == 0 => base64(&part.bytes)?,
                (.., Ok(part)) => return Err(not_read(part)),
                (.., Err(missing)) => return Err(missing),
            };
            if limit > 0 && (path.starts_with("/proc/") || path.starts_with("/sys/")) {
                // `stat` does not know the size. Content that reaches the limit may go on.
                stat.size = content.len() as u64 + u64::from(content.len() == limit as usize);
            }
            // The node hashes only the files whose content it does not send completely. It never hashes large files, but
            // it knows the digests of those that Arcus wrote.
            let sha256 = match sums.as_ref().map_err(Clone::clone)?.get(path) {
                Some(sum) => sum.clone(),
                None if stat.size > 64 << 20 => String::new(),
                None if limit > 0 && content.len() as u64 == stat.size => {
                    hex::encode(Sha256::digest(&content))
                }
                None => return Err(changed(path)),
            };
            content.truncate(wanted as usize);
            Ok(Some(FileFact {
                mode: stat.mode,
                owner: stat.owner,
                group: stat.group,
                size_bytes: stat.size,
                sha256,
                content,
            }))
        };
        wanted
            .into_iter()
            .flat_map(|(at, file)| fact(vec![at], one(&file.path, file.content).map(Fact::File)))
            .collect()
    });
}

fn directories(all: &mut ProbeScript, sorted: &Sorted, stat: u32, requested: &[String]) {
    let mut wanted = Vec::new();
    for (at, path) in sorted.directories.clone() {
        let id = all.ids(1);
        all.line(
            Piece::Paths,
            &format!("entries {id} {}", quote::word(&path)),
        );
        wanted.push((at, path, id));
    }
    if wanted.is_empty() {
        return;
    }
    let requested = requested.to_vec();
    all.parser(move |parts| {
        let stats = Stats::read(parts, stat, &requested);
        let one = |path: &str, id: u32| -> Result<Option<DirectoryFact>, Problem> {
            let Some(stat) = stats.as_ref().map_err(Clone::clone)?.of(path)? else {
                return Ok(None);
            };
            if stat.kind != 0o040000 {
                return Err(problem(
                    "node.not-a-directory",
                    format!("{path} exists, but is not a directory"),
                    false,
                ));
            }
            let part = parts.get(id)?;
            let entries =
                match part.status {
                    0 => part.text().trim().parse().map_err(|_| {
                        problem("node.unreadable", format!("cannot list {path}"), true)
                    })?,
                    DENIED => return Err(denied(path)),
                    _ => {
                        return Err(problem(
                            "node.unreadable",
                            format!("{path} changed while it was read"),
                            true,
                        ));
                    }
                };
            Ok(Some(DirectoryFact {
                mode: stat.mode,
                owner: stat.owner,
                group: stat.group,
                entries,
            }))
        };
        wanted
            .into_iter()
            .flat_map(|(at, path, id)| fact(vec![at], one(&path, id).map(Fact::Directory)))
            .collect()
    });
}

fn contents(
    all: &mut ProbeScript,
    sorted: &Sorted,
    stat: u32,
    followed: u32,
    requested: &[String],
) {
    let mut wanted = Vec::new();
    for (at, path, limit) in sorted.contents.clone() {
        let id = all.ids(1);
        // Base64 is a third larger than the content, and must fit into a frame.
        all.line(
            Piece::Paths,
            &format!("whole {id} {} {}", limit.min(20 << 20), quote::word(&path)),
        );
        wanted.push((at, path, limit, id));
    }
    if wanted.is_empty() {
        return;
    }
    let (requested, private) = (requested.to_vec(), all.private_paths);
    all.parser(move |parts| {
        let stats = Stats::read(parts, stat, &requested);
        let links = Links::read(parts, followed, private);
        let one = |path: &str, limit: u64, id: u32| -> Result<Option<Content>, Problem> {
            let Some(stat) = stats.as_ref().map_err(Clone::clone)?.file(path)? else {
                return Ok(None);
            };
            links.check(path)?;
            let part = parts.get(id)?;
            if part.status != 0 {
                return Err(not_read(part));
            }
            let bytes = Hidden::new(base64(&part.bytes)?);
            if bytes.len() as u64 > limit {
                return Err(problem(
                    "node.truncated",
                    format!("{path} is larger than {limit} bytes"),
                    false,
                ));
            }
            Ok(Some(Content {
                sha256: bytes.sha256(),
                bytes,
                mode: stat.mode,
                owner: stat.owner,
                group: stat.group,
            }))
        };
        wanted
            .into_iter()
            .flat_map(|(at, path, limit, id)| {
                same(vec![at], one(&path, limit, id).map(NodeResponse::Content))
            })
            .collect()
    });
}

fn changed(path: &str) -> Problem {
    let message = format!("cannot read {path}, or it changed in the meantime");
    problem("node.unreadable", message, true)
}

/// Why an existing file was not read.
fn not_read(part: &Part) -> Problem {
    if part.status == 40 {
        problem("node.unreadable", part.text(), false)
    } else {
        unreadable(&part.text())
    }
}

/// Targets of the symbolic links that were followed.
struct Links {
    /// Target by path.
    real: HashMap<String, String>,
    private: fn(&str) -> bool,
}

impl Links {
    fn read(parts: &Parts, id: u32, private: fn(&str) -> bool) -> Self {
        let text = parts.get(id).map(Part::text).unwrap_or_default();
        let lines: Vec<&str> = text.lines().filter(|line| !line.is_empty()).collect();
        Self {
            real: (lines.as_chunks().0.iter())
                .map(|&[path, real]| (path.to_owned(), real.to_owned()))
                .collect(),
            private,
        }
    }

    /// Refuses a private file also if the path is a link to it.
    fn check(&self, path: &str) -> Result<(), Problem> {
        match self.real.get(path) {
            Some(real) if (self.private)(real) => Err(problem(
                "node.denied",
                format!("{path} is a link to {real}, which plugins may not read"),
                false,
            )),
            _ => Ok(()),
        }
    }
}

fn names(parts: &Parts, id: u32, directory: &str) -> Result<Vec<Named>, Problem> {
    let part = parts.get(id)?;
    match part.status {
        0 => {}
        DENIED => return Err(denied(directory)),
        _ => return Err(unreadable(&part.text())),
    }
    let text = part.text();
    let mut lines = text.lines();
    let Some(now) = lines.next().and_then(|line| line.parse::<u64>().ok()) else {
        return Ok(vec![]);
    };
    Ok(lines
        .filter_map(|line| {
            let (written, path) = line.split_once(' ')?;
            let name = path.strip_prefix(directory)?.trim_start_matches('/');
            Some(Named {
                name: name.into(),
                age_s: now.saturating_sub(written.parse().ok()?),
            })
        })
        .collect())
}

#[derive(Clone)]
struct Stat {
    kind: u32,
    mode: u32,
    size: u64,
    owner: String,
    group: String,
}

/// The output of one `stat` for all paths.
struct Stats {
    found: HashMap<String, Stat>,
    errors: HashMap<String, String>,
}

impl Stats {
    fn read(parts: &Parts, id: u32, requested: &[String]) -> Result<Self, Problem> {
        let text = parts.get(id)?.text();
        let mut found = HashMap::new();
        let mut messages = Vec::new();
        for line in text.lines() {
            match line.strip_prefix('=').and_then(stat_line) {
                Some((path, stat)) => drop(found.insert(path, stat)),
                None => messages.push(line.to_owned()),
            }
        }
        // `stat` reports errors in the order of its arguments.
        let missing: Vec<&String> = requested
            .iter()
            .filter(|path| !found.contains_key(*path))
            .collect();
        let errors = if missing.len() == messages.len() {
            missing.into_iter().cloned().zip(messages).collect()
        } else {
            let all = messages.join("; ");
            missing
                .into_iter()
                .map(|path| (path.clone(), format!("unclear: {all}")))
                .collect()
        };
        Ok(Self { found, errors })
    }

    /// `None` if the path does not exist.
    fn of(&self, path: &str) -> Result<Option<Stat>, Problem> {
        if let Some(stat) = self.found.get(path) {
            return Ok(Some(stat.clone()));
        }
        match self.errors.get(path) {
            Some(error) if says_absent(error) && !error.starts_with("unclear: ") => Ok(None),
            Some(error) => Err(unreadable(error)),
            None => Err(problem(
                "node.unreadable",
                format!("`stat` printed nothing about {path}"),
                true,
            )),
        }
    }

    /// The same for a path that must be a regular file.
    fn file(&self, path: &str) -> Result<Option<Stat>, Problem> {
        match self.of(path)? {
            Some(stat) if stat.kind != 0o100000 => Err(problem(
                "node.not-a-file",
                format!("{path} exists, but is not a file"),
                false,
            )),
            found => Ok(found),
        }
    }
}

fn stat_line(line: &str) -> Option<(String, Stat)> {
    let mut fields = line.splitn(7, ' ');
    let mode = u32::from_str_radix(fields.next()?, 16).ok()?;
    let size = fields.next()?.parse().ok()?;
    let (uid, gid, user, group, path) = (
        fields.next()?,
        fields.next()?,
        fields.next()?,
        fields.next()?,
        fields.next()?,
    );
    let named = |name: &str, number: &str| {
        if name == "UNKNOWN" {
            number.to_owned()
        } else {
            name.to_owned()
        }
    };
    Some((
        path.into(),
        Stat {
            kind: mode & 0o170000,
            mode: mode & 0o7777,
            size,
            owner: named(user, uid),
            group: named(group, gid),
        },
    ))
}

/// `sha256sum` escapes backslashes in a name. Then the line begins with a backslash.
pub(super) fn sums(text: &str) -> HashMap<String, String> {
    text.lines()
        .filter_map(|line| {
            let escaped = line.starts_with('\\');
            let (sum, path) = line.trim_start_matches('\\').split_once(' ')?;
            let path = path.get(1..)?;
            let path = if escaped {
                path.replace("\\\\", "\\")
            } else {
                path.to_owned()
            };
            (sum.len() == 64).then(|| (path, sum.to_owned()))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probes::Part;

    fn parts(text: &str) -> Parts {
        Parts {
            parts: HashMap::from([(
                1,
                Part {
                    status: 1,
                    bytes: text.into(),
                },
            )]),
            missing: problem("node.timeout", "", true),
            clock: None,
        }
    }

    #[test]
    fn missing_and_unreadable_paths_are_different() {
        let requested = ["/a b", "/gone", "/hung"].map(str::to_owned);
        let stats = Stats::read(
            &parts("stat: cannot statx '/gone': No such file or directory\nstat: cannot stat '/hung': Transport endpoint is not connected\n=81a4 5 0 0 root root /a b\n"),
            1,
            &requested,
        )
        .unwrap();
        let found = stats.of("/a b").unwrap().unwrap();
        assert_eq!(
            (found.mode, found.kind, found.size, found.owner.as_str()),
            (0o644, 0o100000, 5, "root")
        );
        assert!(stats.of("/gone").unwrap().is_none());
        assert_eq!(stats.of("/hung").err().unwrap().code, "node.unreadable");
        let unclear = Stats::read(&parts("No such file or directory\n"), 1, &requested).unwrap();
        assert_eq!(
            unclear.of("/gone").err().unwrap().code,
            "node.unreadable",
            "fewer error messages than paths"
        );
    }

    #[test]
    fn checksums_of_escaped_names() {
        let sum = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        let all = sums(&format!(
            "{sum}  /plain name\n\\{sum}  /back\\\\slash\nnonsense\n"
        ));
        assert_eq!(all.len(), 2);
        assert!(all.contains_key("/plain name") && all.contains_key("/back\\slash"));
    }
}
