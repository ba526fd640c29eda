//! With `strict`, the real Traefik does what an Ingress says, or Arcus says why not.

use anyhow::{Result, ensure};
use arcus_lab::KUBECTL;
use arcus_lab::users::{ADDRESS, Users};
use arcus_lab::wait_until;
use arcus_tests::Checkout;

use super::LIMIT;

/// Answers each request with the size of its body.
const COUNTER: &str = r#"
apiVersion: v1
kind: Pod
metadata: { name: counter, labels: { app: counter } }
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: counter
      image: busybox
      command:
        - nc
        - -ll
        - -p
        - "8080"
        - -e
        - sh
        - -c
        - |
          size=0
          while read -r name value && [ ${#name} -gt 1 ]; do [ "$name" != Content-Length: ] || size=${value%?}; done
          printf 'HTTP/1.0 200 OK\r\n\r\ncounted %s' "$(head -c "$size" | wc -c)"
---
apiVersion: v1
kind: Service
metadata: { name: counter }
spec: { selector: { app: counter }, ports: [{ port: 8080 }] }
"#;

/// Runs `kubectl create ingress`, and returns all that it prints.
fn create(users: &Users<'_>, words: &str) -> Result<String> {
    users
        .node
        .sh(&format!("{KUBECTL} create ingress {words} 2>&1 || true"))
}

fn get(users: &Users<'_>, path: &str, options: &str) -> Result<String> {
    users.node.sh(&format!(
        "curl -sS {options} -H 'Host: api.example' http://{ADDRESS}{path}"
    ))
}

/// Needs the ordinary application.
pub fn does_what_it_says(users: &Users<'_>, checkout: &Checkout<'_>) -> Result<()> {
    users.apply(COUNTER)?;
    let said = create(
        users,
        "api --class nginx --rule 'api.example/api*=counter:8080' --rule api.example/api/index.html=shop:8080 \
         --annotation nginx.ingress.kubernetes.io/proxy-body-size=1g",
    )?;
    ensure!(
        said.contains("Traefik ignores nginx.ingress") && said.contains("api created"),
        "{said}"
    );
    wait_until("the Ingress of the class nginx", users.limit, || {
        Ok(get(users, "/api/any", "-m 5")? == "counted 0")
    })?;
    ensure!(
        get(users, "/api-docs", "-m 5")?.starts_with("404"),
        "the prefix is too wide"
    );
    let hidden = get(users, "/api/index.html", "-m 5")?;
    ensure!(
        hidden == "counted 0",
        "Traefik now prefers the exact path: {hidden}"
    );

    users.node.sh("head -c 7000000 /dev/zero > /tmp/upload")?;
    let uploaded = get(
        users,
        "/api",
        "-m 170 -H Expect: --limit-rate 100000 -T /tmp/upload -w ' %{time_total}'",
    )?;
    let seconds = uploaded
        .strip_prefix("counted 7000000 ")
        .map(str::parse::<f32>);
    ensure!(matches!(seconds, Some(Ok(62.0..))), "{uploaded}");

    let protected =
        "--rule admin.example/=shop:8080 --annotation nginx.ingress.kubernetes.io/auth-type=basic";
    for class in ["", "--class nginx"] {
        let said = create(users, &format!("admin {class} {protected}"))?;
        ensure!(
            said.contains("denied request") && said.contains("the page would be public"),
            "{said}"
        );
    }
    // As cert-manager writes it for Let's Encrypt, and as a protection.
    let solver = "solver --dry-run=server --rule a.example/.well-known/acme-challenge/a=shop:8080 --annotation nginx.ingress.kubernetes.io";
    for (annotation, is_accepted) in [
        ("whitelist-source-range=0.0.0.0/0,::/0", true),
        ("whitelist-source-range=10.0.0.0/8,::/0", false),
        ("denylist-source-range=0.0.0.0/0", false),
    ] {
        let said = create(users, &format!("{solver}/{annotation}"))?;
        let expected = if is_accepted {
            "solver created"
        } else {
            "would be public"
        };
        ensure!(
            said.contains(expected) && said.contains("ignores") != is_accepted,
            "{said}"
        );
    }
    ensure!(
        create(users, &format!("other --class alb {protected}"))?
            .trim()
            .ends_with("other created")
    );
    let said = create(
        users,
        "stripped --rule b.example/=shop:8080 --annotation traefik.ingress.kubernetes.io/router.middlewares=a-b@kubernetescrd",
    )?;
    ensure!(said.contains("reads no Middleware objects"), "{said}");
    create(users, "typo --rule c.example/=shpo:8080")?;
    users
        .node
        .kubectl("create service loadbalancer ssh --tcp 22")?;
    users.apply(
        "{ apiVersion: v1, kind: PersistentVolumeClaim, metadata: { name: fast }, \
         spec: { storageClassName: gp3, accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }",
    )?;
    users.until("get events", |all| {
        all.contains("NoAddress") && all.contains("\"gp3\" not found")
    })?;
    let mut verified = checkout.run(&["-o", "json", "verify"], LIMIT)?.code(0)?;
    for says in [
        "default/api: the prefix /api gets the requests for /api/index.html",
        "default/other: there is no ingress class `alb`",
        "default/stripped: this Traefik reads no Middleware objects",
        "default/typo: there is no Service `shpo`",
        "Service default/ssh: port 22/TCP",
        "PersistentVolumeClaim default/fast: storageclass",
    ] {
        verified = verified.says(says)?;
    }
    let created =
        "ing/api ing/other ing/stripped ing/typo svc/ssh svc/counter pod/counter pvc/fast";
    users.node.kubectl(&format!("delete {created}")).map(drop)
}
