//! Traefik on a fake Kubernetes: installation, what is in its way, and verification.

use arcus_ingress_traefik::Traefik;
use arcus_kubernetes::fake::only;
use arcus_kubernetes::fake::{FEW, machines, pod, running, waiting};
use arcus_sdk::contract::inputs::Machine;
use arcus_sdk::fake::{Fixture, Lab, World};
use serde_json::{Value, json};

const INGRESSES: &str = "networking.k8s.io/v1/ingresses";
const APPLIED: &str = "objects /var/lib/arcus-traefik/objects.yaml";

/// The pods start a moment after the objects are applied.
fn world() -> World {
    let mut world = machines(&FEW);
    world.on_tick(|world| {
        for node in ["k1", "k2"] {
            if world.at(node).reachable
                && world.memory.contains_key(APPLIED)
                && world.at(node).sockets.iter().all(|it| it.port != 80)
            {
                world.machine(node).listen(80, "traefik");
                world.machine(node).listen(443, "traefik");
            }
        }
    });
    world.serve("v1/pods", |world| {
        let on = |node| {
            world.memory.get(APPLIED)?;
            let (pod, machine) = (pod("arcus-ingress", "traefik-1", node), world.at(node));
            match machine.memory.get("fails") {
                Some(why) => Some(waiting(pod, why)),
                None => (machine.sockets.iter().any(|it| it.port == 80)).then_some(pod),
            }
        };
        ["k1", "k2"].into_iter().filter_map(on).collect()
    });
    let rollout = json!({ "metadata": { "namespace": "arcus-ingress", "name": "traefik" } });
    world.put_object("apps/v1/daemonsets", rollout);
    world.simulate(|world, run| {
        run.matches(["find"])?;
        let logs = world.memory.get(&format!("logs on {}", run.node));
        Some(run.prints(logs.cloned().unwrap_or_default()))
    });
    world
}

/// Only the class `traefik` belongs to Arcus.
fn add_class(world: &mut World, name: &str, is_default: bool) {
    let class = json!({
        "metadata": {
            "name": name,
            "labels": { "arcus": if name == "traefik" { "ingress" } else { "" } },
            "annotations": { "ingressclass.kubernetes.io/is-default-class": is_default.to_string() },
        },
        "spec": { "controller": format!("{name}.io/ingress-controller") },
    });
    world.put_object("networking.k8s.io/v1/ingressclasses", class);
}

fn with(config: &str, world: World) -> Fixture {
    running(include_str!("../manifest.toml"), config, world)
}

fn bare() -> Fixture {
    with("{}", world())
}

arcus_sdk::properties!(Traefik, bare);

#[test]
fn changed_settings_and_changed_objects_are_applied() {
    let mut lab = Lab::<Traefik>::new(bare());
    lab.apply();
    let edit = |world: &mut World| drop(world.memory.insert(APPLIED.into(), "edited".into()));
    only(&mut lab, "objects", "", edit).follow();
    edit(&mut lab.world());
    assert_eq!(lab.apply().performed(), ["apply:k1"]);

    let installed = lab.world().clone();
    let config = r#"{"arguments": ["--log.filePath=/a, \"b\" $(HOME) <image>"]}"#;
    let mut lab = Lab::<Traefik>::new(with(config, installed));
    assert_eq!(lab.apply().performed(), ["objects:k1", "apply:k1"]);
    let objects = lab.world().memory[APPLIED].clone();
    let last = r#", "--log.filePath=/a, \"b\" $$(HOME) <image>"]"#;
    assert!(objects.contains(last), "{objects}");
}

#[test]
fn what_others_run_is_never_replaced() {
    let refused = |change: fn(&mut World)| {
        let mut world = world();
        change(&mut world);
        let problem = Lab::<Traefik>::new(with("{}", world)).refusal().remove(0);
        format!("{}: {}", problem.code, problem.message)
    };
    assert_eq!(
        refused(|world| world.machine("k2").listen(443, "nginx")),
        "traefik.port: the program nginx uses port 443 on k2"
    );
    assert_eq!(
        refused(|world| world.machine("k1").listen(80, "traefik")),
        "traefik.port: the program traefik uses port 80 on k1"
    );
    assert_eq!(
        refused(|world| {
            let mut pod = pod("a", "b", "k1");
            pod["spec"]["containers"] = json!([{ "ports": [{ "hostPort": 80 }] }]);
            world.put_object("v1/pods", pod);
        }),
        "traefik.port: the pod a/b uses port 80 on k1"
    );
    assert_eq!(
        refused(|world| add_class(world, "nginx", true)),
        "traefik.class: Kubernetes already has the default ingress class `nginx`"
    );
}

