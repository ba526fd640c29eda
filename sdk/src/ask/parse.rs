//! Parses the output of programs: tables, `key: value` lines, ANSI escapes. Unknown lines are skipped; nothing panics.

use jiff::civil::DateTime;

/// Removes ANSI escape sequences (colours, cursor movement, titles).
pub fn strip_ansi(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut chars = text.chars().peekable();
    while let Some(char) = chars.next() {
        if char != '\u{1b}' {
            out.push(char);
            continue;
        }
        match chars.next() {
            // CSI: parameters, then one final byte.
            Some('[') => {
                for next in chars.by_ref() {
                    if ('\u{40}'..='\u{7e}').contains(&next) {
                        break;
                    }
                }
            }
            // OSC: up to BEL or ESC \.
            Some(']') => {
                while let Some(next) = chars.next() {
                    if next == '\u{7}' {
                        break;
                    }
                    if next == '\u{1b}' {
                        chars.next_if_eq(&'\\');
                        break;
                    }
                }
            }
            _ => {}
        }
    }
    out
}

/// Converts a time that openssl prints, such as `Jan  6 23:46:58 2028 GMT`, to seconds since 1970.
pub fn openssl_time(text: &str) -> Option<u64> {
    since_1970(DateTime::strptime("%b %e %H:%M:%S %Y GMT", text.trim()).ok()?)
}

/// Converts a time such as `2028-01-06T23:46:58Z` to seconds since 1970.
pub fn utc_time(text: &str) -> Option<u64> {
    since_1970(DateTime::strptime("%Y-%m-%dT%H:%M:%SZ", text).ok()?)
}

fn since_1970(time: DateTime) -> Option<u64> {
    let epoch = jiff::civil::date(1970, 1, 1).at(0, 0, 0, 0);
    time.duration_since(epoch).as_secs().try_into().ok()
}

/// A table with a header, as `grctl node list` prints it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Table {
    headers: Vec<String>,
    rows: Vec<Vec<String>>,
}

/// A row of a [`Table`].
#[derive(Debug, Clone, Copy)]
pub struct Row<'a> {
    table: &'a Table,
    cells: &'a [String],
}

impl Table {
    /// All rows below the header.
    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        self.rows.iter().map(|cells| Row { table: self, cells })
    }
    /// The column names.
    pub fn headers(&self) -> &[String] {
        &self.headers
    }
    /// The first row with this value in this column.
    pub fn find(&self, header: &str, value: &str) -> Option<Row<'_>> {
        self.rows().find(|row| row.get(header) == Some(value))
    }
    /// True if there are no rows.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }
}

impl<'a> Row<'a> {
    /// The cell in this column, trimmed. `None`: the column does not exist, or the row is too short.
    pub fn get(&self, header: &str) -> Option<&'a str> {
        let place = self
            .table
            .headers
            .iter()
            .position(|known| known == header)?;
        self.cells.get(place).map(String::as_str)
    }
}

/// All tables of `| a | b |` lines, in order, without ANSI escapes. The first row is the header; `+---+` lines are
/// skipped. Any other line ends a table.
pub fn tables(text: &str) -> Vec<Table> {
    let mut tables = Vec::new();
    let mut open: Option<Table> = None;
    for line in strip_ansi(text).lines() {
        let line = line.trim();
        if line.starts_with('+') {
            continue;
        }
        let Some(inner) = line.strip_prefix('|') else {
            tables.extend(open.take());
            continue;
        };
        let inner = inner.strip_suffix('|').unwrap_or(inner);
        let cells: Vec<String> = inner
            .split('|')
            .map(|cell| cell.trim().to_owned())
            .collect();
        match &mut open {
            None => {
                open = Some(Table {
                    headers: cells,
                    rows: Vec::new(),
                })
            }
            Some(table) => table.rows.push(cells),
        }
    }
    tables.extend(open);
    tables
}

