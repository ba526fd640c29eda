//! Artifacts and secrets for plugins, from `--artifact` and `--secret` or environment variables.
//! The cluster file cannot set them, because it is shared and not trusted.

use std::path::{Path, PathBuf};

use arcus_engine::{Bindings, Error, Kind};
use arcus_node::Hidden;
use secrecy::{ExposeSecret as _, SecretString};

use crate::cli::archive;
use crate::cli::args::Bind;
use crate::cli::console::Console;
use crate::cli::environment::{Environment, binding_name};
use crate::cli::login::secret_file;
use crate::cli::registries::Publishers;
use crate::cli::untrusted::Untrusted;
use crate::safe;

/// Collects all artifacts and secrets. Flags win over the environment. Prompts for secrets with the source `prompt`.
pub fn bindings(
    bind: &Bind,
    environment: &Environment,
    console: &Console,
) -> Result<Bindings, Error> {
    if bind.bundle.is_some() {
        console.say(safe!("checking the bundle"));
    }
    let mut bindings = Bindings {
        built_in: arcus_embedded::artifacts(),
        bundle: bind.bundle.as_deref().map(bundle).transpose()?,
        internet: Some(std::sync::Arc::new(Publishers::of(environment))),
        ..Bindings::default()
    };
    for (name, path) in environment.with_prefix("ARCUS_ARTIFACT_") {
        bindings.artifacts.insert(
            binding_name(name),
            artifact(&binding_name(name), Path::new(path))?,
        );
    }
    for given in &bind.artifacts {
        let (name, path) = pair(given, "--artifact NAME=PATH")?;
        bindings
            .artifacts
            .insert(name.to_owned(), artifact(name, Path::new(path))?);
    }
    for (name, _) in environment.with_prefix("ARCUS_SECRET_") {
        let value = environment.secret(&format!("ARCUS_SECRET_{name}"))?;
        let value = Hidden::from(value.unwrap_or_default().expose_secret());
        bindings.secrets.insert(binding_name(name), value);
    }
    for given in &bind.secrets {
        let (name, source) = pair(given, "--secret NAME=env:VARIABLE|file:PATH|prompt")?;
        bindings.secret_files.remove(name);
        let value = match source.strip_prefix("file:") {
            Some(path) => {
                let file = secret_file(Path::new(path))?;
                (bindings.secret_files).extend(file.whole.map(|it| (name.to_owned(), it)));
                file.first_line
            }
            None => secret(name, source, environment, console)?,
        };
        bindings
            .secrets
            .insert(name.to_owned(), Hidden::from(value.expose_secret()));
    }
    Ok(bindings)
}

fn bundle(path: &Path) -> Result<std::sync::Arc<arcus_bundle::Bundle>, Error> {
    arcus_bundle::Bundle::open(path)
        .map(Into::into)
        .map_err(|error| {
            let message = format!("cannot use the bundle {}: {error}", path.display());
            Error::new(Kind::Input, "bundle.unreadable", message)
                .help("copy it again, or run `arcus bundle create`")
        })
}

fn pair<'a>(given: &'a str, form: &str) -> Result<(&'a str, &'a str), Error> {
    given
        .split_once('=')
        .filter(|(name, value)| !name.is_empty() && !value.is_empty())
        // The message does not repeat the argument: it may be a secret in the wrong place.
        .ok_or_else(|| {
            Error::new(Kind::Input, "cli.binding", format!("expected `{form}`"))
                .help("e.g. --artifact grctl=./grctl, --secret token=env:TOKEN")
        })
}

fn artifact(name: &str, path: &Path) -> Result<PathBuf, Error> {
    let unusable = |why: String| {
        Error::new(
            Kind::Input,
            "artifact.unreadable",
            format!(
                "cannot read the artifact `{name}` from {}: {why}",
                path.display()
            ),
        )
        .help(format!(
            "give the path of a file on this machine: --artifact {name}=PATH"
        ))
    };
    let metadata = std::fs::metadata(path).map_err(|error| unusable(error.to_string()))?;
    if !metadata.is_file() {
        return Err(unusable("not a regular file".into()));
    }
    if archive::is_cut(path).map_err(|error| unusable(error.to_string()))? {
        let message = format!(
            "the artifact `{name}` is not complete: the archive {} ends too early or is damaged",
            path.display()
        );
        return Err(Error::new(Kind::Input, "artifact.cut", message)
            .help("copy or download it again, and compare its size with the original"));
    }
    Ok(path.to_owned())
}

