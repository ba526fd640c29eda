# A highly available cluster of eight machines, as in `cargo xtask demo --rainbond-5`.
cluster:
  name: ha
  id: 6b0d6a51-3a3f-4f0e-9a55-2f7d1c1e8a10

ssh:
  user: root
  port: 22

nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, gateway] }
  - { name: manage02, address: 10.99.0.12, roles: [manage, gateway] }
  - { name: manage03, address: 10.99.0.13, roles: [manage, gateway] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, roles: [compute] }
  - { name: storage01, address: 10.99.0.31, roles: [storage] }
  - { name: storage02, address: 10.99.0.32, roles: [storage] }
  - { name: storage03, address: 10.99.0.33, roles: [storage] }

# Each file is on storage01 and storage02. storage03 stores only names, to keep a quorum.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick
    arbiter: storage03

network:
  use: calico
  calico:
    pods: 10.244.0.0/16

gateway:
  use: keepalived
  keepalived:
    vip: 10.99.0.100/24

platform:
  use: rainbond-5
  rainbond-5:
    version: "5.1"
