//! A power hook for drills in the lab.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use arcus_lab::World;

/// Power switches for the lab's nodes. The hook writes a request to a file, because only the test can switch nodes.
pub struct Power<'w> {
    world: &'w World,
    folder: tempfile::TempDir,
    /// When the hook first switched a node on.
    pub returned: OnceLock<Instant>,
}

impl<'w> Power<'w> {
    /// Writes the hook.
    ///
    /// # Errors
    /// If that fails.
    pub fn new(world: &'w World) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("arcus-power-").tempdir()?;
        let power = Self {
            world,
            folder,
            returned: OnceLock::new(),
        };
        let text = format!(
            "#!/bin/sh\nset -eu\nPATH=/usr/bin:/bin\ncd {}\nprintf '%s %s' \"$1\" \"$2\" > wanted.new\nmv wanted.new wanted\nn=0\n\
             while [ ! -e done ]; do sleep 0.05; n=$((n + 1)); [ $n -lt 800 ]; done\nrm done\n",
            power.folder.path().display()
        );
        std::fs::write(power.hook(), text)?;
        std::fs::set_permissions(power.hook(), std::fs::Permissions::from_mode(0o755))?;
        Ok(power)
    }

    /// The program for `--power-hook`.
    #[must_use]
    pub fn hook(&self) -> PathBuf {
        self.folder.path().join("power-hook")
    }

    /// Handles power requests while `act` runs.
    pub fn while_serving(&self, act: impl FnOnce()) {
        let over = AtomicBool::new(false);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !over.load(Ordering::Relaxed) {
                    if let Err(error) = self.switch(&self.folder.path().join("wanted")) {
                        eprintln!("power: {error:#}");
                    }
                    std::thread::sleep(Duration::from_millis(10));
                }
            });
            act();
            over.store(true, Ordering::Relaxed);
        });
    }

    fn switch(&self, wanted: &Path) -> Result<()> {
        let Ok(text) = std::fs::read_to_string(wanted) else {
            return Ok(());
        };
        std::fs::remove_file(wanted)?;
        let (word, node) = text.split_once(' ').context("invalid power request")?;
        let node = self.world.node(node)?;
        match (word, node.is_on()) {
            ("off", true) => node.power_off()?,
            ("on", false) => {
                self.returned.get_or_init(Instant::now);
                node.power_on()?;
            }
            ("off" | "on", _) => {}
            _ => bail!("power {word}?"),
        }
        std::fs::write(self.folder.path().join("done"), "")?;
        Ok(())
    }
}
