//! Copies of the objects that the controller needs, kept current by watches. Pods are too many: they are listed by node.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    ConfigMap, Node, PersistentVolume, PersistentVolumeClaim, Service,
};
use k8s_openapi::api::storage::v1::{StorageClass, VolumeAttachment};
use kube::runtime::reflector::{self, ObjectRef, Store};
use kube::runtime::{WatchStreamExt as _, watcher};
use kube::{Api, Client, Resource};
use serde::de::DeserializeOwned;

use crate::config::Config;
use crate::state::{self, Lost, NAMESPACE, Report, STATE, State};

/// Objects in one answer of the API. Small pages keep the memory low.
const PAGE: u32 = 100;

/// The objects. They can be out of date: what must be safe reads the API.
pub struct Cache {
    pub nodes: Store<Node>,
    pub claims: Store<PersistentVolumeClaim>,
    pub volumes: Store<PersistentVolume>,
    pub classes: Store<StorageClass>,
    pub attachments: Store<VolumeAttachment>,
    /// Only those of type LoadBalancer have their `spec`.
    pub services: Store<Service>,
    leases: Store<Lease>,
    maps: Store<ConfigMap>,
}

impl Cache {
    pub fn watch(client: &Client) -> Self {
        Self {
            nodes: watch(Api::all(client.clone()), |node: &mut Node| {
                node.status.get_or_insert_default().images = None;
            }),
            claims: watch(Api::all(client.clone()), |_| {}),
            volumes: watch(Api::all(client.clone()), |_| {}),
            classes: watch(Api::all(client.clone()), |_| {}),
            attachments: watch(Api::all(client.clone()), |_| {}),
            services: watch(Api::all(client.clone()), |service: &mut Service| {
                service.metadata.annotations = None;
                let spec = &mut service.spec;
                spec.take_if(|spec| spec.type_.as_deref() != Some("LoadBalancer"));
            }),
            leases: watch(Api::default_namespaced(client.clone()), |_| {}),
            maps: watch(Api::default_namespaced(client.clone()), |_| {}),
        }
    }

    /// Waits for the first complete lists.
    pub async fn filled(&self) {
        let _ = tokio::join!(
            self.nodes.wait_until_ready(),
            self.claims.wait_until_ready(),
            self.volumes.wait_until_ready(),
            self.classes.wait_until_ready(),
            self.attachments.wait_until_ready(),
            self.services.wait_until_ready(),
            self.leases.wait_until_ready(),
            self.maps.wait_until_ready(),
        );
    }

    pub fn node(&self, name: &str) -> Option<Arc<Node>> {
        self.nodes.get(&ObjectRef::new(name))
    }

    pub fn lease(&self, node: &str) -> Option<Arc<Lease>> {
        let name = ObjectRef::new(&state::lease_name(node)).within(NAMESPACE);
        self.leases.get(&name)
    }

    /// The last report of a node, however old.
    pub fn report(&self, node: &str) -> Option<Report> {
        crate::state::report_of(&*self.lease(node)?)
    }

    /// The nodes that report the present fence of this one.
    pub fn enforcers(&self, config: &Config, node: &str, lost: &Lost) -> BTreeSet<String> {
        let (names, id) = (config.nodes.iter().map(|it| &it.name), lost.id(node));
        let enforces = |name: &&String| self.report(name).is_some_and(|it| it.fences.contains(&id));
        names.filter(enforces).cloned().collect()
    }

    pub fn state_map(&self) -> Arc<ConfigMap> {
        let map = self.maps.get(&ObjectRef::new(STATE).within(NAMESPACE));
        map.unwrap_or_default()
    }

    pub fn state(&self) -> anyhow::Result<State> {
        State::of(&self.state_map())
    }
}

/// Starts a watch. `trim` removes large fields that nobody reads.
pub fn watch<K>(api: Api<K>, trim: fn(&mut K)) -> Store<K>
where
    K: Resource<DynamicType = ()> + Clone + Debug + DeserializeOwned + Send + Sync + 'static,
{
    let (store, writer) = reflector::store();
    let events = watcher(api, watcher::Config::default().page_size(PAGE))
        .modify(move |object| {
            // Those of a Service show who has given it its address.
            if K::kind(&()) != "Service" {
                object.meta_mut().managed_fields = None;
            }
            trim(object);
        })
        .reflect(writer);
    tokio::spawn(async move {
        let mut events = std::pin::pin!(events);
        let mut has_failed = false;
        while let Some(event) = events.next().await {
            if let Err(error) = &event {
                if !has_failed {
                    eprintln!("watch of {}: {error}", K::plural(&()));
                }
                // Not longer each time: a failover needs the objects as soon as the API is back.
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
            has_failed = event.is_err();
        }
    });
    store
}
