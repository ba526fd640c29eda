//! Says why a limited namespace would refuse a pod: the Pod Security level `baseline`, and volumes of other machines.
//!
//! The API server knows the level too, but it names only one of the pods that have the same reasons.

use serde_json::Value;

/// `baseline` allows these volumes. The node mounts them, so they can show the whole storage.
pub const NETWORK_VOLUMES: [&str; 6] = ["nfs", "glusterfs", "cephfs", "rbd", "iscsi", "fc"];

const CAPABILITIES: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID \
    SETPCAP SETUID SYS_CHROOT";
const SYSCTLS: &str = "kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.ip_local_reserved_ports \
    net.ipv4.ip_unprivileged_port_start net.ipv4.ping_group_range net.ipv4.tcp_fin_timeout net.ipv4.tcp_keepalive_intvl \
    net.ipv4.tcp_keepalive_probes net.ipv4.tcp_keepalive_time net.ipv4.tcp_rmem net.ipv4.tcp_syncookies net.ipv4.tcp_wmem";
const PROFILES: &str = "RuntimeDefault Localhost";
const SELINUX_TYPES: &str = "container_t container_init_t container_kvm_t container_engine_t";

/// Fields of a pod or a container, with the values that they may have if they are set. `*` is each item or key.
const FIELDS: [(&str, &str); 19] = [
    ("hostNetwork", ""),
    ("hostPID", ""),
    ("hostIPC", ""),
    ("volumes.*.hostPath", ""),
    ("ports.*.hostPort", ""),
    ("securityContext.privileged", ""),
    ("securityContext.capabilities.add.*", CAPABILITIES),
    ("securityContext.procMount", "Default"),
    ("securityContext.sysctls.*.name", SYSCTLS),
    ("securityContext.seccompProfile.type", PROFILES),
    ("securityContext.appArmorProfile.type", PROFILES),
    ("securityContext.seLinuxOptions.type", SELINUX_TYPES),
    ("securityContext.seLinuxOptions.user", ""),
    ("securityContext.seLinuxOptions.role", ""),
    ("securityContext.windowsOptions.hostProcess", ""),
    // Probes and hooks, since Kubernetes 1.34.
    ("*.httpGet.host", ""),
    ("*.tcpSocket.host", ""),
    ("lifecycle.*.httpGet.host", ""),
    ("lifecycle.*.tcpSocket.host", ""),
];

/// The forbidden fields in the `spec` of a pod.
pub fn violations(spec: &Value) -> Vec<String> {
    let mut parts = vec![spec];
    for list in ["containers.*", "initContainers.*", "ephemeralContainers.*"] {
        parts.extend(values(spec, list));
    }
    let volumes = NETWORK_VOLUMES.map(|kind| format!("volumes.*.{kind}"));
    let volumes = volumes.iter().map(|path| (path.as_str(), ""));
    let mut found = Vec::new();
    for (path, allowed) in FIELDS.iter().copied().chain(volumes) {
        let is_forbidden = |value: &Value| match value {
            Value::String(text) => !text.is_empty() && !allowed.split(' ').any(|it| it == text),
            other => !other.is_null() && *other != false && *other != 0,
        };
        let mut set = parts.iter().flat_map(|part| values(part, path));
        if set.any(is_forbidden) {
            found.push(path.replace(".*", "").replace("*.", ""));
        }
    }
    found
}

fn values<'a>(top: &'a Value, path: &str) -> Vec<&'a Value> {
    let mut found = vec![top];
    for key in path.split('.') {
        let below = |value: &'a Value| match (key, value) {
            ("*", Value::Array(items)) => Vec::from_iter(items),
            ("*", Value::Object(keys)) => Vec::from_iter(keys.values()),
            _ => Vec::from_iter(value.get(key)),
        };
        found = found.into_iter().flat_map(below).collect();
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_way_to_the_node_is_named() {
        let spec = json!({
            "hostPID": true,
            "securityContext": { "seccompProfile": { "type": "Unconfined" } },
            "volumes": [{ "emptyDir": {} }, { "hostPath": { "path": "/" } }, { "nfs": { "server": "nas" } }],
            "initContainers": [{ "securityContext": { "privileged": true } }],
            "containers": [{}, { "ports": [{ "hostPort": 80 }], "livenessProbe": { "httpGet": { "host": "a" } } }],
            "ephemeralContainers": [{ "securityContext": { "capabilities": { "add": ["KILL", "SYS_ADMIN"] } } }],
        });
        assert_eq!(
            violations(&spec).join(" "),
            "hostPID volumes.hostPath ports.hostPort securityContext.privileged securityContext.capabilities.add \
             securityContext.seccompProfile.type httpGet.host volumes.nfs"
        );
    }

    #[test]
    fn an_ordinary_pod_has_no_violation() {
        let spec = json!({
            "hostNetwork": false,
            "securityContext": { "runAsUser": 0, "sysctls": [{ "name": "net.ipv4.tcp_syncookies" }] },
            "volumes": [{ "persistentVolumeClaim": { "claimName": "nfs" } }],
            "containers": [{
                "ports": [{ "containerPort": 80, "hostPort": 0 }],
                "livenessProbe": { "httpGet": { "port": 80 } },
                "securityContext": { "privileged": false, "capabilities": { "add": ["CHOWN"], "drop": ["ALL"] } },
            }],
        });
        assert_eq!(violations(&spec), [""; 0]);
    }
}
