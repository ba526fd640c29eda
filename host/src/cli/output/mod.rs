//! Output for people: functions that convert reports to safe text. They print nothing.

pub mod adopted;
pub mod applied;
pub mod backups;
pub mod checks;
pub mod drill;
pub mod error;
pub mod health;
pub mod keys;
pub mod name_ranges;
pub mod permissions;
pub mod plan;
pub mod runs;
#[cfg(test)]
pub mod samples;
pub mod snippet;
pub mod status;
pub mod step_lines;
pub mod steps;
pub mod table;
pub mod volumes;
pub mod wrap;

use crate::cli::paint::Paint;

#[derive(Debug, Clone, Copy)]
pub struct View {
    pub paint: Paint,
    /// Width in columns.
    pub width: usize,
    /// Wrap long text at words. True for terminals; other programs get whole lines.
    pub wrap: bool,
    /// Show everything instead of one page (`-v`).
    pub details: bool,
}

#[cfg(test)]
impl View {
    /// A page in a terminal of 80 columns, without colours.
    pub const PAGE: Self = Self {
        paint: Paint::new(false),
        width: 80,
        wrap: true,
        details: false,
    };
    /// The same terminal with `-v`.
    pub const DETAILS: Self = Self {
        details: true,
        ..Self::PAGE
    };
}
