//! Strangers, pods and the users of other teams try the real Rainbond.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use arcus_lab::users::Users;
use arcus_lab::{KUBECTL, Node, wait_until};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::protocol::Role;
use tokio_tungstenite::tungstenite::{Message, WebSocket};

use super::{ADDRESS, Rainbond, SOON};
use crate::platform::rainbond_real::Console;

/// The way through the console to the API's port for browsers.
const PORT: &str = "/console/regions/rainbond/websocket";
const MARKER: &str = "only-for-the-shop";
/// All that the gate passes without a login, of the routes that `routes.py` prints.
const PUBLIC: [&str; 19] = [
    "DELETE /console/third_party/1",
    "GET /",
    "GET /console/captcha",
    "GET /console/checksource",
    "GET /console/config/info",
    "GET /console/oauth/authorize",
    "GET /console/oauth/redirect",
    "GET /console/third_party/1",
    "GET /favicon.ico",
    "POST /console/custom/deploy/1",
    "POST /console/image/webhooks/1",
    "POST /console/oauth/user/logout",
    "POST /console/sms/send-code",
    "POST /console/users/login",
    "POST /console/users/login-by-phone",
    "POST /console/users/register",
    "POST /console/users/register-by-phone",
    "POST /console/webhooks/1",
    "PUT /console/third_party/1",
];

/// A pod with its address.
struct Pod {
    namespace: String,
    name: String,
    node: String,
    address: String,
}

