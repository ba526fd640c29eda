//! Runs one availability monitor of a drill, from the local machine or from a node.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use arcus_contract::checks::{AvailabilityCheck as Kind, Monitor};
use arcus_node::{Change, Fence, NodeRequest, NodeResponse, RECORD, WatchBeat, Watched};
use arcus_report::duration;

use crate::cluster::plugins::PluginInstance;
use crate::cluster::site::Site;
use crate::commands::drill::monitor::{Answer, LocalMonitor, Target, failures, longest_gap};
use crate::commands::drill::stored::Stored;
use crate::model::drill::WatchResult;

/// The local machine as the place to measure from.
pub const LOCAL: &str = "local";
/// A monitor on a node ends automatically after this time.
const MAX_DURATION: Duration = Duration::from_secs(900);

/// A running availability monitor.
pub struct RunningMonitor {
    pub result: WatchResult,
    source: Source,
    stored: Option<Stored>,
    /// Every failed attempt prolongs the outage. Not so for a program, which can also fail because its node is busy.
    counts_failures: bool,
}

enum Source {
    Local(LocalMonitor),
    Node { node: String, id: String },
}

impl RunningMonitor {
    /// Node and id of the monitor, if it runs on a node.
    pub fn node_and_id(&self) -> Option<(String, String)> {
        match &self.source {
            Source::Local(_) => None,
            Source::Node { node, id } => Some((node.clone(), id.clone())),
        }
    }

    /// Starts the monitor. `vantage` is a node or [`LOCAL`].
    pub async fn begin(
        site: &Site,
        fence: &Fence,
        instance: &PluginInstance,
        drill: &str,
        watch: &Monitor,
        vantage: &str,
    ) -> Result<Self, String> {
        let every = Duration::from_millis(u64::from(watch.every_ms));
        let (beat, method, stored) = measurement(instance, watch, vantage)?;
        let source = match vantage {
            LOCAL => {
                let target = local_target(&beat)?
                    .ok_or_else(|| format!("{method}: cannot run on this machine"))?;
                Source::Local(LocalMonitor::start(target, every))
            }
            node => {
                let id = format!("{drill}.{}", watch.id);
                let begin = Change::Watch(arcus_node::Watch {
                    id: id.clone(),
                    beat,
                    every,
                    lasts: MAX_DURATION,
                });
                site.fleet
                    .fenced(node, "watch", begin, fence)
                    .await
                    .map_err(|why| format!("cannot start the monitor on {node}: {why}"))?;
                Source::Node {
                    node: node.to_owned(),
                    id,
                }
            }
        };
        let result = WatchResult {
            id: watch.id.clone(),
            vantage: vantage.to_owned(),
            method,
            at_most_ms: u64::from(watch.at_most_ms),
            ..WatchResult::default()
        };
        Ok(Self {
            result,
            source,
            stored,
            counts_failures: !matches!(watch.check, Kind::Query(_)),
        })
    }

    /// Whether an attempt that began after `since` succeeded.
    pub async fn got_through(&self, site: &Site, since: Instant) -> bool {
        let answers = self.so_far(site).await;
        answers.iter().any(|answer| answer.begun >= since)
    }

    /// Whether attempts have failed within this time.
    pub async fn has_failed_within(&self, site: &Site, time: Duration) -> bool {
        let (answers, now) = (self.so_far(site).await, Instant::now());
        self.counts_failures && failures(&answers, now - time, now).is_some()
    }

    async fn so_far(&self, site: &Site) -> Vec<Answer> {
        match &self.source {
            Source::Local(monitor) => monitor.so_far(),
            Source::Node { node, id } => read_answers(site, node, id).await.unwrap_or_default(),
        }
    }

    /// Stops new attempts. Written data stays until the monitor ends.
    pub async fn stop(&self, site: &Site, fence: &Fence) {
        match &self.source {
            Source::Local(monitor) => monitor.stop(),
            // Errors are reported at the end, when this is tried again.
            Source::Node { node, id } => drop(
                site.fleet
                    .fenced(node, "watch", Change::EndWatch { id: id.clone() }, fence)
                    .await,
            ),
        }
    }

