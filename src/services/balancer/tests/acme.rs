//! Orders from pebble, the test server of Let's Encrypt.

use super::eventually;
use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use super::tls::{generate, named};
use crate::acme::Store;
use crate::certificates::Certificates;
use mesoform_identity::Authority;
use mesoform_settings::{AcmeSettings, ExternalAccount};
use mesoform_skip::Port;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

const MAC_KEY: &str = "a-key_for-this-test-of-at-least-256-bits-00";

/// pebble, and a DNS server for it that resolves all names to 127.0.0.1.
struct Pebble {
    settings: AcmeSettings,
    /// The CA of the certificates that it issues.
    root: PathBuf,
    dns_control: Port,
    _resources: ([Child; 2], [Port; 3], TempDir),
}

async fn curl(args: &[&str]) {
    let status =
        Command::new("curl").args(["-q", "-sSf", "--noproxy", "*"]).args(args).status().await;
    assert!(status.unwrap().success(), "{args:?}");
}

impl Pebble {
    /// Sends its challenges to `http`. `None` if it is not installed.
    async fn start(http: &Port) -> Option<Self> {
        let dir = TempDir::new().unwrap();
        let [acme, control, dns, dns_control] = [(); 4].map(|()| Port::reserve());
        let (certificate, ca) = generate(dir.path(), named("127.0.0.1"));
        let [own, config, root, key_file] =
            ["own.pem", "config.json", "root.crt", "account.key"].map(|name| dir.path().join(name));
        std::fs::write(&own, certificate.pem.expose()).unwrap();
        let json = serde_json::json!({ "pebble": {
            "listenAddress": acme.address(), "managementListenAddress": control.address(),
            "certificate": own, "privateKey": own, "httpPort": http.address().port(),
            "externalAccountBindingRequired": true, "externalAccountMACKeys": { "team": MAC_KEY },
        }});
        std::fs::write(&key_file, MAC_KEY).unwrap();
        std::fs::write(&config, json.to_string()).unwrap();
        let spawn =
            |command: &mut Command| command.stdout(Stdio::null()).kill_on_drop(true).spawn().ok();
        let dns_server = spawn(
            Command::new("pebble-challtestsrv")
                .args(["-defaultIPv6=", "-http01=", "-https01=", "-tlsalpn01="])
                .args([
                    format!("-dns01={}", dns.address()),
                    format!("-management={}", dns_control.address()),
                ]),
        )?;
        let server = spawn(
            Command::new("pebble")
                .args([
                    format!("-config={}", config.display()),
                    format!("-dnsserver={}", dns.address()),
                ])
                .envs([
                    ("PEBBLE_VA_NOSLEEP", "1"),
                    ("PEBBLE_WFE_NONCEREJECT", "0"),
                    ("NO_PROXY", "*"),
                ]),
        )?;
        for port in [&acme, &control, &dns_control] {
            eventually("pebble listens", async || TcpStream::connect(port.address()).await.is_ok())
                .await;
        }
        let url = format!("https://{}/roots/0", control.address());
        curl(&["--cacert", ca.to_str().unwrap(), "-o", root.to_str().unwrap(), &url]).await;
        let directory = format!("https://{}/dir", acme.address());
        let settings = AcmeSettings {
            directory,
            email: Some("admin@example.com".into()),
            ca: Some(ca),
            external_account: Some(ExternalAccount { key_id: "team".into(), key_file }),
        };
        Some(Self {
            settings,
            root,
            dns_control,
            _resources: ([dns_server, server], [acme, control, dns], dir),
        })
    }

    async fn resolve_elsewhere(&self, host: &str) {
        let record = serde_json::json!({ "host": host, "addresses": ["127.0.0.2"] }).to_string();
        curl(&["-d", &record, &format!("{}/add-a", self.dns_control.address())]).await;
    }
}

