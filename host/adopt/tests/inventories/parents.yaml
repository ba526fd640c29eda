---
all:
  vars: { ansible_user: all }
  children:
    k8s:
      vars: { ansible_user: ops, ansible_port: "2200" }
      children:
        kube_control_plane:
        kube_node:
    kube_control_plane:
      hosts: { k1: {} }
    kube_node:
      vars: { ansible_user: work }
      hosts: { k1: {}, k2: { ansible_host: 10.0.0.12 } }
