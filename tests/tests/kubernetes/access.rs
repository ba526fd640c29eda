//! Several operators and a private registry, on a running cluster of `examples/kubernetes`.

use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use arcus_lab::World;
use arcus_tests::{Checkout, Ended, Running, Scenes};

const LIMIT: Duration = Duration::from_secs(300);
const APPLY: &str = "apply --yes --no-verify --no-preflight";
const MIRRORS: &str = "    mirrors:\n";
const PROJECT: &str = "      docker.io: [\"https://10.99.0.1:5443/v2/hub\"]\n";
const REGISTRIES: &str = r#"    registries:
      "10.99.0.1:5443":
        authority: harbor.pem
        login: { user: robot$k8s, password: <secret:harbor> }
"#;
const CERTIFICATE: &str = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=harbor \
    -addext subjectAltName=IP:10.99.0.1 -keyout harbor.key -out harbor.pem";

pub fn scenes(world: &World, checkout: &Checkout, scenes: &mut Scenes) {
    let clone = || Checkout::from_text(world, &checkout.text()?);
    scenes.play("a fresh clone shows no drift", || {
        run(&clone()?, "plan --detailed-exitcode", 0)?
            .says("etcd")
            .map(drop)
    });
    scenes.play("a colleague revokes a named credential at once", || {
        revoke(world, checkout, &clone()?)
    });
    scenes.play("copies of a key that differ stop the plan", || {
        let (node, key) = (
            world.node("k1")?,
            "/etc/kubernetes/pki/arcus-encryption.yaml",
        );
        node.sh(&format!(
            "cp -p {key} /root/key && echo '# edited' >> {key}"
        ))?;
        let planned = checkout.run(&["plan"], LIMIT);
        node.sh(&format!("mv /root/key {key}"))?;
        planned?
            .says("one value is on k1; another on k2, k3")
            .map(drop)
    });
    scenes.play("a project of Harbor is a mirror", || {
        let result = harbor(
            world,
            &clone()?.with_variable("ARCUS_SECRET_HARBOR", "hush-harbor"),
        );
        run(checkout, APPLY, 0)?;
        world
            .node("k1")?
            .sh("test ! -e /etc/containerd/arcus-logins.toml && test ! -e /etc/containerd/certs.d/docker.io")?;
        result
    });
}

fn run(checkout: &Checkout, line: &str, code: i32) -> Result<Ended> {
    checkout
        .run(&Vec::from_iter(line.split(' ')), LIMIT)?
        .code(code)
}

fn revoke(world: &World, checkout: &Checkout, colleague: &Checkout) -> Result<()> {
    let program = world.outside(&world.node("k1")?.upper().join("usr/bin/kubectl"));
    let get = |resource: &str| {
        let mut kubectl = world.operator(&program);
        kubectl
            .env("HOME", colleague.folder())
            .env("KUBECONFIG", checkout.folder().join("ann.conf"));
        Running::start("kubectl".into(), kubectl.args(["get", resource]))?.end(LIMIT)
    };
    run(
        checkout,
        "kubeconfig create ann --role view --lifetime 1h --out ann.conf",
        0,
    )?;
    get("services")?.code(0)?;
    get("secrets")?.code(1)?.says("Forbidden")?;
    let listed = colleague.json(&["kubeconfig", "list"], 0, LIMIT)?;
    let ann = &listed["credentials"][0];
    ensure!(ann["name"] == "ann" && ann["role"] == "view", "{listed}");
    run(colleague, "kubeconfig revoke ann", 0)?;
    get("services")?.code(1)?;
    run(colleague, "kubeconfig revoke ann", 3)?
        .says("no credential")
        .map(drop)
}

fn harbor(world: &World, checkout: &Checkout) -> Result<()> {
    let mut openssl = Command::new("openssl");
    openssl
        .args(CERTIFICATE.split(' '))
        .current_dir(checkout.folder());
    Running::start("openssl".into(), &mut openssl)?
        .end(LIMIT)?
        .code(0)?;
    let mut serve = world.operator("python3");
    serve
        .args(["-c", include_str!("access/harbor.py")])
        .args([
            "10.99.0.1",
            "5443",
            "10.99.0.1:5000",
            "robot$k8s:hush-harbor",
        ])
        .current_dir(checkout.folder());
    let mut harbor = Running::start("Harbor".into(), &mut serve)?;
    harbor.says("listening", LIMIT)?;

    checkout.replace(MIRRORS, &format!("{REGISTRIES}{MIRRORS}{PROJECT}"))?;
    run(checkout, &format!("{APPLY} -v"), 0)?.never_says("hush-harbor")?;
    let node = world.node("k1")?;
    node.kubectl(
        "run pull --image=busybox --image-pull-policy=Always --restart=Never --command -- true",
    )?;
    let pulled =
        node.kubectl("wait pod/pull --for=jsonpath={.status.phase}=Succeeded --timeout=90s");
    node.kubectl("delete pod pull --wait=false")?;
    pulled?;
    checkout.verified(LIMIT)?;

    checkout.replace("/v2/hub", "/v2/other")?;
    run(checkout, "verify", 6)?
        .says("/v2/other does not have")
        .map(drop)
}
