//! When the certificate authorities on a node expire. kubeadm makes them for ten years, and never renews them.

use crate::facts::expiry::{Certificate, DAY_S};
use crate::facts::node_report::NodeReport;

/// They are renewed this early, because a running pod keeps the authority that it has read.
pub const RENEW_DAYS: i64 = 365;
/// The authority of the API and of the kubelets.
pub const MAIN: &str = "ca";

struct Authority<'r> {
    /// Its path below /etc/kubernetes/pki, without `.crt`.
    name: &'r str,
    has_key: bool,
    certificate: Certificate,
}

pub struct Authorities<'r> {
    now: i64,
    files: Vec<Authority<'r>>,
    /// The copy of [`MAIN`] in the kubelet's kubeconfig.
    trusted: Option<Certificate>,
}

impl<'r> Authorities<'r> {
    pub fn of(report: &'r NodeReport) -> Self {
        let read = |line: &'r str| {
            let mut words = line.split(' ');
            Some(Authority {
                name: words.next()?,
                has_key: words.next()? == "key",
                certificate: Certificate::from_der(words.next()?)?,
            })
        };
        Self {
            now: report.seconds.number().unwrap_or_default(),
            files: report.authorities.all().filter_map(read).collect(),
            trusted: report
                .trusted
                .evidence()
                .and_then(Certificate::from_kubeconfig),
        }
    }

    fn days(&self, certificate: &Certificate) -> i64 {
        (certificate.end_s() - self.now).div_euclid(DAY_S)
    }

    pub fn main(&self) -> Option<&Certificate> {
        let found = self.files.iter().find(|it| it.name == MAIN);
        found.map(|it| &it.certificate)
    }

    /// Of the first that expires. Negative if it has expired.
    pub fn days_left(&self) -> Option<i64> {
        let files = self.files.iter().map(|it| &it.certificate);
        files.chain(&self.trusted).map(|it| self.days(it)).min()
    }

    /// Those that expire soon, and that this node can sign again. Others renew an authority that they have issued.
    pub fn renewable(&self) -> Vec<&'r str> {
        let own = self
            .files
            .iter()
            .filter(|it| it.has_key && it.certificate.is_self_signed);
        let due = own.filter(|it| self.days(&it.certificate) < RENEW_DAYS);
        due.map(|it| it.name).collect()
    }

    /// Whether [`MAIN`] is valid for long enough.
    pub fn main_lasts(&self) -> bool {
        self.main().is_some_and(|it| self.days(it) >= RENEW_DAYS)
    }

    /// Whether the node needs nothing from others to renew something.
    pub fn can_renew(&self) -> bool {
        let is_behind = self.trusted.iter().any(|it| self.days(it) < RENEW_DAYS);
        !self.renewable().is_empty() || is_behind && self.main_lasts()
    }
}