fn secret(
    name: &str,
    source: &str,
    environment: &Environment,
    console: &Console,
) -> Result<SecretString, Error> {
    match source.split_once(':') {
        Some(("env", variable)) => environment.secret(variable)?.ok_or_else(|| {
            let message = format!("the variable {variable} for the secret `{name}` is not set");
            Error::new(Kind::Input, "cli.secret-missing", message)
                .help("set it, or use another source: file:PATH, prompt")
        }),
        None if source == "prompt" => console
            .ask_hidden(safe!("Secret {}", Untrusted::word(name)))
            .ok_or_else(|| {
                Error::new(
                    Kind::Input,
                    "cli.nobody-to-ask",
                    format!("no answer to the prompt for the secret `{name}`"),
                )
                .help("without a terminal: --secret NAME=env:VARIABLE or file:PATH")
            }),
        // The message does not repeat the source: it may be the secret itself.
        _ => Err(Error::new(
            Kind::Input,
            "cli.binding",
            format!("the secret `{name}` has an unknown source"),
        )
        .help("sources: env:VARIABLE, file:PATH, prompt; not the value itself, which other users of this machine could read")),
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::process::Command;

    use super::*;
    use crate::cli::args::Format;
    use crate::cli::console::Terminal;

    fn bindings_of(
        artifacts: &[&str],
        secrets: &[&str],
        environment: &[(&str, &str)],
    ) -> Result<Bindings, Error> {
        let console = Console::new(Format::Text, true, Terminal::none());
        let bind = Bind {
            bundle: None,
            artifacts: artifacts.iter().map(|one| (*one).to_owned()).collect(),
            secrets: secrets.iter().map(|one| (*one).to_owned()).collect(),
        };
        bindings(&bind, &Environment::of(environment), &console)
    }

    #[test]
    fn flags_win_over_the_environment() {
        let environment = [
            ("ARCUS_SECRET_AUTH_PASS", "from-env"),
            ("OTHER", "from-flag"),
            ("ARCUS_ARTIFACT_GRCTL", "/bin/sh"),
        ];
        let bindings = bindings_of(&[], &["auth-pass=env:OTHER"], &environment).unwrap();
        assert_eq!(bindings.secrets["auth-pass"].reveal(), b"from-flag");
        assert_eq!(bindings.artifacts["grctl"], Path::new("/bin/sh"));
        assert_eq!(
            bindings_of(&[], &[], &environment).unwrap().secrets["auth-pass"].reveal(),
            b"from-env"
        );
    }

    #[test]
    fn a_file_is_kept_whole_only_if_it_has_several_lines() {
        for (content, whole) in [
            ("word", None),
            ("\u{feff}word\r\n \r\n", None),
            ("\u{feff}word\r\nmore\n", Some("word\r\nmore\n")),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, content).unwrap();
            let given = format!("key=file:{}", file.path().display());
            let bindings = bindings_of(&[], &[&given], &[]).unwrap();
            assert_eq!(bindings.secrets["key"].reveal(), b"word");
            let found = bindings.secret_files.get("key").map(Hidden::reveal);
            assert_eq!(found, whole.map(str::as_bytes));
        }
    }

    #[test]
    fn a_secret_given_as_an_argument_is_refused_and_not_repeated() {
        for given in ["pass=hunter2", "hunter2", "=hunter2"] {
            let error = bindings_of(&[], &[given], &[]).unwrap_err();
            assert_eq!(error.troubles[0].code, "cli.binding");
            assert!(!format!("{error:?}").contains("hunter2"), "{error:?}");
        }
    }

    #[test]
    fn a_secret_with_invalid_bytes_is_refused() {
        use crate::cli::args::Reach;
        use std::os::unix::ffi::OsStrExt as _;
        let console = Console::new(Format::Text, true, Terminal::none());
        let value = std::ffi::OsStr::from_bytes(b"pass\xff");
        for (variable, flag) in [("ARCUS_SECRET_WORD", None), ("WORD", Some("word=env:WORD"))] {
            let bind = Bind {
                bundle: None,
                artifacts: Vec::new(),
                secrets: Vec::from_iter(flag.map(String::from)),
            };
            let error = bindings(&bind, &Environment::of(&[]).with(variable, value), &console);
            assert!(error.unwrap_err().to_string().contains("is not UTF-8"));
        }
        for variable in ["ARCUS_PASSWORD", "ARCUS_SUDO_PASSWORD"] {
            let environment = Environment::of(&[]).with(variable, value);
            let login = crate::cli::login::login(&Reach::default(), &environment, &console);
            assert!(login.is_err_and(|it| it.to_string().contains(variable)));
        }
    }

    #[test]
    fn missing_artifacts_and_secrets_are_errors() {
        assert_eq!(
            bindings_of(&["grctl=/nowhere"], &[], &[])
                .unwrap_err()
                .troubles[0]
                .code,
            "artifact.unreadable"
        );
        assert_eq!(
            bindings_of(&["grctl=/"], &[], &[]).unwrap_err().troubles[0].code,
            "artifact.unreadable"
        );
        assert_eq!(
            bindings_of(&[], &["p=env:NONE"], &[]).unwrap_err().troubles[0].code,
            "cli.secret-missing"
        );
        assert_eq!(
            bindings_of(&[], &["p=prompt"], &[]).unwrap_err().troubles[0].code,
            "cli.nobody-to-ask"
        );
    }

    #[test]
    fn incomplete_archives_are_errors() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("image"), vec![1; 20_000]).unwrap();
        for name in ["images.tar", "images.tar.gz"] {
            let mut tar = Command::new("tar");
            tar.current_dir(folder.path())
                .args(["--auto-compress", "-cf", name, "image"]);
            assert!(tar.status().unwrap().success());
        }
        // The same command wrote this one. A fresh Debian has no zstd.
        let zstd = include_bytes!("../../../tests/cases/images.tar.zst");
        std::fs::write(folder.path().join("images.tar.zst"), zstd).unwrap();

        for name in ["images.tar", "images.tar.gz", "images.tar.zst"] {
            let path = folder.path().join(name);
            let artifact = format!("images={}", path.display());
            assert!(bindings_of(&[&artifact], &[], &[]).is_ok(), "{name}");

            let file = File::options().write(true).open(&path).unwrap();
            file.set_len(file.metadata().unwrap().len() / 2).unwrap();
            let error = bindings_of(&[&artifact], &[], &[]).unwrap_err();
            assert_eq!(error.troubles[0].code, "artifact.cut", "{name}");
        }
    }
}
