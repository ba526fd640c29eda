# A trial on one machine, without shared storage and without a virtual address. Next: `arcus trust`, then `arcus apply`.
# All settings: docs/reference/settings.md. SSH uses your ~/.ssh/config, else root and port 22.
cluster:
  name: {name}
  id: {id} # never change it, and never copy it to another cluster

{ssh}# To grow it later, see docs/tasks/add-nodes.md.
nodes:
{nodes}

machines:
  firewall: true # open the cluster's ports in firewalld or ufw
  time-sync: true # set up chrony if nothing keeps the time

kubernetes:
  use: kubeadm
  kubeadm:
    version: "1.36"
    metrics: true
{services}    # region: china # to download from mirrors there

# routes, flannel or calico. Only a reset can change the network. Nothing else may use the range of the pods.
network:
  use: {network}
  {network}:
    pods: {pods}

{applications}

preflight:
  relax: []
