//! Shows the result of `arcus volumes`.

use arcus_contract::tasks::VolumeLine;
use arcus_contract::text::size;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};

use crate::cli::output::table::table;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

fn claim(line: &VolumeLine) -> String {
    format!("{}/{}", line.claim.0, line.claim.1)
}

fn saved(line: &VolumeLine) -> Option<Timestamp> {
    Timestamp::from_second(line.saved?.cast_signed()).ok()
}

fn deleted(time: &str) -> Option<Timestamp> {
    format!("{time}Z").parse().ok()
}

pub fn json(all: &[VolumeLine]) -> Value {
    let (mut volumes, mut copies) = (Vec::new(), Vec::new());
    for it in all {
        match &it.deleted {
            None => volumes.push(json!({
                "claim": claim(it), "kind": it.kind, "size": it.size, "used_bytes": it.used_bytes,
                "nodes": it.nodes, "last_backup": saved(it),
            })),
            Some((path, time)) => copies.push(json!({
                "claim": claim(it), "kind": it.kind, "used_bytes": it.used_bytes,
                "deleted": deleted(time), "path": path,
            })),
        }
    }
    json!({ "volumes": volumes, "copies": copies })
}

fn row<const N: usize>(cells: [&str; N]) -> Vec<Safe> {
    let cell = |it: &str| Safe::of(&Untrusted::line(if it.is_empty() { "-" } else { it }));
    cells.map(cell).into()
}

pub fn text(all: &[VolumeLine], zone: &TimeZone) -> Safe {
    let local = |time: Option<Timestamp>| {
        let zoned = time.map(|it| it.to_zoned_datetime(zone.clone()));
        zoned.map_or_else(String::new, |it| it.strftime("%F %T%:z").to_string())
    };
    let mut volumes = vec![row(["PVC", "KIND", "SIZE", "USED", "NODE", "LAST BACKUP"])];
    let mut copies = vec![row(["COPY OF", "KIND", "USED", "DELETED", "PATH"])];
    for it in all {
        let (name, kind) = (claim(it), it.kind.as_deref().unwrap_or_default());
        let used = it.used_bytes.map(size).unwrap_or_default();
        let (asked, nodes) = (it.size.as_deref().unwrap_or_default(), it.nodes.join(","));
        match &it.deleted {
            None => volumes.push(row([&name, kind, asked, &used, &nodes, &local(saved(it))])),
            Some((path, time)) => {
                copies.push(row([&name, kind, &used, &local(deleted(time)), path]));
            }
        }
    }
    let mut text = Safe::new();
    match volumes.len() {
        1 => text.line(&safe!("no plugin of this cluster knows a PVC")),
        _ => text.push(&table(&volumes)),
    };
    if copies.len() > 1 {
        text.line(&"");
        text.push(&table(&copies));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_and_copies_have_a_table_each() {
        let claim = VolumeLine {
            claim: ("shop".into(), "db".into()),
            kind: Some("disk".into()),
            used_bytes: Some(3 << 20),
            saved: Some(1_577_942_964),
            ..VolumeLine::default()
        };
        let copy = VolumeLine {
            deleted: Some(("/srv/copy".into(), "2020-01-02 05:00:00".into())),
            ..claim.clone()
        };
        let all = [claim, copy];
        let shown = text(&all, &TimeZone::fixed(jiff::tz::offset(8)));
        let words = Vec::from_iter(shown.as_str().split_whitespace()).join(" ");
        assert!(
            words.contains("shop/db disk - 3.0 MiB - 2020-01-02 13:29:24+08:00 COPY OF"),
            "{words}"
        );
        assert!(
            words.ends_with("2020-01-02 13:00:00+08:00 /srv/copy"),
            "{words}"
        );
        assert_eq!(json(&all)["copies"][0]["deleted"], "2020-01-02T05:00:00Z");
    }
}
