masters:
  hosts:
    10.0.0.[11:13]:
    k[01:02]:2222:
      ansible_user: ops
