//! What is mounted at the next boot: lines of fstab, and systemd's mount units.
//!
//! In case of doubt, the node runs systemd's own generator for fstab, because it decides: of several lines for one mount
//! point the first one counts, `/srv/` is `/srv`, and links are followed.
use std::collections::BTreeMap;

use super::mounts::{fields, same_source};

/// The operator's units. systemd prefers them to those that it makes of fstab.
const UNITS: &str = "/etc/systemd/system/";

/// A mount that is defined for the next boot.
pub struct BootMount {
    /// Empty: a masked unit prevents the mount.
    pub source: String,
    pub target: String,
    pub fstype: String,
    pub options: Vec<String>,
    /// False: a unit defines it, but nothing starts the unit.
    pub at_boot: bool,
    /// The file that defines it, unless it is the line of fstab for this mount point.
    pub file: Option<String>,
}

/// A mount unit.
#[derive(Default)]
struct Unit {
    target: String,
    source: String,
    fstype: String,
    options: String,
    /// The file that systemd made it of.
    origin: Option<String>,
}

/// All mounts of fstab and of units. `units` has the output of the shell function `mounts`.
pub fn boot_mounts(fstab: &str, units: &str) -> Vec<BootMount> {
    let units = read_units(units);
    let is_own = |file: &str| {
        file.strip_prefix(UNITS)
            .is_some_and(|name| !name.contains('/'))
    };
    let mut all: Vec<BootMount> = Vec::new();
    for line in fstab
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with('#'))
    {
        let Some((source, target, fstype, options)) = fields(line) else {
            continue;
        };
        let target = clean(&target);
        let chosen = units
            .iter()
            .find(|(file, unit)| !file.starts_with(UNITS) && unit.target == target);
        if chosen.is_some_and(|(_, unit)| {
            !same_source(&clean(&unit.source), &clean(&source))
                || all.iter().any(|known| known.target == target)
        }) {
            continue;
        }
        all.push(BootMount {
            source,
            target,
            fstype,
            options,
            at_boot: true,
            file: None,
        });
    }
    for (file, unit) in units
        .iter()
        .filter(|(file, _)| is_own(file) || !file.starts_with(UNITS))
    {
        let listed = all.iter().any(|known| known.target == unit.target);
        // A unit of fstab has no line with its mount point if that is written with a link or `..`.
        if listed && !is_own(file) {
            continue;
        }
        let name = file.rsplit('/').next().unwrap_or_default();
        let started = units.keys().any(|link| {
            link.starts_with(UNITS) && !is_own(link) && link.rsplit('/').next() == Some(name)
        });
        all.retain(|known| known.target != unit.target);
        all.push(BootMount {
            source: unit.source.clone(),
            target: unit.target.clone(),
            fstype: unit.fstype.clone(),
            options: unit
                .options
                .split(',')
                .filter(|option| !option.is_empty())
                .map(str::to_owned)
                .collect(),
            at_boot: !unit.source.is_empty() && (listed || started || !is_own(file)),
            file: Some(unit.origin.clone().unwrap_or_else(|| (*file).to_owned())),
        });
    }
    all
}

/// Units by their file, from lines such as `/etc/systemd/system/srv.mount:What=/dev/sdb1`. Other lines are ignored.
fn read_units(text: &str) -> BTreeMap<&str, Unit> {
    const SUFFIX: &str = ".mount";
    let mut units: BTreeMap<&str, Unit> = BTreeMap::new();
    for line in text.lines() {
        let Some((place, _)) = line.split_once(".mount:") else {
            continue;
        };
        let (file, setting) = line.split_at(place.len() + SUFFIX.len());
        let Some((key, value)) = setting[1..].split_once('=') else {
            continue;
        };
        let key = key.trim();
        if !["What", "Type", "Options", "SourcePath"].contains(&key) {
            continue;
        }
        let unit = units.entry(file).or_insert_with(|| Unit {
            target: mount_point(place.rsplit('/').next().unwrap_or_default()),
            ..Unit::default()
        });
        // `%` begins a placeholder.
        let value = value.trim().replace("%%", "%");
        match key {
            "What" => unit.source = value,
            "Type" => unit.fstype = value,
            "Options" => unit.options = value,
            _ => unit.origin = Some(value),
        }
    }
    units
}

