//! Reads when certificates expire. `kubeadm certs check-expiration` is too slow for each plan and `arcus status`.

use arcus_sdk::prelude::*;
use base64::prelude::{BASE64_STANDARD, Engine as _};

const DAY_S: i64 = 86_400;

/// The certificate of a control plane that expires first.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expiry {
    /// Negative if it has expired.
    pub seconds_left: i64,
    /// Its path below /etc/kubernetes.
    pub file: String,
}

impl Expiry {
    /// Reads the query `certificates`. `None`: there are none, or one is damaged.
    pub fn of(output: &Output) -> Option<Self> {
        let text = output.text();
        let mut lines = text.lines();
        let now: i64 = lines.next()?.parse().ok()?;
        let read = |line: &str| {
            let (file, certificate) = line.split_once(' ')?;
            let seconds_left = seconds(&end(certificate)?)?.saturating_sub(now);
            Some(Self {
                seconds_left,
                file: file.into(),
            })
        };
        // `None` is less than every value.
        lines.map(read).min()?
    }

    /// 0 if it has expired.
    pub fn days_left(&self) -> u32 {
        u32::try_from(self.seconds_left / DAY_S).unwrap_or(0)
    }
}

pub fn days_left(output: &Output) -> Option<u32> {
    Expiry::of(output).map(|it| it.days_left())
}

/// When a certificate in Base64 expires, as `YYYYMMDDhhmmss`. A kubeconfig has a whole PEM file in Base64.
pub fn end(certificate: &str) -> Option<String> {
    let der = BASE64_STANDARD.decode(certificate.trim_matches('"')).ok()?;
    if let Some(body) = str::from_utf8(&der)
        .ok()
        .and_then(|it| it.split("-----").nth(2))
    {
        return end(&String::from_iter(body.split_whitespace()));
    }
    // The validity is a sequence of two times. Before 2050, their years have two digits (RFC 5280, 4.1.2.5).
    let is_validity = |it: &[u8]| matches!(it, [0x30, 30 | 32, 0x17, 13]);
    let digits = match der.get(der.windows(4).position(is_validity)? + 17..)? {
        [0x17, 13, time @ ..] => [b"20", time.get(..12)?].concat(),
        [0x18, 15, time @ ..] => time.get(..14)?.to_vec(),
        _ => return None,
    };
    String::from_utf8(digits).ok().filter(|it| it.is_ascii())
}

/// Converts the result of [`end`] to seconds since 1970.
fn seconds(time: &str) -> Option<i64> {
    let part = |start: usize| time[start..start + 2].parse::<i64>().ok();
    // Years begin in March here, so that the leap day is their last day.
    let months = (part(0)? * 100 + part(2)?) * 12 + part(4)? - 3;
    let (years, month) = (months / 12, months % 12);
    let leap_days = years / 4 - years / 100 + years / 400;
    let days = years * 365 + leap_days + (month * 153 + 2) / 5 + part(6)? - 719_469;
    Some(days * DAY_S + part(8)? * 3_600 + part(10)? * 60 + part(12)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_certificate_to_expire_counts() {
        let early = BASE64_STANDARD.encode("0\x1e\x17\r270101000000Z\x17\r280229010203Z");
        let pem = format!("-----BEGIN CERTIFICATE-----\n{early}\n-----END CERTIFICATE-----\n");
        let early = BASE64_STANDARD.encode(pem);
        let late = BASE64_STANDARD.encode("0\x20\x17\r270101000000Z\x18\x0f21261231000000Z");
        let first = |text: String| {
            let output = Output {
                status: 0,
                stdout: text.into(),
                stderr: vec![],
                truncated: false,
            };
            Expiry::of(&output).map(|it| format!("{} {}", it.file, it.seconds_left))
        };
        // The numbers are from `date +%s`.
        assert_eq!(first(format!("0\na {late}")).unwrap(), "a 4954348800");
        assert_eq!(
            first(format!("1835398923\na {late}\nb {early}")).unwrap(),
            "b 0"
        );
        assert_eq!(first(format!("0\na {late}\nb AAAA")), None);
        assert_eq!(first("0\n".into()), None);
    }
}
