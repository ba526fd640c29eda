//! Generated bindings, one module per interface that a plugin can export. All share the types of `arcus-contract`.
//!
//! Each module comes from a world of its own, because `export!` combines them freely. The encoder merges these worlds when it
//! builds the component.
#![allow(unsafe_code, clippy::all, reason = "generated code")]

/// The imported functions, and the export of the interface `lifecycle`.
pub mod plugin {
    wit_bindgen::generate!({
        path: "../wit",
        world: "arcus:plugin/plugin@0.5.0",
        pub_export_macro: true,
        export_macro_name: "__export_plugin",
        default_bindings_module: "arcus_sdk::worlds::plugin",
        with: {
            "arcus:plugin/types@0.5.0": arcus_contract::types,
            "arcus:plugin/files@0.5.0": arcus_contract::files,
            "arcus:plugin/facts@0.5.0": arcus_contract::facts,
            "arcus:plugin/actions@0.5.0": arcus_contract::actions,
            "arcus:plugin/checks@0.5.0": arcus_contract::checks,
            "arcus:plugin/inputs@0.5.0": arcus_contract::inputs,
        },
    });
}

/// `with` must name exactly those interfaces that the exported one uses: `extra` lists them, except for `types` and `inputs`.
macro_rules! exported {
    ($interface:ident, $world:literal, $export:literal, $path:literal $(, $extra:literal: $module:ident)*) => {
        #[doc = concat!("The export of the interface `", stringify!($interface), "`.")]
        pub mod $interface {
            wit_bindgen::generate!({
                path: "../wit",
                inline: $world,
                pub_export_macro: true,
                export_macro_name: $export,
                default_bindings_module: $path,
                with: {
                    "arcus:plugin/types@0.5.0": arcus_contract::types,
                    "arcus:plugin/inputs@0.5.0": arcus_contract::inputs,
                    $($extra: arcus_contract::$module,)*
                },
            });
        }
    };
}

exported!(
    goals,
    "package arcus:sdk-goals; world goals { export arcus:plugin/goals@0.5.0; }",
    "__export_goals",
    "arcus_sdk::worlds::goals",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions,
    "arcus:plugin/checks@0.5.0": checks
);
exported!(
    requirements,
    "package arcus:sdk-requirements; world requirements { export arcus:plugin/requirements@0.5.0; }",
    "__export_requirements",
    "arcus_sdk::worlds::requirements"
);
exported!(
    membership,
    "package arcus:sdk-membership; world membership { export arcus:plugin/membership@0.5.0; }",
    "__export_membership",
    "arcus_sdk::worlds::membership",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions
);
exported!(
    roll_back,
    "package arcus:sdk-roll-back; world roll-back { export arcus:plugin/roll-back@0.5.0; }",
    "__export_roll_back",
    "arcus_sdk::worlds::roll_back",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions
);
exported!(
    fencing,
    "package arcus:sdk-fencing; world fencing { export arcus:plugin/fencing@0.5.0; }",
    "__export_fencing",
    "arcus_sdk::worlds::fencing",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions
);
exported!(
    outside_fence,
    "package arcus:sdk-outside-fence; world outside-fence { export arcus:plugin/outside-fence@0.5.0; }",
    "__export_outside_fence",
    "arcus_sdk::worlds::outside_fence"
);
exported!(
    disks,
    "package arcus:sdk-disks; world disks { export arcus:plugin/disks@0.5.0; }",
    "__export_disks",
    "arcus_sdk::worlds::disks"
);
exported!(
    firewall,
    "package arcus:sdk-firewall; world firewall { export arcus:plugin/firewall@0.5.0; }",
    "__export_firewall",
    "arcus_sdk::worlds::firewall"
);
exported!(
    maintenance,
    "package arcus:sdk-maintenance; world maintenance { export arcus:plugin/maintenance@0.5.0; }",
    "__export_maintenance",
    "arcus_sdk::worlds::maintenance",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions
);
exported!(
    restore,
    "package arcus:sdk-restore; world restore { export arcus:plugin/restore@0.5.0; }",
    "__export_restore",
    "arcus_sdk::worlds::restore",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions
);
exported!(
    volumes,
    "package arcus:sdk-volumes; world volumes { export arcus:plugin/volumes@0.5.0; }",
    "__export_volumes",
    "arcus_sdk::worlds::volumes",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions,
    "arcus:plugin/tasks@0.5.0": tasks
);
exported!(
    downloads,
    "package arcus:sdk-downloads; world downloads { export arcus:plugin/downloads@0.5.0; }",
    "__export_downloads",
    "arcus_sdk::worlds::downloads"
);
exported!(
    pending,
    "package arcus:sdk-pending; world pending { export arcus:plugin/pending@0.5.0; }",
    "__export_pending",
    "arcus_sdk::worlds::pending"
);
exported!(
    drills,
    "package arcus:sdk-drills; world drills { export arcus:plugin/drills@0.5.0; }",
    "__export_drills",
    "arcus_sdk::worlds::drills",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions,
    "arcus:plugin/checks@0.5.0": checks
);
exported!(
    health,
    "package arcus:sdk-health; world health { export arcus:plugin/health@0.5.0; }",
    "__export_health",
    "arcus_sdk::worlds::health",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions,
    "arcus:plugin/checks@0.5.0": checks
);
exported!(
    preflight,
    "package arcus:sdk-preflight; world preflight { export arcus:plugin/preflight@0.5.0; }",
    "__export_preflight",
    "arcus_sdk::worlds::preflight",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions,
    "arcus:plugin/checks@0.5.0": checks
);
exported!(
    storage,
    "package arcus:sdk-storage; world storage { export arcus:plugin/storage@0.5.0; }",
    "__export_storage",
    "arcus_sdk::worlds::storage"
);
exported!(
    network,
    "package arcus:sdk-network; world network { export arcus:plugin/network@0.5.0; }",
    "__export_network",
    "arcus_sdk::worlds::network"
);
exported!(
    gateway,
    "package arcus:sdk-gateway; world gateway { export arcus:plugin/gateway@0.5.0; }",
    "__export_gateway",
    "arcus_sdk::worlds::gateway"
);
exported!(
    kubernetes,
    "package arcus:sdk-kubernetes; world kubernetes { export arcus:plugin/kubernetes@0.5.0; }",
    "__export_kubernetes",
    "arcus_sdk::worlds::kubernetes"
);
exported!(
    migration,
    "package arcus:sdk-migration; world migration { export arcus:plugin/migration@0.5.0; }",
    "__export_migration",
    "arcus_sdk::worlds::migration",
    "arcus:plugin/files@0.5.0": files,
    "arcus:plugin/facts@0.5.0": facts,
    "arcus:plugin/actions@0.5.0": actions
);
