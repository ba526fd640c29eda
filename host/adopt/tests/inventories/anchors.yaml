all:
  hosts:
    k1: &login
      ansible_user: ops
      ansible_port: 2222
      ansible_host: 10.0.0.11
    k2:
      <<: *login
      ansible_host: 10.0.0.12
