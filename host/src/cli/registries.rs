//! Access to OCI registries with the operator's logins, policy and network settings. Only the images of a bundle
//! also use what the cluster file says.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use arcus_engine::{Credentials, Error, Internet, Kind, RegistryAccess};
use arcus_node::Hidden;
use arcus_registry::{Login, Logins, Network, Place, Registry};
use serde::Deserialize;

use crate::cli::Context;
use crate::cli::environment::Environment;
use crate::cli::policy::policy;

/// Largest file with logins, in bytes.
const MAX_SIZE: u64 = 1 << 20;

pub struct Registries {
    logins: Logins,
    network: Network,
}

/// Output of a docker credential helper.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HelperOutput {
    username: String,
    secret: String,
}

impl Registries {
    /// Collects the settings for one registry. Asks the credential helper only for the login of that host.
    pub fn of(context: &Context, place: &Place) -> Result<Self, Error> {
        let environment = &context.environment;
        let mut logins = logins(environment)?;
        if logins.of(&place.host).is_none()
            && let Some(helper) = logins.helper(&place.host).map(str::to_owned)
            && let Some(login) = helper_login(environment, &helper, &place.host)?
        {
            logins.insert(&place.host, login);
        }
        let network = Network {
            plain: policy(context)?.plain_http,
            ..network(environment)
        };
        Ok(Self { logins, network })
    }

    /// For the layers of images, which can be large. `plain`: a host that the cluster file names with `http://`.
    pub fn for_images(mut self, plain: Option<&str>) -> Self {
        self.network.patience = std::time::Duration::from_secs(3600);
        self.network.plain.extend(plain.map(str::to_owned));
        self
    }

    /// Adds what the cluster file gives this host. If its password is not among the `secrets`, `docker login` counts.
    pub fn with(
        mut self,
        host: &str,
        access: RegistryAccess,
        secrets: &BTreeMap<String, Hidden>,
    ) -> Self {
        self.network.private_authority = access.authority.unwrap_or_default();
        if let Some((plugin, login)) = access.login
            && let Some(password) = secrets
                .get(&format!("{plugin}/{}", login.secret))
                .or(secrets.get(&login.secret))
        {
            let password = String::from_utf8_lossy(password.reveal())
                .into_owned()
                .into();
            self.logins.insert(
                host,
                Login {
                    user: login.user,
                    password,
                },
            );
        }
        self
    }

    /// Prepares the access. Does not connect yet.
    pub fn open(&self, place: &Place) -> Result<Registry<'_>, Error> {
        Registry::open(place, &self.logins, &self.network).map_err(to_error)
    }
}

/// The operator's proxy and trusted certificates.
fn network(environment: &Environment) -> Network {
    let text = |names: [&str; 2]| {
        names
            .into_iter()
            .find_map(|name| environment.text(name))
            .map(str::to_owned)
    };
    let path = |name: &str| environment.get(name).map(Into::into);
    Network {
        proxy: text(["HTTPS_PROXY", "https_proxy"]),
        no_proxy: text(["NO_PROXY", "no_proxy"]),
        authorities: (path("SSL_CERT_FILE"), path("SSL_CERT_DIR")),
        ..Network::default()
    }
}

/// Downloads files and charts with the same network settings. It uses only logins from the cluster file.
pub struct Publishers(Network);

impl Publishers {
    pub fn of(environment: &Environment) -> Self {
        Self(network(environment))
    }
}

/// The proxy's address can have a password.
impl std::fmt::Debug for Publishers {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Publishers")
    }
}

impl Internet for Publishers {
    fn get(&self, url: &str, login: Option<&Credentials>, most: u64) -> Result<Vec<u8>, String> {
        let login = login.map(|it| Login {
            user: it.user.clone(),
            password: String::from_utf8_lossy(it.password.reveal())
                .into_owned()
                .into(),
        });
        match url.starts_with("oci://") {
            true => arcus_registry::get_chart(&self.0, url, login.as_ref(), most),
            false => arcus_registry::get_file(&self.0, url, login.as_ref(), most),
        }
    }
}

/// Reads the logins of docker and podman. The first login found for a host is used.
fn logins(environment: &Environment) -> Result<Logins, Error> {
    let mut logins = Logins::default();
    let named = environment
        .get("REGISTRY_AUTH_FILE")
        .map(std::path::PathBuf::from);
    let docker = environment
        .get("DOCKER_CONFIG")
        .map(Into::into)
        .or_else(|| Some(environment.home()?.join(".docker")))
        .map(|folder: std::path::PathBuf| folder.join("config.json"));
    let podman = environment
        .get("XDG_RUNTIME_DIR")
        .map(|folder| Path::new(folder).join("containers/auth.json"));
    if let Some(path) = &named {
        logins.behind(
            Logins::parse(
                &read(path)?
                    .ok_or_else(|| unreadable(path, &std::io::ErrorKind::NotFound.into()))?,
                &path.display().to_string(),
            )
            .map_err(to_error)?,
        );
    }
    if let Some(text) = environment.text("DOCKER_AUTH_CONFIG") {
        logins.behind(Logins::parse(text, "DOCKER_AUTH_CONFIG").map_err(to_error)?);
    }
    for path in docker.iter().chain(&podman) {
        if let Some(text) = read(path)? {
            logins.behind(Logins::parse(&text, &path.display().to_string()).map_err(to_error)?);
        }
    }
    Ok(logins)
}

