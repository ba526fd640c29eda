//! Who may use which route, from the sources of Rainbond 6.9 and its console. An unknown route needs a login; an unknown
//! route that reaches the API needs an administrator.

use hyper::{Method, Uri};
use percent_encoding::percent_decode_str;

use crate::refusal::Refusal;

/// Go ignores a query with very many parameters, and the console accepts no longer one.
const MAX_TARGET_BYTES: usize = 8192;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Access {
    Public,
    /// Public, once the console has a user. The first one would become its administrator.
    Registration,
    /// Any user. The console checks the rest.
    Login,
    /// An access key of the console's OpenAPI.
    Key,
    /// Any user, if the team gets a new namespace.
    NewTeam,
    /// A member of any team. The route needs an id that the console tells only the right team.
    Member,
    /// A member of the team with this name.
    Team(String),
    /// A member of the team whose namespace is in the query or the form.
    Files,
    /// A member of the team whose namespace is in the first message.
    Terminal,
    Administrator,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    pub access: Access,
    /// It may become a WebSocket.
    pub is_socket: bool,
}

impl From<Access> for Route {
    fn from(access: Access) -> Self {
        Route {
            access,
            is_socket: false,
        }
    }
}

/// A request to the console.
pub fn of_console(method: &Method, target: &Uri) -> Result<Route, Refusal> {
    let path = decode(target)?;
    let reads = [Method::GET, Method::HEAD].contains(method);
    Ok(match segments(&path)?[..] {
        ["" | "favicon.ico"] | ["static", ..] | ["data", "media", "uploads" | "logo", _]
            if reads =>
        {
            Access::Public.into()
        }
        ["openapi", ..] => Access::Key.into(),
        ["console", "regions", _, "websocket", ref rest @ ..] => of_port(method, plain(rest)?),
        // The console removes these words from the whole path, not only from its start.
        ["console", "sse", ..] => of_api(&path.replace("/console/sse", ""))?.into(),
        ["console", "v2" | "api-gateway", _, _, ..] => {
            of_api(&path.replace("/console", ""))?.into()
        }
        ["console", ref rest @ ..] => own_route(method, rest, target)?.into(),
        _ => Access::Login.into(),
    })
}

/// A request of a pod to the API's port for browsers. Builds download runtimes there, and the console forwards to it.
pub fn of_pods(method: &Method, target: &Uri) -> Result<Route, Refusal> {
    let path = decode(target)?;
    Ok(match (method, plain(&segments(&path)?)?) {
        (&Method::GET | &Method::HEAD, ["lg_pack_operate", "download", _, _]) => {
            Access::Public.into()
        }
        (_, rest) => of_port(method, rest),
    })
}

/// A path below `/console`. Many of these have no login in the console itself.
fn own_route(method: &Method, path: &[&str], target: &Uri) -> Result<Access, Refusal> {
    Ok(match (method.as_str(), path) {
        ("GET", ["config", "info"] | ["captcha" | "checksource"])
        | ("GET", ["oauth", "redirect" | "authorize"])
        | ("POST", ["users", "login" | "login-by-phone"])
        | ("POST", ["sms", "send-code"] | ["oauth", "user", "logout"])
        // The id of a component is the key of its webhooks. The last two have a secret, too.
        | ("POST", ["webhooks", _] | ["image", "webhooks", _] | ["custom", "deploy", _])
        | ("GET" | "PUT" | "DELETE", ["third_party", _]) => Access::Public,
        ("POST", ["users", "register" | "register-by-phone"]) => Access::Registration,
        ("GET", ["oauth", "user"]) if has_code(target) => Access::Public,
        ("GET", ["custom_configs"]) => Access::Login,
        ("POST", ["teams", "add-teams"]) => Access::NewTeam,
        ("GET", ["regions", _, "static", "plugins", _]) => plain(path).map(|_| Access::Login)?,
        (_, ["teams", team, "groupapp", _, "backup", "export"]) => Access::Team((*team).into()),
        (_, ["teams", team, "apps", _, page, ..]) if page.starts_with("docker_console") => {
            Access::Team((*team).into())
        }
        (_, ["config", "info" | "oss"] | ["custom_configs"] | ["init" | "internal", ..])
        | (_, ["oauth", "user"] | ["users", "send_reset_email" | "begin_password_reset"])
        | (_, ["regions", _, "static" | "backend" | "proxy", "plugins", ..] | ["regions", "monitor"])
        | (_, ["open", ..] | ["monitor", "query"] | ["log", "proxy"] | ["v2", ..])
        | (_, ["install_cluster" | "region_config"]) => Access::Administrator,
        (_, ["enterprise", rest @ ..]) if manages(method, rest) => Access::Administrator,
        ("POST", ["update", ..] | ["regions", _, "plugins", ..]) => Access::Administrator,
        (_, [page]) if page.starts_with("cluster") || page.starts_with("rb_") => {
            Access::Administrator
        }
        _ => Access::Login,
    })
}