#[test]
fn a_default_class_of_an_addon_refuses_no_plan() {
    let mut lab = Lab::<Traefik>::new(bare());
    lab.apply();
    add_class(&mut lab.world(), "traefik", true);
    only(&mut lab, "default-class", "`public`", |world| {
        add_class(world, "public", true)
    })
    .by_hand("kubectl annotate ingressclass public", |lab| {
        let warnings = lab.plan().unwrap().warnings;
        assert!(
            warnings
                .iter()
                .any(|it| it.code == "traefik.second-default")
        );
        add_class(&mut lab.world(), "public", false);
    })
    .follow();
}

/// After `kubectl delete node`, Kubernetes forgets the pods of that node before they have ended.
#[test]
fn its_own_pod_is_no_conflict_when_the_api_has_forgotten_it() {
    let mut world = world();
    let logs = "/var/log/pods/arcus-ingress_traefik-hnttq_1\n";
    world.memory.insert("logs on k1".into(), logs.into());
    world.machine("k1").listen(80, "traefik");
    world.machine("k2").listen(80, "traefik");
    let problems = Lab::<Traefik>::new(with("{}", world)).refusal();
    let messages = Vec::from_iter(problems.iter().map(|it| it.message.as_str()));
    assert_eq!(messages, ["the program traefik uses port 80 on k2"]);
}

#[test]
fn a_platform_keeps_its_own_gateway() {
    let gateway = Machine {
        role: "gateway".into(),
        ports: vec![80, 443],
        ..Machine::default()
    };
    let both = bare().given(|given| given.requirements.machines = vec![gateway; 2]);
    let refused = Lab::<Traefik>::new(both).requirements().unwrap_err();
    assert!(
        refused.to_string().contains("traefik.other-gateway"),
        "{refused}"
    );
}

#[test]
fn apply_and_verify_name_a_pod_that_does_not_start() {
    let fails = |world: &mut World| {
        let memory = &mut world.machine("k2").memory;
        memory.insert("fails".into(), "ImagePullBackOff".into());
    };
    let mut lab = Lab::<Traefik>::new(bare());
    lab.apply();
    only(&mut lab, "traefik@k2", "ImagePullBackOff", fails)
        .by_hand("describe pods` shows why", |lab| {
            assert!(lab.health().unwrap()[1].detail.contains("ImagePullBackOff"));
            let (step, why) = lab.failure();
            assert!(
                step == "ready:k2" && why.contains("on k2: ImagePullBackOff"),
                "{why}"
            );
            lab.world().machine("k2").memory.remove("fails");
        })
        .follow();
}

#[test]
fn verify_compares_on_the_node_that_has_the_objects() {
    let mut world = world();
    world.machine("k1").reachable = false;
    let mut lab = Lab::<Traefik>::new(with("{}", world));
    lab.converge().unwrap();
    assert!(
        lab.world()
            .read("k2", "/var/lib/arcus-traefik/objects.yaml")
            .is_some()
    );
    lab.world().machine("k1").reachable = true;
    lab.apply();
    assert!(lab.bad_checks().is_empty(), "{:#?}", lab.bad_checks());
}

#[test]
fn a_wait_begins_after_its_node_has_joined() {
    let steps = Lab::<Traefik>::new(bare()).steps();
    let wait = steps.iter().find(|step| step.id == "ready:k2").unwrap();
    assert_eq!(
        wait.needs[0].milestone,
        arcus_sdk::milestone::KUBERNETES_JOINED
    );
    assert_eq!(wait.needs[0].nodes, ["k2"]);
}

