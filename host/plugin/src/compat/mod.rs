//! Serves plugins that were built for an earlier contract, and reads the files of earlier releases.
//!
//! ```text
//! today's arguments ── convert ──> types of the frozen WIT ── plugin ──> its result ── convert ──> today's result
//! ```
//!
//! The plugin runs in the same sandbox as all others, with the same limits and type checks.

mod additive;
mod convert;
pub(crate) mod files;
mod release_1;
mod release_2;
#[cfg(test)]
mod tests;
mod value;

use std::collections::BTreeMap;
use std::sync::Arc;

use arcus_component::Contract;
use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wasmtime::component::types::ComponentFunc;
use wasmtime::component::{ComponentNamedList, InstancePre, Lift, Linker, Lower};

use self::additive::{release_3, release_4, release_5};
use self::convert::Conversion;
pub(crate) use self::value::Error;
use self::value::Value;
use crate::ask::Asker;
use crate::export::Export;
use crate::failure::{CallError, Kind};
use crate::guest::Guest;
use crate::imports;
use crate::plugin::Plugin;

/// Titles of checks, by id and node. Plugins of release 1 return them with the checks.
pub(crate) type Titles = BTreeMap<(String, Option<String>), String>;

/// Changes a record before it is read as the type with this name in Rust.
type Adjust = fn(&str, &mut Value, &Conversion) -> Result<(), Error>;

/// The contract of an earlier release, and its differences from today's other than additions.
pub(crate) struct Release {
    contract: Contract,
    /// The function that does the work of today's export.
    function: fn(Export) -> Option<Function>,
    /// Adds `observe.ask`.
    link: fn(&'static Release, &mut Linker<Guest>) -> wasmtime::Result<()>,
    /// Fields and cases: the name then, and today's.
    renamed: &'static [(&'static str, &'static str)],
    for_plugin: Adjust,
    for_host: Adjust,
}

/// A function that plugins for an earlier contract export.
pub(crate) struct Function {
    /// Interface and function.
    pub names: (&'static str, &'static str),
    /// Compares the type of a plugin's function with the frozen WIT.
    pub typecheck: fn(&ComponentFunc, &InstancePre<Guest>) -> wasmtime::Result<()>,
    call: for<'a> fn(Call<'a>) -> BoxFuture<'a, Result<Value, Box<CallError>>>,
}

struct Call<'a> {
    release: &'static Release,
    plugin: &'a Plugin,
    export: Export,
    asker: Option<Arc<dyn Asker>>,
    arguments: Value,
}

impl Function {
    /// A function with the parameters `P` and the result `R`.
    fn new<P, R>(names: (&'static str, &'static str)) -> Self
    where
        P: ComponentNamedList + Lower + DeserializeOwned + Send + Sync + 'static,
        (R,): ComponentNamedList + Lift + Serialize + Send + Sync + 'static,
    {
        Self {
            names,
            typecheck: |function, pre| function.typecheck::<P, (R,)>(&pre.instance_type()),
            call: |call| {
                Box::pin(async move {
                    let (plugin, export) = (call.plugin, call.export);
                    let failed = |error| inexpressible(plugin, export, &error);
                    let arguments: P =
                        Conversion::new(call.release, plugin.manifest().concern, export)
                            .for_plugin(call.arguments)
                            .map_err(failed)?;
                    let result: (R,) = plugin.run(export, call.asker, arguments).await?;
                    Value::of(&result).map_err(failed)
                })
            },
        }
    }
}

impl Release {
    /// None: today's contract, which needs no adapter.
    pub fn of(contract: Contract) -> Option<&'static Self> {
        match contract {
            Contract::Release1 => Some(&release_1::RELEASE),
            Contract::Release2 => Some(&release_2::RELEASE),
            Contract::Release3 => Some(&release_3::RELEASE),
            Contract::Release4 => Some(&release_4::RELEASE),
            Contract::Release5 => Some(&release_5::RELEASE),
            Contract::Current => None,
        }
    }

    /// None: the contract does not have this function.
    pub fn function(&self, export: Export) -> Option<Function> {
        (self.function)(export)
    }

    /// Adds the functions that its plugins can import.
    pub fn link(&'static self, linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
        imports::link_log(linker, self.contract.version())?;
        (self.link)(self, linker)
    }

    /// Calls a plugin with today's arguments, and returns today's result.
    pub async fn call<R: DeserializeOwned>(
        &'static self,
        plugin: &Plugin,
        export: Export,
        asker: Option<Arc<dyn Asker>>,
        arguments: impl Serialize,
    ) -> Result<(R, Titles), Box<CallError>> {
        let failed = |error| inexpressible(plugin, export, &error);
        let Some(function) = self.function(export) else {
            return Err(plugin.missing(export));
        };
        let arguments = Value::of(&arguments).map_err(failed)?;
        let input = arguments.items().first();
        let nodes = input.map(|input| input.get("nodes").clone());
        let call = Call {
            release: self,
            plugin,
            export,
            asker,
            arguments,
        };
        let result = (function.call)(call).await?;
        let conversion = Conversion {
            nodes: nodes.unwrap_or_default(),
            ..Conversion::new(self, plugin.manifest().concern, export)
        };
        let result = conversion.for_host(result).map_err(failed)?;
        Ok((result, conversion.titles.into_inner()))
    }
}

/// Adds `observe.ask` with the requests `Q` and the answers `A`.
fn link_ask<Q, A>(release: &'static Release, linker: &mut Linker<Guest>) -> wasmtime::Result<()>
where
    Q: Lift + Serialize + Send + Sync + 'static,
    A: Lower + DeserializeOwned + Send + Sync + 'static,
{
    let observe = format!("arcus:plugin/observe@{}", release.contract.version());
    linker
        .instance(&observe)?
        .func_wrap_async("ask", move |store, (requests,): (Vec<Q>,)| {
            Box::new(async move {
                let (concern, export) = (store.data().manifest.concern, store.data().export);
                let conversion = || Conversion::new(release, concern, export);
                // One at a time, so that the host holds no second copy of all of them.
                let requests = requests
                    .into_iter()
                    .map(|request| conversion().for_host(Value::of(&request)?))
                    .collect::<Result<_, Error>>()?;
                let answers = imports::answer(store, requests)
                    .await?
                    .into_iter()
                    .map(|answer| conversion().for_plugin(Value::of(&answer)?))
                    .collect::<Result<Vec<A>, Error>>()?;
                Ok((answers,))
            })
        })
}

fn inexpressible(plugin: &Plugin, export: Export, error: &Error) -> Box<CallError> {
    plugin.failed(export, Kind::OldContract, error.message())
}

impl Error {
    /// The message for the operator.
    pub fn message(&self) -> String {
        format!("it was built for an earlier contract, and {self}")
    }
}
