//! Checks that every dependency may be used and shipped under a licence that this project allows.

use serde_json::Value;

/// SPDX identifiers. All of them let a program under Apache-2.0 include the code.
const ALLOWED: &[&str] = &[
    "Apache-2.0",
    "Apache-2.0 WITH LLVM-exception",
    "BSD-2-Clause",
    "BSD-3-Clause",
    "BSL-1.0",
    "ISC",
    "MIT",
    "MIT-0",
    "Unicode-3.0",
    "Zlib",
];

/// Packages with only a licence file, each with the version whose file was read, and its licence.
const READ: [(&str, &str, &str); 1] = [("libyaml-safer", "0.3.0", "MIT")];

/// Returns one line for each package whose licence is not allowed.
///
/// `metadata` is what `cargo metadata --format-version 1 --locked` prints.
pub fn check(metadata: &Value) -> Vec<String> {
    let packages = metadata["packages"].as_array();
    packages
        .expect("cargo metadata lists packages")
        .iter()
        .filter_map(|package| {
            let name = package["name"].as_str().unwrap_or("?");
            let version = package["version"].as_str().unwrap_or("?");
            let read = READ.iter().find(|it| (it.0, it.1) == (name, version));
            let problem = match package["license"].as_str().or(read.map(|it| it.2)) {
                None => "has no `license` field; read its licence file".to_owned(),
                Some(expression) => match is_allowed(expression) {
                    Some(true) => return None,
                    Some(false) => format!("has the licence `{expression}`, which is not allowed"),
                    None => format!("has the licence `{expression}`, which is not valid SPDX"),
                },
            };
            Some(format!("{name} {version} {problem}"))
        })
        .collect()
}

/// Whether the allowed licences satisfy an SPDX expression; `None` if it is not valid.
fn is_allowed(expression: &str) -> Option<bool> {
    // Before SPDX expressions, crates wrote `MIT/Apache-2.0`.
    let spaced = expression
        .replace('/', " OR ")
        .replace('(', " ( ")
        .replace(')', " ) ");
    let mut words: Vec<&str> = spaced.split_whitespace().rev().collect();
    let allowed = any(&mut words)?;
    words.is_empty().then_some(allowed)
}

/// `A OR B`. The words are in reverse order: the next one is the last.
fn any(words: &mut Vec<&str>) -> Option<bool> {
    let mut allowed = all(words)?;
    while words.pop_if(|word| *word == "OR").is_some() {
        allowed |= all(words)?;
    }
    Some(allowed)
}

/// `A AND B`, which binds more tightly than `OR`.
fn all(words: &mut Vec<&str>) -> Option<bool> {
    let mut allowed = one(words)?;
    while words.pop_if(|word| *word == "AND").is_some() {
        allowed &= one(words)?;
    }
    Some(allowed)
}

/// `(A)`, `A` or `A WITH exception`.
fn one(words: &mut Vec<&str>) -> Option<bool> {
    match words.pop()? {
        "(" => {
            let allowed = any(words)?;
            (words.pop()? == ")").then_some(allowed)
        }
        ")" | "OR" | "AND" | "WITH" => None,
        licence if words.pop_if(|word| *word == "WITH").is_some() => {
            let exception = words.pop()?;
            Some(ALLOWED.contains(&format!("{licence} WITH {exception}").as_str()))
        }
        licence => Some(ALLOWED.contains(&licence)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn one_allowed_choice_is_enough() {
        for expression in [
            "MIT",
            "MIT/Apache-2.0",
            "LGPL-2.1-or-later OR MIT",
            "(GPL-3.0-only OR Apache-2.0) AND ISC",
            "Apache-2.0 WITH LLVM-exception",
            // AND binds more tightly.
            "MIT OR GPL-3.0-only AND ISC",
        ] {
            assert_eq!(is_allowed(expression), Some(true), "{expression}");
        }
    }

    #[test]
    fn all_joined_licences_must_be_allowed() {
        for expression in [
            "GPL-3.0-only",
            "MIT AND GPL-3.0-only",
            "(MIT OR ISC) AND GPL-3.0-only",
            "GPL-2.0-only WITH Classpath-exception-2.0",
            // Only listed exceptions are allowed.
            "MIT WITH LLVM-exception",
        ] {
            assert_eq!(is_allowed(expression), Some(false), "{expression}");
        }
    }

    #[test]
    fn invalid_expressions_are_refused() {
        for expression in [
            "", "MIT ISC", "(MIT", "MIT)", "MIT OR", "AND MIT", "MIT WITH",
        ] {
            assert_eq!(is_allowed(expression), None, "{expression}");
        }
    }

    #[test]
    fn a_finding_names_the_package_and_its_licence() {
        let metadata = json!({ "packages": [
            { "name": "good", "version": "1.0.0", "license": "MIT" },
            { "name": "bad", "version": "2.1.0", "license": "GPL-3.0-only" },
            { "name": "none", "version": "0.1.0", "license": null },
        ]});
        assert_eq!(
            check(&metadata),
            [
                "bad 2.1.0 has the licence `GPL-3.0-only`, which is not allowed",
                "none 0.1.0 has no `license` field; read its licence file",
            ]
        );
    }
}
