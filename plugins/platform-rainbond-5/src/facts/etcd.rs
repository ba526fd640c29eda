//! Members of etcd. Every member serves this list to its peers, even without a majority and without `grctl`.

use arcus_sdk::prelude::*;

pub const UNIT: &str = "etcd.service";
/// Option with which a member drops all others and continues alone with its data.
const FORCE_NEW_CLUSTER: &str = " \\\n  --force-new-cluster";

/// A registered member, running or not.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct Member {
    pub id: u64,
    /// Empty until the member has started once.
    #[serde(default)]
    pub name: String,
    /// URLs for the other members.
    #[serde(rename = "peerURLs", default)]
    pub peers: Vec<String>,
}

impl Member {
    /// Whether the member is on the node with this address.
    pub fn is(&self, address: &str) -> bool {
        self.peers.iter().any(|url| host(url) == Some(address))
    }

    /// The id as etcd's tools print it.
    pub fn hex(&self) -> String {
        format!("{:x}", self.id)
    }

    /// The address for messages.
    pub fn place(&self) -> &str {
        self.peers
            .first()
            .and_then(|url| host(url))
            .unwrap_or("nowhere")
    }
}

/// The host of `http://10.0.0.1:2380`.
fn host(url: &str) -> Option<&str> {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let authority = rest.split('/').next()?;
    let host = authority
        .rsplit_once(':')
        .map_or(authority, |(host, _)| host);
    Some(host.trim_start_matches('[').trim_end_matches(']'))
}

/// The probe for the list of members that a node serves.
pub fn ask_members(server: &Node) -> Ask<Output> {
    let address = &server.address;
    let host = if address.contains(':') {
        format!("[{address}]")
    } else {
        address.clone()
    };
    let url = format!("http://{host}:2380/members");
    probe::query("etcd-members", [url.as_str()])
}

/// Parses the list. `Err`: contains the first line of the error.
pub fn members(output: &Output) -> Result<Vec<Member>, String> {
    if output.status == 0
        && let Some(members) = output.json::<Vec<Member>>()
    {
        return Ok(members);
    }
    let text = output.error_text();
    Err(text
        .lines()
        .map(str::trim)
        .find(|line| !line.is_empty())
        .map_or_else(
            || "etcd returned no list of members".to_owned(),
            str::to_owned,
        ))
}

/// What `/health` of a healthy member contains, without blanks. It differs between versions.
pub const HEALTHY: [&str; 2] = ["\"health\":\"true\"", "\"health\":true"];

/// Whether `/health` reports a healthy member. Without a majority no member is healthy.
pub fn is_healthy(output: &Output) -> bool {
    let text: String = output.text().split_whitespace().collect();
    output.status == 0 && HEALTHY.iter().any(|word| text.contains(word))
}

/// The start script with the option to continue alone. `None`: it has the option already, or has an unknown form.
pub fn with_force_new_cluster(script: &str) -> Option<String> {
    let text = script.trim_end();
    // The command is at the end, so the option can be appended.
    (text.contains("--data-dir") && text.contains("exec ") && !forces_new_cluster(script))
        .then(|| format!("{text}{FORCE_NEW_CLUSTER}\n"))
}

/// Whether the start script has the option to continue alone.
pub fn forces_new_cluster(script: &str) -> bool {
    script.contains(FORCE_NEW_CLUSTER.trim_start_matches([' ', '\\', '\n']))
}

/// The start script without the option to continue alone.
pub fn without_force_new_cluster(script: &str) -> String {
    script.replace(FORCE_NEW_CLUSTER, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(status: i32, stdout: &str) -> Output {
        Output {
            status,
            stdout: stdout.into(),
            stderr: b"curl: (7) Failed to connect\n".to_vec(),
            truncated: false,
        }
    }

    #[test]
    fn parses_the_list_of_members() {
        let text = r#"[{"id":10276657743932975437,"peerURLs":["http://10.99.0.11:2380"],"name":"a","clientURLs":["http://10.99.0.11:2379"]},{"id":26,"peerURLs":["http://[fd00::2]:2380"],"name":""}]"#;
        let members = members(&output(0, text)).unwrap();
        assert!(members[0].is("10.99.0.11") && !members[0].is("10.99.0.1"));
        assert_eq!(
            (
                members[0].hex().as_str(),
                members[1].hex().as_str(),
                members[1].place()
            ),
            ("8e9e05c52164694d", "1a", "fd00::2")
        );
        assert_eq!(
            super::members(&output(7, "")).unwrap_err(),
            "curl: (7) Failed to connect"
        );
    }

    #[test]
    fn the_option_to_continue_alone_can_be_added_and_removed() {
        // As the installer writes it, without a newline at the end.
        let script = "#!/bin/sh\nexec docker \\\n  run \\\n  --name etcd \\\n  /usr/local/bin/etcd \\\n  --data-dir ${ETCD_DATA_DIR} \\\n  --quota-backend-bytes=$((4*1024))";
        let alone = with_force_new_cluster(script).unwrap();
        assert!(
            alone.ends_with("--quota-backend-bytes=$((4*1024)) \\\n  --force-new-cluster\n")
                && forces_new_cluster(&alone)
                && !forces_new_cluster(script)
        );
        assert_eq!(without_force_new_cluster(&alone).trim_end(), script);
        assert_eq!(
            with_force_new_cluster(&alone),
            None,
            "the option is there already"
        );
        assert_eq!(with_force_new_cluster("#!/bin/sh\necho no etcd\n"), None);
    }
}
