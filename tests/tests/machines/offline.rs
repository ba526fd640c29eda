//! A real Kubernetes at a site without the internet: programs and images come from files, and later from a registry with
//! a login. Then its certificates get old.

use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::{NodeSpec, System, World, wait_until};
use arcus_tests::{Checkout, Running, bare, staged};
use base64::prelude::{BASE64_STANDARD, Engine as _};

/// Longest time for an apply, on a busy machine.
const APPLY: Duration = Duration::from_secs(900);
/// Longest time for other commands.
const SOON: Duration = Duration::from_secs(180);
const CONTROL_PLANES: [&str; 3] = ["k1", "k2", "k3"];

const FILE: &str = "\
cluster: { name: offline, id: 5b7e1c90-2f4a-4d38-9c61-8a0d3e7f4b12 }
ssh: { user: root }
nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker, gateway] }
  - { name: k2, address: 10.99.0.12, roles: [control-plane, worker, gateway] }
  - { name: k3, address: 10.99.0.13, roles: [control-plane, worker, gateway] }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
network: { use: routes }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
kubernetes:
  use: kubeadm
  kubeadm:
    version: 1.34.3
    artifacts: true
    image-bundle: true
    cni-programs: /usr/lib/cni
    # The nodes of the lab cannot limit memory.
    ignore-preflight-errors: [SystemVerification]
