//! `bench failover`: how long requests to ordinary applications fail after the loss of a machine.
//!
//! Each run has a new cluster of `examples/kubernetes`, as it is, or with the defaults of kubeadm and GlusterFS. First
//! k3 is isolated while k2 writes. Then k1 loses power: it has the address, both leaders, and a pod of each application.
//! At last, `arcus node reboot` restarts the node that has the StatefulSet.

use std::fs;
use std::path::Path;
use std::sync::Mutex;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use arcus_lab::users::{Users, get, without_agent};
use arcus_lab::{Folder, Options, World, nodes_of, wait_until};

use super::kubernetes::{prepare, run};
use super::report::median;

#[path = "../../../../plugins/agent/src/outage_limits.rs"]
mod limits;

/// Each with the limit of `arcus drill app`, in milliseconds.
const ROWS: [(&str, u32); 7] = [
    ("three replicas behind an Ingress", limits::INGRESS),
    ("the same, with the class `nginx`", limits::INGRESS),
    ("three replicas behind a Service", limits::SERVICE),
    ("one replica", limits::ONE_REPLICA),
    ("StatefulSet", limits::STATEFUL_SET),
    ("writes to GlusterFS", limits::WRITES),
    ("StatefulSet, in a planned reboot", limits::STATEFUL_SET),
];
/// The host of the Ingress. The other ports ignore it.
const HOST: &str = "many.example";
const NGINX_HOST: &str = "nginx.example";
const EVERY: Duration = Duration::from_millis(100);
/// An application is back when no request has failed for this time, and not back if that does not begin before the limit.
const CALM: Duration = Duration::from_secs(30);
const LIMIT: Duration = Duration::from_secs(420);
/// The default of GlusterFS, in seconds. Writes can wait for twice as long.
const PING_TIMEOUT: u64 = 42;

/// Runs the benchmark. Fails if a median with fast failover is above its limit.
pub fn failover(root: &Path, repeat: u16, release: bool, nginx: bool) -> Result<()> {
    let file = root.join("examples/kubernetes/cluster.yaml");
    let (nodes, example) = (
        nodes_of(&file)?,
        arcus_lab::fit(&fs::read_to_string(&file)?),
    );
    let (arcus, base, bench) = prepare(root, &nodes, release)?;
    let mut options = Options::default();
    let mut texts = vec![(true, example.clone()), (false, with_defaults(&example))];
    if nginx {
        let folder = Folder::from_env()?;
        folder.require_images(["traefik:v3.7.23"])?;
        options = options.folder(&folder);
        texts = vec![(true, example.replace("traefik:v3.7.1", "traefik:v3.7.23"))];
    }
    let mut columns = vec![vec![Vec::new(); ROWS.len()]; 2];
    for ((is_fast, text), column) in texts.into_iter().zip(&mut columns) {
        let mut runs = Vec::new();
        for _ in 0..repeat {
            let world = World::start(&base, &nodes, &options)?;
            fs::write(world.dir().join("cluster.yaml"), &text)?;
            run(&arcus, &bench, &world, &["apply", "--yes"])?;
            let isolation = if is_fast { 25 } else { 2 * PING_TIMEOUT + 5 };
            let writes = writes(&world, Duration::from_secs(isolation))?;
            let is_whole = || Ok(run(&arcus, &bench, &world, &["verify"]).is_ok());
            wait_until("k3 is back", LIMIT, is_whole)?;
            let mut own = requests(&world, is_fast, nginx)?;
            own.push(Some(writes));
            own.push(None);
            if is_fast {
                world.node("k1")?.power_on()?;
                wait_until("k1 is back", LIMIT, is_whole)?;
                let node = Users::on(&world, "k2")?.runs("app=claim", "")?;
                let reboot = || run(&arcus, &bench, &world, &["node", "reboot", "--yes", &node]);
                own[ROWS.len() - 1] = Some(longest_gap(&world, || reboot().map(drop))?);
            }
            eprintln!("bench: fast: {is_fast}: {own:.1?} s");
            runs.push(own);
            world.stop()?;
        }
        let seconds = |row| Vec::from_iter(runs.iter().filter_map(|run: &Vec<_>| run[row]));
        *column = Vec::from_iter((0..ROWS.len()).map(seconds));
    }
    println!("| Time until no request fails: median and range of {repeat} | Fast | Defaults |");
    println!("|---|--:|--:|");
    let (fast, defaults) = (&columns[0], &columns[1]);
    for (row, (name, _)) in ROWS.iter().enumerate() {
        println!(
            "| {name} | {} | {} |",
            cell(fast[row].clone()),
            cell(defaults[row].clone())
        );
    }
    check_limits(fast)
}