fn read(path: &Path) -> Result<Option<String>, Error> {
    use std::io::Read as _;
    let mut bytes = Vec::new();
    match std::fs::File::open(path).and_then(|file| file.take(MAX_SIZE).read_to_end(&mut bytes)) {
        Ok(_) => Ok(Some(arcus_plan::text::decode(bytes))),
        Err(error)
            if matches!(
                error.kind(),
                std::io::ErrorKind::NotFound | std::io::ErrorKind::NotADirectory
            ) =>
        {
            Ok(None)
        }
        Err(error) => Err(unreadable(path, &error)),
    }
}

fn unreadable(path: &Path, error: &std::io::Error) -> Error {
    Error::new(
        Kind::Input,
        "registry.logins",
        format!(
            "cannot read the registry logins in {}: {error}",
            path.display()
        ),
    )
    .help("fix the file, or set REGISTRY_AUTH_FILE to another")
}

/// Gets a login from the credential helper that the operator's docker configuration names.
fn helper_login(
    environment: &Environment,
    helper: &str,
    host: &str,
) -> Result<Option<Login>, Error> {
    let failed = |why: String| {
        Error::new(
            Kind::Input,
            "registry.logins",
            format!("docker-credential-{helper} has no usable login for {host}: {why}"),
        )
        .help("fix it, or set REGISTRY_AUTH_FILE to a file with logins")
    };
    if helper.is_empty()
        || !helper
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.'))
    {
        return Err(failed("its name is invalid".into()));
    }
    let mut program = Command::new(format!("docker-credential-{helper}"));
    program
        .arg("get")
        .env_clear()
        .envs(environment.for_hooks())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    let mut child = program.spawn().map_err(|error| failed(error.to_string()))?;
    let server = if host == "docker.io" {
        "https://index.docker.io/v1/"
    } else {
        host
    };
    if let Some(mut stdin) = child.stdin.take() {
        let _ = stdin.write_all(server.as_bytes());
    }
    let output = child
        .wait_with_output()
        .map_err(|error| failed(error.to_string()))?;
    if !output.status.success() {
        // Credential helpers report a missing login with this text.
        return if String::from_utf8_lossy(&output.stdout).contains("credentials not found") {
            Ok(None)
        } else {
            Err(failed(output.status.to_string()))
        };
    }
    let login: HelperOutput = serde_json::from_slice(&output.stdout)
        .map_err(|_| failed("its output is invalid".into()))?;
    if login.username == "<token>" {
        return Err(failed("it returns an unsupported kind of token".into()));
    }
    Ok(Some(Login {
        user: login.username,
        password: login.secret.into(),
    }))
}

pub fn to_error(error: arcus_registry::RegistryError) -> Error {
    Error::new(
        if error.denied {
            Kind::Denied
        } else {
            Kind::Input
        },
        error.code,
        error.message,
    )
    .help(error.help)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logins_of_docker_and_podman_are_used() {
        let home = tempfile::tempdir().unwrap();
        let put = |path: &str, text: &str| {
            let path = home.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        let here = home.path().to_str().unwrap();
        let user = |variables: &[(&str, &str)], host: &str| {
            logins(&Environment::of(variables))
                .map(|all| all.of(host).map(|login| login.user.clone()))
        };
        assert_eq!(user(&[("HOME", here)], "one").unwrap(), None);
        put(
            ".docker/config.json",
            r#"{"auths": {"one": {"auth": "ZG9ja2VyOng="}}}"#,
        );
        put(
            "run/containers/auth.json",
            r#"{"auths": {"one": {"auth": "cG9kbWFuOng="}, "two": {"auth": "cG9kbWFuOng="}}}"#,
        );
        let run = home.path().join("run").display().to_string();
        let variables = [("HOME", here), ("XDG_RUNTIME_DIR", run.as_str())];
        assert_eq!(
            (
                user(&variables, "one").unwrap().as_deref(),
                user(&variables, "two").unwrap().as_deref()
            ),
            (Some("docker"), Some("podman"))
        );
        let text = r#"{"auths": {"one": {"auth": "Y2k6eA=="}}}"#;
        assert_eq!(
            user(&[("HOME", here), ("DOCKER_AUTH_CONFIG", text)], "one")
                .unwrap()
                .as_deref(),
            Some("ci")
        );
        let error = user(&[("REGISTRY_AUTH_FILE", "/nowhere/at/all")], "one").unwrap_err();
        assert_eq!(error.troubles[0].code, "registry.logins");
    }

    #[test]
    fn a_credential_helper_reads_the_host_from_its_input() {
        use std::os::unix::fs::PermissionsExt as _;
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("docker-credential-shelf");
        std::fs::write(&program, "#!/bin/sh\n[ \"$*\" = get ] || exit 3\nread -r host || :\ncase $host in\none) echo '{\"ServerURL\":\"one\",\"Username\":\"ops\",\"Secret\":\"hush\"}';;\n*) echo 'credentials not found in native keychain'; exit 1;;\nesac\n").unwrap();
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
        let path = format!("{}:/usr/bin:/bin", folder.path().display());
        let environment = Environment::of(&[("PATH", &path)]);
        for name in ["../../bin/sh", "nobody-has-this", ""] {
            assert_eq!(
                helper_login(&environment, name, "one")
                    .unwrap_err()
                    .troubles[0]
                    .code,
                "registry.logins",
                "{name}"
            );
        }
        assert_eq!(
            helper_login(&environment, "shelf", "one")
                .unwrap()
                .map(|login| login.user),
            Some("ops".to_owned())
        );
        assert!(
            helper_login(&environment, "shelf", "two")
                .unwrap()
                .is_none()
        );
    }
}
