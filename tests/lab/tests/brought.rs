//! Tests what a test brings into the lab: the images of a folder, and files on the stand-in for the internet.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use arcus_lab::{Base, Folder, NodeSpec, Options, System, World};

const BUSYBOX: &str = "docker.io/library/busybox:latest";

/// A folder with an image of one layer, which has the name of an image of the lab.
fn folder_in(path: &Path) -> Folder {
    let script = r#"mkdir images manifests
        echo 'the layer' | gzip > layer.tar && ln -s layer.tar twice.tar && echo '{"os":"brought"}' > config.json
        echo '[{"Config":"config.json","RepoTags":["busybox:latest"],"Layers":["layer.tar","twice.tar"]}]' > manifest.json
        tar --create --file images/busybox.tar layer.tar twice.tar config.json manifest.json
        printf '  - image: busybox:latest\n    image: quay.io/calico/node:v3\n' > manifests/network.yaml"#;
    let mut shell = Command::new("sh");
    let status = shell.args(["-ec", script]).current_dir(path).status();
    assert!(status.unwrap().success());
    Folder::at(path).unwrap()
}

/// The body of a successful answer to the operator.
fn get(world: &World, url: &str) -> Option<String> {
    let mut curl = world.operator("curl");
    curl.args(["--silent", "--fail", "--location", "--max-time", "30"]);
    curl.args(["--noproxy", "*", "--retry", "3", "--retry-connrefused"]);
    curl.args([
        "--header",
        "Accept: application/vnd.oci.image.manifest.v1+json",
    ]);
    let output = curl.arg(url).output().unwrap();
    let body = String::from_utf8_lossy(&output.stdout).into_owned();
    output.status.success().then_some(body)
}

#[test]
fn folder_names_what_it_lacks() {
    let scratch = tempfile::tempdir().unwrap();
    let folder = folder_in(scratch.path());
    folder.require_images([BUSYBOX]).unwrap();
    let error = folder.manifest("network.yaml").unwrap_err().to_string();
    assert!(error.contains("has quay.io/calico/node:v3;"), "{error}");
    let error = folder.file("charts/a.tgz").unwrap_err().to_string();
    assert!(error.contains("charts/a.tgz is missing"), "{error}");
    fs::write(scratch.path().join("images/page.tar"), "not found").unwrap();
    let error = folder.require_images([BUSYBOX]).unwrap_err().to_string();
    assert!(error.contains("page.tar names no image"), "{error}");
}

#[test]
#[ignore = "needs root and time: cargo xtask test --long lab"]
fn world_serves_brought_images_and_published_files() {
    let scratch = tempfile::tempdir().unwrap();
    let options = Options::default().folder(&folder_in(scratch.path()));
    let nodes = [NodeSpec::new("one", Ipv4Addr::new(10, 99, 0, 11)).like(System::Kubernetes)];
    let base = Base::ensure_for(&nodes, &mut |line| eprintln!("{line}")).unwrap();
    let tag = "srv/registry/docker/registry/v2/repositories/library/busybox/_manifests/tags/latest/current/link";
    let own = || fs::read(base.layer(System::Kubernetes).unwrap().join(tag)).unwrap();
    let before = own();
    let world = World::start(&base, &nodes, &options).unwrap();

    let registry = |path: &str| get(&world, &format!("http://10.99.0.1:5000/v2/{path}"));
    let manifest = registry("library/busybox/manifests/latest").unwrap();
    let manifest: serde_json::Value = serde_json::from_str(&manifest).unwrap();
    let digest = manifest["config"]["digest"].as_str().unwrap();
    let config = registry(&format!("library/busybox/blobs/{digest}"));
    assert!(config.unwrap().contains("brought"));
    let layer = manifest["layers"][1]["mediaType"].as_str().unwrap();
    assert!(layer.ends_with("+gzip"), "{layer}");
    assert!(registry("pause/manifests/3.6").is_some());
    assert_eq!(own(), before);

    let (page, file) = ("https://github.com/a/b", "https://get.helm.sh/c");
    world.redirect(page, file).unwrap();
    world.publish(file, "content").unwrap();
    assert_eq!(get(&world, page).as_deref(), Some("content"));
    assert_eq!(world.requested().unwrap(), [page, file]);
    assert_eq!(get(&world, "https://github.com/c"), None);
    let node = world.node("one").unwrap();
    assert_eq!(node.sh(&format!("curl -sfL {page}")).unwrap(), "content");
    node.sh("test -d /sys/fs/bpf").unwrap();
    world.unpublish().unwrap();
    assert_eq!(get(&world, file), None);
    world.stop().unwrap();
}
