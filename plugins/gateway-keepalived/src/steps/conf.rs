//! Files of keepalived on one gateway: its configuration, and a password for VRRP version 2.

use crate::config::Config;
use crate::config::health;
use crate::config::paths::{ADDED, AUTH, HEAD, Place, scripts};
use crate::config::vrrp::{InterfaceNames, Member, VrrpInstance};
use crate::facts::gateways::GatewayState;
use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

/// The configuration for one gateway. If it is added to a configuration of others, it has no global settings that could
/// change theirs, and its names differ from theirs.
pub fn text(
    cluster: &Cluster<Config>,
    instance: &VrrpInstance,
    member: &Member,
    interfaces: &InterfaceNames,
    vrid: u8,
    place: &Place,
) -> String {
    let config = &cluster.config;
    let mut out = format!(
        "{HEAD} {}. Arcus overwrites manual changes.\n",
        cluster.cluster_id
    );
    let (prefix, user, version) = if place.added {
        out.push_str("global_defs {\n");
        let version = format!("    version {}\n    strict_mode off\n", config.version);
        ("arcus_", "    user root\n", version)
    } else {
        out.push_str(&format!(
            "# The original file is {}.arcus-original.\n\
             global_defs {{\n    router_id {}\n    vrrp_version {}\n    enable_script_security\n    script_user root\n",
            place.main, member.node.name, config.version
        ));
        ("", "", String::new())
    };
    if instance.advert < 1000 {
        out.push_str(
            "    # Short advertisement intervals need real-time priority. By default, the kernel kills a real-time process that runs for 10 ms\n    \
             # without a pause. On a slow machine, keepalived would then stop for a minute and leave the address behind.\n    \
             vrrp_rt_priority 50\n    vrrp_rlimit_rttime 1000000\n",
        );
    }
    out.push_str("}\n");
    let scripts = scripts(instance);
    for (name, path, weight) in &scripts {
        let path = match place.selinux {
            true => health::unconfined(path),
            false => (*path).to_owned(),
        };
        let crate::config::Health {
            interval,
            fall,
            rise,
        } = &config.health;
        out.push_str(&format!(
            "\nvrrp_script {prefix}{name} {{\n    script \"{path}\"\n{user}    interval {interval}\n    timeout {interval}\n    fall {fall}\n    rise {rise}\n    \
             # A failed check lowers the priority below that of every healthy gateway. If all fail, their order stays the same.\n    weight -{weight}\n    init_fail\n}}\n"
        ));
    }
    out.push_str(&format!(
        "\nvrrp_instance {prefix}vip {{\n{version}    state BACKUP\n    interface {}\n    virtual_router_id {vrid}\n    priority {}\n    advert_int {}\n",
        interfaces.vrrp,
        member.priority,
        seconds(instance.advert)
    ));
    let others: Vec<&Node> = instance
        .nodes()
        .filter(|node| node.name != member.node.name)
        .collect();
    if config.unicast && !others.is_empty() {
        // Only without this line does keepalived wait while the interface has no address, as in `netplan apply`. If it added
        // the VIP then, NetworkManager would leave the interface alone, and the node would never get its address back.
        if !interfaces.is_first_address {
            out.push_str(&format!("    unicast_src_ip {}\n", member.node.address));
        }
        out.push_str("    unicast_peer {\n");
        others
            .iter()
            .for_each(|other| out.push_str(&format!("        {}\n", other.address)));
        out.push_str("    }\n");
    }
    if config.version == 2 {
        out.push_str(&format!("    include {AUTH}\n"));
    }
    out.push_str(&format!(
        "    virtual_ipaddress {{\n        {}/{} dev {}\n    }}\n",
        instance.vip, interfaces.prefix_len, interfaces.vip
    ));
    let further = crate::steps::further::addresses(cluster, instance);
    if !further.is_empty() {
        // They are not in the advertisements, so gateways with different lists still agree, and a reload is enough.
        out.push_str("    virtual_ipaddress_excluded {\n");
        for address in further {
            out.push_str(&format!("        {address} dev {}\n", interfaces.vip));
        }
        out.push_str("    }\n");
    }
    if interfaces.vip != interfaces.vrrp {
        // keepalived watches only the interface of the advertisements by itself.
        out.push_str(&format!(
            "    track_interface {{\n        {}\n    }}\n",
            interfaces.vip
        ));
    }
    if !scripts.is_empty() {
        out.push_str("    track_script {\n");
        for (name, ..) in &scripts {
            out.push_str(&format!("        {prefix}{name}\n"));
        }
        out.push_str("    }\n");
    }
    out.push_str("}\n");
    out
}

/// The files with the configuration. The first write keeps a copy of the original.
pub fn files(text: String, place: &Place) -> Vec<FileSpec> {
    let file = arcus_sdk::file(place.path()).content(text);
    if !place.added {
        return vec![file.keep_original()];
    }
    let include = arcus_sdk::file(&*place.main)
        .block("arcus")
        .content(format!("include {ADDED}\n"));
    vec![file, include]
}

/// The scripts of the health checks, each with the verb of its step.
pub fn programs(instance: &VrrpInstance) -> Vec<(&'static str, FileSpec)> {
    let script = |path: &str, text: String| arcus_sdk::file(path).content(text).mode(0o755);
    let mut programs = Vec::new();
    if let Some(check) = &instance.check {
        programs.push(("health", script(health::PATH, check.program())));
    }
    if !instance.applications.is_empty() {
        let text = health::Check::program_of_all(&instance.applications);
        programs.push(("applications-health", script(health::APPLICATIONS, text)));
    }
    programs
}

/// With SELinux: the copies of [`programs`] that keepalived runs. Queries run the originals, on every gateway alike.
pub fn copies(instance: &VrrpInstance, gateway: &GatewayState) -> Vec<(String, File)> {
    if !gateway.has_selinux() {
        return Vec::new();
    }
    let copy = |(verb, program): (&str, FileSpec)| {
        let original = File::from(program);
        let copy = arcus_sdk::file(health::unconfined(&original.path));
        (
            format!("{verb}-selinux"),
            File {
                content: original.content,
                ..copy.mode(0o755).into()
            },
        )
    };
    programs(instance).into_iter().map(copy).collect()
}

/// The password file.
pub fn auth() -> FileSpec {
    let content = text![
        "authentication {\n    auth_type PASS\n    auth_pass ",
        secret("vrrp"),
        "\n}\n"
    ];
    arcus_sdk::file(AUTH).content(content).mode(0o600)
}

/// Milliseconds in keepalived's format: `0.25`, `1`.
fn seconds(milliseconds: u32) -> String {
    let text = format!("{}.{:03}", milliseconds / 1000, milliseconds % 1000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    #[test]
    fn seconds_have_no_trailing_zeros() {
        for (milliseconds, wanted) in [
            (250, "0.25"),
            (1000, "1"),
            (10, "0.01"),
            (40_950, "40.95"),
            (10_000, "10"),
        ] {
            assert_eq!(super::seconds(milliseconds), wanted);
        }
    }
}
