//! Runs a real script of a node in a temporary folder, and kills it before each of its changes.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

/// Contents by their absolute paths on the node.
pub type Files = BTreeMap<String, String>;

pub struct Script<'a> {
    pub text: &'a str,
    /// Shell functions for the programs that the test lacks.
    pub stand_ins: &'a str,
    pub files: &'a [(&'a str, &'a str)],
}

fn read(root: &Path, folder: &Path, all: &mut Files) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read(root, &path, all);
        } else {
            let short = |text: &str| text.replace(root.to_str().unwrap(), "");
            let content = String::from_utf8_lossy(&fs::read(&path).unwrap()).into_owned();
            all.insert(short(path.to_str().unwrap()), short(&content));
        }
    }
}

impl Script<'_> {
    /// Runs these commands once for each change that they make. The command that is killed there runs again, as the next
    /// `arcus repair` would do. `check` gets the files at the end.
    pub fn survives_each_kill(&self, commands: &[&[&str]], check: impl Fn(&Files)) {
        let mut kills = 0;
        for victim in 0..commands.len() {
            for change in 1.. {
                let (was_killed, files) = self.run(commands, victim, change);
                eprintln!("{:?}, killed before change {change}", commands[victim]);
                check(&files);
                if !was_killed {
                    break;
                }
                kills += 1;
            }
        }
        assert!(kills > 0, "the script has changed nothing");
    }

    fn run(&self, commands: &[&[&str]], victim: usize, change: usize) -> (bool, Files) {
        let root = tempfile::tempdir().unwrap();
        for (path, content) in self.files {
            let path = root.path().join(&path[1..]);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        let run = |arguments: &[&str], kill: usize| {
            let mut command = Command::new("timeout");
            command.args(["60", "sh", "-c", include_str!("script.sh"), "script"]);
            command.args([self.text, self.stand_ins, &kill.to_string()]);
            let output = command
                .args(arguments)
                .current_dir(&root)
                .process_group(0)
                .output();
            let output = output.unwrap();
            let (ended, said) = (
                output.status.code(),
                String::from_utf8_lossy(&output.stderr),
            );
            assert!(
                ended.is_none_or(|it| it == 0),
                "{arguments:?} after kill {change}: {said}"
            );
            ended.is_some()
        };
        let mut was_killed = false;
        for (place, arguments) in commands.iter().enumerate() {
            if !run(arguments, if place == victim { change } else { 0 }) {
                was_killed = true;
                assert!(run(arguments, 0));
            }
        }
        let mut files = Files::new();
        read(root.path(), root.path(), &mut files);
        (was_killed, files)
    }
}
