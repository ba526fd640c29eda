//! Opens reports in Chromium: nothing is requested, nothing is cut off, and pages break between parts.

use crate::common;
use crate::common::browser::Browser;
use arcus_report::{Language, Report, redact};

/// Finds text that the page cuts off or draws over other text.
const FIND_CUT_OFF: &str = include_str!("cut_off.js");
/// Finds parts that cannot be printed on one page.
const FIND_TALL: &str = "[...document.querySelectorAll('.keep, .drawing, tr')]
    .filter(part => part.getBoundingClientRect().height > PAGE).map(part => part.outerHTML.slice(0, 200))";
/// Width and height of the printed area of an A4 page in pixels, with the margins of `report.css`.
const PAPER: (u32, f64) = (688, 1009.0);
/// Room below a heading on a printed page, and height of its upper margin, in points.
const BELOW: f64 = 90.0;
const TOP: f64 = 842.0 - 43.0 - 45.0;

fn reports() -> Vec<(&'static str, Language, Report)> {
    let mut long_names = common::complete(3);
    long_names.nodes[1].name = format!("{}.internal", "node-in-a-data-centre-far-away".repeat(2));
    let redacted = redact(&common::complete(2), &[]);
    vec![
        ("complete", Language::English, common::complete(2)),
        ("complete", Language::Chinese, common::complete(2)),
        ("empty", Language::Chinese, common::empty()),
        ("half built", Language::English, common::half_built()),
        ("failed drill", Language::Chinese, common::failed_drill()),
        ("large", Language::English, common::complete(94)),
        ("redacted", Language::English, redacted),
        ("long names", Language::English, long_names),
    ]
}

#[test]
#[ignore = "needs root and system packages: cargo xtask test --lab"]
fn reports_are_complete_and_readable_in_a_browser() {
    let folder = tempfile::tempdir().unwrap();
    let mut browser = Browser::start();
    for (name, language, report) in reports() {
        let name = format!("{name}, {language:?}");
        let file = folder.path().join("report.html");
        std::fs::write(&file, common::html(&report, language)).unwrap();
        for width in [1280, 390] {
            browser.resize(width, false);
            browser.open(&file);
            let bad: Vec<_> = browser
                .events
                .iter()
                .filter(|event| is_bad(event))
                .collect();
            assert!(bad.is_empty(), "{name}: {bad:#?}");
            let found = browser.evaluate(FIND_CUT_OFF);
            assert_eq!(found, serde_json::json!([]), "{name}, {width} pixels");
        }
        browser.resize(PAPER.0, true);
        let found = browser.evaluate(&FIND_TALL.replace("PAGE", &PAPER.1.to_string()));
        assert_eq!(found, serde_json::json!([]), "{name}: taller than a page");
        check_pages(&name, &browser.pdf());
    }
}

/// Errors, messages on the console, and requests except for the file itself.
fn is_bad(event: &serde_json::Value) -> bool {
    match event["method"].as_str().unwrap_or_default() {
        "Log.entryAdded" | "Runtime.consoleAPICalled" | "Runtime.exceptionThrown" => true,
        "Network.requestWillBeSent" => {
            let url = event["params"]["request"]["url"]
                .as_str()
                .unwrap_or_default();
            !url.starts_with("file:///") && !url.starts_with("data:")
        }
        _ => false,
    }
}

/// Checks that no heading is alone at the end of a page, and that the acceptance page begins with its heading.
fn check_pages(name: &str, pdf: &[u8]) {
    let text = String::from_utf8_lossy(pdf);
    // `/Dest [PAGE 0 R /XYZ X Y 0]`, with Y from the lower edge.
    let headings: Vec<f64> = text
        .split("/Dest [")
        .skip(1)
        .filter_map(|heading| heading.split(' ').nth(5)?.parse().ok())
        .collect();
    assert!(headings.len() > 10, "{name}: {headings:?}");
    assert!(
        headings.iter().all(|y| *y > BELOW),
        "{name}: a heading is alone at the end of a page: {headings:?}"
    );
    if let Some((_, acceptance)) = text.split_once("(Acceptance)\n/Dest [") {
        let y: f64 = acceptance.split(' ').nth(5).unwrap().parse().unwrap();
        assert!(y > TOP, "{name}: the acceptance page begins at {y}");
    }
}
