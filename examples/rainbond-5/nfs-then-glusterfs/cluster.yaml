# Migration from NFS on the first manager, as Rainbond's installer sets it up, to GlusterFS on three machines. Run `arcus migrate start`
# and `arcus migrate confirm`, then delete the settings about nfs. See docs/tasks/migrate-storage.md.
cluster:
  name: nfs-then-glusterfs
  id: 2f6b8d14-9c3e-4a75-b0d1-5e8a7c4f2913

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

storage:
  use: glusterfs
  migrating-from: nfs
  glusterfs:
    volume: data
    brick: /data/brick
    arbiter: storage03
  nfs:
    server: 10.99.0.11
    export: /grdata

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
