//! The default image of Traefik serves Ingresses that were written for nginx.

mod annotations;
mod certificates;
mod protection;

use std::net::Ipv4Addr;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use arcus_lab::users::{ADDRESS, Users, get};
use arcus_lab::{Folder, KUBECTL, NodeSpec, System, wait_until};
use arcus_tests::{Checkout, Scenes, bare, stage};

const LIMIT: Duration = Duration::from_secs(900);
/// Longest time until Traefik has read a change.
const SOON: Duration = Duration::from_secs(30);
const IMAGES: [&str; 2] = ["traefik:v3.7.23", "ghcr.io/letsencrypt/pebble:2.9.0"];
const FILE: &str = "\
cluster: { name: ingress, id: 0c5d7e21-94ab-4f36-b1d8-7a3e6f20c945 }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker, gateway] }
  - { name: k2, address: 10.99.0.12, roles: [control-plane, worker, gateway] }
  - { name: k3, address: 10.99.0.13, roles: [control-plane, worker, gateway] }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
kubernetes: { use: kubeadm, kubeadm: { version: 1.34.3, mirrors: { _default: ['http://10.99.0.1:5000'] } } }
network: { use: routes }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
";
const OLD: &str = "ingress: { use: traefik, traefik: { image: 'traefik:v3.7.1' } }\n";
const NEW: &str = "ingress: { use: traefik }\nagent: {}\n";

#[test]
#[ignore = "needs root and time: cargo xtask test --long real-ingress"]
fn an_ingress_is_served_as_its_author_meant_it() -> Result<()> {
    let folder = Folder::from_env()?;
    folder.require_images(IMAGES)?;
    let chart = certificates::chart(&folder)?;
    let node =
        |(name, last)| NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)).like(System::Kubernetes);
    let world = bare(&[("k1", 11), ("k2", 12), ("k3", 13)].map(node), |it| {
        it.folder(&folder)
    })?;
    let checkout = Checkout::from_text(&world, &format!("{FILE}{OLD}"))?;
    let site = Site {
        checkout: checkout.with_artifact("helm", &world.helm()?),
        users: Users::on(&world, "k1")?,
    };
    stage("build with an old image, without the agent", || {
        site.checkout.applied(&[], LIMIT)?;
        site.users.apply(include_str!("../../cases/echo.yaml"))?;
        site.users.apply(include_str!("../../cases/pebble.yaml"))
    })?;
    let mut scenes = Scenes::default();
    scenes.play(
        "redirects need consent once, and the new image none",
        || site.switches(),
    );
    scenes.play("the examples of charts", || site.serves_examples());
    scenes.play("redirects with each class", || site.redirects());
    scenes.play("each kind of annotation", || annotations::work(&site));
    protection::scenes(&site, &mut scenes);
    scenes.play("no pods, and long uploads", || site.waits());
    scenes.play("Let's Encrypt", || certificates::are_issued(&site, &chart));
    scenes.end();
    drop(site);
    world.stop()
}

struct Site<'w> {
    checkout: Checkout<'w>,
    users: Users<'w>,
}

