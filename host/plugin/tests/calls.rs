//! Tests of plugin calls: a correct plugin works, and a harmful one is stopped with a clear error.

use std::time::{Duration, Instant};

use crate::support::{Bench, Guest, NOTHING, Parrot, ask, echo, input, problem};
use arcus_contract::{
    checks::GoalInput,
    facts::{Answer, Request},
    inputs::RequirementSet,
};
use arcus_plugin::{Asker, CallError, Export, Failure, Kind, Level, Plugin, ProbeBatch, code_of};

fn broken(failure: Failure) -> CallError {
    match failure {
        Failure::Call(error) => *error,
        Failure::Problems(problems) => panic!("the plugin reported problems: {problems:?}"),
    }
}

async fn fails(plugin: &Plugin) -> CallError {
    broken(
        plugin
            .plan(Parrot, &input())
            .await
            .expect_err("the call of a harmful plugin fails"),
    )
}

#[tokio::test]
async fn plugin_gets_answers_to_its_probes() {
    let plugin = Bench::new().load(&Guest::new(&echo())).await;
    assert_eq!(plugin.name(), "storage-tried");
    for _ in 0..2 {
        let desired = plugin.plan(Parrot, &input()).await.unwrap();
        assert_eq!(desired.steps, []);
        assert_eq!(
            desired.warnings,
            [problem("parrot", "storage-tried asks n1")]
        );
    }
    assert!(
        plugin
            .verify(Parrot, &input())
            .await
            .unwrap()
            .checks
            .is_empty()
    );
}

#[tokio::test]
async fn offer_cannot_probe_nodes() {
    let plugin = Bench::new()
        .load(&Guest::new(&format!("{} (unreachable)", ask(1))).more(""))
        .await;
    // `offer` of this plugin probes, then traps. The trap shows that it got an answer.
    assert_eq!(
        broken(plugin.offer_storage(&input()).await.unwrap_err()).kind,
        Kind::Trap
    );
    // This plugin writes the code of the problem into the offer's field `source`, at byte 12 of the result.
    let body = format!(
        "{} (i32.store offset=12 (i32.const {NOTHING}) (i32.load offset=8 (i32.load (i32.const 512))))
         (i32.store offset=16 (i32.const {NOTHING}) (i32.load offset=12 (i32.load (i32.const 512)))) (i32.const {NOTHING})",
        ask(1)
    );
    let plugin = Bench::new().load(&Guest::new(&body)).await;
    assert_eq!(
        plugin.offer_storage(&input()).await.unwrap().source,
        "ask.not-now"
    );
}

#[tokio::test]
async fn only_a_storage_that_exports_disks_offers_them() {
    // `ok`, and at byte 4 `some`.
    let body =
        format!("(i32.store8 offset=4 (i32.const {NOTHING}) (i32.const 1)) (i32.const {NOTHING})");
    let bench = Bench::new();
    let plugin = bench.load(&Guest::new(&body)).await;
    assert_eq!(plugin.offer_disks(&input()).await.unwrap(), None);
    let mut guest = Guest::new(&body);
    guest.also.push(("disks", "offer"));
    let plugin = bench.load(&guest).await;
    assert!(plugin.offer_disks(&input()).await.unwrap().is_some());
}

#[tokio::test]
async fn denied_probes_never_reach_the_nodes() {
    struct Never;
    #[async_trait::async_trait]
    impl Asker for Never {
        async fn ask(&self, _: &str, _: Vec<Request>) -> Vec<Answer> {
            panic!("asked")
        }
    }
    let mut bench = Bench::new();
    bench.options.permit =
        std::sync::Arc::new(|manifest, _| Err(problem("node.denied", &manifest.name)));
    let plugin = bench.load(&Guest::new(&echo())).await;
    let desired = plugin.plan(Never, &input()).await.unwrap();
    assert_eq!(desired.warnings, [problem("node.denied", "storage-tried")]);
}

