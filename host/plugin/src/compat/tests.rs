//! Converts samples of every type of the frozen contracts.

use std::path::Path;

use arcus_contract::prelude as today;
use arcus_plan::manifest::Concern;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wit_parser::{Resolve, Type, TypeDefKind};

use super::convert::Conversion;
use super::value::{Error, Value};
use super::{Release, release_1, release_2, release_3, release_4, release_5};
use crate::export::Export;

/// Enough for every case of every variant.
const SAMPLES: usize = 300;

/// Makes values of a frozen contract. No field is empty, and all texts and most numbers differ.
struct Samples {
    resolve: &'static Resolve,
    conversion: Conversion,
    state: usize,
}

impl Samples {
    fn new(release: &'static Release, folder: &str) -> Self {
        let mut resolve = Resolve::default();
        let wit = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../wit");
        resolve.push_path(wit.join(folder)).unwrap();
        Self {
            resolve: Box::leak(Box::new(resolve)),
            conversion: Conversion::new(release, Concern::Storage, Export::Plan),
            state: 1,
        }
    }

    fn release_1() -> Self {
        Self::new(&release_1::RELEASE, "v0.1-release-1")
    }

    fn release_2() -> Self {
        Self::new(&release_2::RELEASE, "v0.1")
    }

    fn release_3() -> Self {
        Self::new(&release_3::RELEASE, "v0.2")
    }

    fn release_4() -> Self {
        Self::new(&release_4::RELEASE, "v0.3")
    }

    fn release_5() -> Self {
        Self::new(&release_5::RELEASE, "v0.4")
    }

    fn next(&mut self, limit: usize) -> usize {
        self.state = self.state * 48_271 % 0x7fff_ffff;
        self.state % limit
    }

    fn named(&mut self, name: &str) -> Value {
        let mut types = self.resolve.types.iter();
        let found = types.find(|(_, ty)| ty.name.as_deref() == Some(name));
        self.of(Some(Type::Id(found.unwrap().0)))
    }

    fn of(&mut self, ty: Option<Type>) -> Value {
        let id = match ty {
            None => return Value::Empty,
            Some(Type::Bool) => return Value::Bool(true),
            Some(Type::String) => return Value::Text(format!("#{}", self.next(1 << 30))),
            Some(Type::Id(id)) => id,
            Some(_) => return Value::Unsigned(1 + self.next(255) as u64),
        };
        let resolve = self.resolve;
        match &resolve.types[id].kind {
            TypeDefKind::Type(ty) | TypeDefKind::Option(ty) => self.of(Some(*ty)),
            TypeDefKind::List(ty) => Value::List(vec![self.of(Some(*ty))]),
            TypeDefKind::Tuple(tuple) => {
                Value::List(tuple.types.iter().map(|ty| self.of(Some(*ty))).collect())
            }
            TypeDefKind::Record(record) => {
                let fields = record.fields.iter();
                Value::Record(
                    fields
                        .map(|one| (&*one.name, self.of(Some(one.ty))))
                        .collect(),
                )
            }
            TypeDefKind::Variant(variant) => {
                let cases = variant.cases.iter().filter(|case| case.name != "call");
                let cases: Vec<_> = cases.collect();
                let case = cases[self.next(cases.len())];
                Value::Case(&case.name, Box::new(self.of(case.ty)))
            }
            TypeDefKind::Enum(all) => {
                Value::Case(&all.cases[self.next(all.cases.len())].name, Box::default())
            }
            TypeDefKind::Result(result) => match self.next(8) {
                0 => Value::Case("err", Box::new(self.of(result.err))),
                _ => Value::Case("ok", Box::new(self.of(result.ok))),
            },
            other => panic!("no sample of {}", other.as_str()),
        }
    }

    /// Checks that today's type `T` holds all of a plugin's value.
    fn reaches_host<T: DeserializeOwned + Serialize>(&mut self, name: &str) {
        for _ in 0..SAMPLES {
            let sample = self.named(name);
            let converted: T = self.conversion.for_host(sample.clone()).unwrap();
            let mut found = leaves(&Value::of(&converted).unwrap());
            found.extend(self.conversion.titles.take().into_values());
            found.sort();
            assert_eq!(found, leaves(&sample), "{sample:?}");
        }
    }

