//! `arcus kubeconfig`: reads the kubeconfig file of the cluster's administrator from a control plane.

mod api;
mod baseline;
pub mod limit;
pub mod named;
mod rights;

use arcus_contract::inputs::KubernetesOffer;
use arcus_node::{Hidden, NodeRequest, NodeResponse};

use crate::cluster::site::Site;
use crate::model::error::{Error, ErrorDetail, Kind};

/// Maximum size in bytes.
const LIMIT: u64 = 1 << 20;
/// How a kubeconfig file names the control plane that it is on. k3s and RKE2 write such files.
const LOCAL: [&str; 3] = ["127.0.0.1:", "localhost:", "[::1]:"];

/// The administrator's kubeconfig file, from the first control plane that answers. It works on other machines too.
///
/// # Errors
/// If the cluster file or the control planes have no Kubernetes, or no control plane answers.
pub async fn kubeconfig(site: &Site) -> Result<Hidden, Error> {
    read_kubeconfig(site, offer(site)?).await
}

fn offer(site: &Site) -> Result<&KubernetesOffer, Error> {
    let mut instances = site.plugins.instances.iter();
    let offer = instances.find_map(|instance| instance.input.offers.kubernetes.as_ref());
    offer.ok_or_else(|| {
        let message = "the cluster file has no section `kubernetes`";
        Error::new(Kind::Input, "kubeconfig.no-kubernetes", message).help(
            "add it, with a plugin such as `kubeadm`, or `existing` for a Kubernetes that runs",
        )
    })
}

async fn read_kubeconfig(site: &Site, offer: &KubernetesOffer) -> Result<Hidden, Error> {
    let look = NodeRequest::Content {
        path: offer.kubeconfig.clone(),
        limit: LIMIT,
    };
    let mut unknown = Vec::new();
    for node in &offer.nodes {
        match site.fleet.look_one(node, look.clone()).await {
            Ok(NodeResponse::Content(Some(file))) => {
                return Ok(for_other_machines(&file.bytes, &offer.api));
            }
            Ok(_) => {}
            Err(problem) => unknown.push(ErrorDetail::of(None, problem)),
        }
    }
    if !unknown.is_empty() {
        return Err(Error::many(Kind::Unreachable, unknown));
    }
    let message = format!("no control plane has {} yet", offer.kubeconfig);
    Err(Error::new(Kind::Input, "kubeconfig.no-cluster", message).help("run `arcus apply` first"))
}

/// Replaces a server that only the control plane itself can reach by the URL of the API.
fn for_other_machines(kubeconfig: &Hidden, api: &str) -> Hidden {
    let text = String::from_utf8_lossy(kubeconfig.reveal());
    let replace = |line: &str| match line.split_once("server: https://") {
        Some((indent, host)) if LOCAL.iter().any(|local| host.starts_with(local)) => {
            format!("{indent}server: {api}\n")
        }
        _ => line.to_owned(),
    };
    let lines = text.split_inclusive('\n').map(replace);
    Hidden::from(lines.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{TestEngine, answering, content, refuse};

    const FILE: &str = "clusters:\n- cluster:\n    server: https://10.0.0.100:6443\n  name: demo\n";

    /// Reads the file from `m1`, `m2` and `m3`. `down`: do not answer; `with_file`: have the file.
    async fn read(
        down: &'static [&'static str],
        with_file: &'static [&'static str],
    ) -> Result<Hidden, Error> {
        let transport = answering(move |node, _| {
            let file = with_file.contains(&node).then(|| content(FILE));
            Ok(NodeResponse::Content(file))
        });
        let offer = KubernetesOffer {
            api: "https://10.0.0.100:6443".into(),
            kubeconfig: "/etc/kubernetes/admin.conf".into(),
            nodes: ["m1", "m2", "m3"].map(str::to_owned).to_vec(),
            ..KubernetesOffer::default()
        };
        let engine = TestEngine::new(transport.with_door(refuse(down))).await;
        read_kubeconfig(engine.site(), &offer).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn one_control_plane_is_enough() {
        let file = read(&["m1"], &["m1", "m3"]).await.unwrap();
        assert_eq!(file.reveal(), FILE.as_bytes());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_control_plane_that_does_not_answer_may_have_the_file() {
        let error = read(&["m2"], &["m2"]).await.unwrap_err();
        assert_eq!(
            (
                error.kind,
                error.troubles.len(),
                error.troubles[0].node.as_deref()
            ),
            (Kind::Unreachable, 1, Some("m2"))
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn without_the_file_there_is_no_cluster_yet() {
        let error = read(&[], &[]).await.unwrap_err();
        assert_eq!(
            (error.kind, error.troubles[0].code.as_str()),
            (Kind::Input, "kubeconfig.no-cluster")
        );
    }

    #[test]
    fn a_server_that_only_the_node_reaches_is_replaced() {
        let api = "https://10.0.0.100:6443";
        for local in ["127.0.0.1:6443", "localhost:6443", "[::1]:6443"] {
            let file = Hidden::from(FILE.replace("10.0.0.100:6443", local));
            let file = for_other_machines(&file, api);
            assert_eq!(file.reveal(), FILE.as_bytes(), "{local}");
        }
        let file = for_other_machines(&Hidden::from(FILE), "https://10.0.0.200:6443");
        assert_eq!(file.reveal(), FILE.as_bytes());
    }
}
