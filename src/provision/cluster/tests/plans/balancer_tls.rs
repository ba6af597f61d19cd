//! The operator's certificates and ACME, from the inventory to the plan of a balancer.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use crate::engine::{load, plan};
use mesoform_cluster::ignored_settings;
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{Plan, Step};
use mesoform_settings::{BalancerSettings, parse};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// Writes a certificate as Windows' tools do, in UTF-16, and its key.
fn write_pair(dir: &Path, name: &str, key_mode: u32) {
    let generated = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    let text = format!("\u{feff}{}", generated.cert.pem());
    let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(dir.join(format!("{name}.crt")), utf16).unwrap();
    let key = dir.join(format!("{name}.key"));
    fs::write(&key, generated.signing_key.serialize_pem()).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(key_mode)).unwrap();
}

fn settings(plan: &Plan) -> BalancerSettings {
    let settings = plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path.ends_with("balancer.yml") => {
            Some(parse(content, path).unwrap())
        }
        _ => None,
    });
    settings.unwrap()
}

#[test]
fn only_balancers_get_the_keys() {
    let dir = tempfile::tempdir().unwrap();
    write_pair(dir.path(), "a.org", 0o600);
    let vars = format!(
        "mesoform_domain=example.com\nmesoform_balancer_certificates={}\nmesoform_acme=letsencrypt\n\
        mesoform_balancer_groups=external,internal\nmesoform_balancer_trusted_proxies=['10.0.0.0/8', '192.0.2.1']\n",
        dir.path().display()
    );
    let spec = load(&vars).unwrap();
    let wanted = plan(&spec, "m");
    let settings = settings(&wanted);
    assert_eq!(settings.routes.https_port, Some(443));
    assert_eq!((settings.routes.groups.len(), settings.trusted_proxies.len()), (2, 2));
    assert_eq!(settings.peers, [settings.api.advertise]);
    assert!(settings.reserved_ports.contains(&8080));
    assert!(settings.acme.unwrap().directory.contains("letsencrypt"));
    let is_secret = |step: &Step| {
        matches!(step, Step::Credential { path, ownership, .. }
            if Some(path) == settings.certificates.as_ref() && ownership.mode == 0o600)
    };
    assert!(wanted.steps.iter().any(is_secret));
    assert!(!wanted.join_part().steps.iter().chain(&plan(&spec, "a").steps).any(is_secret));
    assert!(!format!("{spec:?}{}", wanted.to_json().unwrap()).contains("PRIVATE KEY"));
}

#[test]
fn key_of_an_external_account_is_a_secret() {
    let key = tempfile::NamedTempFile::new().unwrap();
    fs::write(&key, "\u{feff}c2VjcmV0+/==\r\n").unwrap();
    let vars = format!(
        "mesoform_domain=example.com\nmesoform_acme=letsencrypt\nmesoform_acme_eab_key_id=team\n\
        mesoform_acme_eab_key_file={}\n",
        key.path().display()
    );
    let spec = load(&vars).unwrap();
    let wanted = plan(&spec, "m");
    let file = settings(&wanted).acme.unwrap().external_account.unwrap().key_file;
    let digest = mesoform_plan::sha256_hex("c2VjcmV0-_");
    assert!(wanted.steps.iter().any(|step| {
        matches!(step, Step::Credential { path, sha256, .. } if *path == file && *sha256 == digest)
    }));
    assert!(!format!("{spec:?}{}", wanted.to_json().unwrap()).contains("c2VjcmV0"));
}

#[test]
fn tls_and_acme_are_off_by_default() {
    let settings = settings(&plan(&load("mesoform_domain=example.com\n").unwrap(), "m"));
    assert_eq!(
        (settings.routes.https_port, settings.certificates, settings.acme),
        (None, None, None)
    );
}

#[test]
fn all_mistakes_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    write_pair(dir.path(), "open.org", 0o644);
    write_pair(dir.path(), "half.org", 0o600);
    fs::remove_file(dir.path().join("half.org.key")).unwrap();
    let folder = dir.path().display().to_string();
    let vars = format!(
        "mesoform_balancer_certificates={folder}\nmesoform_acme=yes\nmesoform_balancer_trusted_proxies=office\n"
    );
    let unused = "mesoform_balancer_proxy_protocol=yes\nmesoform_balancer_redirect_to_https=yes\n";
    let half =
        "mesoform_acme=letsencrypt\nmesoform_acme_eab_key_id=team\nmesoform_balancer_ipv6=both\n";
    let errors = [
        &*vars,
        "mesoform_balancer_https_port=8443\nmesoform_acme_email=me@example.com\n",
        unused,
        half,
    ]
    .map(|vars| load(vars).unwrap_err().to_string().replace(&folder, "tls"));
    insta::assert_snapshot!(errors.join("\n"));
}

#[test]
fn variables_without_a_balancer_are_noted() {
    let text = "[masters]\nm\n[agents]\na\n[all:vars]\nmesoform_acme=letsencrypt\n";
    let inventory = Inventory::parse(text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    let notes = ignored_settings(&inventory, &mesoform_cluster::resolve(&inventory).unwrap());
    assert!(matches!(&notes[..], [note] if note.contains("mesoform_acme is ignored")), "{notes:?}");
}
