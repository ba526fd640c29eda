//! Shows the result of `arcus restore --list`.

use arcus_contract::inputs::SavedBackup;
use arcus_contract::text::size;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Value, json};

use crate::cli::output::table::table;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;
use crate::safe;

fn time(backup: &SavedBackup) -> Timestamp {
    Timestamp::from_second(backup.time.cast_signed()).unwrap_or_default()
}

pub fn json(all: &[SavedBackup]) -> Value {
    let one = |it: &SavedBackup| json!({ "id": it.id, "time": time(it), "bytes": it.bytes, "marks": it.marks });
    all.iter().map(one).collect()
}

pub fn text(all: &[SavedBackup], zone: &TimeZone) -> Safe {
    if all.is_empty() {
        return safe!("the backup plugin lists no backups");
    }
    let row = |cells: [&str; 4]| Vec::from(cells.map(|it| Safe::of(&Untrusted::line(it))));
    let mut rows = vec![row(["ID", "TIME", "SIZE", "MARKS"])];
    for backup in all {
        let time = time(backup).to_zoned_datetime(zone.clone());
        let marks = backup.marks.join("; ");
        rows.push(row([
            &backup.id,
            &time.strftime("%F %T%:z").to_string(),
            &backup.bytes.map_or("-".into(), size),
            if marks.is_empty() { "-" } else { &marks },
        ]));
    }
    table(&rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_the_time_zone_and_no_control_character() {
        let backup = SavedBackup {
            id: "1f9bf82d".into(),
            time: 1_577_942_964,
            bytes: Some(3 << 29),
            marks: vec!["changed\x1b[2J".into()],
            before: String::new(),
        };
        let shown = text(&[backup], &TimeZone::fixed(jiff::tz::offset(8)));
        let line = shown.as_str().lines().nth(1).unwrap();
        assert!(
            line.starts_with("1f9bf82d  2020-01-02 13:29:24+08:00  1.5 GiB  changed"),
            "{line}"
        );
        assert!(!line.contains('\x1b'));
    }
}
