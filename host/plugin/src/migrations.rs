//! Gives the lock files, approvals and policies of release 1 today's names, as they are read: others own or have signed them.

/// Release 1's name for `permissions`.
const GRANT: &str = "grant";

/// Renames `grant` in each pin.
pub(crate) fn lock(document: &mut toml::Table) {
    let pins = document
        .get_mut("plugin")
        .and_then(toml::Value::as_table_mut);
    for (_, pin) in pins.into_iter().flatten() {
        if let Some(pin) = pin.as_table_mut()
            && !pin.contains_key("permissions")
            && let Some(permissions) = pin.remove(GRANT)
        {
            pin.insert("permissions".into(), permissions);
        }
    }
}

/// Renames `grant` and `grant-digest`. The digest is computed as before.
pub(crate) fn approval(document: &mut serde_json::Map<String, serde_json::Value>) {
    for (old, today) in [
        (GRANT, "permissions"),
        ("grant-digest", "permissions-digest"),
    ] {
        if !document.contains_key(today)
            && let Some(value) = document.remove(old)
        {
            document.insert(today.into(), value);
        }
    }
}

/// Removes `hatch`, which allowed or refused plugins with live steps. They are now always refused.
pub(crate) fn policy(document: &mut toml::Table) {
    let value = document.get("hatch").and_then(toml::Value::as_str);
    if matches!(value, Some("allow" | "refuse")) {
        document.remove("hatch");
    }
}
