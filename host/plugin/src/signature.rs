//! Verifies minisign signatures of plugins and approvals, with the keys that the operator trusts.

use std::collections::BTreeMap;

use minisign_verify::{Error, PublicKey, Signature};
use serde::Deserialize;

use crate::format::{self, Unreadable};
use crate::migrations;

/// The operator's policy for all clusters.
#[derive(Debug, Clone, Default)]
pub struct Policy {
    keys: Vec<Key>,
    approvers: Vec<Key>,
    /// Refuse plugins without a signature of a trusted key.
    pub refuses_unsigned: bool,
    /// Registries that are contacted without TLS.
    pub plain_http: Vec<String>,
}

/// The operator's name for a key, its base64 text, and the key.
type Key = (String, String, PublicKey);

/// A trusted key that signed something.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signer {
    /// The operator's name for the key.
    pub name: String,
    /// The key in base64, as in the lock file.
    pub key: String,
}

/// An invalid policy or signature.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, miette::Diagnostic)]
pub enum SignatureError {
    /// The policy cannot be read.
    #[error("invalid policy: {0}")]
    #[diagnostic(
        code("policy.unreadable"),
        help(
            "write it in TOML: `[keys]` or `[approvers]`, then `name = \"RW…\"` with the second line of a minisign public key"
        )
    )]
    Policy(String),
    /// The policy is for a newer version of Arcus.
    #[error("your policy has format {0}; this version of Arcus reads format {format}", format = format::FORMAT)]
    #[diagnostic(
        code("policy.newer"),
        help("install a version of Arcus that reads this format")
    )]
    NewerPolicy(i64),
    /// The signature has no valid format.
    #[error("invalid signature: {0}")]
    #[diagnostic(
        code("plugin.signature-wrong"),
        help(
            "the file or its signature is damaged or was changed: download both again, and do not use the file otherwise"
        )
    )]
    Form(String),
    /// The signature names a trusted key, but does not match the file.
    #[error("the signature by `{0}` does not match the file")]
    #[diagnostic(
        code("plugin.signature-wrong"),
        help(
            "the file or its signature is damaged or was changed: download both again, and do not use the file otherwise"
        )
    )]
    Wrong(String),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Document {
    #[serde(default)]
    unsigned: Unsigned,
    #[serde(default)]
    keys: BTreeMap<String, String>,
    #[serde(default)]
    approvers: BTreeMap<String, String>,
    #[serde(default)]
    plain_http: Vec<String>,
}

#[derive(Deserialize, Default, PartialEq)]
#[serde(rename_all = "kebab-case")]
enum Unsigned {
    #[default]
    Allow,
    Refuse,
}

impl Policy {
    /// Parses the text of a policy.
    ///
    /// # Errors
    /// If it is invalid, or contains an invalid key.
    pub fn parse(text: &str) -> Result<Self, SignatureError> {
        let document: Document =
            format::from_toml(text, migrations::policy).map_err(|error| match error {
                Unreadable::Newer(format) => SignatureError::NewerPolicy(format),
                Unreadable::Invalid(reason) => SignatureError::Policy(reason),
            })?;
        let keys = |all: BTreeMap<String, String>| -> Result<Vec<Key>, SignatureError> {
            let key = |(name, text): (String, String)| match PublicKey::from_base64(&text) {
                Ok(key) => Ok((name, text, key)),
                Err(error) => Err(SignatureError::Policy(format!(
                    "`{name}` is not a valid key: {error}"
                ))),
            };
            all.into_iter().map(key).collect()
        };
        Ok(Self {
            keys: keys(document.keys)?,
            approvers: keys(document.approvers)?,
            refuses_unsigned: document.unsigned == Unsigned::Refuse,
            plain_http: document.plain_http,
        })
    }

    /// A policy that trusts only the key in this file of minisign.
    ///
    /// # Errors
    /// If it has none.
    pub fn of_key(file: &str) -> Result<Self, Error> {
        let text = file.trim().lines().last().unwrap_or_default().trim();
        let key = (
            "the given key".into(),
            text.into(),
            PublicKey::from_base64(text)?,
        );
        Ok(Self {
            keys: vec![key],
            ..Self::default()
        })
    }

    /// Who signed a plugin. None: a key that is not in the policy.
    ///
    /// # Errors
    /// If the signature is invalid, or names a trusted key but does not match.
    pub fn signer(
        &self,
        component: &[u8],
        signature: &str,
    ) -> Result<Option<Signer>, SignatureError> {
        Self::verify(&self.keys, component, signature)
    }

    /// Which approver signed an approval. Keys that sign plugins may not sign approvals.
    ///
    /// # Errors
    /// Same as [`Policy::signer`].
    pub fn approver(
        &self,
        statement: &[u8],
        signature: &str,
    ) -> Result<Option<Signer>, SignatureError> {
        Self::verify(&self.approvers, statement, signature)
    }

