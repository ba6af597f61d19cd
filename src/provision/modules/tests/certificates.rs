//! Keys and certificates, with the real `openssl` and `ssh-keygen`.

use super::{call, check, run};
use crate::{Call, PredictedFiles, Worker, find, static_argument_errors};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

/// Files that Ansible's modules have created from the tasks in [`tasks`].
const ANSIBLE_FILES: &[(&str, &str)] = &[
    ("ca.key", include_str!("certificates/ca.key")),
    ("ca.csr", include_str!("certificates/ca.csr")),
    ("ca.crt", include_str!("certificates/ca.crt")),
    ("web.key", include_str!("certificates/web.key")),
    ("web.csr", include_str!("certificates/web.csr")),
    ("web.crt", include_str!("certificates/web.crt")),
];

/// A name with characters that have a meaning in the configuration of `openssl`.
const COMPANY: &str = r#"Ex "A", $HOME\n & Söhne; #1 @x"#;

/// The tasks for a CA and a certificate that it signs.
fn tasks(folder: &Path) -> Vec<(&'static str, Value)> {
    let path = |name: &str| folder.join(name).display().to_string();
    let key = |name: &str| json!({ "path": path(name), "type": "ECC", "curve": "secp256r1" });
    vec![
        ("openssl_privatekey", key("ca.key")),
        (
            "openssl_csr",
            json!({
                "path": path("ca.csr"), "privatekey_path": path("ca.key"),
                "common_name": "CA", "use_common_name_for_san": false,
                "basic_constraints": ["CA:TRUE", "pathlen:0"], "basic_constraints_critical": true,
                "key_usage": ["keyCertSign", "cRLSign"], "key_usage_critical": true,
                "name_constraints_permitted": ["DNS:example.com", "IP:10.0.0.0/8"],
                "name_constraints_critical": true,
            }),
        ),
        (
            "openssl_certificate",
            json!({
                "path": path("ca.crt"), "privatekey_path": path("ca.key"), "csr_path": path("ca.csr"),
                "provider": "selfsigned", "selfsigned_not_after": "+36500d",
            }),
        ),
        ("openssl_privatekey", key("web.key")),
        (
            "openssl_csr",
            json!({
                "path": path("web.csr"), "privatekey_path": path("web.key"),
                "subject": { "C": "DE", "O": COMPANY, "OU": ["a", "b"] },
                "common_name": "www.example.com", "email_address": "a@example.com",
                "subject_alt_name": [
                    "DNS:www.example.com", "DNS:*.example.com", "IP:10.1.2.3", "email:a@example.com",
                    "URI:https://example.com/?a,b",
                ],
                "key_usage": ["digitalSignature", "keyEncipherment"],
                "extended_key_usage": ["serverAuth", "clientAuth"],
                "ocsp_must_staple": true, "create_subject_key_identifier": true,
                "authority_key_identifier": "00:11:22:33",
            }),
        ),
        (
            "x509_certificate",
            json!({
                "path": path("web.crt"), "csr_path": path("web.csr"), "provider": "ownca",
                "ownca_path": path("ca.crt"), "ownca_privatekey_path": path("ca.key"),
                "ownca_not_after": "+36500d",
            }),
        ),
    ]
}

#[test]
fn files_that_ansible_has_created_stay_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    for (name, content) in ANSIBLE_FILES {
        let path = folder.path().join(name);
        fs::write(&path, content).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    }
    for (module, arguments) in tasks(folder.path()) {
        let result = run(module, arguments);
        assert_eq!(result["changed"], false, "{module}: {result:?}");
    }
}

