//! The volume: parses gluster's output and compares it with the cluster file.

use crate::config::Config;
use crate::config::layout::{Brick, Layout};
use crate::facts::identity::Identity;
use crate::facts::pool::error_line;
use crate::facts::xml;
use arcus_sdk::prelude::*;

/// A volume in the output of `gluster volume info`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// `Created`, `Started` or `Stopped`.
    pub status: String,
    kind: String,
    number: String,
    /// Bricks in each replica set.
    replica: usize,
    pub bricks: Vec<Listed>,
    pub options: Vec<(String, String)>,
}

/// A brick as gluster reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// Id of its glusterd.
    pub uuid: String,
    pub host: String,
    pub path: String,
    pub arbiter: bool,
}

impl Listed {
    pub fn word(&self) -> String {
        format!("{}:{}", self.host, self.path)
    }
}

/// Answer of a node about the volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VolumeInfo {
    /// The volume exists.
    Found(Volume),
    /// The node's pool has no volume of this name.
    Missing,
    /// glusterd did not answer; the text is its error.
    Unreadable(String),
}

/// The answers to all requests of a goal for a volume.
pub fn answers<'a>(case: &Case<'a>) -> Vec<GoalResult<&'a Output>> {
    let all = case.answers(|it| matches!(&it.probe, Probe::Query(it) if it.id == "volume"));
    all.into_iter().map(|(_, answer)| answer).collect()
}

/// The probe for the volume.
pub fn ask(layout: &Layout) -> Ask<Output> {
    probe::query("volume", [layout.volume.as_str()])
}

/// Parses the answer to [`ask`].
pub fn volume_info(output: &Output) -> VolumeInfo {
    if output.error_text().contains("does not exist") || output.text().contains("does not exist") {
        return VolumeInfo::Missing;
    }
    let found = xml::read(output, |root| xml::all(root, "volume").next().map(volume));
    match found.filter(|_| output.is_ok()) {
        Some(volume) => VolumeInfo::Found(volume),
        None => VolumeInfo::Unreadable(error_line(output)),
    }
}

fn volume(volume: roxmltree::Node<'_, '_>) -> Volume {
    let value = |name| xml::text(volume, name).unwrap_or_default().to_owned();
    let count = |name| value(name).parse::<usize>().unwrap_or(0);
    let (bricks, copies, arbiters) = (
        count("brickCount"),
        count("replicaCount"),
        count("arbiterCount"),
    );
    let number = match (copies, arbiters) {
        (0 | 1, _) => bricks.to_string(),
        (copies, 0) => format!("{} x {copies} = {bricks}", bricks / copies),
        (copies, arbiters) => format!(
            "{} x ({} + {arbiters}) = {bricks}",
            bricks / copies,
            copies.saturating_sub(arbiters)
        ),
    };
    Volume {
        status: value("statusStr"),
        kind: value("typeStr"),
        number,
        replica: copies.max(1),
        bricks: xml::all(volume, "brick").filter_map(brick).collect(),
        options: xml::all(volume, "option")
            .filter_map(|option| {
                let name = xml::text(option, "name")?.to_owned();
                Some((name, xml::text(option, "value")?.to_owned()))
            })
            .collect(),
    }
}

fn brick(brick: roxmltree::Node<'_, '_>) -> Option<Listed> {
    let (host, path) = xml::text(brick, "name")?.split_once(':')?;
    Some(Listed {
        uuid: xml::text(brick, "hostUuid").unwrap_or_default().into(),
        host: host.into(),
        path: path.into(),
        arbiter: xml::text(brick, "isArbiter") == Some("1"),
    })
}

impl Volume {
    /// Whether the volume can be mounted.
    pub fn is_started(&self) -> bool {
        self.status == "Started"
    }

