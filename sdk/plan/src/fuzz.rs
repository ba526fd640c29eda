//! Parses random manifests and commands: they may come from third parties.

use crate::manifest::Manifest;
use crate::pattern;

fn plugins() -> [Manifest; 3] {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../plugins");
    [
        "storage-glusterfs",
        "platform-rainbond-5",
        "gateway-keepalived",
    ]
    .map(|name| Manifest::read(format!("{folder}/{name}")).unwrap())
}

const WORDS: [&str; 14] = [
    "[permissions]",
    "[[permissions.command]]",
    "argv = [\"sh\", \"-c\"]",
    "\"<uint>\"",
    "\"<path:/>\"",
    "\"<enum:|>\"",
    "<ident>...",
    "contract",
    "origin = \"generated\"",
    "schema = {}",
    "\"\"\"",
    "'''",
    "[[",
    "\\u0000",
];

/// True if a shell, a terminal or an option parser reads the text as one plain word.
fn is_harmless(word: &str) -> bool {
    !word.starts_with('-')
        && !word
            .chars()
            .any(|c| c.is_control() || "'\"`$\\;&|<>(){}*?!#".contains(c))
}

#[test]
fn random_toml_manifests_keep_their_meaning() {
    let texts = plugins().map(|it| toml::to_string(&it).unwrap());
    arcus_fuzz::text(&texts.each_ref().map(String::as_str), &WORDS, |text| {
        if let Ok(manifest) = Manifest::from_toml(text) {
            assert_eq!(
                Manifest::parse(&manifest.to_section()).unwrap(),
                manifest,
                "the component's section has the same meaning"
            );
            assert!(!manifest.summary.chars().any(char::is_control));
        }
    });
}

#[test]
fn random_manifest_sections_keep_their_meaning() {
    let sections = plugins().map(|it| it.to_section());
    let sections: Vec<&[u8]> = sections.iter().map(Vec::as_slice).collect();
    arcus_fuzz::bytes(&sections, &WORDS, |bytes| {
        if let Ok(manifest) = Manifest::parse(bytes) {
            assert_eq!(Manifest::parse(&manifest.to_section()).unwrap(), manifest);
        }
    });
}

/// Three lines, each with words separated by blanks: a template, a command to match, and arguments for the
/// placeholders.
const COMMANDS: [&str; 4] = [
    "gluster volume create <ident> replica <uint> <brick:/data>...\ngluster volume create v replica 3 a:/data/b b:/data/b\nv 3 a:/data/b",
    "grctl node get <uuid> -o json\ngrctl node get 11111111-aaaa-4aaa-8aaa-000000000001 -o json\n11111111-aaaa-4aaa-8aaa-000000000001",
    "curl --output /opt/x <url>\ncurl --output /opt/x https://example.org/a\nhttps://example.org/a",
    "ip route add <cidr> via <address> dev <enum:eth0|eth1>\nip route add 10.0.0.0/8 via 10.0.0.1 dev eth0\n10.0.0.0/8 10.0.0.1 eth0",
];
const KINDS: [&str; 12] = [
    "<address>",
    "<ident>...",
    "<uint>",
    "<uuid>",
    "<cidr>",
    "<path:/data>",
    "<brick:/data>",
    "<url>",
    "<enum:a|b>",
    "<fstab:/srv/shared>",
    "/data/../etc",
    "$(reboot)",
];

#[test]
fn templates_only_accept_plain_words() {
    arcus_fuzz::text(&COMMANDS, &KINDS, |text| {
        let mut lines = text
            .split('\n')
            .map(|line| line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        let (template, argv, args) = (
            lines.next().unwrap_or_default(),
            lines.next().unwrap_or_default(),
            lines.next().unwrap_or_default(),
        );
        if pattern::check(&template).is_err() {
            assert!(
                !pattern::matches(&template, &[], &argv),
                "an invalid template matches nothing"
            );
            return;
        }
        let literal = |word: &String| template.contains(word);
        let is_safe = |word: &String| literal(word) || word.split(' ').all(is_harmless);
        if pattern::matches(&template, &[], &argv) {
            assert!(argv.iter().all(is_safe), "{template:?} matches {argv:?}");
        }
        if let Ok(filled) = pattern::fill(&template, &args) {
            assert!(
                filled.iter().all(is_safe),
                "{template:?} is filled as {filled:?}"
            );
        }
    });
}

#[test]
fn placeholders_on_stdin_cannot_add_quotes() {
    let seeds = [
        "UPDATE region_info SET url='<address>' WHERE name='<ident>';\0UPDATE region_info SET url='10.0.0.1' WHERE name='rainbond';",
    ];
    arcus_fuzz::text(&seeds, &KINDS, |text| {
        let (template, stdin) = text.split_once('\0').unwrap_or((text, text));
        let placeholders = template.matches('<').count();
        if pattern::matches_text(template, stdin) && placeholders > 0 && !template.contains("<<") {
            // Values of placeholders cannot add quotes to those of the template.
            assert!(
                stdin.matches('\'').count() <= template.matches('\'').count(),
                "{template:?} matches {stdin:?}"
            );
        }
        let args: Vec<String> = stdin.split(' ').map(str::to_owned).collect();
        let _ = pattern::fill_text(template, &args);
    });
}
