//! The host's state of one plugin call. Enforces the limits.

use std::sync::Arc;

use arcus_plan::manifest::Manifest;
use wasmtime::{ResourceLimiter, StoreHookState, UpdateDeadline};

use crate::{
    ask::{Asker, Permit},
    export::Export,
    failure::Stop,
    limits::Limits,
    log::{Level, LogLine, LogSink},
    meter::Meter,
    runtime::Options,
};

/// State of one plugin call.
pub(crate) struct Guest {
    pub export: Export,
    pub manifest: Arc<Manifest>,
    /// None: this function may not probe nodes.
    pub asker: Option<Arc<dyn Asker>>,
    pub permit: Permit,
    pub log: LogSink,
    pub limits: Limits,
    pub meter: Meter,
    /// The panic message, if it panicked.
    pub panic: Option<String>,
    memory: usize,
    table_elements: usize,
    asks: usize,
    requests: usize,
    lines: usize,
    dropped: usize,
}

impl Guest {
    pub(crate) fn new(
        export: Export,
        manifest: Arc<Manifest>,
        asker: Option<Arc<dyn Asker>>,
        options: &Options,
    ) -> Self {
        Self {
            export,
            manifest,
            asker,
            permit: options.permit.clone(),
            log: options.log.clone(),
            limits: options.limits.clone(),
            meter: Meter::default(),
            panic: None,
            memory: 0,
            table_elements: 0,
            asks: 0,
            requests: 0,
            lines: 0,
            dropped: 0,
        }
    }

    fn emit(&self, level: Level, message: String) {
        (self.log)(LogLine {
            plugin: self.manifest.name.clone(),
            export: self.export,
            level,
            message,
        });
    }

    /// Logs a line of the plugin, which is already cut to the maximum length.
    pub(crate) fn log_line(&mut self, level: Level, text: String) {
        // A trap has no message, so the SDK's panic hook logs the message first. It is kept even if the log is full.
        if level == Level::Warn && text.starts_with("panic:") {
            self.panic = Some(text.clone());
        }
        if self.lines == self.limits.log_lines {
            self.dropped += 1;
            return;
        }
        self.lines += 1;
        self.emit(level, text);
    }

    /// Logs how many lines were dropped, and how much of its limits the call has used.
    pub(crate) fn finish(&self) {
        tracing::trace!(
            target: "arcus_plugin::usage",
            cpu_ms = self.meter.stop().as_millis() as u64,
            memory = self.memory,
            table_elements = self.table_elements,
            asks = self.asks,
            requests = self.requests,
            log_lines = self.lines,
            "{} of {}",
            self.export,
            self.manifest.name
        );
        if self.dropped > 0 {
            self.emit(
                Level::Warn,
                format!("{} more lines were dropped", self.dropped),
            );
        }
    }

    pub(crate) fn count(&mut self, requests: usize) -> Result<(), Stop> {
        self.asks += 1;
        self.requests += requests;
        if self.asks > self.limits.asks {
            return Err(Stop::Asks(self.limits.asks));
        }
        if self.requests > self.limits.requests {
            return Err(Stop::Requests(self.limits.requests));
        }
        Ok(())
    }
}

impl ResourceLimiter for Guest {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let (wanted, limit) = (
            self.memory.saturating_sub(current).saturating_add(desired),
            self.limits.memory,
        );
        if wanted > limit {
            // Return an error, not `false`: otherwise the plugin aborts without a reason.
            return Err(Stop::Memory { wanted, limit }.into());
        }
        self.memory = wanted;
        Ok(true)
    }

    fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let (wanted, limit) = (
            self.table_elements
                .saturating_sub(current)
                .saturating_add(desired),
            self.limits.table_elements,
        );
        if wanted > limit {
            return Err(Stop::Tables { wanted, limit }.into());
        }
        self.table_elements = wanted;
        Ok(true)
    }

    // A plugin built with the SDK has three instances, one memory and two tables.
    fn instances(&self) -> usize {
        64
    }

    fn memories(&self) -> usize {
        8
    }

    fn tables(&self) -> usize {
        32
    }
}

/// Runs at each tick: lets other tasks run, and ends a plugin that exceeds its processor time.
pub(crate) fn tick(mut store: StoreHookState<'_, Guest>) -> wasmtime::Result<UpdateDeadline> {
    let guest = store.data_mut();
    if guest.meter.stop() > guest.limits.cpu {
        return Err(Stop::Cpu(guest.limits.cpu).into());
    }
    let meter = guest.meter.clone();
    Ok(UpdateDeadline::YieldCustom(
        1,
        Box::pin(async move {
            tokio::task::yield_now().await;
            meter.start();
        }),
    ))
}
