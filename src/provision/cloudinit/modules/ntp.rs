use super::package_manager::PackageActions;
use super::{Distro, Family, Module, templates};
use crate::fields::Fields;
use crate::host::HostReader;
use crate::yaml::Value;
use crate::{Action, CloudInitError, Command, FileAction, Result};
use mesoform_plan::{ChangeKind, ResourceKind};
use minijinja::context;
use std::path::{Path, PathBuf};

/// NTP clients, in cloud-init's order of preference.
const CLIENTS: [&str; 4] = ["chrony", "systemd-timesyncd", "ntp", "ntpdate"];
/// Number of public pools that are used if the document names no server.
const DEFAULT_POOLS: usize = 4;

struct Ntp {
    servers: Vec<String>,
    pools: Vec<String>,
    client: Option<String>,
    config: Config,
}

/// Settings in the document that override a client's defaults.
#[derive(Default)]
struct Config {
    confpath: Option<String>,
    check_exe: Option<String>,
    packages: Option<Vec<String>>,
    service: Option<String>,
    template: Option<String>,
}

/// An NTP client, with cloud-init's names for its settings.
struct Client {
    /// The configuration file.
    confpath: PathBuf,
    /// If the host lacks this program, the module installs `packages`.
    check_exe: String,
    packages: Vec<String>,
    service: String,
    /// The text of a template in the document, which replaces the built-in template.
    template: Option<String>,
    template_name: String,
}

pub fn read(fields: &mut Fields<'_>, default_client: Option<String>) -> Option<Box<dyn Module>> {
    let node = fields.node_or_null("ntp")?;
    let client = default_client.filter(|client| client != "auto");
    if client.as_deref().is_some_and(|client| !CLIENTS.contains(&client)) {
        fields.invalid("system_info", "has an unknown ntp_client", "set it below ntp");
    }
    let mut ntp = Ntp { servers: Vec::new(), pools: Vec::new(), client, config: Config::default() };
    if node.value == Value::Null {
        return Some(Box::new(ntp));
    }
    let mut section = Fields::of(node, "ntp", fields.errors)?;
    ntp.servers = hosts(&mut section, "servers");
    ntp.pools = hosts(&mut section, "pools");
    ntp.client = section.text("ntp_client").filter(|client| client != "auto").or(ntp.client);
    let enabled = section.flag("enabled").unwrap_or(true);
    if let Some(config) =
        section.node("config").and_then(|n| Fields::of(n, "ntp: config", fields.errors))
    {
        ntp.config = Config::read(config);
    }
    section.unsupported("peers", "add them to a custom template (config: template)");
    section.unsupported("allow", "add it to a custom template (config: template)");
    let is_known_client = ntp.client.as_deref().is_none_or(|client| CLIENTS.contains(&client));
    if !is_known_client && !ntp.config.is_complete() {
        let cause =
            format!("the ntp_client {:?} is unknown", ntp.client.as_deref().unwrap_or_default());
        let remedy = "use chrony, systemd-timesyncd, ntp or ntpdate, or set all keys of config";
        section.errors.add(section.line, cause, remedy);
    }
    section.finish();
    enabled.then(|| Box::new(ntp) as Box<dyn Module>)
}

fn hosts(fields: &mut Fields<'_>, key: &'static str) -> Vec<String> {
    let hosts = fields.texts(key).unwrap_or_default();
    for host in hosts.iter().filter(|host| host.is_empty() || host.contains(char::is_whitespace)) {
        let cause = format!("{}: {host:?} is not a valid host name", fields.location_of(key));
        fields.errors.add(fields.line, cause, "correct it");
    }
    hosts
}

impl Config {
    fn read(mut fields: Fields<'_>) -> Self {
        let config = Self {
            confpath: fields.text("confpath"),
            check_exe: fields.text("check_exe"),
            packages: fields.texts("packages"),
            service: fields.text("service_name"),
            template: fields.text("template"),
        };
        if config.confpath.as_ref().is_some_and(|path| !path.starts_with('/')) {
            fields.errors.add(
                fields.line,
                "confpath is not an absolute path",
                "use an absolute path",
            );
        }
        fields.finish();
        config
    }

    /// Whether the document sets all settings, as is required for an unknown client.
    fn is_complete(&self) -> bool {
        let texts = [&self.confpath, &self.check_exe, &self.service, &self.template];
        texts.iter().all(|text| text.is_some()) && self.packages.is_some()
    }
}

