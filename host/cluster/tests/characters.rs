//! Full-width and invisible characters, as Chinese keyboards and web pages put them into a cluster file.

use crate::common::{VALID, cluster, codes, edited, findings};

/// An edit of the valid file, and a part of the message. The first character that is not ASCII is the mistake.
const CASES: &[(&str, &str, &str)] = &[
    // Keys and lists.
    (
        "  name: demo",
        "  name：demo",
        "a full-width colon (`：`, U+FF1A) instead of `:`",
    ),
    ("  name: demo", "  name： demo", "a full-width colon"),
    ("cluster:\n", "cluster：\n", "a full-width colon"),
    ("name: manage01, ", "name：manage01, ", "a full-width colon"),
    (
        "name: manage01, ",
        "name: manage01， ",
        "a full-width comma (`，`, U+FF0C) instead of `,`",
    ),
    (
        "name: manage01, ",
        "name: manage01、",
        "an ideographic comma",
    ),
    (
        "[manage, gateway] }\n  - { name: compute01",
        "[manage，gateway] }\n  - { name: compute01",
        "a full-width comma",
    ),
    (
        "- { name: manage01",
        "- ｛ name: manage01",
        "a full-width bracket",
    ),
    (
        "[manage, gateway] }\n  - { name: compute01",
        "【manage, gateway] }\n  - { name: compute01",
        "an ideographic bracket",
    ),
    (
        "  - { name: manage01",
        "  － { name: manage01",
        "a full-width hyphen",
    ),
    (
        "  - { name: manage01",
        "  – { name: manage01",
        "a typographic hyphen (`–`, U+2013) instead of `-`",
    ),
    ("nodes:", "ｎodes:", "a full-width letter"),
    (
        "nodes:",
        "＃ all machines\nnodes:",
        "a full-width character (`＃`, U+FF03) instead of `#`",
    ),
    // Quotes.
    (
        "name: demo",
        "name: “demo”",
        "a typographic quote (`“`, U+201C) instead of `\"`",
    ),
    (
        "name: demo",
        "name: ‘demo’",
        "a typographic quote (`‘`, U+2018) instead of `'`",
    ),
    ("name: demo", "name: ＂demo＂", "a full-width quote"),
    (
        "name: demo",
        "name: \"demo”",
        "a typographic quote (`”`, U+201D) instead of `\"`",
    ),
    // Spaces.
    (
        "name: demo",
        "name:\u{a0}demo",
        "a no-break space (U+00A0) instead of a normal one",
    ),
    ("  name: demo", "\u{a0}\u{a0}name: demo", "a no-break space"),
    (
        "  name: demo",
        "\u{3000}name: demo",
        "an ideographic space (U+3000)",
    ),
    ("name: demo", "name: demo\u{a0}", "a no-break space"),
    (
        "10.99.0.11, roles",
        "10.99.0.11,\u{3000}roles",
        "an ideographic space",
    ),
    ("name: demo", "name: \"demo\u{a0}\"", "a no-break space"),
    (
        "name: demo",
        "name: demo\u{200b}",
        "U+200B, a zero-width space",
    ),
    ("name: demo", "name: de\u{ad}mo", "U+00AD, a soft hyphen"),
    // Values.
    (
        "10.99.0.11",
        "10。99。0。11",
        "an ideographic full stop (`。`, U+3002) instead of `.`",
    ),
    ("10.99.0.11", "１0.99.0.11", "a full-width digit"),
];

#[test]
fn each_character_is_reported_once_at_its_position() {
    for (from, to, message) in CASES {
        let text = edited(&[(from, to)]);
        let found = findings(&text);
        let shown: Vec<String> = found.iter().map(ToString::to_string).collect();
        assert_eq!(found.len(), 1, "{to:?}: {shown:#?}");
        assert!(shown[0].contains(message), "{to:?}: {}", shown[0]);
        assert_eq!(
            found[0].span.unwrap().offset,
            text.find(|c: char| !c.is_ascii()).unwrap(),
            "{to:?}: {}",
            shown[0]
        );
    }
}

#[test]
fn a_character_that_occurs_often_is_one_finding() {
    let text = VALID.replace(", address: ", "， address： ");
    let found = findings(&text);
    assert_eq!(codes(&found), ["yaml.look-alike", "yaml.look-alike"]);
    assert_eq!(found[0].related.len(), 7, "one for each other node");
}

#[test]
fn free_text_may_have_full_width_characters() {
    for text in [
        "a: 东区，二楼：机房（一）",
        "a: \"东区，二楼\u{3000}“北”\"",
        "a: '东区，二楼'   # 注释：“机房”，\u{3000}一",
        "a: 10–20",
        "a: |\n        说明：“机房”，一\n        b：c",
    ] {
        let valid = edited(&[(
            "  - { name: compute01, address: 10.99.0.21, roles: [compute] }\n",
            &format!(
                "  - name: compute01 # 计算：一\n    address: 10.99.0.21\n    roles: [compute]\n    labels:\n      {text}\n"
            ),
        )]);
        assert_eq!(cluster(&valid).nodes.len(), 8, "{text}");
    }
    let flow = edited(&[(
        "address: 10.99.0.21, ",
        "address: 10.99.0.21, labels: {\"a\":\"东，西\", b: 东：西}, ",
    )]);
    assert_eq!(cluster(&flow).nodes[3].node.labels[1].1, "东：西");
}
