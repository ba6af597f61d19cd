//! Random apps and pods, and their releases.

use crate::core::random::Random;
use crate::core::tests::simulation::id;
use crate::model::{AppDefinition, AppId};
use mesoform_oci::{Digest, file_uri};
use serde_json::{Value, json};

pub const DEADLINE_SECONDS: f64 = 40.0;
pub const RETENTION_SECONDS: f64 = 30.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Plain,
    Volume,
    StableIndex,
    EveryAgent,
    /// A single instance, with `unreachableStrategy` disabled.
    Singleton,
    Autoscaled,
    Preemptible,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    Pod,
    HealthCheck,
    ReadinessCheck,
    /// On the first app.
    Dependency,
    Deadline,
    Priority,
    /// An `upgradeStrategy` that stops half of the instances first.
    StopsFirst,
    /// A long `unreachableStrategy`.
    WaitsForAgent,
    Retention,
    /// A command before each release, which fails for every fifth.
    PreDeploy,
    /// As from a Compose file: an image, a lasting address and lasting host names.
    Service,
}

#[derive(Debug, Clone)]
pub struct App {
    pub id: AppId,
    pub kind: Kind,
    pub features: Vec<Feature>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quality {
    Good,
    FailsToStart,
    /// Its checks fail. Without checks, it exits after a second.
    Broken,
    /// A constraint that no agent meets.
    Typo,
    TooLarge,
}

#[derive(Debug, Clone, Copy)]
pub struct Release {
    pub number: usize,
    pub quality: Quality,
    pub instances: usize,
    pub cpus: usize,
}

impl Quality {
    const ALL: [Self; 5] =
        [Self::Good, Self::FailsToStart, Self::Broken, Self::Typo, Self::TooLarge];

    pub fn of(app: &AppDefinition) -> Self {
        app.labels.get("quality").map_or(Self::Good, |it| Self::ALL[it.parse::<usize>().unwrap()])
    }

    pub fn fits_nowhere(self) -> bool {
        matches!(self, Self::Typo | Self::TooLarge)
    }
}

impl Release {
    pub fn good(number: usize, instances: usize) -> Self {
        Self { number, quality: Quality::Good, instances, cpus: 1 }
    }

    pub fn random(random: &mut Random) -> Self {
        Self {
            number: random.below(1000),
            quality: if random.one_in(2) { Quality::Good } else { random.pick(&Quality::ALL) },
            instances: 1 + random.below(3),
            cpus: random.pick(&[1, 1, 1, 2]),
        }
    }
}

impl App {
    pub fn random(number: usize, random: &mut Random) -> Self {
        use {Feature::*, Kind::*};
        let kind = random.pick(&[
            Plain,
            Plain,
            Volume,
            Volume,
            StableIndex,
            EveryAgent,
            Singleton,
            Autoscaled,
            Preemptible,
        ]);
        let mut features = vec![Deadline, Priority, StopsFirst, WaitsForAgent, Retention];
        let is_pod = random.one_in(5);
        if !is_pod {
            features.extend([HealthCheck, ReadinessCheck]);
            features.extend((number > 0).then_some(Dependency));
        }
        features.retain(|_| random.one_in(2));
        features.extend(is_pod.then_some(Pod));
        features.extend((!is_pod && random.one_in(3)).then_some(PreDeploy));
        features.extend((!is_pod && features.len().is_multiple_of(2)).then_some(Service));
        Self { id: id(&format!("/app{number}")), kind, features }
    }

    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    pub fn may_end(&self) -> bool {
        self.has(Feature::Service)
            && matches!(self.kind, Kind::Plain | Kind::Volume | Kind::Singleton)
    }

    pub fn has_checks(&self) -> bool {
        self.has(Feature::HealthCheck) || self.has(Feature::ReadinessCheck)
    }

