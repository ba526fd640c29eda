//! What earlier releases have built and printed still works.

mod output;
mod release_1;
mod release_2;
mod take_over;
