use std::fmt;
use std::time::Duration;

use mesoform_tests::{Cluster, Fault, Host, Rig, eventually};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use serde_json::json;

use crate::symptom::Symptom;

const WAIT_TIMEOUT: Duration = Duration::from_secs(240);
/// How long the disk of a voter (a server of the key-value store) stays full.
const DISK_FULL_DURATION: Duration = Duration::from_secs(15);
const SMALL_DISK_MIB: u32 = 200;
/// How long a leader's host has no power: longer than the leader's lease and than `AGENT_TIMEOUT`.
const POWER_CUT_DURATION: Duration = Duration::from_secs(20);
/// Kills one instance of the app, if the host has any.
const KILL_TASK: &str = "kill -KILL $(pgrep -ox busybox) || true";
/// If an agent is disconnected for less than this time, its tasks are not replaced. By default, the
/// master removes an agent 12 s after its last response. That response can be 4 s older than the
/// disconnection, and the agent needs time to reconnect.
const AGENT_TIMEOUT: Duration = Duration::from_secs(6);
const SICK_APP: &str = "/sick";

/// A fault, or a maintenance operation.
pub enum Event {
    Fault(Fault),
    /// A power cut of a leader's host. The string is the field of `status --output json` that names
    /// the host, such as `leading_master`.
    LeaderPowerCut(&'static str),
    TaskKilled(Host),
    /// The disk of a voter fills up. Meanwhile, a task is killed, so that the cluster has to write
    /// to the quorum (the key-value store).
    DiskFull {
        voter: Host,
        task_host: Host,
    },
    PowerCutOfAll(Vec<Host>),
    /// All of these voters lose their data, and the operator restores a backup.
    DataLost(Vec<Host>),
    Restart(&'static str),
    Drain(Host),
    /// A service has invalid settings, and crashes in a loop.
    CrashLoop {
        host: Host,
        service: &'static str,
    },
    /// A second app runs this command, with a health check that never passes.
    SickApp(&'static str),
}

impl Event {
    pub fn random(masters: &[Host], hosts: &[Host], rng: &mut StdRng) -> Self {
        let host = hosts.choose(rng).unwrap().clone();
        match rng.random_range(0..23) {
            0..11 => Self::Fault(Fault::random(masters, hosts, rng)),
            11..13 => Self::LeaderPowerCut(one_of(
                &["leading_master", "leading_scheduler", "quorum_leader"],
                rng,
            )),
            13 => Self::TaskKilled(host),
            14 => Self::DiskFull { voter: masters.choose(rng).unwrap().clone(), task_host: host },
            15 => Self::PowerCutOfAll(hosts.to_vec()),
            16 => Self::DataLost(masters.to_vec()),
            17..19 => Self::Restart(one_of(&["quorum", "master", "scheduler", "agent"], rng)),
            19..21 => Self::Drain(host),
            21 => Self::CrashLoop {
                host: masters.choose(rng).unwrap().clone(),
                service: one_of(&["quorum", "master", "scheduler"], rng),
            },
            _ => Self::SickApp(one_of(&["exit 3", "exec sleep 600"], rng)),
        }
    }

    /// Whether the quorum loses its majority, so that the API may be unavailable.
    pub fn loses_quorum(&self) -> bool {
        matches!(self, Self::PowerCutOfAll(_) | Self::DataLost(_))
    }

    /// Whether the app must have all its instances all the time.
    pub fn keeps_app_running(&self) -> bool {
        matches!(self, Self::DataLost(_) | Self::Restart(_) | Self::Drain(_) | Self::SickApp(_))
    }

    /// Runs the event to completion, and returns the hosts whose instances may have died or failed to respond.
    /// Adds a failure if `status` does not name a fault that lasts.
    pub fn run(
        &self,
        rig: &Rig,
        cluster: &Cluster<'_>,
        failures: &mut Vec<String>,
    ) -> Result<Vec<String>, String> {
        let mut expect =
            |symptom: Symptom, time| failures.extend(symptom.expect_for(cluster, time).err());
        let name = |host: &Host| host.name().to_owned();
        let run_mesoform = |words: &[&str]| {
            let run = cluster.run(words);
            if run.success() { Ok(()) } else { Err(run.to_string()) }
        };
        match self {
            Self::Fault(fault) => {
                // The check may prolong a fault, so a short one would affect tasks that it must not.
                fault.inject_while(rig, |time| match time > AGENT_TIMEOUT {
                    true => expect(Symptom::of(fault), time),
                    false => std::thread::sleep(time),
                });
                Ok(affected_hosts(fault))
            }
            Self::LeaderPowerCut(leader) => {
                let mut found = None;
                eventually("the status names the leader", WAIT_TIMEOUT, || {
                    found = cluster.health()[*leader].as_str().and_then(|name| rig.find(name));
                    found.is_some()
                });
                let host = found.unwrap();
                let leader = name(&host);
                rig.log(&format!("the leader is {leader}"));
                let fault = Fault::PowerCut { host, time: POWER_CUT_DURATION };
                fault.inject_while(rig, |time| expect(Symptom::of(&fault), time));
                Ok(vec![leader])
            }
            Self::TaskKilled(host) => {
                host.run(KILL_TASK);
                Ok(vec![name(host)])
            }
            Self::DiskFull { voter, task_host } => {
                voter.move_voter_to_small_disk(SMALL_DISK_MIB);
                eventually("the cluster is healthy with the small disk", WAIT_TIMEOUT, || {
                    cluster.status().success()
                });
                voter.fill_small_disk();
                task_host.run(KILL_TASK);
                expect(Symptom::service(voter, "quorum", "nearly full"), DISK_FULL_DURATION);
                voter.empty_small_disk();
                eventually("the voter is healthy again", WAIT_TIMEOUT, || {
                    cluster.status().success()
                });
                voter.move_voter_to_own_disk();
                Ok(vec![name(task_host)])
            }
            Self::PowerCutOfAll(hosts) => {
                hosts.iter().for_each(Host::kill);
                expect(Symptom::Host(name(&hosts[0])), Duration::ZERO);
                std::thread::scope(|scope| {
                    for host in hosts {
                        scope.spawn(|| host.boot());
                    }
                });
                Ok(hosts.iter().map(name).collect())
            }
            Self::DataLost(voters) => {
                let file = rig.dir().join("drill.backup").display().to_string();
                run_mesoform(&["backup", "-o", &file])?;
                for service in ["scheduler", "master", "quorum"] {
                    voters.iter().for_each(|host| host.service(service).stop());
                }
                for host in voters {
                    host.run("rm -r /var/lib/mesoform/quorum/*").expect_success();
                }
                expect(Symptom::Cluster("the data of the quorum is lost"), Duration::ZERO);
                run_mesoform(&["restore", &file, "--yes"])?;
                Ok(Vec::new())
            }
            Self::Restart(service) => {
                run_mesoform(&["restart", service])?;
                Ok(Vec::new())
            }
            Self::Drain(host) => {
                run_mesoform(&["drain", host.name()])?;
                run_mesoform(&["undrain", host.name()])?;
                Ok(vec![name(host)])
            }
            Self::CrashLoop { host, service } => {
                let file = format!("/etc/mesoform/{service}.yml");
                host.run(&format!("cp -p {file} {file}.kept && echo 'mistake: 1' >>{file}"))
                    .expect_success();
                host.service(service).kill();
                expect(Symptom::service(host, service, "crashes in a loop"), Duration::ZERO);
                host.run(&format!("mv {file}.kept {file}")).expect_success();
                Ok(Vec::new())
            }
            Self::SickApp(cmd) => {
                let check = json!({ "protocol": "TCP", "gracePeriodSeconds": 2 });
                cluster.create_app(SICK_APP, &json!({ "cmd": cmd, "healthChecks": [check] }));
                expect(Symptom::Cluster(SICK_APP), Duration::ZERO);
                let path = format!("/v2/apps{SICK_APP}?force=true");
                cluster.call_api("DELETE", &path, None).expect_status(200);
                Ok(Vec::new())
            }
        }
    }
}

/// The hosts whose instances may end because of `fault`. Tasks do not depend on the services of their host, but the master
/// declares the tasks of an agent lost if it cannot reach the agent.
fn affected_hosts(fault: &Fault) -> Vec<String> {
    let hosts = match fault {
        Fault::Hang { host, service: "agent", time } if *time > AGENT_TIMEOUT => vec![host],
        Fault::Kill { .. } | Fault::Hang { .. } => Vec::new(),
        Fault::Disconnect { hosts, time } if *time > AGENT_TIMEOUT => hosts.iter().collect(),
        Fault::Disconnect { .. } => Vec::new(),
        Fault::Isolate { host, .. } | Fault::Freeze { host, .. } | Fault::PowerCut { host, .. } => {
            vec![host]
        }
    };
    hosts.into_iter().map(|host| host.name().to_owned()).collect()
}

fn one_of(words: &[&'static str], rng: &mut StdRng) -> &'static str {
    words.choose(rng).copied().unwrap()
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fault(fault) => fault.fmt(f),
            Self::LeaderPowerCut(leader) => {
                write!(f, "the host of the {} has no power for 20 s", leader.replace('_', " "))
            }
            Self::TaskKilled(host) => write!(f, "a task on {} is killed", host.name()),
            Self::DiskFull { voter, task_host } => write!(
                f,
                "the disk of {}'s voter fills up, and a task on {} is killed",
                voter.name(),
                task_host.name()
            ),
            Self::PowerCutOfAll(_) => f.write_str("all hosts lose their power and boot"),
            Self::DataLost(_) => f.write_str("all voters lose their data, `mesoform restore`"),
            Self::CrashLoop { host, service } => {
                write!(f, "the {service} of {} crashes in a loop", host.name())
            }
            Self::SickApp(cmd) => write!(f, "an app with the command `{cmd}` never gets healthy"),
            Self::Restart(service) => write!(f, "`mesoform restart {service}`"),
            Self::Drain(host) => {
                write!(f, "`mesoform drain {0}`, `mesoform undrain {0}`", host.name())
            }
        }
    }
}