/// Whether a path below `/console/enterprise` manages users or the cluster. The console lets any user do that, so a user
/// could join another team, or become an administrator.
fn manages(method: &Method, path: &[&str]) -> bool {
    let writes = method != Method::GET;
    match path {
        ["admin" | "download" | "goodrain_log" | "helm" | "lg_pack_operate", ..]
        | ["region_name" | "shell-pod", ..]
        | [_, "backups" | "platform" | "platform-info" | "recover" | "upload-backups", ..]
        // It has the keys of the API.
        | [_, "regions", _] => true,
        [_, "regions", _, part, ..] => {
            let reads_all = ["dashboard", "resource", "convert-resource"];
            writes || reads_all.iter().any(|it| part.starts_with(it))
        }
        [_, "user", "favorite", ..] => false,
        [_, "admin" | "regions" | "user" | "users", ..] => writes,
        _ => false,
    }
}

/// Whether the request has the code of an OAuth provider. Without it, the console would tell anybody about any user.
fn has_code(target: &Uri) -> bool {
    let query = form_urlencoded::parse(target.query().unwrap_or_default().as_bytes());
    let codes = Vec::from_iter(query.filter(|(name, _)| name == "code"));
    matches!(&codes[..], [(_, code)] if !code.trim().is_empty())
}

/// A path of the API, which believes that the console has checked everything.
fn of_api(path: &str) -> Result<Access, Refusal> {
    Ok(match *plain(&segments(path)?)? {
        ["v2", "tenants", team, "services", _, "pods", _, "logs"]
        | ["v2", "proxy-pass", "gateway", team, _, ..]
        | ["api-gateway", "v1", team, _, ..] => Access::Team(team.into()),
        _ => Access::Administrator,
    })
}

/// A path of the API's port for browsers, which has no login at all.
fn of_port(method: &Method, path: &[&str]) -> Route {
    let socket = |access| Route {
        access,
        is_socket: true,
    };
    match (method.as_str(), path) {
        ("GET", ["docker_console"]) => socket(Access::Terminal),
        ("GET", ["event_log"] | ["services", _, "pubsub"]) => socket(Access::Member),
        ("GET", ["docker_log" | "monitor_message" | "new_monitor_message"]) => {
            socket(Access::Administrator)
        }
        ("GET", ["v2", "file-operate", "download", _])
        | ("POST", ["v2", "file-operate", "upload" | "mkdir"]) => Access::Files.into(),
        (_, ["package_build", "component", "events", _, ..] | ["app", "upload", _]) => {
            Access::Member.into()
        }
        _ => Access::Administrator.into(),
    }
}

/// The path as the console sees it.
fn decode(target: &Uri) -> Result<String, Refusal> {
    if target.path_and_query().map_or(0, |it| it.as_str().len()) > MAX_TARGET_BYTES {
        return Err(Refusal::Unclear("the URL is too long"));
    }
    let path = percent_decode_str(target.path()).decode_utf8();
    let path = path.map_err(|_| Refusal::Unclear("the path is not UTF-8"))?;
    Ok(path.into_owned())
}

/// Refuses a path that a later server could read as another one.
fn segments(path: &str) -> Result<Vec<&str>, Refusal> {
    let unclear = Refusal::Unclear("the path is not in its plain form");
    let all = Vec::from_iter(path.strip_prefix('/').ok_or(unclear.clone())?.split('/'));
    let has_dots = all.iter().any(|it| [".", ".."].contains(it));
    match has_dots || path.contains("//") || path.contains(char::is_control) {
        true => Err(unclear),
        false => Ok(all),
    }
}

/// The console puts a decoded path into a new URL, in which these characters have a meaning again.
fn plain<'a, 'b>(path: &'a [&'b str]) -> Result<&'a [&'b str], Refusal> {
    match path.iter().any(|it| it.contains(['%', '?', '#', '\\'])) {
        true => Err(Refusal::Unclear("the path has one of `%?#\\`")),
        false => Ok(path),
    }
}
