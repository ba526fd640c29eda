//! On a terminal: interrupts, and what is typed without being shown.

use std::io::Read as _;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use crate::common::{Folder, GOOD};

/// Takes connections, and says nothing.
fn silent() -> (TcpListener, Folder) {
    let listener = TcpListener::bind("127.99.0.11:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let folder = Folder::with(&GOOD.replace(
        "127.99.0.11, port: 9",
        &format!("127.99.0.11, port: {port}"),
    ));
    (listener, folder)
}

#[test]
fn ctrl_c_ends_a_look_at_once_with_130() {
    let (listener, folder) = silent();
    let mut terminal = folder.on_terminal(&["status"], &[]);
    let (mut asked, _) = listener.accept().unwrap();
    // It has begun to speak: it is in the middle of connecting.
    asked.read_exact(&mut [0; 4]).unwrap();
    let begun = Instant::now();
    terminal.types("\u{3}");
    assert_eq!(terminal.ends(), 130, "{}", terminal.seen());
    // Without the interrupt, it would wait 30 s for the silent server.
    assert!(
        begun.elapsed() < Duration::from_secs(25),
        "{:?}",
        begun.elapsed()
    );
    assert!(
        terminal.seen().contains("interrupted"),
        "{}",
        terminal.seen()
    );
}

#[test]
fn the_health_does_not_wait_for_a_silent_node() {
    let (_listener, folder) = silent();
    let ran = folder.run(&["status", "--health", "--timeout", "1", "-o", "json"]);
    let health = &ran.json()["health"];
    assert_eq!((ran.code, health["result"].as_str()), (4, Some("failed")));
    let message = health["missing"]["manage01"]["message"].to_string();
    assert!(message.contains("no SSH login within 0.5 s"), "{ran:?}");
    assert_eq!(folder.run(&["status", "--timeout", "1"]).code, 3);
}

#[test]
fn a_secret_is_not_shown_while_it_is_typed_and_the_terminal_is_left_as_it_was() {
    let (_listener, folder) = silent();
    let mut terminal = folder.on_terminal(&["plan", "--secret", "auth-pass=prompt"], &[]);
    terminal.until("Secret auth-pass:");
    let begun = Instant::now();
    while terminal.echoes() {
        assert!(begun.elapsed() < Duration::from_secs(60), "it is shown");
        std::thread::sleep(Duration::from_millis(5));
    }
    terminal.types("hunter");
    terminal.types("\u{3}");
    assert_eq!(terminal.ends(), 130, "{}", terminal.seen());
    assert!(terminal.echoes(), "the echo is back");
    assert!(!terminal.seen().contains("hunter"), "{}", terminal.seen());
}

#[test]
fn colours_and_progress_are_for_terminals() {
    let (listener, folder) = silent();
    let mut terminal = folder.on_terminal(&["status"], &[]);
    terminal.until("refresh ");
    terminal.types("\u{3}");
    assert_eq!(terminal.ends(), 130, "{}", terminal.seen());
    drop(listener);
    let mut terminal = folder.on_terminal(&["status"], &[("NO_COLOR", "1")]);
    assert_eq!(terminal.ends(), 4);
    assert!(
        !terminal.seen().contains("\u{1b}[3"),
        "{:?}",
        terminal.seen()
    );
    let mut terminal = folder.on_terminal(&["status"], &[]);
    assert_eq!(terminal.ends(), 4);
    assert!(
        terminal.seen().contains("\u{1b}[31m"),
        "{:?}",
        terminal.seen()
    );
}

#[test]
fn init_asks_for_addresses_until_they_are_valid() {
    let folder = Folder::new();
    let mut terminal = folder.on_terminal(&["init"], &[]);
    for (question, answer) in [
        ("Addresses of three", "10.0.0.11 10.0.0.12\n"),
        ("needs 3 machines, not 2", "10.0.0.11 10.0.0.12 10.0.0.13\n"),
        ("as virtual address", "10.0.0.11\n"),
        ("the address of a machine", "10.0.0.100/24\n"),
    ] {
        terminal.until(question);
        terminal.types(answer);
    }
    assert_eq!(terminal.ends(), 0, "{}", terminal.seen());
    let text = folder.read("cluster.yaml");
    assert!(
        text.contains("address: 10.0.0.13,") && text.contains("vip: 10.0.0.100/24"),
        "{text}"
    );

    let mut terminal = folder.on_terminal(&["init", "-f", "later.yaml"], &[]);
    terminal.until("Addresses of three");
    terminal.types("\n");
    assert_eq!(terminal.ends(), 0, "{}", terminal.seen());
    assert!(folder.read("later.yaml").contains("192.0.2.11"));
}
