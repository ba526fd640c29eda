//! Who gets through, by the head of a request.

use http_body_util::BodyExt as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::console::{Health, PORT, Site, request};
use crate::login::REMEMBERED;
use crate::upstream::Upstream as _;

/// The status for a stranger, a wrong token, a user without a team, a member of `t1`, one of `t2`, and an administrator.
async fn expect(site: &Site, lines: &[&str], wanted: [u16; 6]) {
    for line in lines {
        let line = line.replace("PORT", PORT);
        let mut found = Vec::new();
        for user in ["", "wrong", "new", "ann", "bob", "admin"] {
            found.push(site.status(request(user, &line), "").await);
        }
        assert_eq!(found, wanted, "{line}");
    }
}

#[tokio::test]
async fn the_login_static_files_and_webhooks_need_no_login() {
    let lines = [
        "GET /",
        "GET /static/dists/umi.js?v=1",
        "HEAD /data/media/uploads/logo.png",
        "GET /console/config/info",
        "POST /console/users/login",
        "GET /console/oauth/user?code=c0de&service_id=1",
        "POST /console/webhooks/0a1b",
        "POST /console/custom/deploy/0a1b",
        "PUT /console/third_party/0a1b",
    ];
    expect(&Site::of_console(), &lines, [200; 6]).await;
}

#[tokio::test]
async fn nobody_registers_as_the_first_user() {
    let (site, line) = (Site::of_console(), ["POST /console/users/register"]);
    expect(&site, &line, [200; 6]).await;
    site.server.state().is_new = true;
    expect(&site, &line, [403; 6]).await;
}

#[tokio::test]
async fn an_unknown_route_needs_a_login() {
    let lines = [
        "GET /console/of/a/later/version",
        "GET /console/perms",
        "POST /static/x",
        "GET /data/media/compose-file/a.yml",
        "POST /console/webhooks/0a1b/teams/t1/services/envs",
        "GET /console/regions/rainbond/static/plugins/a",
        "GET /console/enterprise/e/regions",
        "GET /console/enterprise/e/regions/rainbond/plugins",
        "GET /console/enterprise/e/user/2/teams",
        "POST /console/enterprise/e/user/favorite",
    ];
    expect(&Site::of_console(), &lines, [401, 401, 200, 200, 200, 200]).await;
}

#[tokio::test]
async fn a_route_that_names_a_team_is_for_its_members() {
    let lines = [
        "GET /console/sse/v2/tenants/t1/services/a/pods/console-0/logs?region_name=rainbond",
        "POST /console/api-gateway/v1/t1/routes/http?appID=1",
        "DELETE /console/v2/proxy-pass/gateway/t1/routes/tcp/a",
        "GET /console/teams/t1/groupapp/1/backup/export?backup_id=1",
        "GET /console/teams/t1/apps/a/docker_console/",
        // The console would make `t1` of these.
        "GET /console/v2/proxy-pass/gateway/t/console1/routes/tcp",
        "GET /console/sse/v2/tenants/t/console/sse1/services/a/pods/a/logs",
    ];
    expect(&Site::of_console(), &lines, [401, 401, 403, 200, 403, 200]).await;
}

#[tokio::test]
async fn a_team_with_a_namespace_of_the_system_gives_no_rights() {
    let lines = ["GET /console/sse/v2/tenants/t3/services/a/pods/minio-0/logs"];
    expect(&Site::of_console(), &lines, [401, 401, 403, 403, 403, 200]).await;
}