#[tokio::test]
#[ignore = "needs pebble"]
async fn balancers_share_one_order_and_renew() {
    let (authority, web) = (Authority::create("test").unwrap(), TestInstance::web("web").await);
    let mut balancers = [(); 2].map(|()| TestBalancer::of_cluster(&authority));
    // The first balancer orders, and the second one gets the challenges.
    let Some(pebble) = Pebble::start(&balancers[1].http).await else {
        return mesoform_skip::skip_outside_ci("pebble is not installed (tests/oracles/pebble.sh)");
    };
    pebble.resolve_elsewhere("elsewhere.org").await;
    let peers: Vec<_> =
        balancers.iter().map(|balancer| balancer.settings.api.advertise.clone()).collect();
    let mut almost_expired = named("old.org");
    almost_expired.not_after =
        (std::time::SystemTime::now() + std::time::Duration::from_secs(86_400)).into();
    let (almost_expired, _) = generate(balancers[0].dir.path(), almost_expired);
    for balancer in &mut balancers {
        (balancer.settings.acme, balancer.settings.peers) =
            (Some(pebble.settings.clone()), peers.clone());
        Store::of(&balancer.settings).unwrap().save("old.org", &almost_expired).unwrap();
        balancer.start(Vec::new());
        assert_contains(&balancer.metrics().await, "expiry_seconds{name=\"old.org\"}");
    }
    let labels =
        [("HAPROXY_0_VHOST", "old.org,elsewhere.org"), ("HAPROXY_0_REDIRECT_TO_HTTPS", "true")];
    for balancer in &balancers {
        balancer.set_apps([app("/www", &labels, &[&web])]).await;
    }

    let root = pebble.root.to_str().unwrap();
    let both_names = ["--cacert", root, "https://{www.example.com,old.org}"];
    for balancer in &balancers {
        eventually("both names have certificates", async || {
            balancer.curl(&both_names).await == "webweb"
        })
        .await;
    }
    balancers[0].expect_warning("there is no new certificate for elsewhere.org").await;
    assert_contains(&balancers[0].warnings(), "elsewhere.org:");
    assert_eq!(
        balancers[0].curl(&["--insecure", "https://elsewhere.org"]).await,
        "web",
        "for a proxy in front"
    );
    let stored = balancers.each_ref().map(|balancer| {
        let folder =
            balancer.dir.path().join("acme").read_dir().unwrap().next().unwrap().unwrap().path();
        assert!(
            folder
                .read_dir()
                .unwrap()
                .all(|file| file.unwrap().metadata().unwrap().mode() & 0o777 == 0o600)
        );
        (
            std::fs::read(folder.join("www.example.com.pem")).unwrap(),
            folder.join("account.json").exists(),
        )
    });
    assert!(
        stored[0].0 == stored[1].0 && stored[0].1 && !stored[1].1,
        "only the first one has ordered"
    );
    let key = rcgen::KeyPair::from_pem(str::from_utf8(&stored[0].0).unwrap()).unwrap();
    assert_eq!(key.algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);

    let [first, _] = &mut balancers;
    let server_id =
        first.dir.path().join("acme").read_dir().unwrap().next().unwrap().unwrap().file_name();
    let key_url = format!(
        "{}/mesoform/balancer/acme/{}/certificates/old.org",
        first.api.address(),
        server_id.display()
    );
    assert_contains(&first.get(&key_url).await, "requires a certificate of this cluster");
    first.stop.cancel();
    first.serving.take().unwrap().await.unwrap();
    first.settings.peers.clear();
    first.start(Vec::new());
    assert_eq!(first.curl(&both_names).await, "webweb", "the certificates are on the disk");
}

#[test]
fn the_later_issued_certificate_is_used_even_if_it_expires_earlier() {
    let dir = tempfile::tempdir().unwrap();
    let [revoked, replacement] = [(1, 6), (2, 4)].map(|(first_month, last_month)| {
        let mut params = named("site.org");
        params.not_before = rcgen::date_time_ymd(2027, first_month, 1);
        params.not_after = rcgen::date_time_ymd(2027, last_month, 1);
        generate(dir.path(), params).0
    });
    let (certificates, expiry) = (Certificates::default(), replacement.not_after);
    certificates.add_issued([revoked.clone(), replacement, revoked]);
    assert_eq!(certificates.issued("site.org").unwrap().not_after, expiry);
}