    /// Ends the monitor, computes the outages, and reads written data back. Also returns the time of each answer, sorted, and
    /// everything that went wrong.
    pub async fn end(
        self,
        site: &Site,
        fence: &Fence,
        fault: Instant,
        restoring: Instant,
        ended: Instant,
    ) -> (WatchResult, Vec<Instant>, Vec<String>) {
        let Self {
            mut result,
            source,
            stored,
            counts_failures,
        } = self;
        let mut troubles = Vec::new();
        let (answers, on_node) = match source {
            Source::Local(monitor) => (Ok(monitor.end().await), None),
            Source::Node { node, id } => {
                let stop = Change::EndWatch { id: id.clone() };
                if let Err(why) = site.fleet.fenced(&node, "watch", stop, fence).await {
                    troubles.push(format!("the monitor on {node} could not be stopped: {why}"));
                }
                (read_answers(site, &node, &id).await, Some((node, id)))
            }
        };
        if let (Some(stored), Ok(answers)) = (&stored, &answers) {
            let (lost, errors) = stored.read_back(site, &result.vantage, answers).await;
            (result.acknowledged, result.lost) = (Some(answers.len() as u64), lost);
            troubles.extend(errors);
        }
        if let Some((node, id)) = on_node
            && let Err(why) = site
                .fleet
                .fenced(&node, "watch", Change::ForgetWatch { id }, fence)
                .await
        {
            troubles.push(format!(
                "the files of the monitor on {node} could not be removed: {why}"
            ));
        }
        let answers = match answers {
            Ok(answers) => answers,
            Err(why) => {
                troubles.push(format!("nothing was measured: {why}"));
                return (result, vec![], troubles);
            }
        };
        troubles.extend(result.evaluate(&answers, counts_failures, [fault, restoring, ended]));
        let mut times: Vec<Instant> = answers.iter().map(|answer| answer.ended).collect();
        times.sort();
        (result, times, troubles)
    }

    /// Ends the monitor without a result, because no fault was injected.
    pub async fn discard(self, site: &Site, fence: &Fence) {
        match self.source {
            Source::Local(monitor) => drop(monitor.end().await),
            Source::Node { node, id } => drop(
                site.fleet
                    .fenced(&node, "watch", Change::ForgetWatch { id }, fence)
                    .await,
            ),
        }
    }
}

impl WatchResult {
    /// Computes outages and failed attempts. Returns what is wrong with them.
    fn evaluate(
        &mut self,
        answers: &[Answer],
        counts_failures: bool,
        [fault, restoring, ended]: [Instant; 3],
    ) -> Option<String> {
        let ms = |gap: Option<Duration>| gap.map(|gap| gap.as_millis() as u64);
        let failing = failures(answers, fault, restoring).filter(|_| counts_failures);
        let failing = failing.map_or(Duration::ZERO, |(first, last)| last - first);
        self.outage_ms = ms(longest_gap(answers, fault, restoring).map(|gap| gap.max(failing)));
        self.fail_back_ms = ms(longest_gap(answers, restoring, ended));
        let last = answers.iter().map(|answer| answer.number).max();
        self.attempts = last.map(|last| last + 1);
        self.failed = last.map(|last| last + 1 - answers.len() as u64);
        match self.outage_ms {
            _ if answers.is_empty() => Some(format!(
                "{}: no attempt succeeded, so nothing was measured",
                self.id
            )),
            None => Some(format!("{}: no answer during the whole fault", self.id)),
            Some(outage) if outage > self.at_most_ms => Some(format!(
                "{}: the outage of {} is above the limit of {}",
                self.id,
                duration(outage.cast_signed()),
                duration(self.at_most_ms.cast_signed())
            )),
            Some(_) => None,
        }
    }
}

/// What the local machine can measure. `None`: only a node can.
fn local_target(beat: &WatchBeat) -> Result<Option<Target>, String> {
    Ok(match beat {
        WatchBeat::Connect { address, port } => {
            Some(Target::Connect(SocketAddr::new(ip(address)?, *port)))
        }
        WatchBeat::Ping { address } => Some(Target::Ping(ip(address)?)),
        WatchBeat::Post {
            address,
            port,
            path,
        } => Some(Target::Post(
            SocketAddr::new(ip(address)?, *port),
            path.clone(),
        )),
        WatchBeat::Get {
            address,
            port,
            path,
        } => Some(Target::Get(
            SocketAddr::new(ip(address)?, *port),
            path.clone(),
        )),
        WatchBeat::Write { .. } | WatchBeat::Command { .. } => None,
    })
}

