//! Joins a cluster from a host that was set up by its user data (the boot document): installs the
//! certificates and credentials that must not be in user data. Afterwards the host is in the same
//! state as after `up`.

mod lasting;
#[cfg(test)]
mod tests;

pub use lasting::JoiningAgent;

use crate::plan_changes::{make_changes, pending_changes};
use crate::session::{HeldLock, chains};
use crate::state::{StateDir, write_file};
use crate::{ApplyError, CertifiedKey, Host, Machine, PlanSecrets, Result};
use mesoform_identity::{JoinRequest, JoinResponse, KeyRequest, Role, inspect};
use mesoform_plan::{
    Change, ChangeKind, HostState, JoinConfig, Outcome, Ownership, PathDetail, Plan, Secret,
    StateQuery, Step, fingerprint, paths, state_query,
};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::net::IpAddr;
use std::path::Path;

/// The owner name in the host's lock while the host joins.
const OWNER: &str = "the first boot";
/// Size limit in bytes. The join file is a few KiB.
const MAX_FILE: u64 = 1 << 20;

/// A host that has not joined its cluster yet.
pub struct JoiningHost {
    host: Host,
    state: StateDir,
    config: JoinConfig,
    /// Name and address of this machine, if the user data has placeholders for them.
    name_and_address: Option<(String, IpAddr)>,
    /// The steps of the join file, preceded by a step for the CA certificate that the host already
    /// has.
    plan: Plan,
    ca_pem: String,
}

impl JoiningHost {
    /// Reads the join file of this machine. Returns `None` if there is none, for example because the
    /// host has joined already. `identify` returns the host's name and the address from which it
    /// reaches the given servers. `identify` is only called if the user data has placeholders.
    ///
    /// # Errors
    /// The join file is malformed, or does not match the CA certificate on the host.
    pub fn of_this_machine(
        identify: impl FnOnce(&[String]) -> io::Result<(String, IpAddr)>,
    ) -> Result<Option<Self>> {
        Self::read(Host::of_this_machine()?, StateDir::new(Path::new("/")), identify)
    }

    fn read(
        host: Host,
        state: StateDir,
        identify: impl FnOnce(&[String]) -> io::Result<(String, IpAddr)>,
    ) -> Result<Option<Self>> {
        let Some(text) = host.tree.text(Path::new(paths::JOIN_FILE), MAX_FILE)? else {
            return Ok(None);
        };
        let config = JoinConfig::parse(&text)?;
        let identified = config.sends_own_name.then(|| identify(&config.endpoints)).transpose();
        let name_and_address = identified
            .map_err(ApplyError::io("add the host's name and address", paths::JOIN_FILE))?;
        let (plan, ca_pem) = complete_plan(&host, &config.plan)?;
        Ok(Some(Self { host, state, config, name_and_address, plan, ca_pem }))
    }

    /// The servers to which the host sends its join request, in this order.
    pub fn endpoints(&self) -> &[String] {
        &self.config.endpoints
    }

    /// Whether the user data had no settings files, so that the server has to send them.
    pub fn document_lacks_settings(&self) -> bool {
        !self.config.missing_settings.is_empty()
    }

    pub fn cluster(&self) -> &str {
        &self.plan.cluster
    }

    /// The certificate of the cluster's root CA, which matches [`Self::pin`].
    pub fn ca_pem(&self) -> &str {
        &self.ca_pem
    }

    /// The fingerprint of the root CA in the user data: SHA-256 of the DER-encoded certificate, in
    /// hex. The host trusts no other CA.
    pub fn pin(&self) -> &str {
        certificates(&self.plan).next().map_or("", |certificate| certificate.pin)
    }

    /// Returns the join request, or `None` if the host already has all its certificates,
    /// credentials and settings. The keys in the request stay the same until the host has joined.
    ///
    /// # Errors
    /// The state of the host cannot be read, or the keys cannot be stored.
    pub fn request(&self) -> Result<Option<JoinRequest>> {
        let todo = pending_changes(&self.plan, &self.observe()?);
        let secrets = self.missing_credentials(&todo);
        if secrets.is_empty()
            && self.settings_exist()?
            && self.certificates_to_create(&todo).next().is_none()
        {
            return Ok(None);
        }
        let requests = signing_requests(self.load_or_create_keys()?)?;
        // The token is valid for the name in the certificates.
        let planned_name =
            || certificates(&self.plan).next().map_or(&self.plan.host, |first| first.host);
        let host =
            self.name_and_address.as_ref().map_or_else(planned_name, |(name, _)| name).clone();
        let address = self.name_and_address.as_ref().map(|(_, address)| *address);
        let token = self.config.token.expose().to_owned();
        let wants_plan = self.document_lacks_settings();
        Ok(Some(JoinRequest { token, host, address, requests, secrets, wants_plan }))
    }

