//! The contracts of releases 3 to 5. Today's contract only adds to them.

/// The adapter for the WIT in this folder. The last arguments are the results of functions that release 3 lacks.
macro_rules! release {
    ($contract:ident, $path:tt, $world:tt $(, $export:ident => $result:ty)*) => {
        use arcus_component::Contract;

        use self::frozen::arcus::plugin::{actions, checks, facts, inputs, types};
        use crate::compat::{Function, Release, link_ask};
        use crate::export::Export;

        mod frozen {
            wasmtime::component::bindgen!({
                path: $path,
                inline: $world,
                world: "arcus:frozen/types",
                additional_derives: [serde::Serialize, serde::Deserialize],
            });
        }

        #[cfg(test)]
        pub(in crate::compat) use self::frozen::arcus::plugin as old;

        pub(in crate::compat) static RELEASE: Release = Release {
            contract: Contract::$contract,
            function,
            link: link_ask::<facts::Request, facts::Answer>,
            renamed: &[],
            for_plugin: |_, _, _| Ok(()),
            for_host: |_, _, _| Ok(()),
        };

        type Problems = Vec<types::Problem>;

        /// A function that takes the input, and returns `T` or problems.
        fn returning<T>(names: (&'static str, &'static str)) -> Function
        where
            T: wasmtime::component::Lift + serde::Serialize + Send + Sync + 'static,
        {
            Function::new::<(inputs::Input,), Result<T, Problems>>(names)
        }

        fn function(export: Export) -> Option<Function> {
            use inputs::Input;
            let names = export.names();
            Some(match export {
                Export::Plan | Export::Repair | Export::Rollback | Export::Confirm => {
                    returning::<actions::Desired>(names)
                }
                Export::RemoveNode | Export::FenceNode | Export::BeforeReboot | Export::AfterReboot => {
                    Function::new::<(Input, String), Result<actions::Desired, Problems>>(names)
                }
                Export::EvaluateGoals => Function::new::<
                    (Input, Vec<checks::GoalInput>, Vec<checks::Observation>),
                    Vec<checks::Verdict>,
                >(names),
                Export::Pending => returning::<Problems>(names),
                Export::Verify => returning::<checks::Verified>(names),
                Export::Drills => returning::<Vec<checks::Drill>>(names),
                Export::Requirements => returning::<inputs::RequirementSet>(names),
                Export::CheckOffers => Function::new::<(Input,), Problems>(names),
                Export::OfferStorage => returning::<inputs::StorageOffer>(names),
                Export::OfferNetwork => returning::<inputs::NetworkOffer>(names),
                Export::OfferGateway => returning::<inputs::GatewayOffer>(names),
                Export::OfferKubernetes => returning::<inputs::KubernetesOffer>(names),
                Export::Inspect => returning::<Vec<checks::Check>>(names),
                Export::OfferFence => returning::<Option<inputs::FenceOffer>>(names),
                Export::Openings => returning::<Vec<inputs::Opening>>(names),
                Export::Downloads => returning::<inputs::DownloadSet>(names),
                Export::Reset => Function::new::<(Input, bool), Result<actions::Desired, Problems>>(names),
                Export::Restore => Function::new::<
                    (Input, inputs::RestoreRequest),
                    Result<actions::Desired, Problems>,
                >(names),
                $(Export::$export => returning::<$result>(names),)*
                _ => return None,
            })
        }
    };
}

pub(super) mod release_3 {
    release!(
        Release3,
        "../../wit/v0.2",
        "package arcus:frozen; world types { import arcus:plugin/checks@0.2.0; import arcus:plugin/inputs@0.2.0; }"
    );
}

pub(super) mod release_4 {
    release!(
        Release4,
        "../../wit/v0.3",
        "package arcus:frozen; world types { import arcus:plugin/checks@0.3.0; import arcus:plugin/inputs@0.3.0; }"
    );
}

pub(super) mod release_5 {
    release!(
        Release5,
        "../../wit/v0.4",
        "package arcus:frozen; world types { import arcus:plugin/checks@0.4.0; import arcus:plugin/inputs@0.4.0; }",
        OfferDisks => Option<inputs::StorageOffer>,
        Health => Vec<checks::Check>
    );
}