#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [
        ("/image", r#""traefik:v3.7.2""#),
        ("/strict", "true"),
        ("/arguments", r#"["--accessLog=true"]"#),
    ];
    // The policies stay until the operator deletes them.
    let stay = ["objects /var/lib/arcus-traefik/strict.yaml"];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Traefik>(bare, &edits, &stay);
}

const STRICT: &str = r#"{"strict": true}"#;
const ALLOWED: &str = "nginx.ingress.kubernetes.io/whitelist-source-range";

fn path(text: &str, kind: &str, service: &str, port: Value) -> Value {
    json!({ "path": text, "pathType": kind, "backend": { "service": { "name": service, "port": port } } })
}

fn web(text: &str, kind: &str) -> Value {
    path(text, kind, "web", json!({ "number": 80 }))
}

/// Puts the Ingress `shop/one` into the API, with two Services and two classes.
fn add(world: &mut World, class: Option<&str>, annotations: Value, paths: &[Value]) {
    let metadata = |name| json!({ "namespace": "shop", "name": name, "annotations": annotations });
    let service = |name| json!({ "metadata": metadata(name), "spec": { "ports": [{ "name": "http", "port": 80 }] } });
    let spec = json!({ "ingressClassName": class, "rules": [{ "host": "a", "http": { "paths": paths } }] });
    let ingress = json!({ "metadata": metadata("one"), "spec": spec });
    world.put_object(INGRESSES, ingress);
    world.put_object("v1/services", service("web"));
    world.put_object("v1/services", service("other"));
    add_class(world, "traefik", true);
    add_class(world, "haproxy", false);
}

#[test]
fn verify_says_why_an_ingress_cannot_work() {
    let mut lab = Lab::<Traefik>::new(with(STRICT, world()));
    lab.apply();
    let says = |class, annotations, paths: &[Value]| {
        add(&mut lab.world(), class, annotations, paths);
        let checks = lab.verify().unwrap().checks;
        let check = checks.iter().find(|it| it.id == "ingresses").unwrap();
        check.detail.trim_start_matches("shop/one: ").to_owned()
    };
    let (none, root) = (|| json!({}), [web("/", "Prefix")]);
    assert_eq!(says(None, none(), &root), "Traefik serves 1");
    assert_eq!(
        says(Some("haproxy"), json!({ ALLOWED: "" }), &root),
        "Traefik serves 0"
    );
    assert_eq!(
        says(Some("alb"), none(), &root),
        "there is no ingress class `alb`"
    );
    for (key, value, why) in [
        (ALLOWED, "10.0.0.0/8", "so the page is public"),
        (ALLOWED, "10.0.0.0/0x", "so the page is public"),
        (ALLOWED, "::/0, 0.0.0.0/0", "Traefik serves 1"),
        (
            "nginx.ingress.kubernetes.io/denylist-source-range",
            "0.0.0.0/0",
            "so the page is public",
        ),
        (
            "nginx.ingress.kubernetes.io/rewrite-target",
            "/",
            "/rewrite-target",
        ),
        (
            "traefik.ingress.kubernetes.io/router.middlewares",
            "a-b@kubernetescrd",
            "no Middleware objects",
        ),
        ("kubernetes.io/ingress.class", "nginx", "Traefik serves 1"),
    ] {
        let said = says(None, json!({ key: value }), &root);
        assert!(said.ends_with(why), "{said}");
    }
    for (service, port, why) in [
        ("web", json!({ "name": "http" }), "Traefik serves 1"),
        (
            "gone",
            json!({ "name": "http" }),
            "there is no Service `gone`",
        ),
        (
            "web",
            json!({ "number": 81 }),
            "the Service `web` has no port 81",
        ),
    ] {
        assert_eq!(
            says(None, none(), &[path("/", "Prefix", service, port)]),
            why
        );
    }
    for (prefix, exact, is_hidden) in [
        ("/", "/api", true),
        ("/", "/a-long-path", false),
        ("/api", "/api/v1/login", true),
        ("/api", "/api-docs", false),
    ] {
        let other = path(prefix, "Prefix", "other", json!({ "number": 80 }));
        let said = says(None, none(), &[other, web(exact, "Exact")]);
        assert_eq!(said.starts_with("the prefix"), is_hidden, "{exact}: {said}");
    }
    only(&mut lab, "ingresses", "no ingress class `alb`", |world| {
        add(world, Some("alb"), none(), &root)
    })
    .by_hand("`kubectl --namespace shop edit ingress one`", |lab| {
        add(&mut lab.world(), None, none(), &root)
    })
    .follow();
}