    pub fn sets(&self) -> std::slice::Chunks<'_, Listed> {
        self.bricks.chunks(self.replica)
    }

    /// Type and number of bricks, for messages.
    pub fn shape(&self) -> String {
        format!("{} {}", self.kind, self.number)
    }

    /// Bricks on machines that are not in the cluster file.
    pub fn unlisted(&self, identity: &Identity) -> Vec<String> {
        self.bricks
            .iter()
            .filter(|brick| identity.keeper(brick).is_none())
            .map(Listed::word)
            .collect()
    }

    /// Differences from the cluster file: type, number and place of bricks. Options are not
    /// included.
    pub fn differences(&self, identity: &Identity, layout: &Layout) -> Vec<String> {
        let mut differences = Vec::new();
        if self.kind != layout.kind() || self.number != layout.number() {
            differences.push(format!(
                "it is {}, not {} {}",
                self.shape(),
                layout.kind(),
                layout.number()
            ));
        }
        let is = |brick: &Brick, seen: &Listed| {
            identity.can_keep(&brick.node, seen) && brick.path == seen.path
        };
        for brick in &layout.bricks {
            match self.bricks.iter().find(|seen| is(brick, seen)) {
                None => {
                    differences.push(format!("it has no brick {} on {}", brick.path, brick.node))
                }
                Some(seen) if seen.arbiter != brick.arbiter => {
                    let word = |arbiter| if arbiter { "an arbiter" } else { "a full copy" };
                    differences.push(format!(
                        "its brick on {} is {}, not {}",
                        brick.node,
                        word(seen.arbiter),
                        word(brick.arbiter)
                    ));
                }
                Some(_) => {}
            }
        }
        for seen in self
            .bricks
            .iter()
            .filter(|seen| !layout.bricks.iter().any(|brick| is(brick, seen)))
        {
            differences.push(format!(
                "it has a brick {}:{} that is not in the cluster file",
                seen.host, seen.path
            ));
        }
        differences
    }

    /// The value of an option, if it is set.
    pub fn option(&self, name: &str) -> Option<&str> {
        let found = self.options.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Options that differ from the desired ones.
    pub fn other_options(&self, config: &Config, layout: &Layout) -> Vec<String> {
        let wanted = layout.options(config).into_iter();
        let other = wanted.filter(|(name, value)| self.option(name) != Some(value));
        other
            .map(|(name, value)| {
                format!(
                    "{name} is {}, should be {value}",
                    self.option(&name).unwrap_or("not set")
                )
            })
            .collect()
    }
}