#[tokio::test]
async fn panic_in_the_asker_loses_only_the_answer() {
    struct Panics;
    #[async_trait::async_trait]
    impl Asker for Panics {
        async fn ask(&self, _: &str, _: Vec<Request>) -> Vec<Answer> {
            panic!("on purpose")
        }
    }
    let plugin = Bench::new().load(&Guest::new(&echo())).await;
    assert_eq!(
        plugin.plan(Panics, &input()).await.unwrap().warnings[0].code,
        "ask.lost"
    );
}

#[tokio::test]
async fn calling_a_function_of_another_concern_fails() {
    let plugin = Bench::new().load(&Guest::new(&echo())).await;
    let error = broken(plugin.offer_network(&input()).await.unwrap_err());
    assert_eq!(
        (error.kind, code_of(&error).as_str(), error.export),
        (Kind::Missing, "plugin.missing", Export::OfferNetwork)
    );
}

#[tokio::test]
async fn functions_that_a_plugin_does_not_export_have_empty_results() {
    let plugin = Bench::new()
        .load(&Guest::new("(unreachable)").required_only())
        .await;
    let input = input();
    assert_eq!(
        plugin.requirements(&input).await.unwrap(),
        RequirementSet::default()
    );
    plugin.check_offers(&input).await.unwrap();
    assert_eq!(plugin.pending(Parrot, &input).await.unwrap(), []);
    assert_eq!(plugin.drills(Parrot, &input).await.unwrap(), []);
    for desired in [
        plugin.repair(Parrot, &input).await,
        plugin.remove_node(Parrot, &input, "n1").await,
    ] {
        assert_eq!(desired.unwrap().steps, []);
    }
}

#[tokio::test]
async fn the_plugin_of_release_6_repairs() {
    let built = include_bytes!(
        "../../../tests/fixtures/release-6/plugins/cluster/plugins/network-mesh.wasm"
    );
    let sandbox = Bench::new().sandbox();
    let source = arcus_plugin::Source::Bytes("mesh", built);
    let plugin = sandbox.load(source).await.unwrap();
    let mut input = input();
    input.config = r#"{"pods": "10.244.0.0/16", "strict": true}"#.into();
    input.requirements.pods = Some(arcus_contract::inputs::PodNodes {
        nodes: vec!["n1".into()],
        cni_directory: "/etc/cni/net.d".into(),
        cni_programs: "/opt/cni/bin".into(),
    });
    let steps = plugin.repair(Parrot, &input).await.unwrap().steps;
    assert_eq!(steps.len(), 1, "{steps:?}");
    assert!(steps[0].title.ends_with("the forwarding"));
}

#[tokio::test]
async fn error_without_a_problem_breaks_the_contract() {
    let plugin = Bench::new().load(&Guest::new(&echo())).await;
    let error = broken(plugin.drills(Parrot, &input()).await.unwrap_err());
    assert_eq!(error.kind, Kind::Output);
}

#[tokio::test]
async fn every_goal_needs_a_result() {
    let plugin = Bench::new().load(&Guest::new(&echo())).await;
    assert!(
        plugin
            .evaluate_goals(&input(), &[], &[])
            .await
            .unwrap()
            .is_empty()
    );
    let case = GoalInput {
        step: "s".into(),
        expect: "e".into(),
        observations: vec![],
    };
    let error = plugin
        .evaluate_goals(&input(), &[case], &[])
        .await
        .unwrap_err();
    assert_eq!(
        (error.kind, error.message.as_str()),
        (Kind::Output, "returned 0 verdicts for 1 goals")
    );
}

#[tokio::test]
async fn endless_loop_is_stopped_by_the_processor_limit() {
    let mut bench = Bench::new();
    bench.options.limits.cpu = Duration::from_millis(100);
    let plugin = bench
        .load(&Guest::new("(loop $for_ever (br $for_ever)) (unreachable)"))
        .await;
    let error = fails(&plugin).await;
    assert_eq!(
        (error.kind, code_of(&error).as_str()),
        (Kind::Hang, "plugin.hang")
    );
    assert_eq!(
        error.message,
        "it exceeded its limit of 0.1 s of processor time"
    );
    // The limit applies to each call.
    assert_eq!(fails(&plugin).await.kind, Kind::Hang);
}

