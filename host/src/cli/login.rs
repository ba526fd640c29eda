//! The operator's SSH login: keys, agent and passwords, from flags, the environment, files or prompts.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use arcus_engine::{Error, Kind};
use arcus_node::{Hidden, Identity, Login, Prompt, Wanted};
use async_trait::async_trait;
use secrecy::SecretString;
use tokio::sync::Mutex;

use crate::cli::args::Reach;
use crate::cli::console::Console;
use crate::cli::environment::Environment;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Keys in `~/.ssh` that are tried if the operator names none.
const DEFAULT_KEYS: [&str; 3] = ["id_ed25519", "id_ecdsa", "id_rsa"];

/// The keys that the operator has named.
pub fn named_identities(reach: &Reach, environment: &Environment) -> Vec<PathBuf> {
    if !reach.identities.is_empty() {
        return reach.identities.clone();
    }
    environment
        .get("ARCUS_IDENTITY")
        .into_iter()
        .flat_map(std::env::split_paths)
        .filter(|path| path != Path::new(""))
        .collect()
}

/// Collects the login. Does not ask for secrets yet.
pub fn login(reach: &Reach, environment: &Environment, console: &Console) -> Result<Login, Error> {
    let named = named_identities(reach, environment);
    let identities = if named.is_empty() {
        let home = environment.home();
        let paths = home
            .iter()
            .flat_map(|home| DEFAULT_KEYS.map(|name| home.join(".ssh").join(name)));
        paths
            .map(|path| Identity::File {
                path,
                explicit: false,
            })
            .collect()
    } else {
        named
            .into_iter()
            .map(|path| Identity::File {
                path,
                explicit: true,
            })
            .collect()
    };
    let password = match &reach.password_file {
        Some(path) => Some(secret_file(path)?.first_line),
        None => environment.secret("ARCUS_PASSWORD")?,
    };
    for (flag, wanted) in [
        ("--ask-pass", reach.ask_pass),
        ("--ask-sudo-pass", reach.ask_sudo_pass),
    ] {
        if wanted && !console.terminal().person {
            return Err(Error::new(
                Kind::Input,
                "cli.nobody-to-ask",
                format!("{flag} needs a terminal"),
            )
            .help("without a terminal: --password-file, ARCUS_PASSWORD, ARCUS_SUDO_PASSWORD"));
        }
    }
    Ok(Login {
        identities,
        agent: if reach.no_agent {
            None
        } else {
            environment.get("SSH_AUTH_SOCK").map(PathBuf::from)
        },
        password: reach.ask_pass || password.is_some(),
        prompt: Arc::new(PasswordPrompt {
            console: console.clone(),
            ask_password: reach.ask_pass,
            ask_sudo: reach.ask_sudo_pass,
            password,
            sudo: environment.secret("ARCUS_SUDO_PASSWORD")?,
            answers: Mutex::default(),
        }),
    })
}

/// A file with a secret.
pub struct SecretFile {
    pub first_line: SecretString,
    /// If further lines have text.
    pub whole: Option<Hidden>,
}

/// Fails if other users can read the file.
pub fn secret_file(path: &Path) -> Result<SecretFile, Error> {
    use std::os::unix::fs::MetadataExt as _;
    let shown = path.display();
    let unusable = |error: std::io::Error| {
        Error::new(
            Kind::Input,
            "cli.secret-file",
            format!("cannot read {shown}: {error}"),
        )
        .help("give the path of a file with the secret")
    };
    let metadata = std::fs::metadata(path).map_err(unusable)?;
    if metadata.is_file() && metadata.mode() & 0o077 != 0 {
        return Err(Error::new(
            Kind::Input,
            "cli.secret-file-open",
            format!(
                "other users can read the secret in {shown} (mode {:04o})",
                metadata.mode() & 0o7777
            ),
        )
        .help(format!("chmod 600 {shown}")));
    }
    let bytes = std::fs::read(path).map_err(unusable)?;
    let text = arcus_plan::text::decode(bytes.clone());
    let line = text.lines().next().unwrap_or_default();
    if line.contains(char::REPLACEMENT_CHARACTER) {
        let invalid = unusable(std::io::Error::other("its first line is not UTF-8"));
        return Err(invalid.help("save the file as UTF-8"));
    }
    // Invalid bytes stay, so that they are refused where the whole file is used.
    let whole = match text.contains(char::REPLACEMENT_CHARACTER) {
        true => &bytes,
        false => text.as_bytes(),
    };
    let has_more = text.lines().skip(1).any(|it| !it.trim().is_empty());
    Ok(SecretFile {
        first_line: line.to_owned().into(),
        whole: has_more.then(|| Hidden::new(whole)),
    })
}

/// Provides passwords during the login. Prompts once for each, one prompt at a time.
struct PasswordPrompt {
    console: Console,
    ask_password: bool,
    ask_sudo: bool,
    password: Option<SecretString>,
    sudo: Option<SecretString>,
    /// Answers so far. None: the operator gave no answer.
    answers: Mutex<HashMap<Question, Option<SecretString>>>,
}

/// A secret to prompt for. All nodes share the password, so there is one prompt for it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Question {
    Passphrase(PathBuf),
    Password,
    Sudo,
}