#[test]
fn without_strict_the_objects_stay_and_verify_warns() {
    let mut lab = Lab::<Traefik>::new(bare());
    lab.apply();
    let objects = lab.world().memory[APPLIED].clone();
    assert!(objects.contains("\"traefik:v3.7.23\"") && !objects.contains("nginx"));
    only(&mut lab, "strict", "uploads end after 60 s", |world| {
        add(world, None, json!({}), &[web("/", "Prefix")]);
    })
    .by_hand("write `traefik: { strict: true }`", |lab| {
        lab.fixture().config = STRICT.into()
    })
    .follow();
}

#[test]
fn strict_publishes_no_protected_page_and_takes_no_class_of_others() {
    let mut protected = world();
    add(&mut protected, Some("nginx"), json!({ ALLOWED: "" }), &[]);
    Lab::<Traefik>::new(with("{}", protected.clone())).apply();
    let problem = Lab::<Traefik>::new(with(STRICT, protected))
        .refusal()
        .remove(0);
    assert_eq!(problem.code, "traefik.unprotected");
    assert!(problem.message.contains("shop/one"), "{}", problem.message);

    let mut taken = world();
    add_class(&mut taken, "nginx", false);
    Lab::<Traefik>::new(with("{}", taken.clone())).apply();
    let refused = Lab::<Traefik>::new(with(STRICT, taken)).refusal();
    assert_eq!(refused[0].code, "traefik.class");
}

#[test]
fn strict_adds_no_class_while_the_ingresses_are_unknown() {
    let mut world = world();
    world.refuse_resource(INGRESSES, "damaged");
    let mut lab = Lab::<Traefik>::new(with(STRICT, world));
    assert_eq!(lab.failure().0, "protected:k1");
    assert!(!lab.world().memory.contains_key(APPLIED));
}

#[test]
fn strict_needs_admission_policies() {
    let old = with(STRICT, world())
        .given(|given| given.offers.kubernetes.as_mut().unwrap().version = "1.29.4".into());
    let refused = Lab::<Traefik>::new(old)
        .requirements()
        .unwrap_err()
        .to_string();
    assert!(refused.contains("traefik.kubernetes-version"), "{refused}");
}

/// The annotations of nginx, such as `a=1;b=2`.
fn of_nginx(notes: &str) -> Value {
    let pairs = notes.split(';').filter_map(|it| it.split_once('='));
    Value::from_iter(pairs.map(|(name, it)| (format!("nginx.ingress.kubernetes.io/{name}"), it)))
}

#[test]
fn only_the_provider_for_nginx_and_only_tested_values_protect_a_page() {
    let refusal = |image: &str, class, notes, kind| {
        let mut world = world();
        add(&mut world, Some(class), of_nginx(notes), &[web("/a", kind)]);
        let config = json!({ "strict": true, "image": image }).to_string();
        Lab::<Traefik>::new(with(&config, world)).plan().err()
    };
    let (new, password) = ("traefik:v3.7.6", "auth-type=basic;auth-secret=a");
    for image in [new, "a.test:5000/traefik:3.10.0-x", "traefik:v4@sha256:1"] {
        assert!(refusal(image, "nginx", password, "Prefix").is_none());
    }
    for image in ["traefik:v3.7.5", "traefik:v3", "traefik", "a.test:5000/b"] {
        assert!(refusal(image, "nginx", password, "Prefix").is_some());
    }
    assert!(refusal(new, "traefik", password, "Prefix").is_some());
    assert!(refusal(new, "nginx", password, "Exact").is_some());
    for (notes, is_admitted) in [
        ("allowlist-source-range=10.0.0.0/8, fd00::/8,::1", true),
        ("allowlist-source-range=10.0.0.256", false),
        ("allowlist-source-range=10.0.0.1,", false),
        ("auth-url=https://a/b;auth-signin=/c", true),
        ("auth-url=https://a/b;ssl-passthrough=true", false),
        ("auth-type=basic;auth-secret=shop/a", true),
        ("auth-type=basic;auth-secret=other/a", false),
        ("auth-type=basic", false),
        ("denylist-source-range=10.0.0.1", false),
    ] {
        let refusal = refusal(new, "nginx", notes, "Prefix");
        assert_eq!(refusal.is_none(), is_admitted, "{notes}: {refusal:?}");
    }
}