";
/// More settings of kubeadm.
const REGISTRY: &str = "    private-registry: 10.99.0.1:5001
    mirrors: { docker.io: [\"http://10.99.0.1:5001\"] }
";
const LOGIN: &str = "ops:hush-registry";
/// The login as written by `htpasswd -B`.
const HTPASSWD: &str = "ops:$2b$05$4kSZLTTHAhpNcyjgaui1c.DbBOfWdEkJY7StUJ7YIqt1bTROYBMS2\n";

/// Collects the files on a machine that has a package repository and a registry.
const DOWNLOAD: &str = r#"set -e
apt-get -qq update
apt-get -qq install containerd kubeadm kubelet kubectl
systemctl start containerd
mkdir -p /root/hosts/_default
echo '[host."http://10.99.0.1:5000"]' > /root/hosts/_default/hosts.toml
images=$(kubeadm config images list --kubernetes-version 1.34.3)
for image in $images; do ctr images pull --hosts-dir /root/hosts "$image"; done
ctr images export /root/images.tar $images"#;

/// Signs the certificates of a control plane again, for `$days` days.
const AGE: &str = r#"set -e
# The test decides when the timer's service runs.
mkdir -p /run/systemd/system/arcus-certificates.service.d
printf '[Unit]\nConditionPathExists=/run/renew\n' > /run/systemd/system/arcus-certificates.service.d/test.conf
systemctl daemon-reload
cd /etc/kubernetes/pki
sign() {
  openssl x509 -in "$2.crt" -x509toreq -key "$2.key" -copy_extensions copy |
    openssl x509 -req -copy_extensions copy -CA "$1.crt" -CAkey "$1.key" -days "$days" -out new
  mv new "$2.crt"
}
for name in apiserver apiserver-kubelet-client; do sign ca $name; done
for name in apiserver-etcd-client etcd/server etcd/peer etcd/healthcheck-client; do sign etcd/ca $name; done"#;

#[test]
#[ignore = "needs root and time: cargo xtask test --long offline"]
fn kubernetes_is_installed_from_files_and_renews_its_certificates() -> Result<()> {
    let nodes = [("k1", 11), ("k2", 12), ("k3", 13), ("online", 21)].map(|(name, last)| {
        NodeSpec::new(name, Ipv4Addr::new(10, 99, 0, last)).like(System::Kubernetes)
    });
    let world = bare(&nodes, |options| options)?;
    let online = world.node("online")?;
    online.add_kubernetes_repository("1.34.3")?;
    online.sh(DOWNLOAD)?;
    let mut checkout = Checkout::from_text(&world, FILE)?;
    for (name, path) in [
        ("kubeadm", "usr/bin/kubeadm.real"),
        ("kubelet", "usr/bin/kubelet"),
        ("kubectl", "usr/bin/kubectl"),
        ("images", "root/images.tar"),
    ] {
        let file = world.dir().join(name);
        fs::copy(world.outside(&online.upper().join(path)), &file)?;
        checkout = checkout.with_artifact(name, &file);
    }
    online.power_off()?;
    let site = Site {
        checkout,
        world: &world,
    };
    staged(
        &site,
        &[
            ("programs and images come from files", Site::is_installed),
            ("old certificates are renewed", Site::renews_in_time),
            (
                "the timer renews them, one node at a time",
                Site::renews_alone,
            ),
            ("expired certificates are renewed", Site::renews_too_late),
            ("a registry needs a login", Site::logs_in),
        ],
    )?;
    world.stop()
}

struct Site<'w> {
    checkout: Checkout<'w>,
    world: &'w World,
}

impl Site<'_> {
    fn on_each(&self, script: &str) -> Result<Vec<String>> {
        let run = |name: &&str| self.world.node(name)?.sh(script);
        CONTROL_PLANES.iter().map(run).collect()
    }

    fn is_installed(&self) -> Result<()> {
        // The file is the lab's wrapper for the package.
        self.on_each("sed -i /pkgs.k8s.io/d /etc/hosts && rm /usr/bin/kubeadm")?;
        self.checkout.converged(&[], APPLY)
    }

    fn renews_in_time(&self) -> Result<()> {
        // Like pods, these programs have their own network.
        self.on_each(
            "for name in etcd kube-apiserver; do cp /bin/sleep /root/$name; \
             systemd-run --unit app-$name unshare --net /root/$name infinity; done",
        )?;
        self.on_each(&format!("days=10\n{AGE}"))?;
        self.checkout
            .run(&["plan"], SOON)?
            .says("renew the certificates")?;
        self.renews()?;
        self.on_each("systemctl is-active app-etcd && systemctl is-active app-kube-apiserver")
            .map(drop)
    }

    fn renews_alone(&self) -> Result<()> {
        self.on_each(&format!("days=50\n{AGE}\ntouch /run/renew"))?;
        let renews = "systemctl start arcus-certificates && openssl x509 -checkend $((300 * 86400)) -in /etc/kubernetes/pki/apiserver.crt";
        let (one, two) = (self.world.node("k1")?, self.world.node("k2")?);
        two.sh("ip rule add to 10.99.0.11 ipproto tcp dport 6443 prohibit")?;
        ensure!(two.sh(renews).is_err(), "k2 did not wait for the API of k1");
        two.sh("ip rule delete to 10.99.0.11 ipproto tcp dport 6443 prohibit")?;
        one.sh(renews)?;
        for name in CONTROL_PLANES {
            arcus_lab::wait_until("new certificates", SOON, || {
                Ok(self.world.node(name)?.sh(renews).is_ok())
            })?;
        }
        self.on_each("rm /run/renew")?;
        self.checkout.run(&["verify"], APPLY)?.code(0)?;
        self.renews()
    }

    fn renews_too_late(&self) -> Result<()> {
        // After the restart, the members of etcd do not accept each other.
        self.on_each(&format!("days=0\n{AGE}\nsleep 2; pkill -KILL etcd.real"))?;
        self.checkout
            .run(&["plan"], SOON)?
            .says("have expired")?
            .says("arcus repair")?
            .never_says("restore a snapshot")?;
        self.checkout.run(&["repair", "--yes"], APPLY)?.code(0)?;
        self.renews()
    }

    /// After one apply, the API and etcd show certificates that are valid for more than 300 days.
    fn renews(&self) -> Result<()> {
        self.checkout.converged(&[], APPLY)?;
        for name in CONTROL_PLANES {
            let node = self.world.node(name)?;
            for port in [6443, 2379, 2380] {
                node.sh(&format!(
                    "openssl s_client -connect {}:{port} < /dev/null | openssl x509 -checkend $((300 * 86400))",
                    node.address()
                ))?;
            }
        }
        Ok(())
    }

    fn logs_in(&self) -> Result<()> {
        let _registry = self.start_registry()?;
        self.checkout.write(&format!("{FILE}{REGISTRY}"))?;
        let login = BASE64_STANDARD.encode(LOGIN);
        let mut apply = self.checkout.command(&["apply", "--yes", "-v"])?;
        apply.env("ARCUS_SECRET_REGISTRY_LOGIN", &login);
        Running::start("apply".into(), &mut apply)?
            .end(APPLY)?
            .code(0)?
            .never_says(&login)?;
        let control = self.world.node("k1")?;
        control.kubectl("run pull --image=busybox --restart=Never --command -- echo downloaded")?;
        control.kubectl("wait pod/pull --for=jsonpath={.status.phase}=Succeeded --timeout=120s")?;
        let printed = control.kubectl("logs pull")?;
        ensure!(printed.trim() == "downloaded", "{printed}");
        Ok(())
    }

    /// Serves the images of the lab on another port, only with the login.
    fn start_registry(&self) -> Result<Running> {
        let logins = self.world.dir().join("htpasswd");
        fs::write(&logins, HTPASSWD)?;
        let mut serve = self.world.operator("docker-registry");
        serve
            .arg("serve")
            .arg(self.world.dir().join("registry.yml"))
            .env("REGISTRY_HTTP_ADDR", "10.99.0.1:5001")
            .env("REGISTRY_AUTH_HTPASSWD_REALM", "site")
            .env("REGISTRY_AUTH_HTPASSWD_PATH", logins);
        let registry = Running::start("the registry".into(), &mut serve)?;
        let node = self.world.node("k1")?;
        wait_until("the registry asks for a login", SOON, || {
            let answer = node.sh("curl -s http://10.99.0.1:5001/v2/");
            Ok(answer.is_ok_and(|text| text.contains("UNAUTHORIZED")))
        })?;
        Ok(registry)
    }
}
