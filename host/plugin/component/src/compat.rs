//! Recognises plugins for earlier versions of the contract, and reads their manifests.

use arcus_plan::compat::manifest_of_release_1;
use arcus_plan::manifest::{Manifest, ManifestError};

use crate::contract::{CONTRACT_VERSION, InterfaceName};
use crate::{ComponentError, Inspection};

/// The files of a contract, as (name, text).
type Files = &'static [(&'static str, &'static str)];

/// A version of the contract that Arcus serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contract {
    /// `wit/v0.1-release-1/`.
    Release1,
    /// `wit/v0.1/`.
    Release2,
    /// `wit/v0.2/`.
    Release3,
    /// `wit/v0.3/`.
    Release4,
    /// `wit/v0.4/`.
    Release5,
    /// `wit/`.
    Current,
}

impl Contract {
    /// The contract of a component with these interfaces, or of a module with these exports (`INTERFACE#FUNCTION`).
    pub(crate) fn of<'a>(names: impl IntoIterator<Item = &'a String>) -> Self {
        let mut found = Self::Current;
        for name in names {
            let (interface, function) = name.split_once('#').unwrap_or((name, ""));
            let Some(name) = InterfaceName::parse(interface) else {
                continue;
            };
            for release in [Self::Release3, Self::Release4, Self::Release5] {
                if name.has_version(release.version()) && found == Self::Current {
                    found = release;
                }
            }
            if !name.has_version(Self::Release2.version()) {
                continue;
            }
            // Both releases call their contract 0.1.0. Only the first has these names.
            if name.interface == "handoffs" || function == "judge" {
                return Self::Release1;
            }
            found = Self::Release2;
        }
        found
    }

    /// The version in the names of its interfaces.
    pub fn version(self) -> &'static str {
        match self {
            Self::Release1 | Self::Release2 => "0.1.0",
            Self::Release3 => "0.2.0",
            Self::Release4 => "0.3.0",
            Self::Release5 => "0.4.0",
            Self::Current => CONTRACT_VERSION,
        }
    }

    pub(crate) fn files(self) -> Files {
        match self {
            Self::Release1 => include!(concat!(env!("OUT_DIR"), "/v0.1-release-1.rs")),
            Self::Release2 => include!(concat!(env!("OUT_DIR"), "/v0.1.rs")),
            Self::Release3 => include!(concat!(env!("OUT_DIR"), "/v0.2.rs")),
            Self::Release4 => include!(concat!(env!("OUT_DIR"), "/v0.3.rs")),
            Self::Release5 => include!(concat!(env!("OUT_DIR"), "/v0.4.rs")),
            Self::Current => include!(concat!(env!("OUT_DIR"), "/current.rs")),
        }
    }

    /// Reads the manifest of a plugin for this contract.
    pub(crate) fn manifest(self, section: &[u8]) -> Result<Manifest, ManifestError> {
        if self == Self::Release1 {
            let written = serde_json::from_slice(section)
                .map_err(|error| ManifestError::Shape(error.to_string()))?;
            return manifest_of_release_1(written);
        }
        let manifest = Manifest::parse(section)?;
        if manifest.release_1.is_some() {
            return Err(ManifestError::Shape(
                "`[grant]` needs the SDK of release 1; rename it to `[permissions]`, and add the titles of the checks to `[checks]`".into(),
            ));
        }
        Ok(manifest)
    }

    /// Refuses a plugin that imports or exports the interfaces for live steps.
    pub(crate) fn check_interfaces<'a>(
        self,
        names: impl IntoIterator<Item = &'a String>,
    ) -> Result<(), ComponentError> {
        let mut names = names
            .into_iter()
            .filter_map(|name| InterfaceName::parse(name));
        if self == Self::Release1 && names.any(|name| matches!(name.interface, "session" | "hatch"))
        {
            return Err(live_steps());
        }
        Ok(())
    }
}

impl Inspection {
    /// The contract that the plugin was built for.
    pub fn contract(&self) -> Contract {
        Contract::of(self.interfaces.iter().chain(&self.exports))
    }
}

/// The fault of a plugin of release 1 that needs live steps.
pub(crate) fn live_steps() -> ComponentError {
    ComponentError::new(
        "plugin.live-steps",
        ManifestError::LiveSteps.to_string(),
        "its author must replace each `call` step with `command` or `job` steps that have a goal; see docs/writing-plugins/versions-of-the-contract.md",
    )
}

/// What to do if a crate with this manifest does not compile. None: its age is no reason.
pub(crate) fn build_help(manifest: &Manifest) -> Option<String> {
    let commit = match (&manifest.release_1, manifest.contract.as_str()) {
        (Some(_), _) => "16711a4",
        (None, "0.1") => "03c990eb",
        (None, "0.2") => "cfc33e9a",
        (None, "0.3") => "eacc5290",
        (None, "0.4") => "536950c3",
        (None, _) => return None,
    };
    Some(format!(
        "this crate was written for an earlier SDK. If the errors above are about the SDK, set `arcus-sdk = {{ git = \"URL\", rev = \"{commit}\" }}` in its Cargo.toml, with the URL of Arcus's repository; the plugin then runs with this Arcus"
    ))
}
