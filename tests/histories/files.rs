//! The files of one version of a project: a Compose file, a secret and a job.

use crate::history::{Release, services};
use crate::words::{Change, Defect, Feature, Service};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// The first words of each service's command, which the name of the project, the service and its version follow.
pub const MARKER: &str = ": history";
/// `staff:sesame`, for the header `Authorization` and for the label.
pub const CREDENTIALS: &str = "c3RhZmY6c2VzYW1l";
const PASSWORD_LABEL: &str = "Staff:staff:$1$history$qfLfC.igNHWWz9jjrYiZu/";
const IMAGE: &str = "debian:12";

/// The size of the web service's page `/large`.
pub const LARGE_BYTES: usize = 50_000;

/// Serves its version and its secret, passes rows on to the database, and calls other servers.
const WEB: &str = r#"mkdir -p /tmp/www/cgi-bin; cd /tmp/www
printf '#!/bin/sh\necho; exec timeout 5 wget -qO- "db:8000/cgi-bin/add?$QUERY_STRING"\n' >cgi-bin/add; chmod 755 cgi-bin/add
printf '#!/bin/sh\necho; exec timeout 5 wget -qO- "$QUERY_STRING"\n' >cgi-bin/call; chmod 755 cgi-bin/call
head -c 50000 /dev/zero >large
echo $VERSION $(cat /run/secrets/token) | serve 8000"#;
const WORKER: &str = "exec sleep 100000";
const DB: &str = r#"mkdir -p /tmp/www/cgi-bin; cd /tmp/www; touch /data/rows; echo $PROJECT >/tmp/project
printf '#!/bin/sh\necho; echo $QUERY_STRING >>/data/rows && echo stored in $(cat /tmp/project)\n' >cgi-bin/add; chmod 755 cgi-bin/add
echo $VERSION | serve 8000"#;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    pub features: BTreeSet<Feature>,
    /// The version of the web service, the worker and the job. Each release has a new one.
    pub build: usize,
    pub db_version: usize,
    /// The build that has brought the present value of the secret.
    pub secret: usize,
    /// An index into [`domains`].
    pub domain: usize,
    pub is_public: bool,
    pub has_password: bool,
    pub replicas: usize,
    pub defect: Option<(Defect, Service)>,
}

/// The two domains that a project can have.
pub fn domains(project: &str) -> [String; 2] {
    ["first", "second"].map(|name| format!("{project}.{name}.example.com"))
}

pub fn job_name(project: &str) -> String {
    format!("{project}-report")
}

impl Files {
    pub fn first(features: &BTreeSet<Feature>) -> Self {
        Self {
            features: features.clone(),
            build: 1,
            db_version: 1,
            secret: 1,
            domain: 0,
            is_public: true,
            has_password: features.contains(&Feature::Password),
            replicas: 2,
            defect: None,
        }
    }

    /// These files with a new build, and with the changes and the defect of `release`.
    pub fn next(&self, release: &Release, build: usize) -> Self {
        let mut next = Self { build, defect: release.defect, ..self.clone() };
        for change in &release.changes {
            match change {
                Change::Domain => next.domain = 1 - self.domain,
                Change::Password => next.has_password = !self.has_password,
                Change::Privacy => next.is_public = !self.is_public,
                Change::Replicas => next.replicas = if self.replicas == 2 { 3 } else { 2 },
                Change::Secret => next.secret = build,
                Change::Db => next.db_version = build,
            }
        }
        if next.defect_of(Service::Db).is_some() {
            next.db_version = build;
        }
        next
    }

    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    pub fn defect_of(&self, service: Service) -> Option<Defect> {
        self.defect.filter(|(_, defective)| *defective == service).map(|(defect, _)| defect)
    }

    pub fn is_open_to_strangers(&self) -> bool {
        self.is_public && !self.has_password
    }

