//! Tests which chart a cluster gets, and when a new one needs consent.

use crate::common::{CHART, bare};
use crate::plans::{change, runs, step};
use arcus_platform_rainbond::Rainbond;
use arcus_sdk::contract::actions::Disruption;
use arcus_sdk::fake::{Lab, Trouble};

/// A cluster whose chart the host has downloaded. Its next download would be this chart.
fn downloaded(next: &[u8]) -> Lab<Rainbond> {
    let fixture = bare().given(|given| given.artifacts.clear());
    let mut lab = Lab::<Rainbond>::new(fixture.artifact("rainbond-chart", b"6.9.3"));
    lab.apply();
    lab.world().pass(3_600);
    change(&mut lab, |fixture| fixture.artifact("rainbond-chart", next));
    lab
}

fn refusal(lab: &Lab<Rainbond>) -> String {
    match lab.plan() {
        Err(Trouble::Refused(problems)) => problems[0].code.clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn only_an_explicit_version_replaces_the_chart() {
    let mut lab = downloaded(b"6.9.8");
    for config in ["{}", r#"{"version": "6"}"#, r#"{"version": "6.9.3"}"#] {
        lab.fixture().config = config.into();
        assert_eq!(lab.apply().performed(), [""; 0]);
    }
    lab.fixture().config = r#"{"version": "6.9.8"}"#.into();
    lab.apply();
    assert_eq!(runs(&lab), "2");
    assert_eq!(lab.world().text("k2", CHART).unwrap(), "6.9.8");
    lab.fixture().config = r#"{"version": "6.9.3"}"#.into();
    assert_eq!(refusal(&lab), "rainbond.downgrade");
}

#[test]
fn the_chart_outlives_the_node_that_runs_helm() {
    let mut lab = downloaded(b"6.9.8");
    lab.world().remove("k1", CHART);
    lab.apply();
    assert_eq!(lab.world().text("k1", CHART).unwrap(), "6.9.3");
    for node in ["k1", "k2"] {
        lab.world().remove(node, CHART);
    }
    assert_eq!(refusal(&lab), "rainbond.no-chart");
}

#[test]
fn a_new_chart_is_an_outage_only_with_other_images_for_the_gateway() {
    for (chart, risks) in [("6.9.8", vec![]), ("6.9.8+2.0", vec![Disruption::Outage])] {
        let mut lab = downloaded(chart.as_bytes());
        lab.fixture().config = r#"{"version": "6.9.8"}"#.into();
        let planned = lab.plan().unwrap();
        assert_eq!(step(&planned.steps, "install:k1").disrupts, []);
        assert!(
            planned
                .warnings
                .iter()
                .any(|it| it.code == "rainbond.new-chart")
        );
        lab.world().write("k1", CHART, chart);
        assert_eq!(
            step(&lab.plan().unwrap().steps, "install:k1").disrupts,
            risks
        );
    }
}