/// The mount point in a unit's name, without `.mount`: `-` is a slash, `\x2d` another byte.
fn mount_point(name: &str) -> String {
    let mut path = vec![b'/'];
    let mut rest = if name == "-" { "" } else { name };
    while let Some(c) = rest.chars().next() {
        let escaped = rest
            .strip_prefix("\\x")
            .and_then(|hex| u8::from_str_radix(hex.get(..2)?, 16).ok());
        match escaped {
            Some(byte) => {
                path.push(byte);
                rest = &rest[4..];
            }
            None => {
                rest = &rest[c.len_utf8()..];
                let c = if c == '-' { '/' } else { c };
                path.extend(c.to_string().bytes());
            }
        }
    }
    String::from_utf8_lossy(&path).into_owned()
}

/// A path without superfluous slashes and dots, as systemd and `mount` read it.
fn clean(path: &str) -> String {
    if !path.starts_with('/') {
        return path.to_owned();
    }
    let names: Vec<&str> = path
        .split('/')
        .filter(|name| !matches!(*name, "" | "."))
        .collect();
    format!("/{}", names.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source, file and whether it is mounted at boot, of what is defined for `/srv/data`.
    fn at_boot(fstab: &str, units: &str) -> Vec<(String, String, bool)> {
        boot_mounts(fstab, units)
            .into_iter()
            .filter(|mount| mount.target == "/srv/data")
            .map(|mount| (mount.source, mount.file.unwrap_or_default(), mount.at_boot))
            .collect()
    }

    #[test]
    fn systemd_decides_what_is_mounted_at_boot() {
        let own = "new:/v /srv/data nfs rw 0 0";
        let unit = "/etc/systemd/system/srv-data.mount";
        let link = "/etc/systemd/system/remote-fs.target.wants/srv-data.mount";
        // fstab, units, source, file, at boot
        let table = [
            (own.to_owned(), String::new(), "new:/v", "", true),
            // An old line with a slash comes first.
            (
                format!("old:/v /srv/data/ nfs rw 0 0\n{own}"),
                "/run/x/boot/srv-data.mount:What=old:/v".into(),
                "old:/v",
                "",
                true,
            ),
            (
                format!("  #old:/v /srv/data nfs rw 0 0\n{own}\n{own}"),
                "/run/x/boot/srv-data.mount:What=new:/v".into(),
                "new:/v",
                "",
                true,
            ),
            // The mount point of the line is a link.
            (
                "old:/v /data nfs rw 0 0".into(),
                "/run/x/boot/srv-data.mount:SourcePath=/etc/fstab\n/run/x/boot/srv-data.mount:What=old:/v".into(),
                "old:/v",
                "/etc/fstab",
                true,
            ),
            // A unit of the operator comes before fstab.
            (own.into(), format!("{unit}:What=old:/v"), "old:/v", unit, true),
            (
                String::new(),
                format!("{unit}:What = old:/v\n{link}:What = old:/v"),
                "old:/v",
                unit,
                true,
            ),
            (String::new(), format!("{unit}:What=old:/v"), "old:/v", unit, false),
            // Masked.
            (own.into(), format!("{unit}:What="), "", unit, false),
        ];
        for (fstab, units, source, file, mounted) in table {
            assert_eq!(
                at_boot(&fstab, &units),
                [(source.to_owned(), file.to_owned(), mounted)],
                "{fstab}\n{units}"
            );
        }
    }

    #[test]
    fn names_of_units_are_mount_points() {
        for (name, path) in [
            ("-", "/"),
            ("srv-data", "/srv/data"),
            ("a\\x20b\\x2dc", "/a b-c"),
            ("a\\x2", "/a\\x2"),
        ] {
            assert_eq!(mount_point(name), path);
        }
        assert_eq!(clean("//srv//./data/"), "/srv/data");
        assert_eq!((clean("/"), clean("none")), ("/".into(), "none".into()));
    }
}
