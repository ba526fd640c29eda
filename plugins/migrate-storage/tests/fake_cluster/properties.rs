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
