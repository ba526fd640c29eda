//! A protected page never becomes public. Each one is a path beside the public `/` of its host.

use anyhow::{Result, ensure};
use arcus_tests::Scenes;

use super::{FILE, LIMIT, NEW, OLD, Site};

pub const PASSWORD: &str = "auth-type=basic;auth-secret=passwords";
/// From `openssl passwd -apr1 -salt salt secret`.
const HASH: &str = "$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0";
const CHECK: &str = "auth-url=http://front.default.svc.cluster.local:8080/check";

pub fn scenes(site: &Site<'_>, scenes: &mut Scenes) {
    scenes.play("passwords", || passwords(site));
    scenes.play("allowed addresses", || addresses(site));
    scenes.play("forward authentication", || forwards(site));
    scenes.play("what could fail open is refused", || refusals(site));
    scenes.play("`verify` fails for what no policy sees", || is_named(site));
    scenes.play("an old image is refused", || {
        site.checkout.replace(NEW, OLD)?;
        let refused = site.checkout.run(&["apply", "--yes"], LIMIT)?;
        site.checkout.write(&format!("{FILE}{NEW}"))?;
        refused.says("traefik.unprotected")?;
        site.gets("http://safe.test/file", " 401 ").map(drop)
    });
}

fn protect(site: &Site<'_>, path: &str, notes: &str) -> Result<()> {
    site.create(path, "nginx", &format!("safe.test/{path}*=api:8080"), notes)
}

fn passwords(site: &Site<'_>) -> Result<()> {
    let secret =
        |words: String| (site.users.node).kubectl(&format!("create secret generic {words}"));
    secret(format!("passwords --from-literal 'auth=eva:{HASH}'"))?;
    secret(format!("map --from-literal 'eva={HASH}'"))?;
    site.create("public", "nginx", "safe.test/*=front:8080", "")?;
    protect(site, "file", &format!("{PASSWORD};auth-realm=Staff"))?;
    let map = "auth-type=basic;auth-secret=default/map;auth-secret-type=auth-map";
    protect(site, "map", map)?;
    site.gets("http://safe.test/file", " 401 |realm=\"Staff\"")?;
    for scheme in ["http", "https"] {
        for path in ["file", "map"] {
            let url = format!("{scheme}://safe.test/{path}");
            site.gets(&format!("-u eva:secret {url}"), "api got")?;
            site.gets(&format!("-u eva:wrong {url}"), " 401 ")?;
        }
    }
    // An application that also has the public paths would read each of these as the protected one.
    for path in ["//file", "/a/../file", "/./file", "/%66ile", "/file/"] {
        site.gets(&format!("http://safe.test{path}"), " 401 ")?;
    }
    site.gets("http://SAFE.test.:80/file", " 401 ")?;
    let said = site.kubectl("delete secret passwords")?;
    ensure!(said.contains("the passwords of the Ingress file"), "{said}");
    // The colon comes at each place of a group of Base64.
    for (data, is_accepted) in [
        ("null".to_owned(), false),
        ("\"secret\"".to_owned(), false),
        (format!("\"a:{HASH}\""), true),
        (format!("\"ab:{HASH}\""), true),
        (format!("\"eva:{HASH}\""), true),
    ] {
        let part = if data == "null" { "data" } else { "stringData" };
        let said = site.kubectl(&format!(
            r#"patch secret passwords --patch '{{"{part}":{{"auth":{data}}}}}'"#
        ))?;
        let expected = if is_accepted { "patched" } else { "USER:HASH" };
        ensure!(said.contains(expected), "{data}: {said}");
    }
    site.users
        .node
        .kubectl("label secret map changed=yes")
        .map(drop)
}

fn addresses(site: &Site<'_>) -> Result<()> {
    let client = site.users.world.operator_address()?;
    let list = format!("192.0.2.0/24, {client}, fd00::/8");
    protect(site, "near", &format!("allowlist-source-range={list}"))?;
    // The nodes, the VIP and the pods, but not the client.
    let others = "10.99.0.8/29,10.99.0.100,10.244.0.0/16,127.0.0.1";
    protect(site, "far", &format!("whitelist-source-range={others}"))?;
    let seen = format!("api got|X-Forwarded-For: {client};");
    site.gets("http://safe.test/near", &seen)?;
    let forged = "-H X-Forwarded-For:10.99.0.11 -H X-Real-Ip:10.99.0.11";
    for scheme in ["http", "https"] {
        site.gets(&format!("{forged} {scheme}://safe.test/far"), " 403 ")?;
    }
    let both = format!("{PASSWORD};whitelist-source-range={others}");
    protect(site, "twice", &both)?;
    site.gets("-u eva:secret http://safe.test/twice", " 403 ")
        .map(drop)
}

