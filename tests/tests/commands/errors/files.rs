//! Cluster files for the lab's nodes.

/// Two storage nodes. The gateway roles have no effect.
pub const STORAGE: &str = "\
cluster: { name: small, id: 2a7c9d0e-51c4-4f5b-8f67-0d4f7a3b6c11 }
ssh: { user: root }
nodes:
  - { name: one, address: 10.97.0.11, roles: [manage, gateway] }
  - { name: two, address: 10.97.0.12, roles: [compute] }
  - { name: three, address: 10.97.0.13, roles: [compute, storage] }
  - { name: four, address: 10.97.0.14, roles: [storage] }
storage: { use: glusterfs, glusterfs: { volume: data, brick: /data/brick, accept-split-brain-risk: true } }
preflight: { relax: [cpu, memory, disk-size, os, time-sync] }
";

/// Two gateways with a virtual address.
pub const GATEWAY: &str = "\
cluster: { name: small, id: 2a7c9d0e-51c4-4f5b-8f67-0d4f7a3b6c11 }
ssh: { user: root }
nodes:
  - { name: one, address: 10.97.0.11, roles: [manage, gateway] }
  - { name: two, address: 10.97.0.12, roles: [compute, gateway] }
  - { name: three, address: 10.97.0.13, roles: [compute] }
gateway: { use: keepalived, keepalived: { vip: 10.97.0.100/24 } }
preflight: { relax: [cpu, memory, disk-size, os, time-sync] }
";

/// A platform that only needs the shared directory, which the operator has mounted. `ramfs` accepts any source.
pub const MOUNTED: &str = "\
cluster: { name: small, id: 2a7c9d0e-51c4-4f5b-8f67-0d4f7a3b6c11 }
ssh: { user: root }
nodes:
  - { name: one, address: 10.97.0.11, roles: [manage] }
  - { name: two, address: 10.97.0.12, roles: [compute] }
  - { name: three, address: 10.97.0.13, roles: [compute] }
storage: { use: existing, existing: { source: \"10.97.0.9:/srv\", type: ramfs } }
platform: { use: shelf }
plugins: { platform-shelf: ./shelf.wasm }
preflight: { relax: [cpu, memory, disk-size, os, time-sync] }
";

/// Storage, and a platform that mounts it.
pub fn shared() -> String {
    format!("{STORAGE}platform: {{ use: rainbond-5, rainbond-5: {{ version: \"5.1\" }} }}\n")
}
