//! The objects of the fake cluster's Kubernetes. Its API answers on a node if the simulation of
//! `kubectl --kubeconfig FILE --request-timeout=3s get --raw /readyz` succeeds there.

use super::world::{Invocation, World};
use arcus_contract::facts::{Answer, Fact, ObjectsProbe, Request};
use arcus_plan::manifest::Manifest;
use arcus_plan::objects::{self, Fields};
use serde_json::Value;
use std::rc::Rc;

/// A resource, and what computes some of its objects.
pub(super) type Source = (String, Rc<dyn Fn(&World) -> Vec<Value>>);

impl World {
    /// Creates or replaces an object of a resource, such as `v1/pods`.
    pub fn put_object(&mut self, resource: &str, object: Value) {
        let name = object["metadata"]["name"].as_str().expect("it has a name");
        let key = match object["metadata"]["namespace"].as_str() {
            Some(namespace) => format!("object {resource} {namespace}/{name}"),
            None => format!("object {resource} {name}"),
        };
        self.memory.insert(key, object.to_string());
    }

    /// Deletes an object of [`World::put_object`], by `NAMESPACE/NAME` or `NAME`.
    pub fn delete_object(&mut self, resource: &str, name: &str) {
        self.memory.remove(&format!("object {resource} {name}"));
    }

    /// Adds objects that depend on the state of the world.
    pub fn serve(&mut self, resource: &str, source: impl Fn(&World) -> Vec<Value> + 'static) {
        self.sources.push((resource.into(), Rc::new(source)));
    }

    /// All objects of a resource.
    pub fn objects(&self, resource: &str) -> Vec<Value> {
        let prefix = format!("object {resource} ");
        let stored = (self.memory.iter()).filter(|(key, _)| key.starts_with(&prefix));
        let stored = stored.map(|(_, it)| serde_json::from_str(it).expect("it is JSON"));
        let sources = self.sources.iter().filter(|(name, _)| name == resource);
        let served = sources.flat_map(|(_, source)| source(self));
        served.chain(stored).collect()
    }

    /// The objects that match both selectors, for tests that bring their own host.
    #[doc(hidden)]
    pub fn select(
        &self,
        resource: &str,
        namespace: Option<&str>,
        labels: &str,
        fields: &str,
    ) -> Vec<Value> {
        let mut all = self.objects(resource);
        all.retain(|object| {
            let metadata = &object["metadata"];
            let field = |path: &str| path.split('.').fold(object, |value, key| &value[key]);
            namespace.is_none_or(|it| metadata["namespace"] == it)
                && matches(labels, |key| metadata["labels"][key].as_str())
                && matches(fields, |it| field(it).as_str().or(Some("")))
        });
        all
    }

    /// The API does not know this resource, as before the installation of a CRD.
    pub fn remove_resource(&mut self, resource: &str) {
        self.refuse_resource(resource, "");
    }

    /// Requests for this resource fail with this reason.
    pub fn refuse_resource(&mut self, resource: &str, reason: &str) {
        (self.memory).insert(format!("refused {resource}"), reason.into());
    }

    /// Undoes [`World::remove_resource`] and [`World::refuse_resource`].
    pub fn restore_resource(&mut self, resource: &str) {
        self.memory.remove(&format!("refused {resource}"));
    }
}

pub(super) fn answer(
    world: &mut World,
    manifest: &Manifest,
    request: &Request,
    probe: &ObjectsProbe,
) -> Answer {
    let node = &request.node;
    let missing = || request.problem("query.missing", "kubectl is not installed");
    let mut argv = objects::kubectl(&manifest.permissions).ok_or_else(missing)?;
    let [timeout, get @ ..] = objects::IS_READY.map(String::from);
    argv.push(timeout);
    let listed = world.nodes.iter().find(|it| it.name == *node);
    if let Some((node, port)) = listed.zip(probe.local_port) {
        let url = format!("https://{}:{port}", node.address);
        argv.extend(["--server".into(), url]);
    }
    argv.extend(get);
    let run = Invocation {
        node: node.clone(),
        argv,
        stdin: vec![],
    };
    let ready = world.run(&run).ok_or_else(missing)?;
    match world.memory.get(&format!("refused {}", probe.api_resource)) {
        _ if ready.status != 0 => return Err(objects::failure(node, &ready)),
        Some(reason) if reason.is_empty() => return objects::no_resource(node, probe),
        Some(reason) => return Err(objects::failure(node, &run.fails(1, reason))),
        None => {}
    }
    let fields = Fields::parse(&probe.fields).map_err(|why| request.problem("node.denied", why))?;
    let namespace = probe.namespace.as_deref();
    let (labels, selector) = (&probe.label_selector, &probe.field_selector);
    let selected = world.select(&probe.api_resource, namespace, labels, selector);
    Ok(Fact::Objects(
        selected.iter().map(|it| fields.of(it)).collect(),
    ))
}

fn matches<'a>(selector: &str, value: impl Fn(&str) -> Option<&'a str>) -> bool {
    let mut is_in_set = false;
    let terms = selector.split(|it| {
        is_in_set = it == '(' || is_in_set && it != ')';
        it == ',' && !is_in_set
    });
    terms.filter(|term| !term.is_empty()).all(|term| {
        let mut words = term.split(|it| " !=(,)".contains(it));
        let found = words.find(|it| !it.is_empty()).and_then(&value);
        let has = match (term.rsplit_once('='), term.contains('(')) {
            (Some((_, wanted)), _) => found == Some(wanted),
            (None, true) => words.skip(1).any(|it| !it.is_empty() && found == Some(it)),
            (None, false) => found.is_some(),
        };
        has != (term.contains('!') || term.contains(" notin "))
    })
}
