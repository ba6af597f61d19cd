//! Limits of tasks, checked in the same way for plain processes and containers. Parts of the tests
//! `apps_are_checked_long`, `containers_fail_long`, `podman_runs_long` and `tasks_are_confined_long`.

use mesoform_tests::{App, Cluster, Host, Rig};
use serde_json::{Value, json};

/// Starts processes until it cannot start another one, and keeps them.
const FORK_LOOP: &str =
    "cd $MESOS_SANDBOX; mkfifo pipe; (while :; do read line <pipe & done); exec sleep 10000";
/// Uses more than its share of a CPU. The variable only marks the command line for `pgrep`.
const BUSY_LOOP: &str = "limited=yes; while :; do :; done";
/// Prints the CPU time of the cgroup's processes in hundredths of a second, and then the periods of its CPU quota.
const MEASURE_CPU: &str = "\
    sed 's|.*|/proc/&/stat|' cgroup.procs | xargs awk '{ sum += $14 + $15 } END { print \"time\", sum }'; \
    grep -w -e nr_periods -e nr_throttled cpu.stat";

/// Checks that tasks cannot use more processes and CPU time than their limits, while others continue. `container`: the
/// apps' `container` field, or null for plain processes.
pub fn tasks_stay_within_limits(rig: &Rig, cluster: &Cluster<'_>, host: &Host, container: &Value) {
    let other = cluster.create_web("/other", 1);
    // The web server starts a process for each request.
    let prober = other.probe(&other.expect_responding(1));
    processes_are_limited(rig, cluster, host, container);
    other.scale(2).expect_status(200);
    other.expect_responding(2);
    cluster.app("/forks").remove();
    cpu_time_is_limited(rig, cluster, host, container);
    prober.expect_all_answered();
    other.remove();
}

fn processes_are_limited(rig: &Rig, cluster: &Cluster<'_>, host: &Host, container: &Value) {
    // The processes need about 900 MiB.
    let definition = json!({ "mem": 1536, "cmd": FORK_LOOP, "container": container });
    let app = cluster.create_app("/forks", &definition);
    let tasks = app.expect_running(1);
    let events = app.expect("the task has reached its process limit", |_| {
        let events = run_in_cgroup(host, "pids", "mkfifo [p]ipe", "cat pids.max pids.events")?;
        (!events.ends_with("max 0")).then_some(events)
    });
    assert!(events.starts_with("4096\n"), "{events}");
    assert_eq!(app.expect_running(1), tasks);
    rig.log("a task has used up its processes, and others continue");
}

fn cpu_time_is_limited(rig: &Rig, cluster: &Cluster<'_>, host: &Host, container: &Value) {
    let limits = json!({ "cpus": 0.1 });
    let definition = json!({ "cmd": BUSY_LOOP, "resourceLimits": limits, "container": container });
    let app = cluster.create_app("/computes", &definition);
    let (periods, time) = app.expect("the task was throttled", |_| {
        let measured = run_in_cgroup(host, "cpu", "[l]imited=yes", MEASURE_CPU)?;
        let number = |name: &str| -> Option<u64> {
            let mut lines = measured.lines();
            lines.find_map(|line| line.strip_prefix(name)?.trim().parse().ok())
        };
        let (periods, throttled) = (number("nr_periods")?, number("nr_throttled")?);
        (throttled >= 10).then_some((periods, number("time")?))
    });
    // A period lasts 0.1 s. The task may use 1 hundredth of a second in each; with a whole CPU, it would use 10.
    assert!(time < 5 * periods, "{time} hundredths of a second in {periods} periods");
    rig.log("a task has used up its CPU time, and others continue");
    app.remove();
}

/// Runs a command in the cgroup folder of the task whose command line matches `pattern`. The
/// pattern must not match its own text, or `pgrep` would find the shell that runs it.
/// `controller` selects the hierarchy on cgroup v1.
fn run_in_cgroup(host: &Host, controller: &str, pattern: &str, command: &str) -> Option<String> {
    let run = host.run(&format!(
        "groups=/proc/$(pgrep -nf '{pattern}')/cgroup && \
         v1=$(sed -n 's|^[0-9]*:[^:]*\\b{controller}\\b[^:]*:|/{controller}|p' $groups) && \
         v2=$(sed -n 's|^0::||p' $groups) && cd /sys/fs/cgroup${{v1:-$v2}} && {{ {command}; }}"
    ));
    run.success().then(|| run.text().to_owned())
}

/// Checks that tasks end when one of their processes runs out of memory, in containers and without.
pub fn memory_runs_out(rig: &Rig, cluster: &Cluster<'_>) {
    let container = json!({ "type": "DOCKER", "docker": { "image": "rig/hungry:1" } });
    // The outer shell survives the OOM killer, but the task must end anyway.
    let child = "(all=0123456789abcdef; while :; do all=$all$all; done); sleep 1000";
    let apps = [
        ("/container", json!({ "mem": 32, "cmd": child, "container": container })),
        // The task runs for a second. Then its only process runs out of memory, which ends the
        // container.
        ("/alone", json!({ "mem": 32, "cmd": "sleep 1; exec hungry", "container": container })),
        ("/command", json!({ "mem": 32, "cmd": child })),
    ];
    let apps: Vec<App<'_>> =
        apps.iter().map(|(id, definition)| cluster.create_app(id, definition)).collect();
    for app in apps {
        app.expect_failure("memory");
        app.remove();
    }
    rig.log("tasks that ran out of memory are reported");
}