#[tokio::test]
async fn busy_plugin_does_not_block_other_tasks() {
    let mut bench = Bench::new();
    bench.options.limits.cpu = Duration::from_secs(1);
    let plugin = bench
        .load(&Guest::new("(loop $for_ever (br $for_ever)) (unreachable)"))
        .await;
    // Both run on one thread: if the plugin did not yield, the timer would be late.
    let spins = tokio::spawn(async move { fails(&plugin).await });
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert!(!spins.is_finished());
    assert_eq!(spins.await.unwrap().kind, Kind::Hang);
}

#[tokio::test]
async fn waiting_for_nodes_uses_no_processor_time() {
    struct Slow;
    #[async_trait::async_trait]
    impl Asker for Slow {
        async fn ask(&self, plugin: &str, requests: Vec<Request>) -> Vec<Answer> {
            tokio::time::sleep(Duration::from_millis(300)).await;
            Parrot.ask(plugin, requests).await
        }
    }
    let mut bench = Bench::new();
    bench.options.limits.cpu = Duration::from_millis(100);
    let plugin = bench.load(&Guest::new(&echo())).await;
    assert_eq!(plugin.plan(Slow, &input()).await.unwrap().warnings.len(), 1);
}

#[tokio::test]
async fn call_without_an_answer_times_out() {
    struct Silent;
    #[async_trait::async_trait]
    impl Asker for Silent {
        async fn ask(&self, _: &str, _: Vec<Request>) -> Vec<Answer> {
            std::future::pending().await
        }
    }
    let mut bench = Bench::new();
    bench.options.limits.wall = Duration::from_millis(200);
    let plugin = bench.load(&Guest::new(&echo())).await;
    let error = broken(plugin.plan(Silent, &input()).await.unwrap_err());
    assert_eq!(
        (error.kind, error.message.as_str()),
        (Kind::Hang, "it timed out after 0.2 s")
    );
}

#[tokio::test]
async fn number_of_probe_calls_is_limited() {
    let mut bench = Bench::new();
    bench.options.limits.asks = 5;
    let plugin = bench.load(&Guest::new(&format!("{} (loop $for_ever (call $ask (local.get $requests) (i32.const 1) (i32.const 512)) (br $for_ever)) (unreachable)", ask(1)))).await;
    let error = fails(&plugin).await;
    assert_eq!(
        (error.kind, error.message.as_str()),
        (
            Kind::Asks,
            "it called `observe.ask` more than 5 times in one call"
        )
    );
}

#[tokio::test]
async fn number_of_probes_is_limited() {
    let mut bench = Bench::new();
    bench.options.limits.requests = 99;
    let plugin = bench
        .load(&Guest::new(&format!("{} (i32.const {NOTHING})", ask(100))))
        .await;
    let error = fails(&plugin).await;
    assert_eq!(
        (error.kind, error.message.as_str()),
        (Kind::Asks, "it sent more than 99 probes in one call")
    );
    bench.options.limits.requests = 100;
    let plugin = bench
        .load(&Guest::new(&format!("{} (i32.const {NOTHING})", ask(100))))
        .await;
    assert!(plugin.plan(Parrot, &input()).await.is_ok());
}

#[tokio::test]
async fn memory_is_limited() {
    let plugin = Bench::new()
        .load(&Guest::new(
            "(loop $more (drop (memory.grow (i32.const 16))) (br $more)) (unreachable)",
        ))
        .await;
    let error = fails(&plugin).await;
    assert_eq!(
        (error.kind, code_of(&error).as_str()),
        (Kind::Memory, "plugin.memory")
    );
    assert!(
        error
            .message
            .starts_with("it needs 134348800 bytes of memory, but the limit is 134217728"),
        "{}",
        error.message
    );
}

