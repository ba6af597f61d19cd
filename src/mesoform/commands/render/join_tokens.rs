use super::format::Format;
use crate::cli::{EnrolAt, RenderArgs};
use jiff::Timestamp;
use mesoform_cluster::{ClusterSpec, OperatorDir, Service, join_claims, join_claims_for_new_hosts};
use mesoform_identity::{JoinServer, Role};
use mesoform_plan::{Plan, Step};
use mesoform_render::{Dialect, JoinTicket};

/// Creates the tokens with which hosts join the cluster without `mesoform up`. A [`JoinTicket`] is a token together
/// with the addresses of the servers that accept it.
pub struct JoinTokens<'a> {
    operator_dir: &'a OperatorDir,
    server: JoinServer,
    /// `https://host:port`.
    endpoints: Vec<String>,
    expiry: Timestamp,
    /// Number of hosts that may use the same token. Only set for a boot document (user data) of
    /// machines that are not in the inventory.
    max_hosts: Option<u32>,
}

impl<'a> JoinTokens<'a> {
    /// Returns `None` if documents contain no tokens: with `--no-token`; if there is no server that
    /// accepts them; if hosts have no URL for the binary; for formats that are applied at every
    /// boot, where a single-use token would be stale; and for plans.
    pub fn of(
        args: &RenderArgs,
        format: Format,
        spec: &ClusterSpec,
        operator_dir: &'a OperatorDir,
    ) -> anyhow::Result<Option<Self>> {
        let supports_tokens = match format {
            Format::Document(Dialect::CloudConfig | Dialect::Ignition, _) | Format::Units => true,
            Format::Document(Dialect::Coreos, _) | Format::Plan => false,
        };
        let (server, endpoints) = match args.enrol_at {
            EnrolAt::Serve => (
                JoinServer::Operator,
                spec.options.join_url.iter().map(ToString::to_string).collect(),
            ),
            EnrolAt::Masters => (JoinServer::Masters, master_endpoints(spec)),
        };
        let has_tokens = supports_tokens && !args.no_token && spec.options.artifact_url.is_some();
        if !has_tokens || endpoints.is_empty() {
            return Ok(None);
        }
        let expiry = Timestamp::now().checked_add(args.token_ttl)?;
        let max_hosts = (!args.role.is_empty()).then_some(args.count);
        Ok(Some(Self { operator_dir, server, endpoints, expiry, max_hosts }))
    }

    /// The token for the host of `plan`. Returns `None` if the host is a master and would join
    /// through the existing masters: each master needs an intermediate CA, which only the root CA
    /// can sign.
    pub fn for_host(&self, plan: &Plan) -> anyhow::Result<Option<JoinTicket>> {
        if self.server == JoinServer::Masters && is_master(plan) {
            return Ok(None);
        }
        let expiry = self.expiry.as_second();
        let claims = match self.max_hosts {
            Some(max_hosts) => join_claims_for_new_hosts(plan, max_hosts, expiry)?,
            None => join_claims(plan, self.server, expiry)?,
        };
        let token = self.operator_dir.authority.sign_join_token(&claims)?;
        let endpoints = self.endpoints.clone();
        Ok(Some(JoinTicket { token, endpoints, servers_send_settings: false }))
    }

    /// Whether the server that accepts the tokens can also send the settings of a host. `mesoform serve` has them, and
    /// the masters do not.
    pub fn server_has_settings(&self) -> bool {
        self.server == JoinServer::Operator
    }

    /// A notice that tells the operator how long the tokens are valid and which server takes them.
    pub fn description(&self) -> String {
        let expiry = self.expiry.strftime("%Y-%m-%d %H:%M UTC");
        let server_hint = match self.server {
            JoinServer::Operator => "keep `mesoform serve` running until the hosts have joined",
            JoinServer::Masters => {
                "masters of the cluster accept it, except for hosts that are masters \
                themselves"
            }
        };
        match self.max_hosts {
            Some(max_hosts) => {
                let hosts = if max_hosts == 1 { "host" } else { "hosts" };
                format!(
                    "the document contains a token for {max_hosts} {hosts}, valid until {expiry}: \
                    {server_hint}"
                )
            }
            None => format!(
                "each document contains a token for its host, valid once and until \
                {expiry}: {server_hint}"
            ),
        }
    }
}

fn master_endpoints(spec: &ClusterSpec) -> Vec<String> {
    let port = spec.options.ports.master_enrolment;
    spec.hosts_with(Service::Master).map(|host| format!("https://{}", host.at(port))).collect()
}

fn is_master(plan: &Plan) -> bool {
    let master = Role::Master.as_str();
    plan.steps.iter().any(|step| matches!(step, Step::Certificate { role, .. } if role == master))
}
