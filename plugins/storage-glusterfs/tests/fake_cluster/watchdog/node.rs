//! Runs the watchdog as the plugin installs it, with dummy bricks and a simulated clock.

use crate::common;
use arcus_sdk::fake::Lab;
use arcus_storage_glusterfs::Gluster;
use std::ops::RangeInclusive;
use std::process::Command;
use std::sync::LazyLock;

/// Unlike /data, /srv exists on every machine, so `node.sh` can mount over it.
const BRICK: &str = "/srv/brick";
/// The simulated duration of a run.
const END_S: u32 = 90;
pub const ALWAYS: RangeInclusive<u32> = 0..=END_S;

/// The command of the unit, and the text of its program.
static INSTALLED: LazyLock<(Vec<String>, String)> = LazyLock::new(|| {
    let fixture = common::sharded();
    let mut lab = Lab::<Gluster>::new(fixture);
    lab.apply();
    let read = |path: &str| lab.world().text("storage01", path).unwrap();
    let unit = read("/etc/systemd/system/arcus-bricks.service");
    let command = unit.lines().find_map(|it| it.strip_prefix("ExecStart="));
    let command = command.unwrap().replace("/data/brick", BRICK);
    let argv = Vec::from_iter(command.split(' ').map(String::from));
    let program = read(&argv[0]);
    (argv, program)
});

/// The output of `node.sh`.
pub struct Run(String);

/// Each fault has a name that `node.sh` or `standins.sh` knows, and the seconds in which it lasts.
pub fn watch(faults: &[(&str, RangeInclusive<u32>)]) -> Run {
    let (argv, program) = &*INSTALLED;
    let words = faults
        .iter()
        .map(|(name, seconds)| format!("{name}:{}:{} ", seconds.start(), seconds.end()));
    let output = Command::new("timeout")
        .args(["--signal=KILL", "120", "unshare", "--kill-child"])
        .args(["--pid", "--mount-proc", "--net"])
        .args(["sh", "-c", include_str!("node.sh"), "node.sh"])
        .args(argv)
        .env_clear()
        .env("PATH", "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin")
        .env("WATCHDOG", program)
        .env("STANDINS", include_str!("standins.sh"))
        .env("BRICK", BRICK)
        .env("END", END_S.to_string())
        .env("FAULTS", String::from_iter(words))
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}: {}\nthis test needs root, attr and procps; run it with `cargo xtask test --lab`",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    let run = Run(String::from_utf8(output.stdout).unwrap());
    assert_eq!(run.after("other "), ["runs"], "another volume's brick");
    run
}

impl Run {
    fn after(&self, prefix: &str) -> Vec<&str> {
        Vec::from_iter(self.0.lines().filter_map(|it| it.strip_prefix(prefix)))
    }

    /// `runs`, `killed`, or `dead` from the beginning.
    pub fn brick(&self) -> &str {
        self.after("brick ")[0]
    }

    /// The same for the brick of the volume for disks.
    pub fn shards(&self) -> &str {
        self.after("shards ")[0]
    }

    /// Its calls, each with the simulated time.
    pub fn systemctl(&self) -> Vec<&str> {
        self.after("systemctl ")
    }

    /// The brick's last value.
    pub fn metric(&self, name: &str) -> &str {
        self.after(&format!("arcus_storage_{name}{{brick=\"{BRICK}\"}} "))[0]
    }

    pub fn is_left_alone(&self) -> bool {
        self.brick() != "killed" && self.systemctl().is_empty()
    }
}
