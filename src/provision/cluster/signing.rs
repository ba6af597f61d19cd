use mesoform_identity::{Authority, CertificateSpec, Role};
use mesoform_plan::{Failure, Plan, SigningRequest, Step};
use std::collections::BTreeMap;

/// The parameters of the certificates in a host's plan: host, names and lifetime, by role.
pub fn certificate_grants(plan: &Plan) -> BTreeMap<Role, CertificateSpec> {
    let certificates = plan.steps.iter().filter_map(|step| match step {
        Step::Certificate { role, host, dns, ips, .. } => {
            let (role, dns, ips) = (role.parse().ok()?, dns.clone(), ips.clone());
            Some((role, CertificateSpec { dns, ips, ..CertificateSpec::new(role, host) }))
        }
        _ => None,
    });
    certificates.collect()
}

/// Signs a certificate for the names in the plan's step. Only the public key is taken from the
/// request.
///
/// # Errors
/// The plan has no such certificate, or the request is not valid.
pub fn sign_request(
    authority: &Authority,
    steps: &[Step],
    request: &SigningRequest,
) -> Result<String, Failure> {
    let refuse = |cause: String| {
        Failure::new(format!("certificate {}", request.role), cause, "run `mesoform up` again")
    };
    let Some(Step::Certificate { role, host, dns, ips, .. }) = steps.get(request.step) else {
        return Err(refuse("the host requested a certificate that is not in its plan".into()));
    };
    let role = role.parse().map_err(|_| refuse(format!("unknown role {role}")))?;
    let (dns, ips) = (dns.clone(), ips.clone());
    let grant = CertificateSpec { dns, ips, ..CertificateSpec::new(role, host) };
    authority.sign(&request.csr_pem, &grant).map_err(|e| refuse(e.to_string()))
}
