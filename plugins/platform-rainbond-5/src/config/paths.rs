//! Paths on the nodes.

/// Files that Arcus uploads. The installer deletes its own directory, so they are not there.
pub const FOLDER: &str = "/opt/arcus";
/// The installer, for `init` only.
pub const INSTALLER: &str = "/opt/arcus/grctl";
/// The installer before its digest is checked.
pub const FETCHED: &str = "/opt/arcus/grctl.fetched";
/// Settings of `grctl`: where the API is.
pub const TOOL: &str = "/root/.rbd/grctl.yaml";
/// The `grctl` that `init` installs on managers, for everything after `init`.
pub const GRCTL: &str = "/usr/local/bin/grctl";

/// Written at the end of a successful `init`; contains the version.
pub const MARK: &str = "/opt/rainbond/.rainbond.success";
/// Id of the first node, written at the start of `init`.
pub const NODE_ID: &str = "/opt/rainbond/.init/uuid";
/// Ansible's inventory: a line `ID ansible_host=ADDRESS …` for each node that was ever installed.
pub const INVENTORY: &str = "/opt/rainbond/rainbond-ansible/inventory/hosts";
/// State of the installer.
pub const INIT: &str = "/opt/rainbond/.init";
/// Data of etcd.
pub const ETCD: &str = "/opt/rainbond/data/etcd";
/// Data of a member that failed to join.
pub const ETCD_FAILED: &str = "/opt/rainbond/data/etcd.failed";
pub const START_ETCD: &str = "/opt/rainbond/scripts/start-etcd.sh";
/// Everything of Rainbond.
pub const HOME: &str = "/opt/rainbond";
/// Files written by the disk test, with and without an installed Rainbond.
pub const DISK_TESTS: [&str; 2] = ["/opt/rainbond/.arcus-disk-test", "/opt/.arcus-disk-test"];
/// Backups made on the first manager before another manager joins.
pub const BACKUP: &str = "/opt/rainbond/backup";
/// Snapshot of etcd.
pub const SNAPSHOT: &str = "/opt/rainbond/backup/etcd.db";
/// Dump of the console's database.
pub const DUMP: &str = "/opt/rainbond/backup/console.sql";
/// Data that applications keep on one node only.
pub const LOCAL: &str = "/grlocaldata";
pub const SHARED: &str = "/grdata";

/// Key pair that `init` creates and uses to log in to the other nodes.
pub const KEY: &str = "/root/.ssh/id_rsa";
pub const PUBLIC_KEY: &str = "/root/.ssh/id_rsa.pub";
pub const AUTHORIZED: &str = "/root/.ssh/authorized_keys";

/// Settings of the database client, with the password of the external database.
pub const DATABASE: &str = "/opt/arcus/database.cnf";
/// Runs the installer with that password.
pub const WITH_DATABASE: &str = "/opt/arcus/grctl-with-database";
/// Prepares an offline installation from the unpacked bundle.
pub const OFFLINE: &str = "/opt/arcus/offline/offline.sh";

pub const HOSTS: &str = "/etc/hosts";
/// Settings of the name server on each node.
pub const DNS: &str = "/opt/rainbond/conf/dns.yaml";
/// Unit that the agent creates from these settings.
pub const DNS_UNIT: &str = "/etc/systemd/system/rbd-dns.service";
/// Starts the agent.
pub const START_NODE: &str = "/opt/rainbond/scripts/start-node.sh";
/// Starts the proxy through which compute nodes use etcd.
pub const START_PROXY: &str = "/opt/rainbond/scripts/start-etcd-proxy.sh";
/// Settings of calico for pods.
pub const CALICO: &str = "/opt/rainbond/etc/cni/10-calico.conf";
/// The installer's choice of network, on the first node.
pub const NETWORK_CHOICE: &str = "/opt/rainbond/rainbond-ansible/roles/rainvar/defaults/main.yml";
/// The network services that each node's agent runs.
pub const NETWORK_SERVICES: &str = "/opt/rainbond/conf/network.yaml";
/// Directory of the CNI configuration.
pub const CNI: &str = "/opt/rainbond/etc/cni";
/// Directory of the CNI programs.
pub const PROGRAMS: &str = "/opt/rainbond/bin";
/// Settings of the Kubernetes services on managers.
pub const KUBERNETES: &str = "/opt/rainbond/conf/k8s-master.yaml";
/// Unit of the Kubernetes API that the agent creates from these settings.
pub const KUBERNETES_UNIT: &str = "/etc/systemd/system/kube-apiserver.service";
/// Command-line tool of the agent.
pub const NODE_TOOL: &str = "/usr/local/bin/node";
