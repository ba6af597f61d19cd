//! `ca_certs` and `ssh_keys`.

use super::fake::FakeHost;
use super::mistakes::errors;
use super::repositories::apply;
use russh::keys::PrivateKey;
use russh::keys::ssh_key::LineEnding;
use russh::keys::ssh_key::private::Ed25519Keypair;

#[test]
fn failed_update_of_the_trust_store_is_repeated_before_the_final_message() {
    let host = FakeHost::new();
    host.put("/etc/os-release", "ID=rocky\n");
    host.put("/proc/uptime", "12.50 3.00\n");
    host.install("update-ca-trust");
    let keys = "ca_certs: {trusted: \"-----BEGIN CERTIFICATE-----\\nMIEA\\n-----END CERTIFICATE-----\"}\n\
                final_message: $5 after ${uptime}s";
    host.set_broken("update-ca-trust", true);
    let (changes, _) = host.apply(&format!("#cloud-config\n{keys}\n"));
    assert_eq!(changes[1], "note: final_message is skipped because of earlier errors");
    host.set_broken("update-ca-trust", false);
    let expected =
        "update file /etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem\nnote: $5 after 12.50s";
    assert_eq!(apply(&host, keys), expected);
}

#[test]
fn certificates_replace_those_of_earlier_documents_but_not_those_of_cloud_init() {
    let host = FakeHost::new();
    let old = "/usr/share/ca-certificates/cloud-init-ca-certs.crt";
    let path = |name| format!("/usr/local/share/ca-certificates/cloud-init-ca-cert-{name}.crt");
    host.put(old, "of a release");
    host.put("/etc/ca-certificates.conf", "a.crt\ncloud-init-ca-certs.crt\n");
    host.put(&path("1"), "of cloud-init");
    let pem = "-----BEGIN CERTIFICATE-----\nMIEA\n-----END CERTIFICATE-----";
    for (trusted, second) in [(vec![pem, pem], pem), (vec![pem], "")] {
        apply(&host, &format!("ca_certs: {{trusted: {trusted:?}}}"));
        let files = ["1", "2", "1.first-boot"].map(|name| host.read(&path(name)));
        assert_eq!(files, [pem, second, "of cloud-init"]);
        assert_eq!([host.read(old), host.read("/etc/ca-certificates.conf")], ["", "a.crt\n"]);
    }
}

#[test]
fn host_keys_that_could_prevent_logins_are_refused() {
    let key =
        PrivateKey::from(Ed25519Keypair::from_seed(&[1; 32])).to_openssh(LineEnding::LF).unwrap();
    let quoted = format!("{:?}", key.trim());
    for (keys, cause) in [
        ("ssh_deletekeys: true".to_owned(), "needs new host keys"),
        ("ssh_keys: {rsa_public: ssh-rsa AAAA}".to_owned(), "has no private key"),
        (format!("ssh_keys: {{rsa_private: {quoted}}}"), "is not a key that sshd can use"),
        (
            format!("ssh_keys: {{ed25519_private: {quoted}, ed25519_public: ssh-ed25519 AAAA}}"),
            "does not match",
        ),
    ] {
        assert!(errors(&format!("#cloud-config\n{keys}\n"))[0].contains(cause), "{cause}");
    }
    let host = FakeHost::new();
    host.put("/etc/ssh/ssh_host_rsa_key", "old");
    apply(&host, &format!("ssh_keys: {{ed25519_private: {quoted}}}"));
    assert_eq!(host.read("/etc/ssh/ssh_host_ed25519_key"), *key);
    assert_eq!(host.read("/etc/ssh/ssh_host_rsa_key"), "old");
}
