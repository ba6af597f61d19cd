//! Joins from lasting user data, which has only the token and the CA. A master sends the whole plan.

use super::{JoiningHost, MAX_FILE, load_or_create_keys, signing_requests};
use crate::state::StateDir;
use crate::{ApplyError, Host, Machine as _, Result, UnitCommand};
use mesoform_identity::{AGENT_ROLES, JoinResponse, LastingRequest, LastingTicket};
use mesoform_plan::{JoinConfig, Plan, Secret, Step, paths};
use mesoform_settings::PrivacySettings;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::Path;
use std::process::Command;

/// Where /opt is a link to /var/opt (Fedora CoreOS), a file can get a type that systemd may not execute.
const CORRECT_SELINUX_TYPE: &str = r#"! ls -Z "$0" | grep -q :var_t: || chcon -t bin_t "$0""#;

pub struct JoiningAgent {
    host: Host,
    state: StateDir,
    token: String,
    pub ca_pem: String,
}

impl JoiningAgent {
    /// `None` if the token is gone, since this machine has joined, or `up` has set it up.
    ///
    /// # Errors
    /// The files of the user data cannot be read.
    pub fn of_this_machine() -> Result<Option<Self>> {
        let host = Host::of_this_machine()?;
        let Some(text) = host.tree.text(Path::new(paths::JOIN_FILE), MAX_FILE)? else {
            return Ok(None);
        };
        // The parser's message could contain a part of the token.
        let LastingTicket { token } = serde_json::from_str(&text).map_err(|_| {
            ApplyError::io("read", paths::JOIN_FILE)(io::ErrorKind::InvalidData.into())
        })?;
        let ca_file = PrivacySettings::LASTING_USER_DATA;
        let ca_pem = fs::read_to_string(ca_file).map_err(ApplyError::io("read", ca_file))?;
        Ok(Some(Self { host, state: StateDir::new(Path::new("/")), token, ca_pem }))
    }

    /// # Errors
    /// The keys cannot be stored.
    pub fn request(&self, name: String, address: IpAddr) -> Result<LastingRequest> {
        let requests =
            signing_requests(load_or_create_keys(&self.host, &self.state, &AGENT_ROLES)?)?;
        Ok(LastingRequest {
            token: self.token.clone(),
            name,
            address,
            requests,
            host_key: host_key(),
        })
    }

    /// Applies the plan in `answer`, deletes the token, and starts the units.
    ///
    /// # Errors
    /// The answer does not match the request, or a step fails.
    pub fn install(self, mut answer: JoinResponse) -> Result<()> {
        let mut plan = Plan::parse(&answer.plan.take().unwrap_or_default())?;
        let mut units = Vec::new();
        // Another attempt needs the token and the keys.
        let kept = [paths::JOIN_FILE, paths::JOIN_KEYS_FILE].map(Path::new);
        plan.steps.retain(
            |step| !matches!(step, Step::Absent { path, .. } if kept.contains(&path.as_path())),
        );
        for step in &plan.steps {
            match step {
                Step::Binary { path, .. } => {
                    install_own_binary(path).map_err(ApplyError::io("write", path))?
                }
                Step::Unit { name, enabled: true, .. } => units.push(name.clone()),
                _ => {}
            }
        }
        let Self { host, state, token, ca_pem } = self;
        let config = JoinConfig::new(&plan, false, Secret::new(token), Vec::new());
        let mut joining = JoiningHost { host, state, config, name_and_address: None, plan, ca_pem };
        joining.install(answer)?;
        joining.host.control_units(UnitCommand::Start, &units)
    }
}

/// The plan then compares the hash.
fn install_own_binary(path: &Path) -> io::Result<()> {
    let part = path.with_extension("part");
    DirBuilder::new().recursive(true).mode(0o755).create(path.parent().unwrap_or(path))?;
    fs::copy("/proc/self/exe", &part)?;
    fs::set_permissions(&part, Permissions::from_mode(0o755))?;
    File::open(&part)?.sync_all()?;
    if Path::new("/sys/fs/selinux/enforce").exists() {
        Command::new("sh").args(["-c", CORRECT_SELINUX_TYPE]).arg(&part).status()?;
    }
    fs::rename(part, path)
}

/// With it, operators can check the host that they log in to.
fn host_key() -> Option<String> {
    let read = |kind| fs::read_to_string(format!("/etc/ssh/ssh_host_{kind}_key.pub")).ok();
    let line = ["ed25519", "ecdsa", "rsa"].into_iter().find_map(read)?;
    Some(Vec::from_iter(line.split_whitespace().take(2)).join(" "))
}