/// The volume from the first request of a goal.
pub fn existing(cluster: &Cluster<Config>, case: &Case<'_>) -> GoalResult<Volume> {
    match volume_info(case.query("volume")?) {
        VolumeInfo::Found(volume) => Ok(volume),
        VolumeInfo::Missing => unmet(format!(
            "the volume {} does not exist",
            Layout::of_case(cluster, case)?.volume
        )),
        VolumeInfo::Unreadable(words) => unmet(words),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::facts::status::entries;

    fn output(status: i32, stdout: &str, stderr: &str) -> Output {
        Output {
            status,
            stdout: stdout.into(),
            stderr: stderr.into(),
            truncated: false,
        }
    }

    /// Output of gluster 10.3, with fewer options. The pool was made with host names.
    const INFO: &str = r#"<?xml version="1.0" encoding="UTF-8" standalone="yes"?>
<cliOutput>
  <opRet>0</opRet>
  <opErrno>0</opErrno>
  <opErrstr/>
  <volInfo>
    <volumes>
      <volume>
        <name>data</name>
        <id>88542771-457a-460d-a8e4-34da1b0f7357</id>
        <status>1</status>
        <statusStr>Started</statusStr>
        <snapshotCount>0</snapshotCount>
        <brickCount>3</brickCount>
        <distCount>1</distCount>
        <replicaCount>3</replicaCount>
        <arbiterCount>1</arbiterCount>
        <disperseCount>0</disperseCount>
        <redundancyCount>0</redundancyCount>
        <type>2</type>
        <typeStr>Replicate</typeStr>
        <transport>0</transport>
        <bricks>
          <brick uuid="dba890cb-dca6-44df-9a86-746b6f0d5abd">gfs1:/data/b<name>gfs1:/data/b</name><hostUuid>dba890cb-dca6-44df-9a86-746b6f0d5abd</hostUuid><isArbiter>0</isArbiter></brick>
          <brick uuid="388941ea-a46a-491c-83c3-b0747a02058a">gfs2:/data/b<name>gfs2:/data/b</name><hostUuid>388941ea-a46a-491c-83c3-b0747a02058a</hostUuid><isArbiter>0</isArbiter></brick>
          <brick uuid="a8130891-f8ac-4a15-9177-68a89b186c75">gfs3:/data/b<name>gfs3:/data/b</name><hostUuid>a8130891-f8ac-4a15-9177-68a89b186c75</hostUuid><isArbiter>1</isArbiter></brick>
        </bricks>
        <optCount>2</optCount>
        <options>
          <option>
            <name>network.ping-timeout</name>
            <value>10</value>
          </option>
          <option>
            <name>nfs.disable</name>
            <value>on</value>
          </option>
        </options>
      </volume>
      <count>1</count>
    </volumes>
  </volInfo>
</cliOutput>
"#;
    const MISSING: &str = "<cliOutput>\n  <opRet>-1</opRet>\n  <opErrno>30806</opErrno>\n  <opErrstr>Volume does not exist</opErrstr>\n\
        <volInfo>\n<volumes>\n<count>0</count>\n</volumes>\n</volInfo>\n</cliOutput>\n";

    #[test]
    fn parses_volume_of_gluster_10() {
        let VolumeInfo::Found(volume) = volume_info(&output(0, INFO, "")) else {
            panic!()
        };
        assert_eq!(volume.shape(), "Replicate 1 x (2 + 1) = 3");
        assert!(volume.is_started());
        assert_eq!(volume.bricks.len(), 3);
        assert_eq!(
            volume.bricks[2],
            Listed {
                uuid: "a8130891-f8ac-4a15-9177-68a89b186c75".into(),
                host: "gfs3".into(),
                path: "/data/b".into(),
                arbiter: true
            }
        );
        let options = [("network.ping-timeout", "10"), ("nfs.disable", "on")];
        assert_eq!(
            volume.options,
            options.map(|(name, value)| (name.to_owned(), value.to_owned()))
        );
        let three = INFO.replace("<arbiterCount>1", "<arbiterCount>0");
        let VolumeInfo::Found(volume) = volume_info(&output(0, &three, "")) else {
            panic!()
        };
        assert_eq!(volume.shape(), "Replicate 1 x 3 = 3");
    }

    #[test]
    fn missing_volume_differs_from_missing_answer() {
        assert_eq!(volume_info(&output(0, MISSING, "")), VolumeInfo::Missing);
        let down = output(
            1,
            "",
            "Connection failed. Please check if gluster daemon is operational.\n",
        );
        assert!(
            matches!(volume_info(&down), VolumeInfo::Unreadable(words) if words.starts_with("Connection failed"))
        );
        let mut cut = output(0, INFO, "");
        cut.truncated = true;
        assert!(matches!(volume_info(&cut), VolumeInfo::Unreadable(_)));
    }

    #[test]
    fn counts_files_to_heal_and_unanswered_bricks() {
        let text = "Brick 10.99.0.31:/data/brick\n/a\n/b\nStatus: Connected\nNumber of entries: 2\n\nBrick 10.99.0.32:/data/brick\n\
                    Status: Transport endpoint is not connected\nNumber of entries: -\n";
        assert_eq!(
            entries(&output(0, text, "")),
            Some((2, vec!["10.99.0.32:/data/brick".to_owned()]))
        );
        let split = "Brick 10.99.0.31:/data/brick\nStatus: Connected\nNumber of entries in split-brain: 0\n";
        assert_eq!(entries(&output(0, split, "")), Some((0, vec![])));
        assert_eq!(entries(&output(254, "", "Volume heal failed.\n")), None);
    }
}

#[cfg(test)]
mod fuzz {
    use super::*;
    use crate::facts::status;

    const INFO: &str = "<opRet>0</opRet>\n<volume>\n<statusStr>Started</statusStr>\n<brickCount>3</brickCount>\n<replicaCount>3</replicaCount>\n<arbiterCount>1</arbiterCount>\n<typeStr>Replicate</typeStr>\n<brick uuid=\"a\">s1:/b<name>s1:/b</name><hostUuid>a</hostUuid><isArbiter>0</isArbiter></brick>\n<option>\n<name>network.ping-timeout</name>\n<value>10</value>\n</option>\n</volume>\n";
    const NODE: &str = "<opRet>0</opRet>\n<node>\n<hostname>s1</hostname>\n<path>/b</path>\n<peerid>a</peerid>\n<status>1</status>\n</node>\n";
    const PEERS: &str =
        "Number of Peers: 1\n\nHostname: s2\nUuid: b\nState: Peer in Cluster (Connected)\n";
    const HEAL: &str = "Brick 10.0.0.31:/data/brick\nStatus: Connected\nNumber of entries: 0\n\nBrick 10.0.0.32:/data/brick\nStatus: Transport endpoint is not connected\nNumber of entries: -\n";

    #[test]
    fn random_gluster_output_does_not_panic() {
        arcus_fuzz::text(
            &[INFO, NODE, PEERS, HEAL],
            &[
                "does not exist",
                "<brick ",
                "Number of entries: ",
                "</name>",
                "<volume>",
                "18446744073709551615",
                "Connected",
            ],
            |text| {
                for status in [0, 1] {
                    let output = Output {
                        status,
                        stdout: text.into(),
                        stderr: vec![],
                        truncated: false,
                    };
                    if let VolumeInfo::Found(volume) = volume_info(&output) {
                        assert!(status == 0 && output.text().contains(&volume.status));
                    }
                    let _ = (
                        crate::facts::pool::peers(&output),
                        status::online(&output),
                        status::stopped(&output),
                        error_line(&output),
                    );
                    if let Some((count, silent)) = status::entries(&output) {
                        assert!(count > 0 || silent.len() <= text.lines().count());
                    }
                }
            },
        );
    }
}
