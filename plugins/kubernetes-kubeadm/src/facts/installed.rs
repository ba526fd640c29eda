//! Settings that kubeadm stores in the cluster. Arcus keeps those that the cluster file does not have.

use crate::config::paths;
use crate::config::version::Version;
use crate::facts::api_objects;
use arcus_kubernetes::api::{self, ConfigMap};
use arcus_kubernetes::yaml;
use arcus_sdk::prelude::*;

/// Settings that the cluster has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Installed {
    pub version: Version,
    pub services: String,
    /// Empty: kubeadm does not know it.
    pub pods: String,
    pub domain: String,
    /// Address and port where clients reach the API. Empty: those of the only control plane.
    pub endpoint: String,
    /// All settings, as YAML that kubeadm has written.
    text: String,
}

impl Installed {
    pub fn ask() -> arcus_sdk::objects::Get<ConfigMap> {
        api_objects::config_map("kubeadm-config")
    }

    /// The answer to [`Installed::ask`] in a goal.
    pub fn of(case: &Case<'_>) -> GoalResult<Self> {
        Ok(Self::read(case.objects()?.pop())?)
    }

    /// The answer to [`Installed::ask`] from this node.
    pub fn seen(map: &Observed<Option<ConfigMap>>, node: &Node) -> Observed<Self> {
        let missing = |why| problem("kubernetes.silent", why).on(node).retryable();
        let map = map.clone().or_problem();
        (map.and_then(|it| Self::read(it).map_err(missing))).map_or_else(Unknown, Known)
    }

    fn read(map: Option<ConfigMap>) -> Result<Self, String> {
        let text = map
            .and_then(|mut it| it.data.remove("ClusterConfiguration"))
            .unwrap_or_default();
        let value = |key: &str| value(&text, key).to_owned();
        let version = value("kubernetesVersion");
        Ok(Installed {
            version: Version::parse(&version).ok_or("the cluster has no settings of kubeadm")?,
            services: value("serviceSubnet"),
            pods: value("podSubnet"),
            domain: value("dnsDomain"),
            endpoint: value("controlPlaneEndpoint"),
            text,
        })
    }

    /// Version of the settings' format.
    pub fn format(&self) -> &str {
        value(&self.text, "apiVersion")
    }

    /// The repository of images. Empty: it is not stored.
    pub fn repository(&self) -> String {
        self.value()["imageRepository"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    }

    /// All settings.
    pub fn value(&self) -> serde_json::Value {
        let mut value = yaml::read(&self.text)
            .filter(serde_json::Value::is_object)
            .unwrap_or_default();
        // `reconfigure` replaces this line.
        if value["certificatesDir"].is_null() {
            value["certificatesDir"] = "/etc/kubernetes/pki".into();
        }
        value
    }

    /// Whether the API server has the key of Arcus for Secrets.
    pub fn has_key(&self) -> bool {
        self.text.contains(paths::KEY)
    }

    /// Whether the API server has a key of anybody.
    pub fn has_encryption(&self) -> bool {
        self.text.contains(crate::config::ENCRYPTION)
    }

    /// Whether etcd runs on machines of its own.
    pub fn has_external_etcd(&self) -> bool {
        self.text.lines().any(|line| line.trim() == "external:")
    }

    /// The settings with this address of the API, and these names in its certificate. All others stay.
    pub fn with_endpoint(&self, endpoint: &str, names: &[&str]) -> String {
        let is_other = |line: &&str| !line.starts_with("controlPlaneEndpoint:");
        let lines = self.text.lines().filter(is_other);
        let mut lines: Vec<String> = lines.map(str::to_owned).collect();
        lines.push(format!("controlPlaneEndpoint: \"{endpoint}\""));
        add_names(&mut lines, names);
        lines.join("\n") + "\n"
    }

    /// Whether each of these sections has these arguments.
    pub fn has_arguments(&self, sections: &[&str], arguments: &[(&str, &str)]) -> bool {
        let sorted = |text: &str| {
            let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
            lines.sort();
            lines
        };
        sorted(&self.with_arguments(sections, arguments)) == sorted(&self.text)
    }

    /// The settings with these arguments in each of these sections. All others stay.
    pub fn with_arguments(&self, sections: &[&str], arguments: &[(&str, &str)]) -> String {
        let mut lines: Vec<String> = self.text.lines().map(str::to_owned).collect();
        let is_list = !self.format().ends_with("v1beta3");
        for (section, (name, value)) in sections
            .iter()
            .flat_map(|it| arguments.iter().map(move |one| (it, one)))
        {
            let start = field(&mut lines, section, "extraArgs") + 1;
            let is_inside = |line: &&String| line.starts_with("  - ") || line.starts_with("    ");
            let count = lines[start..].iter().take_while(is_inside).count();
            let (key, new) = match is_list {
                true => (
                    format!("- name: {name}"),
                    vec![format!("  - name: {name}"), format!("    value: {value}")],
                ),
                false => (name.to_string(), vec![format!("    {name}: {value}")]),
            };
            let is_old =
                |line: &String| line.trim() == key || line.trim().starts_with(&format!("{key}:"));
            match lines[start..][..count].iter().position(is_old) {
                Some(old) => lines.splice(
                    start + old..(start + old + new.len()).min(start + count),
                    new,
                ),
                None => lines.splice(start..start, new),
            };
        }
        lines.join("\n") + "\n"
    }
}

/// The line of a field in a section. Adds both if they are missing.
fn field(lines: &mut Vec<String>, section: &str, name: &str) -> usize {
    let (section, name) = (format!("{section}:"), format!("{name}:"));
    let is_section = |line: &String| line.starts_with(&section);
    let start = lines.iter().position(is_section).unwrap_or_else(|| {
        lines.push(String::new());
        lines.len() - 1
    });
    // Without fields, its value is `{}`.
    lines[start] = section;
    let mut fields = lines[start + 1..]
        .iter()
        .take_while(|it| it.starts_with(' '));
    let found = fields.position(|line| line.trim_start().starts_with(&name));
    let place = start + 1 + found.unwrap_or_default();
    if found.is_none() {
        lines.insert(place, format!("  {name}"));
    }
    place
}

/// The value of the first line with this key, without quotes.
fn value<'a>(text: &'a str, key: &str) -> &'a str {
    let mut lines = text.lines();
    let found = lines.find_map(|line| line.trim().strip_prefix(key)?.strip_prefix(": "));
    found.unwrap_or_default().trim_matches('"')
}

