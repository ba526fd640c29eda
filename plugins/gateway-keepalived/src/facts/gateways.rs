//! The current state of the gateways.

use crate::config::Config;
use crate::config::paths;
use crate::config::paths::Place;
use crate::config::vrrp::VrrpInstance;
use crate::facts::configuration::Configuration;
use crate::facts::vrid;
use crate::facts::vrid::HeardRouters;
use arcus_sdk::Survey;
use arcus_sdk::prelude::*;

/// Exists while SELinux is enforcing or permissive. The second can become the first at any time.
const SELINUX: &str = "/sys/fs/selinux/enforce";

probes! {
    /// Observations on a gateway.
    pub struct GatewayState(config: &Config, instance: &VrrpInstance) {
        /// With their addresses, including the virtual address on its holder.
        pub interfaces: Observed<Vec<NetworkInterface>> = probe::interfaces(),
        /// The files in keepalived's folder.
        pub configuration: Observed<Configuration> = Folder::ask().convert(Folder::read),
        pub service: Observed<Option<ServiceFact>> =
            probe::service_with(paths::UNIT, paths::read_at_start(config, instance, paths::PATH)),
        /// Whether SELinux is enabled.
        pub selinux: Observed<bool> = probe::file(SELINUX).convert(|it| it.map(|file| file.is_some())),
    }

    struct Folder() {
        files: Observed<Output> = probe::query("configuration", []),
        start: Observed<Output> = probe::query("start", []),
    }
}

impl Folder {
    fn read(self) -> Observed<Configuration> {
        let too_long = "/etc/keepalived has more than 64 KiB of text";
        match (self.files, self.start) {
            (Known(files), _) if files.truncated => Unknown(
                problem("vrrp.long-folder", too_long)
                    .help("move files that keepalived does not read to another folder"),
            ),
            (Known(files), Known(start)) => Known(Configuration::read(&files, &start)),
            (Unknown(problem), _) | (_, Unknown(problem)) => Unknown(problem),
        }
    }
}

impl GatewayState {
    /// Whether keepalived runs, as far as the gateway answered.
    pub fn runs(&self) -> bool {
        let runs = |service: &Option<ServiceFact>| service.as_ref().is_some_and(|unit| unit.active);
        self.service.is_known_and(runs)
    }

    /// Whether keepalived is stopped, but starts at the next boot.
    pub fn is_paused(&self) -> bool {
        let is_paused = |unit: &ServiceFact| unit.enabled && !unit.active;
        self.service
            .is_known_and(|unit| unit.as_ref().is_some_and(is_paused))
    }

    pub fn has_selinux(&self) -> bool {
        self.selinux.is_known_and(|it| *it)
    }

    /// Where Arcus's instance belongs. As long as this is unknown, the plan has the steps for both cases, so that the
    /// operator approves them.
    pub fn place(&self, address: &str) -> Place {
        let unknown = || Place {
            main: paths::PATH.into(),
            added: true,
            selinux: false,
        };
        self.configuration
            .known()
            .map_or_else(unknown, |configuration| {
                configuration.place(address, self.runs() || self.is_paused(), self.has_selinux())
            })
    }

    /// Whether users reach the cluster through this gateway: it holds the address, or another address from its current
    /// configuration.
    pub fn serves(&self, address: &str) -> bool {
        let text = self
            .configuration
            .known()
            .map(Configuration::text)
            .unwrap_or_default();
        let shared = |cidr: &String| {
            cidr.split('/')
                .next()
                .is_some_and(|own| own == address || vrid::in_file(&text, own).is_some())
        };
        self.interfaces
            .known()
            .into_iter()
            .flatten()
            .flat_map(|interface| &interface.addresses)
            .any(shared)
    }

    /// Whether keepalived must restart to use this configuration. For all other changes it reloads, which keeps the
    /// addresses.
    pub fn restarts(&self, text: &str) -> bool {
        let is_same = |configuration: &Configuration| {
            let own = configuration.main().unwrap_or_default();
            essentials(own).eq(essentials(text))
        };
        // Nobody knows what has changed since it read its files.
        let must = |service: &ServiceFact| {
            service.active && (service.stale || !self.configuration.is_known_and(is_same))
        };
        self.service
            .is_known_and(|service| service.as_ref().is_some_and(must))
    }
}

/// The lines with addresses, and those that all gateways must have in common.
fn essentials(text: &str) -> impl Iterator<Item = &str> {
    const KEYS: [&str; 4] = [
        "interface",
        "virtual_router_id",
        "vrrp_version",
        "advert_int",
    ];
    let is_essential = |line: &&str| {
        let first = line.split_whitespace().next().unwrap_or_default();
        KEYS.contains(&first) || first.contains('/') && first.starts_with(|c: char| c.is_numeric())
    };
    text.lines().map(str::trim).filter(is_essential)
}

/// Observations on all gateways, by node name.
pub struct GatewayStates(PerNode<GatewayState>);

impl GatewayStates {
    pub fn ask(config: &Config, instance: &VrrpInstance) -> Survey<Self> {
        survey::each(instance.nodes(), GatewayState::ask(config, instance)).convert(Self)
    }

    /// The state of one gateway.
    pub fn at(&self, node: &Node) -> &GatewayState {
        self.0.of(node)
    }

    /// The interfaces of a gateway; `None` if it did not answer.
    pub fn interfaces(&self, node: &Node) -> Option<&[NetworkInterface]> {
        self.at(node).interfaces.known().map(Vec::as_slice)
    }

    /// Gateways that hold the address, by descending priority.
    pub fn holders<'a>(&self, instance: &VrrpInstance<'a>) -> Vec<&'a Node> {
        let address = instance.address();
        let holds = |node: &&Node| {
            self.interfaces(node)
                .is_some_and(|interfaces| interfaces.with_address(&address).is_some())
        };
        instance.nodes().filter(holds).collect()
    }

    /// The virtual router id in the gateways' current configuration. The first file that has one decides.
    pub fn vrid(&self, instance: &VrrpInstance) -> Option<u8> {
        let address = instance.address();
        instance
            .nodes()
            .find_map(|node| vrid::in_file(&self.at(node).configuration.known()?.text(), &address))
    }

    /// VRRP instances of others that stay on the gateways.
    pub fn others<'a>(&self, instance: &VrrpInstance<'a>) -> Vec<HeardRouters<'a>> {
        let address = instance.address();
        let routers = |node: &'a Node| {
            let state = self.at(node);
            let configuration = state.configuration.known()?;
            state.place(&address).added.then(|| HeardRouters {
                node,
                routers: configuration.others(),
            })
        };
        instance.nodes().filter_map(routers).collect()
    }

    /// All addresses of the gateways, from the cluster file and from their interfaces.
    pub fn addresses(&self, instance: &VrrpInstance) -> Vec<String> {
        let seen = self
            .0
            .iter()
            .filter_map(|(_, state)| state.interfaces.known())
            .flatten()
            .flat_map(|interface| &interface.addresses);
        let seen = seen
            .filter_map(|cidr| cidr.split('/').next())
            .map(str::to_owned);
        seen.chain(instance.nodes().map(|node| node.address.clone()))
            .collect()
    }

    /// MAC addresses of all gateways that answered.
    pub fn macs(&self) -> Vec<String> {
        let interfaces = self
            .0
            .iter()
            .filter_map(|(_, state)| state.interfaces.known())
            .flatten();
        interfaces
            .map(|interface| interface.mac.to_lowercase())
            .collect()
    }
}
