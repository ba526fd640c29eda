//! Names what others lose when a step replaces or removes a file that Arcus did not write. The operator accepts each by
//! its name.

use arcus_contract::actions::{Action, Step};
use arcus_contract::facts::{Answer, Fact};
use arcus_contract::files::Part;

use crate::file_match::{Contents, body};

/// Addresses, ports, exports, mount points and units that the node has because of the current file, and that the new
/// content does not name. `answers` belong to [`crate::status::requests`].
pub fn replaced(step: &Step, answers: &[Answer], contents: &dyn Contents) -> Vec<String> {
    let provided = answers.iter().filter_map(|answer| match answer {
        Ok(Fact::FileChange(change)) => Some(&change.provides),
        _ => None,
    });
    let mut lost = Vec::from_iter(provided.flatten().cloned());
    let new = match &step.action {
        Action::Absent(_) => Vec::new(),
        // Only read if it matters: an artifact can have gigabytes.
        Action::File(file) if file.part == Part::Whole && !lost.is_empty() => {
            body(&file.content, contents).unwrap_or_default()
        }
        _ => return Vec::new(),
    };
    let new = String::from_utf8_lossy(&new);
    lost.retain(|name| !names(&new, name));
    lost
}

/// Whether the text has this name as a word of its own: `10.0.0.1/24` names `10.0.0.1`, but `10.0.0.10` does not. A port
/// is named without its protocol.
fn names(text: &str, name: &str) -> bool {
    let name = match name.split_once('/') {
        Some((port, "tcp" | "udp")) if !port.is_empty() => port,
        _ => name,
    };
    let path = name.starts_with('/');
    let continues = |next: Option<char>| {
        next.is_some_and(|c| {
            c.is_alphanumeric() || matches!(c, '.' | '-' | '_') || path && c == '/'
        })
    };
    text.match_indices(name).any(|(at, _)| {
        !continues(text[..at].chars().next_back())
            && !continues(text[at + name.len()..].chars().next())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file_match::Plain;
    use crate::samples::step;
    use arcus_contract::facts::FileChange;
    use arcus_contract::files::{Content, File, Piece};

    fn lost(action: Action, provides: &[&str]) -> Vec<String> {
        let change = FileChange {
            provides: provides.iter().map(ToString::to_string).collect(),
            ..FileChange::default()
        };
        let answers = [Ok(Fact::File(None)), Ok(Fact::FileChange(change))];
        replaced(&step("configure:one", "one", action), &answers, &Plain)
    }

    fn file(part: Part, text: &str) -> Action {
        Action::File(File {
            path: "/etc/x.conf".into(),
            part,
            content: Content::Pieces(vec![Piece::Text(text.into())]),
            mode: 0o644,
            owner: "root".into(),
            group: "root".into(),
            keep_original: false,
        })
    }

    #[test]
    fn names_that_the_new_content_does_not_have_are_lost() {
        let provides = ["10.0.0.5", "10.0.0.50", "/srv/a", "fd00::5", "80/tcp"];
        for (text, left) in [
            ("", &provides[..]),
            (
                "10.0.0.50/24 dev eth0",
                &["10.0.0.5", "/srv/a", "fd00::5", "80/tcp"][..],
            ),
            ("10.0.0.5:80 [fd00::5]:80", &["10.0.0.50", "/srv/a"][..]),
            (
                "/srv/a/b 10.0.0.5 110.0.0.50 8080",
                &["10.0.0.50", "/srv/a", "fd00::5", "80/tcp"][..],
            ),
            (
                "/srv/a *(rw)",
                &["10.0.0.5", "10.0.0.50", "fd00::5", "80/tcp"][..],
            ),
        ] {
            assert_eq!(lost(file(Part::Whole, text), &provides), left, "{text:?}");
        }
        assert_eq!(
            lost(Action::Absent("/etc/x.conf".into()), &provides),
            provides
        );
    }

    #[test]
    fn a_change_of_a_part_takes_nothing_away() {
        assert!(lost(file(Part::Block("arcus".into()), ""), &["10.0.0.5"]).is_empty());
        assert!(lost(Action::Wait, &["10.0.0.5"]).is_empty());
    }

    #[test]
    fn a_new_artifact_is_not_read() {
        use crate::file_match::tests::Large;
        let mut action = file(Part::Whole, "");
        if let Action::File(file) = &mut action {
            file.content = Content::Artifact("images".into());
        }
        let answers = [
            Ok(Fact::File(None)),
            Ok(Fact::FileChange(FileChange::default())),
        ];
        assert!(replaced(&step("copy:one", "one", action), &answers, &Large).is_empty());
    }
}