/// The first table with this column. `None`: there is no such table, which differs from an empty table.
pub fn table(text: &str, header: &str) -> Option<Table> {
    tables(text)
        .into_iter()
        .find(|table| table.headers.iter().any(|known| known == header))
}

/// Lines of `key: value`, as `gluster volume info` prints them. The line `key:` has an empty value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Block {
    lines: Vec<(String, String)>,
}

impl Block {
    /// The first value of this key.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.lines
            .iter()
            .find(|(known, _)| known == key)
            .map(|(_, value)| value.as_str())
    }
    /// All keys with this prefix and their values, in order: `Brick1`, `Brick2`.
    pub fn starting<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.lines
            .iter()
            .filter(move |(key, _)| key.starts_with(prefix))
            .map(|(key, value)| (key.as_str(), value.as_str()))
    }
    /// All lines, in order.
    pub fn lines(&self) -> impl Iterator<Item = (&str, &str)> {
        self.lines
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
    }
}

/// Blocks of `key: value` lines; each begins with `first_key`. ANSI escapes, lines without `:` and lines before the
/// first block are skipped. Empty lines do not end a block, because gluster prints them inside a volume.
pub fn blocks(text: &str, first_key: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    for line in strip_ansi(text).lines() {
        let Some((key, value)) = line.split_once(':') else {
            continue;
        };
        let (key, value) = (key.trim(), value.trim());
        if key == first_key {
            blocks.push(Block::default());
        }
        if let Some(block) = blocks.last_mut() {
            block.lines.push((key.to_owned(), value.to_owned()));
        }
    }
    blocks
}

