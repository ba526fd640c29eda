//! The environment variables. No other module reads them.

use std::ffi::OsString;
use std::path::PathBuf;

use arcus_engine::{Error, Kind};
use secrecy::SecretString;

#[derive(Clone)]
pub struct Environment {
    variables: Vec<(String, OsString)>,
}

impl Environment {
    /// Reads the variables. Skips names that are not UTF-8.
    pub fn read() -> Self {
        Self {
            variables: std::env::vars_os()
                .filter_map(|(name, value)| Some((name.into_string().ok()?, value)))
                .collect(),
        }
    }

    #[cfg(test)]
    pub fn of(variables: &[(&str, &str)]) -> Self {
        Self {
            variables: variables
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).into()))
                .collect(),
        }
    }

    #[cfg(test)]
    pub fn with(mut self, name: &str, value: &std::ffi::OsStr) -> Self {
        self.variables.push((name.into(), value.into()));
        self
    }

    /// The value of a variable. An empty variable counts as not set.
    pub fn get(&self, name: &str) -> Option<&OsString> {
        self.variables
            .iter()
            .find(|(known, value)| known == name && !value.is_empty())
            .map(|(_, value)| value)
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name)?.to_str()
    }

    /// The value of the first of these variables that is set.
    fn first(&self, names: [&str; 3]) -> Option<&str> {
        names.into_iter().find_map(|name| self.text(name))
    }

    /// All variables that are valid UTF-8.
    pub fn texts(&self) -> impl Iterator<Item = (String, String)> {
        self.variables
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), value.to_str()?.to_owned())))
    }

    /// Refuses invalid bytes: without the secret, or with other bytes, a login would fail for no visible reason.
    pub fn secret(&self, name: &str) -> Result<Option<SecretString>, Error> {
        match (self.get(name), self.text(name)) {
            (Some(_), None) => {
                let message = format!("the secret in the variable {name} is not UTF-8");
                Err(Error::new(Kind::Input, "cli.binding", message)
                    .help("set it again, in a terminal with UTF-8"))
            }
            (_, text) => Ok(text.map(SecretString::from)),
        }
    }

    /// Variables with a prefix, by the rest of their names.
    /// The prefix `ARCUS_SECRET_` finds `ARCUS_SECRET_AUTH_PASS` as `AUTH_PASS`.
    pub fn with_prefix<'a>(
        &'a self,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a OsString)> {
        self.variables
            .iter()
            .filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value)))
            .filter(|(name, _)| !name.is_empty())
    }

    /// Variables for programs that the operator configures: all except `ARCUS_*`, which may hold passwords.
    pub fn for_hooks(&self) -> Vec<(String, OsString)> {
        self.variables
            .iter()
            .filter(|(name, _)| !name.starts_with("ARCUS_"))
            .cloned()
            .collect()
    }

    /// <https://no-color.org>
    pub fn no_color(&self) -> bool {
        self.get("NO_COLOR").is_some()
    }

    /// Whether the terminal can only append lines, so it cannot show progress rows.
    pub fn is_dumb(&self) -> bool {
        self.text("TERM") == Some("dumb")
    }

    /// Whether the locale uses UTF-8. A missing locale counts as UTF-8.
    pub fn is_unicode(&self) -> bool {
        let locale = self.first(["LC_ALL", "LC_CTYPE", "LANG"]);
        locale.is_none_or(|locale| {
            let locale = locale.to_ascii_lowercase();
            locale.contains("utf-8") || locale.contains("utf8")
        })
    }

    /// Whether the locale's language for messages is Chinese.
    pub fn is_chinese(&self) -> bool {
        let locale = self.first(["LC_ALL", "LC_MESSAGES", "LANG"]);
        locale.is_some_and(|locale| locale.starts_with("zh"))
    }

    pub fn home(&self) -> Option<PathBuf> {
        self.get("HOME")
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    }

    pub fn cache(&self) -> Option<PathBuf> {
        self.folder("XDG_CACHE_HOME", ".cache")
    }

    pub fn approvals(&self) -> Option<PathBuf> {
        Some(self.state()?.join("approvals"))
    }

    pub fn accepted_keys(&self) -> Option<PathBuf> {
        Some(self.state()?.join("accepted-host-keys"))
    }

    fn state(&self) -> Option<PathBuf> {
        self.folder("XDG_STATE_HOME", ".local/state")
    }

    /// File with the operator's policy for plugins, for all clusters.
    pub fn policy(&self) -> Option<PathBuf> {
        Some(
            self.folder("XDG_CONFIG_HOME", ".config")?
                .join("policy.toml"),
        )
    }

    /// The operator's folder for Arcus, below that of a variable. `usual`: its default in their home.
    fn folder(&self, variable: &str, usual: &str) -> Option<PathBuf> {
        let given = self
            .get(variable)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute());
        given
            .or_else(|| Some(self.home()?.join(usual)))
            .map(|path| path.join("arcus"))
    }

    /// Folder in which cargo stores the sources of dependencies.
    pub fn cargo_home(&self) -> Option<PathBuf> {
        self.get("CARGO_HOME")
            .map(PathBuf::from)
            .or_else(|| Some(self.home()?.join(".cargo")))
    }

    /// Login name of the operator, for the lock and the journal.
    pub fn user(&self) -> String {
        let named = self.first(["SUDO_USER", "USER", "LOGNAME"]);
        let unnamed = || match rustix::process::geteuid() {
            id if id.is_root() => "root".to_owned(),
            id => format!("uid {}", id.as_raw()),
        };
        named.map_or_else(unnamed, str::to_owned)
    }

    /// The operator, as approvals and pinned host keys name them.
    pub fn operator(&self) -> String {
        format!("{}@{}", self.user(), host())
    }
}

