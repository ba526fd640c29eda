//! Replaces the values of secrets in text that comes from nodes: command output and files may contain them.

use std::borrow::Cow;

use arcus_contract::facts::{Answer, Fact};
use arcus_contract::files::Encoding;
use arcus_node::Hidden;
use arcus_plan::file_match::encode;
use memchr::memmem;

/// Shorter values are not redacted: they occur in ordinary text.
const SHORTEST: usize = 6;
/// Lines of a multi-line value are also redacted one by one, if they are at least this long.
const LINE: usize = 16;
const REPLACEMENT: &[u8] = b"(secret)";

/// The secret values, longest first. With each, whether it looks like a word or is an encoding of one.
#[derive(Default)]
pub struct Redactor(Vec<(Hidden, bool)>);

impl Redactor {
    /// Redacts these values, also in the encodings in which Arcus writes them.
    pub fn new<'a>(values: impl IntoIterator<Item = &'a Hidden>) -> Self {
        let mut all = Vec::new();
        for value in values {
            let value_bytes = value.reveal().trim_ascii();
            let lines = value_bytes
                .split(|byte| *byte == b'\n')
                .map(<[u8]>::trim_ascii)
                .filter(|line| line.len() >= LINE && line.len() < value_bytes.len());
            all.extend(
                std::iter::once(value_bytes)
                    .chain(lines)
                    .filter(|word| word.len() >= SHORTEST)
                    .map(|text| (Hidden::new(text), is_word(text))),
            );
            if value_bytes.len() >= SHORTEST {
                let forms = encoded_forms(value_bytes).into_iter();
                all.extend(forms.map(|form| (Hidden::from(form), is_word(value_bytes))));
            }
        }
        all.sort_by_key(|(value, _)| std::cmp::Reverse(value.len()));
        Self(all)
    }

    /// Redacts text for people.
    pub fn bytes<'b>(&self, text: &'b [u8]) -> Cow<'b, [u8]> {
        self.redact(text, true)
    }

    fn redact<'b>(&self, text: &'b [u8], words_too: bool) -> Cow<'b, [u8]> {
        let mut shown = Cow::Borrowed(text);
        for value in self
            .0
            .iter()
            .filter(|(_, is_word)| words_too || !is_word)
            .map(|(value, _)| value.reveal())
        {
            if memmem::find(&shown, value).is_some() {
                let mut rest = &*shown;
                let mut redacted = Vec::with_capacity(rest.len());
                while let Some(at) = memmem::find(rest, value) {
                    redacted.extend_from_slice(&rest[..at]);
                    redacted.extend_from_slice(REPLACEMENT);
                    rest = &rest[at + value.len()..];
                }
                redacted.extend_from_slice(rest);
                shown = Cow::Owned(redacted);
            }
            // Truncated output can start or end in the middle of a value.
            if let Some(cut) = (SHORTEST..value.len())
                .rev()
                .find(|cut| shown.starts_with(&value[value.len() - cut..]))
            {
                shown = Cow::Owned([REPLACEMENT, &shown[cut..]].concat());
            }
            if let Some(cut) = (SHORTEST..value.len())
                .rev()
                .find(|cut| shown.ends_with(&value[..*cut]))
            {
                shown = Cow::Owned([&shown[..shown.len() - cut], REPLACEMENT].concat());
            }
        }
        shown
    }

    /// Like [`Redactor::bytes`], for a string.
    pub fn text(&self, text: String) -> String {
        match self.bytes(text.as_bytes()) {
            Cow::Borrowed(_) => text,
            // Replacing a value that is not valid UTF-8 can split a character.
            Cow::Owned(shown) => String::from_utf8_lossy(&shown).into_owned(),
        }
    }

    /// Redacts an answer for a plugin. Keeps values that look like words: a password like `rainbond` would otherwise
    /// disappear from every path and unit name that the plugin reads.
    pub fn answer(&self, mut answer: Answer) -> Answer {
        if self.0.is_empty() {
            return answer;
        }
        let redact_bytes = |bytes: &mut Vec<u8>| {
            if let Cow::Owned(shown) = self.redact(bytes, false) {
                *bytes = shown;
            }
        };
        match &mut answer {
            Ok(Fact::Query(output)) => {
                redact_bytes(&mut output.stdout);
                redact_bytes(&mut output.stderr);
            }
            Ok(Fact::Objects(rows)) => {
                for row in rows {
                    if let Cow::Owned(shown) = self.redact(row.as_bytes(), false) {
                        *row = String::from_utf8_lossy(&shown).into_owned();
                    }
                }
            }
            Ok(Fact::File(Some(file))) => redact_bytes(&mut file.content),
            Ok(Fact::Job(Some(job))) => redact_bytes(&mut job.tail),
            Ok(_) => {}
            Err(problem) => problem.message = self.text(std::mem::take(&mut problem.message)),
        }
        answer
    }
}

