//! Claims of join tokens: the certificates that a host may get with its token.

use mesoform_identity::{IdentityError, JoinClaims, JoinServer, Role};
use mesoform_plan::{Plan, Step};
use thiserror::Error;

/// A join token cannot be created.
#[derive(Debug, Error)]
pub enum JoinClaimsError {
    #[error("the plan of {0} has no certificate")]
    NoCertificate(String),
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// Same as [`join_claims`], for up to `max_hosts` hosts whose names and addresses are not known
/// yet.
///
/// # Errors
/// Same as [`join_claims`].
pub fn join_claims_for_new_hosts(
    plan: &Plan,
    max_hosts: u32,
    expires_at: i64,
) -> Result<JoinClaims, JoinClaimsError> {
    Ok(JoinClaims {
        host: String::new(),
        dns: Vec::new(),
        ips: Vec::new(),
        unlisted_hosts: Some(max_hosts),
        ..join_claims(plan, JoinServer::Operator, expires_at)?
    })
}

/// Returns the claims of a join token for the host of `plan`. They allow exactly the certificates in
/// the plan, and expire at `expires_at` (a Unix timestamp in seconds).
///
/// # Errors
/// The plan has no certificates, or the system's random number generator fails.
pub fn join_claims(
    plan: &Plan,
    server: JoinServer,
    expires_at: i64,
) -> Result<JoinClaims, JoinClaimsError> {
    let mut claims = JoinClaims {
        id: JoinClaims::new_id()?,
        cluster: plan.cluster.clone(),
        server,
        host: String::new(),
        unlisted_hosts: None,
        roles: Vec::new(),
        dns: Vec::new(),
        ips: Vec::new(),
        issued_at: jiff::Timestamp::now().as_second(),
        expires_at,
    };
    for step in &plan.steps {
        let Step::Certificate { role, host, dns, ips, .. } = step else { continue };
        let role: Role = role.parse()?;
        claims.roles.push(role);
        claims.host.clone_from(host);
        // The certificate of a master's CA has no subject alternative names.
        if role != Role::Issuer {
            let new: Vec<_> =
                dns.iter().filter(|name| !claims.dns.contains(name)).cloned().collect();
            claims.dns.extend(new);
            claims.ips.clone_from(ips);
        }
    }
    if claims.roles.is_empty() {
        return Err(JoinClaimsError::NoCertificate(plan.host.clone()));
    }
    Ok(claims)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{BinaryRef, PlanBuilder, resolve};
    use mesoform_inventory::{ExtraVars, Inventory};
    use mesoform_template::Templates;

    #[test]
    fn claims_match_the_plan() {
        let inventory = Inventory::load("h1,h2,h3", &ExtraVars::default()).unwrap();
        let (spec, templates) = (resolve(&inventory).unwrap(), Templates::embedded().unwrap());
        let builder = PlanBuilder {
            spec: &spec,
            templates: &templates,
            ca_pem: "-----CA-----\n",
            ca_fingerprint: "f1f2",
            credentials: None,
            etcd: None,
            secrets_key: None,
        };
        let binary = BinaryRef { sha256: "ab".repeat(32), size: 1 };
        let plan = builder.host(&spec.hosts[1], &binary).unwrap();
        let [one, other] =
            [1, 2].map(|expires_at| join_claims(&plan, JoinServer::Operator, expires_at).unwrap());
        assert_eq!((one.host.as_str(), one.dns[..2].join(" ")), ("h2", "h2 localhost".to_owned()));
        let roles =
            [Role::Quorum, Role::Master, Role::Scheduler, Role::Agent, Role::Dns, Role::Issuer]
                .to_vec();
        assert_eq!((one.roles, one.expires_at), (roles, 1));
        assert_ne!(one.id, other.id);
        let without_certificates =
            join_claims(&Plan::new("c", "h", Vec::new()), JoinServer::Operator, 1);
        assert!(matches!(without_certificates, Err(JoinClaimsError::NoCertificate(_))));
    }
}