#[tokio::test]
async fn too_large_initial_table_fails_the_first_call() {
    let guest = Guest::new("(i32.const 1024)").more("(table 200000 funcref)");
    let error = fails(&Bench::new().load(&guest).await).await;
    assert_eq!(error.kind, Kind::Memory, "{error}");
}

#[tokio::test]
async fn endless_recursion_is_stopped() {
    let guest = Guest::new("(call $deep (i32.const 1))").more(
        "(func $deep (param $n i32) (result i32) (i32.add (local.get $n) (call $deep (i32.add (local.get $n) (i32.const 1)))))",
    );
    let error = fails(&Bench::new().load(&guest).await).await;
    assert_eq!(
        (error.kind, code_of(&error).as_str()),
        (Kind::Stack, "plugin.stack")
    );
    assert!(error.backtrace[0].contains("deep"), "{:?}", error.backtrace);
}

#[tokio::test]
async fn excess_log_lines_are_dropped_and_counted() {
    let bench = Bench::new();
    let guest = Guest::new(
        "(local $i i32)
         (loop $flood
           (call $emit (i32.const 1) (i32.const 0) (i32.const 65536))
           (local.set $i (i32.add (local.get $i) (i32.const 1)))
           (br_if $flood (i32.lt_u (local.get $i) (i32.const 3000))))
         (i32.const 1024)",
    );
    bench
        .load(&guest)
        .await
        .plan(Parrot, &input())
        .await
        .unwrap();
    let logs = bench.logs.lock().unwrap();
    assert_eq!(logs.len(), 1001);
    assert!(
        logs[..1000]
            .iter()
            .all(|line| line.message.len() == 4096 && line.level == Level::Info)
    );
    assert_eq!(logs[1000].message, "2000 more lines were dropped");
}

#[tokio::test]
async fn panic_message_is_reported() {
    let bench = Bench::new();
    // Log so many lines first that the log is full when the panic message follows.
    let guest = Guest::new(
        "(local $i i32)
         (loop $flood
           (call $emit (i32.const 0) (i32.const 0) (i32.const 1))
           (local.set $i (i32.add (local.get $i) (i32.const 1)))
           (br_if $flood (i32.lt_u (local.get $i) (i32.const 1000))))
         (call $emit (i32.const 2) (i32.const 32) (i32.const 33))
         (call $boom) (i32.const 1024)",
    )
    .more(
        r#"(data (i32.const 32) "panic: at src/lib.rs:5:9: no peer") (func $boom (unreachable))"#,
    );
    let error = fails(&bench.load(&guest).await).await;
    assert_eq!(
        (error.kind, code_of(&error).as_str()),
        (Kind::Trap, "plugin.trap")
    );
    assert_eq!(
        error.panic.as_deref(),
        Some("panic: at src/lib.rs:5:9: no peer")
    );
    assert_eq!(
        error.to_string(),
        "plugin `storage-tried` failed in `lifecycle.plan`: panic: at src/lib.rs:5:9: no peer"
    );
    assert_eq!(
        error.backtrace[..2],
        ["boom", "plan"],
        "{:?}",
        error.backtrace
    );
}

/// A plan of a thousand steps that all use the same 32 MiB text: 1 MB in the plugin, 32 GB if it was copied.
#[tokio::test]
async fn too_large_plan_is_refused_before_it_is_copied() {
    let guest = Guest::new(
        "(local $i i32) (local $steps i32) (local $step i32)
         (drop (memory.grow (i32.const 600)))
         (local.set $steps (call $alloc (i32.const 0) (i32.const 0) (i32.const 8) (i32.mul (global.get $stride) (i32.const 1000))))
         (loop $each
           (local.set $step (i32.add (local.get $steps) (i32.mul (local.get $i) (global.get $stride))))
           (i32.store (local.get $step) (i32.const 4194304))
           (i32.store offset=4 (local.get $step) (i32.const 33554432))
           (local.set $i (i32.add (local.get $i) (i32.const 1)))
           (br_if $each (i32.lt_u (local.get $i) (i32.const 1000))))
         (i32.store offset=4 (i32.const 1024) (local.get $steps))
         (i32.store offset=8 (i32.const 1024) (i32.const 1000))
         (i32.const 1024)",
    );
    let plugin = Bench::new().load(&guest).await;
    let before = Instant::now();
    let error = fails(&plugin).await;
    assert_eq!(
        (error.kind, code_of(&error).as_str()),
        (Kind::Output, "plugin.output")
    );
    assert_eq!(error.message, "its result is too large");
    assert!(before.elapsed() < Duration::from_secs(30));
}

