# Rainbond 6 on three machines in one network segment. Each has every role, so the cluster survives the loss of one.
cluster:
  name: rainbond
  id: 2f6d1c80-95ab-4e37-8c14-7ab0e3d95f62

ssh:
  user: root
  port: 22

nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker, gateway, build, storage] }
  - { name: k2, address: 10.99.0.12, roles: [control-plane, worker, gateway, build, storage] }
  - { name: k3, address: 10.99.0.13, roles: [control-plane, worker, gateway, build, storage] }

# Rainbond's database and registry, and applications, run elsewhere within a minute after the loss of a machine.
failover: fast

# Three copies of every file: volumes of applications, their images, and Rainbond's own data.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick

# The address of the console, of applications and of the API of Kubernetes.
gateway:
  use: keepalived
  keepalived:
    vip: 10.99.0.100/24

kubernetes:
  use: kubeadm
  kubeadm:
    version: 1.34.3
    # Memory that pods cannot take, for GlusterFS and the system.
    kubelet: { systemReserved: { memory: 1Gi } }

# Each node gets a /24 of this range. Rainbond turns network policies on, so each node also runs kube-router.
network:
  use: routes
  routes:
    pods: 10.244.0.0/16

# Arcus downloads Helm and the chart.
platform:
  use: rainbond