/// The example without all that Arcus sets for a shorter outage.
fn with_defaults(example: &str) -> String {
    let glusterfs = format!("  glusterfs:\n    ping-timeout: {PING_TIMEOUT}\n");
    without_agent(example).replace("  glusterfs:\n", &glusterfs)
}

/// `column` has the outages of all runs for each row, in seconds.
fn check_limits(column: &[Vec<f64>]) -> Result<()> {
    let mut above = Vec::new();
    for ((name, limit), seconds) in ROWS.iter().zip(column).filter(|it| !it.1.is_empty()) {
        let (median, limit) = (median(seconds.clone()), f64::from(*limit) / 1000.0);
        if median > limit {
            above.push(format!("{name}: {median:.1} s, with a limit of {limit} s"));
        }
    }
    ensure!(
        above.is_empty(),
        "these medians are above the limits of `arcus drill app`:\n  {}",
        above.join("\n  ")
    );
    Ok(())
}

fn cell(mut seconds: Vec<f64>) -> String {
    seconds.sort_by(f64::total_cmp);
    match (seconds.first().copied(), seconds.last().copied()) {
        (Some(least), _) if least.is_infinite() => format!("not back after {LIMIT:?}"),
        (Some(least), Some(most)) => format!("{:.1} s ({least:.1} to {most:.1})", median(seconds)),
        _ => "none".into(),
    }
}

/// The longest time in seconds between two synced writes on k2, while k3 is isolated.
fn writes(world: &World, isolation: Duration) -> Result<f64> {
    let (writer, victim) = (world.node("k2")?, world.node("k3")?);
    let program = format!(
        "end=$(($(date +%s) + {})); while [ $(date +%s) -lt $end ]; do \
         echo line | dd of=/srv/shared/bench oflag=append conv=notrunc,fsync status=none && date +%s.%N; sleep 0.1; done",
        isolation.as_secs() + 2
    );
    let times = thread::scope(|scope| {
        let times = scope.spawn(|| writer.sh(&program));
        sleep(Duration::from_secs(2));
        victim.cut()?;
        times.join().expect("writing does not panic")
    })?;
    victim.heal()?;
    let times: Vec<f64> = times.lines().map(str::parse).collect::<Result<_, _>>()?;
    let span = times
        .last()
        .zip(times.first())
        .map(|(last, first)| last - first);
    if span < Some(isolation.as_secs_f64()) {
        return Ok(f64::INFINITY);
    }
    Ok(times.windows(2).map(|it| it[1] - it[0]).fold(0.0, f64::max))
}

