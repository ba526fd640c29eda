//! Names the data that a step may destroy, or what it adopts. The operator accepts the risk by this name.

use arcus_contract::actions::{Action, Disruption, Step};

/// The name of the data: a volume, `NODE:PATH`, or a node. `None` if the step loses and adopts nothing.
///
/// It is the subject of the step's id, unless that is the step's own node: `wipe:data` and `wipe:data@storage01` lose
/// `data`, and so does `wipe:data@@part`, one of several steps with one consent. Otherwise it is the path of the action, or else the whole node.
pub fn lost(step: &Step) -> Option<String> {
    let has_name = |risk: &Disruption| matches!(risk, Disruption::Data | Disruption::Adopt);
    if !step.disrupts.iter().any(has_name) {
        return None;
    }
    let node = &step.node;
    let subject = step.id.split_once(':').map_or("", |(_, subject)| subject);
    let subject = subject.split_once("@@").map_or(subject, |(name, _)| name);
    let subject = subject
        .strip_suffix(node.as_str())
        .and_then(|named| named.strip_suffix('@'))
        .unwrap_or(subject);
    if !subject.is_empty() && subject != node {
        return Some(subject.to_owned());
    }
    let place = match &step.action {
        Action::Absent(path) | Action::Unmount(path) => Some(path),
        Action::Directory(directory) => Some(&directory.path),
        Action::File(file) => Some(&file.path),
        Action::Mount(mount) => Some(&mount.target),
        Action::CopyTree(copy) => Some(&copy.target),
        _ => None,
    };
    Some(place.map_or_else(|| node.clone(), |path| format!("{node}:{path}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::step;

    #[test]
    fn lost_data_is_named_by_step_id_then_path_then_node() {
        let wipe = |id: &str, action: Action| {
            lost(&Step {
                disrupts: vec![Disruption::Outage, Disruption::Data],
                ..step(id, "storage01", action)
            })
            .unwrap()
        };
        let absent = || Action::Absent("/srv/data".into());
        for (id, name) in [
            ("wipe:data", "data"),
            ("wipe:data@storage01", "data"),
            ("wipe:data@storage02", "data@storage02"),
            ("wipe:data@@part", "data"),
            ("wipe:compute07", "compute07"),
        ] {
            assert_eq!(wipe(id, Action::Wait), name);
            assert_eq!(wipe(id, absent()), name);
        }
        for id in ["wipe:storage01", "wipe", "wipe:", "wipe:@storage01"] {
            assert_eq!(wipe(id, absent()), "storage01:/srv/data", "{id}");
            assert_eq!(wipe(id, Action::Wait), "storage01", "{id}");
        }
        assert_eq!(
            lost(&Step {
                disrupts: vec![Disruption::Quorum],
                ..step("wipe:data", "storage01", absent())
            }),
            None
        );
    }
}
