//! The certificates of a test cluster, and schedulers behind real HTTP servers.

use crate::api::Proxy;
use axum::Router;
use mesoform_checks::issue;
use mesoform_http::HttpServer;
use mesoform_identity::{Authority, Identity, Role};
use mesoform_settings::{HttpSettings, PkiPaths, Scheme};
use std::net::Ipv4Addr;
use tokio_util::sync::CancellationToken;

pub struct Cluster {
    authority: Authority,
    dir: tempfile::TempDir,
}

impl Cluster {
    pub fn new() -> Self {
        let authority = Authority::create("demo").unwrap();
        Self { authority, dir: tempfile::tempdir().unwrap() }
    }

    pub fn identity(&self, role: Role) -> Identity {
        Identity::load(&self.pki(role)).unwrap()
    }

    pub fn pki(&self, role: Role) -> PkiPaths {
        issue(&self.authority, self.dir.path(), role, "h1")
    }

    /// A scheduler's proxy.
    pub fn proxy(&self) -> Proxy {
        let identity = self.identity(Role::Scheduler);
        let tls = identity.client_config_to(&[Role::Scheduler], &[b"h2", b"http/1.1"]);
        Proxy::new(mesoform_identity::Role::Scheduler, &tls.unwrap()).unwrap()
    }

    /// Serves `router` with a certificate of `role`. The port also accepts plain HTTP.
    pub async fn serve(&self, role: Role, router: Router) -> String {
        let http = HttpSettings {
            listen: (Ipv4Addr::LOCALHOST, 0).into(),
            advertise: String::new(),
            scheme: Scheme::Http,
            credentials: None,
        };
        let server = HttpServer::bind(&http, Some(&self.identity(role))).await.unwrap();
        let address = server.local_addr().to_string();
        tokio::spawn(server.serve(router, CancellationToken::new()));
        address
    }
}