    /// Checks that the plugin's type `Old` holds all that it can of today's `T`.
    fn reaches_plugin<T, Old>(&mut self, name: &str)
    where
        T: DeserializeOwned + Serialize,
        Old: DeserializeOwned + Serialize,
    {
        for _ in 0..SAMPLES {
            let sample = self.named(name);
            let today: T = self.conversion.for_host(sample.clone()).unwrap();
            let old: Old = self.for_plugin(&today).unwrap();
            assert_eq!(leaves(&Value::of(&old).unwrap()), leaves(&sample));
        }
    }

    fn for_plugin<Old: DeserializeOwned>(&self, value: &impl Serialize) -> Result<Old, Error> {
        self.conversion.for_plugin(Value::of(value).unwrap())
    }
}

/// The values that a sample is made of, sorted. Leaves out empty ones, and texts that a conversion adds.
fn leaves(value: &Value) -> Vec<String> {
    let mut all = match value {
        Value::Bool(true) => vec!["true".to_owned()],
        Value::Byte(number @ 1..) => vec![number.to_string()],
        Value::Unsigned(number @ 1..) => vec![number.to_string()],
        Value::Signed(number @ 1..) => vec![number.to_string()],
        Value::Text(text) if text.starts_with('#') => vec![text.clone()],
        Value::Bytes(bytes) => bytes.iter().map(u8::to_string).collect(),
        Value::List(items) => items.iter().flat_map(leaves).collect(),
        Value::Record(fields) => fields.iter().flat_map(|(_, one)| leaves(one)).collect(),
        Value::Case(_, content) => leaves(content),
        _ => Vec::new(),
    };
    all.sort();
    all
}

#[test]
fn results_of_all_releases_lose_nothing() {
    for mut samples in [
        Samples::release_1(),
        Samples::release_2(),
        Samples::release_3(),
        Samples::release_4(),
        Samples::release_5(),
    ] {
        samples.reaches_host::<today::Request>("request");
        samples.reaches_host::<today::Desired>("desired");
        samples.reaches_host::<today::Verified>("verified");
        samples.reaches_host::<today::Verdict>("verdict");
        samples.reaches_host::<today::Drill>("drill");
        samples.reaches_host::<today::StorageOffer>("storage-offer");
        samples.reaches_host::<today::NetworkOffer>("network-offer");
        samples.reaches_host::<today::GatewayOffer>("gateway-offer");
    }
    Samples::release_1().reaches_host::<today::RequirementSet>("platform-demand");
    Samples::release_2().reaches_host::<today::RequirementSet>("requirement-set");
    Samples::release_2().reaches_host::<today::KubernetesOffer>("kubernetes-offer");
    for mut samples in [
        Samples::release_3(),
        Samples::release_4(),
        Samples::release_5(),
    ] {
        samples.reaches_host::<today::RequirementSet>("requirement-set");
        samples.reaches_host::<today::KubernetesOffer>("kubernetes-offer");
        samples.reaches_host::<today::FenceOffer>("fence-offer");
        samples.reaches_host::<today::Opening>("opening");
        samples.reaches_host::<today::DownloadSet>("download-set");
    }
}

#[test]
fn arguments_of_all_releases_lose_nothing() {
    use release_1::old as first;
    use release_2::old as second;
    use release_3::old as third;
    use release_4::old as fourth;
    use release_5::old as fifth;
    let mut samples = Samples::release_1();
    samples.reaches_plugin::<today::Observation, first::checks::Seen>("seen");
    samples.reaches_plugin::<today::GoalInput, first::checks::Weighing>("weighing");
    samples.reaches_plugin::<today::RequirementSet, first::handoffs::PlatformDemand>(
        "platform-demand",
    );
    let mut samples = Samples::release_2();
    samples.reaches_plugin::<today::Observation, second::checks::Observation>("observation");
    samples.reaches_plugin::<today::GoalInput, second::checks::GoalInput>("goal-input");
    samples.reaches_plugin::<today::Input, second::inputs::Input>("input");
    let mut samples = Samples::release_3();
    samples.reaches_plugin::<today::Observation, third::checks::Observation>("observation");
    samples.reaches_plugin::<today::GoalInput, third::checks::GoalInput>("goal-input");
    samples.reaches_plugin::<today::Input, third::inputs::Input>("input");
    samples
        .reaches_plugin::<today::RestoreRequest, third::inputs::RestoreRequest>("restore-request");
    let mut samples = Samples::release_4();
    samples.reaches_plugin::<today::Observation, fourth::checks::Observation>("observation");
    samples.reaches_plugin::<today::GoalInput, fourth::checks::GoalInput>("goal-input");
    samples.reaches_plugin::<today::Input, fourth::inputs::Input>("input");
    samples
        .reaches_plugin::<today::RestoreRequest, fourth::inputs::RestoreRequest>("restore-request");
    let mut samples = Samples::release_5();
    samples.reaches_plugin::<today::Observation, fifth::checks::Observation>("observation");
    samples.reaches_plugin::<today::GoalInput, fifth::checks::GoalInput>("goal-input");
    samples.reaches_plugin::<today::Input, fifth::inputs::Input>("input");
    samples
        .reaches_plugin::<today::RestoreRequest, fifth::inputs::RestoreRequest>("restore-request");
}

