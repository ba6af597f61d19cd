use super::{Pool, path};
use crate::metrics::AppMetrics;
use mesoform_endpoints::routes::{HttpRoute, RouteOptions, ServicePort};
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

/// One port of an app, as the target of routes.
#[derive(Debug)]
pub(crate) struct Backend {
    pub app: Arc<str>,
    pub options: RouteOptions,
    pub pool: Arc<Pool>,
    pub metrics: Arc<AppMetrics>,
}

impl Backend {
    pub fn admits(&self, client: IpAddr) -> bool {
        let allowed = self.options.allowed_networks.as_ref();
        allowed.is_none_or(|networks| networks.iter().any(|network| network.contains(&client)))
    }
}

/// The routes of all apps. It is replaced when an app's definition changes.
#[derive(Debug, Default)]
pub(crate) struct Router {
    /// The routes of each host name, the longest path first.
    hosts: HashMap<String, Vec<PathRoute>>,
    service_ports: BTreeMap<u16, (ServicePort, Arc<Backend>)>,
    backends: Vec<Arc<Backend>>,
}

#[derive(Debug)]
struct PathRoute {
    prefix: Vec<u8>,
    ignore_case: bool,
    backend: Arc<Backend>,
}

#[derive(Debug)]
pub(crate) enum Lookup<'a> {
    Found(&'a Arc<Backend>),
    UnknownHost,
    UnknownPath,
    /// The route depends on how a server resolves `.` and `..` in the path.
    AmbiguousPath,
}

impl Router {
    pub(super) fn add(
        &mut self,
        http: Vec<HttpRoute>,
        port: Option<ServicePort>,
        backend: Backend,
    ) {
        let backend = Arc::new(backend);
        for HttpRoute { host, path, ignore_case, .. } in http {
            let prefix =
                path::canonical(&path).map_or_else(|| path.clone().into(), Cow::into_owned);
            let routes = self.hosts.entry(host).or_default();
            routes.push(PathRoute { prefix, ignore_case, backend: backend.clone() });
            routes.sort_by_key(|route| (Reverse(route.prefix.len()), route.ignore_case));
        }
        self.service_ports.extend(port.map(|port| (port.number, (port, backend.clone()))));
        self.backends.push(backend);
    }

    /// `host` must be in lower case, and without a port.
    pub fn find(&self, host: &str, path: &str) -> Lookup<'_> {
        let wildcard = || self.hosts.get(&format!("*.{}", host.split_once('.')?.1));
        let Some(routes) = self.hosts.get(host).or_else(wildcard) else {
            return Lookup::UnknownHost;
        };
        if let [route] = &routes[..]
            && route.prefix == b"/"
        {
            return Lookup::Found(&route.backend);
        }
        let Some(path) = path::canonical(path) else { return Lookup::AmbiguousPath };
        let matches = |route: &&PathRoute| match path.get(..route.prefix.len()) {
            Some(start) if route.ignore_case => start.eq_ignore_ascii_case(&route.prefix),
            start => start == Some(&route.prefix[..]),
        };
        routes
            .iter()
            .find(matches)
            .map_or(Lookup::UnknownPath, |route| Lookup::Found(&route.backend))
    }

    pub fn service_port(&self, number: u16) -> Option<&(ServicePort, Arc<Backend>)> {
        self.service_ports.get(&number)
    }

    /// Each service port with the id of its app.
    pub fn service_ports(&self) -> impl Iterator<Item = (u16, &str)> {
        self.service_ports.iter().map(|(number, (_, backend))| (*number, &*backend.app))
    }

    pub fn host_names(&self) -> impl Iterator<Item = &str> {
        self.hosts.keys().map(String::as_str)
    }

    /// In the order of the apps' ids.
    pub fn backends(&self) -> &[Arc<Backend>] {
        &self.backends
    }
}
