use super::instance::TestInstance;
use super::{PATIENCE, eventually, read_to_end};
use crate::run::spawn_api_and_acme;
use crate::state::State;
use crate::{Balancer, Limits};
use mesoform_endpoints::traffic::Traffic;
use mesoform_endpoints::{Acknowledgement, App, AppEntry, Feed, FeedStatus, Position, Table};
use mesoform_identity::{Authority, CertificateSpec, Identity, Role};
use mesoform_settings::{
    BalancerSettings, FORMAT, FeedSettings, HttpSettings, RouteSettings, Scheme,
};
use mesoform_skip::Port;
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::process::Command;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// A balancer for the domain `example.com`. A test may change its settings before it starts it.
pub struct TestBalancer {
    pub settings: BalancerSettings,
    pub limits: Limits,
    pub dir: TempDir,
    pub http: Port,
    pub https: Port,
    pub api: Port,
    pub stop: CancellationToken,
    pub serving: Option<AbortOnDropHandle<()>>,
    pub state: Arc<State>,
    tables: watch::Sender<Option<Arc<Table>>>,
    feed: Feed,
}

/// An app with a health check and one port.
pub fn app(id: &str, labels: &[(&str, &str)], instances: &[&TestInstance]) -> AppEntry {
    let labels = labels.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
    let ports = vec![mesoform_endpoints::Port::default()];
    let app = App { id: id.into(), labels, ports, has_health_checks: true, ..App::default() };
    AppEntry::new(app, instances.iter().map(|instance| instance.entry()))
}

impl TestBalancer {
    pub fn new() -> Self {
        Self::of_cluster(&Authority::create("test").unwrap())
    }

    pub fn of_cluster(authority: &Authority) -> Self {
        let (dir, [http, https, api]) =
            (TempDir::new().unwrap(), [(); 3].map(|()| Port::reserve()));
        let bind = http.address().ip();
        let grant =
            CertificateSpec { ips: vec![bind], ..CertificateSpec::new(Role::Balancer, "h1") };
        let settings = BalancerSettings {
            format: FORMAT,
            feed: FeedSettings {
                cluster: "test".into(),
                address: bind.to_string(),
                services: BTreeMap::new(),
                schedulers: Vec::new(),
                pki: authority.issue(dir.path(), &grant).unwrap(),
                data_dir: dir.path().into(),
            },
            bind,
            ipv6: None,
            proxy_protocol: false,
            routes: RouteSettings {
                domain: Some("example.com".into()),
                groups: vec!["external".into()],
                http_port: http.address().port(),
                https_port: Some(https.address().port()),
                ..RouteSettings::default()
            },
            api: HttpSettings {
                listen: api.address(),
                advertise: api.address().to_string(),
                scheme: Scheme::Http,
                credentials: None,
            },
            peers: Vec::new(),
            reserved_ports: Vec::new(),
            trusted_proxies: Vec::new(),
            certificates: None,
            acme: None,
        };
        let limits = Limits { threads: 2, tick: Duration::from_millis(20), ..Limits::default() };
        let (tables, receiver) = watch::channel(None);
        let (acknowledgement, traffic, problems, api_port) = Default::default();
        let status = tokio::sync::watch::Sender::default().subscribe();
        let feed = Feed {
            containers: Default::default(),
            findings: Default::default(),
            tables: receiver,
            acknowledgement,
            traffic,
            problems,
            repairs: Default::default(),
            reports_overlay: false,
            api_port,
            status,
            host: "h1".into(),
        };
        let stop = CancellationToken::new();
        let (serving, state) = Default::default();
        Self { settings, limits, dir, http, https, api, stop, serving, state, tables, feed }
    }

    pub async fn serving(apps: impl IntoIterator<Item = AppEntry>) -> Self {
        let mut balancer = Self::new();
        balancer.start(Vec::new());
        balancer.set_apps(apps).await;
        balancer
    }

    pub fn follow_a_scheduler(&mut self) {
        let status = FeedStatus { scheduler: Some("h1:8080".into()), ..FeedStatus::default() };
        self.feed.status = watch::Sender::new(status).subscribe();
    }

    pub fn start(&mut self, inherited: Vec<TcpListener>) {
        let (settings, limits, feed) =
            (self.settings.clone(), self.limits.clone(), self.feed.clone());
        let balancer = Balancer::start(settings, limits, feed, inherited).unwrap();
        (self.stop, self.state) = (CancellationToken::new(), balancer.state.clone());
        let identity = Identity::load(&self.settings.feed.pki).unwrap();
        spawn_api_and_acme(&balancer, &self.settings, identity, &self.stop).unwrap();
        self.serving =
            Some(AbortOnDropHandle::new(tokio::spawn(balancer.serve(self.stop.clone()))));
    }

    /// Replaces the table. If the balancer runs, waits for its acknowledgement.
    pub async fn set_apps(&self, apps: impl IntoIterator<Item = AppEntry>) {
        let number = self.tables.borrow().as_ref().map_or(1, |table| table.position.number + 1);
        let position = Position { epoch: 1, number };
        self.tables.send_replace(Some(Arc::new(Table { position, ..Table::from_iter(apps) })));
        if self.serving.is_some() {
            let is_applied = |sent: &Option<Acknowledgement>| {
                sent.as_ref().is_some_and(|sent| sent.position == position)
            };
            let mut acknowledgements = self.feed.acknowledgement.subscribe();
            tokio::time::timeout(PATIENCE, acknowledgements.wait_for(is_applied))
                .await
                .unwrap()
                .unwrap();
        }
    }

    pub fn busy_tasks(&self) -> Vec<String> {
        self.feed
            .acknowledgement
            .borrow()
            .iter()
            .flat_map(|sent| &sent.busy)
            .map(|id| id.to_string())
            .collect()
    }

    pub fn traffic(&self) -> Traffic {
        self.feed.traffic.borrow().clone()
    }

    pub fn warnings(&self) -> String {
        let problems = self.feed.problems.borrow();
        let lines = problems.iter().map(|problem| format!("{}; {}", problem.cause, problem.cure));
        Vec::from_iter(lines).join("\n")
    }

    pub async fn expect_warning(&self, text: &str) {
        eventually(text, async || self.warnings().contains(text)).await;
    }

    /// Runs curl with all host names resolved to this balancer. Returns the body, or curl's error.
    pub async fn curl(&self, args: &[&str]) -> String {
        mesoform_skip::needs("curl");
        let mut curl = Command::new("curl");
        curl.args(["-q", "-sS", "--noproxy", "*", "--max-time", "60", "--path-as-is", "-A", ""]);
        curl.args(["--connect-to", &format!(":80:{}", self.http.address())]);
        curl.args(["--connect-to", &format!(":443:{}", self.https.address())]);
        let output = curl.args(args).output().await.expect("curl must be installed");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    pub async fn get(&self, url: &str) -> String {
        self.curl(&[url]).await
    }

    pub async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.http.address()).await.unwrap()
    }

    /// Sends bytes and a FIN, and returns all that comes back.
    pub async fn send(&self, text: &str) -> String {
        let mut stream = self.connect().await;
        stream.write_all(text.as_bytes()).await.unwrap();
        let _ = stream.shutdown().await;
        read_to_end(&mut stream).await
    }

    pub async fn metrics(&self) -> String {
        self.curl(&[
            "--retry",
            "9",
            "--retry-connrefused",
            &format!("{}/metrics", self.api.address()),
        ])
        .await
    }
}

#[track_caller]
pub fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}
