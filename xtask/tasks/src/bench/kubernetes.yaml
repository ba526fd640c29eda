# For `cargo xtask bench kubernetes`.
cluster: { name: bench, id: 7a1d3c58-64e2-4b09-8f71-c90b2e5d8a46 }
ssh: { user: root }
nodes:
  - { name: control1, address: 10.99.0.11, roles: [control-plane, gateway] }
  - { name: control2, address: 10.99.0.12, roles: [control-plane, gateway] }
  - { name: control3, address: 10.99.0.13, roles: [control-plane, gateway] }
  - { name: worker1, address: 10.99.0.21, roles: [worker] }
  - { name: worker2, address: 10.99.0.22, roles: [worker] }
gateway: { use: keepalived, keepalived: { vip: 10.99.0.100/24 } }
kubernetes:
  use: kubeadm
  kubeadm:
    version: 1.34.3
    mirrors: { _default: ["http://10.99.0.1:5000"] }
network: { use: routes }
preflight: { relax: [cpu, memory, disk-size, os, time-sync, cgroups] }
