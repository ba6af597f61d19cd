//! The modules `package_facts` and `service_facts`.

use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use serde_json::{Map, Value, json};

/// Returns the installed packages as facts.
pub struct PackageFacts;
/// Returns the services and their states as facts.
pub struct ServiceFacts;

/// A package manager, and how it lists the installed packages.
struct PackageManager {
    /// The value of `source` in the result.
    source: &'static str,
    /// The values of the argument `manager` that select this package manager.
    names: &'static [&'static str],
    program: &'static str,
    /// The arguments with which the program lists the packages. [`parse_package`] reads each line.
    list: &'static [&'static str],
}

const MANAGERS: &[PackageManager] = &[
    PackageManager {
        source: "apt",
        names: &["apt"],
        program: "dpkg-query",
        list: &[
            "-W",
            "-f",
            "${db:Status-Status}\t${Package}\t${Version}\t\t\t${Architecture}\t${Section}\n",
        ],
    },
    PackageManager {
        source: "rpm",
        names: &["rpm", "yum", "dnf", "dnf5", "zypper"],
        program: "rpm",
        list: &["-qa", "--qf", "installed\t%{NAME}\t%{VERSION}\t%{RELEASE}\t%{EPOCH}\t%{ARCH}\t\n"],
    },
    PackageManager { source: "pacman", names: &["pacman"], program: "pacman", list: &["-Q"] },
    PackageManager { source: "apk", names: &["apk"], program: "apk", list: &["info", "-v"] },
];

impl Module for PackageFacts {
    fn names(&self) -> &'static [&'static str] {
        &["package_facts"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::list("manager"),
            Argument::text("strategy").default("first").one_of(&["all", "first"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let wanted = arguments.list("manager");
        let is_any = wanted.is_empty() || wanted.iter().any(|name| name == "auto");
        let is_wanted =
            |names: &[&str]| is_any || wanted.iter().any(|name| names.contains(&&name[..]));
        let mut packages = Map::new();
        let mut is_found = false;
        for PackageManager { source, names, program, list } in MANAGERS {
            if !is_wanted(names) || system.which(program).is_none() {
                continue;
            }
            if is_found && arguments.value("strategy") == "first" {
                break;
            }
            let text = system.query(&Command::new(program).args(*list))?.text();
            // A program that lists no packages belongs to another distribution, such as `rpm` on Debian.
            is_found |= !text.trim().is_empty();
            for package in text.lines().filter_map(|line| parse_package(source, line)) {
                let name = package["name"].as_str().unwrap_or_default().to_owned();
                let versions = packages.entry(name).or_insert_with(|| json!([]));
                versions.as_array_mut().into_iter().for_each(|all| all.push(package.clone()));
            }
        }
        if !is_found {
            let message = "Could not detect a supported package manager from the following list: apt, rpm, pacman, apk";
            return Err(ModuleError::new(message));
        }
        Ok(Outcome::new(false).with("ansible_facts", json!({ "packages": packages })))
    }
}

fn parse_package(source: &str, line: &str) -> Option<Value> {
    match source {
        "pacman" => {
            let (name, version) = line.split_once(' ')?;
            return Some(json!({ "name": name, "version": version, "source": source }));
        }
        "apk" => {
            // The line looks like `musl-utils-1.2.4-r2`.
            let (rest, release) = line.rsplit_once('-')?;
            let (name, version) = rest.rsplit_once('-')?;
            let version = format!("{version}-{release}");
            return Some(json!({ "name": name, "version": version, "source": source }));
        }
        _ => {}
    }
    let fields: Vec<&str> = line.split('\t').collect();
    let ["installed", name, version, release, epoch, arch, section] = fields[..] else {
        return None;
    };
    Some(match source {
        "apt" => json!({
            "name": name, "version": version, "arch": arch, "category": section, "origin": "", "source": source,
        }),
        _ => json!({
            "name": name,
            "version": version,
            "release": release,
            "epoch": epoch.parse::<u32>().ok(),
            "arch": arch,
            "source": source,
        }),
    })
}

impl Module for ServiceFacts {
    fn names(&self) -> &'static [&'static str] {
        &["service_facts"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[]
    }

    fn run(&self, _arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let query = |program: &str, args: &[&str]| {
            system.query(&Command::new(program).args(args)).map(|output| output.text())
        };
        let mut services = Map::new();
        // `state` is `running`, `stopped`, or `inactive` if systemd has not loaded the unit.
        // `status`, such as `enabled`, says whether the service starts at boot.
        let mut add = |name: &str, state: &str, status: &str, source: &str| {
            let service =
                json!({ "name": name, "state": state, "status": status, "source": source });
            services.insert(name.to_owned(), service);
        };
        if system.which("systemctl").is_some() {
            let common = ["--no-pager", "--no-legend", "--plain", "--type=service", "--all"];
            let files = query("systemctl", &[&["list-unit-files"][..], &common].concat())?;
            let units = query("systemctl", &[&["list-units"][..], &common].concat())?;
            for line in files.lines() {
                let mut words = line.split_whitespace();
                if let (Some(name), Some(status)) = (words.next(), words.next()) {
                    add(name, "inactive", status, "systemd");
                }
            }
            for line in units.lines() {
                let words: Vec<&str> = line.split_whitespace().collect();
                let [name, load, active, sub, ..] = words[..] else { continue };
                let state = if sub == "running" { "running" } else { "stopped" };
                let is_listed = |file: &str| file.split_whitespace().next() == Some(name);
                let listed = files.lines().find(|file| is_listed(file));
                let listed = listed.and_then(|file| file.split_whitespace().nth(1));
                let status = match (load, active) {
                    ("not-found" | "masked", _) => load,
                    (_, "failed") => active,
                    _ => listed.unwrap_or(active),
                };
                add(name, state, status, "systemd");
            }
        } else if system.which("service").is_some() {
            // Lines look like ` [ + ]  cron`.
            for line in query("service", &["--status-all"])?.lines() {
                let Some((mark, name)) = line.split_once(" ]  ") else { continue };
                let state = if mark.ends_with('+') { "running" } else { "stopped" };
                add(name.trim(), state, "unknown", "sysv");
            }
        } else if system.which("rc-status").is_some() {
            // Lines look like ` sshd                        [  started  ]`.
            for line in query("rc-status", &["-a", "-s"])?.lines() {
                let Some((name, state)) = line.split_once('[') else { continue };
                let is_started = state.trim_start().starts_with("started");
                let state = if is_started { "running" } else { "stopped" };
                add(name.trim(), state, "unknown", "openrc");
            }
        }
        Ok(Outcome::new(false).with("ansible_facts", json!({ "services": services })))
    }
}
