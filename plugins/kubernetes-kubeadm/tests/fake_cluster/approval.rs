//! Runs the real program that approves serving certificates, with a stand-in for `kubectl`.

use crate::programs::der::{self, COMMON_NAME, ORGANIZATION, element, sequence};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use std::process::Command;

const KUBECTL: &str = r#"kubectl() {
  case $* in *go-template*) echo csr-a ;; *jsonpath*) echo "$OBJECT" ;; *approve*) echo approved ;; *) exit 9 ;; esac
}"#;
const USER: &str = "system:node:k1";
const SUBJECT: [(u8, &str); 2] = [(ORGANIZATION, "system:nodes"), (COMMON_NAME, USER)];

fn is_approved(user: &str, pem: &str) -> bool {
    let script = include_str!("../../src/steps/keys/approve.sh")
        .replace("<nodes>", "k1 10.0.0.1\nk2 10.0.0.2")
        .replace("/etc/kubernetes/admin.conf", "/");
    let object = format!(
        "kubernetes.io/kubelet-serving {} {user}",
        BASE64_STANDARD.encode(pem)
    );
    let mut shell = Command::new("timeout");
    let shell = shell.args(["20", "sh", "-c", &format!("{KUBECTL}\n{script}")]);
    let output = shell.env("OBJECT", object).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    output.stdout == b"approved\n"
}

/// Each list of names is an extension of its own.
fn request(subject: &[(u8, &str)], names: &[&[Vec<u8>]]) -> String {
    let extension =
        |it: &&[Vec<u8>]| sequence(&[element(6, [85, 29, 17]), element(4, sequence(it))]);
    let extensions = element(0x31, sequence(&Vec::from_iter(names.iter().map(extension))));
    let attribute = sequence(&[
        element(6, [42, 134, 72, 134, 247, 13, 1, 9, 14]),
        extensions,
    ]);
    let body = der::signed(&[
        element(2, [0]),
        der::subject(subject),
        der::key(),
        element(0xa0, attribute),
    ]);
    format!("-----BEGIN CERTIFICATE REQUEST-----\n{body}\n-----END CERTIFICATE REQUEST-----\n")
}

fn name(text: &str) -> Vec<u8> {
    element(0x82, text)
}

fn address(last: u8) -> Vec<u8> {
    element(0x87, [10, 0, 0, last])
}

fn own() -> String {
    request(&SUBJECT, &[&[name("k1"), address(1)]])
}

#[test]
fn only_the_node_itself_gets_its_certificate() {
    assert!(is_approved(USER, &own()));
    for user in ["system:node:k2", "system:node:k3", "k1", "system:node:k1 x"] {
        assert!(!is_approved(user, &own()), "{user}");
    }
}

#[test]
fn a_further_or_other_name_is_refused() {
    for names in [
        &[name("k1"), name("kubernetes"), address(1)][..],
        &[name("k1"), address(1), element(0x86, "spiffe://k1")],
        &[name("k2"), address(1)],
        &[name("k1\0"), address(1)],
    ] {
        assert!(
            !is_approved(USER, &request(&SUBJECT, &[names])),
            "{names:?}"
        );
    }
    let twice = request(
        &SUBJECT,
        &[&[name("k1"), address(1)], &[name("kubernetes")]],
    );
    assert!(!is_approved(USER, &twice));
}

#[test]
fn a_further_or_other_address_is_refused() {
    for names in [
        &[name("k1"), address(1), address(100)][..],
        &[name("k1"), address(2)],
    ] {
        assert!(
            !is_approved(USER, &request(&SUBJECT, &[names])),
            "{names:?}"
        );
    }
}

#[test]
fn a_further_or_other_organization_is_refused() {
    let masters = (ORGANIZATION, "system:masters");
    for subject in [
        &[SUBJECT[0], SUBJECT[1], masters][..],
        &[masters, SUBJECT[1]],
    ] {
        assert!(
            !is_approved(USER, &request(subject, &[&[name("k1"), address(1)]])),
            "{subject:?}"
        );
    }
}

#[test]
fn a_request_that_is_cut_or_has_two_blocks_is_refused() {
    for pem in [&own()[..120], &own().repeat(2), "text"] {
        assert!(!is_approved(USER, pem), "{pem}");
    }
}
