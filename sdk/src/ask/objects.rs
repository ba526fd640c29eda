//! Reads objects of Kubernetes into small structs. The manifest lists the resources in `permissions.kubernetes`.

use crate::ask::answers::{Observed, Probes};
use crate::problem;
use arcus_contract::facts::{Answer, Fact, ObjectsProbe, Probe, Request};
use arcus_contract::types::{Node, Problem};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::marker::PhantomData;

/// Declares structs for [`crate::probe::list`] and [`crate::probe::get`]. Only their fields reach the plugin.
///
/// ```
/// arcus_sdk::object! {
///     struct Pod in "v1/pods" {
///         name: String = "metadata.name",
///         app: Option<String> = "metadata.labels[app.kubernetes.io/name]",
///         image: String = "spec.containers[0].image",
///         ready: String = "status.conditions[type=Ready].status",
///         ports: Vec<u16> = "spec.containers[*].ports[*].hostPort",
///     }
/// }
/// let pods = arcus_sdk::probe::list::<Pod>().namespace("shop").labels("tier=web");
/// ```
///
/// Kubernetes omits empty values, so a field that is absent gets its `Default`. A value of another type is an error.
#[macro_export]
macro_rules! object {
    ($(
        $(#[$meta:meta])*
        $vis:vis struct $name:ident in $resource:literal {
            $($(#[$field_meta:meta])* $field_vis:vis $field:ident: $type:ty = $path:expr),+ $(,)?
        }
    )+) => {$(
        $(#[$meta])*
        #[derive(Debug, Clone, Default, PartialEq)]
        $vis struct $name {
            $($(#[$field_meta])* $field_vis $field: $type),+
        }

        impl $crate::objects::Object for $name {
            const RESOURCE: &'static str = $resource;
            const FIELDS: &'static [&'static str] = &[$($path),+];

            fn decode(values: &mut $crate::objects::Values) -> Result<Self, String> {
                Ok(Self { $($field: values.take($path)?),+ })
            }
        }
    )+};
}

/// Some fields of an object of Kubernetes. [`object!`] implements it.
pub trait Object: Sized {
    /// API version and plural name, such as `apps/v1/deployments`.
    const RESOURCE: &'static str;
    /// The path of each field.
    const FIELDS: &'static [&'static str];
    /// Reads the values of the fields, in their order.
    fn decode(values: &mut Values) -> Result<Self, String>;
}

/// The values of one object's fields.
pub struct Values(std::vec::IntoIter<Value>);

impl Values {
    /// The next value. An error names `path`.
    pub fn take<T: DeserializeOwned + Default>(&mut self, path: &str) -> Result<T, String> {
        match self.0.next() {
            None => Err(format!("`{path}` is missing")),
            Some(Value::Null) => Ok(T::default()),
            Some(value) => serde_json::from_value(value).map_err(|it| format!("`{path}`: {it}")),
        }
    }
}

/// A probe of Kubernetes whose fact is an `A`.
#[derive(Debug, Clone)]
pub struct Objects<A> {
    probe: ObjectsProbe,
    answer: PhantomData<fn() -> A>,
}

/// The probe for all objects that match.
pub type List<T> = Objects<Vec<T>>;
/// The probe for one object. `None`: it does not exist.
pub type Get<T> = Objects<Option<T>>;

impl<A> Objects<A> {
    pub(crate) fn new<T: Object>() -> Self {
        let probe = ObjectsProbe {
            api_resource: T::RESOURCE.into(),
            namespace: None,
            label_selector: String::new(),
            field_selector: String::new(),
            fields: T::FIELDS.iter().map(ToString::to_string).collect(),
            optional: false,
            local_port: None,
            former_query: None,
        };
        let answer = PhantomData;
        Self { probe, answer }
    }
    /// Reads the same fields of another resource.
    pub fn resource(mut self, resource: impl Into<String>) -> Self {
        self.probe.api_resource = resource.into();
        self
    }
    /// Only in this namespace.
    pub fn namespace(mut self, namespace: impl Into<String>) -> Self {
        self.probe.namespace = Some(namespace.into());
        self
    }
    /// Adds a label selector, such as `app=web` or `tier in (a,b)`.
    pub fn labels(mut self, selector: impl AsRef<str>) -> Self {
        append(&mut self.probe.label_selector, selector.as_ref());
        self
    }
    /// Adds a field selector, such as `status.phase!=Failed`.
    pub fn matching(mut self, selector: impl AsRef<str>) -> Self {
        append(&mut self.probe.field_selector, selector.as_ref());
        self
    }
    /// A resource that the API does not know, such as that of a missing CRD, has no objects. Otherwise the answer is
    /// the problem `kubernetes.no-resource`.
    pub fn optional(mut self) -> Self {
        self.probe.optional = true;
        self
    }
    /// Asks the API server on the node itself, at this port.
    pub fn local(mut self, port: u16) -> Self {
        self.probe.local_port = Some(port);
        self
    }
    /// The request for this node, for [`crate::Planned::until`].
    pub fn on(&self, node: &Node) -> Request {
        Request {
            node: node.name.clone(),
            probe: Probe::Objects(self.probe.clone()),
        }
    }
}

fn append(selector: &mut String, term: &str) {
    if !selector.is_empty() {
        selector.push(',');
    }
    selector.push_str(term);
}

impl<T: Object> Probes for List<T> {
    type Answers = Observed<Vec<T>>;
    fn probes(&self, to: &mut Vec<Probe>) {
        to.push(Probe::Objects(self.probe.clone()));
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers {
        decode(answers.next().as_ref()).map_or_else(Observed::Unknown, Observed::Known)
    }
}

impl<T: Object> Probes for Get<T> {
    type Answers = Observed<Option<T>>;
    fn probes(&self, to: &mut Vec<Probe>) {
        to.push(Probe::Objects(self.probe.clone()));
    }
    fn seen(&self, answers: &mut dyn Iterator<Item = Answer>) -> Self::Answers {
        let found = decode(answers.next().as_ref()).and_then(only);
        found.map_or_else(Observed::Unknown, Observed::Known)
    }
}

pub(crate) fn decode<T: Object>(answer: Option<&Answer>) -> Result<Vec<T>, Problem> {
    let one = |row: &String| {
        let values: Vec<Value> = serde_json::from_str(row).map_err(|it| it.to_string())?;
        T::decode(&mut Values(values.into_iter()))
    };
    match answer {
        Some(Ok(Fact::Objects(rows))) => {
            let objects: Result<_, String> = rows.iter().map(one).collect();
            objects.map_err(|why| misfit(&why))
        }
        Some(Err(problem)) => Err(problem.clone()),
        _ => Err(misfit("it does not match the type of the probe")),
    }
}

pub(crate) fn only<T>(mut objects: Vec<T>) -> Result<Option<T>, Problem> {
    match objects.len() {
        0 | 1 => Ok(objects.pop()),
        _ => Err(misfit("several namespaces have an object of this name")),
    }
}

fn misfit(why: &str) -> Problem {
    let message = format!("cannot read the answer of Kubernetes: {why}");
    problem("kubernetes.answer", message)
        .help("report this to the plugin's author, with the version of Kubernetes")
}
