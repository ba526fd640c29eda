//! `bench tls`: what the option `tls` of GlusterFS costs. One cluster switches it off and on in turn.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Instant;

use anyhow::Result;
use arcus_lab::{NodeSpec, Options, World};

use super::kubernetes::{prepare, run};
use super::report::median;

const CLUSTER: &str = "\
cluster: { name: tls, id: 5d0c7a1e-2b4f-4c86-9a37-e1f08b6d4c25 }
ssh: { user: root }
nodes:
  - { name: s1, address: 10.99.0.31, roles: [manage, storage] }
  - { name: s2, address: 10.99.0.32, roles: [manage, storage] }
  - { name: s3, address: 10.99.0.33, roles: [manage, storage] }
storage: { use: glusterfs, glusterfs: { brick: /data/brick, tls: SWITCH } }
";
const ROWS: [(&str, &str); 4] = [
    (
        "write 128 MiB, then sync",
        "dd if=/dev/zero of=large bs=1M count=128 conv=fsync",
    ),
    ("read them", "dd if=large of=/dev/null bs=1M iflag=direct"),
    (
        "300 synced writes of 4 KiB",
        "dd if=/dev/zero of=rows bs=4k count=300 oflag=dsync",
    ),
    (
        "create 300 small files",
        "for n in $(seq 300); do echo $n >small$n; done",
    ),
];

/// Runs the benchmark.
pub fn tls(root: &Path, repeat: u16) -> Result<()> {
    let node =
        |n: u8| NodeSpec::new(&format!("s{n}"), Ipv4Addr::new(10, 99, 0, 30 + n)).role("storage");
    let nodes = [1, 2, 3].map(node);
    // The nodes do the work, so the build of `arcus` does not matter.
    let (arcus, base, bench) = prepare(root, &nodes, false)?;
    let world = World::start(&base, &nodes, &Options::default())?;
    let client = world.node("s1")?;
    let mut times: [[Vec<f64>; 2]; ROWS.len()] = Default::default();
    for _ in 0..repeat {
        for (column, switch) in ["false", "true"].into_iter().enumerate() {
            fs::write(
                world.dir().join("cluster.yaml"),
                CLUSTER.replace("SWITCH", switch),
            )?;
            run(
                &arcus,
                &bench,
                &world,
                &[
                    "apply",
                    "--yes",
                    "--no-preflight",
                    "--no-verify",
                    "--accept",
                    "outage",
                ],
            )?;
            client.sh("mount -t glusterfs 10.99.0.31:/data /mnt")?;
            for (times, (_, line)) in times.iter_mut().zip(ROWS) {
                let begun = Instant::now();
                client.sh(&format!("cd /mnt && {line}"))?;
                times[column].push(begun.elapsed().as_secs_f64());
            }
            client.sh("rm /mnt/* && umount /mnt")?;
        }
    }
    println!("| Median of {repeat}, seconds | Without TLS | With TLS | Ratio |\n|---|--:|--:|--:|");
    for (times, (name, _)) in times.into_iter().zip(ROWS) {
        let [plain, tls] = times.map(median);
        println!("| {name} | {plain:.2} | {tls:.2} | {:.1} |", tls / plain);
    }
    world.stop()
}
