//! Properties of the HTML that need no browser.

use crate::common;
use crate::common::html;
use arcus_report::{Language, Report, redact};
use base64::Engine as _;
use sha2::{Digest as _, Sha256};

const BOTH: [Language; 2] = [Language::English, Language::Chinese];

#[test]
fn text_from_nodes_is_never_markup() {
    let attack = "</title></style><script>alert(1)</script><img src=x onerror='alert(1)'>\"";
    let mut value = serde_json::to_value(common::failed_drill()).unwrap();
    fn replace(value: &mut serde_json::Value, attack: &str) {
        match value {
            serde_json::Value::Object(all) => {
                for (key, one) in all {
                    let is_free = [
                        "name", "title", "en", "zh", "detail", "operator", "system", "method",
                        "node", "value", "summary",
                    ];
                    match one {
                        serde_json::Value::String(text) if is_free.contains(&key.as_str()) => {
                            text.push_str(attack)
                        }
                        _ => replace(one, attack),
                    }
                }
            }
            serde_json::Value::Array(all) => all.iter_mut().for_each(|one| replace(one, attack)),
            _ => {}
        }
    }
    replace(&mut value, attack);
    let report: Report = serde_json::from_value(value).unwrap();
    for language in BOTH {
        let page = html(&report, language);
        assert!(page.contains("&lt;script&gt;alert(1)"));
        assert!(!page.contains("<script") && !page.contains("<img") && !page.contains("onerror='"));
    }
}

#[test]
fn the_page_needs_nothing_else() {
    for report in [common::complete(2), common::failed_drill()] {
        let page = html(&report, Language::English);
        for loads in [
            "http://", "https://", "src=", "url(", "@import", "<script", " style=", "<iframe",
            "<form",
        ] {
            assert!(!page.contains(loads), "{loads}");
        }
    }
}

#[test]
fn only_the_style_sheet_of_the_page_is_allowed() {
    let page = html(&common::complete(2), Language::English);
    let (_, rest) = page.split_once("<style>").unwrap();
    let (style, _) = rest.split_once("</style>").unwrap();
    let hash = base64::engine::general_purpose::STANDARD.encode(Sha256::digest(style));
    let policy = format!("default-src 'none'; style-src 'sha256-{hash}'");
    // The template escapes some characters of the hash.
    let page = page.replace("&#x2f;", "/").replace("&#43;", "+");
    assert!(page.contains(&policy), "{policy}");
}

#[test]
fn a_report_of_100_nodes_is_smaller_than_1_mb() {
    let report = common::complete(94);
    assert_eq!(report.nodes.len(), 100);
    for language in BOTH {
        let size = html(&report, language).len();
        assert!(size < 1_000_000, "{size} bytes");
    }
}

#[test]
fn unfinished_clusters_get_honest_reports() {
    let empty = html(&common::empty(), Language::English);
    for words in [
        "Not verified",
        "No drill was run",
        "No run from this folder changed the cluster",
    ] {
        assert!(empty.contains(words), "{words}");
    }
    assert!(!empty.contains("checks passed"));

    let half_built = html(&common::half_built(), Language::English);
    for words in [
        "Not verified",
        "The last apply of 2026-05-01 10:00 failed",
        "no repository has keepalived",
    ] {
        assert!(half_built.contains(words), "{words}");
    }

    let failed = html(&common::failed_drill(), Language::English);
    for words in [
        "1 of 62 checks failed",
        "2.4 s without an answer",
        "The node was not restored",
        "no answer until the end",
    ] {
        assert!(failed.contains(words), "{words}");
    }
}

#[test]
fn a_change_after_the_verification_is_shown() {
    let mut report = common::complete(2);
    let words = "The cluster was changed after this verification";
    assert!(!html(&report, Language::English).contains(words));
    report.verification.as_mut().unwrap().at = "2026-05-01T12:00:00Z".into();
    assert!(html(&report, Language::English).contains(words));
    report.verification.as_mut().unwrap().at = "2026-05-02T09:00:00Z".into();
    report.cluster.file_sha256 = "0".into();
    assert!(
        html(&report, Language::English)
            .contains("The cluster file was changed after this verification")
    );
}

#[test]
fn redacted_reports_have_no_names_and_addresses() {
    let report = common::failed_drill();
    let page = html(
        &redact(&report, &["eva".into(), "desk".into()]),
        Language::English,
    );
    let addresses = report.nodes.iter().map(|node| node.address.as_str());
    let names = report.nodes.iter().map(|node| node.name.as_str());
    for word in addresses
        .chain(names)
        .chain(["10.99.0.100", "eva", "desk", &report.cluster.id])
    {
        assert!(!page.contains(word), "{word}");
    }
    assert!(page.contains("Names and addresses are replaced") && page.contains("node-1"));
}
