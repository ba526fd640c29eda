//! `cargo xtask picture`: draws the pictures of the documentation. They show the plan and the report of the last demo.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::build::run;
use crate::demo::{PLAN, REPORT};

const PICTURE: &str = "docs/plan.svg";
/// Lines of the plan in its picture. The others look the same.
const LINES: usize = 24;

const STYLE: &str = "\
text { font: 13px ui-monospace, SFMono-Regular, Menlo, Consolas, 'DejaVu Sans Mono', monospace; fill: #d1d7e0 }
.bold { font-weight: bold; fill: #ffffff }
.green { fill: #57ab5a }
.yellow { fill: #d4a72c }
.red { fill: #f47067 }
.cyan { fill: #56b6c2 }";
/// Pixels of a column and of a line.
const COLUMN: usize = 8;
const LINE: usize = 17;
const MARGIN: usize = 16;

/// The first page of a report, with the height of its summary and topology.
const SCREENSHOT: &str = "docs/report.png";
const SIZE: &str = "--window-size=1040,920";

/// Draws both pictures.
pub fn picture(root: &Path) -> Result<()> {
    let report = root.join(REPORT);
    ensure!(
        report.exists(),
        "{REPORT} does not exist; run `cargo xtask demo` first"
    );
    let plan = fs::read_to_string(root.join(PLAN)).context(PLAN)?;
    fs::write(root.join(PICTURE), draw("arcus plan", &plan)).context(PICTURE)?;

    arcus_lab::ensure_packages(&mut |line| eprintln!("{line}"))?;
    let profile = tempfile::tempdir()?;
    let mut chromium = arcus_lab::chromium(profile.path());
    chromium
        .arg(format!("--screenshot={}", root.join(SCREENSHOT).display()))
        .args([SIZE, "--hide-scrollbars", "--force-device-scale-factor=1.5"])
        .arg(format!("file://{}", report.display()));
    run(&mut chromium)
}

/// A terminal with a command and the beginning of its output, as SVG.
fn draw(command: &str, output: &str) -> String {
    let lines: Vec<&str> = output.lines().take(LINES).collect();
    let shown = format!("$ {command}\n{}\n  …", lines.join("\n"));
    let columns = shown.lines().map(|line| line.chars().count()).max();
    let mut text = String::new();
    let mut bottom = MARGIN;
    for line in shown.lines() {
        bottom += LINE;
        let y = bottom - 4;
        let _ = write!(
            text,
            "<text x=\"{MARGIN}\" y=\"{y}\" xml:space=\"preserve\">"
        );
        for (class, part) in parts(line).into_iter().filter(|(_, part)| !part.is_empty()) {
            let part = part.replace('&', "&amp;").replace('<', "&lt;");
            let _ = write!(text, "<tspan class=\"{class}\">{part}</tspan>");
        }
        text += "</text>\n";
    }
    let width = columns.unwrap_or_default() * COLUMN + 2 * MARGIN;
    let height = bottom + MARGIN;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" viewBox=\"0 0 {width} {height}\">\n\
        <title>{command}</title>\n<style>\n{STYLE}\n</style>\n\
        <rect width=\"{width}\" height=\"{height}\" rx=\"8\" fill=\"#22272e\"/>\n{text}</svg>\n"
    )
}

/// The parts of a line, each with its colour on a terminal.
fn parts(line: &str) -> Vec<(&'static str, &str)> {
    let mark = match line.get(..4) {
        Some("  + ") => "green",
        Some("  ~ ") => "yellow",
        Some("  > ") => "cyan",
        Some("  - " | "  ! ") => "red",
        _ => {
            let (label, rest) = line.split_at(line.find(':').map_or(line.len(), |at| at + 1));
            let class = if label.starts_with(' ') {
                "plain"
            } else {
                "bold"
            };
            return vec![(class, label), ("plain", rest)];
        }
    };
    let (sign, rest) = line.split_at(4);
    // Two blanks separate a step from the names of its nodes.
    let (step, nodes) = rest.split_at(rest.rfind("  ").map_or(rest.len(), |at| at + 2));
    vec![(mark, sign), ("plain", step), ("cyan", nodes)]
}
