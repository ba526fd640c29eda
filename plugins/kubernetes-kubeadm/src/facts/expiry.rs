//! Reads when certificates expire. `kubeadm certs check-expiration` is too slow for each plan and `arcus status`.

use arcus_sdk::prelude::*;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use x509_cert::der::{DateTime, Decode as _};

pub const DAY_S: i64 = 86_400;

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
            let certificate = match file.starts_with("pki/") {
                true => Certificate::from_der(certificate),
                false => Certificate::from_kubeconfig(certificate),
            };
            let seconds_left = certificate?.end_s().saturating_sub(now);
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

pub struct Certificate {
    end: DateTime,
    pub common_name: Option<String>,
    pub public_key: Vec<u8>,
    pub is_self_signed: bool,
}

impl Certificate {
    /// Reads a PEM file in Base64.
    pub fn from_kubeconfig(text: &str) -> Option<Self> {
        let pem = String::from_utf8(BASE64_STANDARD.decode(text.trim_matches('"')).ok()?).ok()?;
        Self::from_der(&String::from_iter(
            pem.split("-----").nth(2)?.split_whitespace(),
        ))
    }

    /// Reads DER in Base64.
    pub fn from_der(text: &str) -> Option<Self> {
        let bytes = BASE64_STANDARD.decode(text).ok()?;
        let certificate = x509_cert::Certificate::from_der(&bytes).ok()?;
        let content = certificate.tbs_certificate();
        Some(Self {
            end: content.validity().not_after.to_date_time(),
            public_key: content
                .subject_public_key_info()
                .subject_public_key
                .raw_bytes()
                .into(),
            is_self_signed: content.issuer() == content.subject(),
            common_name: content
                .subject()
                .common_name()
                .ok()?
                .map(|it| it.value().into_owned()),
        })
    }

    /// When it expires, in seconds since 1970.
    pub fn end_s(&self) -> i64 {
        self.end.unix_duration().as_secs().cast_signed()
    }

    pub fn last_day(&self) -> String {
        format!(
            "{}-{:02}-{:02}",
            self.end.year(),
            self.end.month(),
            self.end.day()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_certificate_to_expire_counts() {
        // From OpenSSL. One ends on a leap day, and one after 2050, where the format of times changes.
        let early = "MIG+MHICAQEwBQYDK2VwMAwxCjAIBgNVBAMMAWEwHhcNMjcwMTAzMTkzODM0WhcNMjgwMjI5MTkzODM0WjAMMQowCAYDVQQDDAFhMCowBQYDK2VwAyEAwLo52eQC+TljSDV/kRQp+eTQ3y+Tse+0uQcitqQJgJIwBQYDK2VwA0EAssWpuQDnIzJ611bY2hrdY2fnUA/z0tJX38D0u+3rKL0ysHthbQGMA8sO60UV1WHlPDmWEqI9o/7tp31CdykzAg==";
        let pem = format!("-----BEGIN CERTIFICATE-----\n{early}\n-----END CERTIFICATE-----\n");
        let early = BASE64_STANDARD.encode(pem);
        let late = "MIHAMHQCAQEwBQYDK2VwMAwxCjAIBgNVBAMMAWEwIBcNMjcwMTAzMTkzODM0WhgPMjEyNjEyMTAxOTM4MzRaMAwxCjAIBgNVBAMMAWEwKjAFBgMrZXADIQB0F5NWYrYgLdp24bj+mMPt1gM5DVZHzNf+12ySpu3XnjAFBgMrZXADQQCsWD32SLKYThzEaPF5joWfj0w8ivADjVxDOTzDCWPPRoh7OZtXJ5urZdbjJupnOjOyrCs8+LkXdWScl4Kg1/cN";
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
        assert_eq!(
            first(format!("0\npki/a {late}")).unwrap(),
            "pki/a 4952605114"
        );
        assert_eq!(
            first(format!("1835465914\npki/a {late}\nb {early}")).unwrap(),
            "b 0"
        );
        assert_eq!(first(format!("0\npki/a {late}\nb AAAA")), None);
        assert_eq!(first("0\n".into()), None);
    }
}
