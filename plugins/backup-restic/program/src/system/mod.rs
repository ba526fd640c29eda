//! The real node: its files, and the programs that it runs.

pub mod archive;
pub mod check;
pub mod connect;
pub mod hook;
pub mod kubectl;
pub mod kubernetes;
pub mod machine;
pub mod metrics;
pub mod notes;
pub mod objects;
pub mod process;
pub mod reader;
pub mod restic;
pub mod shell;
pub mod stamp;
pub mod status;
pub mod storage;
pub mod volume;

pub fn now() -> i64 {
    jiff::Timestamp::now().as_second()
}
