//! The certificate of Rainbond's API. 5.1 creates it for the address that was given to `init`, and never again. If the virtual address
//! changes, the operator must create a new certificate, because the console checks it.

use crate::config::addresses::Addresses;
use crate::config::{Config, member};
use crate::facts::bootstrap::{BootstrapNode, Stage};
use arcus_sdk::prelude::*;

/// Folder of the certificate on every manager.
const FOLDER: &str = "/opt/rainbond/etc/rbd-api/region.goodrain.me/ssl";

/// The certificate on the first manager.
pub struct Certificate {
    /// Whether it is valid for the virtual address.
    pub is_valid: bool,
    /// Its expiry in seconds since 1970.
    pub expires: Option<u64>,
}

/// Reads the certificate. `None`: unknown, or not needed.
pub fn ask(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
) -> Survey<Option<Certificate>> {
    let is_needed = bootstrap.stage == Stage::Done && !cluster.config.version.names_its_api();
    let addresses = Addresses::of(cluster).filter(|_| is_needed);
    let query = addresses.map(|it| probe::query("api-certificate", [it.managers]));
    survey::one(bootstrap.node, query).convert(|output| read(&output?))
}

fn read(output: &Observed<Output>) -> Option<Certificate> {
    let text = output.known().filter(|output| output.is_ok())?.text();
    let end = text.lines().find_map(|line| line.strip_prefix("notAfter="));
    let is_valid = match () {
        () if text.contains("does NOT match certificate") => false,
        () if text.contains("does match certificate") => true,
        () => return None,
    };
    Some(Certificate {
        is_valid,
        expires: end.and_then(parse::openssl_time),
    })
}

/// Warns of a certificate for another address, with the commands for a new one.
pub fn plan(
    cluster: &Cluster<Config>,
    bootstrap: &BootstrapNode<'_>,
    certificate: Option<Certificate>,
    plan: &mut Plan,
) {
    if let (Some(certificate), Some(addresses)) = (certificate, Addresses::of(cluster))
        && !certificate.is_valid
    {
        let message = format!(
            "the certificate of Rainbond's API is not valid for {}, which the console uses: clients that check it cannot connect",
            addresses.managers
        );
        plan.warn(
            problem("rainbond.api-certificate", message)
                .on(bootstrap.node)
                .help(by_hand(cluster, bootstrap, addresses.managers)),
        );
    }
}

/// From Rainbond's page on certificates, reduced to the API.
fn by_hand(cluster: &Cluster<Config>, bootstrap: &BootstrapNode<'_>, address: &str) -> String {
    let managers = member::managers(cluster)
        .into_iter()
        .map(|node| node.name.as_str())
        .collect::<Vec<_>>()
        .join(", ");
    format!(
        "create a new certificate: 1. on {bootstrap}: `cd /root && docker run --rm -v $PWD/new/ssl:{FOLDER} -v $PWD/new/k8s:/opt/rainbond/etc/kubernetes/ssl -v $PWD/new/kubecfg:/opt/rainbond/etc/kubernetes/kubecfg -v $PWD/new/share:/grdata/kubernetes rainbond/r6dctl:docker-cfg-certs kip {address}` (only `new/ssl` is needed); 2. on {managers}: `mv {FOLDER} {FOLDER}.bak`, then copy `new/ssl` from {bootstrap} to {FOLDER}; 3. on {bootstrap}: copy ca.pem, client.pem and client.key.pem from there to /grdata/services/console/uidata/rainbond/ssl, and write them into ssl_ca_cert, cert_file and key_file of the row of `{region}` in console.region_info; 4. on {managers}, one after the other: `systemctl restart rbd-api`; then on {bootstrap}: `systemctl restart rbd-app-ui`, `arcus verify`",
        bootstrap = bootstrap.node.name,
        region = cluster.config.region,
    )
}
