//! The text of systemd units and drop-ins.

use crate::plan::content::{FileSpec, file};
use std::fmt::{self, Display};

/// A systemd unit or drop-in. Its lines have the order of the calls.
///
/// The text for the same calls never changes, because Arcus restarts a service whose unit has changed.
#[derive(Debug, Clone)]
#[must_use]
pub struct Unit {
    text: String,
    has_section: bool,
}

impl Unit {
    /// A unit with its description. Further keys go to the section `[Unit]`.
    pub fn new(description: impl Display) -> Self {
        Self::drop_in()
            .section("Unit")
            .set("Description", description)
    }

    /// A file that has no section yet.
    pub fn drop_in() -> Self {
        Self::with_header("# Written by Arcus.")
    }

    /// As [`Unit::drop_in`], with another comment at the top.
    pub fn with_header(comment: &str) -> Self {
        Unit {
            text: format!("{comment}\n"),
            has_section: false,
        }
    }

    /// Begins a section, such as `Service`.
    pub fn section(mut self, name: &str) -> Self {
        if self.has_section {
            self.text.push('\n');
        }
        self.has_section = true;
        self.text += &format!("[{name}]\n");
        self
    }

    /// Adds the line `key=value`. Line breaks become spaces, so a value cannot add other keys. Nothing else is escaped.
    pub fn set(mut self, key: &str, value: impl Display) -> Self {
        self.text += &format!("{key}={value}").replace(['\n', '\r', '\0'], " ");
        self.text.push('\n');
        self
    }

    /// Adds one line for each value of a list or an `Option`.
    pub fn set_each(self, key: &str, values: impl IntoIterator<Item = impl Display>) -> Self {
        values.into_iter().fold(self, |unit, it| unit.set(key, it))
    }

    /// In `[Unit]`: starts when the network is up.
    pub fn after_network(self) -> Self {
        self.set("Wants", "network-online.target")
            .set("After", "network-online.target")
    }

    /// Begins `[Service]` for commands that run once. The unit stays active afterwards.
    pub fn oneshot(self) -> Self {
        self.section("Service")
            .set("Type", "oneshot")
            .set("RemainAfterExit", "yes")
    }

    /// In `[Service]`: starts the program again whenever it ends.
    pub fn restart_after(self, seconds: u32) -> Self {
        self.set("Restart", "always").set("RestartSec", seconds)
    }

    /// A value for `ExecStop` that runs this shell command at a stop, but not at a restart or after a crash. Use it to
    /// remove what must outlast a restart, such as firewall rules. The command must not contain `'`.
    pub fn only_at_stop(command: impl Display) -> String {
        format!("/bin/sh -c '! systemctl list-jobs %n | grep -q \" stop \" || {command}'")
    }

    /// Adds `[Install]`: this target starts the unit, if it is enabled.
    pub fn wanted_by(self, target: &str) -> Self {
        self.section("Install").set("WantedBy", target)
    }

    /// Adds `[Install]` for a service that starts at boot.
    pub fn at_boot(self) -> Self {
        self.wanted_by("multi-user.target")
    }

    /// The unit of this mount point, as `systemd-escape --path --suffix=mount`.
    pub fn name_of_mount(path: &str) -> String {
        let mut name = String::new();
        for (place, byte) in path.trim_matches('/').bytes().enumerate() {
            match byte {
                b'/' => name.push('-'),
                b'.' if place > 0 => name.push('.'),
                b'_' | b':' | b'0'..=b'9' | b'A'..=b'Z' | b'a'..=b'z' => name.push(byte.into()),
                _ => name += &format!("\\x{byte:02x}"),
            }
        }
        name + ".mount"
    }

    /// The file in /etc/systemd/system with this name, such as `shelf.service` or `shelf.service.d/limits.conf`.
    pub fn file(self, name: impl Display) -> FileSpec {
        file(format!("/etc/systemd/system/{name}")).content(self.text)
    }
}

impl Display for Unit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_mount_has_the_name_that_systemd_gives_it() {
        assert_eq!(
            super::Unit::name_of_mount("/srv/shared"),
            "srv-shared.mount"
        );
        assert_eq!(
            super::Unit::name_of_mount("/.a/b-c.d"),
            r"\x2ea-b\x2dc.d.mount"
        );
    }
}
