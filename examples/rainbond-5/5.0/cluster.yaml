# Rainbond 5.0 on five machines. Every manager is a gateway; storage needs no machines of its own.
cluster:
  name: five-zero
  id: 8e21c0b4-93d7-4c55-8f0a-64d1b7e93a02

ssh:
  user: root
  port: 22

nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage] }
  - { name: manage02, address: 10.99.0.12, roles: [manage] }
  - { name: manage03, address: 10.99.0.13, roles: [manage, storage] }
  - { name: compute01, address: 10.99.0.21, roles: [compute, storage] }
  - { name: compute02, address: 10.99.0.22, roles: [compute, storage] }

# Each file is on both compute nodes. manage03 stores only names, to keep a quorum.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick
    arbiter: manage03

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
    version: "5.0"