    /// Installs the certificates and settings of `answer`, records the fingerprints of the units'
    /// input files, and deletes the token. If no request was needed, `answer` is empty.
    ///
    /// # Errors
    /// The answer does not match the request, another run holds the lock of the host, or a file
    /// cannot be written.
    pub fn install(&mut self, answer: JoinResponse) -> Result<()> {
        if let Some(plan) = &answer.plan {
            self.use_plan(plan)?;
        }
        let run_id = format!("join-{}", uuid::Uuid::new_v4());
        let held_lock = HeldLock::take_without_operator(&self.state, OWNER, &run_id)?;
        let result = self.apply_answer(answer);
        let released = held_lock.release();
        result.and(released)
    }

    /// Whether this host already has the settings files that the user data lacked.
    fn settings_exist(&self) -> Result<bool> {
        let mut query = StateQuery::default();
        self.config.missing_settings.iter().for_each(|path| query.add_path(path, PathDetail::Stat));
        let observed = self.host.observe(&query)?;
        Ok(self.config.missing_settings.iter().all(|path| observed.paths.contains_key(path)))
    }

    /// Uses the settings in `plan`, which the server has sent. That server has proved with a
    /// certificate that it is the operator. Steps that a joining host must not receive are dropped.
    fn use_plan(&mut self, plan: &str) -> Result<()> {
        let plan = Plan::parse_join_part(plan)?;
        if plan.cluster != self.plan.cluster {
            let (found, wanted) = (plan.cluster, self.plan.cluster.clone());
            return Err(ApplyError::OtherCluster { found, wanted });
        }
        (self.plan, self.ca_pem) = complete_plan(&self.host, &plan)?;
        Ok(())
    }

    fn apply_answer(&mut self, answer: JoinResponse) -> Result<()> {
        let todo = pending_changes(&self.plan, &self.observe()?);
        let plan_secrets = self.verified_secrets(&todo, answer)?;
        if let Outcome::Failed { failure, .. } =
            make_changes(&mut self.host, &self.plan, &todo, &plan_secrets, &mut drop)
        {
            return Err(ApplyError::Step { failure });
        }
        let observed = self.observe()?;
        self.record_inputs(&observed)?;
        // Delete the keys last: as long as the token exists, a retry must use the same keys.
        for path in [paths::JOIN_FILE, paths::JOIN_KEYS_FILE] {
            self.host.tree.remove(Path::new(path))?;
        }
        Ok(())
    }

    fn observe(&self) -> Result<HostState> {
        let observed = self.host.observe(&state_query(&self.plan))?;
        match &observed.cluster_name {
            Some(found) if *found != self.plan.cluster => {
                let (found, wanted) = (found.clone(), self.plan.cluster.clone());
                Err(ApplyError::OtherCluster { found, wanted })
            }
            _ => Ok(observed),
        }
    }

    fn certificates_to_create<'s>(
        &'s self,
        todo: &'s [Change],
    ) -> impl Iterator<Item = Certificate<'s>> {
        let is_needed = |step| {
            todo.iter().any(|change| {
                change.step == step && matches!(change.kind, ChangeKind::Create | ChangeKind::Renew)
            })
        };
        certificates(&self.plan).filter(move |certificate| is_needed(certificate.step))
    }

    /// Names of the credentials that the server has to send.
    fn missing_credentials(&self, todo: &[Change]) -> Vec<String> {
        let mut names: Vec<String> = todo
            .iter()
            .filter_map(|change| match self.plan.steps.get(change.step)? {
                Step::Credential { name, .. } => Some(name.clone()),
                _ => None,
            })
            .collect();
        names.sort();
        names.dedup();
        names
    }

    /// One key for each certificate of the plan.
    fn load_or_create_keys(&self) -> Result<BTreeMap<Role, String>> {
        let roles = certificates(&self.plan).map(|certificate| certificate.role.parse());
        load_or_create_keys(
            &self.host,
            &self.state,
            &roles.collect::<std::result::Result<Vec<Role>, _>>()?,
        )
    }

    /// Returns the secrets in `answer`, after its certificates were checked.
    fn verified_secrets(&self, todo: &[Change], answer: JoinResponse) -> Result<PlanSecrets> {
        let mut plan_secrets = PlanSecrets::default();
        let wanted: Vec<Certificate> = self.certificates_to_create(todo).collect();
        let keys = if wanted.is_empty() { BTreeMap::new() } else { self.load_or_create_keys()? };
        for certificate in wanted {
            let (step, role) = (certificate.step, certificate.role.parse::<Role>()?);
            let (Some(chain), Some(key)) = (answer.chains.get(&role), keys.get(&role)) else {
                return Err(ApplyError::MissingChain { step });
            };
            let pair = CertifiedKey { key_pem: Secret::new(key.clone()), chain_pem: chain.clone() };
            chains::check(&self.state, &self.plan, step, &pair)?;
            certificate.check_names(chain, &self.ca_pem)?;
            plan_secrets.keys.insert(step, pair);
        }
        let secrets = answer.secrets.into_iter();
        plan_secrets.secrets = secrets.map(|(name, text)| (name, Secret::new(text))).collect();
        Ok(plan_secrets)
    }

    /// Records the fingerprint of each unit's input files, since `up` restarts units that have no
    /// such record.
    fn record_inputs(&mut self, observed: &HostState) -> Result<()> {
        for step in &self.plan.steps {
            let Step::Unit { name, enabled: true, inputs } = step else { continue };
            let recorded =
                observed.units.get(name).and_then(|unit| unit.inputs_at_last_start.as_ref());
            if let (None, Some(inputs)) = (recorded, fingerprint(inputs, observed)) {
                self.host.record_inputs(name, Some(&inputs))?;
            }
        }
        Ok(())
    }
}

