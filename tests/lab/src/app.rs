//! A test application on a Kubernetes cluster, and requests that measure how long it does not answer.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::node::{KUBECTL, Node};
use crate::users::LONGEST_PAUSE;
use crate::wait::wait_until;
use crate::world::World;

const OBJECTS: &str = include_str!("app.yaml");
const CLAIM: &str = "persistentVolumeClaim: { claimName: app }";
/// Port of the application without a volume. Gateways of platforms need the usual one.
const OTHER_PORT: u16 = 8000;
/// Time between two requests.
const INTERVAL: Duration = Duration::from_millis(20);
/// Longest time for a request.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);
/// Longest time until the application runs on all nodes, on a busy machine.
const START_LIMIT: Duration = Duration::from_secs(180);

/// An application that stores each request. It runs on every node, and gets requests at one address.
pub struct App<'w> {
    world: &'w World,
    address: SocketAddr,
}

/// How the application answered while something happened.
#[derive(Debug)]
pub struct Availability {
    pub requests: usize,
    pub failed: usize,
    /// The longest time without an answer.
    pub longest_gap: Duration,
}

impl Availability {
    /// Prints the outage.
    ///
    /// # Errors
    /// If the application never answered, or paused for more than [`LONGEST_PAUSE`].
    pub fn report(&self) -> Result<()> {
        eprintln!(
            "          {} of {} requests failed; longest gap {:.1} s",
            self.failed,
            self.requests,
            self.longest_gap.as_secs_f32()
        );
        ensure!(
            self.failed < self.requests,
            "the application never answered"
        );
        ensure!(
            self.longest_gap <= LONGEST_PAUSE,
            "the application paused for more than {LONGEST_PAUSE:?}"
        );
        Ok(())
    }
}

impl<'w> App<'w> {
    /// Deploys the application from a control plane, and waits until it answers. It stores requests in this volume.
    ///
    /// # Errors
    /// If it does not answer within three minutes.
    pub fn deploy(
        world: &'w World,
        control: &Node<'_>,
        volume: &str,
        address: Ipv4Addr,
    ) -> Result<Self> {
        let objects = OBJECTS.replace("VOLUME", volume);
        Self::start(world, control, &objects, SocketAddr::from((address, 80)))
    }

    /// As [`App::deploy`], for a cluster without volumes, and on port 8000.
    ///
    /// # Errors
    /// If it does not answer within three minutes.
    pub fn deploy_without_volume(
        world: &'w World,
        control: &Node<'_>,
        address: Ipv4Addr,
    ) -> Result<Self> {
        let (_, objects) = OBJECTS
            .split_once("\n---\n")
            .context("the claim is missing")?;
        let objects = objects.replace(CLAIM, "emptyDir: {}");
        let objects = objects.replace("hostPort: 80", &format!("hostPort: {OTHER_PORT}"));
        let address = SocketAddr::from((address, OTHER_PORT));
        Self::start(world, control, &objects, address)
    }

    fn start(
        world: &'w World,
        control: &Node<'_>,
        objects: &str,
        address: SocketAddr,
    ) -> Result<Self> {
        control.sh(&format!("{KUBECTL} apply -f - <<'END'\n{objects}\nEND"))?;
        let app = Self { world, address };
        wait_until("the application runs on all nodes", START_LIMIT, || {
            let ready = format!("{KUBECTL} rollout status daemonset app --timeout=1s");
            Ok(control.sh(&ready).is_ok())
        })?;
        wait_until("the application answers", START_LIMIT, || {
            app.world.in_network(|| store(address, 0).is_some())
        })?;
        Ok(app)
    }

    /// Sends 50 requests per second while `during` runs.
    ///
    /// # Errors
    /// Those of `during`.
    pub fn measure(&self, during: impl FnOnce() -> Result<()>) -> Result<Availability> {
        let stop = AtomicBool::new(false);
        thread::scope(|scope| {
            let requests =
                scope.spawn(|| self.world.in_network(|| send_requests(self.address, &stop)));
            let result = during();
            stop.store(true, Ordering::Relaxed);
            let availability = requests
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
            result.map(|()| availability)
        })
    }
}

/// Sends numbered requests, each in its own thread, until `stop` is set.
fn send_requests(address: SocketAddr, stop: &AtomicBool) -> Availability {
    let begun = Instant::now();
    let (answer, answers) = mpsc::channel();
    let requests = thread::scope(|scope| {
        let mut sent = 0;
        while !stop.load(Ordering::Relaxed) {
            sent += 1;
            let due = INTERVAL * u32::try_from(sent).unwrap_or(u32::MAX);
            thread::sleep(due.saturating_sub(begun.elapsed()));
            let answer = answer.clone();
            // Threads that are joined only at the end would keep their stacks.
            scope.spawn(move || {
                if store(address, sent).is_some() {
                    let _ = answer.send(begun.elapsed());
                }
            });
        }
        sent
    });
    drop(answer);
    let mut answers: Vec<Duration> = answers.iter().collect();
    answers.sort_unstable();
    let times = answers.iter().copied();
    let next = times.clone().chain([begun.elapsed()]);
    let gaps = [Duration::ZERO].into_iter().chain(times).zip(next);
    Availability {
        requests,
        failed: requests - answers.len(),
        longest_gap: gaps
            .map(|(before, after)| after.saturating_sub(before))
            .max()
            .unwrap_or_default(),
    }
}

/// Lets the application store a number. `None`: it did not confirm it.
fn store(address: SocketAddr, number: usize) -> Option<()> {
    let answer = || -> Result<String> {
        let mut stream = TcpStream::connect_timeout(&address, ANSWER_LIMIT)?;
        stream.set_read_timeout(Some(ANSWER_LIMIT))?;
        write!(stream, "GET /cgi-bin/write?{number} HTTP/1.0\r\n\r\n")?;
        let mut answer = String::new();
        stream
            .read_to_string(&mut answer)
            .context("reading the answer")?;
        Ok(answer)
    };
    answer().ok()?.ends_with("\r\n\r\nstored").then_some(())
}
