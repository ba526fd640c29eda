# The cluster of Rainbond's manual: version 5.0, two storage nodes, gateways on the managers, one virtual address.
# Use this file to adopt a cluster that was built by hand. See docs/reference/rainbond-guide-2019.md.
cluster:
  name: guide
  id: 3f0c6a7e-58b2-4d19-9c41-7ab2e50d6f84

ssh:
  user: root
  port: 22

# In 5.0, every manager is a gateway. The first one is a compute node too, because the manual runs `grctl init` without `--role`.
nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, compute] }
  - { name: manage02, address: 10.99.0.12, roles: [manage] }
  - { name: manage03, address: 10.99.0.13, roles: [manage] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, roles: [compute] }
  - { name: server1, address: 10.99.0.31, roles: [storage] }
  - { name: server2, address: 10.99.0.32, roles: [storage] }

# Two copies without a quorum, as in the manual. A third, small node as `arbiter` is safer.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/glusterfs
    accept-split-brain-risk: true

network:
  use: calico
  calico:
    pods: 192.168.0.0/16

gateway:
  use: keepalived
  keepalived:
    vip: 10.99.0.100/24

platform:
  use: rainbond-5
  rainbond-5:
    version: "5.0"
