//! Calls of shell functions, written word by word. Every word is checked or quoted.
use arcus_contract::types::Problem;

use crate::{Expect, quote};

/// A call of a shell function, or a command.
#[derive(Default)]
pub struct Call(String);

impl Call {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Adds a word as it is: the caller knows that it needs no quotes.
    pub fn plain(&mut self, text: &str) -> &mut Self {
        // After `name=` of `key`, the value follows without a space.
        if !self.0.is_empty() && !self.0.ends_with('=') {
            self.0.push(' ');
        }
        self.0.push_str(text);
        self
    }

    /// Starts a named argument, `name=`. The next word is its value.
    pub fn key(&mut self, name: &str) -> &mut Self {
        self.plain(name);
        self.0.push('=');
        self
    }

    pub fn number(&mut self, number: u64) -> &mut Self {
        self.plain(&number.to_string())
    }

    pub fn flag(&mut self, flag: bool) -> &mut Self {
        self.plain(if flag { "1" } else { "0" })
    }

    /// Permission bits, for example 0644.
    pub fn mode(&mut self, mode: u32) -> &mut Self {
        self.plain(&format!("{mode:04o}"))
    }

    pub fn word(&mut self, text: &str) -> &mut Self {
        self.plain(&quote::word(text))
    }

    /// Any text without control characters.
    pub fn text(&mut self, text: &str) -> Result<&mut Self, Problem> {
        if text.chars().any(char::is_control) {
            return Err(bad(&format!("{text:?} has control characters")));
        }
        Ok(self.word(text))
    }

    /// The name of a user, group, unit or source. A tool must not take it for an option.
    pub fn name(&mut self, text: &str) -> Result<&mut Self, Problem> {
        if text.is_empty() || text.starts_with('-') {
            return Err(bad(&format!("{text:?} is not a name")));
        }
        self.text(text)
    }

    /// The name of a network interface.
    pub fn interface(&mut self, name: &str) -> Result<&mut Self, Problem> {
        if name.is_empty()
            || name.len() > 15
            || name.starts_with(['-', '.'])
            || !name
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b"-_.@:".contains(&b))
        {
            return Err(bad(&format!(
                "{name:?} is not the name of a network interface"
            )));
        }
        Ok(self.word(name))
    }

    /// An absolute path, except `/`.
    pub fn path(&mut self, path: &str) -> Result<&mut Self, Problem> {
        if !quote::is_clean_path(path) || path == "/" {
            return Err(bad(&format!("{path:?} is not a clean absolute path")));
        }
        Ok(self.word(path))
    }

    /// A program and its arguments.
    pub fn argv(&mut self, argv: &[String]) -> Result<&mut Self, Problem> {
        if argv.is_empty()
            || argv[0].is_empty()
            || argv[0].starts_with('-')
            || !argv.iter().all(|word| quote::is_argument(word))
        {
            return Err(bad("a command has no program, or a NUL in an argument"));
        }
        for (index, word) in argv.iter().enumerate() {
            // The program is always quoted: it must not be a keyword, an alias or an assignment.
            if index == 0 {
                self.plain(&format!("'{}'", word.replace('\'', "'\\''")))
            } else {
                self.word(word)
            };
        }
        Ok(self)
    }

    /// What must be at a path before it is changed.
    pub fn expect(&mut self, expect: &Expect) -> Result<&mut Self, Problem> {
        match expect {
            Expect::Absent => Ok(self.plain("absent")),
            Expect::Any => Ok(self.plain("any")),
            Expect::Digest(digest)
                if digest.len() == 64
                    && digest
                        .bytes()
                        .all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b)) =>
            {
                Ok(self.plain(digest))
            }
            Expect::Digest(digest) => Err(bad(&format!("{digest:?} is not a SHA-256"))),
        }
    }
}

/// A command as text for a shell.
pub fn command(argv: &[String]) -> Result<String, Problem> {
    let mut call = Call::default();
    call.argv(argv)?;
    Ok(call.0)
}

/// Checks the name and version of a package. `apt-get` reads a trailing `-` as "remove", and also
/// accepts patterns and files.
pub fn package<'a>(name: &'a str, version: Option<&'a str>) -> Result<(&'a str, &'a str), Problem> {
    let plain = |text: &str, more: &str| {
        text.bytes()
            .all(|b| b.is_ascii_alphanumeric() || more.bytes().any(|m| m == b))
    };
    let first = name
        .bytes()
        .next()
        .is_some_and(|b| b.is_ascii_alphanumeric());
    if !first || !plain(name, "+.-_") || name.ends_with(['-', '+']) && !name.ends_with("++") {
        return Err(bad(&format!("{name:?} is not the plain name of a package")));
    }
    let version = version.unwrap_or_default();
    if !plain(version.strip_suffix("-*").unwrap_or(version), "+.-~:_^") || version.starts_with('-')
    {
        return Err(bad(&format!("{version:?} is not a version of a package")));
    }
    Ok((name, version))
}

/// A change that is refused before it is sent.
pub fn bad(message: &str) -> Problem {
    Problem::new("change.bad", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_names_are_plain() {
        for good in [
            "keepalived",
            "libstdc++",
            "g++",
            "python3.11",
            "glusterfs-server",
        ] {
            assert!(package(good, None).is_ok(), "{good}");
        }
        for bad in [
            "",
            "-y",
            "foo-",
            "foo+",
            "./x.deb",
            "http://x",
            "foo/suite",
            "foo*",
            "a b",
            "foo=1",
        ] {
            assert!(package(bad, None).is_err(), "{bad}");
        }
        assert!(package("a", Some("1:2.3-4~bpo+1")).is_ok());
        assert!(package("a", Some("1 --force")).is_err());
    }

    #[test]
    fn named_arguments_are_quoted() {
        let mut call = Call::default();
        call.plain("f").key("a").word("x=y z").key("b").word("");
        call.key("c").word("it's").key("d").number(1);
        assert_eq!(call.as_str(), r"f a='x=y z' b='' c='it'\''s' d=1");
    }
}
