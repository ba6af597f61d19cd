use super::eventually;
use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use mesoform_tlscert::{ServerCertificate, to_bundle};
use rcgen::{CertificateParams, KeyPair};
use std::path::{Path, PathBuf};

/// A self-signed certificate, and the file in `dir` with which clients trust it.
pub fn generate(dir: &Path, params: CertificateParams) -> (ServerCertificate, PathBuf) {
    let key = KeyPair::generate().unwrap();
    let pem = params.self_signed(&key).unwrap().pem();
    let certificate = ServerCertificate::parse(&(key.serialize_pem() + &pem)).unwrap();
    let (_, file) = tempfile::NamedTempFile::new_in(dir).unwrap().keep().unwrap();
    std::fs::write(&file, pem).unwrap();
    (certificate, file)
}

pub fn named(name: &str) -> CertificateParams {
    CertificateParams::new([name.to_owned()]).unwrap()
}

#[tokio::test]
#[ignore = "needs curl"]
async fn certificates_are_selected_by_name_and_replaced_while_serving() {
    let web = TestInstance::web("web").await;
    let mut balancer = TestBalancer::new();
    let path = balancer.dir.path().join("public.pem");
    let install = |text: &str| mesoform_files::write_atomic(&path, text.as_bytes(), 0o600).unwrap();
    let [(wildcard, wildcard_ca), (site, site_ca), (renewed, renewed_ca)] =
        ["*.example.com", "site.org", "site.org"]
            .map(|name| generate(balancer.dir.path(), named(name)));
    install(to_bundle(&[wildcard, site]).expose());
    balancer.settings.certificates = Some(path.clone());
    balancer.start(Vec::new());
    let labels = [
        ("HAPROXY_0_VHOST", "site.org"),
        ("HAPROXY_0_REDIRECT_TO_HTTPS", "y"),
        ("HAPROXY_0_USE_HSTS", "y"),
    ];
    balancer.set_apps([app("/www", &labels, &[&web])]).await;
    let get = async |ca: &Path, url: &str| {
        balancer.curl(&["-i", "--cacert", ca.to_str().unwrap(), url]).await
    };

    let answer = get(&wildcard_ca, "https://www.example.com/echo").await;
    for part in ["HTTP/2 200", "strict-transport-security: max-age=", "x-forwarded-proto: https"] {
        assert_contains(&answer, part);
    }
    let answer = get(&site_ca, "http://site.org/a?b").await;
    assert_contains(&answer, "HTTP/1.1 301");
    assert_contains(
        &answer,
        &format!("location: https://site.org:{}/a?b\r\n", balancer.https.address().port()),
    );

    let replacement = async {
        web.await_held_request().await;
        install(to_bundle(&[renewed]).expose());
        let is_in_use = async || get(&renewed_ca, "https://site.org").await.ends_with("web");
        eventually("the new certificate is in use", is_in_use).await;
        web.release();
    };
    assert_contains(
        &tokio::join!(get(&site_ca, "https://site.org/hold"), replacement).0,
        "HTTP/2 200",
    );
    install("damaged");
    balancer.expect_warning("public.pem cannot be used").await;
    assert_contains(&get(&renewed_ca, "https://site.org").await, "HTTP/2 200");
}
