//! What earlier releases have built and printed still works.

mod release_1;
mod release_2;
mod release_2_output;
mod release_4;
