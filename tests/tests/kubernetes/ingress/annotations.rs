//! The kinds of annotations that popular charts use, except protections.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};

use super::Site;

/// Name and host, the rule without its host, annotations, words of `curl`, and texts of the answer. `@` is the host.
#[rustfmt::skip]
const KINDS: &[[&str; 5]] = &[
    ["rewrite", "/a(/|$)(.*)*=api:8080", "rewrite-target=/$2;x-forwarded-prefix=/a", "http://@/a/b?c", "api got GET /b?c |X-Forwarded-Prefix: /a;"],
    ["regex", "/v[0-9]+/x*=api:8080", "use-regex=true", "http://@/V12/x", "api got GET /V12/x "],
    ["root", "/*=api:8080", "app-root=/start", "http://@/", " 302 |/start"],
    ["moved", "/*=api:8080", "permanent-redirect=https://new.test;permanent-redirect-code=308", "http://@/", " 308 |Location: https://new.test"],
    ["away", "/*=api:8080", "temporal-redirect=https://new.test", "http://@/", " 302 |Location: https://new.test"],
    ["bare", "/*=api:8080", "from-to-www-redirect=true", "http://www.@/a", " 308 |Location: http://@/a"],
    ["alias", "/*=api:8080", "server-alias=second.test", "http://second.test/", "api got"],
    ["vhost", "/*=api:8080", "upstream-vhost=inner.test", "http://@/", ";Host: inner.test;"],
    ["cors", "/*=api:8080", "enable-cors=true;cors-allow-origin=https://a.test;cors-allow-methods=PUT",
        "-X OPTIONS -H Origin:https://a.test -H Access-Control-Request-Method:PUT http://@/", "Allow-Origin: https://a.test|Allow-Methods: PUT"],
    ["small", "/*=api:8080", "proxy-body-size=8;proxy-request-buffering=on", "-d 123456789 http://@/", " 413 "],
    ["large", "/*=api:8080", "proxy-body-size=0;proxy-request-buffering=off;proxy-buffering=off;proxy-http-version=1.1", "-d 123456789 http://@/", "with 9 bytes"],
    ["buffers", "/*=api:8080", "proxy-buffering=on;proxy-buffer-size=128k;proxy-buffers-number=4;client-body-buffer-size=1m", "http://@/", "api got"],
    ["timeout", "/*=api:8080", "proxy-read-timeout=1;proxy-next-upstream=off", "http://@/slow", " 504 "],
    ["socket", "/*=api:8080", "proxy-read-timeout=3600;proxy-send-timeout=3600", "-H Connection:Upgrade -H Upgrade:websocket http://@/socket", " 101 |api got"],
    ["service", "/*=api:8080", "service-upstream=true", "http://@/", "api got"],
    ["errors", "/*=api:8080", "custom-http-errors=404;default-backend=front", "http://@/status/404", "front got|X-Code: 404;"],
    ["https", "/*=pebble:14000", "backend-protocol=HTTPS", "http://@/dir", "newOrder"],
    ["through", "/*=pebble:14000", "ssl-passthrough=true;backend-protocol=HTTPS", "-v https://@/dir", "newOrder|issuer: CN=minica"],
    ["rate", "/*=api:8080", "limit-rpm=1;limit-burst-multiplier=1", "http://@/ http://@/", " 429 "],
    ["sticky", "/*=both:8080", "affinity=cookie;session-cookie-name=route;session-cookie-max-age=60", "http://@/", "Set-Cookie: route=|Max-Age=60"],
    ["hash", "/*=both:8080", "upstream-hash-by=$request_uri", "http://@/", " got "],
    ["stable", "/*=front:8080", "", "http://@/", "front got"],
];

pub fn work(site: &Site<'_>) -> Result<()> {
    for [name, rule, notes, ..] in KINDS {
        site.create(name, "nginx", &format!("{name}.test{rule}"), notes)?;
    }
    let failed = KINDS.iter().filter_map(|[name, .., words, texts]| {
        let [words, texts] = [words, texts].map(|it| it.replace('@', &format!("{name}.test")));
        Some(format!("{:#}", site.gets(&words, &texts).err()?))
    });
    let failed = Vec::from_iter(failed);
    ensure!(failed.is_empty(), "{}", failed.join("\n"));

    let pods = |words: &str| {
        let pod = |_| Ok(site.curl(words)?.contains("api got"));
        (0..10).map(pod).collect::<Result<BTreeSet<_>>>()
    };
    let jar = site.checkout.folder().join("cookies");
    let sticky = format!("-b {0} -c {0} http://sticky.test/", jar.display());
    ensure!(pods("http://sticky.test/")?.len() == 2 && pods(&sticky)?.len() == 1);
    ensure!(pods("http://hash.test/a")?.len() == 1);

    let canary = "canary=true;canary-by-header=New";
    site.create("canary", "nginx", "stable.test/*=api:8080", canary)?;
    site.gets("-H New:always http://stable.test/", "api got")?;
    site.gets("http://stable.test/", "front got")?;

    let said = site.try_create("typo", "nginx", "t.test/*=api:8080", "rewrite-targte=/")?;
    ensure!(said.contains("Traefik ignores nginx.ingress"), "{said}");
    let said = site.try_create("own", "traefik", "o.test/*=api:8080", "rewrite-target=/")?;
    ensure!(said.contains("write ingressClassName: nginx"), "{said}");
    (site.checkout.run(&["-o", "json", "verify"], super::LIMIT)?)
        .says("\"default/own: Traefik ignores nginx.ingress.kubernetes.io/rewrite-target; default/typo: Traefik ignores nginx.ingress.kubernetes.io/rewrite-targte\"")?;
    site.users.node.kubectl("delete ingress typo own").map(drop)
}
