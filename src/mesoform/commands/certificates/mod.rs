//! `mesoform certificates renew`, called several times a day by a timer on each host.

mod masters;

use crate::cli::{CertificatesAction, CertificatesArgs};
use crate::exit::Exit;
use crate::{log, render};
use jiff::Timestamp;
use masters::Masters;
use mesoform_apply::{
    ApplyError, CertificateRenewal, RenewalResult, RenewedCertificate, write_renewal_results,
};
use mesoform_cluster::report::RenewalView;
use mesoform_identity::Role;
use mesoform_settings::{CertificatesSettings, load};

pub async fn run(args: CertificatesArgs) -> anyhow::Result<Exit> {
    let CertificatesAction::Renew { config } = args.action;
    log::start();
    let settings: CertificatesSettings = load(&config)?;
    let masters = Masters::new(settings.masters.clone(), tokio::runtime::Handle::current());
    let now = Timestamp::now();
    let CertificatesSettings { cluster, pki, .. } = settings.clone();
    let renewal = tokio::task::spawn_blocking(move || {
        let mut certificates = CertificateRenewal::of_this_machine(&cluster, &pki)?;
        Ok::<_, ApplyError>(
            certificates
                .renew(now, |request, paths| masters.request_renewal(&request.csr_pem, paths)),
        )
    });
    let RenewalResult { renewed, next } = renewal.await??;
    let errors = print_results(&renewed)?;
    if renewed.is_empty() {
        render::print_result(&format!("{}\n", not_due_message(next)))?;
    }
    let previous = RenewalView::read(&settings.outcome);
    let succeeded = errors.is_empty();
    let outcome = RenewalView::after(previous, now, errors);
    write_renewal_results(&settings.outcome, &format!("{}\n", serde_json::to_string(&outcome)?))?;
    Ok(if succeeded { Exit::Success } else { Exit::HostFailed })
}

fn not_due_message(next: Option<(Timestamp, Role)>) -> String {
    match next {
        Some((due, role)) => {
            let day = due.strftime("%Y-%m-%d");
            format!("no certificate is due; the next is that of the {role}, from {day} on")
        }
        None => "no certificate is due; this host has none that masters renew".to_owned(),
    }
}

/// Prints the result for each certificate, and returns the errors.
fn print_results(renewed: &[RenewedCertificate]) -> std::io::Result<Vec<String>> {
    let mut errors = Vec::new();
    for RenewedCertificate { role, result } in renewed {
        match result {
            Ok(expiry) => {
                let day = expiry.strftime("%Y-%m-%d");
                render::print_result(&format!(
                    "the certificate of the {role} was renewed until {day}\n"
                ))?;
            }
            // Another mesoform run is changing this host. This is not an error: that run may renew
            // the certificate itself, and the timer calls this command again.
            Err(error @ (ApplyError::LockBusy { .. } | ApplyError::JobStillRuns { .. })) => {
                render::print_result(&format!("{role}: postponed: {}\n", error.failure()))?;
            }
            Err(error) => {
                let message = render::one_line(&format!("{role}: {}", error.failure()));
                render::print_result(&format!("{message}\n"))?;
                errors.push(message);
            }
        }
    }
    Ok(errors)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_renewal_is_printed() {
        let due = "2027-01-20T12:00:00Z".parse().unwrap();
        insta::assert_snapshot!(not_due_message(Some((due, Role::Agent))), @"no certificate is due; the next is that of the agent, from 2027-01-20 on");
        assert!(not_due_message(None).contains("this host has none"));
    }
}
