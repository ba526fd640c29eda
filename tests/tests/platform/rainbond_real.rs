//! For tests with the real Rainbond: its images in the lab's folder, and a client of its console.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use arcus_lab::{Folder, World, wait_until};
use serde_json::{Value, json};

/// What the chart and its operator start.
const IMAGES: [&str; 14] = [
    "alpine:3",
    "apisix-ingress-controller:v1.8.3",
    "apisix:3.9.1-debian-fix",
    "local-path-provisioner:v0.0.30",
    "minio:RELEASE.2023-10-24T04-42-36Z",
    "rainbond-operator:v6.9.3-release",
    "rainbond:v6.9.3-release",
    "rbd-api:v6.9.3-release",
    "rbd-chaos:v6.9.3-release",
    "rbd-db:8.0.19",
    "rbd-monitor:v2.20.0",
    "rbd-mq:v6.9.3-release",
    "rbd-worker:v6.9.3-release",
    "registry:2.6.2",
];
/// The script of an application. Rainbond splits a command at each space, and knows no quotes.
const SERVER: &str =
    "test -e /data/index.html || hostname > /data/index.html; exec httpd -f -p 8080 -h /data";
/// Longest time until a new application answers, on a busy machine.
const DEPLOYMENT: Duration = Duration::from_secs(600);

/// The folder and its chart. Fails if it lacks a part of Rainbond.
pub fn folder() -> Result<(Folder, PathBuf)> {
    let folder = Folder::from_env()?;
    folder.require_images(IMAGES.map(|name| format!("goodrain/{name}")))?;
    folder.require_images([crate::network::KUBE_ROUTER])?;
    let chart = folder.file("charts/rainbond-6.9.3.tgz")?;
    Ok((folder, chart))
}

/// A user who has logged in. The requests are those of the console's web pages.
pub struct Console<'w> {
    world: &'w World,
    address: Ipv4Addr,
    pub token: String,
}

/// A web server that serves its volume, `/data`. At its first start, it writes its pod's name to `index.html` there.
pub struct Application {
    /// The host name of its route.
    pub host: String,
}

impl<'w> Console<'w> {
    pub fn login(world: &'w World, address: Ipv4Addr, name: &str, password: &str) -> Result<Self> {
        let mut console = Self {
            world,
            address,
            token: String::new(),
        };
        let (name, password) = (format!("nick_name={name}"), format!("password={password}"));
        let form = ["--data-urlencode", &name, "--data-urlencode", &password];
        console.token = text(&console.request("users/login", &form)?["bean"]["token"])?;
        Ok(console)
    }

    /// Creates a team with a namespace of this name. Returns the name that Rainbond has given it.
    pub fn create_team(&self, name: &str) -> Result<String> {
        let team = json!({ "team_alias": name, "namespace": name, "useable_regions": "rainbond" });
        text(&self.send("POST", "teams/add-teams", &team)?["tenant_name"])
    }

    /// Creates a user, perhaps as a member of this team, and logs in.
    pub fn create_user(&self, name: &str, team: Option<&str>) -> Result<Self> {
        let password = "A-long-password-1";
        let mut user = json!({
            "user_name": name, "email": format!("{name}@example.com"), "password": password, "re_password": password,
        });
        if let Some(team) = team {
            // A new team has three roles. The second is that of developers.
            let roles = self.answer("GET", &format!("teams/{team}/roles"), &json!({}))?;
            user["tenant_name"] = team.into();
            user["role_ids"] = json!([roles["list"][1]["ID"]]);
        }
        let own = self.send("GET", "users/details", &json!({}))?;
        let path = format!("enterprise/{}/users", text(&own["enterprise_id"])?);
        self.send("POST", &path, &user)?;
        Self::login(self.world, self.address, name, password)
    }