/// The outages of the first five rows, in seconds. Without the agent there is no ingress, and no claim.
fn requests(world: &World, is_fast: bool, nginx: bool) -> Result<Vec<Option<f64>>> {
    let users = Users::on(world, "k2")?;
    users.apply(include_str!("../../../../tests/cases/failover.yaml"))?;
    let (port, stateful) = match is_fast {
        true => (30004, "claim"),
        false => (30003, "stateful"),
    };
    let ingresses = [
        is_fast.then_some((80, HOST)),
        nginx.then_some((80, NGINX_HOST)),
    ];
    let ports = [
        &ingresses[..],
        &[30001, 30002, port].map(|it| Some((it, HOST))),
    ]
    .concat();
    if nginx {
        let words = format!("create ingress nginx --class nginx --rule '{NGINX_HOST}/*=many:80'");
        users.node.kubectl(&words)?;
    }
    if is_fast {
        users.apply(include_str!("../../../../tests/cases/additions.yaml"))?;
    }
    users.until("wait pods --all --for=condition=Ready", |_| true)?;
    for application in ["single", stateful] {
        let node = users.runs(&format!("app={application}"), "")?;
        ensure!(node == "k1", "`{application}` runs on {node}");
    }
    for (port, host) in ports.iter().flatten() {
        users.gets(*port, host, "")?;
    }
    let leaders = "-n kube-system get lease kube-controller-manager kube-scheduler -o jsonpath='{.items[*].spec.holderIdentity}'";
    eprintln!("bench: leaders: {}", users.node.kubectl(leaders)?);
    let victim = world.node("k1")?;
    world.in_network(|| {
        thread::scope(|scope| {
            let fault = Instant::now() + Duration::from_secs(5);
            let watch = |(port, host)| scope.spawn(move || outage(port, host, fault));
            let outages = Vec::from_iter(ports.iter().map(|port| port.map(watch)));
            sleep(fault.saturating_duration_since(Instant::now()));
            victim.power_off()?;
            let end = |it: thread::ScopedJoinHandle<'_, f64>| it.join().expect("no panic");
            Ok(outages.into_iter().map(|it| it.map(end)).collect())
        })
    })?
}

/// The longest time in seconds between two answers of the StatefulSet with a PVC, during this work.
fn longest_gap(world: &World, work: impl FnOnce() -> Result<()> + Send) -> Result<f64> {
    thread::scope(|scope| {
        let (work, mut last, mut longest) = (scope.spawn(work), Instant::now(), Duration::ZERO);
        while !work.is_finished() {
            longest = longest.max(last.elapsed());
            if world.in_network(|| get(30004, HOST))?.is_some() {
                last = Instant::now();
            }
            sleep(EVERY);
        }
        work.join().expect("no panic")?;
        Ok(longest.as_secs_f64())
    })
}

/// Seconds from the fault until the first answer after which no request fails. At least the longest gap between two
/// answers: a request can also be late without failing.
fn outage(port: u16, host: &str, fault: Instant) -> f64 {
    // The start of the last request that has failed. Start and end of the others.
    let seen = Mutex::new((fault, Vec::new()));
    let lock = || seen.lock().expect("no panic while held");
    thread::scope(|scope| {
        while lock().0.elapsed() < CALM && lock().0 < fault + LIMIT {
            scope.spawn(|| {
                let begun = Instant::now();
                let (page, mut seen) = (get(port, host), lock());
                match page {
                    Some(_) => seen.1.push((begun, Instant::now())),
                    None => seen.0 = seen.0.max(begun),
                }
            });
            sleep(EVERY);
        }
    });
    let (failed, answers) = &*lock();
    let later = answers.iter().filter(|(begun, _)| begun > failed);
    let first = later.map(|(_, ended)| *ended).min();
    let first = first.filter(|_| *failed < fault + LIMIT);
    let gaps = answers.windows(2).map(|it| it[1].1 - it[0].1);
    let outage = |ended: Instant| gaps.fold(ended - fault, Duration::max).as_secs_f64();
    first.map_or(f64::INFINITY, outage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_column_has_none_of_our_settings() {
        let text = with_defaults(include_str!("../../../../examples/kubernetes/cluster.yaml"));
        for key in ["\nfailover:", "\nagent:"] {
            assert!(!text.contains(key), "{text}");
        }
        assert!(text.contains("ping-timeout: 42"), "{text}");
    }

    #[test]
    fn a_median_above_its_limit_fails_but_one_slow_run_does_not() {
        let mut column = vec![vec![1.0, 500.0, 2.0]; ROWS.len()];
        check_limits(&column).unwrap();
        column[0][0] = 4.1;
        column[4] = vec![f64::INFINITY; 2];
        let error = check_limits(&column).unwrap_err().to_string();
        assert_eq!(error.lines().count(), 3, "{error}");
        assert!(
            error.contains("Ingress: 4.1 s") && error.contains("StatefulSet"),
            "{error}"
        );
    }
}