#[test]
fn verify_fails_if_a_public_ingress_gets_the_requests_of_a_protected_one() {
    let mut world = world();
    world.simulate(|world, run| {
        (run.argv.last()? == "https://a/admin/arcus-verify").then_some(())?;
        Some(run.prints(world.memory.get("status").map_or("401", String::as_str)))
    });
    let mut lab = Lab::<Traefik>::new(with(STRICT, world));
    lab.apply();
    let protect = |world: &mut World| {
        let notes = of_nginx("auth-type=basic;auth-secret=users");
        add(world, Some("nginx"), notes, &[web("/admin", "Prefix")]);
    };
    only(&mut lab, "protection", "no Secret `users`", protect)
        .by_hand("create or correct the Secret", |lab| {
            let secret = json!({ "metadata": { "namespace": "shop", "name": "users" } });
            lab.world().put_object("v1/secrets", secret);
        })
        .follow();
    let damage = |world: &mut World| drop(world.memory.insert("status".into(), "200".into()));
    only(&mut lab, "protection", "needs no password", damage)
        .by_hand("correct the Secret", |lab| {
            drop(lab.world().memory.remove("status"))
        })
        .follow();
    let public = |world: &mut World, text: &str| {
        let notes = of_nginx("use-regex=true");
        let metadata = json!({ "namespace": "shop", "name": "two", "annotations": notes });
        let rule = json!({ "host": "a", "http": { "paths": [web(text, "Prefix")] } });
        let spec = json!({ "ingressClassName": "nginx", "rules": [rule] });
        world.put_object(INGRESSES, json!({ "metadata": metadata, "spec": spec }));
    };
    let says = "of shop/two gets the requests for /admin";
    only(&mut lab, "protection", says, |it| public(it, "/([a-z]+)"))
        .by_hand("change the path", |lab| public(&mut lab.world(), "/(.*)"))
        .follow();
}

#[test]
fn a_running_traefik_begins_to_redirect_only_with_consent() {
    let mut lab = Lab::<Traefik>::new(bare());
    lab.apply();
    add_class(&mut lab.world(), "traefik", true);
    for (name, notes) in [("shop", ""), ("plain", "ssl-redirect=false")] {
        let metadata = json!({ "namespace": "a", "name": name, "annotations": of_nginx(notes) });
        let spec = json!({ "ingressClassName": "nginx", "rules": [{ "host": name }], "tls": [{}] });
        let ingress = json!({ "metadata": metadata, "spec": spec });
        lab.world().put_object(INGRESSES, ingress);
    }
    lab.fixture().config = STRICT.into();
    let warnings = lab.plan().unwrap().warnings;
    let [host, proxy] = &warnings[..] else {
        panic!("{warnings:?}");
    };
    assert!(host.message.ends_with("redirected to HTTPS for shop"));
    assert!(proxy.message.contains("a redirect loops"));
    assert!(!lab.step("strict:k1").disrupts.is_empty());
}

/// What the query `certificates` prints on 1 January 2027. The first word of a name chooses its certificate.
fn certificates(names: &str) -> String {
    let lines = names.split('/').skip(1).map(|name| {
        let (from, until, valid) = match name.split('.').next().unwrap() {
            "old" => (2026, "Dec 29 00:00:00 2026", name),
            "soon" => (2026, "Jan 30 00:00:00 2027", name),
            "early" => (2027, "Jan  1 00:00:00 2028", name),
            "closed" => return format!("name: {name}\n"),
            _ => (2026, "Jan 31 00:00:00 2027", "a.test, DNS:*.Shop.test"),
        };
        format!("name: {name}\nNot Before: Feb  1 00:00:00 {from} GMT\nNot After : {until} GMT\nDNS:{valid}\n")
    });
    format!("now: 1798761600\n{}", String::from_iter(lines))
}

