# The desired state of this cluster, without secrets. Next: `arcus trust`, then `arcus apply`.
# All settings: docs/reference/settings.md. SSH uses your ~/.ssh/config, else root and port 22.
cluster:
  name: {name}
  id: {id} # never change it, and never copy it to another cluster

{ssh}# With every role on three machines, the cluster survives the loss of one. Further machines are usually workers only.
nodes:
{nodes}

failover: fast # applications of a lost machine run elsewhere within seconds

machines:
  firewall: true # open the cluster's ports in firewalld or ufw
  time-sync: true # set up chrony if nothing keeps the time

# Three copies of every file. `brick` is a folder on a disk of its own, here mounted at /data.
storage:
  use: glusterfs
  glusterfs:
    volume: data
    brick: /data/brick
    # disk: /dev/sdb # to format an empty disk for it
    # accept-brick-on-root: true # to try Arcus on machines with one disk

# The virtual address of applications and of the API: an unused one in the nodes' network.
gateway:
  use: keepalived
  keepalived:
    vip: {vip}

kubernetes:
  use: kubeadm
  kubeadm:
    version: "1.36"
    metrics: true
    kubelet: { systemReserved: { memory: 1Gi } }
{services}    # region: china # to download from mirrors there

# routes, flannel or calico. Only a reset can change the network. Nothing else may use the range of the pods.
network:
  use: {network}
  {network}:
    pods: {pods}

{applications}

agent:
  volumes: true
  load-balancer: true

# Daily backups outside the cluster. Give their password once: `arcus apply --secret backup-password=prompt`.
# backup: { use: restic, restic: { repository: "rest:https://backup.example:8000/cluster" } }

preflight:
  relax: []