#[test]
fn names_in_texts_of_release_1_become_todays() {
    let mut samples = Samples::release_1();
    let old = Value::text("vip.managers-answering");
    let mut step = samples.named("step");
    let need = Value::Record(vec![("milestone", old.clone())]);
    step.set("provides", Value::List(vec![old]));
    step.set("needs", Value::List(vec![need]));
    let step: today::Step = samples.conversion.for_host(step).unwrap();
    assert_eq!(step.provides, ["vip.control-plane-answering"]);
    assert_eq!(step.needs[0].milestone, "vip.control-plane-answering");
    assert_eq!(step.group.unwrap().kind, today::GroupKind::Step);

    let mut monitor = samples.named("watch");
    monitor.set("observer", Value::text("controller"));
    let monitor: today::Monitor = samples.conversion.for_host(monitor).unwrap();
    assert_eq!(monitor.observer, "local");
}

fn node(name: &str, roles: &[&str]) -> today::Node {
    today::Node {
        name: name.into(),
        roles: roles.iter().map(ToString::to_string).collect(),
        ..today::Node::default()
    }
}

#[test]
fn a_gateway_of_release_1_offers_the_nodes_with_its_role() {
    let mut samples = Samples::release_1();
    let nodes = [node("a", &["manage"]), node("b", &["manage", "gateway"])];
    samples.conversion.nodes = Value::of(&nodes[..]).unwrap();
    let offer = samples.named("gateway-offer");
    let offer: today::GatewayOffer = samples.conversion.for_host(offer).unwrap();
    assert_eq!(offer.nodes, ["b"]);
}

#[test]
fn release_1_sees_only_its_five_roles() {
    use release_1::old::{handoffs::Input, types::Role};
    let convert = |roles: &[&str]| {
        let input = today::Input {
            nodes: vec![node("n1", roles)],
            ..today::Input::default()
        };
        let input: Result<Input, _> = Samples::release_1().for_plugin(&input);
        input.map(|mut input| input.nodes.remove(0).roles)
    };
    assert_eq!(convert(&["gateway"]), Ok(vec![Role::Gateway]));
    assert_eq!(convert(&["build", "compute"]), Ok(vec![Role::Compute]));
    for roles in [&["worker"][..], &["gateway", "worker"]] {
        let error = convert(roles).unwrap_err().0;
        assert!(
            error.contains("the role `worker` of the node n1"),
            "{error}"
        );
    }
}

#[test]
fn a_case_that_the_other_contract_lacks_is_an_error() {
    let samples = Samples::release_1();
    let probe = today::Probe::FileChange(("/etc/hosts".into(), false));
    let error = samples.for_plugin::<release_1::old::facts::Probe>(&probe);
    assert_eq!(
        error.unwrap_err().0,
        "that contract has no `file-change` in `Probe`"
    );
    let live = Value::Case("call", Box::default());
    let error = samples.conversion.for_host::<today::Action>(live);
    assert_eq!(
        error.unwrap_err().0,
        "today's contract has no `call` in `Action`"
    );
}

#[test]
fn a_secret_password_never_becomes_plain_text() {
    let convert = |concern, password: &str| {
        let registry = today::Registry {
            login: Some(("admin".into(), password.into())),
            ..today::Registry::default()
        };
        Conversion::new(&release_2::RELEASE, concern, Export::Plan)
            .for_plugin::<release_2::old::inputs::Registry>(Value::of(&registry).unwrap())
            .is_ok()
    };
    assert!(!convert(
        Concern::Kubernetes,
        "<secret:platform-x/registry>"
    ));
    assert!(convert(Concern::Kubernetes, "plain"));
    assert!(convert(Concern::Storage, "<secret:platform-x/registry>"));
}

#[test]
fn the_output_of_a_query_stays_compact() {
    let value = Value::of(&vec![7_u8; 1000]).unwrap();
    assert_eq!(value, Value::Bytes(vec![7; 1000]));
}