fn forwards(site: &Site<'_>) -> Result<()> {
    let notes = format!("{CHECK};auth-method=GET;auth-response-headers=X-User");
    protect(site, "sso", &notes)?;
    let signin = "auth-signin=https://login.test/start?rd=$escaped_request_uri";
    protect(site, "signin", &format!("{CHECK};{signin}"))?;
    protect(site, "lost", &CHECK.replace("front", "down"))?;
    site.gets("-H X-User:root http://safe.test/sso", " 401 ")?;
    let known = "-b login=yes -H X-User:root http://safe.test/sso";
    let answer = site.gets(known, "api got|X-User: eva;")?;
    ensure!(!answer.contains("root"), "{answer}");
    let start = " 302 |https://login.test/start?rd=%2Fsignin";
    site.gets("http://safe.test/signin", start)?;
    site.gets("-b login=yes http://safe.test/lost", " 500 ")?;

    site.create(
        "sso-canary",
        "nginx",
        "safe.test/sso*=front:8080",
        "canary=true;canary-by-header=New",
    )?;
    site.gets(
        "-b login=yes -H New:always http://safe.test/sso",
        "front got",
    )?;
    site.gets("-H New:always http://safe.test/sso", " 401 ")
        .map(drop)
}

fn refusals(site: &Site<'_>) -> Result<()> {
    let with = |more: &str| format!("{PASSWORD};{more}");
    let is_refused = |class: &str, path: &str, notes: &str, why: &str| {
        let rule = format!("safe.test{path}=api:8080");
        let said = site.try_create("refused --dry-run=server", class, &rule, notes)?;
        let is_right = said.contains("denied request") && said.contains(why);
        ensure!(is_right, "{notes}: {said}");
        Ok(())
    };
    is_refused("traefik", "/a*", PASSWORD, "write ingressClassName: nginx")?;
    is_refused("nginx", "/a", PASSWORD, "write pathType: Prefix")?;
    is_refused("nginx", "/(?!a)*", &with("use-regex=true"), "")?;
    for (notes, why) in [
        ("denylist-source-range=10.0.0.0/8", "would be public"),
        ("enable-modsecurity=true", "would be public"),
        ("server-snippet=deny all", "would be public"),
        ("auth-tls-secret=default/ca", "would be public"),
        ("whitelist-source-range=10.0.0.0/33", "with this value"),
        ("whitelist-source-range=office", "with this value"),
        ("auth-url=login.test", "with this value"),
        ("auth-type=digest;auth-secret=passwords", "with this value"),
        ("auth-type=basic", "needs both"),
        ("auth-secret=passwords", "needs both"),
        ("auth-type=basic;auth-secret=other/passwords", "namespace"),
        (&with("ssl-passthrough=true"), "ssl-passthrough"),
        (&with("canary=true"), "canary"),
    ] {
        is_refused("nginx", "/a*", notes, why)?;
    }
    let backend =
        r#"{"spec":{"defaultBackend":{"service":{"name":"api","port":{"number":8080}}}}}"#;
    let own = "traefik.ingress.kubernetes.io/router.middlewares=login@file";
    for words in [
        format!("patch ingress file --patch '{backend}'"),
        format!("annotate ingress public {own}"),
    ] {
        let said = site.kubectl(&words)?;
        ensure!(said.contains("public; write"), "{said}");
    }
    // It would lead to the ports that a gateway has only for itself.
    let service = "create service externalname local --external-name localhost --tcp 9473";
    site.users.node.kubectl(service)?;
    site.create("local", "nginx", "local.test/*=local:9473", "")?;
    protect(site, "later", PASSWORD)?;
    site.gets("http://safe.test/later", " 401 ")?;
    let answer = site.curl("http://local.test/ping")?;
    ensure!(!answer.contains(" 200 "), "{answer}");
    site.users.node.kubectl("delete ingress local").map(drop)
}

fn is_named(site: &Site<'_>) -> Result<()> {
    protect(site, "early", "auth-type=basic;auth-secret=soon")?;
    site.users
        .node
        .kubectl("create secret generic damaged --from-literal auth=eva")?;
    protect(site, "damaged", "auth-type=basic;auth-secret=damaged")?;
    site.create("long", "nginx", "safe.test/file/a*=front:8080", "")?;
    site.create("wide", "traefik", "safe.test/map*=front:8080", "")?;
    let priority = "traefik.ingress.kubernetes.io/router.priority=1000";
    (site.users.node).kubectl(&format!("annotate ingress wide {priority}"))?;
    site.gets("http://safe.test/map", "front got")?;
    (site.checkout.run(&["-o", "json", "verify"], LIMIT)?)
        .code(6)?
        .says("default/early: there is no Secret `soon`")?
        .says("default/map: the public path /map of default/wide gets the requests for /map")?
        .says("default/damaged: https://safe.test/damaged/arcus-verify needs no password")?
        .never_says("default/long")?;
    let secret = format!("create secret generic soon --from-literal 'auth=eva:{HASH}'");
    site.users.node.kubectl(&secret)?;
    site.users.node.kubectl("delete ingress wide damaged")?;
    site.gets("http://safe.test/early", " 401 ")?;
    site.checkout.verified(LIMIT)
}