#[tokio::test]
async fn only_an_administrator_gives_a_team_a_namespace_that_exists() {
    let site = Site::of_console();
    let bound = r#"{"namespace": "a", "bind_existing_n\u0061mespace": true}"#;
    for (user, body, wanted) in [
        ("", r#"{"namespace": "a"}"#, 401),
        ("new", r#"{"namespace": "a", "team_alias": "A"}"#, 200),
        (
            "ann",
            r#"{"namespace": "a", "bind_existing_namespace": false}"#,
            200,
        ),
        ("ann", bound, 403),
        ("admin", bound, 200),
        ("ann", r#"{"namespace": "default"}"#, 403),
        ("ann", r#"{"namespace": "a", "namespace": "default"}"#, 400),
        (
            "ann",
            r#"{"namespace": "a", "bind_existing_namespace": 1}"#,
            400,
        ),
        ("ann", "namespace=a&bind_existing_namespace=1", 400),
    ] {
        let request = request(user, "POST /console/teams/add-teams");
        assert_eq!(site.status(request, body).await, wanted, "{user} {body}");
    }
}

#[tokio::test]
async fn packages_are_uploaded_by_members_of_any_team() {
    let lines = [
        "POST PORT/package_build/component/events/0a1b/upload/chunk",
        "POST PORT/app/upload/0a1b",
    ];
    expect(&Site::of_console(), &lines, [401, 401, 403, 200, 200, 200]).await;
}

#[tokio::test]
async fn other_forwarded_and_unprotected_routes_are_for_administrators() {
    let lines = [
        "GET /console/sse/v2/cluster/k8s-resource",
        "GET /console/%73se%2Fv2/cluster",
        "GET /console/sse/v2/tenants/t1/services/a/file-manage",
        "GET /console/v2/proxy-pass/system/logs",
        "GET /console/v2/proxy-pass/",
        "GET PORT/of/a/later/version",
        "GET PORT/docker_console/",
        "GET PORT/lg_pack_operate/download/java/8",
        "POST /console/regions/rainbond/backend/plugins/a/b",
        "POST /console/log/proxy",
        "GET /console/monitor/query?query=up",
        "PUT /console/config/info",
        "GET /console/config/oss",
        "PUT /console/custom_configs",
        "POST /console/cluster_uninstall",
        "GET /console/rb_component_logs_sse",
        "GET /console/region_config",
        "GET /console/enterprise/e/platform-info",
        "POST /console/enterprise/admin/join-team",
        "POST /console/enterprise/e/admin/user",
        "PUT /console/enterprise/e/user/1",
        "GET /console/enterprise/e/regions/r",
        "GET /console/enterprise/e/regions/r/resource-and-more",
        "POST /console/enterprise/e/platform/regions/r/platform-resources",
        "POST /console/enterprise/shell-pod",
        "POST /console/update",
        "POST /console/users/begin_password_reset?tag=a",
        "GET /console/oauth/user?id=1",
        "GET /console/oauth/user?code=a&code=",
    ];
    expect(&Site::of_console(), &lines, [401, 401, 403, 403, 403, 200]).await;
}

#[tokio::test]
async fn a_path_with_two_meanings_is_refused() {
    let long = format!("GET /static/a?{}", "a&".repeat(5000));
    let lines = [
        "GET /static/../console/sse/v2/cluster",
        "GET /static/%2e%2e/console/sse/v2/cluster",
        "GET //console/sse/v2/cluster",
        "GET /console/config/oss%0A",
        "GET /console/%ff",
        "GET /console/api-gateway/v1/t1/%2E/console./t2/routes/http",
        "GET PORT/app/upload/%252e%252e",
        "GET PORT/v2/file-operate/download/a%3Fnamespace=blog&?namespace=shop",
        &long,
    ];
    expect(&Site::of_console(), &lines, [400; 6]).await;
}

#[tokio::test]
async fn a_pod_downloads_runtimes_and_nothing_else() {
    let site = Site::of_pods();
    expect(&site, &["GET /lg_pack_operate/download/java/8"], [200; 6]).await;
    let others = ["POST /lg_pack_operate/upload", "GET /logs/a/b", "GET /"];
    expect(&site, &others, [401, 401, 403, 403, 403, 200]).await;
    let files = ["GET /v2/file-operate/download/a?namespace=shop"];
    expect(&site, &files, [401, 401, 403, 200, 403, 200]).await;
}

#[tokio::test]
async fn a_cookie_a_bearer_token_and_an_access_key_are_logins() {
    let site = Site::of_console();
    for (target, name, value, status) in [
        ("/console/perms", "cookie", "token=ann", 200),
        ("/console/perms", "cookie", "token=wrong", 401),
        ("/console/mcp/query", "authorization", "Bearer ann", 200),
        ("/openapi/v1/teams", "authorization", "a-key", 200),
        ("/openapi/v1/teams", "authorization", "no-key", 401),
        ("/console/perms", "authorization", "a-key", 401),
    ] {
        let request = request("", &format!("GET {target}")).header(name, value);
        assert_eq!(site.status(request, "").await, status, "{value}");
    }
}

#[tokio::test]
async fn the_web_pages_show_the_login_after_a_refusal() {
    let site = Site::of_console();
    let response = site.send(request("", "GET /console/perms"), "").await;
    let body = response.into_body().collect().await.unwrap().to_bytes();
    let body: serde_json::Value = serde_json::from_slice(&body).unwrap();
    assert_eq!(body["code"], 10405);
    assert_eq!(site.server.state().questions, 0);
}

#[tokio::test(start_paused = true)]
async fn without_an_answer_of_the_console_nobody_gets_in() {
    for health in [
        Health::Down,
        Health::Hangs,
        Health::Answers(500, ""),
        Health::Answers(200, "<html>"),
        Health::Answers(200, r#"{"data": {"bean": {}}, "bean": {}}"#),
    ] {
        let site = Site::of_console();
        site.server.state().health = health;
        for line in ["GET /console/perms", "GET /openapi/v1/teams"] {
            assert_eq!(site.status(request("admin", line), "").await, 503);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_login_is_remembered_for_seconds_and_rights_never() {
    let site = Site::of_console();
    let status = async |line| site.status(request("admin", line), "").await;
    assert_eq!(status("GET /console/perms").await, 200);
    site.server.state().health = Health::Answers(401, "");
    assert_eq!(status("GET /console/perms").await, 200);
    assert_eq!(status("GET /console/config/oss").await, 401);
    tokio::time::advance(REMEMBERED).await;
    assert_eq!(status("GET /console/perms").await, 401);
}

#[tokio::test]
async fn each_request_of_a_connection_is_checked_and_forwarded_alone() {
    let site = Site::of_console();
    let mut stream = site.connect().await.unwrap();
    let requests = "GET http://other/static/a HTTP/1.1\r\nHost: vip:7070\r\nSCRIPT_NAME: /static\r\n\
        Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n";
    stream.write_all(requests.as_bytes()).await.unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).await.unwrap();
    assert_eq!(&status, b"HTTP/1.1 200");
    let next = "GET /console/perms HTTP/1.1\r\nConnection: close\r\n\r\n";
    stream.write_all(next.as_bytes()).await.unwrap();
    let mut rest = String::new();
    stream.read_to_string(&mut rest).await.unwrap();
    assert!(rest.contains("HTTP/1.1 401"), "{rest}");

    let state = site.server.state();
    let [(head, _)] = &state.received[..] else {
        panic!("{:?}", state.received)
    };
    assert_eq!(head.uri, "/static/a");
    let headers = head.headers.iter();
    let mut headers = Vec::from_iter(headers.map(|(name, value)| format!("{name} {value:?}")));
    headers.sort();
    let wanted = [
        r#"connection "close""#,
        r#"host "vip:7070""#,
        r#"x-forwarded-for "192.0.2.7""#,
    ];
    assert_eq!(headers, wanted);
}
