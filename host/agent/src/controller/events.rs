//! Records events in Kubernetes, and in the log.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Event, EventSource};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client, Resource};
use tokio::time::Instant;

use crate::client::answer;

/// Kubernetes forgets events after an hour. So one that still holds is recorded again.
const REPEAT: Duration = Duration::from_secs(1800);

pub struct Events {
    client: Client,
    /// When each was last recorded, by its object and text.
    recent: Mutex<HashMap<String, Instant>>,
}

impl Events {
    pub fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            recent: Mutex::default(),
        }
    }

    /// Records a lasting problem of an object. Call it as often as the problem is seen.
    pub fn complain(&self, object: &impl Resource<DynamicType = ()>, reason: &str, message: &str) {
        let key = format!("{:?} {message}", object.meta().uid);
        let mut recent = self.recent.lock().expect("a panic ends the program");
        recent.retain(|_, time| time.elapsed() < REPEAT);
        if !recent.contains_key(&key) {
            self.record(object, "Warning", reason, message);
        }
        recent.entry(key).or_insert_with(Instant::now);
    }

    /// Records what has happened. `kind` is `Normal` or `Warning`. Does not wait for the API.
    pub fn record(
        &self,
        object: &impl Resource<DynamicType = ()>,
        kind: &str,
        reason: &str,
        message: &str,
    ) {
        let object = object.object_ref(&());
        let name = object.name.clone().unwrap_or_default();
        eprintln!("{name}: {message}");
        let namespace = object.namespace.as_deref().unwrap_or("default");
        let events = Api::<Event>::namespaced(self.client.clone(), namespace);
        let now = Some(Time(Timestamp::now()));
        let event = Event {
            metadata: ObjectMeta {
                generate_name: Some("arcus-".into()),
                ..ObjectMeta::default()
            },
            involved_object: object,
            type_: Some(kind.into()),
            reason: Some(reason.into()),
            message: Some(message.into()),
            source: Some(EventSource {
                component: Some("arcus-agent".into()),
                host: None,
            }),
            first_timestamp: now.clone(),
            last_timestamp: now,
            count: Some(1),
            ..Event::default()
        };
        tokio::spawn(async move {
            if let Err(error) = answer(events.create(&PostParams::default(), &event)).await {
                eprintln!("{name}: cannot record the event: {error:#}");
            }
        });
    }
}