#[test]
#[ignore = "needs openssl"]
fn creating_a_ca_and_signing_a_certificate_is_idempotent() {
    let folder = tempfile::tempdir().unwrap();
    for (module, arguments) in tasks(folder.path()) {
        let first = run(module, arguments.clone());
        assert_eq!(first["changed"], true, "{module}: {first:?}");
        let second = run(module, arguments);
        assert_eq!(second["changed"], false, "{module}: {second:?}");
    }
    let path = |name: &str| folder.path().join(name);
    let mode = fs::metadata(path("web.key")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let verify = ["verify", "-x509_strict", "-purpose", "sslserver", "-CAfile"];
    let output = Command::new("openssl")
        .args(verify)
        .args([path("ca.crt"), path("web.crt")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "needs openssl"]
fn a_ca_rejects_a_request_with_an_invalid_signature() {
    let folder = tempfile::tempdir().unwrap();
    // The files of the CA.
    for (name, content) in &ANSIBLE_FILES[..3] {
        fs::write(folder.path().join(name), content).unwrap();
    }
    let request = include_str!("certificates/web.csr");
    let lines = request.lines().filter(|line| !line.starts_with("-----"));
    let mut der = STANDARD.decode(lines.collect::<String>()).unwrap();
    *der.last_mut().unwrap() ^= 1;
    let text = STANDARD.encode(der);
    let lines = text.as_bytes().chunks(64).map(String::from_utf8_lossy).collect::<Vec<_>>();
    let request = format!(
        "-----BEGIN CERTIFICATE REQUEST-----\n{}\n-----END CERTIFICATE REQUEST-----\n",
        lines.join("\n")
    );
    let arguments = json!({
        "path": folder.path().join("web.crt"), "csr_content": request, "provider": "ownca",
        "ownca_path": folder.path().join("ca.crt"),
        "ownca_privatekey_path": folder.path().join("ca.key"),
    });
    let result = run("x509_certificate", arguments);
    let message = "The certificate signing request is not signed with its own key";
    assert_eq!(result["msg"], message, "{result:?}");
    assert!(!folder.path().join("web.crt").exists());
}

/// The expected result is from Ansible's module, without the fingerprints whose hash algorithms
/// mesoform does not support.
#[test]
fn certificates_are_shown_as_ansible_shows_them() {
    let arguments = json!({
        "content": include_str!("certificates/web.crt"),
        "valid_at": { "old": "20200101000000Z", "late": "21000101000000Z" },
    });
    let result = Value::Object(run("x509_certificate_info", arguments));
    let expected = crate::read_json(include_str!("certificates/web.json")).unwrap();
    assert_eq!(result, expected);
}

#[test]
#[ignore = "needs openssl"]
fn check_mode_creates_no_files() {
    let folder = tempfile::tempdir().unwrap();
    let mut predicted = PredictedFiles::default();
    for (module, arguments) in tasks(folder.path()) {
        let result = check(module, arguments, &mut predicted);
        assert_eq!(result["changed"], true, "{module}: {result:?}");
    }
    let certificate = json!({ "path": folder.path().join("web.crt") });
    let result = check("x509_certificate_info", certificate, &mut predicted);
    assert_eq!(result["subject"]["organizationName"], COMPANY, "{result:?}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "needs openssl"]
fn a_private_key_is_replaced_only_as_the_task_allows() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("key");
    let create = |options: Value| {
        let mut arguments = json!({ "path": path, "size": 2048, "backup": true });
        arguments.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
        run("openssl_privatekey", arguments)
    };
    let first = create(json!({}));
    let is_same = |result: &Map<String, Value>| result["fingerprint"] == first["fingerprint"];
    assert!(fs::read_to_string(&path).unwrap().starts_with("-----BEGIN RSA PRIVATE KEY-----"));

    let converted = create(json!({ "format": "pkcs8", "format_mismatch": "convert" }));
    assert!(converted["changed"] == true && is_same(&converted), "{converted:?}");
    assert!(fs::read_to_string(&path).unwrap().starts_with("-----BEGIN PRIVATE KEY-----"));

    for mut options in [json!({ "size": 1024 }), json!({ "type": "Ed25519" })] {
        options["regenerate"] = json!("fail");
        assert_eq!(create(options.clone())["failed"], true, "{options}");
        options["regenerate"] = json!("never");
        let kept = create(options.clone());
        assert!(kept["changed"] == false && is_same(&kept), "{options}: {kept:?}");
    }
    let replaced = create(json!({ "type": "Ed25519" }));
    assert!(replaced["changed"] == true && !is_same(&replaced), "{replaced:?}");
    let backup = fs::read_to_string(replaced["backup_file"].as_str().unwrap()).unwrap();
    assert!(backup.starts_with("-----BEGIN PRIVATE KEY-----"));
}

/// Writes wrappers that log their arguments and run the real programs.
fn write_logging_wrappers(folder: &Path) {
    for name in ["openssl", "ssh-keygen"] {
        let script =
            format!("#!/bin/sh\necho \"{name} $*\" >>\"$HOME/log\"\nexec /usr/bin/{name} \"$@\"\n");
        let path = folder.join(name);
        fs::write(&path, script).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

#[test]
#[ignore = "needs openssl"]
fn passphrases_do_not_appear_on_command_lines() {
    let home = tempfile::tempdir().unwrap();
    write_logging_wrappers(home.path());
    let location = home.path().display().to_string();
    let path = |name: &str| format!("{location}/{name}");
    let run = |module: &str, arguments: Value| {
        let variables = [("PATH", format!("{location}:/usr/bin:/bin")), ("HOME", location.clone())];
        let environment = variables.map(|(name, value)| (name.to_owned(), value)).to_vec();
        Worker::default().run(Call { environment, ..call(module, arguments) }, None).0
    };
    let phrase = "pass \"phrase\" $HOME";
    for (module, arguments) in [
        (
            "openssl_privatekey",
            json!({ "path": path("tls"), "type": "ECC", "curve": "secp384r1", "passphrase": phrase }),
        ),
        (
            "openssl_csr",
            json!({
                "path": path("csr"), "privatekey_path": path("tls"), "privatekey_passphrase": phrase,
                "common_name": "a.example",
            }),
        ),
        (
            "openssl_publickey",
            json!({
                "path": path("pub"), "privatekey_path": path("tls"), "privatekey_passphrase": phrase,
            }),
        ),
        (
            "openssh_keypair",
            json!({ "path": path("ssh"), "type": "ed25519", "passphrase": phrase }),
        ),
    ] {
        let first = run(module, arguments.clone());
        assert_eq!(first["changed"], true, "{module}: {first:?}");
        let second = run(module, arguments);
        assert_eq!(second["changed"], false, "{module}: {second:?}");
    }
    let log = fs::read_to_string(path("log")).unwrap();
    assert!(log.contains("openssl genpkey") && log.contains("ssh-keygen -y"), "{log}");
    assert!(!log.contains("phrase\""), "{log}");

    let wrong = json!({ "path": path("tls"), "passphrase": "other", "regenerate": "never" });
    assert!(run("openssl_privatekey", wrong)["msg"].to_string().contains("Unable to read the key"));
    let wrong = json!({ "path": path("ssh"), "type": "ed25519" });
    assert!(run("openssh_keypair", wrong)["msg"].to_string().contains("Unable to read the key"));
}

#[test]
#[ignore = "needs openssl"]
fn public_keys_are_written_in_pem_or_openssh_format() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    for (kind, options) in [
        ("RSA", json!({ "size": 2048 })),
        ("ECC", json!({ "type": "ECC", "curve": "secp521r1" })),
        ("Ed25519", json!({ "type": "Ed25519" })),
    ] {
        let mut key = options;
        key["path"] = json!(path(kind));
        assert_eq!(run("openssl_privatekey", key)["changed"], true, "{kind}");
        let pem = json!({ "path": path("pem"), "privatekey_path": path(kind) });
        let openssh = json!({
            "path": path("openssh"), "privatekey_path": path(kind), "format": "OpenSSH",
        });
        for arguments in [pem, openssh] {
            assert_eq!(run("openssl_publickey", arguments.clone())["changed"], true, "{arguments}");
            assert_eq!(
                run("openssl_publickey", arguments.clone())["changed"],
                false,
                "{arguments}"
            );
        }
        let expected =
            Command::new("openssl").args(["pkey", "-pubout", "-in", &path(kind)]).output();
        assert_eq!(fs::read(path("pem")).unwrap(), expected.unwrap().stdout, "{kind}");
        let check =
            Command::new("ssh-keygen").args(["-l", "-f", &path("openssh")]).output().unwrap();
        assert!(check.status.success(), "{kind}: {check:?}");
    }
}

#[test]
#[ignore = "needs ssh-keygen"]
fn ssh_key_comment_changes_only_if_the_task_sets_another() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("id");
    let create = |options: Value| {
        let mut arguments = json!({ "path": path, "type": "ecdsa" });
        arguments.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
        run("openssh_keypair", arguments)
    };
    let first = create(json!({ "comment": "ops team" }));
    assert_eq!((&first["changed"], &first["size"]), (&json!(true), &json!(256)), "{first:?}");
    for (options, changed, comment) in [
        (json!({}), false, "ops team"),
        (json!({ "comment": "other" }), true, "other"),
        (json!({ "comment": "other" }), false, "other"),
    ] {
        let result = create(options.clone());
        let found = (&result["changed"], &result["comment"], &result["fingerprint"]);
        assert_eq!(found, (&json!(changed), &json!(comment), &first["fingerprint"]), "{options}");
    }
    let line = fs::read_to_string(folder.path().join("id.pub")).unwrap();
    assert_eq!(line, format!("{} other\n", first["public_key"].as_str().unwrap()));
    assert_ne!(create(json!({ "size": 384 }))["fingerprint"], first["fingerprint"]);
    assert_eq!(create(json!({ "state": "absent" }))["changed"], true);
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "needs openssl"]
fn creating_dh_parameters_is_idempotent() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = json!({ "path": folder.path().join("dh.pem"), "size": 512 });
    let first = run("openssl_dhparam", arguments.clone());
    assert_eq!(first["changed"], true, "{first:?}");
    assert_eq!(run("openssl_dhparam", arguments)["changed"], false);
}

#[test]
fn errors_name_unsupported_arguments_and_values() {
    for (module, arguments, name) in [
        ("community.crypto.x509_certificate", json!({ "path": "/x", "provider": "acme" }), "acme"),
        ("x509_certificate", json!({ "path": "/x", "acme_chain": true }), "acme_chain"),
        (
            "openssl_csr",
            json!({ "path": "/x", "crl_distribution_points": [] }),
            "crl_distribution_points",
        ),
        ("openssl_privatekey", json!({ "path": "/x", "format": "raw" }), "raw"),
    ] {
        let errors = static_argument_errors(find(module).unwrap(), arguments.as_object().unwrap());
        assert!(errors.len() == 1 && errors[0].contains(name), "{errors:?}");
    }
}
