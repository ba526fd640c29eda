master:
  hosts:
    10.0.0.11:
  vars:
    ansible_user: ops   # 👩‍🎨
    ansible_port: 2222
node:
  hosts:
    10.0.0.21:
