//! Paths on the nodes.

/// Arcus's own files for Rainbond. One control plane has all of them.
pub const FOLDER: &str = "/var/lib/arcus-rainbond";
pub const HELM: &str = "/var/lib/arcus-rainbond/helm";
pub const CHART: &str = "/var/lib/arcus-rainbond/rainbond-chart.tgz";
/// Applies the custom resource definitions of the chart.
pub const APPLY_DEFINITIONS: &str = "/var/lib/arcus-rainbond/apply-definitions";
/// Copy of the chart whose definitions were applied last.
pub const DEFINED: &str = "/var/lib/arcus-rainbond/defined.tgz";
/// Settings of the chart. It can have passwords.
pub const VALUES: &str = "/var/lib/arcus-rainbond/values.yaml";
/// Options of `curl` with the login of Rainbond's own registry.
pub const HUB_LOGIN: &str = "/var/lib/arcus-rainbond/hub-login";
/// The login of Rainbond's database; see [`super::database::login`].
pub const DATABASE_LOGIN: &str = "/var/lib/arcus-rainbond/database-login";
pub const MINIO_PASSWORD: &str = "/var/lib/arcus-rainbond/minio-password";
/// Address and nodes of a Rainbond that others have installed, for `kubectl apply`.
pub const EXISTING: &str = "/var/lib/arcus-rainbond/existing.yaml";
/// Rules for the copies of components, and for the gateways, for `kubectl apply`.
pub const PLACEMENT: &str = "/var/lib/arcus-rainbond/placement.yaml";
pub const GATEWAYS: &str = "/var/lib/arcus-rainbond/gateways.yaml";
/// The DaemonSet that keeps the database's image on all workers.
pub const STANDBY: &str = "/var/lib/arcus-rainbond/standby.yaml";
/// Creates the console's administrator with this password. It leaves the first mark at its start, the second at its end.
pub const CREATE_ADMIN: &str = "/var/lib/arcus-rainbond/create-admin";
pub const ADMIN_PASSWORD: &str = "/var/lib/arcus-rainbond/admin-password";
pub const ADMIN_PENDING: &str = "/var/lib/arcus-rainbond/admin-pending";
pub const ADMIN_CREATED: &str = "/var/lib/arcus-rainbond/admin-created";
/// The last setting `admin` that the console has accepted: the user, and the origin of the password.
pub const ADMIN_SETTING: &str = "/var/lib/arcus-rainbond/admin-setting";
/// The storage class and its provisioner, for `kubectl apply`.
pub const STORAGE: &str = "/var/lib/arcus-rainbond/storage.yaml";
/// A symbolic link to the volumes in the shared directory, on every node.
pub const VOLUMES: &str = "/var/lib/arcus-volumes";

pub const HOSTS: &str = "/etc/hosts";
