//! Downloads from a simulated internet, and their records.

use std::process::Command;

use arcus_plan::file_match::digest;
use arcus_plan::manifest::Publisher;
use cap_std::fs::Dir;

use super::*;

#[derive(Debug)]
struct Files(Vec<(&'static str, Vec<u8>)>);

impl Internet for Files {
    fn get(&self, url: &str, login: Option<&Credentials>, _: u64) -> Result<Vec<u8>, String> {
        assert_eq!(login.is_some(), url.contains("//private.example/"), "{url}");
        let found = self.0.iter().find(|(own, _)| *own == url);
        let content = found.map(|(_, content)| content.clone());
        content.ok_or_else(|| format!("{url} answers with status 404"))
    }
}

fn publisher(url: &str) -> Publisher {
    Publisher {
        page: "https://x.example/releases".into(),
        url: url.into(),
        version: "1.2.3".into(),
        setting: Some("version".into()),
        ..Publisher::default()
    }
}

fn error(error: Error) -> String {
    let [one] = &error.troubles[..] else {
        panic!("{error:?}")
    };
    let help = one.help.as_deref().unwrap_or_default();
    format!("{}: {}; {help}", one.code, one.message)
}

#[test]
fn the_cluster_file_wins_over_the_bundle_and_that_over_the_default() {
    let publisher = publisher("https://x.example/v<version>/x.yml");
    for (config, kept, part, is_chosen) in [
        ("{}", None, "x@1.2.3", false),
        (r#"{"version": "6"}"#, None, "x@1.2.3", false),
        (r#"{"version": "../../1.1"}"#, None, "x@1.2.3", false),
        ("{}", Some("1.1.0"), "x@1.1.0", false),
        (r#"{"version": "v2.0.0"}"#, Some("1.1.0"), "x@2.0.0", true),
    ] {
        let release = Release::of("x", &publisher, config, kept, "x86_64");
        assert_eq!(
            (release.stored_name().as_str(), release.is_chosen),
            (part, is_chosen)
        );
    }
}

#[test]
fn a_failed_download_names_the_file_and_the_page() {
    const URL: &str = "https://x.example/v1.2.3/x.yml";
    let publisher = publisher("https://x.example/v<version>/x.yml");
    let release = Release::of("x", &publisher, "{}", None, "x86_64");
    for (files, why) in [
        (vec![], "status 404"),
        (vec![(URL, b"\n<html>Log in".to_vec())], "a web page"),
        (vec![(URL, vec![])], "empty"),
    ] {
        let said = error(release.download(&Files(files)).unwrap_err());
        let help =
            "get x.yml from https://x.example/releases, and give it with `--artifact x=PATH`";
        assert!(
            said.starts_with(MISSING) && said.contains(why) && said.ends_with(help),
            "{said}"
        );
    }
}

#[test]
fn a_program_is_unpacked_for_the_processor_of_the_node_after_its_checksum_is_compared() {
    let mut tar = Command::new("tar");
    tar.args([
        "-czf",
        "-",
        "-C",
        env!("CARGO_MANIFEST_DIR"),
        "Cargo.toml",
        "src/lib.rs",
    ]);
    let archive = tar.output().unwrap().stdout;
    let download = |member: &str, checksum: String| {
        let publisher = Publisher {
            checksum: Some("https://x.example/<arch>.sum".into()),
            member: Some(member.into()),
            ..publisher("https://x.example/<arch>.tar.gz")
        };
        let files = Files(vec![
            ("https://x.example/arm64.tar.gz", archive.clone()),
            ("https://x.example/arm64.sum", checksum.into()),
        ]);
        let release = Release::of("x", &publisher, "{}", None, "aarch64");
        assert_eq!(release.stored_name(), "x@1.2.3-arm64");
        release
            .download(&files)
            .map(|(_, content)| content)
            .map_err(error)
    };
    let right = format!("{}  arm64.tar.gz\n", digest(&archive));
    assert_eq!(
        download("src/lib.rs", right.clone()).unwrap(),
        include_bytes!("../../lib.rs")
    );
    for (member, checksum, says) in [
        ("src/lib.rs", digest(b"other"), "artifact.wrong-digest"),
        ("src/lib.rs", "not found".into(), "has no SHA-256"),
        ("other", right, "cannot unpack"),
    ] {
        let said = download(member, checksum).unwrap_err();
        assert!(said.contains(says), "{said}");
    }
}

#[test]
fn a_chart_has_the_url_and_the_digest_of_its_entry() {
    const INDEX: &str = "https://x.example/charts/index.yaml";
    let text = |url: &str| {
        format!(
            "apiVersion: v1\nentries:\n  other:\n  - {{ version: 1.2.3, urls: [other.tgz] }}\n  x:\n  \
             - dependencies:\n    - version: 1.2.3\n    digest: 00\n    urls: [new.tgz]\n    version: 2.0.0\n  \
             - digest: {}\n    urls:\n    - {url}\n    version: 1.2.3\n",
            digest(b"chart")
        )
    };
    let publisher = Publisher {
        chart: Some("x".into()),
        ..publisher(INDEX)
    };
    let download = |config: &str, url: &str, content: &str| {
        let chart = ("https://x.example/charts/x.tgz", content.into());
        let files = Files(vec![(INDEX, text(url).into()), chart]);
        let release = Release::of("x", &publisher, config, None, "x86_64");
        release.download(&files).map(drop).map_err(error)
    };
    for url in [
        "x.tgz",
        "/charts/x.tgz",
        "https://x.example/charts/x.tgz",
        "http://x.example/charts/x.tgz",
    ] {
        assert_eq!(download("{}", url, "chart"), Ok(()), "{url}");
    }
    let said = download("{}", "x.tgz", "changed").unwrap_err();
    assert!(said.starts_with("artifact.wrong-digest"), "{said}");
    let said = download(r#"{"version": "9.9.9"}"#, "x.tgz", "chart").unwrap_err();
    assert!(
        said.contains("x-9.9.9.tgz") && said.contains("has 2.0.0, 1.2.3"),
        "{said}"
    );
}

#[test]
fn a_damaged_download_is_not_used_and_must_return_unchanged() {
    let path = std::env::temp_dir().join(format!("arcus-{}", uuid::Uuid::new_v4().simple()));
    std::fs::create_dir(&path).unwrap();
    let folder = Dir::open_ambient_dir(&path, cap_std::ambient_authority()).unwrap();
    let read = || downloaded::read(&folder, "x@1.2.3").unwrap();
    let write = |content: &[u8]| downloaded::write(&folder, "x@1.2.3", "https://x", content);
    assert_eq!(read(), None);
    assert_eq!(write(b"one").unwrap(), digest(b"one"));
    assert_eq!(read().unwrap(), b"one");
    folder.write(".arcus/downloads/x@1.2.3", "on").unwrap();
    assert_eq!(read(), None);
    assert!(error(write(b"two").unwrap_err()).starts_with("artifact.changed"));
    write(b"one").unwrap();
    assert_eq!(read().unwrap(), b"one");
    std::fs::remove_dir_all(&path).unwrap();
}

#[test]
fn only_the_host_of_the_repository_gets_the_login() {
    const INDEX: &str = "https://private.example/index.yaml";
    const OCI: &str = "oci://private.example/x:1.2.3";
    for (repository, url) in [
        (INDEX, "https://private.example/x.tgz"),
        (INDEX, "https://private.example.org/x.tgz"),
        (OCI, OCI),
    ] {
        let index = format!("entries: {{ x: [{{ version: 1.2.3, urls: ['{url}'] }}] }}");
        let files = Files(vec![(INDEX, index.into()), (url, "chart".into())]);
        let publisher = Publisher {
            chart: Some("x".into()),
            login: Some(arcus_plan::manifest::Login {
                user: "me".into(),
                secret: "word".into(),
            }),
            ..publisher(repository)
        };
        let mut release = Release::of("x", &publisher, "{}", None, "x86_64");
        assert!(error(release.download(&files).unwrap_err()).contains("--secret word=prompt"));
        release.login = Some(Credentials {
            user: "me".into(),
            password: arcus_node::Hidden::new("hush"),
        });
        assert_eq!(release.download(&files).unwrap().0, url);
    }
}
