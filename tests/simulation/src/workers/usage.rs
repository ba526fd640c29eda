//! Collects from the log of the sandbox how much of each limit the calls of plugins use.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use arcus_plugin::Limits;
use tracing::field::Field;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// The highest value of each field, and the call that had it.
#[derive(Clone, Default)]
pub struct Usage(Arc<Mutex<BTreeMap<&'static str, (usize, String)>>>);

impl<S: Subscriber> Layer<S> for Usage {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        metadata.target() == "arcus_plugin::usage"
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut fields = BTreeMap::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            fields.insert(field.name(), format!("{value:?}"));
        });
        let mut all = self.0.lock().unwrap();
        for (name, value) in &fields {
            let most = all.entry(name).or_default();
            if let Ok(value) = value.parse::<usize>()
                && value > most.0
            {
                *most = (value, fields["message"].clone());
            }
        }
    }
}

impl Usage {
    /// No call has used more than half of a limit. `steps`: those of all plugins.
    pub fn assert_far_from_limits(&self, steps: usize) {
        let (limits, mut all) = (Limits::default(), self.0.lock().unwrap());
        all.insert("steps", (steps, "all plugins".into()));
        for (name, limit) in [
            ("cpu_ms", limits.cpu.as_millis() as usize),
            // All that a plugin transfers is in its memory.
            ("memory", limits.memory.min(limits.transfer)),
            ("table_elements", limits.table_elements),
            ("asks", limits.asks),
            ("requests", limits.requests),
            ("log_lines", limits.log_lines),
            ("steps", limits.steps),
        ] {
            let (used, call) = &all[name];
            println!("{name}: {used} of {limit}, {call}");
            assert!(*used <= limit / 2);
        }
    }
}
