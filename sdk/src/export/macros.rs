//! `export!`: makes a plugin's type the component's exports.

/// Makes a type the exports of this component.
///
/// `arcus_sdk::export!(storage + drills + membership: Gluster);` begins with the concern that the type implements: `storage`,
/// `gateway`, `kubernetes`, `network`, `ingress`, `backup`, `platform` or `migration`. Then follow the optional interfaces that it implements:
/// `requirements`, `membership`, `roll_back`, `fencing`, `outside_fence`, `disks`, `firewall`, `maintenance`, `restore`, `volumes`, `downloads`, `pending`, `health`, `drills`, `preflight`.
/// A plugin that only inspects machines is `export!(preflight: Inspection)`.
///
/// Once per crate. Does nothing natively, so that tests can link several plugins.
#[macro_export]
macro_rules! export {
    ($first:ident $(+ $more:ident)* : $plugin:ty) => {
        #[cfg(target_family = "wasm")]
        #[allow(unsafe_code)]
        mod __arcus_export {
            use super::*;
            type Exports = $crate::guest::Exports<$plugin>;
            $crate::__export_interface!($first, Exports);
            $($crate::__export_interface!($more, Exports);)*
        }
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! __export_interface {
    (storage, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
        $crate::worlds::storage::__export_storage!($exports with_types_in $crate::worlds::storage);
    };
    (network, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
        $crate::worlds::network::__export_network!($exports with_types_in $crate::worlds::network);
    };
    (gateway, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
        $crate::worlds::gateway::__export_gateway!($exports with_types_in $crate::worlds::gateway);
    };
    (kubernetes, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
        $crate::worlds::kubernetes::__export_kubernetes!($exports with_types_in $crate::worlds::kubernetes);
    };
    (migration, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
        $crate::worlds::migration::__export_migration!($exports with_types_in $crate::worlds::migration);
    };
    // These have no interface of their own.
    (ingress, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
    };
    (backup, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
        $crate::__export_interface!(restore, $exports);
    };
    (machines, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
    };
    (addons, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
    };
    (agent, $exports:ident) => {
        $crate::__export_interface!(platform, $exports);
    };
    (platform, $exports:ident) => {
        $crate::worlds::plugin::__export_plugin!($exports with_types_in $crate::worlds::plugin);
        $crate::worlds::goals::__export_goals!($exports with_types_in $crate::worlds::goals);
    };
    (requirements, $exports:ident) => {
        $crate::worlds::requirements::__export_requirements!($exports with_types_in $crate::worlds::requirements);
    };
    (membership, $exports:ident) => {
        $crate::worlds::membership::__export_membership!($exports with_types_in $crate::worlds::membership);
    };
    (roll_back, $exports:ident) => {
        $crate::worlds::roll_back::__export_roll_back!($exports with_types_in $crate::worlds::roll_back);
    };
    (fencing, $exports:ident) => {
        $crate::worlds::fencing::__export_fencing!($exports with_types_in $crate::worlds::fencing);
    };
    (outside_fence, $exports:ident) => {
        $crate::worlds::outside_fence::__export_outside_fence!($exports with_types_in $crate::worlds::outside_fence);
    };
    (disks, $exports:ident) => {
        $crate::worlds::disks::__export_disks!($exports with_types_in $crate::worlds::disks);
    };
    (firewall, $exports:ident) => {
        $crate::worlds::firewall::__export_firewall!($exports with_types_in $crate::worlds::firewall);
    };
    (maintenance, $exports:ident) => {
        $crate::worlds::maintenance::__export_maintenance!($exports with_types_in $crate::worlds::maintenance);
    };
    (restore, $exports:ident) => {
        $crate::worlds::restore::__export_restore!($exports with_types_in $crate::worlds::restore);
    };
    (volumes, $exports:ident) => {
        $crate::worlds::volumes::__export_volumes!($exports with_types_in $crate::worlds::volumes);
    };
    (downloads, $exports:ident) => {
        $crate::worlds::downloads::__export_downloads!($exports with_types_in $crate::worlds::downloads);
    };
    (pending, $exports:ident) => {
        $crate::worlds::pending::__export_pending!($exports with_types_in $crate::worlds::pending);
    };
    (health, $exports:ident) => {
        $crate::worlds::health::__export_health!($exports with_types_in $crate::worlds::health);
    };
    (drills, $exports:ident) => {
        $crate::worlds::drills::__export_drills!($exports with_types_in $crate::worlds::drills);
    };
    (preflight, $exports:ident) => {
        $crate::worlds::preflight::__export_preflight!($exports with_types_in $crate::worlds::preflight);
    };
}
