# Five machines that share a directory of a NAS. The NAS exports /grdata to all nodes, without `root_squash`.
cluster:
  name: nas
  id: 0d8f6c1a-7b52-4f3e-a1c4-93e2d5b80f67

ssh:
  user: root
  port: 22

nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, gateway] }
  - { name: manage02, address: 10.99.0.12, roles: [manage, gateway] }
  - { name: manage03, address: 10.99.0.13, roles: [manage, gateway] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, roles: [compute] }

# `preset: nas` is for the NAS of cloud providers: NFS 3 without locks. Other servers need no preset and use NFS 4.1.
storage:
  use: nfs
  nfs:
    server: 10.99.0.9
    export: /grdata
    preset: nas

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
