//! Reads etcd's own API: its members, and whether it has a quorum.

use arcus_sdk::prelude::*;

/// A member of etcd.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    /// A decimal number.
    #[serde(rename = "ID")]
    pub id: String,
    /// Empty: it has never started.
    #[serde(default)]
    pub name: String,
    #[serde(default, rename = "peerURLs")]
    pub peer_urls: Vec<String>,
    /// It receives data, but does not vote yet.
    #[serde(default)]
    pub is_learner: bool,
}

#[derive(serde::Deserialize)]
struct List {
    #[serde(default)]
    header: Header,
    members: Vec<Member>,
}

#[derive(Default, serde::Deserialize)]
#[serde(default)]
struct Header {
    cluster_id: String,
}

impl Member {
    /// Whether the member is on the machine with this address.
    pub fn is_at(&self, address: &str) -> bool {
        let host = |url: &String| {
            let (_, rest) = url.split_once("://")?;
            let (host, _) = rest.rsplit_once(':')?;
            Some(host.trim_matches(['[', ']']).to_owned())
        };
        self.peer_urls
            .iter()
            .any(|url| host(url).as_deref() == Some(address))
    }

    /// Whether it has started and votes.
    pub fn votes(&self) -> bool {
        !self.name.is_empty() && !self.is_learner
    }
}

/// The members from the query `etcd-members`. `Err`: why there is no list.
pub fn members(output: &Output) -> Result<Vec<Member>, String> {
    if !output.is_ok() {
        return Err(format!(
            "etcd does not answer: {}",
            arcus_kubernetes::api::reason(output)
        ));
    }
    let list: Option<List> = output.json();
    Ok(list.ok_or("etcd returned no list of members")?.members)
}

/// Id of the cluster from the query `etcd-members`. A restored snapshot has a new one.
pub fn cluster_id(output: &Output) -> Option<String> {
    let list: List = output.json()?;
    Some(list.header.cluster_id)
}

/// Whether the member that answers the query `etcd-health` has a quorum.
pub fn is_healthy(output: &Output) -> bool {
    let health: Option<serde_json::Value> = output.json();
    output.is_ok()
        && health.is_some_and(|health| health["health"] == "true" || health["health"] == true)
}

/// Why the member that answers the query `etcd-health` is not healthy, such as `ALARM NOSPACE`.
pub fn reason(output: &Output) -> String {
    let health: serde_json::Value = output.json().unwrap_or_default();
    health["reason"]
        .as_str()
        .map_or_else(|| arcus_kubernetes::api::reason(output), str::to_owned)
}

/// The members from a request of a goal. Without a list, the goal is not met.
pub fn members_of(case: &Case<'_>) -> GoalResult<Vec<Member>> {
    Ok(members(case.query("etcd-members")?)?)
}

/// The member at this address.
pub fn find<'a>(members: &'a [Member], address: &str) -> Option<&'a Member> {
    members.iter().find(|member| member.is_at(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Recorded from etcd 3.4.
    const LIST: &str = r#"{"header":{"cluster_id":"14537075681467705206","member_id":"758659209188475983","raft_term":"2"},"members":[{"ID":"758659209188475983","name":"k1","peerURLs":["https://10.99.0.1:2380"],"clientURLs":["https://10.99.0.1:2379"]},{"ID":"3777886233528298110","peerURLs":["https://10.99.0.11:2380"],"isLearner":true}]}"#;

    fn output(text: &str) -> Output {
        Output {
            status: 0,
            stdout: text.into(),
            stderr: vec![],
            truncated: false,
        }
    }

    #[test]
    fn a_member_is_found_by_its_address() {
        let members = members(&output(LIST)).unwrap();
        let learner = find(&members, "10.99.0.11").unwrap();
        assert_eq!(learner.id, "3777886233528298110");
        assert!(!learner.votes());
        assert!(find(&members, "10.99.0.1").unwrap().votes());
        assert_eq!(find(&members, "10.99.0"), None);
        assert_eq!(cluster_id(&output(LIST)).unwrap(), "14537075681467705206");
    }

    #[test]
    fn only_a_positive_answer_is_healthy() {
        assert!(is_healthy(&output(r#"{"health":"true","reason":""}"#)));
        for text in [r#"{"health":"false"}"#, "", "true"] {
            assert!(!is_healthy(&output(text)), "{text}");
        }
    }
}
