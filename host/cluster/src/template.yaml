# The desired state of this cluster. Keep it under version control, and never write secrets into it.
#
#   arcus validate    check this file
#   arcus trust       show the nodes' host keys and accept them
#   arcus plan        show the steps, without changes
#   arcus apply       check the machines, show the steps and run them

cluster:
  name: {name}
  # Identifies the cluster's state on the nodes. Never change it, and never copy it to another cluster.
  id: {id}

# SSH uses your ~/.ssh/config, else root and port 22. These settings take precedence. Other users than root need sudo.
# A node can have its own: `ssh: { address, port, user }`.
# ssh:
#   user: root
#   port: 22
#   # Jump host, if the nodes cannot be reached directly: a node, or a name in `hosts`.
#   bastion: jump
#   hosts:
#     jump: { address: jump.example.com, user: ops }

# The machines. `address` is the IP address that the other nodes connect to.
# Roles:
#   control-plane   runs the API of Kubernetes and its database, etcd: 1, 3 or 5 nodes
#   worker          runs applications
#   gateway         receives the users' connections; by default, all control planes
#   storage         stores shared data: at least 2 nodes for GlusterFS, 3 recommended
# With every role on three machines, the cluster survives the loss of one. Further machines usually are workers only.
# Any node can have labels, which Kubernetes gets too: `labels: { rack: a }`.
nodes:
{nodes}

# The safe defaults of this year, such as a storage that only the nodes reach, PVCs with an enforced size, and an audit log.
# A newer Arcus never changes them, and your own settings win. `arcus plan -v` lists them.
defaults: {edition}

# Applications of a lost machine run elsewhere within seconds. Pods with a volume move when the storage has shut it out.
failover: fast

machines:
  # Only the nodes reach internal ports, pods and ClusterIPs. Further machines that may, such as a Prometheus:
  # trusted: [10.1.0.5]
  # Open the ports of the cluster in firewalld or ufw, if a machine uses one.
  firewall: true
  # Set up chrony if nothing keeps the time. Without the internet, the control planes serve it.
  time-sync: true
  # A proxy for packages and container images:
  # proxy: http://proxy.example.com:3128

# Each of the next sections selects a plugin and has its settings. `arcus plugin list` shows all plugins.

# Storage that all nodes of Kubernetes mount, with three copies of every file.
# `brick` is a folder on a disk of its own, here mounted at /data.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick
    # To format an empty disk, and mount it at /data:
    # disk: /dev/sdb
    # To try Arcus on machines with one disk:
    # accept-brick-on-root: true

# The virtual IP address (VIP) of applications and of the API. It moves to another gateway if one fails.
# Choose an unused address in the nodes' network.
# In a cloud, use your load balancer instead: `gateway: { use: existing, existing: { address: NAME } }`.
gateway:
  use: keepalived
  keepalived:
    vip: {vip}

# Arcus adds the package repository of this version, unless the repositories of the nodes have it.
kubernetes:
  use: kubeadm
  kubeadm:
    # The first apply takes the newest patch release, which then stays. To upgrade, write a newer version.
    version: "1.36"
    # `kubectl top`, and autoscalers.
    metrics: true
    # Memory that pods cannot take, for GlusterFS and the system.
    kubelet: { systemReserved: { memory: 1Gi } }
    # To download packages and images from mirrors in China:
    # region: china

# Network of the pods. Choose it now: only a reset can change it.
#   routes    is part of Arcus. It enforces network policies with kube-router
#   flannel   also uses kube-router for them
#   calico    enforces them itself
# Arcus downloads the manifest of flannel or Calico from its publisher.
network:
  use: {network}
  {network}:
    # Addresses of the pods. Nothing else may use this range.
    pods: 10.244.0.0/16
{policies}

{applications}

# A small program on each node. It needs no registry.
agent:
  # A default storage class, with volumes in the storage.
  volumes: true
  # Services of type LoadBalancer get the VIP.
  load-balancer: true
  # Free addresses for those whose ports are taken there, such as port 80:
  # addresses: FIRST-LAST

# Your Helm charts and manifests.
# addons:
#   - { name: shop, namespace: shop, chart: shop-1.2.3.tgz, values: { password: <secret:shop-password> } }

# Saves Kubernetes and the files of volumes every day, outside the cluster. Give its password once:
# `arcus apply --secret backup-password=prompt`.
# backup:
#   use: restic
#   restic:
#     repository: rest:https://backup.example:8000/cluster

# Requirements that are not enforced. `arcus preflight` shows their names, and every plan lists them.
preflight:
  relax: []

# Plugins that are not built in. Their components must be in this folder.
# plugins:
#   storage-moosefs: ./plugins/moosefs.wasm