/// The values of `KEY="value"`, `KEY=value` or `KEY: value` lines for this key, unquoted, in order. A shell uses the
/// last.
pub fn assignments<'a>(text: &'a str, key: &'a str) -> impl Iterator<Item = &'a str> {
    text.lines().filter_map(move |line| {
        let rest = line.trim().strip_prefix(key)?.trim_start();
        let value = rest.strip_prefix(['=', ':'])?.trim();
        let unquoted = |quote| {
            value
                .strip_prefix(quote)
                .and_then(|value| value.strip_suffix(quote))
        };
        Some(unquoted('"').or_else(|| unquoted('\'')).unwrap_or(value))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_openssl_are_converted() {
        for (text, seconds) in [
            ("Jan  1 00:00:00 1970 GMT", 0),
            ("Jan 26 23:46:58 2028 GMT", 1_832_543_218),
            ("Feb 29 12:00:00 2028 GMT", 1_835_438_400),
            ("Mar  1 00:00:00 2100 GMT", 4_107_542_400),
            ("Dec 31 23:59:59 2026 GMT", 1_798_761_599),
        ] {
            assert_eq!(openssl_time(text), Some(seconds), "{text}");
        }
        for text in [
            "",
            "Foo 1 00:00:00 1970 GMT",
            "Jan 1 00:00 1970 GMT",
            "Jan 1 1970",
        ] {
            assert_eq!(openssl_time(text), None, "{text}");
        }
    }

    #[test]
    fn times_in_utc_are_converted() {
        assert_eq!(utc_time("1970-01-01T00:00:00Z"), Some(0));
        assert_eq!(utc_time("2028-02-29T12:00:00Z"), Some(1_835_438_400));
        for text in [
            "",
            "2028-02-29",
            "2028-00-29T12:00:00Z",
            "2028-02-29T12:00:00",
        ] {
            assert_eq!(utc_time(text), None, "{text}");
        }
    }

    #[test]
    fn a_table_may_have_colours_and_separators_between_rows() {
        let text = "noise\n+-----+----+\n| Uid | IP        | Status |\n+---+\n| 1 | 10.0.0.11 | \u{1b}[0;32;32mrunning\u{1b}[0m |\n+---+\n| 2 | 10.0.0.21 | offline(unschedulable) |\n+---+\n";
        let table = table(text, "Uid").unwrap();
        assert_eq!(table.rows().count(), 2);
        assert_eq!(
            table.find("IP", "10.0.0.11").unwrap().get("Status"),
            Some("running")
        );
        assert_eq!(
            table.find("IP", "10.0.0.21").unwrap().get("Status"),
            Some("offline(unschedulable)")
        );
        assert_eq!(table.find("IP", "10.0.0.21").unwrap().get("NodeMode"), None);
        assert!(
            super::table(
                "The current cluster api server is not working properly.",
                "Uid"
            )
            .is_none()
        );
    }

    #[test]
    fn two_tables_in_one_output_are_parsed_separately() {
        let text = "| Service | Message |\n| Ready | |\n\n| Uid | IP |\n| 1 | a |\n";
        assert_eq!(tables(text).len(), 2);
        assert_eq!(
            table(text, "Service")
                .unwrap()
                .rows()
                .next()
                .unwrap()
                .get("Message"),
            Some("")
        );
    }

    #[test]
    fn gluster_volumes_are_parsed_as_blocks() {
        let text = "\nVolume Name: data\nType: Replicate\nBricks:\nBrick1: a:/data/brick\nBrick2: b:/data/brick\nOptions Reconfigured:\nnetwork.ping-timeout: 5\n\nVolume Name: other\nType: Distribute\n";
        let volumes = blocks(text, "Volume Name");
        assert_eq!(volumes.len(), 2);
        assert_eq!(
            volumes[0]
                .starting("Brick")
                .skip(1)
                .map(|(_, brick)| brick)
                .collect::<Vec<_>>(),
            ["a:/data/brick", "b:/data/brick"]
        );
        assert_eq!(volumes[0].get("network.ping-timeout"), Some("5"));
        assert_eq!(volumes[1].get("Type"), Some("Distribute"));
    }

    #[test]
    fn repeated_assignments_keep_their_order() {
        let text = "A=\"1\"\nAB=3\nA=\"2\"\n A: 'x y'\n";
        assert_eq!(
            assignments(text, "A").collect::<Vec<_>>(),
            ["1", "2", "x y"]
        );
    }

    #[test]
    fn all_kinds_of_escape_sequences_are_removed() {
        assert_eq!(
            strip_ansi("a\u{1b}[0;32mb\u{1b}]0;title\u{7}c\u{1b}]8;;x\u{1b}\\d\u{1b}"),
            "abcd"
        );
    }
}

#[cfg(test)]
mod fuzz {
    use super::*;

    const OUTPUTS: [&str; 3] = [
        "+-----+-------+\n| Uid | IP    |\n+-----+-------+\n| 1   | \u{1b}[0;32;32m10.0.0.1\u{1b}[0m |\n+-----+-------+\nnoise\n| Service | N |\n| a | 1/2 |\n",
        "Volume Name: data\nType: Replicate\nStatus: Started\nBricks:\nBrick1: a:/data/b\nOptions Reconfigured:\nauth.allow: *\n",
        "A=\"1\"\nA: 2\nA='3'\nexport A=4\n",
    ];

    #[test]
    fn random_output_never_panics() {
        arcus_fuzz::text(
            &OUTPUTS,
            &[
                "\u{1b}[",
                "\u{1b}]0;x\u{7}",
                "\u{1b}]8;;\u{1b}\\",
                "| Uid |",
                "+--+",
                "||",
                "Volume Name:",
                "A=\"",
            ],
            |text| {
                assert!(!strip_ansi(text).contains('\u{1b}'));
                for table in tables(text) {
                    for row in table.rows() {
                        for header in table.headers() {
                            assert!(row.get(header).is_none_or(
                                |cell| cell == cell.trim() && !cell.contains(['|', '\n'])
                            ));
                        }
                    }
                }
                for block in blocks(text, "Volume Name") {
                    assert!(block.get("Volume Name").is_some());
                }
                for value in assignments(text, "A") {
                    assert!(text.contains(value));
                }
            },
        );
    }
}