/// What a monitor does, its description, and where its data is stored.
fn measurement(
    instance: &PluginInstance,
    watch: &Monitor,
    vantage: &str,
) -> Result<(WatchBeat, String, Option<Stored>), String> {
    let every = watch.every_ms;
    Ok(match &watch.check {
        Kind::Connect((address, port)) => (
            WatchBeat::Connect {
                address: ip(address)?.to_string(),
                port: *port,
            },
            format!("TCP connect to {address} port {port} every {every} ms, timeout 250 ms"),
            None,
        ),
        Kind::Ping(address) => (
            WatchBeat::Ping {
                address: ip(address)?.to_string(),
            },
            format!("ICMP echo to {address} every {every} ms"),
            None,
        ),
        Kind::Get((address, port, path)) => (
            WatchBeat::Get {
                address: ip(address)?.to_string(),
                port: *port,
                path: path.clone(),
            },
            format!("HTTP GET from {address} port {port} every {every} ms, timeout 2 s"),
            None,
        ),
        Kind::Post((address, port, path)) => {
            let host = ip(address)?;
            (
                WatchBeat::Post {
                    address: host.to_string(),
                    port: *port,
                    path: path.clone(),
                },
                format!("HTTP POST to {address} port {port} every {every} ms, timeout 2 s"),
                Some(Stored::Application(
                    SocketAddr::new(host, *port),
                    path.clone(),
                )),
            )
        }
        Kind::Write(directory) => {
            let tag = uuid::Uuid::new_v4().simple().to_string();
            let path = format!("{}/.arcus-drill-{tag}", directory.trim_end_matches('/'));
            let nodes = std::iter::once(&watch.observer).chain(&watch.others);
            let stored = Stored::File {
                path: path.clone(),
                tag: tag.clone(),
                readers: nodes.filter(|node| *node != vantage).cloned().collect(),
            };
            (
                WatchBeat::Write { path, tag },
                format!("synced writes of {RECORD} bytes below {directory}, {every} ms apart"),
                Some(stored),
            )
        }
        Kind::Query(query) => {
            let known = instance
                .plugin
                .manifest()
                .query(&query.id)
                .ok_or_else(|| format!("the plugin's manifest has no query `{}`", query.id))?;
            let (argv, stdin) = known.filled(&query.args)?;
            if !stdin.is_empty() {
                return Err(format!(
                    "the query `{}` reads standard input, which a monitor cannot provide",
                    query.id
                ));
            }
            let method = format!(
                "`{}` exits with status 0, repeated after {every} ms",
                argv.join(" ")
            );
            (WatchBeat::Command { argv }, method, None)
        }
    })
}

fn ip(text: &str) -> Result<IpAddr, String> {
    text.parse()
        .map_err(|_| format!("{text:?} is not an IP address"))
}

/// Reads the answers of a monitor on a node. Converts its clock to ours, assuming that it answered halfway through the
/// round trip.
async fn read_answers(site: &Site, node: &str, id: &str) -> Result<Vec<Answer>, String> {
    let asked = Instant::now();
    let look = NodeRequest::Watched(id.to_owned());
    let answer = site.fleet.look_one(node, look).await;
    let middle = asked + asked.elapsed() / 2;
    match answer {
        Ok(NodeResponse::Watched(Some(seen))) => Ok(to_local_clock(&seen, middle)),
        Ok(_) => Err(format!("the monitor on {node} no longer exists")),
        Err(problem) => Err(problem.message),
    }
}

fn to_local_clock(seen: &Watched, now: Instant) -> Vec<Answer> {
    let at = |ms: u64| {
        now.checked_sub(Duration::from_millis(seen.now_ms.saturating_sub(ms)))
            .unwrap_or(now)
    };
    let beats = seen.beats.iter();
    beats
        .map(|beat| Answer {
            number: beat.number,
            begun: at(beat.begun_ms),
            ended: at(beat.ended_ms),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use arcus_node::Heartbeat;

    use super::*;

    #[test]
    fn times_of_a_node_are_converted_to_the_local_clock() {
        let now = Instant::now();
        let seen = Watched {
            now_ms: 10_000,
            beats: vec![Heartbeat {
                number: 9,
                begun_ms: 9000,
                ended_ms: 9010,
            }],
        };
        let answers = to_local_clock(&seen, now);
        assert_eq!(now - answers[0].begun, Duration::from_millis(1000));
        assert_eq!(now - answers[0].ended, Duration::from_millis(990));
    }

    #[test]
    fn attempts_without_an_answer_have_failed() {
        let now = Instant::now();
        let answers = [0, 1, 5, 7].map(|number| Answer {
            number,
            begun: now,
            ended: now,
        });
        let (fault, end) = (now, now + Duration::from_secs(1));
        let mut result = WatchResult::default();
        result.evaluate(&answers, true, [fault, end, end]);
        assert_eq!((result.attempts, result.failed), (Some(8), Some(4)));
    }

    #[test]
    fn an_outage_lasts_until_no_attempt_fails() {
        let now = Instant::now();
        let at = |number: u64| now + Duration::from_millis(100 * number);
        // From the second 1 to the second 9, every other attempt fails.
        let numbers = (0..120).filter(|number| !(10..90).contains(number) || number % 2 == 0);
        let answers = Vec::from_iter(numbers.map(|number| Answer {
            number,
            begun: at(number),
            ended: at(number),
        }));
        let outage = |counts_failures| {
            let mut result = WatchResult::default();
            result.evaluate(&answers, counts_failures, [at(5), at(110), at(119)]);
            result.outage_ms
        };
        assert_eq!((outage(true), outage(false)), (Some(8000), Some(200)));
    }
}