impl PasswordPrompt {
    async fn ask(&self, question: Question) -> Option<SecretString> {
        let mut answers = self.answers.lock().await;
        if let Some(known) = answers.get(&question) {
            return known.clone();
        }
        let text = match &question {
            Question::Passphrase(path) => safe!(
                "Passphrase of {}",
                Untrusted::line(&path.display().to_string())
            ),
            Question::Password => safe!("Login password"),
            Question::Sudo => safe!("sudo password"),
        };
        let console = self.console.clone();
        let answer = tokio::task::spawn_blocking(move || console.ask_hidden(text))
            .await
            .ok()
            .flatten();
        answers.insert(question, answer.clone());
        answer
    }
}

#[async_trait]
impl Prompt for PasswordPrompt {
    async fn secret(&self, wanted: &Wanted) -> Option<SecretString> {
        match wanted {
            Wanted::Passphrase { path } => self.ask(Question::Passphrase(path.clone())).await,
            Wanted::Password { .. } if self.ask_password => self.ask(Question::Password).await,
            Wanted::Password { .. } => self.password.clone(),
            Wanted::Sudo { .. } => match (&self.sudo, self.ask_sudo) {
                (_, true) => self.ask(Question::Sudo).await,
                (Some(sudo), false) => Some(sudo.clone()),
                (None, false) if self.ask_password => self.ask(Question::Password).await,
                (None, false) => self.password.clone(),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use secrecy::ExposeSecret as _;

    use super::*;

    fn first_line(path: &Path) -> Result<SecretString, Error> {
        secret_file(path).map(|it| it.first_line)
    }
    use crate::cli::args::Format;
    use crate::cli::console::Terminal;

    fn console() -> Console {
        Console::new(Format::Text, true, Terminal::none())
    }

    fn paths(login: &Login) -> Vec<(String, bool)> {
        let path = |identity: &Identity| match identity {
            Identity::File { path, explicit } => (path.display().to_string(), *explicit),
            Identity::Text { name, .. } => (name.clone(), true),
        };
        login.identities.iter().map(path).collect()
    }

    #[test]
    fn named_keys_replace_the_default_keys() {
        let environment = Environment::of(&[("HOME", "/h")]);
        let usual = login(&Reach::default(), &environment, &console()).unwrap();
        assert_eq!(paths(&usual)[0], ("/h/.ssh/id_ed25519".to_owned(), false));
        let environment = Environment::of(&[
            ("HOME", "/h"),
            ("ARCUS_IDENTITY", "/a:/b"),
            ("SSH_AUTH_SOCK", "/s"),
        ]);
        let named = login(&Reach::default(), &environment, &console()).unwrap();
        assert_eq!(
            paths(&named),
            [("/a".to_owned(), true), ("/b".to_owned(), true)]
        );
        assert_eq!(named.agent, Some("/s".into()));
        let reach = Reach {
            identities: vec!["/c".into()],
            no_agent: true,
            ..Reach::default()
        };
        let flags = login(&reach, &environment, &console()).unwrap();
        assert_eq!(
            (paths(&flags), flags.agent.is_none()),
            (vec![("/c".to_owned(), true)], true)
        );
    }

    #[tokio::test]
    async fn sudo_uses_the_login_password_by_default() {
        let ask = |environment: Environment| async move {
            let login = login(&Reach::default(), &environment, &console()).unwrap();
            let wanted = Wanted::Sudo {
                node: "n".into(),
                user: "u".into(),
            };
            (
                login.password,
                login
                    .prompt
                    .secret(&wanted)
                    .await
                    .map(|secret| secret.expose_secret().to_owned()),
            )
        };
        assert_eq!(ask(Environment::of(&[])).await, (false, None));
        assert_eq!(
            ask(Environment::of(&[("ARCUS_PASSWORD", "p")])).await,
            (true, Some("p".into()))
        );
        assert_eq!(
            ask(Environment::of(&[
                ("ARCUS_PASSWORD", "p"),
                ("ARCUS_SUDO_PASSWORD", "s")
            ]))
            .await,
            (true, Some("s".into()))
        );
    }

    #[test]
    fn a_password_file_must_be_private() {
        let temp = tempfile::tempdir().unwrap();
        let path = temp.path().join("p");
        std::fs::write(&path, "secret\nmore").unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
        assert_eq!(
            first_line(&path).unwrap_err().troubles[0].code,
            "cli.secret-file-open"
        );
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        assert_eq!(first_line(&path).unwrap().expose_secret(), "secret");
    }

    #[test]
    fn a_password_is_the_same_however_it_was_saved() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |bytes: &[u8]| {
            std::fs::write(&file, bytes).unwrap();
            first_line(file.path())
        };
        for saved in ["\u{feff}密\r\n".as_bytes(), b"\xff\xfe\xc6\x5b\r\0\n\0"] {
            assert_eq!(read(saved).unwrap().expose_secret(), "密");
        }
        let in_gbk = read(b"\xc3\xdc\n").unwrap_err();
        assert_eq!(in_gbk.troubles[0].code, "cli.secret-file");
    }

    #[test]
    fn a_prompt_needs_a_terminal() {
        let reach = Reach {
            ask_pass: true,
            ..Reach::default()
        };
        assert_eq!(
            login(&reach, &Environment::of(&[]), &console())
                .err()
                .unwrap()
                .troubles[0]
                .code,
            "cli.nobody-to-ask"
        );
    }
}