/// What a text contains if it has this value quoted, or in Base64 with any bytes around it.
fn encoded_forms(value: &[u8]) -> Vec<String> {
    let quoted = encode(Encoding::Quoted, value).map(|text| text[1..text.len() - 1].to_owned());
    let mut forms: Vec<String> = quoted
        .filter(|text| text.as_bytes() != value)
        .into_iter()
        .collect();
    for before in 0..3 {
        let shifted = [&[0; 2][..before], value].concat();
        let text = encode(Encoding::Base64, &shifted).unwrap_or_default();
        // A character has six bits. Those at the ends also depend on the bytes around the value.
        forms.push(text[(before * 8).div_ceil(6)..shifted.len() * 8 / 6].to_owned());
    }
    forms
}

fn is_word(value: &[u8]) -> bool {
    value
        .iter()
        .all(|byte| byte.is_ascii_lowercase() || b"-_./".contains(byte))
}

#[cfg(test)]
mod tests {
    use arcus_contract::facts::{FileFact, Output};

    use super::*;

    fn redactor(values: &[&str]) -> Redactor {
        Redactor::new(
            &values
                .iter()
                .map(|value| Hidden::from(*value))
                .collect::<Vec<_>>(),
        )
    }

    #[test]
    fn secrets_are_redacted_in_text() {
        let redactor = redactor(&[
            "hush-hush",
            "hush-hush-more\n",
            "root",
            "-----KEY-----\nMIIEvQIBADANBgkqhkiG9w0B\n-----END-----",
        ]);
        for (text, shown) in [
            ("nothing of it", "nothing of it"),
            ("a hush-hush b hush-hush-more", "a (secret) b (secret)"),
            ("hush-hushhush-hush", "(secret)(secret)"),
            // Cut off at either end.
            ("sh-hush-more, then", "(secret), then"),
            ("it is hush-hu", "it is (secret)"),
            // One line of a multi-line value.
            ("+ MIIEvQIBADANBgkqhkiG9w0B", "+ (secret)"),
            // Too short: cannot be distinguished from a word.
            ("root:root", "root:root"),
        ] {
            assert_eq!(redactor.text(text.to_owned()), shown);
        }
        assert!(matches!(
            Redactor::default().bytes(b"hush-hush"),
            Cow::Borrowed(_)
        ));
    }

    #[test]
    fn encoded_secrets_are_redacted() {
        const SECRET: &str = "a\"b\\c$d&密码/e";
        let redactor = redactor(&[SECRET]);
        let encoded = |encoding, text: &str| encode(encoding, text.as_bytes()).unwrap();
        assert_eq!(
            redactor.text(encoded(Encoding::Quoted, SECRET)),
            "\"(secret)\""
        );
        for prefix in ["", "a:", "ab:", "abc:", "admin:"] {
            let shown = redactor.text(encoded(Encoding::Base64, &format!("{prefix}{SECRET}")));
            let (before, after) = shown.split_once("(secret)").expect(&shown);
            assert_eq!(before.len(), (prefix.len() * 8).div_ceil(6), "{shown}");
            assert!(after.trim_end_matches('=').len() <= 1, "{shown}");
        }
    }

    #[test]
    fn secrets_are_redacted_in_answers_for_plugins() {
        let redactor = redactor(&["Hush-hush", "rainbond"]);
        let output = |stdout: &str, stderr: &str| {
            Ok(Fact::Query(Output {
                status: 0,
                stdout: stdout.into(),
                stderr: stderr.into(),
                truncated: false,
            }))
        };
        assert_eq!(
            redactor.answer(output("k=Hush-hush\n", "Hush-hush?")),
            output("k=(secret)\n", "(secret)?")
        );
        let file = |content: &str| {
            Ok(Fact::File(Some(FileFact {
                mode: 0o600,
                owner: "root".into(),
                group: "root".into(),
                size_bytes: 9,
                sha256: "x".into(),
                content: content.into(),
            })))
        };
        assert_eq!(redactor.answer(file("Hush-hush")), file("(secret)"));
        // A value that looks like a word stays for plugins, which need paths, but not for people.
        assert_eq!(
            redactor.answer(file("/srv/rainbond")),
            file("/srv/rainbond")
        );
        assert_eq!(redactor.text("/srv/rainbond".into()), "/srv/(secret)");
    }
}