/// New keys are stored before the request is sent: if the answer is lost, the request is accepted again only with the
/// same keys.
fn load_or_create_keys(
    host: &Host,
    state: &StateDir,
    roles: &[Role],
) -> Result<BTreeMap<Role, String>> {
    let path = state.at_root(Path::new(paths::JOIN_KEYS_FILE));
    let stored = host.tree.text(Path::new(paths::JOIN_KEYS_FILE), MAX_FILE)?;
    let malformed = |error: serde_json::Error| ApplyError::io("read", &path)(error.into());
    let mut keys: BTreeMap<Role, String> = stored
        .as_deref()
        .map(serde_json::from_str)
        .transpose()
        .map_err(malformed)?
        .unwrap_or_default();
    let mut has_new_keys = false;
    for role in roles {
        if let Entry::Vacant(entry) = keys.entry(*role) {
            entry.insert(KeyRequest::generate()?.key_pem.expose().to_owned());
            has_new_keys = true;
        }
    }
    if has_new_keys {
        state.prepare()?;
        let text = serde_json::to_string(&keys)
            .map_err(|error| ApplyError::io("write", &path)(error.into()))?;
        write_file(&path, &text, 0o600)?;
    }
    Ok(keys)
}

fn signing_requests(keys: BTreeMap<Role, String>) -> Result<BTreeMap<Role, String>> {
    let request = |(role, key)| Ok((role, KeyRequest::renew(&Secret::new(key))?.csr_pem));
    keys.into_iter().map(request).collect()
}

/// A certificate step of the plan.
#[derive(Clone, Copy)]
struct Certificate<'a> {
    step: usize,
    role: &'a str,
    host: &'a String,
    dns: &'a [String],
    ips: &'a [IpAddr],
    /// Fingerprint of the CA that must have signed the certificate.
    pin: &'a str,
}

fn certificates(plan: &Plan) -> impl Iterator<Item = Certificate<'_>> {
    plan.steps.iter().enumerate().filter_map(|(step, wanted)| match wanted {
        Step::Certificate { role, host, dns, ips, ca_fingerprint, .. } => {
            Some(Certificate { step, role, host, dns, ips, pin: ca_fingerprint })
        }
        _ => None,
    })
}

impl Certificate<'_> {
    fn check_names(&self, chain_pem: &str, ca_pem: &str) -> Result<()> {
        let info = inspect(chain_pem, ca_pem)?;
        if (info.dns.as_slice(), info.ips.as_slice()) == (self.dns, self.ips) {
            return Ok(());
        }
        let cause = "its DNS names or IP addresses differ from those of this host".to_owned();
        Err(ApplyError::InvalidChain { step: self.step, cause })
    }
}

/// Adds a step for the CA certificate, which the host already has, to the plan of the join file.
/// The certificate must have the fingerprint that this plan pins. Returns the new plan and the CA
/// certificate.
fn complete_plan(host: &Host, join_plan: &Plan) -> Result<(Plan, String)> {
    let mut plan = join_plan.clone();
    let Some(Step::Certificate { dir, .. }) =
        join_plan.steps.iter().find(|step| matches!(step, Step::Certificate { .. }))
    else {
        plan.validate()?;
        return Ok((plan, String::new()));
    };
    let path = dir.join("ca.crt");
    let mut query = StateQuery::default();
    query.add_path(&path, PathDetail::Certificate);
    let observed = host.observe(&query)?;
    let content = observed.certificates.get(&path).cloned().unwrap_or_default();
    let found = chains::fingerprint(&content).unwrap_or_default();
    if let Some(mismatch) = certificates(join_plan).find(|certificate| certificate.pin != found) {
        let cause = format!("{} is not the CA that the join file has pinned", path.display());
        return Err(ApplyError::InvalidChain { step: mismatch.step, cause });
    }
    // Keep the owner and mode of the file. The plan needs this step only because its certificate
    // steps refer to the CA certificate.
    let ownership = observed.paths.get(&path).map_or(Ownership::root(0o644), |state| {
        Ownership::new(state.user.clone(), state.group.clone(), state.mode)
    });
    plan.steps.insert(0, Step::File { path, ownership, content: content.clone() });
    plan.validate()?;
    Ok((plan, content))
}
