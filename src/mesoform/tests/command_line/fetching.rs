//! Downloading the binary for hosts from a server.

use crate::kit::{CommandOutput, Folder, REFUSED};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

/// Serves a folder over TLS until the test ends. Returns the port and the CA.
fn serve(folder: PathBuf) -> (u16, String) {
    let (ca_key, key) = (KeyPair::generate().unwrap(), KeyPair::generate().unwrap());
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let pem = ca.self_signed(&ca_key).unwrap().pem();
    let certificate = CertificateParams::new(["localhost".to_owned()]).unwrap();
    let certificate = certificate.signed_by(&key, &Issuer::new(ca, ca_key)).unwrap();
    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
    let tls = ServerConfig::builder_with_provider(mesoform_tls::provider());
    let tls = tls.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let tls = Arc::new(tls.with_single_cert(vec![certificate.der().clone()], key).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let connection = ServerConnection::new(tls.clone()).unwrap();
            let mut stream = BufReader::new(StreamOwned::new(connection, stream.unwrap()));
            let (mut line, mut rest) = (String::new(), String::new());
            // A client that does not trust the certificate sends no request.
            if !matches!(stream.read_line(&mut line), Ok(1..)) {
                continue;
            }
            while stream.read_line(&mut rest).is_ok_and(|read| read > "\r\n".len()) {}
            let content =
                std::fs::read(folder.join(&line.split(' ').nth(1).unwrap()[1..])).unwrap();
            let length = content.len();
            let head =
                format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n");
            stream.get_mut().write_all(&[head.as_bytes(), &content].concat()).unwrap();
        }
    });
    (port, pem)
}

#[test]
fn missing_binary_is_downloaded() {
    let release = Folder::with_binaries("");
    let mut sum = Command::new("sh");
    sum.args(["-c", "sha256sum mesoform-* >SHA256SUMS"]).current_dir(release.path());
    assert!(sum.status().unwrap().success());
    let (port, ca) = serve(release.path().to_owned());
    let hosts = format!(
        "[masters]\nm1 ansible_host=10.0.0.1 mesoform_arch=aarch64\n\
         [all:vars]\nmesoform_artifact_url=https://localhost:{port}/\n"
    );
    let folder = Folder::with_inventory(&hosts);
    folder.write("ca.pem", ca.as_bytes());
    let installed = folder.install_program();
    let render = |trusted: &str| {
        let mut command = Command::new(&installed);
        command.args(["render", "--plan", "-i", "hosts.ini", "--host", "m1"]);
        command.current_dir(folder.path()).env("XDG_CACHE_HOME", folder.path().join("cache"));
        CommandOutput::of(
            command
                .env("SSL_CERT_FILE", trusted)
                .env_remove("SSL_CERT_DIR")
                .env_remove("MESOFORM_DIST"),
        )
    };
    let refused = render("/dev/null").expect_code(REFUSED).stderr;
    assert!(refused.contains("cannot be downloaded from https://localhost"), "{refused}");
    let plan = render("ca.pem").expect_code(0).stdout;
    let sums = release.read("SHA256SUMS");
    let sum = sums.lines().find(|line| line.contains("aarch64")).unwrap();
    assert!(plan.contains(sum.split(' ').next().unwrap()), "{plan}");
}