impl Site<'_> {
    /// Runs `kubectl`, and returns all that it prints.
    fn kubectl(&self, words: &str) -> Result<String> {
        (self.users.node).sh(&format!("{KUBECTL} {words} 2>&1 || true"))
    }

    /// Tries to create an Ingress. Rules have spaces between them, and annotations of nginx semicolons.
    fn try_create(&self, name: &str, class: &str, rules: &str, notes: &str) -> Result<String> {
        let rules = String::from_iter(rules.split(' ').map(|it| format!(" --rule '{it}'")));
        let note = |it| format!(" --annotation 'nginx.ingress.kubernetes.io/{it}'");
        let notes = String::from_iter(notes.split_terminator(';').map(note));
        self.kubectl(&format!(
            "create ingress {name} --class {class}{rules}{notes}"
        ))
    }

    /// As [`Site::try_create`], and without a warning.
    fn create(&self, name: &str, class: &str, rules: &str, notes: &str) -> Result<()> {
        let said = self.try_create(name, class, rules, notes)?;
        let created = format!("ingress.networking.k8s.io/{name} created");
        ensure!(said.trim() == created, "{said}");
        Ok(())
    }

    /// Asks the VIP from a machine outside the cluster. Returns the headers and the page.
    fn curl(&self, words: &str) -> Result<String> {
        let mut curl = self.users.world.command("curl");
        curl.args(["-sSik", "-m", "10", "--noproxy", "*", "--path-as-is"]);
        curl.args(["--connect-to", &format!("::{ADDRESS}:")]);
        let answer = curl.args(words.split(' ')).output()?;
        Ok(String::from_utf8_lossy(&[answer.stdout, answer.stderr].concat()).into())
    }

    /// Waits until the answer has each of these texts, which have `|` between them.
    fn gets(&self, words: &str, texts: &str) -> Result<String> {
        let mut last = String::new();
        let waited = wait_until(texts, SOON, || {
            last = self.curl(words)?;
            Ok(texts.split('|').all(|it| last.contains(it)))
        });
        waited.with_context(|| format!("curl {words}: {last}"))?;
        Ok(last)
    }

    fn switches(&self) -> Result<()> {
        self.users.node.sh(
            "cd /tmp && openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=shop -keyout tls.key -out tls.crt \
             -addext 'subjectAltName=DNS:shop.test,DNS:*.shop.test'",
        )?;
        let secret = "create secret tls shop-tls --cert /tmp/tls.crt --key /tmp/tls.key";
        self.users.node.kubectl(secret)?;
        self.create("plain", "nginx", "plain.test/*=front:8080", "")?;
        for class in ["nginx", "traefik"] {
            let rule = format!("{class}.shop.test/*=front:8080,tls=shop-tls");
            self.create(class, class, &rule, "")?;
        }
        self.users.gets(80, "traefik.shop.test", "front got")?;
        let said = self.try_create("admin", "nginx", "a.test/*=api:8080", protection::PASSWORD)?;
        ensure!(said.contains("the page would be public"), "{said}");

        self.checkout.write(&format!("{FILE}{OLD}agent: {{}}\n"))?;
        let asked = self.checkout.run(&["apply", "--yes"], LIMIT)?;
        (asked.says("--accept outage")?)
            .says("default/nginx: plain HTTP is redirected to HTTPS for nginx.shop.test")?
            .says("default/traefik: plain HTTP is redirected to HTTPS for traefik.shop.test")?
            .never_says("default/plain")?;
        self.gets("http://nginx.shop.test/", "front got")?;
        self.checkout.applied(&["--accept", "outage"], LIMIT)?;
        self.gets("http://nginx.shop.test/", " 301 ")?;

        self.checkout.write(&format!("{FILE}{NEW}"))?;
        let failed = thread::scope(|scope| {
            let apply = scope.spawn(|| self.checkout.applied(&[], LIMIT));
            let mut failed = 0;
            while !apply.is_finished() {
                let page = self.users.world.in_network(|| get(80, "plain.test"))?;
                failed += usize::from(page.is_none());
                thread::sleep(Duration::from_millis(200));
            }
            apply.join().expect("no panic").map(|()| failed)
        })?;
        eprintln!("{failed} requests failed meanwhile");
        ensure!(failed <= 15, "the class nginx was not served for a while");
        self.checkout.verified(LIMIT)
    }

    fn serves_examples(&self) -> Result<()> {
        self.users
            .apply(include_str!("../../cases/ingresses.yaml"))?;
        self.gets("http://shop.test/a?b", " 308 |https://shop.test/a?b")?;
        self.gets("https://shop.test/", "front got GET / ")?;
        self.gets("https://shop.test/api/items", "api got GET /items ")?;
        let token = "http://shop.test/.well-known/acme-challenge/token";
        self.gets(token, "api got GET /.well-known")?;
        self.gets("http://admin.test/", " 403 ")?;
        let address = "get ingress api -o jsonpath={.status.loadBalancer.ingress[*].ip}";
        self.users.until(address, |it| it == ADDRESS.to_string())?;
        let verified = self.checkout.run(&["-o", "json", "verify"], LIMIT)?;
        verified.code(0)?.says("Traefik serves 7").map(drop)
    }

    fn redirects(&self) -> Result<()> {
        for class in ["nginx", "traefik"] {
            let url = format!("{class}.shop.test/a");
            self.gets(
                &format!("http://{url}"),
                &format!("Location: https://{url}"),
            )?;
            self.gets(&format!("https://{url}"), "front got GET /a ")?;
            // As cert-manager's, with the class that its issuer names.
            let token = format!("{class}.shop.test/.well-known/acme-challenge/a");
            for (name, solver) in [("one", "nginx"), ("two", "traefik")] {
                let rule = format!("{token}{name}=api:8080");
                let open = "whitelist-source-range=0.0.0.0/0,::/0";
                self.create(&format!("{class}-{name}"), solver, &rule, open)?;
                self.gets(&format!("http://{token}{name}"), "api got")?;
            }
            let off = "nginx.ingress.kubernetes.io/ssl-redirect=false";
            (self.users.node).kubectl(&format!("annotate ingress {class} {off}"))?;
            self.gets(&format!("http://{url}"), "front got GET /a ")?;

            let rule = format!("{class}.forced.test/*=front:8080");
            let forced = "force-ssl-redirect=true";
            self.create(&format!("{class}-forced"), class, &rule, forced)?;
            self.gets(&format!("http://{class}.forced.test/"), "Location: https:")?;
        }
        Ok(())
    }

    fn waits(&self) -> Result<()> {
        let file = self.checkout.folder().join("upload");
        std::fs::write(&file, vec![0; 7_000_000])?;
        let waits = |class: &str| {
            let host = format!("{class}.slow.test");
            let rules = format!("{host}/*=front:8080 {host}/api*=down:8080");
            self.create(&format!("{class}-slow"), class, &rules, "")?;
            self.gets(&format!("http://{host}/api/a"), " 503 ")?;
            self.gets(&format!("http://{host}/api-docs"), "front got")?;
            let slowly = "-m 170 -H Expect: --limit-rate 100000 -w took=%{time_total} -T";
            let answer = self.curl(&format!("{slowly} {} http://{host}/a", file.display()))?;
            let seconds = answer.rsplit('=').next().map(str::parse::<f32>);
            let is_whole = answer.contains("with 7000000 bytes");
            ensure!(is_whole && matches!(seconds, Some(Ok(62.0..))), "{answer}");
            Ok(())
        };
        thread::scope(|scope| {
            let other = scope.spawn(|| waits("traefik"));
            waits("nginx").and(other.join().expect("no panic"))
        })
    }
}
