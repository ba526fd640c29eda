//! The console's address and its public settings.

use crate::config::gate::CONSOLE_PORT;
use crate::config::{Config, layout};
use arcus_kubernetes::api;
use arcus_sdk::prelude::*;
use serde_json::Value;

/// A page that needs no login, and reads the database.
pub const INFO: &str = "/console/config/info";

/// The console's public settings.
#[derive(Clone, Copy)]
pub struct State {
    pub has_user: bool,
    /// Anybody can create an account.
    pub registers: bool,
}

impl State {
    /// From the query `console`. `Err`: why it does not answer.
    pub fn of(output: &Output) -> Result<Self, String> {
        if !output.is_ok() {
            return Err(api::reason(output));
        }
        let info: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let flag = |path: &str| info["data"]["bean"].pointer(path)?.as_bool();
        match (flag("/is_user_register/value"), flag("/is_regist/enable")) {
            (Some(has_user), Some(registers)) => Ok(State {
                has_user,
                registers,
            }),
            _ => Err("the console does not say whether it has users".into()),
        }
    }

    pub fn known(answer: &Observed<Output>) -> Option<Self> {
        Self::of(answer.known()?).ok()
    }
}

pub fn url(cluster: &Cluster<Config>) -> String {
    format!("http://{}:{CONSOLE_PORT}", layout::address(cluster))
}