/// Adds names to the list `apiServer.certSANs`, unless it has them.
fn add_names(lines: &mut Vec<String>, names: &[&str]) {
    let list = field(lines, "apiServer", "certSANs");
    let items = lines[list + 1..].iter();
    let items: Vec<&String> = items
        .take_while(|line| line.trim_start().starts_with("- "))
        .collect();
    let indent = items
        .first()
        .map_or("  ", |item| &item[..item.len() - item.trim_start().len()]);
    let has = |name: &&&str| {
        let mut items = items.iter();
        items.any(|item| item.trim_start()[2..].trim_matches('"') == **name)
    };
    let new = names.iter().filter(|name| !has(name));
    let new: Vec<String> = new.map(|name| format!("{indent}- \"{name}\"")).collect();
    lines.splice(list + 1..list + 1, new);
}

/// Reads the query `version`.
pub fn version_of(output: &Output) -> Result<Version, String> {
    let text = api::version(output)?;
    Version::parse(&text).ok_or_else(|| format!("{text} is not a version of Kubernetes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Recorded from kubeadm 1.34.
    const TEXT: &str = "apiServer: {}\n\
        apiVersion: kubeadm.k8s.io/v1beta4\n\
        clusterName: kubernetes\n\
        etcd:\n  local:\n    dataDir: /var/lib/etcd\n\
        kubernetesVersion: v1.34.3\n\
        networking:\n  dnsDomain: cluster.local\n  serviceSubnet: 10.96.0.0/12\n";

    fn installed(text: &str) -> Installed {
        let data = [("ClusterConfiguration".into(), text.into())].into();
        Installed::read(Some(ConfigMap { data })).unwrap()
    }

    #[test]
    fn settings_are_read() {
        let found = installed(TEXT);
        assert_eq!(
            (found.services.as_str(), found.pods.as_str()),
            ("10.96.0.0/12", "")
        );
        assert_eq!(
            (found.endpoint.as_str(), found.format()),
            ("", "kubeadm.k8s.io/v1beta4")
        );
        assert!(!found.has_external_etcd());
        assert!(installed(&TEXT.replace("local:", "external:")).has_external_etcd());
    }

    #[test]
    fn arguments_are_added_or_replaced_and_others_stay() {
        let (sections, wanted) = (["controllerManager", "scheduler"], [("lease", "8s")]);
        let listed = |name: &str, value: &str| format!("  - name: {name}\n    value: {value}\n");
        let mapped = |name: &str, value: &str| format!("    {name}: {value}\n");
        let entries: [fn(&str, &str) -> String; 2] = [listed, mapped];
        for (format, entry) in ["v1beta4", "v1beta3"].into_iter().zip(entries) {
            let start = TEXT.replace("v1beta4", format);
            let own = |lease| {
                format!(
                    "controllerManager:\n  extraArgs:\n{}{}",
                    entry("lease-x", "2"),
                    entry("lease", lease)
                )
            };
            let before = installed(&format!("{start}{}scheduler: {{}}\n", own("15s")));
            assert!(!before.has_arguments(&sections, &wanted));
            let after = before.with_arguments(&sections, &wanted);
            let scheduler = format!("scheduler:\n  extraArgs:\n{}", entry("lease", "8s"));
            assert_eq!(after, format!("{start}{}{scheduler}", own("8s")));
            assert!(installed(&after).has_arguments(&sections, &wanted));
        }
    }

    #[test]
    fn only_the_address_and_the_names_change() {
        let rest = TEXT.strip_prefix("apiServer: {}\n").unwrap();
        let end = "controlPlaneEndpoint: \"10.0.0.100:6443\"\n";
        let own = "  extraArgs:\n  - name: v\n    value: \"2\"\n";
        for (before, after) in [
            (
                "apiServer: {}\n".to_owned(),
                "apiServer:\n  certSANs:\n  - \"a\"\n  - \"b\"\n".to_owned(),
            ),
            (
                format!("apiServer:\n{own}"),
                format!("apiServer:\n  certSANs:\n  - \"a\"\n  - \"b\"\n{own}"),
            ),
            (
                format!("apiServer:\n  certSANs:\n    - b\n    - c\n{own}"),
                format!("apiServer:\n  certSANs:\n    - \"a\"\n    - b\n    - c\n{own}"),
            ),
        ] {
            let text = format!("{before}{rest}controlPlaneEndpoint: 10.0.0.11:6443\n");
            let changed = installed(&text).with_endpoint("10.0.0.100:6443", &["a", "b"]);
            assert_eq!(changed, format!("{after}{rest}{end}"));
        }
        let changed = installed(rest).with_endpoint("10.0.0.100:6443", &["a"]);
        let server = "apiServer:\n  certSANs:\n  - \"a\"\n";
        assert_eq!(changed, format!("{rest}{end}{server}"));
    }
}
