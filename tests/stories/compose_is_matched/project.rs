//! Small random projects, and their files.

use rand::prelude::*;
use rand::rngs::StdRng;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

pub const ANONYMOUS: &str = "/m/anonymous";
/// `STATE` and `OWN` stand for a folder that may be renamed, and for a name of the service's own.
const MOUNTS: [&str; 8] = [
    "shared:/m/shared",
    "OWN:/m/own",
    ANONYMOUS,
    "./STATE:/m/state",
    "./config:/m/config",
    "./settings.ini:/m/settings",
    "./texts:/m/texts:ro",
    "/srv/OWN:/m/host",
];
const COMMAND: &str = "trap 'rm /tmp/ask 2>/dev/null && test $$NEEDS && sleep 2 && echo $$(timeout 3 wget -qO- $$NEEDS) >/m/last/answer; exit 0' TERM
    echo $$ROLE | serve 80 & until rm /tmp/crash 2>/dev/null; do sleep 0.3; done; echo last words; exit 1";

/// Where the deployments get the values of their variables.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Values {
    /// `.env`
    DefaultFile,
    /// A pipeline exports them.
    Environment,
    NamedFile,
}

impl Values {
    /// The start of a line that gives the values to `program`.
    pub fn before(self, program: &str) -> String {
        match self {
            Self::DefaultFile => program.to_owned(),
            Self::Environment => format!("GREETING=hello {program}"),
            Self::NamedFile => format!("{program} --env-file production.env"),
        }
    }
}

#[derive(Debug, Clone)]
pub struct Project {
    pub name: String,
    pub services: Vec<Service>,
    /// That of a service which appends a line to a volume, and ends.
    pub seed_policy: &'static str,
    pub state_folder: String,
    /// Its `x-mesoform`.
    pub choices: Value,
    pub text: usize,
    pub values: Values,
    /// The number of the service that depends on the other one.
    pub dependent: usize,
}

#[derive(Debug, Clone)]
pub struct Service {
    pub name: String,
    pub is_built: bool,
    pub restart: Option<&'static str>,
    alias: Option<String>,
    pub mounts: Vec<&'static str>,
    pub replicas: usize,
    pub release: usize,
}

impl Project {
    pub fn random(seed: u64, random: &mut StdRng) -> Self {
        let services = ["web", "my_api"].map(|name| Service {
            name: name.to_owned(),
            is_built: random.random(),
            restart: *[None, Some("no"), Some("on-failure"), Some("always")]
                .choose(random)
                .unwrap(),
            alias: random.random_bool(0.5).then(|| format!("{name}-alias")),
            mounts: MOUNTS
                .into_iter()
                .filter(|it| random.random_bool(if *it == ANONYMOUS { 0.3 } else { 0.6 }))
                .collect(),
            replicas: 1,
            release: 1,
        });
        Self {
            name: format!("shop{seed}"),
            services: services.into(),
            seed_policy: ["no", "on-failure"].choose(random).unwrap(),
            state_folder: "state".into(),
            choices: json!({}),
            text: 1,
            values: [Values::DefaultFile, Values::Environment, Values::NamedFile]
                [seed as usize % 3],
            dependent: random.random_range(0..2),
        }
    }

    pub fn mounts(&self, source: &str) -> bool {
        self.services.iter().flat_map(|it| &it.mounts).any(|it| it.starts_with(source))
    }

    /// Those by which services reach each other.
    pub fn names(&self) -> Vec<String> {
        let of = |it: &Service| {
            [Some(it.name.clone()), it.alias.clone(), Some(format!("{}-{}-1", self.name, it.name))]
        };
        self.services.iter().flat_map(of).flatten().collect()
    }

    /// Leaves the files alone that services may have changed.
    pub fn write(&self, folder: &Path) {
        let dockerfile = "FROM debian:12\nCOPY copied /copied\nRUN mkdir -p /m/own && echo image >/m/own/first\n";
        let (text, compose) = (format!("text {}\n", self.text), format!("{:#}", self.file()));
        let values = if self.values == Values::DefaultFile { ".env" } else { "production.env" };
        for (name, content, is_replaced) in [
            ("compose.yaml", compose.as_str(), true),
            ("texts/text", &text, true),
            ("image/copied", &text, true),
            ("image/Dockerfile", dockerfile, false),
            (values, "GREETING=hello\n", false),
            ("config/app.yaml", "a: 1\n", false),
            ("settings.ini", "a=1\n", false),
        ] {
            let path = folder.join(name);
            if fs::read_to_string(&path).map_or(true, |old| is_replaced && old != content) {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, content).unwrap();
            }
        }
        std::os::unix::fs::chown(folder.join("image/copied"), Some(1000), Some(1000)).unwrap();
    }

    fn file(&self) -> Value {
        let seed = json!({ "image": "debian:12", "restart": self.seed_policy, "command": ["sh", "-c", "echo once >>/shared/seeded; echo seeded"], "volumes": ["shared:/shared"] });
        let mut file = json!({ "name": self.name, "services": { "seed": seed }, "volumes": { "shared": {}, "last": {} }, "x-mesoform": self.choices });
        for (index, it) in self.services.iter().enumerate() {
            let own = format!("{}-{index}", self.name);
            let mut mounts = Vec::from_iter(
                it.mounts
                    .iter()
                    .map(|it| it.replace("STATE", &self.state_folder).replace("OWN", &own)),
            );
            let needs = (index == self.dependent).then(|| &self.services[1 - index].name);
            mounts.extend(needs.map(|_| "last:/m/last".to_owned()));
            let mut service = json!({
                "image": if it.is_built { &self.name } else { "debian:12" },
                "build": it.is_built.then_some("image"),
                "command": ["sh", "-c", COMMAND],
                "restart": it.restart,
                "scale": it.replicas,
                "environment": { "ROLE": index, "RELEASE": it.release, "GREETING": "${GREETING}", "NEEDS": needs.map_or("", String::as_str) },
                "depends_on": needs.as_slice(),
                "networks": { "default": { "aliases": it.alias.as_slice() } },
                "labels": { "role": own },
                "volumes": mounts,
            });
            service.as_object_mut().unwrap().retain(|_, value| !value.is_null());
            (file["services"][&it.name], file["volumes"][own]) = (service, json!({}));
        }
        file
    }
}
