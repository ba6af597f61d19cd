//! Measures how long a changed layer of a large image takes until it runs on three hosts, over a slow line: with
//! mesoform, through Debian's registry, and with `docker save | ssh docker load`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use std::time::{Duration, Instant};

use mesoform_benches::{Sample, Table, peak_memory, runs};
use mesoform_tests::{Host, Rig};

const INVENTORY: &str = "[masters]\nh[1:3]\n[agents]\nh[1:3]\n";
const RATE: &str = "20mbit";
const CHANGED_BYTES: u32 = 5_000_000;
const TIMEOUT: Duration = Duration::from_secs(1800);
const APP: &str = "{id: web, instances: 3, cpus: 0.1, mem: 32, cmd: 'echo up | exec serve $PORT0', constraints: [[hostname, UNIQUE]], \
    container: {docker: {image: web}}, upgradeStrategy: {minimumHealthCapacity: 0}, taskKillGracePeriodSeconds: 1, healthChecks: [{protocol: TCP}]}";

fn main() {
    let Some(rig) = Rig::new("bench images") else { return };
    let _base = rig.start_registry();
    let [laptop, hosts @ ..] = &rig.docker_hosts(["laptop", "h1", "h2", "h3"]);
    let registry = rig.start_registry_on(&hosts[0]);
    let megabytes: u64 = std::env::var("MEGABYTES").map_or(300, |text| text.parse().unwrap());
    laptop
        .run(&format!(
            "docker pull -q example/webapp:v1 && mkdir /large /src && cd /large && \
             head -c $(({megabytes}000000 - $(docker image inspect -f '{{{{.Size}}}}' example/webapp:v1))) /dev/urandom >data && \
             printf 'FROM example/webapp:v1\\nCOPY data /\\n' >Dockerfile && docker build -q -t large . && \
             printf 'FROM large\\nCOPY code /\\n' >/src/Dockerfile"
        ))
        .expect_success();
    let build = || {
        let script = format!(
            "head -c {CHANGED_BYTES} /dev/urandom >/src/code && docker build -q -t web -t {registry}/web /src"
        );
        laptop.run(&script).expect_success();
    };
    laptop.lend_engine(rig.dir(), "docker");
    std::fs::write(rig.dir().join("web.yml"), APP).unwrap();
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();

    let deploy = ["app", "deploy", "web.yml", "--push", "-i", "cluster.ini"];
    let with_mesoform = || {
        let mut command = rig.start_mesoform_beside(laptop, &deploy);
        let mut memory = 0;
        while command.is_running() {
            memory = memory.max(peak_memory(&command.pid().to_string()));
            std::thread::sleep(Duration::from_millis(20));
        }
        command.wait(TIMEOUT).expect_success();
        memory
    };
    let with_registry = || {
        laptop.run(&format!("docker push -q {registry}/web")).expect_success();
        on_all(hosts, |host| {
            drop(
                host.run(&format!(
                    "docker run --rm --pull always --network host {registry}/web true"
                ))
                .expect_success(),
            )
        });
    };
    let with_ssh = |host: &Host| {
        let ssh = format!(
            "ssh -F none -i {} -o UserKnownHostsFile={} root@{}",
            rig.key().display(),
            rig.known_hosts().display(),
            host.address()
        );
        let script = format!(
            "docker save web | {ssh} 'docker load && docker run --rm --network host web true'"
        );
        rig.start("sh", &["-c", &script]).wait(TIMEOUT).expect_success();
    };
    build();
    let memory = with_mesoform();
    with_registry();

    rig.slow_uplink(RATE);
    laptop.slow_uplink(RATE);
    let [mut ours, mut pushing, mut exporting, mut by_registry, mut by_ssh] =
        [(); 5].map(|()| Sample::default());
    let time = |sample: &mut Sample, work: &dyn Fn()| {
        build();
        let start = Instant::now();
        work();
        sample.add(start.elapsed());
    };
    for _ in 0..runs(5) {
        time(&mut ours, &|| _ = with_mesoform());
        time(&mut pushing, &|| {
            let push = ["image", "push", "web", "-i", "cluster.ini"];
            rig.start_mesoform_beside(laptop, &push).wait(TIMEOUT).expect_success();
        });
        time(&mut exporting, &|| drop(rig.mesoform(&deploy).expect_success()));
        time(&mut by_registry, &with_registry);
    }
    time(&mut by_ssh, &|| on_all(hosts, with_ssh));
    let mut table = Table::default();
    table.row("mesoform app deploy --push", &ours, "");
    table.row("  of which: image push", &pushing, "");
    table.row("the same with a remote engine", &exporting, "");
    table.row(
        "docker push, docker run on each host",
        &by_registry,
        format!("{:.2} times mesoform", by_registry.ratio(&ours)),
    );
    table.row(
        "docker save | ssh docker load",
        &by_ssh,
        format!("{:.1} times mesoform", by_ssh.ratio(&ours)),
    );
    table.print();
    let of_service = |name| {
        hosts
            .iter()
            .map(|host| {
                host.run(&format!(
                    "grep VmHWM /proc/$(systemctl show -P MainPID mesoform-{name})/status"
                ))
                .text()
                .split_whitespace()
                .nth(1)
                .unwrap()
                .parse::<u64>()
                .unwrap()
            })
            .max()
            .unwrap()
            / 1024
    };
    println!(
        "peak memory with {megabytes} MB, in MiB: command {}, scheduler {}, agent {}",
        memory / 1024,
        of_service("scheduler"),
        of_service("agent")
    );
}

fn on_all(hosts: &[Host], work: impl Fn(&Host) + Sync) {
    std::thread::scope(|scope| hosts.iter().for_each(|host| drop(scope.spawn(|| work(host)))));
}
