# Three machines without internet access. Rainbond's offline bundle has everything that they need.
cluster:
  name: offline
  id: c7a95e10-2b6f-4d3c-b8e4-0f57d9a1c863

ssh:
  user: root
  port: 22

nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, gateway, storage] }
  - { name: compute01, address: 10.99.0.21, roles: [compute, storage] }
  - { name: compute02, address: 10.99.0.22, roles: [compute, storage] }

storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick
    arbiter: manage01

network:
  use: calico
  calico:
    pods: 10.244.0.0/16

# Copy the bundle to the first manager and enter its published digest.
platform:
  use: rainbond-5
  rainbond-5:
    version: "5.1"
    install: offline
    domain: apps.example.org
    bundle:
      path: /root/offline.tgz
      sha256: "0000000000000000000000000000000000000000000000000000000000000000"

# With one manager, the cluster is not highly available.
preflight:
  relax: [manage-count]