    pub fn json(&self, release: Release) -> Value {
        let is_single = matches!(self.kind, Kind::Singleton | Kind::EveryAgent);
        let instances = if is_single { 1 } else { release.instances };
        let cpus = if release.quality == Quality::TooLarge { 500.0 } else { release.cpus as f64 };
        let typo = (release.quality == Quality::Typo).then_some("rl");
        let has_volume = self.kind == Kind::Volume;
        let persistent = has_volume.then(|| json!({ "size": 1 + release.number % 3 }));
        let upgrade = match has_volume || self.has(Feature::StopsFirst) {
            true => json!({ "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0 }),
            false => json!({ "minimumHealthCapacity": 1, "maximumOverCapacity": 1 }),
        };
        let wait = if self.has(Feature::WaitsForAgent) { 30 } else { 0 };
        let unreachable = match self.kind {
            Kind::Volume | Kind::Singleton => json!("disabled"),
            _ => json!({ "inactiveAfterSeconds": wait, "expungeAfterSeconds": 2 * wait }),
        };
        if self.has(Feature::Pod) {
            let mount = has_volume.then(|| json!({ "name": "data", "mountPath": "data" }));
            let containers = ["main", "side"].map(|name| json!({
                "name": name, "exec": { "command": { "shell": "run" } }, "volumeMounts": mount.as_slice(),
                "resources": { "cpus": cpus / 2.0 - 0.25, "mem": 16 }, "endpoints": [{ "name": name }],
            }));
            let constraint =
                typo.map(|it| json!({ "fieldName": "rack", "operator": "IS", "value": it }));
            return json!({
                "id": self.id, "containers": containers, "labels": self.labels(release),
                "scaling": { "instances": instances }, "executorResources": { "cpus": 0.5, "mem": 32 },
                "volumes": persistent.map(|it| json!({ "name": "data", "persistent": it })).as_slice(),
                "scheduling": {
                    "upgrade": upgrade, "unreachableStrategy": unreachable,
                    "placement": { "constraints": constraint.as_slice() },
                },
            });
        }
        let list = |feature, item: Value| Vec::from_iter(self.has(feature).then_some(item));
        let volume =
            persistent.map(|it| json!({ "containerPath": "data", "mode": "RW", "persistent": it }));
        let mut app = json!({
            "id": self.id, "cmd": "run", "cpus": cpus, "instances": instances, "labels": self.labels(release),
            "constraints": typo.map(|it| ["rack", "IS", it]).as_slice(),
            "upgradeStrategy": upgrade, "unreachableStrategy": unreachable,
            "container": { "type": "MESOS", "volumes": volume.as_slice() },
            "healthChecks": list(Feature::HealthCheck, json!({ "intervalSeconds": 10, "gracePeriodSeconds": 30 })),
            "readinessChecks": list(Feature::ReadinessCheck, json!({ "portName": "default" })),
            "env": { "RELEASE": release.number.to_string() }, "secrets": { "db": { "source": "password" }, "key": { "source": secret_name(release.number) } },
            "fetch": [{ "uri": file_uri(Digest::of(&release.number.to_le_bytes())), "destPath": "file" }],
            "dependencies": list(Feature::Dependency, json!("/app0")),
        });
        if self.has(Feature::Service) {
            app["networks"] = json!([{ "mode": "container/bridge" }]);
            app["container"] = json!({ "docker": { "image": "web" }, "volumes": volume.as_slice(), "portMappings": [{ "name": "default", "containerPort": 80, "hostPort": 0 }] });
        }
        app
    }

    fn labels(&self, release: Release) -> Value {
        let mut labels = match self.kind {
            Kind::Volume if self.has(Feature::Retention) => {
                json!({ "MESOFORM_VOLUME_RETENTION_SECONDS": RETENTION_SECONDS.to_string() })
            }
            Kind::Plain | Kind::Volume => json!({}),
            Kind::StableIndex => json!({ "MESOFORM_STABLE_INDEX": "true" }),
            Kind::EveryAgent => json!({ "MESOFORM_EVERY_AGENT": "true" }),
            Kind::Singleton => json!({ "MARATHON_SINGLE_INSTANCE_APP": "true" }),
            Kind::Autoscaled => json!({
                "MESOFORM_SCALE_METRIC": "pushed", "MESOFORM_SCALE_TARGET": "1", "MESOFORM_SCALE_MAX": "12",
                "MESOFORM_SCALE_DOWN_DELAY_SECONDS": "2",
            }),
            Kind::Preemptible => {
                json!({ "MESOFORM_PREEMPTIBLE": "true", "MESOFORM_PRIORITY": "-1" })
            }
        };
        labels["release"] = release.number.to_string().into();
        // A canary must have the routes of the stable version, so neighbouring releases keep their name.
        labels["HAPROXY_0_VHOST"] = format!("name{}.test", release.number / 5 % 2).into();
        labels["quality"] = (release.quality as usize).to_string().into();
        if self.has(Feature::Deadline) {
            labels["MESOFORM_DEADLINE_SECONDS"] = DEADLINE_SECONDS.to_string().into();
        }
        if self.has(Feature::PreDeploy) {
            labels["MESOFORM_PRE_DEPLOY"] = "migrate".into();
        }
        if self.has(Feature::Service) {
            labels["MESOFORM_NAMES"] = self.id.safe_path().into();
            labels["MESOFORM_MAY_END"] = self.may_end().to_string().into();
        }
        if self.has(Feature::Priority) {
            labels["MESOFORM_PRIORITY"] = "5".into();
        }
        labels
    }
}

/// For an instance or a command of an app. A restart or a change of routes keeps it.
pub fn release_number(app: &AppDefinition) -> Option<usize> {
    json!(app.env.get("RELEASE")).as_str()?.parse().ok()
}

/// Releases take turns with a few secrets.
pub fn secret_name(release: usize) -> String {
    format!("key{}", release % 3)
}
