//! The plugins, the agent and the sources of the SDK that are part of the `arcus` binary.

use arcus_plugin::Embedded;

/// A `static`, because a constant would be copied into every crate that uses it.
static EMBEDDED: &[Embedded] = include!(concat!(env!("OUT_DIR"), "/embedded.rs"));
static AGENTS: &[(&str, &str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/agents.rs"));
static SDK: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/sdk.rs"));

/// The built-in plugins, sorted by name.
pub fn embedded() -> &'static [Embedded] {
    EMBEDDED
}

/// The built-in artifacts, which are the agent for one or more architectures: name, SHA-256 and content.
pub fn artifacts() -> &'static [(&'static str, &'static str, &'static [u8])] {
    AGENTS
}

/// The files that are needed to compile the SDK: the path in the repository, and the content.
pub fn sdk_files() -> &'static [(&'static str, &'static str)] {
    SDK
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_os = "linux")]
    fn the_agent_is_embedded() {
        let mut agents = artifacts().iter();
        assert!(agents.any(|(_, _, program)| program.starts_with(b"\x7fELF")));
    }

    #[test]
    fn roles_match_the_manifests() {
        for plugin in embedded() {
            let manifest = arcus_plugin::inspect(plugin.bytes).unwrap().manifest;
            assert_eq!(plugin.roles(), Some((manifest.concern, manifest.roles)));
        }
    }

    #[test]
    fn digests_match_the_plugin_files() {
        for plugin in embedded() {
            assert_eq!(
                plugin.digest,
                arcus_plugin::digest(plugin.bytes),
                "{}",
                plugin.name
            );
        }
    }
}