impl Ntp {
    fn client(&self, reader: &dyn HostReader, distro: &Distro) -> Client {
        let is_installed =
            |client: &&str| reader.which(&known_client(client, distro).check_exe).is_some();
        let found = CLIENTS.into_iter().find(is_installed).unwrap_or(CLIENTS[0]);
        let mut client = known_client(self.client.as_deref().unwrap_or(found), distro);
        let config = &self.config;
        if let Some(path) = &config.confpath {
            client.confpath = PathBuf::from(path);
        }
        client.check_exe = config.check_exe.clone().unwrap_or(client.check_exe);
        client.service = config.service.clone().unwrap_or(client.service);
        client.packages = config.packages.clone().unwrap_or(client.packages);
        client.template.clone_from(&config.template);
        client
    }

    fn pools(&self, distro: &Distro) -> Vec<String> {
        if !self.pools.is_empty() || !self.servers.is_empty() {
            return self.pools.clone();
        }
        let zone =
            if distro.family == Family::Alpine { String::new() } else { format!("{}.", distro.id) };
        (0..DEFAULT_POOLS).map(|number| format!("{number}.{zone}pool.ntp.org")).collect()
    }
}

impl Module for Ntp {
    fn name(&self) -> &'static str {
        "ntp"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let distro = Distro::of(reader)?;
        let client = self.client(reader, &distro);
        let values = context! { servers => self.servers.clone(), pools => self.pools(&distro) };
        let text = match &client.template {
            Some(text) => templates::render_text("ntp: config: template", text, values)?,
            None => templates::render(&client.template_name, values)?,
        };
        let mut actions = Vec::new();
        let old = reader.text(&client.confpath)?;
        let backup = backup_path(&client.confpath);
        // Back up the distribution's file once. Files that earlier documents wrote do not replace
        // this backup.
        if old.is_some_and(|old| old != text) && !reader.exists(&backup) {
            actions.push(Action::Rename { from: client.confpath.clone(), to: backup });
        }
        actions.push(Action::File(FileAction::new(&client.confpath, text)));
        if reader.which(&client.check_exe).is_none() && !client.packages.is_empty() {
            let manager = PackageActions::of(reader).ok_or_else(|| {
                let cause = "it is not installed, and the host has no apt, dnf or apk";
                CloudInitError::host(&client.service, cause, "install it first")
            })?;
            actions.push(manager.update());
            actions.push(manager.install(&client.packages));
        }
        if distro.has_systemd {
            let args = ["reload-or-restart", client.service.as_str()];
            let command = Command::new(ChangeKind::Restart, ResourceKind::Unit, &client.service);
            actions.push(Action::Run(command.program("systemctl", &args).only_after_changes()));
        } else if distro.family == Family::Alpine {
            let command = Command::new(ChangeKind::Restart, ResourceKind::Unit, &client.service);
            let command = command.program("rc-service", &[client.service.as_str(), "restart"]);
            actions.push(Action::Run(command.only_after_changes()));
        }
        Ok(actions)
    }
}

fn backup_path(path: &Path) -> PathBuf {
    let mut original = path.as_os_str().to_owned();
    original.push(".dist");
    original.into()
}

/// cloud-init's settings for known clients.
fn known_client(client: &str, distro: &Distro) -> Client {
    let is_debian = distro.family == Family::Debian;
    let is_alpine = distro.family == Family::Alpine;
    let service = |name: &'static str| if is_debian { name.to_owned() } else { format!("{name}d") };
    let new_client =
        |path: &str, exe: &str, packages: &[&str], service: String, template: String| Client {
            confpath: path.into(),
            check_exe: exe.to_owned(),
            packages: packages.iter().map(|package| (*package).to_owned()).collect(),
            service,
            template: None,
            template_name: template,
        };
    let template = |name: &str| {
        let full_name = format!("{name}.{}", distro.id);
        match distro.family {
            _ if templates::is_known(&full_name) => full_name,
            Family::Debian => format!("{name}.debian"),
            Family::RedHat => format!("{name}.rhel"),
            Family::Alpine => format!("{name}.alpine"),
            Family::Other => full_name,
        }
    };
    match client {
        "systemd-timesyncd" => new_client(
            "/etc/systemd/timesyncd.conf.d/cloud-init.conf",
            "/lib/systemd/systemd-timesyncd",
            &[],
            "systemd-timesyncd".to_owned(),
            "timesyncd.conf".to_owned(),
        ),
        "ntp" => {
            let packages: &[&str] = if is_alpine { &[] } else { &["ntp"] };
            new_client("/etc/ntp.conf", "ntpd", packages, service("ntp"), template("ntp.conf"))
        }
        "ntpdate" => new_client(
            "/etc/ntp.conf",
            "ntpdate",
            &["ntpdate"],
            "ntpdate".into(),
            template("ntp.conf"),
        ),
        _ => {
            let path =
                if is_debian || is_alpine { "/etc/chrony/chrony.conf" } else { "/etc/chrony.conf" };
            new_client(path, "chronyd", &["chrony"], service("chrony"), template("chrony.conf"))
        }
    }
}
