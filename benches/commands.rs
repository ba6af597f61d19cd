//! Measures how long one host takes to start 300 commands, with the local cluster and with Nomad's driver `raw_exec`.
//! Each run has its own namespaces, without a route out and without the host's `/run`. All processes end with them.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{Sample, Table, runs};
use serde_json::json;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const COMMANDS: u64 = 300;
const TIMEOUT: Duration = Duration::from_secs(300);
/// Both programs run as an ordinary user, so that neither changes the host's cgroups.
const SETUP: &str = r#"ip link set lo up && mount -t tmpfs tmpfs /run && exec unshare --map-user=65534 --map-group=65534 "$@""#;
const NOMAD_SETTINGS: &str = r#"
bind_addr = "127.0.0.1"
disable_update_check = true
advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
consul { auto_advertise = false, server_auto_join = false, client_auto_join = false }
server { enabled = true, bootstrap_expect = 1 }
client {
  enabled = true
  network_interface = "lo"
  cpu_total_compute = 10000
  gc_max_allocs = 1000
  options {
    "driver.allowlist" = "raw_exec"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
  }
}
plugin "raw_exec" { config { enabled = true } }
"#;

fn main() {
    if let [_, program, dir] = &Vec::from_iter(std::env::args())[..] {
        return measure(program == "Nomad", Path::new(dir));
    }
    let mut results = ["mesoform", "Nomad"].map(|program| (program, Sample::default(), 0));
    for _ in 0..runs(3) {
        for (program, sample, memory) in &mut results {
            let time;
            (time, *memory) = measure_in_namespaces(program);
            sample.add(time);
        }
    }
    let mut table = Table::default();
    for (program, sample, memory) in &results {
        let remark = format!("{memory} KiB for each executor");
        table.row(format!("{program}: {COMMANDS} commands run"), sample, remark);
    }
    table.print();
    println!("Nomad takes {:.1} times as long (goal: 5)", results[1].1.ratio(&results[0].1));
}

fn measure_in_namespaces(program: &str) -> (Duration, u64) {
    let dir = tempfile::tempdir().unwrap();
    // `unshare` ignores the signals that interrupt this bench.
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL", "unshare"]);
    command.args(["--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"]);
    command.args(["sh", "-c", SETUP, "sh"]).arg(std::env::current_exe().unwrap());
    let output = command.arg(program).arg(dir.path()).stderr(Stdio::inherit()).output().unwrap();
    let log = fs::read_to_string(dir.path().join("log")).unwrap_or_default();
    assert!(output.status.success(), "{program} has failed:\n{log}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Prints the time, and the memory of an executor.
fn measure(is_nomad: bool, dir: &Path) {
    let binary = std::env::var_os(if is_nomad { "NOMAD" } else { "MESOFORM_BIN" });
    let mut command = Command::new(binary.expect("NOMAD and MESOFORM_BIN name the binaries"));
    if is_nomad {
        fs::write(dir.join("nomad.hcl"), NOMAD_SETTINGS).unwrap();
        command.args(["agent", "-config", "nomad.hcl", "-data-dir"]);
    } else {
        command.args(["up", "--data-dir"]);
    }
    let log = File::create(dir.join("log")).unwrap();
    command.arg(dir.join("data")).current_dir(dir).env("HOME", dir).env("TMPDIR", dir);
    let mut server = command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
    let mut start = |name: &str, count: u64| {
        let (began, started) = (Instant::now(), dir.join(name));
        let script = format!("echo >>{}; exec sleep 1000", started.display());
        let mut wait = |pause| {
            assert!(began.elapsed() < TIMEOUT && server.try_wait().unwrap().is_none());
            std::thread::sleep(Duration::from_millis(pause));
        };
        while !submit(is_nomad, name, &script, count) {
            wait(200);
        }
        while fs::metadata(&started).map_or(0, |file| file.len()) < count {
            wait(5);
        }
        began.elapsed()
    };
    start("first", 1);
    println!("{}", json!([start("measured", COMMANDS), executor_memory()]));
    server.kill().unwrap();
    server.wait().unwrap();
}

fn submit(is_nomad: bool, name: &str, script: &str, count: u64) -> bool {
    let (url, body) = if is_nomad {
        let task = json!({
            "Name": name, "Driver": "raw_exec", "Config": { "command": "/bin/sh", "args": ["-c", script] },
            "Resources": { "CPU": 1, "MemoryMB": 16 }, "LogConfig": { "MaxFiles": 1, "MaxFileSizeMB": 1 },
        });
        let group = json!({ "Name": name, "Count": count, "EphemeralDisk": { "SizeMB": 10 }, "Tasks": [task] });
        ("127.0.0.1:4646/v1/jobs", json!({ "Job": { "ID": name, "TaskGroups": [group] } }))
    } else {
        let app =
            json!({ "id": name, "cmd": script, "instances": count, "cpus": 0.001, "mem": 16 });
        ("127.0.0.1:8080/v2/apps", app)
    };
    let mut curl = Command::new("curl");
    curl.args(["--fail", "--noproxy", "*", "--max-time", "60", "--json", &body.to_string(), url]);
    curl.output().unwrap().status.success()
}

/// The median of the anonymous memory of all executors, in KiB.
fn executor_memory() -> u64 {
    let of_executor = |process: fs::DirEntry| {
        let read = |name| fs::read_to_string(process.path().join(name)).ok();
        read("cmdline").filter(|words| words.split('\0').nth(1) == Some("executor"))?;
        read("smaps_rollup")?.split_once("Anonymous:")?.1.split_whitespace().next()?.parse().ok()
    };
    let mut sizes: Vec<u64> =
        fs::read_dir("/proc").unwrap().flatten().filter_map(of_executor).collect();
    sizes.sort_unstable();
    sizes[sizes.len() / 2]
}