    /// Whether the policy has approvers.
    pub fn has_approvers(&self) -> bool {
        !self.approvers.is_empty()
    }

    fn verify(
        keys: &[Key],
        signed: &[u8],
        signature: &str,
    ) -> Result<Option<Signer>, SignatureError> {
        let signature = Signature::decode(signature)
            .map_err(|error| SignatureError::Form(error.to_string()))?;
        for (name, text, key) in keys {
            match key.verify(signed, &signature, false) {
                Ok(()) => {
                    return Ok(Some(Signer {
                        name: name.clone(),
                        key: text.clone(),
                    }));
                }
                Err(Error::UnexpectedKeyId) => {}
                Err(_) => return Err(SignatureError::Wrong(name.clone())),
            }
        }
        Ok(None)
    }

    /// The operator's name for a key.
    pub fn name(&self, key: &str) -> Option<&str> {
        self.keys
            .iter()
            .find(|(_, text, _)| text == key)
            .map(|(name, ..)| name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACME: &str = "RWRBQUFBQUFBQa8Go+MpFxTk81bBnJsVzRlR7G5mYqp3vgdUfyiTgzQd";
    const OTHER: &str = "RWRCQkJCQkJCQi3wQSXwAVr7R86FOu+HcglP+UmMFMsbnhKXPCkn2g+m";
    const COMPONENT: &[u8] = b"a component";
    const BY_ACME: &str = "untrusted comment: signature of a test key\nRURBQUFBQUFBQbaCSK8wRCiiFppqyk16sJwfE1rbCsjyiU3KX4v7kPk8Oj/jd+chTOyzYGP0XM5UEHT/X+rMU93rETzhynNAywI=\ntrusted comment: a test\nrub1O6qnbUWOTP4K38nRJ1U7/cmrPjIzKOZD9nNPuYehySiGqmwVVHC5xT3Wcpuv1dwTsdS4RUL/DmIsWtnDDA==\n";
    const BY_OTHER: &str = "untrusted comment: signature of a test key\nRURCQkJCQkJCQnMygBZkifRITnu2baIr7BbDrx4PanUTy/TLmmVm1ItjegmLngBkfluk63ghVQAR/7I0LVl+8ibD7oHms5dSigc=\ntrusted comment: a test\nSbTDNcjhPCnjclFADeyMNsrY2UBUErWsCejhfB08qtgwcwoy20/JucUqzDVzN1LE0f1ghGfy9eDDWnxL0w0WBw==\n";

    fn policy(text: &str) -> Policy {
        Policy::parse(text).unwrap()
    }

    #[test]
    fn only_signatures_of_trusted_keys_count() {
        let acme = policy(&format!("[keys]\nacme = \"{ACME}\""));
        let signer = acme.signer(COMPONENT, BY_ACME).unwrap().unwrap();
        assert_eq!(
            (signer.name.as_str(), signer.key.as_str(), acme.name(ACME)),
            ("acme", ACME, Some("acme"))
        );
        assert_eq!(acme.signer(COMPONENT, BY_OTHER).unwrap(), None);
        assert_eq!(policy("").signer(COMPONENT, BY_ACME).unwrap(), None);
        let both = policy(&format!("[keys]\nacme = \"{ACME}\"\nother = \"{OTHER}\""));
        assert_eq!(
            both.signer(COMPONENT, BY_OTHER).unwrap().unwrap().name,
            "other"
        );
    }

    #[test]
    fn changed_files_and_signatures_are_refused() {
        let acme = policy(&format!("unsigned = \"refuse\"\n[keys]\nacme = \"{ACME}\""));
        assert!(acme.refuses_unsigned);
        assert_eq!(
            acme.signer(b"another component", BY_ACME).unwrap_err(),
            SignatureError::Wrong("acme".into())
        );
        // The trusted comment is signed too.
        assert!(
            acme.signer(
                COMPONENT,
                &BY_ACME.replace("comment: a test", "comment: version 9")
            )
            .is_err()
        );
        // A signature of another key with the id of this key.
        let forged = BY_OTHER.replace("RURCQkJCQkJCQn", "RURBQUFBQUFBQX");
        assert!(acme.signer(COMPONENT, &forged).is_err());
        for bad in [
            "",
            "text",
            "untrusted comment: x\n!!!\ntrusted comment: y\n!!!\n",
        ] {
            assert!(
                matches!(acme.signer(COMPONENT, bad), Err(SignatureError::Form(_))),
                "{bad:?}"
            );
        }
    }

    #[test]
    fn invalid_policies_are_refused() {
        for bad in [
            "keys = 1",
            "[keys]\nacme = \"x\"",
            "unsigned = \"maybe\"",
            "other = 1",
        ] {
            assert!(
                matches!(Policy::parse(bad), Err(SignatureError::Policy(_))),
                "{bad:?}"
            );
        }
    }
}
