use super::peers::handshake;
use super::*;
use mesoform_settings::{EtcdClient, EtcdTls};
use std::fs;

/// The settings for an external etcd with the files that `install` created.
fn external_tls(paths: &PkiPaths) -> EtcdTls {
    let client = EtcdClient { cert: paths.cert.clone(), key: paths.key.clone() };
    EtcdTls { ca: paths.ca.clone(), client: Some(client) }
}

fn error_text(paths: &EtcdTls) -> String {
    ExternalIdentity::load(paths).unwrap_err().to_string()
}

#[tokio::test]
async fn external_server_is_verified_by_name_and_ca() {
    let (server_dir, client_dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let authority = Authority::create("theirs").unwrap();
    let server = Identity::load(&install(&authority, server_dir.path(), Role::Agent)).unwrap();
    let server = server.server_config(ClientCertificates::Required, &[b"h2"]).unwrap();
    let paths = external_tls(&install(&authority, client_dir.path(), Role::Operator));
    let client =
        |paths: &EtcdTls| ExternalIdentity::load(paths).unwrap().client_config(&[b"h2"]).unwrap();
    let (peer, protocol) = handshake(server.clone(), client(&paths), "localhost").await.unwrap();
    assert_eq!(peer.unwrap().role, Role::Operator, "the client sent its certificate");
    assert_eq!(protocol.unwrap(), b"h2");

    assert!(
        handshake(server.clone(), client(&paths), "elsewhere.example").await.is_err(),
        "the server's name differs"
    );
    let without_client_certificate = EtcdTls { client: None, ..paths.clone() };
    assert!(
        handshake(server.clone(), client(&without_client_certificate), "localhost").await.is_err(),
        "the client sent no certificate"
    );
    let other = tempfile::tempdir().unwrap();
    let other = install(&Authority::create("theirs").unwrap(), other.path(), Role::Agent);
    let with_other_ca = EtcdTls { ca: other.ca, ..paths };
    assert!(
        handshake(server, client(&with_other_ca), "localhost").await.is_err(),
        "another CA signed the server's certificate"
    );
}

#[test]
fn errors_name_the_file() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let authority = Authority::create("theirs").unwrap();
    let good = external_tls(&install(&authority, dirs[0].path(), Role::Agent));
    let other = external_tls(&install(&authority, dirs[1].path(), Role::Agent));
    let with = |cert: &Path, key: &Path| EtcdTls {
        client: Some(EtcdClient { cert: cert.to_owned(), key: key.to_owned() }),
        ..good.clone()
    };
    let (own, other_client) = (good.client.clone().unwrap(), other.client.unwrap());
    let error = error_text(&with(&own.cert, &other_client.key));
    assert!(error.contains("do not belong together"), "{error}");
    let malformed_key_pem = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n";
    fs::write(&other_client.key, malformed_key_pem).unwrap();
    let error = error_text(&with(&own.cert, &other_client.key));
    let malformed = format!("{}: failed to parse private key", other_client.key.display());
    assert!(error.starts_with(&malformed), "{error}");
    let error = error_text(&with(&own.cert, Path::new("/none/key")));
    assert!(error.contains("/none/key: cannot be read"), "{error}");
    let error = error_text(&with(&own.key, &own.key));
    assert!(error.contains("agent.key") && error.contains("no PEM certificate"), "{error}");
    let error = error_text(&EtcdTls { ca: own.key.clone(), ..good.clone() });
    assert!(error.contains("agent.key") && error.contains("no PEM certificate"), "{error}");

    fs::set_permissions(&own.key, fs::Permissions::from_mode(0o640)).unwrap();
    let error = error_text(&good);
    assert!(error.contains("chmod 600"), "{error}");
    fs::set_permissions(&own.key, fs::Permissions::from_mode(0o600)).unwrap();
    let expired = CertificateSpec { lifetime: Duration::ZERO, ..grant(Role::Agent) };
    authority.issue(dirs[0].path(), &expired).unwrap();
    let error = error_text(&good);
    assert!(error.contains("agent.crt: this certificate expired"), "{error}");
    assert!(ExternalIdentity::certificate_expiry(&own.cert).unwrap() <= jiff::Timestamp::now());
    let shown = format!(
        "{:?}",
        ExternalIdentity::load(&external_tls(&install(&authority, dirs[0].path(), Role::Agent)))
    );
    assert!(!shown.contains("PRIVATE"), "{shown}");
}
