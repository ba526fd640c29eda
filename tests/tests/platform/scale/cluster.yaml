# One manager at the start; the test adds and removes others. The shared directory is already mounted.
cluster:
  name: scale
  id: 5b1c2f7e-6a0d-4f43-9d51-83c1f0a7e2b4

ssh:
  user: root
  port: 22

nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage, gateway] }
  - { name: compute01, address: 10.99.0.21, roles: [compute] }
  - { name: compute02, address: 10.99.0.22, roles: [compute] }

storage:
  use: existing
  existing:
    source: "10.99.0.31:/data"
    type: glusterfs

network:
  use: calico
  calico:
    pods: 10.244.0.0/16

platform:
  use: rainbond-5
  rainbond-5:
    version: "5.1"

preflight:
  relax: [cpu, memory, disk-size, os, time-sync, manage-count]
