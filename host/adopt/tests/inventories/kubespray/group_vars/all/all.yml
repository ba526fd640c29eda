---
ansible_user: ubuntu
ansible_port: 2200
