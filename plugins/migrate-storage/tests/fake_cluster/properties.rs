//! The SDK's plugin properties, for an NFS server in the cluster and for a NAS.

use crate::common;
use arcus_migrate_storage::Migrate;

mod served_by_a_node {
    use super::*;
    arcus_sdk::properties!(Migrate, common::served);
}

mod from_a_nas {
    use super::*;
    arcus_sdk::properties!(Migrate, common::nas);
}

mod with_a_place_for_disks {
    use super::*;
    arcus_sdk::properties!(Migrate, crate::disks::with_place);
}

/// A node that has already moved stays there when it is excluded later, so only the others are compared.
#[test]
fn every_edit_is_applied_or_refused() {
    let edits = [("/exclude", r#"["compute01"]"#)];
    arcus_sdk::fake::every_edit_is_applied_or_refused::<Migrate>(
        common::served,
        &edits,
        &["compute01"],
    );
}

/// The storages have tables of their own. This one has the settings after all nodes have moved.
#[test]
fn each_change_is_applied_asks_or_is_refused() {
    use arcus_changes::*;
    let fixture = |config: &str| {
        let mut fixture = common::served();
        fixture.config = config.into();
        fixture
    };
    let (one, other) = (json!(["compute01"]), json!(["nobody"]));
    Table::<Migrate>::new(json!({}), fixture).check([
        add("/exclude", one.clone(), Unchanged("the node has moved")),
        change("/exclude", one.clone(), other, Refused("migrate.exclude")),
        delete("/exclude", one, Applied).seen_as("compute01", common::NFS),
    ]);
}
