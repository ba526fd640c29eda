//! Names that earlier releases have fixed, in settings and in repositories.

/// The settings that their plugins did not write.
pub const SETTINGS: &str = "keep-at-least=7
hook-minutes=60
folders=claims volumes rainbond
disk-folder=claims
sources=volumes.arcus:=claims /var/lib/arcus-volumes/=rainbond
disk-reader=/usr/local/bin/arcus-agent
";

/// What stays of a volume's path when its claim is created again: `NAMESPACE_NAME`, if the path has it.
pub fn claim_of(path: &str) -> &str {
    let agents = || Some(path.strip_prefix("claims/")?.rsplit_once('_')?.0);
    let rainbonds = || Some(path.strip_prefix("rainbond/pvc-")?.split_once('_')?.1);
    agents().or_else(rainbonds).unwrap_or(path)
}

/// Patterns of restic for all volumes of the same claim. A snapshot of release 3 has all volumes.
pub fn patterns_of_claim(path: &str) -> Vec<String> {
    match claim_of(path) {
        same if same == path => vec![format!("/{path}")],
        claim => vec![
            format!("/claims/{claim}_*"),
            format!("/rainbond/pvc-*_{claim}"),
        ],
    }
}