#[test]
fn verify_names_each_bad_certificate_among_hundreds() {
    let mut world = world();
    world.simulate(|world, run| {
        let script = String::from_utf8_lossy(&run.stdin);
        let is_stored = world.memory.contains_key("stored");
        let served = certificates(script.split('\'').nth(1)?);
        Some(run.prints(if is_stored {
            served.replace("DNS:a.test", "DNS:new.test")
        } else {
            served
        }))
    });
    let secret = json!({ "metadata": { "namespace": "a", "name": "tls" } });
    world.put_object("v1/secrets", secret);
    let mut lab = Lab::<Traefik>::new(with(STRICT, world));
    lab.apply();
    let metadata = json!({ "namespace": "a", "name": "new" });
    let tls = [json!({ "secretName": "new" })];
    let spec =
        json!({ "ingressClassName": "nginx", "rules": [{ "host": "new.test" }], "tls": tls });
    let ingress = json!({ "metadata": metadata, "spec": spec });
    only(&mut lab, "certificates", "no Secret `new`", |world| {
        world.put_object(INGRESSES, ingress.clone())
    })
    .by_hand("kubectl --namespace a create secret tls new", |lab| {
        lab.world()
            .put_object("v1/secrets", json!({ "metadata": metadata }));
        lab.world().memory.insert("stored".into(), String::new());
    })
    .follow();
    lab.world().delete_object(INGRESSES, "a/new");

    let add = |name: &str, host: &str, tls: Value| {
        let spec = json!({ "rules": [{ "host": host }], "tls": [tls] });
        let ingress = json!({ "metadata": { "namespace": "a", "name": name }, "spec": spec });
        lab.world().put_object(INGRESSES, ingress);
    };
    let says = || {
        let mut checks = lab.verify().unwrap().checks.into_iter();
        checks.find(|it| it.id == "certificates").unwrap().detail
    };
    let wildcard = || json!({ "hosts": ["*.shop.test"] });
    add("any", "", wildcard());
    add(
        "long",
        &format!("{}.shop.test", "a".repeat(130)),
        wildcard(),
    );
    (0..298).for_each(|n| add(&format!("n{n}"), &format!("n{n}.shop.test"), wildcard()));
    assert_eq!(says(), "300 of 300 are valid for 30 days or more");

    for name in ["soon", "old", "early", "closed", "a.b.shop"] {
        add(
            name,
            &format!("{name}.test"),
            json!({ "secretName": "tls" }),
        );
    }
    add("lost", "lost.test", json!({ "secretName": "gone" }));
    let expected = [
        "a/old: the certificate for old.test expired 3 days ago",
        "a/early: the certificate for early.test is not valid yet",
        "a/closed: the TLS handshake for closed.test fails",
        "a/a.b.shop: the Secret `tls` has no certificate for a.b.shop.test, or a wrong key",
        "a/lost: there is no Secret `gone` for lost.test",
        "a/soon: the certificate for soon.test expires in 29 days",
    ];
    assert_eq!(says(), expected.join("; "));
}

#[test]
fn the_plan_names_the_restart_of_a_running_traefik() {
    let lab = Lab::<Traefik>::new(bare());
    let names_it = || lab.step("apply:k1").title.contains("restart");
    assert!(!names_it());
    add_class(&mut lab.world(), "traefik", true);
    assert!(names_it());
}

#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::{Applied, Table, each};
    let trusts = |range: &str| {
        json!([format!(
            "--entryPoints.web.forwardedHeaders.trustedIPs={range}"
        )])
    };
    let fixture = |config: &str| running(include_str!("../manifest.toml"), config, world());
    Table::<Traefik>::new(json!({}), fixture)
        .harmless(&["/strict"])
        .check([
            each(
                "/arguments",
                trusts("10.1.0.0/24"),
                trusts("10.2.0.0/24"),
                Applied,
            ),
            each(
                "/image",
                "one.example/traefik:v3.7.23",
                "two.example/traefik:v3.7.23",
                Applied,
            ),
        ]);
}
