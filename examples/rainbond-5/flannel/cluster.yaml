# Five machines in one network segment, with flannel. The managers are storage nodes too.
cluster:
  name: flannel
  id: 0c7b3a52-91d4-4a6e-8f0b-5d2e6a7c9f13

ssh:
  user: root
  port: 22

nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, gateway, storage] }
  - { name: manage02, address: 10.99.0.12, roles: [manage, gateway, storage] }
  - { name: manage03, address: 10.99.0.13, roles: [manage, gateway, storage] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, roles: [compute] }

# Three copies of every file.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick

# Each node gets a /24 of this range. All nodes must be in one segment.
network:
  use: flannel
  flannel:
    pods: 10.244.0.0/16

gateway:
  use: keepalived
  keepalived:
    vip: 10.99.0.100/24

platform:
  use: rainbond-5
  rainbond-5:
    version: "5.1"