impl Rainbond<'_> {
    /// The running pods that these words of `kubectl get pods` choose.
    fn pods(&self, words: &str) -> Result<Vec<Pod>> {
        let get = format!("get pods {words} --field-selector status.phase=Running -o json");
        let listed: Value = serde_json::from_str(&self.world.nodes()[0].kubectl(&get)?)?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let pod = |it: &Value| Pod {
            namespace: text(&it["metadata"]["namespace"]),
            name: text(&it["metadata"]["name"]),
            node: text(&it["spec"]["nodeName"]),
            address: text(&it["status"]["podIP"]),
        };
        let all = listed["items"].as_array().context("no list of pods")?;
        Ok(all.iter().map(pod).collect())
    }

    /// Runs a program of the pod's node in the pod's network.
    fn beside(&self, pod: &Pod, line: &str) -> Result<String> {
        self.world.node(&pod.node)?.sh(&format!(
            "process=$(grep -lsxz HOSTNAME={} /proc/[0-9]*/environ | head -n 1) && nsenter --net=${{process%/*}}/ns/net {line}",
            pod.name
        ))
    }

    /// The status and the body of an answer to the operator's machine.
    fn fetch(&self, token: &str, target: &str, options: &[&str]) -> Result<(String, String)> {
        let mut curl = self.world.operator("curl");
        curl.args(["--silent", "--noproxy", "*", "--max-time", "60"]);
        curl.args(["--cookie", &format!("token={token}")]);
        curl.args(["--write-out", "\n%{http_code}"]).args(options);
        let output = curl
            .arg(format!("http://{ADDRESS}:7070{target}"))
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout);
        let (body, status) = text.rsplit_once('\n').context("no status")?;
        Ok((status.into(), body.into()))
    }

    /// `shop`: the name of a team with the namespace `shop`, and one application in it.
    pub fn keeps_teams_apart(&self, administrator: &Console<'_>, shop: &str) -> Result<()> {
        let owner = administrator.create_user("ann", Some(shop))?;
        let other = administrator.create_user("bob", None)?;
        other.create_team("blog")?;
        let taken = r#"{"team_alias": "x", "namespace": "kube-public", "useable_regions": "rainbond", "bind_existing_namespace": true}"#;
        let taken = self.fetch(&other.token, "/console/teams/add-teams", &["--json", taken])?;
        ensure!(taken.0 == "403", "a user takes a namespace: {taken:?}");
        let pod = self.pods("-n shop")?.pop().context("no application")?;
        let place = format!("pod_name={}&container_name=shop&path=/data", pod.name);
        let file = self.world.dir().join("marker");
        std::fs::write(&file, MARKER)?;
        let form = |token, route: &str, path: &str, namespaces: &[&str]| {
            let mut fields = vec![
                format!("file=@{}", file.display()),
                format!("pod_name={}", pod.name),
                "container_name=shop".into(),
                format!("path={path}"),
            ];
            fields.extend(namespaces.iter().map(|it| format!("namespace={it}")));
            let options = Vec::from_iter(fields.iter().flat_map(|it| ["--form", it.as_str()]));
            self.fetch(token, &format!("{PORT}/v2/file-operate/{route}"), &options)
        };
        let download = |token, namespaces: &str| {
            let target = format!("{PORT}/v2/file-operate/download/marker?{place}&{namespaces}");
            self.fetch(token, &target, &[])
        };
        let logs = |token| {
            let component = format!("v2/tenants/{shop}/services/{}", self.alias(&pod)?);
            let query = "region_name=rainbond&follow=false";
            let target = format!("/console/sse/{component}/pods/{}/logs?{query}", pod.name);
            self.fetch(token, &target, &[])
        };
        let routes = format!("/console/api-gateway/v1/{shop}/routes/http?region_name=rainbond");
        for (token, wanted) in [("", "401"), (&*other.token, "403"), (&*owner.token, "200")] {
            for (what, (status, body)) in [
                ("mkdir", form(token, "mkdir", "/data/new", &["shop"])?),
                ("upload", form(token, "upload", "/data", &["shop"])?),
                ("download", download(token, "namespace=shop")?),
                ("logs", logs(token)?),
                ("routes", self.fetch(token, &routes, &[])?),
            ] {
                ensure!(status == wanted, "{what}: {status} for {wanted}: {body}");
                let has_marker = what == "download" && wanted == "200";
                ensure!(body.contains(MARKER) == has_marker, "{what}: {body}");
            }
        }
        let twice = form(&other.token, "upload", "/data", &["blog", "shop"])?;
        ensure!(twice.0 == "400", "two namespaces in a form: {twice:?}");
        let twice = download(&other.token, "namespace=shop&namespace=blog")?;
        ensure!(twice.0 == "400", "two namespaces in a query: {twice:?}");
        let whole = "/console/sse/v2/cluster?region_name=rainbond";
        for (token, wanted) in [(&owner.token, "403"), (&administrator.token, "200")] {
            let (status, _) = self.fetch(token, whole, &[])?;
            ensure!(status == wanted, "the whole API: {status} for {wanted}");
        }
        for (token, wanted) in [
            ("", "401"),
            (&other.token, "none of your teams"),
            (&owner.token, MARKER),
        ] {
            let seen = self.terminal(token, &pod)?;
            ensure!(seen.contains(wanted), "the terminal shows: {seen}");
        }
        Ok(())
    }

    /// Rainbond's name of the pod's component.
    fn alias(&self, pod: &Pod) -> Result<String> {
        let (namespace, name) = (&pod.namespace, &pod.name);
        let label = "jsonpath={.metadata.labels.service_alias}";
        self.world.nodes()[0].kubectl(&format!("-n {namespace} get pod {name} -o {label}"))
    }

    /// What the web terminal shows for `cat /data/marker`, or the refusal.
    fn terminal(&self, token: &str, pod: &Pod) -> Result<String> {
        let sum = format!("printf __{} | md5sum | cut -c -32", pod.name);
        let sum = self.world.nodes()[0].sh(&sum)?;
        let start = json!({
            "T_id": "", "S_id": "", "C_id": pod.name, "containerName": "shop", "Md5": sum.trim(), "namespace": pod.namespace,
        });
        let mut stream = (self.world).in_network(|| TcpStream::connect((ADDRESS, 7070)))??;
        stream.set_read_timeout(Some(Duration::from_secs(60)))?;
        write!(
            stream,
            "GET {PORT}/docker_console HTTP/1.1\r\nHost: {ADDRESS}:7070\r\nCookie: token={token}\r\nConnection: Upgrade\r\n\
             Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
        )?;
        let (mut head, mut byte) = (String::new(), [0]);
        while !head.ends_with("\r\n\r\n") {
            stream.read_exact(&mut byte)?;
            head.push(byte[0].into());
        }
        if !head.starts_with("HTTP/1.1 101") {
            return Ok(head);
        }
        let mut socket = WebSocket::from_raw_socket(stream, Role::Client, None);
        socket.send(Message::text(start.to_string()))?;
        let mut seen = String::new();
        while !seen.contains(MARKER) {
            let Message::Text(text) = socket.read().with_context(|| seen.clone())? else {
                break;
            };
            // The first character is the kind of a message: 1 for output, 3 for the title.
            match text.split_at(1) {
                ("1", output) => seen += &String::from_utf8_lossy(&BASE64_STANDARD.decode(output)?),
                ("3", _) => socket.send(Message::text("1cat /data/marker\n"))?,
                _ => seen += &text,
            }
        }
        Ok(seen)
    }

    /// Asks the console for its routes, and tries each with four methods.
    pub fn has_only_public_routes(&self) -> Result<()> {
        let listed = self.world.nodes()[0].sh(&format!(
            "{KUBECTL} -n rbd-system exec -i deployment/rbd-app-ui -- \
             python manage.py shell -c 'import sys; exec(sys.stdin.read(), {{}})' << 'END'\n{}END",
            include_str!("routes.py")
        ))?;
        let paths = BTreeSet::from_iter(listed.lines().filter_map(|it| it.strip_prefix("route ")));
        ensure!(paths.len() > 600, "the console has {} routes", paths.len());
        let mut passed = BTreeSet::new();
        for method in ["GET", "POST", "PUT", "DELETE"] {
            let mut curl = self.world.operator("curl");
            curl.args([
                "--silent",
                "--globoff",
                "--noproxy",
                "*",
                "--max-time",
                "60",
            ]);
            curl.args([
                "--request",
                method,
                "--write-out",
                "%{stderr}%{http_code}\n",
            ]);
            curl.args(paths.iter().map(|it| format!("http://{ADDRESS}:7070{it}")));
            let output = curl.output()?;
            let statuses = String::from_utf8(output.stderr)?;
            ensure!(statuses.lines().count() == paths.len(), "{statuses}");
            let answers = paths.iter().zip(statuses.lines());
            let others = answers.filter(|(_, status)| *status != "401");
            let others = Vec::from_iter(others.map(|(path, _)| format!("{method} {path}")));
            // The console has a 401 of its own.
            let refusals = String::from_utf8_lossy(&output.stdout);
            let refusals = refusals.matches("\"log in first\"").count();
            ensure!(
                refusals + others.len() == paths.len(),
                "{method}: {refusals}"
            );
            passed.extend(others);
        }
        let wanted = BTreeSet::from(PUBLIC.map(String::from));
        ensure!(passed == wanted, "without a login, these pass: {passed:#?}");
        eprintln!("          {} routes, 4 methods", paths.len());
        Ok(())
    }

    /// Tries each listening port of each pod of Rainbond from an application and from a build, and those of a gateway also
    /// from another machine.
    pub fn has_only_public_ports(&self, image: &str) -> Result<()> {
        let build = self.start_build(image)?;
        let application = self.pods("-n shop")?.pop().context("no application")?;
        let gateway = &self.world.nodes()[0];
        let outer = listening(
            &gateway.sh("ss -Hltnp | grep -e apisix -e nginx -e openresty -e arcus-rainbond")?,
        );
        ensure!(outer.is_superset(&[6060, 12379].into()), "{outer:?}");
        let own = gateway.address().to_string();
        let mut targets = Vec::from_iter(
            outer
                .iter()
                .map(|port| ("gateway".to_owned(), own.clone(), *port)),
        );
        for pod in self.pods("-n rbd-system -l creator=Rainbond,name!=rbd-gateway")? {
            let owner = pod.name.split('-').take(2).collect::<Vec<_>>().join("-");
            for port in listening(&self.beside(&pod, "ss -Hltn")?) {
                targets.push((owner.clone(), pod.address.clone(), port));
            }
        }
        ensure!(
            targets.iter().any(|(_, _, port)| *port == 8888),
            "{targets:?}"
        );
        // 8443 needs a certificate, and 8889 only says `ok`. Rainbond's monitor is a pod, and reads 7080 and 8099.
        let public = [80, 443, 7070, 8443, 8889];
        let mut wanted = BTreeSet::from_iter(
            public
                .iter()
                .chain(&[7080, 8099])
                .map(|it| format!("gateway {it}")),
        );
        wanted.insert("rbd-hub 5000".into());
        for pod in [&application, &build] {
            let mut open = BTreeSet::new();
            for (owner, address, port) in &targets {
                let connect = format!("timeout 2 bash -c ': >/dev/tcp/{address}/{port}'");
                if self.beside(pod, &connect).is_ok() {
                    open.insert(format!("{owner} {port}"));
                }
            }
            ensure!(open == wanted, "{} reaches {open:?}", pod.name);
        }
        let open = self.world.in_network(|| {
            Vec::from_iter(outer.iter().copied().filter(|port| accepts(gateway, *port)))
        })?;
        ensure!(open == public, "another machine reaches {open:?}");
        eprintln!("          {} ports", targets.len());
        self.build_downloads_only_runtimes(&build)
    }

    /// A pod with the label and the place of a build, which needs the internet.
    fn start_build(&self, image: &str) -> Result<Pod> {
        let users = Users::on(self.world, "k1")?;
        let container = json!({ "name": "build", "image": image, "command": ["sleep", "3600"] });
        users.apply(&json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": { "name": "build", "namespace": "rbd-system", "labels": { "job": "codebuild" } },
            "spec": { "terminationGracePeriodSeconds": 0, "containers": [container] },
        }).to_string())?;
        users
            .node
            .kubectl("-n rbd-system wait pod/build --for condition=Ready --timeout 180s")?;
        let build = self
            .pods("-n rbd-system -l job=codebuild")?
            .pop()
            .context("no build")?;
        let control = format!("timeout 2 bash -c ': >/dev/tcp/{ADDRESS}/80'");
        wait_until("the network of the build", SOON, || {
            Ok(self.beside(&build, &control).is_ok())
        })?;
        Ok(build)
    }

    fn build_downloads_only_runtimes(&self, build: &Pod) -> Result<()> {
        let node = &self.world.nodes()[0];
        let address = self.field("service rbd-api-websocket", ".spec.clusterIP")?;
        let get = |path: &str| {
            let curl =
                format!("curl --silent --noproxy '*' --max-time 30 'http://{address}:6060/{path}'");
            self.beside(build, &curl)
        };
        // Only the API knows that there is no such version.
        let runtime = get("lg_pack_operate/download/openJDK/0")?;
        ensure!(runtime.contains("get version failure"), "{runtime}");
        let file = get("v2/file-operate/download/marker?namespace=shop")?;
        ensure!(file.contains("log in first"), "{file}");
        node.kubectl("-n rbd-system delete pod build").map(drop)
    }
}

/// The ports in the output of `ss`, except those for the machine itself.
fn listening(sockets: &str) -> BTreeSet<u16> {
    let places = sockets
        .lines()
        .filter_map(|it| it.split_whitespace().nth(3));
    let places = places.filter(|it| !it.starts_with("127."));
    places
        .filter_map(|it| it.rsplit(':').next()?.parse().ok())
        .collect()
}

fn accepts(node: &Node<'_>, port: u16) -> bool {
    TcpStream::connect_timeout(&(node.address(), port).into(), Duration::from_secs(2)).is_ok()
}
