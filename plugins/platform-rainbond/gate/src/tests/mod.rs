//! The gate between a client and a simulated console, connected in memory.

mod console;
mod files;
mod routes;
mod sockets;
