# Gateways on their own machines, one virtual address for them and one for the managers, and an external database.
cluster:
  name: separate-gateways
  id: 1d6f83ba-7c04-49e2-a5b9-3e8c21f0d745

ssh:
  user: root
  port: 22

nodes:
  - { name: manage01, address: 10.99.0.11, roles: [manage] }
  - { name: manage02, address: 10.99.0.12, roles: [manage] }
  - { name: manage03, address: 10.99.0.13, roles: [manage, storage] }
  - { name: edge01, address: 10.99.0.41, roles: [gateway] }
  - { name: edge02, address: 10.99.0.42, roles: [gateway] }
  - { name: compute01, address: 10.99.0.21, roles: [compute, storage] }
  - { name: compute02, address: 10.99.0.22, roles: [compute, storage] }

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

# Users connect to the first address, tools to the API at the second.
gateway:
  use: keepalived
  keepalived:
    vip: 10.99.0.100/24
    control-plane: 10.99.0.101/24

# Provide the database's password with `--secret exdb=file:PATH`.
platform:
  use: rainbond-5
  rainbond-5:
    version: "5.1"
    database:
      host: 10.99.0.9
      user: rainbond
    # The installer takes the password as an argument and writes it to files.
    accept-argv-secret: exdb
