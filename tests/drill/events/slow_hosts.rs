//! Events in which a neighbour is slow or away, but not dead. Their cluster has three masters.

use mesoform_tests::{Host, eventually};
use serde_json::json;
use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::site::{Site, TIMEOUT};

const ENGINE_OUTAGE: Duration = Duration::from_secs(180);
const SLOW_TIME: Duration = Duration::from_secs(60);
/// Only with version 1 of cgroups, where a test host cannot limit its own units.
const CPU_GROUPS: &str = "/sys/fs/cgroup/cpu";
/// Percent of a core, for the services of a master.
const QUOTAS: [(&str, u32); 3] = [("quorum", 4), ("master", 2), ("scheduler", 4)];

pub fn stopped_docker(site: &Site<'_>) {
    without_docker(site, "systemctl stop docker.socket docker", "systemctl start docker");
}

pub fn hung_docker(site: &Site<'_>) {
    without_docker(site, "kill -STOP $(cat /run/docker.pid)", "kill -CONT $(cat /run/docker.pid)");
}

fn without_docker(site: &Site<'_>, stop: &str, start: &str) {
    let (host, before) = (&site.hosts[3], site.cluster.app("/db").tasks());
    host.run(stop).expect_success();
    sleep(ENGINE_OUTAGE);
    site.expect_problem(&["a2", "cannot start containers", "systemctl restart docker"]);
    host.run(start).expect_success();
    site.wait_until_well();
    assert_eq!(site.cluster.app("/db").tasks(), before);
}

pub fn slow_sync(site: &Site<'_>) {
    let pids = Vec::from_iter(site.masters().map(|host| outer_pid(host, "quorum"))).join(",");
    let line = format!(
        "-qq -f -o /dev/null -p {pids} -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_exit=2000000"
    );
    let tracer = site.rig.start("strace", &Vec::from_iter(line.split(' ')));
    make_changes(site);
    site.cluster.status().expect_output("is slow: an fsync takes up to 2.");
    tracer.interrupt();
    tracer.wait(TIMEOUT);
}

pub fn cpu_quota(site: &Site<'_>) {
    let _quotas = Vec::from_iter(site.masters().map(Quota::set));
    make_changes(site);
}

pub fn crash_without_majority(site: &Site<'_>) {
    site.masters().skip(1).for_each(|host| host.service("quorum").stop());
    let host = &site.hosts[2];
    let count = || host.run("docker ps -q").text().lines().count();
    let before = count();
    host.run("docker kill $(docker ps -q)").expect_success();
    let time = eventually("the instances run again", TIMEOUT, || count() == before);
    site.remark.set(Some(format!("restarted after {:.1} s", time.as_secs_f32())));
    for host in site.masters() {
        host.run("systemctl start mesoform-quorum").expect_success();
    }
    eventually("the restart is reported", TIMEOUT, || {
        site.cluster
            .run(&["app", "events", "web", "--since", "10m"])
            .has_output("its agent has restarted it")
    });
}

/// Through each scheduler in turn. No change is repeated, none may fail, and no service may be restarted.
fn make_changes(site: &Site<'_>) {
    let processes = || {
        let show = "systemctl show -p Id,MainPID 'mesoform-[qmsadbo]*.service' | sort";
        let hosts = site.masters().chain(&site.hosts[1..]);
        Vec::from_iter(hosts.map(|host| host.run(show).expect_success().stdout))
    };
    let before = processes();
    assert!(before[0].contains("mesoform-quorum.service"), "{before:?}");
    let (began, mut times) = (Instant::now(), Vec::new());
    for host in site.masters().cycle().take_while(|_| began.elapsed() < SLOW_TIME) {
        let (asked, app) =
            (Instant::now(), json!({ "cmd": format!("echo {}", times.len()), "instances": 0 }));
        let answer = site.cluster.call_api_at(
            host,
            "PUT",
            "/v2/apps/changing?force=true",
            Some(&app.to_string()),
        );
        assert!(answer.status / 100 == 2, "change {}: {answer:?}", times.len());
        times.push(asked.elapsed());
        sleep(Duration::from_secs(1));
    }
    assert_eq!(processes(), before, "a service that was only slow has been restarted");
    site.remark.set(Some(format!(
        "{} changes, the slowest in {:.1?}",
        times.len(),
        times.iter().max().unwrap()
    )));
}

/// The id that this machine has for the process of a service.
fn outer_pid(host: &Host, service: &str) -> String {
    let (namespace, end) =
        (host.run("readlink /proc/1/ns/pid"), format!("\t{}", host.service(service).pid()));
    let is_wanted = |folder: &Path| {
        let status = fs::read_to_string(folder.join("status")).unwrap_or_default();
        fs::read_link(folder.join("ns/pid")).is_ok_and(|it| it == Path::new(&namespace.text()))
            && status.lines().any(|line| line.starts_with("NSpid:") && line.ends_with(&end))
    };
    fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .find(|it| is_wanted(&it.path()))
        .unwrap()
        .file_name()
        .display()
        .to_string()
}

/// Gives the services of a master a tenth of a core, until it is dropped.
struct Quota<'a>(&'a Host);

impl<'a> Quota<'a> {
    fn set(host: &'a Host) -> Self {
        let quota = Self(host);
        if let Some(group) = quota.group() {
            fs::create_dir(&group).unwrap();
            fs::write(format!("{group}/cpu.cfs_quota_us"), "10000").unwrap();
        }
        quota.apply(quota.group(), |percent| format!("{percent}%"));
        quota
    }

    fn group(&self) -> Option<String> {
        Path::new(CPU_GROUPS)
            .exists()
            .then(|| format!("{CPU_GROUPS}/drill-{}-{}", std::process::id(), self.0.name()))
    }

    fn apply(&self, group: Option<String>, value: fn(u32) -> String) {
        for (service, percent) in QUOTAS {
            let command = format!(
                "systemctl set-property --runtime mesoform-{service} CPUQuota={}",
                value(percent)
            );
            match &group {
                Some(group) => {
                    fs::write(format!("{group}/cgroup.procs"), outer_pid(self.0, service)).unwrap()
                }
                None => drop(self.0.run(&command).expect_success()),
            }
        }
    }
}

impl Drop for Quota<'_> {
    fn drop(&mut self) {
        self.apply(self.group().map(|_| CPU_GROUPS.to_owned()), |_| String::new());
        self.group().map(fs::remove_dir);
    }
}
