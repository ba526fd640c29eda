//! Tests what happens when the operator adds, changes or deletes a setting of a running cluster.
//!
//! Each plugin has a [`Table`] with rows for every setting that names data, an address or a password:
//!
//! ```text
//! Table::<Nfs>::new(json!({ "server": "10.0.0.9", "export": "/data" }), fixture)
//!     .harmless(&["/version"])
//!     .check([
//!         change("/export", "/data", "/other", Refused("nfs.other-mounted")),
//!         each("/options", json!(["timeo=100"]), json!(["timeo=200"]), Applied),
//!     ]);
//! ```

pub mod script;

mod coverage;
mod evidence;
mod row;
mod table;

pub use row::Outcome::{Applied, Consent, Refused, Stops, Unchanged, Warned};
pub use row::{Outcome, Row, add, change, delete, each};
pub use serde_json::{Value, json};
pub use table::Table;
