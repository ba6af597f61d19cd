//! The cluster that all histories share: its hosts, its containers, and what disturbs it.

use crate::containers::{self, Container};
use crate::history::HOST_COUNT;
use crate::words::{HostEvent, Service};
use mesoform_tests::{Cluster, Host, Rig, Run, Running, eventually};
use std::collections::BTreeSet;
use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, RwLock};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Longer than the time-out of `app deploy`.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(700);
/// After a fault of a host, the cluster has this long to heal.
pub const HEALING_TIME: Duration = Duration::from_secs(90);
/// Long enough for the cluster to replace the instances of the host.
const FAULT_TIME: Duration = Duration::from_secs(25);
/// From one event of a host to the next. Without calm times, no client would ever be entitled to an answer.
const EVENT_INTERVAL: Duration = Duration::from_secs(300);
const WATCH_INTERVAL: Duration = Duration::from_millis(700);

pub struct Site<'a> {
    pub rig: &'a Rig,
    pub hosts: &'a [Host; HOST_COUNT],
    pub cluster: Cluster<'a>,
    /// Whether each host runs. A command on a host holds its lock, so that the power is not cut meanwhile.
    has_power: [RwLock<bool>; HOST_COUNT],
    containers: Mutex<Vec<Container>>,
    /// The project, the service and the version of each container that has run since [`Self::forget_containers_of`].
    seen: Mutex<BTreeSet<(String, Service, usize)>>,
    /// One host has an event at a time, since the cluster needs the other two.
    host_events: RwLock<()>,
    disturbances: Mutex<Vec<Disturbance>>,
}

struct Disturbance {
    event: HostEvent,
    /// The history that has caused it.
    project: String,
    began: Instant,
    /// Includes the time to heal. `None` while the event lasts.
    ends: Option<Instant>,
}

impl<'a> Site<'a> {
    /// Sets up a cluster with the inventory of `init`.
    pub fn start(rig: &'a Rig, hosts: &'a [Host; HOST_COUNT]) -> Self {
        Self::start_with_overlay(rig, hosts, "yes")
    }

    /// `init` chooses `yes` for private addresses, and `encrypted` for public ones.
    pub fn start_with_overlay(rig: &'a Rig, hosts: &'a [Host; HOST_COUNT], overlay: &str) -> Self {
        let cluster = rig.cluster_named("hosts.ini", "");
        fs::remove_file(cluster.inventory()).unwrap();
        let connection = format!(
            "ansible_ssh_private_key_file: {}\n\
             ansible_ssh_common_args: -F none -o UserKnownHostsFile={} -o GlobalKnownHostsFile=none\n",
            rig.key().display(),
            rig.known_hosts().display()
        );
        fs::create_dir(rig.dir().join("group_vars")).unwrap();
        fs::write(rig.dir().join("group_vars/all.yml"), connection).unwrap();
        let [first, second, third] =
            hosts.each_ref().map(|host| format!("root@{}", host.address()));
        rig.mesoform(&["init", &first, &second, &third, "--domain", "apps.example.com"])
            .expect_success();
        let inventory = fs::read_to_string(cluster.inventory()).unwrap();
        let setting = format!("mesoform_overlay={overlay}");
        fs::write(cluster.inventory(), inventory.replace("mesoform_overlay=yes", &setting))
            .unwrap();
        cluster.up().expect_success();
        cluster.expect_healthy();
        Self {
            rig,
            hosts,
            cluster,
            has_power: [true; HOST_COUNT].map(RwLock::new),
            containers: Mutex::default(),
            seen: Mutex::default(),
            host_events: RwLock::default(),
            disturbances: Mutex::default(),
        }
    }

    pub fn start_mesoform(&self, args: &[&str]) -> Running {
        let (own, rest) = args.split_at(args.iter().take_while(|arg| **arg != "--").count());
        self.rig.start_mesoform(&[own, &["-i", "hosts.ini"], rest].concat())
    }

    pub fn mesoform(&self, args: &[&str]) -> Run {
        self.start_mesoform(args).wait(COMMAND_TIMEOUT)
    }

    /// Keeps [`Self::containers_of`] current.
    pub fn watch_containers(&self, stopped: &AtomicBool) {
        while !stopped.load(Ordering::Relaxed) {
            let on_host =
                |number| self.on_host(number, |host| containers::running_on(host, number));
            let running = Vec::from_iter((1..=HOST_COUNT).filter_map(on_host).flatten());
            let versions = running
                .iter()
                .map(|container| (container.project.clone(), container.service, container.version));
            self.seen.lock().unwrap().extend(versions);
            *self.containers.lock().unwrap() = running;
            sleep(WATCH_INTERVAL);
        }
    }

    pub fn containers_of(&self, project: &str) -> Vec<Container> {
        let all = self.containers.lock().unwrap();
        all.iter().filter(|container| container.project == project).cloned().collect()
    }

    pub fn forget_containers_of(&self, project: &str) {
        self.seen.lock().unwrap().retain(|(other, ..)| other != project);
    }

    pub fn has_seen(&self, project: &str, service: Service, version: usize) -> bool {
        self.seen.lock().unwrap().contains(&(project.to_owned(), service, version))
    }

