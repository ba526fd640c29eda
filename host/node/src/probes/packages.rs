//! Installed packages. One call of dpkg or rpm for all of them.
use std::collections::HashMap;

use arcus_contract::facts::Fact;

use super::{ProbeScript, fact, missing_tool};
use crate::library::Piece;
use crate::quote;

pub fn render(all: &mut ProbeScript, packages: &[(usize, String)]) {
    if packages.is_empty() {
        return;
    }
    let (id, packages) = (all.ids(1), packages.to_vec());
    let mut names: Vec<&str> = packages.iter().map(|(_, name)| name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    all.line(
        Piece::Packages,
        &format!("packages {id} {}", quote::words(names)),
    );
    all.parser(move |parts| {
        let found = parts.get(id).and_then(|part| {
            if part.status == 0 {
                Ok(installed(&part.text()))
            } else {
                Err(missing_tool())
            }
        });
        packages
            .into_iter()
            .flat_map(|(at, name)| {
                let bare = name.split(':').next().unwrap_or_default().to_owned();
                let answer = found.clone().and_then(|found| {
                    let version = found.versions.get(&bare).cloned();
                    // dpkg and rpm name the packages that are not installed. Other output is an error.
                    if version.is_some() || found.not_installed.contains(&name) {
                        Ok(version)
                    } else {
                        Err(super::unreadable(&found.error))
                    }
                });
                fact(vec![at], answer.map(Fact::Package))
            })
            .collect()
    });
}

#[derive(Clone, Default)]
struct Found {
    versions: HashMap<String, String>,
    not_installed: Vec<String>,
    error: String,
}

fn installed(text: &str) -> Found {
    let mut found = Found::default();
    for line in text.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words.as_slice() {
            ["install" | "hold", "ok", "installed", name, version] => {
                found.versions.insert((*name).into(), (*version).into());
            }
            // Removed, or not completely installed.
            [_, _, _, name, ..]
                if line.starts_with("deinstall ")
                    || line.starts_with("unknown ")
                    || line.starts_with("install ")
                    || line.starts_with("purge ") =>
            {
                found.not_installed.push((*name).into());
            }
            ["dpkg-query:", "no", "packages", "found", "matching", name] => {
                found.not_installed.push((*name).into())
            }
            ["package", name, "is", "not", "installed"] => found.not_installed.push((*name).into()),
            _ => found.error = line.into(),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_of_dpkg_and_rpm() {
        let found = installed(
            "install ok installed keepalived 1:2.2.7-1+b2\ndeinstall ok config-files nginx 1.22\nunknown ok not-installed awk \ndpkg-query: no packages found matching nonesuch\ninstall ok half-configured x 1\nhold ok installed held 3\npackage foo is not installed\n",
        );
        assert_eq!(found.versions["keepalived"], "1:2.2.7-1+b2");
        assert_eq!(found.versions["held"], "3");
        for name in ["nginx", "awk", "nonesuch", "x", "foo"] {
            assert!(found.not_installed.contains(&name.to_owned()), "{name}");
        }
        assert_eq!(
            installed("rpmdb: cannot open Packages index").error,
            "rpmdb: cannot open Packages index"
        );
    }
}
