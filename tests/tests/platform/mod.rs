//! Rainbond 5 and Rainbond 6.

mod built_by_hand;
pub mod rainbond;
mod rainbond_5;
pub mod rainbond_real;
mod scale;
mod versions;