#[tokio::test]
async fn number_of_steps_is_limited() {
    let mut bench = Bench::new();
    bench.options.limits.steps = 10;
    let guest = Guest::new(
        "(i32.store offset=4 (i32.const 1024)
           (call $alloc (i32.const 0) (i32.const 0) (i32.const 8) (i32.mul (global.get $stride) (i32.const 11))))
         (i32.store offset=8 (i32.const 1024) (i32.const 11))
         (i32.const 1024)",
    );
    let error = fails(&bench.load(&guest).await).await;
    assert_eq!(
        (error.kind, error.message.as_str()),
        (Kind::Output, "its plan has 11 steps, of 10 at most")
    );
}

#[tokio::test]
async fn invalid_results_are_refused() {
    for (what, body) in [
        ("result is neither", "(i32.store8 (i32.const 1024) (i32.const 7)) (i32.const 1024)"),
        ("list beyond memory", "(i32.store offset=4 (i32.const 1024) (i32.const 8)) (i32.store offset=8 (i32.const 1024) (i32.const 1000000)) (i32.const 1024)"),
        ("pointer beyond memory", "(i32.const 0x7ffffff0)"),
        ("unaligned", "(i32.const 1025)"),
        (
            "text is not UTF-8",
            "(i32.store8 (i32.const 3000) (i32.const 0xff))
             (i32.store offset=12 (i32.const 1024) (i32.const 4096)) (i32.store offset=16 (i32.const 1024) (i32.const 1))
             (i32.store (i32.const 4096) (i32.const 3000)) (i32.store offset=4 (i32.const 4096) (i32.const 1))
             (i32.const 1024)",
        ),
    ] {
        let error = fails(&Bench::new().load(&Guest::new(body)).await).await;
        assert_eq!(error.kind, Kind::Output, "{what}: {error}");
    }
}

#[tokio::test]
async fn trapped_plugin_does_not_delay_the_others() {
    use std::sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    };
    struct Count(AtomicUsize);
    #[async_trait::async_trait]
    impl arcus_plugin::Fetch for Count {
        async fn fetch(&self, wanted: Vec<arcus_plugin::Wanted>) -> Vec<Answer> {
            self.0.fetch_add(wanted.len(), Ordering::SeqCst);
            wanted
                .iter()
                .map(|_| Err(problem("fetched", "once")))
                .collect()
        }
    }
    let bench = Bench::new();
    let good = bench.load(&Guest::new(&echo())).await;
    let bad = bench.load(&Guest::new("(unreachable)")).await;
    let count = Arc::new(Count(AtomicUsize::new(0)));
    let batch = ProbeBatch::new(count.clone());
    let (first, second, third) = (batch.handle(), batch.handle(), batch.handle());
    let input = input();
    let (a, b, c) = tokio::join!(
        good.plan(first, &input),
        bad.plan(second, &input),
        good.plan(third, &input)
    );
    assert_eq!(broken(b.unwrap_err()).kind, Kind::Trap);
    for desired in [a.unwrap(), c.unwrap()] {
        assert_eq!(desired.warnings, [problem("fetched", "once")]);
    }
    assert_eq!((batch.fetches(), count.0.load(Ordering::SeqCst)), (1, 1));
}
