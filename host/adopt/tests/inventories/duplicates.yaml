all:
  hosts:
    k1:
      ansible_user: old
      ansible_user: ops
      motd: "{{ inventory_hostname }}"
      raw: !unsafe "{{"
      list: [1, { a: b }]