    /// Writes the files into `folder`, and returns the paths that `app deploy` gets.
    pub fn write(&self, project: &str, folder: &Path) -> Vec<String> {
        let mut compose = json!({ "name": project, "secrets": { "token": { "file": "./token" } } });
        for service in services(&self.features) {
            compose["services"][service.to_string()] = self.service(project, service);
        }
        if self.has(Feature::Db) {
            compose["volumes"] = json!({ "rows": {} });
        }
        // Compose would take each `$` for a variable.
        let mut files = vec![("compose.yaml", format!("{compose:#}").replace('$', "$$"))];
        if self.has(Feature::Job) {
            let job = json!({
                "name": job_name(project), "schedule": "30 2 29 2 *", "command": format!("echo {}", self.build),
                "container": { "image": IMAGE }, "cpus": 0.01, "mem": 32,
            });
            files.push(("job.json", job.to_string()));
        }
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("token"), format!("secret-{}", self.secret)).unwrap();
        let write = |(name, content): (&str, String)| {
            fs::write(folder.join(name), content).unwrap();
            folder.join(name).display().to_string()
        };
        files.into_iter().map(write).collect()
    }

    fn service(&self, project: &str, service: Service) -> Value {
        let defect = self.defect_of(service);
        let (version, script) = match service {
            Service::Web => (self.build, WEB),
            Service::Worker => (self.build, WORKER),
            Service::Db => (self.db_version, DB),
        };
        let script = match defect {
            Some(Defect::Crash) => "sleep 1; exit 1",
            Some(Defect::EarlyEnd) => "sleep 1",
            Some(Defect::WrongAddress) => "echo $VERSION | serve 127.0.0.1:8000",
            _ => script,
        };
        let mut definition = json!({
            "image": IMAGE, "init": true, "restart": "always", "stop_grace_period": "2s",
            "command": ["sh", "-c", format!("{MARKER} {project} {service} {version} ; {script}")],
            "environment": { "PROJECT": project, "VERSION": version.to_string() },
            // A small reservation, so that many projects fit on three hosts.
            "deploy": { "resources": { "reservations": { "cpus": "0.01" } } },
        });
        if self.has(Feature::Checks) {
            let test = if service == Service::Worker { "true" } else { "wget -qO- 127.0.0.1:8000" };
            // Each check is a `docker exec`, and those of many projects would take most of the CPU time.
            definition["healthcheck"] = health_check(test, "60s");
        }
        if service == Service::Db {
            definition["volumes"] = json!(["rows:/data"]);
        } else if self.has(Feature::Db) && self.has(Feature::Dependencies) {
            definition["depends_on"] = json!(["db"]);
        }
        if service == Service::Web {
            self.add_web_settings(project, &mut definition);
        }
        if let Some(defect) = defect {
            add_defect(defect, &mut definition);
        }
        definition
    }

    fn add_web_settings(&self, project: &str, definition: &mut Value) {
        if self.is_public {
            definition["ports"] = json!(["8000"]);
        }
        definition["secrets"] = json!(["token"]);
        definition["deploy"]["replicas"] = json!(self.replicas);
        let own = &mut definition["x-mesoform"];
        if self.is_public {
            own["host"] = json!([domains(project)[self.domain]]);
        } else {
            own["publish"] = json!(false);
        }
        if self.has_password {
            own["labels"]["HAPROXY_0_AUTH"] = json!(PASSWORD_LABEL);
        }
        if self.has(Feature::Migration) {
            own["labels"]["MESOFORM_PRE_DEPLOY"] = json!("sleep 2");
        }
    }
}

fn health_check(test: &str, interval: &str) -> Value {
    json!({ "test": test, "interval": interval, "timeout": "30s", "retries": 3 })
}

fn add_defect(defect: Defect, definition: &mut Value) {
    match defect {
        // These are in the command.
        Defect::Crash | Defect::WrongAddress => {}
        Defect::EarlyEnd => definition["restart"] = json!("on-failure"),
        Defect::FailingCheck => definition["healthcheck"] = health_check("false", "5s"),
        Defect::MissingImage => definition["image"] = json!("example/missing:1"),
        Defect::MissingSecret => {
            definition["x-mesoform"]["secrets"] = json!({ "KEY": "missing/key" })
        }
        Defect::NoRoom => {
            definition["deploy"]["resources"]["reservations"]["memory"] = json!("900g")
        }
        Defect::FailingMigration => {
            definition["x-mesoform"]["labels"]["MESOFORM_PRE_DEPLOY"] = json!("sleep 2; exit 1");
        }
    }
}
