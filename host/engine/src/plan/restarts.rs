//! Finds the services that a plan restarts or reloads, so that the operator sees it before the apply.

use std::collections::HashSet;

use arcus_contract::actions::Action;
use arcus_node::{Change, ServiceAction};
use arcus_plan::sequence::{Item, State, is_unit_file};

use crate::model::error::ErrorDetail;
use crate::plan::change::{service_change, touches};
use crate::plan::evaluated::EvaluatedPlan;

/// The title of a step. If the step restarts or reloads a service, the title says so.
pub fn title(evaluated: &EvaluatedPlan, index: usize) -> String {
    let items = evaluated.sequence.items();
    let step = &items[index].step;
    let Action::Service(service) = &step.action else {
        return step.title.clone();
    };
    let changed: HashSet<String> = unfinished_on(items, &step.node)
        .filter_map(|item| touches(&item.step).map(str::to_owned))
        .collect();
    // The executor decides with the same function.
    let change = service_change(service, &evaluated.seen[index], &changed);
    let does = |wanted: ServiceAction| matches!(&change, Change::Service { actions, .. } if actions.contains(&wanted));
    let effects = [
        (ServiceAction::Restart, "restart"),
        (ServiceAction::Reload, "reload"),
    ];
    match effects.into_iter().find(|(action, _)| does(*action)) {
        Some((_, verb)) if !step.title.contains(verb) => {
            let is_named = step.title.ends_with(&service.name);
            let what = if is_named { "it" } else { &service.name };
            format!("{} ({verb}s {what})", step.title)
        }
        _ => step.title.clone(),
    }
}

/// A warning if this service is in sync, but a later round may find it outdated: a later step changes its unit, or it follows a
/// step whose changes to files are known only after it ran.
pub fn possible(items: &[Item], item: &Item) -> Option<ErrorDetail> {
    let Action::Service(service) = &item.step.action else {
        return None;
    };
    if item.state != State::LeftOut || !service.running {
        return None;
    }
    let cause = unfinished_on(items, &item.step.node).find(|other| match other.step.action {
        Action::Command(_) | Action::Job(_) | Action::Deferred(_) => {
            !service.newer_than.is_empty()
                && other.plugin == item.plugin
                && item.step.after.contains(&other.step.id)
        }
        _ => touches(&other.step).is_some_and(|path| is_unit_file(path, &service.name)),
    })?;
    let verb = if service.reload { "reload" } else { "restart" };
    Some(ErrorDetail {
        code: "plan.may-restart".into(),
        message: format!(
            "{} {verb}s if the step `{}` changes a file that it reads",
            service.name, cause.step.title
        ),
        node: Some(item.step.node.clone()),
        plugin: Some(item.plugin.clone()),
        step: Some(item.step.id.clone()),
        ..ErrorDetail::default()
    })
}

fn unfinished_on<'a>(items: &'a [Item], node: &'a str) -> impl Iterator<Item = &'a Item> {
    let on_node = items.iter().filter(move |item| item.step.node == node);
    on_node.filter(|item| !item.state.is_over())
}
