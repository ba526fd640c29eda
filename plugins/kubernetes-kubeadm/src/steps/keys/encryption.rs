//! The key that encrypts the Secrets in etcd. All control planes have the same.

use crate::config::paths::{self, KEY};
use crate::facts::installed::Installed;
use crate::facts::state::State;
use crate::steps::shared::Prepared;
use arcus_sdk::contract::files::{EncodedSecret, Encoding};
use arcus_sdk::copies::{self, Kept};
use arcus_sdk::prelude::*;

/// The key has its own name in each cluster. So a restore can see whether it fits a snapshot.
fn configuration() -> Vec<Piece> {
    vec![
        Piece::Text(
            "# Written by Arcus. Without this key, nobody can read the Secrets in etcd or in its snapshots.\n\
             apiVersion: apiserver.config.k8s.io/v1\n\
             kind: EncryptionConfiguration\n\
             resources:\n\
             - resources: [secrets]\n  providers:\n  - secretbox:\n      keys:\n      - name: arcus-"
                .into(),
        ),
        Piece::Secret("encryption-key-name".into()),
        Piece::Text("\n        secret: ".into()),
        Piece::EncodedSecret(EncodedSecret {
            name: "encryption-key".into(),
            prefix: String::new(),
            encoding: Encoding::Base64,
            fallback: None,
        }),
        Piece::Text("\n  - identity: {}\n".into()),
    ]
}

/// Creates the key on the first control plane, and copies it to those that have lost theirs.
pub fn plan(state: &State<'_>, prepared: &mut Prepared, plan: &mut Plan) {
    if !state.encrypts() {
        return;
    }
    let joined = state.members().iter().filter(|node| state.has_joined(node));
    let lacks_key = |node: &&&Node| state.plane(node).key.is_known_and(Option::is_none);
    let creator = match state.is_initialised() {
        false => Some(state.endpoint.first),
        true => {
            let is_first = !state.installed.is_known_and(Installed::has_key)
                && joined.clone().all(|it| lacks_key(&it));
            is_first.then_some(state.leader)
        }
    };
    let mut created = Vec::new();
    if let Some(first) = creator {
        let own = prepared.entry(first.name.clone()).or_default();
        let folders = folders(first, own, plan);
        let key = plan.file(
            "encryption-key",
            first,
            file(KEY).content(configuration()).mode(0o600),
        );
        created.push(
            key.title("write the key that encrypts Secrets")
                .after([&folders]),
        );
        own.extend(created.clone());
    }
    let keys = joined.clone().map(|node| (*node, &state.plane(node).key));
    if let Err(conflict) = copies::holder(Kept::Key(KEY), keys) {
        return plan.problem(conflict);
    }
    for node in joined
        .filter(lacks_key)
        .filter(|it| creator.is_none_or(|own| own.name != it.name))
    {
        let copied = copy(state, node, &created, plan);
        prepared.entry(node.name.clone()).or_default().push(copied);
    }
}

/// Creates the directory of the keys.
pub fn folders(node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let parent = plan
        .directory("settings-folder", node, "/etc/kubernetes", 0o755)
        .after(after);
    plan.directory("keys-folder", node, paths::PKI, 0o755)
        .after([&parent])
}

/// Copies the key from another control plane.
pub fn copy(state: &State<'_>, node: &Node, after: &[Planned], plan: &mut Plan) -> Planned {
    let mut all = std::iter::once(&state.leader).chain(state.members());
    let source = all.find(|it| state.plane(it).key.is_known_and(Option::is_some));
    let key = file(KEY)
        .from_node(source.unwrap_or(&state.leader), KEY)
        .mode(0o600);
    let steps = [folders(node, after, plan)];
    let copied = plan.file("encryption-key", node, key).after(&steps);
    let copied = copied.title("copy the key that encrypts Secrets");
    let later = state.after_leaving(node);
    steps[0].clone().known(&later);
    copied.known(&later)
}
