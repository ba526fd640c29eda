//! The functions of plugins that the host calls.

/// A function of the contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Export {
    Plan,
    EvaluateGoals,
    Pending,
    Repair,
    RemoveNode,
    Verify,
    Drills,
    Requirements,
    CheckOffers,
    OfferStorage,
    OfferNetwork,
    OfferGateway,
    OfferKubernetes,
    MigrateBack,
    Confirm,
    Inspect,
    OfferFence,
    FenceNode,
    Openings,
    Reset,
    BeforeReboot,
    AfterReboot,
    Restore,
    Downloads,
    OfferDisks,
    Health,
    Undelete,
    Backups,
    RollBack,
    Task,
    Outcome,
    Volumes,
    OfferOutsideFence,
}

impl Export {
    pub const ALL: [Self; 33] = [
        Self::Plan,
        Self::EvaluateGoals,
        Self::Pending,
        Self::Repair,
        Self::RemoveNode,
        Self::Verify,
        Self::Drills,
        Self::Requirements,
        Self::CheckOffers,
        Self::OfferStorage,
        Self::OfferNetwork,
        Self::OfferGateway,
        Self::OfferKubernetes,
        Self::MigrateBack,
        Self::Confirm,
        Self::Inspect,
        Self::OfferFence,
        Self::FenceNode,
        Self::Openings,
        Self::Reset,
        Self::BeforeReboot,
        Self::AfterReboot,
        Self::Restore,
        Self::Downloads,
        Self::OfferDisks,
        Self::Health,
        Self::Undelete,
        Self::Backups,
        Self::RollBack,
        Self::Task,
        Self::Outcome,
        Self::Volumes,
        Self::OfferOutsideFence,
    ];

    /// Interface and function, as in the contract.
    pub fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Plan => ("lifecycle", "plan"),
            Self::EvaluateGoals => ("goals", "evaluate-goals"),
            Self::Pending => ("pending", "pending"),
            Self::Repair => ("membership", "repair"),
            Self::RollBack => ("roll-back", "roll-back"),
            Self::RemoveNode => ("membership", "remove-node"),
            Self::Verify => ("lifecycle", "verify"),
            Self::Drills => ("drills", "drills"),
            Self::Requirements => ("requirements", "requirements"),
            Self::CheckOffers => ("requirements", "check-offers"),
            Self::OfferStorage => ("storage", "offer"),
            Self::OfferNetwork => ("network", "offer"),
            Self::OfferGateway => ("gateway", "offer"),
            Self::OfferKubernetes => ("kubernetes", "offer"),
            Self::MigrateBack => ("migration", "rollback"),
            Self::Confirm => ("migration", "confirm"),
            Self::Inspect => ("preflight", "inspect"),
            Self::OfferFence => ("fencing", "offer"),
            Self::OfferOutsideFence => ("outside-fence", "offer"),
            Self::FenceNode => ("fencing", "fence-node"),
            Self::Openings => ("firewall", "openings"),
            Self::Reset => ("maintenance", "reset"),
            Self::BeforeReboot => ("maintenance", "before-reboot"),
            Self::AfterReboot => ("maintenance", "after-reboot"),
            Self::Restore => ("restore", "restore"),
            Self::Undelete => ("restore", "undelete"),
            Self::Backups => ("restore", "backups"),
            Self::Task => ("volumes", "task"),
            Self::Outcome => ("volumes", "outcome"),
            Self::Volumes => ("volumes", "volumes"),
            Self::Downloads => ("downloads", "downloads"),
            Self::OfferDisks => ("disks", "offer"),
            Self::Health => ("health", "health"),
        }
    }
}

impl std::fmt::Display for Export {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (interface, function) = self.names();
        write!(f, "{interface}.{function}")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// `arcus plugin test` calls each of `ALL`.
    #[test]
    fn each_function_of_the_contract_is_listed() {
        let mut resolve = wit_parser::Resolve::new();
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../wit");
        resolve.push_dir(folder).unwrap();
        let mut declared = BTreeSet::new();
        for (_, interface) in &resolve.interfaces {
            let name = interface.name.as_deref().unwrap();
            if !["log", "observe"].contains(&name) {
                declared.extend(interface.functions.keys().map(|it| (name, it.as_str())));
            }
        }
        assert_eq!(BTreeSet::from(Export::ALL.map(Export::names)), declared);
    }
}
