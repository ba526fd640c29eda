//! Tells NetworkManager to leave Calico's interfaces alone. Otherwise it changes their routes.

use arcus_sdk::FileSpec;
use arcus_sdk::prelude::*;

const UNIT: &str = "NetworkManager.service";
const FILE: &str = "/etc/NetworkManager/conf.d/arcus-calico.conf";

/// `+=` keeps the interfaces that earlier files exclude.
const UNMANAGED: &str = "# Written by Arcus.\n[keyfile]\nunmanaged-devices+=interface-name:cali*;interface-name:tunl*;interface-name:vxlan.calico;interface-name:vxlan-v6.calico;interface-name:wireguard.cali;interface-name:wg-v6.cali\n";

fn settings() -> FileSpec {
    file(FILE).content(UNMANAGED)
}

fn runs(service: &Option<ServiceFact>) -> bool {
    service.as_ref().is_some_and(|service| service.active)
}

probes! {
    pub struct Manager() {
        service: Observed<Option<ServiceFact>> = probe::service(UNIT),
        written: Observed<FileMatch> = probe::file_is(settings()),
    }
}

impl Manager {
    pub fn plan(&self, node: &Node, plan: &mut Plan) {
        let service = &self.service;
        if !service.known().is_none_or(runs) {
            return;
        }
        let written = plan
            .file("ignore-interfaces", node, settings())
            .title("tell NetworkManager to ignore Calico's interfaces")
            .known(service);
        plan.service("reload-network", node, UNIT)
            .newer_than([FILE])
            .reload()
            .known(service)
            .after([&written])
            .provides(milestone::NETWORK_READY);
    }

    /// Adds the check `network-manager`, if it runs.
    pub fn check(&self, node: &Node, checks: &mut Checks) {
        if self.service.is_known_and(runs) {
            checks
                .on(node, "network-manager")
                .evaluate(&self.written, |written| match written {
                    FileMatch::Same => passed(format!("{FILE} excludes them")),
                    FileMatch::Differs => failed(format!("{FILE} has other content")),
                    FileMatch::Absent => {
                        failed(format!("NetworkManager runs, and {FILE} does not exist"))
                    }
                });
        }
    }
}
