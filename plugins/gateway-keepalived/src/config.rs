//! Settings of the plugin in the cluster file.

pub mod health;
pub mod paths;
pub mod vip_kind;
pub mod vrrp;

/// Settings of the plugin in the cluster file.
#[derive(Debug, serde::Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Config {
    /// The virtual address, with or without a prefix length.
    pub vip: String,
    /// Address of the control plane, if gateways are separate machines.
    pub control_plane: Option<String>,
    /// Interface for the address.
    pub interface: Option<String>,
    /// Virtual router id.
    pub vrid: Option<u8>,
    /// Version of VRRP: 2 or 3.
    #[serde(default = "default_version")]
    pub version: u8,
    /// Advertisement interval.
    pub advert: Option<Advert>,
    /// Send advertisements to addresses instead of multicast.
    #[serde(default = "default_unicast")]
    pub unicast: bool,
    /// Priority of the first gateway by name.
    #[serde(default = "default_priority")]
    pub priority: u8,
    /// Health check of the gateways.
    #[serde(default)]
    pub health: Health,
    /// TCP port that drills connect to.
    #[serde(default = "default_port")]
    pub port: u16,
}

/// Health check of the gateways.
#[derive(Debug, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Health {
    /// Seconds between two checks.
    pub interval: u32,
    /// Failed checks in a row that lower the priority.
    pub fall: u32,
    /// Passed checks in a row that raise it again.
    pub rise: u32,
}

impl Default for Health {
    fn default() -> Self {
        Health {
            interval: 2,
            fall: 2,
            rise: 2,
        }
    }
}

/// `250ms`, `1s`, or a number of milliseconds.
#[derive(Debug, serde::Deserialize)]
#[serde(untagged)]
pub enum Advert {
    Number(u32),
    /// A number with a unit.
    Text(String),
}

impl Advert {
    /// The time in milliseconds; `None` if the text is not a valid time.
    pub fn milliseconds(&self) -> Option<u32> {
        let text = match self {
            Advert::Number(number) => return Some(*number),
            Advert::Text(text) => text.trim(),
        };
        let (number, scale) = match text.strip_suffix("ms") {
            Some(number) => (number, 0),
            None => (text.strip_suffix('s')?, 3),
        };
        // Parse the digits: floating point would turn 0.29 s into 289 ms.
        let (whole, part) = number.trim().split_once('.').unwrap_or((number.trim(), ""));
        if whole.is_empty()
            || part.len() > scale
            || !whole
                .bytes()
                .chain(part.bytes())
                .all(|b| b.is_ascii_digit())
        {
            return None;
        }
        format!("{whole}{part}{}", "0".repeat(scale - part.len()))
            .parse()
            .ok()
    }
}

fn default_version() -> u8 {
    3
}
fn default_unicast() -> bool {
    true
}
fn default_priority() -> u8 {
    140
}
fn default_port() -> u16 {
    80
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_times_exactly() {
        for (text, wanted) in [
            ("250ms", Some(250)),
            ("1s", Some(1000)),
            ("0.29s", Some(290)),
            ("0.2905s", None),
            ("1.5ms", None),
            ("1", None),
            ("s", None),
            ("-1s", None),
            ("99999999999s", None),
        ] {
            assert_eq!(Advert::Text(text.into()).milliseconds(), wanted, "{text}");
        }
    }
}
