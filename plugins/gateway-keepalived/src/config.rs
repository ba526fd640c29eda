//! Settings of the plugin in the cluster file.

pub mod health;
pub mod paths;
pub mod vip_kind;
pub mod vrrp;

// Defines `Config` from the schema in manifest.toml.
arcus_sdk::settings! { vrid: u8, version: u8, advert: Advert, priority: u8, port: u16 }

/// `250ms`, `1s`, or a number of milliseconds.
#[derive(Debug, Clone, serde::Deserialize)]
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