    /// `None` if the host is off.
    fn on_host<T>(&self, number: usize, work: impl FnOnce(&Host) -> T) -> Option<T> {
        let has_power = self.has_power[number - 1].read().unwrap();
        has_power.then(|| work(&self.hosts[number - 1]))
    }

    /// Returns whether the container still ran.
    pub fn kill_container(&self, container: &Container) -> bool {
        let kill = format!("docker kill {}", container.id);
        self.on_host(container.host, |host| host.run(&kill).success()).unwrap_or(false)
    }

    /// systemd starts it again. Returns false if no scheduler leads, or another history must not be disturbed.
    pub fn kill_leading_scheduler(&self) -> bool {
        let Ok(_only_event) = self.host_events.try_write() else { return false };
        let leader = self.cluster.call_api("GET", "/v2/leader", None).body;
        let is_leader =
            |number: &usize| leader.contains(&format!("\"{}:", self.hosts[number - 1].address()));
        let kill = |host: &Host| host.run("systemctl kill -s KILL mesoform-scheduler").success();
        (1..=HOST_COUNT)
            .find(is_leader)
            .and_then(|number| self.on_host(number, kill))
            .unwrap_or(false)
    }

    /// Whether another history has just caused an event, which has hit this one, too. Each kind happens at least once.
    fn has_had_enough(&self, event: HostEvent, project: &str) -> bool {
        let all = self.disturbances.lock().unwrap();
        let last = all.last().filter(|last| last.project != project);
        last.is_some_and(|last| last.began.elapsed() < EVENT_INTERVAL)
            && all.iter().any(|earlier| earlier.event == event)
    }

    /// Causes the event and ends it. Returns whether it has happened, or the command that has failed.
    pub fn cause(&self, event: HostEvent, number: usize, project: &str) -> Result<bool, Run> {
        if self.has_had_enough(event, project) {
            return Ok(false);
        }
        let _only_event = self.host_events.write().unwrap();
        if self.has_had_enough(event, project) {
            return Ok(false);
        }
        self.wait_until_undisturbed();
        let disturbance =
            Disturbance { event, project: project.to_owned(), began: Instant::now(), ends: None };
        self.disturbances.lock().unwrap().push(disturbance);
        let host = &self.hosts[number - 1];
        let mut result = Ok(());
        match event {
            HostEvent::Drain => result = self.drain(number),
            HostEvent::PowerCut => self.without_hosts(&[number], Host::kill, || sleep(FAULT_TIME)),
            HostEvent::Partition => {
                self.rig.isolate(host);
                sleep(FAULT_TIME);
                self.rig.reconnect(host);
            }
        }
        let healing = if event == HostEvent::Drain { Duration::ZERO } else { HEALING_TIME };
        self.disturbances.lock().unwrap().last_mut().unwrap().ends = Some(Instant::now() + healing);
        result.map(|()| true)
    }

    /// Stops these hosts at the same time, and boots them when `meanwhile` has returned.
    pub fn without_hosts(&self, numbers: &[usize], stop: fn(&Host), meanwhile: impl FnOnce()) {
        let on_each = |work: fn(&Host)| {
            std::thread::scope(|scope| {
                for number in numbers {
                    scope.spawn(move || work(&self.hosts[number - 1]));
                }
            });
        };
        let set_power = |has_power| {
            for number in numbers {
                *self.has_power[number - 1].write().unwrap() = has_power;
            }
        };
        set_power(false);
        on_each(stop);
        meanwhile();
        on_each(|host| {
            host.boot();
        });
        set_power(true);
    }

    fn drain(&self, number: usize) -> Result<(), Run> {
        // `init` gives the hosts these names.
        let name = format!("node{number}");
        let drain = self.mesoform(&["drain", &name, "--yes", "--timeout", "300"]);
        let undrain = self.mesoform(&["undrain", &name]);
        [drain, undrain].into_iter().find(|run| !run.success()).map_or(Ok(()), Err)
    }

    /// Runs `work` at a time when no host has an event or heals from one.
    pub fn undisturbed<T>(&self, work: impl FnOnce() -> T) -> T {
        let _no_event = self.host_events.read().unwrap();
        self.wait_until_undisturbed();
        work()
    }

    fn wait_until_undisturbed(&self) {
        eventually("the time to heal has passed", 2 * HEALING_TIME, || {
            !self.was_disturbed_since(Instant::now())
        });
    }

    /// Whether a host has had an event, or the time to heal from it, at any moment since `time`.
    pub fn was_disturbed_since(&self, time: Instant) -> bool {
        let disturbances = self.disturbances.lock().unwrap();
        disturbances.iter().any(|disturbance| disturbance.ends.is_none_or(|ends| ends > time))
    }

    /// Whether a host had a fault, or the time to heal from it, during a request. A drain is no fault.
    pub fn had_fault_between(&self, sent: Instant, ended: Instant) -> bool {
        self.disturbances.lock().unwrap().iter().any(|disturbance| {
            disturbance.event != HostEvent::Drain
                && disturbance.began <= ended
                && disturbance.ends.is_none_or(|ends| ends >= sent)
        })
    }
}
