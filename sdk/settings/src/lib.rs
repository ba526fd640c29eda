//! The macro `arcus_sdk::settings!`, which turns the schema in a manifest into Rust types.

mod rust;

use proc_macro::TokenStream;

/// Defines `pub struct Config` from `[schema]` in the `manifest.toml` beside `Cargo.toml`, with its defaults and
/// descriptions. The setting `ping-timeout` is the field `ping_timeout`.
///
/// | Schema | Rust |
/// |---|---|
/// | `string`, `boolean`, `number` | `String`, `bool`, `f64` |
/// | `integer` | `u32` if `minimum` and `maximum` fit into it, else `i64` |
/// | `enum` of words | an enum with the name of the setting: `CgroupDriver::Systemd`; `word()` returns `"systemd"` |
/// | `array` | `Vec`; if the whole section is a list, `Config` is `Vec<Entry>` |
/// | `object` with `properties` | a struct with the name of the setting; `admin.login` is `AdminLogin` |
/// | other `object` | a map |
/// | anything else, such as `$ref` | `serde_json::Value` |
///
/// A setting that is not `required` and has no `default` is an `Option`. But a list or a map is then empty, and a struct
/// without required keys has its defaults.
///
/// To use your own type for a setting, name it: `settings! { database.port: u16, disk: Disks }`. It must implement
/// `Debug`, `Clone` and `Deserialize`.
#[proc_macro]
pub fn settings(own_types: TokenStream) -> TokenStream {
    let folder = std::env::var("CARGO_MANIFEST_DIR").unwrap_or_default();
    let path = format!("{folder}/manifest.toml");
    let types = std::fs::read_to_string(&path)
        .map_err(|error| error.to_string())
        .and_then(|manifest| rust::types(&manifest, &own_types.to_string()));
    let source = match types {
        // With the constant, Cargo compiles the plugin again when the manifest changes.
        Ok(types) => format!("const _: &str = include_str!({path:?}); {types}"),
        Err(why) => format!("compile_error!({:?});", format!("{path}: {why}")),
    };
    source.parse().expect("the generated source is Rust")
}
