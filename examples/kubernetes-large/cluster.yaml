# Kubernetes on ten machines, each with one task: control planes, gateways, workers and storage. Any one of them can fail.
cluster:
  name: kubernetes-large
  id: b41c7d92-6e0f-4f38-a5d3-29c8e17f604b

ssh:
  user: root
  port: 22

# Gateways are workers too, because only nodes of Kubernetes forward requests to applications.
nodes:
  - { name: control1, address: 10.99.0.11, roles: [control-plane] }
  - { name: control2, address: 10.99.0.12, roles: [control-plane] }
  - { name: control3, address: 10.99.0.13, roles: [control-plane] }
  - { name: gateway1, address: 10.99.0.21, roles: [gateway, worker] }
  - { name: gateway2, address: 10.99.0.22, roles: [gateway, worker] }
  - { name: worker1, address: 10.99.0.31, roles: [worker] }
  - { name: worker2, address: 10.99.0.32, roles: [worker] }
  - { name: storage1, address: 10.99.0.41, roles: [storage] }
  - { name: storage2, address: 10.99.0.42, roles: [storage] }
  - { name: storage3, address: 10.99.0.43, roles: [storage] }

# Applications of a lost machine run elsewhere within seconds, and bricks recover without a person.
failover: fast

# Three copies of every file.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick

# Users connect to the first address, which is on a gateway. The second one is that of the API, on a control plane.
gateway:
  use: keepalived
  keepalived:
    vip: 10.99.0.100/24
    control-plane: 10.99.0.101/24

kubernetes:
  use: kubeadm
  kubeadm:
    version: 1.34.3
    # Memory that pods cannot take, for GlusterFS and the system.
    kubelet: { systemReserved: { memory: 1Gi } }
    # Only pods that tolerate this taint run on gateways, such as an ingress controller.
    taints:
      gateway1: ["dedicated=gateway:NoSchedule"]
      gateway2: ["dedicated=gateway:NoSchedule"]
    # Pods on all nodes can write to this volume.
    volumes:
      uploads: 10Gi

# Each node of Kubernetes gets a /24 of this range.
network:
  use: routes
  routes:
    pods: 10.244.0.0/16
