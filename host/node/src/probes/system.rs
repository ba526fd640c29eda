//! Operating system, hardware, kernel modules, sysctls and clock.
use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use arcus_contract::boot;
use arcus_contract::facts::{Clock, Fact, Hardware, Os};

use super::{Parts, ProbeScript, Sorted, problem};
use crate::NodeResponse;
use crate::library::Piece;

pub fn render(all: &mut ProbeScript, sorted: &Sorted) {
    at_boot(all, sorted.at_boot.clone());
    for (at, name) in &sorted.modules {
        let name = name.replace('-', "_");
        all.ask(vec![*at], Piece::System, &["module", &name], |parts, id| {
            let text = parts.text(id)?;
            Ok(NodeResponse::Fact(Fact::KernelModule(text == "yes")))
        });
    }
    for (at, key) in &sorted.sysctls {
        // Like sysctl(8): the first `.` or `/` in a key is its separator.
        let slashes = key
            .find('/')
            .is_some_and(|slash| key.find('.').is_none_or(|dot| slash < dot));
        let swapped = |c| match c {
            '.' if !slashes => '/',
            '/' if !slashes => '.',
            c => c,
        };
        let path = format!("/proc/sys/{}", key.chars().map(swapped).collect::<String>());
        let call = ["sysctl_value", &path];
        all.ask(vec![*at], Piece::System, &call, |parts, id| {
            let text = parts.text_if_any(id)?;
            let value = text.map(|text| text.trim().to_owned());
            Ok(NodeResponse::Fact(Fact::Sysctl(value)))
        });
    }
}

/// Reads the files of the next boot once, for all names.
fn at_boot(all: &mut ProbeScript, names: Vec<(usize, String)>) {
    if names.is_empty() {
        return;
    }
    let id = all.ids(1);
    all.line(Piece::System, &format!("kernel_files {id}"));
    all.parser(move |parts| {
        let files = parts.text(id).map(|text| {
            let mut files = BTreeMap::<String, String>::new();
            for (path, line) in text.lines().filter_map(|line| line.split_once(".conf:")) {
                *files.entry(format!("{path}.conf")).or_default() += &format!("{line}\n");
            }
            files
        });
        let answer = |name: &str| {
            let files = files.as_ref().map_err(Clone::clone)?;
            Ok(NodeResponse::Fact(Fact::AtBoot(boot::line(name, files))))
        };
        names.iter().map(|(at, name)| (*at, answer(name))).collect()
    });
}

pub fn clock(all: &mut ProbeScript, indexes: &[usize]) {
    all.ask(indexes.to_vec(), Piece::Clock, &["clock"], |parts, id| {
        read_clock(id, parts)
            .map(Fact::Clock)
            .map(NodeResponse::Fact)
    });
}

fn read_clock(id: u32, parts: &Parts) -> Result<Clock, arcus_contract::types::Problem> {
    let unclear = || problem("node.unreadable", "cannot read the node's clock", true);
    let nanos: i64 = parts.text(id)?.trim().parse().map_err(|_| unclear())?;
    let (sent, trip) = parts.clock.ok_or_else(unclear)?;
    let sent = i128::try_from(
        sent.duration_since(UNIX_EPOCH)
            .map_err(|_| unclear())?
            .as_nanos(),
    )
    .map_err(|_| unclear())?;
    let half = i128::try_from(trip.as_nanos() / 2).map_err(|_| unclear())?;
    let synchronised = match parts.text(id + 1)?.trim() {
        "yes" => true,
        "no" => false,
        _ => {
            return Err(problem(
                "query.missing",
                "no program on this node reports whether its clock is synchronised",
                false,
            ));
        }
    };
    Ok(Clock {
        offset_ms: i64::try_from((i128::from(nanos) - sent - half) / 1_000_000)
            .map_err(|_| unclear())?,
        error_ms: u32::try_from(half.div_euclid(1_000_000) + 1).unwrap_or(u32::MAX),
        synchronised,
    })
}

pub fn os(text: &str) -> Result<Os, arcus_contract::types::Problem> {
    let mut lines = text.lines();
    let mut next = || lines.next().unwrap_or_default().trim().to_owned();
    let (arch, kernel, hostname, machine_id, boot_id) = (next(), next(), next(), next(), next());
    let mut os = Os {
        id: String::new(),
        version: String::new(),
        like: vec![],
        kernel,
        arch,
        hostname,
        machine_id,
        boot_id,
    };
    for line in lines {
        let Some((key, value)) = line.split_once('=') else {
            continue;
        };
        let value = value.trim().trim_matches(['"', '\'']);
        match key.trim() {
            "ID" => os.id = value.into(),
            "VERSION_ID" => os.version = value.into(),
            "ID_LIKE" => os.like = value.split_whitespace().map(Into::into).collect(),
            _ => {}
        }
    }
    if os.kernel.is_empty() || os.boot_id.is_empty() || os.id.is_empty() {
        return Err(problem(
            "node.unreadable",
            "cannot read the operating system's name and version",
            false,
        ));
    }
    Ok(os)
}

pub fn hardware(text: &str) -> Result<Hardware, arcus_contract::types::Problem> {
    let unclear = || {
        problem(
            "node.unreadable",
            "cannot read the number of processors and the memory size",
            false,
        )
    };
    let mut lines = text.lines();
    let mut cpus = 0u32;
    for range in lines.next().ok_or_else(unclear)?.split(',') {
        let (from, to) = range
            .trim()
            .split_once('-')
            .unwrap_or((range.trim(), range.trim()));
        let (from, to): (u32, u32) = (
            from.parse().map_err(|_| unclear())?,
            to.parse().map_err(|_| unclear())?,
        );
        cpus = to
            .checked_sub(from)
            .and_then(|more| more.checked_add(1)?.checked_add(cpus))
            .ok_or_else(unclear)?;
    }
    let kib: u64 = lines
        .next()
        .and_then(|line| line.split_whitespace().nth(1))
        .and_then(|kib| kib.parse().ok())
        .ok_or_else(unclear)?;
    Ok(Hardware {
        cpus,
        memory_bytes: kib.saturating_mul(1024),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn os_release_files() {
        let os = os("x86_64\n3.10.0-693.el7\nnode1\nabc\nb00t\nNAME=\"CentOS Linux\"\nVERSION_ID=\"7\"\nID=\"centos\"\nID_LIKE=\"rhel fedora\"\n").unwrap();
        assert_eq!(
            (
                os.id.as_str(),
                os.version.as_str(),
                os.like.len(),
                os.kernel.as_str()
            ),
            ("centos", "7", 2, "3.10.0-693.el7")
        );
        assert!(super::os("x86_64\n\n\n\n\n").is_err());
    }

    #[test]
    fn odd_lines_of_os_release() {
        for (line, fields) in crate::odd_lines::OS_RELEASE {
            let os = os(&format!(
                "x86_64\n6.1\nnode1\nabc\nb00t\nID=other\n{line}\n"
            ))
            .unwrap();
            assert_eq!(os.id, *fields.first().unwrap_or(&"other"), "{line:?}");
        }
    }

    #[test]
    fn processor_ranges() {
        assert_eq!(
            hardware("0-3,8,10-11\nMemTotal:       1024 kB").unwrap(),
            Hardware {
                cpus: 7,
                memory_bytes: 1 << 20
            }
        );
        assert!(hardware("\n").is_err());
    }
}
