//! The files of one version of a project, and how that project must look.

use serde_json::{Value, json};
use std::collections::BTreeSet;

pub const WEB: &str = "/shop/web";
pub const WORKER: &str = "/shop/worker";
pub const DB: &str = "/shop/db";
pub const SECRET: &str = "shop/token";
const PASSWORD: &str = "Staff:staff:$1$history$qfLfC.igNHWWz9jjrYiZu/";

/// What a user sees, as sorted lines.
pub type Look = BTreeSet<String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Defect {
    Crash,
    /// It passes its check first.
    LateCrash,
    FailingCheck,
    NoRoom,
    FailingMigration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The version of the web service, the worker, the job and the project's record.
    pub build: usize,
    pub db_version: usize,
    pub secret: usize,
    pub domain: usize,
    pub has_password: bool,
    pub is_public: bool,
    pub replicas: usize,
    pub defect: Option<(Defect, &'static str)>,
}

impl Files {
    pub fn first() -> Self {
        Self {
            build: 1,
            db_version: 1,
            secret: 1,
            domain: 1,
            has_password: true,
            is_public: true,
            replicas: 2,
            defect: None,
        }
    }

    pub fn apps(&self) -> [Value; 3] {
        let mut all = [(WEB, self.build), (WORKER, self.build), (DB, self.db_version)]
            .map(|(id, version)| self.app(id, version));
        let [web, _, db] = &mut all;
        web["instances"] = self.replicas.into();
        web["secrets"] = json!({ "token": { "source": SECRET } });
        web["env"]["TOKEN"] = json!({ "secret": "token" });
        web["labels"]["MESOFORM_EXPOSE"] = self.is_public.to_string().into();
        web["labels"]["HAPROXY_0_VHOST"] = format!("{}.example.com", self.domain).into();
        if self.has_password {
            web["labels"]["HAPROXY_0_AUTH"] = PASSWORD.into();
        }
        let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 1 } });
        db["container"] = json!({ "type": "MESOS", "volumes": [volume] });
        all
    }

    fn app(&self, id: &str, version: usize) -> Value {
        let defect = self.defect.filter(|(_, app)| *app == id).map(|(defect, _)| defect);
        let mut app = json!({
            "id": id, "cmd": "run", "cpus": if defect == Some(Defect::NoRoom) { 100.0 } else { 0.1 }, "mem": 16,
            "env": { "VERSION": version.to_string(), "DEFECT": format!("{defect:?}") },
            "portDefinitions": [{}], "labels": { "MESOFORM_EXPOSE": "false" },
            "healthChecks": [{ "intervalSeconds": 1, "gracePeriodSeconds": 10, "timeoutSeconds": 1, "maxConsecutiveFailures": 0 }],
        });
        if defect == Some(Defect::FailingMigration) {
            app["labels"]["MESOFORM_PRE_DEPLOY"] = "migrate".into();
        }
        app
    }

    pub fn job(&self) -> Value {
        json!({ "name": "report", "command": self.build.to_string(), "schedule": "R/2100-01-01T00:00:00Z/P1D" })
    }

    /// Like a first deployment of these files.
    pub fn look(&self) -> Look {
        let Self { build, db_version, secret, replicas, .. } = self;
        Look::from([
            format!("{replicas} of {WEB} {build} with the secret {secret}"),
            format!("1 of {WORKER} {build}"),
            format!("1 of {DB} {db_version}"),
            format!("the job {build}"),
            format!("the record {build}"),
            format!("the stored secret {secret}"),
            self.route(),
        ])
    }

    pub fn route(&self) -> String {
        route(self.is_public, &format!("{}.example.com", self.domain), self.has_password)
    }
}

pub fn route(is_public: bool, domain: &str, has_password: bool) -> String {
    if is_public { format!("{domain}, password: {has_password}") } else { "private".to_owned() }
}
