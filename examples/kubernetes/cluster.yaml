# Kubernetes on three machines in one network segment. Each has every role, so the cluster survives the loss of one.
cluster:
  name: kubernetes
  id: 8e2b6f14-3c7d-4a95-b0e8-61d4f7a92c35

ssh:
  user: root
  port: 22

nodes:
  - { name: k1, address: 10.99.0.11, roles: [control-plane, worker, gateway, storage] }
  - { name: k2, address: 10.99.0.12, roles: [control-plane, worker, gateway, storage] }
  - { name: k3, address: 10.99.0.13, roles: [control-plane, worker, gateway, storage] }

# Applications of a lost machine run elsewhere within seconds.
failover: fast

# Three copies of every file.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick

# The address of the API and of applications.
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
    # Pods on all nodes can write to this volume.
    volumes:
      uploads: 10Gi

# Each node gets a /24 of this range.
network:
  use: routes
  routes:
    pods: 10.244.0.0/16

# HTTP and HTTPS for applications, at the virtual address.
ingress:
  use: traefik

# A default storage class with disks, and addresses for Services of type LoadBalancer.
agent:
  volumes: true
  load-balancer: true
