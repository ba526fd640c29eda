//! Finds the bindings through which a credential would get out of its namespaces.
//!
//! Who may start a pod can act as every `ServiceAccount` of its namespace. So their rights count, too.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::named::{LABEL, NAMESPACE};

/// The kinds to read.
pub const KINDS: &str = "clusterrolebindings,rolebindings,clusterroles,roles";
/// Kubernetes gives these to everybody. They show the API's version, its public keys, and who one is.
const PUBLIC_ROLES: [&str; 5] = [
    "system:basic-user",
    "system:cluster-trust-bundle-discovery",
    "system:discovery",
    "system:public-info-viewer",
    "system:service-account-issuer-discovery",
];

/// A role or a binding.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Object {
    kind: String,
    metadata: Metadata,
    role_ref: Reference,
    subjects: Option<Vec<Reference>>,
    rules: Option<Vec<Rule>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Metadata {
    pub name: String,
    /// Empty: it belongs to the whole cluster.
    pub namespace: String,
    pub labels: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Reference {
    kind: String,
    name: String,
    namespace: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    api_groups: Vec<String>,
    resources: Vec<String>,
    verbs: Vec<String>,
}

impl Rule {
    fn allows(&self, verbs: &[&str], group: &str, resources: &[&str]) -> bool {
        let has = |own: &[String], wanted: &[&str]| {
            let mut names = own.iter().filter_map(|it| it.split('/').next());
            names.any(|it| it == "*" || wanted.contains(&it))
        };
        has(&self.verbs, verbs)
            && has(&self.api_groups, &[group])
            && has(&self.resources, resources)
    }

    /// A `RoleBinding` also applies to the object of its own namespace, which has the labels of Pod Security.
    fn lifts_the_limit(&self) -> bool {
        let (rbac, roles) = ("rbac.authorization.k8s.io", ["roles", "clusterroles"]);
        self.allows(&["update", "patch"], "", &["namespaces"])
            || self.allows(&["bind", "escalate"], rbac, &roles)
    }
}

/// One sentence for each binding that gives the credential `name` more than `namespaces`. `all` has the [`KINDS`].
pub fn beyond(all: &[Object], name: &str, namespaces: &[String]) -> Vec<String> {
    let mut found = Vec::new();
    for binding in all {
        let (place, role) = (&binding.metadata.namespace, &binding.role_ref);
        let mut subjects = binding.subjects.iter().flatten();
        let Some(who) = subjects.find_map(|it| acts_as(it, place, name, namespaces)) else {
            continue;
        };
        // Arcus replaces its own bindings of this name.
        let is_own = binding
            .metadata
            .labels
            .get(LABEL)
            .is_some_and(|it| it == name);
        let is_public = role.kind == "ClusterRole" && PUBLIC_ROLES.contains(&role.name.as_str());
        let reach = match place.as_str() {
            _ if is_own || is_public => continue,
            "" => "in all namespaces".into(),
            _ if !namespaces.contains(place) => format!("in the namespace `{place}`"),
            _ if rules(all, binding).any(Rule::lifts_the_limit) => {
                format!("in `{place}`, which can change the labels of that namespace")
            }
            _ => continue,
        };
        found.push(format!(
            "the {} `{}` gives {who} the role `{}` {reach}",
            binding.kind, binding.metadata.name, role.name
        ));
    }
    found
}

/// The subject in words, if the credential is this subject or can act as it. `place`: the namespace of its binding.
fn acts_as(subject: &Reference, place: &str, name: &str, namespaces: &[String]) -> Option<String> {
    let is_inside = |namespace: &str| namespaces.iter().any(|it| it == namespace);
    let (namespace, account) = match (subject.kind.as_str(), subject.name.as_str()) {
        ("ServiceAccount", account) if subject.namespace.is_empty() => (place, account),
        ("ServiceAccount", account) => (subject.namespace.as_str(), account),
        ("User", user) => user
            .strip_prefix("system:serviceaccount:")?
            .split_once(':')?,
        ("Group", group) => {
            let is_member = match group.strip_prefix("system:serviceaccounts:") {
                Some(namespace) => namespace == NAMESPACE || is_inside(namespace),
                None => ["system:serviceaccounts", "system:authenticated"].contains(&group),
            };
            return is_member.then(|| format!("the group `{group}`"));
        }
        _ => return None,
    };
    (is_inside(namespace) || (namespace, account) == (NAMESPACE, name))
        .then(|| format!("the ServiceAccount `{namespace}/{account}`"))
}

fn rules<'a>(all: &'a [Object], binding: &'a Object) -> impl Iterator<Item = &'a Rule> {
    let is_bound = |role: &&Object| {
        (&role.kind, &role.metadata.name) == (&binding.role_ref.kind, &binding.role_ref.name)
            && (role.kind == "ClusterRole" || role.metadata.namespace == binding.metadata.namespace)
    };
    let roles = all.iter().filter(is_bound);
    roles.flat_map(|it| it.rules.iter().flatten())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// What `ann` in `shop` and `blog` gets from one binding. `subject` is `KIND NAME [NAMESPACE]`.
    fn found(place: &str, role: &str, subject: &str) -> Vec<String> {
        let words = Vec::from_iter(subject.split(' ').chain([""]));
        let role_of = |name: &str, group: &str, resource: &str, verb: &str| {
            json!({ "kind": "ClusterRole", "metadata": { "name": name },
                "rules": [{ "apiGroups": [group], "resources": [resource], "verbs": [verb] }] })
        };
        let rbac = "rbac.authorization.k8s.io";
        let all = Value::from(vec![
            json!({ "kind": "ClusterRole", "metadata": { "name": "empty" }, "rules": null }),
            role_of("edit", "", "pods", "*"),
            role_of("admin", rbac, "rolebindings", "create"),
            role_of("cluster-admin", "*", "*", "*"),
            role_of("labels", "", "namespaces/status", "patch"),
            role_of("binder", rbac, "clusterroles", "bind"),
            json!({ "kind": if place.is_empty() { "ClusterRoleBinding" } else { "RoleBinding" },
                "metadata": { "name": "it", "namespace": place },
                "roleRef": { "kind": "ClusterRole", "name": role },
                "subjects": [{ "kind": words[0], "name": words[1], "namespace": words[2] }] }),
        ]);
        let all: Vec<Object> = serde_json::from_value(all).unwrap();
        beyond(&all, "ann", &["shop".into(), "blog".into()])
    }

    #[test]
    fn rights_outside_the_namespaces_are_found() {
        for subject in [
            "ServiceAccount operator shop",
            "ServiceAccount ann arcus-users",
            "User system:serviceaccount:blog:default",
            "User system:serviceaccount:arcus-users:ann",
            "Group system:serviceaccounts:shop",
            "Group system:serviceaccounts:arcus-users",
            "Group system:serviceaccounts",
            "Group system:authenticated",
        ] {
            for place in ["", "bank"] {
                assert_eq!(found(place, "edit", subject).len(), 1, "{subject} {place}");
            }
        }
        assert_eq!(
            found("", "view", "ServiceAccount operator shop"),
            [
                "the ClusterRoleBinding `it` gives the ServiceAccount `shop/operator` the role `view` in all namespaces"
            ]
        );
    }

    #[test]
    fn rights_to_lift_the_limit_from_inside_are_found() {
        for role in ["cluster-admin", "labels", "binder"] {
            assert_eq!(found("shop", role, "ServiceAccount ci").len(), 1, "{role}");
        }
    }

    #[test]
    fn rights_inside_and_those_of_others_do_not_count() {
        for (place, role, subject) in [
            ("shop", "admin", "ServiceAccount ci"),
            ("shop", "empty", "ServiceAccount ci"),
            ("blog", "edit", "ServiceAccount ci shop"),
            ("bank", "cluster-admin", "ServiceAccount ci"),
            ("shop", "cluster-admin", "ServiceAccount bo arcus-users"),
            ("", "cluster-admin", "User ann"),
            ("", "cluster-admin", "Group system:serviceaccounts:bank"),
            ("", "system:discovery", "Group system:authenticated"),
        ] {
            assert_eq!(found(place, role, subject), [""; 0], "{subject} {place}");
        }
    }
}
