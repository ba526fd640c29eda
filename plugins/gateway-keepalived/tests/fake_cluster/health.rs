//! Runs the health check script with bash against a real listener.

use crate::common::{HA, MANIFEST, text, world};
use arcus_gateway_keepalived::Keepalived;
use arcus_sdk::contract::inputs::{AddressPurpose, HealthCheck};
use arcus_sdk::fake::{Fixture, Lab};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

fn program(url: &str, unit: Option<&str>) -> String {
    let fixture = Fixture::new(MANIFEST, HA, world(1)).given(|given| {
        given.requirements.health.push(HealthCheck {
            role: "gateway".into(),
            purpose: AddressPurpose::Users,
            url: url.into(),
            unit: unit.map(Into::into),
        });
    });
    text(&Lab::<Keepalived>::new(fixture).steps(), "health:manage01")
}

fn says(program: &str) -> i32 {
    let mut child = Command::new("bash")
        .args(["-c", program])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("bash");
    let until = Instant::now() + Duration::from_secs(10);
    loop {
        if let Some(status) = child.try_wait().unwrap() {
            return status.code().unwrap_or(-1);
        }
        if Instant::now() > until {
            child.kill().unwrap();
            child.wait().unwrap();
            panic!("the script did not end in 10 s");
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// A port that refuses connections. An open connection keeps other tests from getting it.
fn closed_port() -> (u16, [TcpStream; 2]) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let client = TcpStream::connect(address).unwrap();
    let port = client.local_addr().unwrap().port();
    (port, [client, listener.accept().unwrap().0])
}

/// Answers one request with `answer`, and returns the request.
fn serve(answer: &'static str) -> (u16, JoinHandle<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let thread = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream
            .set_read_timeout(Some(Duration::from_secs(5)))
            .unwrap();
        let (mut asked, mut bytes) = (String::new(), [0; 1024]);
        while !asked.contains("\r\n\r\n") {
            match stream.read(&mut bytes) {
                Ok(0) | Err(_) => break,
                Ok(count) => asked.push_str(&String::from_utf8_lossy(&bytes[..count])),
            }
        }
        let _ = stream.write_all(answer.as_bytes());
        if answer.is_empty() {
            std::thread::sleep(Duration::from_secs(3));
        }
        asked
    });
    (port, thread)
}

#[test]
#[ignore = "waits for real timeouts: cargo xtask test --lab"]
fn only_status_2xx_is_healthy() {
    for (answer, wanted) in [
        ("HTTP/1.1 200 OK\r\n\r\nok", 0),
        ("HTTP/1.0 204 No Content\r\n\r\n", 0),
        ("HTTP/1.1 302 Found\r\n\r\n", 1),
        ("HTTP/1.1 500 Oops\r\n\r\n", 1),
        ("nonsense\r\n", 1),
        // Accepts the connection, but does not answer.
        ("", 1),
    ] {
        let (port, asked) = serve(answer);
        assert_eq!(
            says(&program(
                &format!("http://127.0.0.1:{port}/healthz?a=b"),
                None
            )),
            wanted,
            "{answer}"
        );
        assert_eq!(
            asked.join().unwrap(),
            "GET /healthz?a=b HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n"
        );
    }
    let (closed, _held) = closed_port();
    assert_eq!(
        says(&program(&format!("http://127.0.0.1:{closed}/"), None)),
        1
    );
}

#[test]
fn gateway_without_the_unit_is_unhealthy() {
    let (closed, _held) = closed_port();
    let program = program(
        &format!("http://127.0.0.1:{closed}/"),
        Some("rbd-gateway.service"),
    );
    assert_eq!(says(&program), 1);
    let folder = std::env::temp_dir().join(format!("arcus-units-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    let there = program.replace("/run/systemd/system", folder.to_str().unwrap());
    assert_ne!(there, program);
    assert_eq!(says(&there), 1);
    std::fs::write(folder.join("rbd-gateway.service"), "").unwrap();
    let said = says(&there);
    std::fs::remove_dir_all(&folder).unwrap();
    assert_eq!(said, 1);
}