/// Name of this machine, for the lock and the journal.
pub fn host() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}

/// Converts the name of a variable to that of a secret or artifact: `AUTH_PASS` to `auth-pass`.
pub fn binding_name(variable: &str) -> String {
    variable.to_ascii_lowercase().replace('_', "-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_variables_and_empty_names_are_ignored() {
        let environment = Environment::of(&[
            ("NO_COLOR", ""),
            ("ARCUS_SECRET_AUTH_PASS", "x"),
            ("ARCUS_SECRET_", "y"),
        ]);
        assert!(!environment.no_color());
        let secrets: Vec<_> = environment
            .with_prefix("ARCUS_SECRET_")
            .map(|(name, _)| binding_name(name))
            .collect();
        assert_eq!(secrets, ["auth-pass"]);
    }

    #[test]
    fn hooks_do_not_get_arcus_passwords() {
        let environment =
            Environment::of(&[("ARCUS_PASSWORD", "hush"), ("PDU_TOKEN", "the hook's own")]);
        assert_eq!(
            environment.for_hooks(),
            [("PDU_TOKEN".to_owned(), "the hook's own".into())]
        );
    }

    #[test]
    fn the_cache_follows_xdg_cache_home() {
        assert_eq!(
            Environment::of(&[("HOME", "/h")]).cache(),
            Some("/h/.cache/arcus".into())
        );
        assert_eq!(
            Environment::of(&[("HOME", "/h"), ("XDG_CACHE_HOME", "/c")]).cache(),
            Some("/c/arcus".into())
        );
        assert_eq!(
            Environment::of(&[("HOME", "/h"), ("XDG_CACHE_HOME", "relative")]).cache(),
            Some("/h/.cache/arcus".into())
        );
        assert_eq!(Environment::of(&[]).cache(), None);
    }

    #[test]
    fn approvals_follow_xdg_state_home() {
        assert_eq!(
            Environment::of(&[("HOME", "/h")]).approvals(),
            Some("/h/.local/state/arcus/approvals".into())
        );
        assert_eq!(
            Environment::of(&[("HOME", "/h"), ("XDG_STATE_HOME", "/s")]).approvals(),
            Some("/s/arcus/approvals".into())
        );
        assert_eq!(
            Environment::of(&[("XDG_STATE_HOME", "relative")]).approvals(),
            None
        );
    }

    #[test]
    fn the_locale_decides_the_language() {
        let is_chinese = |variables| Environment::of(variables).is_chinese();
        assert!(is_chinese(&[("LANG", "zh_CN.UTF-8")]));
        assert!(!is_chinese(&[
            ("LANG", "zh_CN.UTF-8"),
            ("LC_ALL", "C.UTF-8")
        ]));
        assert!(!is_chinese(&[]));
    }

    #[test]
    fn the_locale_decides_whether_output_is_unicode() {
        assert!(Environment::of(&[]).is_unicode());
        assert!(Environment::of(&[("LANG", "de_DE.UTF-8")]).is_unicode());
        assert!(!Environment::of(&[("LC_ALL", "C"), ("LANG", "de_DE.UTF-8")]).is_unicode());
    }
}