    /// Deploys an image of busybox from `goodrain.me`, with a volume and a route. Waits until it answers.
    pub fn deploy(&self, team: &str, name: &str, image: &str) -> Result<Application> {
        let post = |path: &str, body| self.send("POST", &format!("teams/{team}/{path}"), &body);
        let group = post("groups", json!({ "app_name": name, "k8s_app": name }))?["app_id"].take();
        let component = json!({
            "group_id": group, "service_cname": name, "k8s_component_name": name,
            "image_type": "docker_image", "docker_cmd": image,
        });
        let alias = text(&post("apps/docker_run", component)?["service_alias"])?;
        // The default request, half a processor, is too much for the lab's nodes.
        let settings = json!({
            "image": image, "min_cpu": 20, "min_memory": 64,
            "cmd": format!("-c {}", SERVER.replace(' ', "\t")),
        });
        let path = format!("teams/{team}/apps/{alias}/check_update");
        self.send("PUT", &path, &settings)?;
        let volume = json!({
            "volume_name": "data", "volume_path": "/data", "volume_type": "local-path", "volume_capacity": 1,
        });
        post(&format!("apps/{alias}/volumes"), volume)?;
        let port = json!({ "port": 8080, "protocol": "http", "is_inner_service": true });
        let service = post(&format!("apps/{alias}/ports"), port)?["k8s_service_name"].take();
        post(&format!("apps/{alias}/build"), json!({ "is_deploy": true }))?;

        let host = format!("{name}.example.com");
        let route = json!({
            "match": { "hosts": [host], "paths": ["/*"] },
            "backends": [{ "serviceName": service, "servicePort": 8080, "weight": 100 }],
            "authentication": { "enable": false, "type": "basicAuth", "keyAuth": {} },
        });
        let query = format!("appID={group}&service_alias={alias}&port=8080");
        let path = format!("api-gateway/v1/{team}/routes/http?{query}");
        self.send("POST", &path, &route)?;
        let application = Application { host };
        self.wait_for(&application, DEPLOYMENT)?;
        Ok(application)
    }

    /// A file of the application's volume, through the gateway.
    pub fn get(&self, application: &Application, path: &str) -> Result<String> {
        let host = format!("Host: {}", application.host);
        let url = format!("http://{}{path}", self.address);
        self.curl(&["--max-time", "3", "--header", &host, &url])
    }

    /// Waits until the application answers. Returns its `index.html`.
    pub fn wait_for(&self, application: &Application, limit: Duration) -> Result<String> {
        let mut last = Ok(String::new());
        let waited = wait_until(&application.host, limit, || {
            last = self.get(application, "/");
            Ok(last.is_ok())
        });
        match waited {
            Ok(_) => last,
            Err(error) => last.context(error),
        }
    }

    /// Returns the object that the answer is about.
    fn send(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        Ok(self.answer(method, path, body)?["bean"].take())
    }

    fn answer(&self, method: &str, path: &str, body: &Value) -> Result<Value> {
        let login = format!("Authorization: GRJWT {}", self.token);
        let body = body.to_string();
        let options = ["--request", method, "--header", &login, "--json", &body];
        self.request(path, &options)
    }

    fn request(&self, path: &str, options: &[&str]) -> Result<Value> {
        let url = format!("http://{}:7070/console/{path}", self.address);
        let region = "X-Region-Name: rainbond";
        let answer =
            self.curl(&[options, &["--max-time", "120", "--header", region, &url]].concat());
        let mut answer: Value = serde_json::from_str(&answer.context(url.clone())?)?;
        ensure!(answer["code"] == 200, "{url}: {answer}");
        Ok(answer["data"].take())
    }

    fn curl(&self, words: &[&str]) -> Result<String> {
        let mut curl = self.world.operator("curl");
        curl.args(["--no-progress-meter", "--fail-with-body", "--noproxy", "*"]);
        let output = curl.args(words).output()?;
        let body = String::from_utf8_lossy(&output.stdout).into_owned();
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{} {body}", error.trim());
        Ok(body)
    }
}

fn text(value: &Value) -> Result<String> {
    let text = value.as_str().context("the answer lacks a field")?;
    Ok(text.to_owned())
}
