use super::target::Target;
use super::{Backend, Route, path};
use mesoform_endpoints::routes::{ANY_HOST, HttpRoute, ServicePort};
use std::borrow::Cow;
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

/// The routes of all apps. It is replaced when an app's definition changes.
#[derive(Debug, Default)]
pub(crate) struct Router {
    /// The routes of each host name, the longest path first.
    hosts: HashMap<String, Vec<PathRoute>>,
    service_ports: BTreeMap<u16, (ServicePort, Target)>,
    backends: Vec<Arc<Backend>>,
}

#[derive(Debug)]
struct PathRoute {
    prefix: Vec<u8>,
    ignore_case: bool,
    target: Target,
    /// An app that would have this route if it were public. It counts only without a target.
    hidden_app: Option<Arc<str>>,
}

/// Why a request has no route.
#[derive(Debug)]
pub(crate) enum Miss {
    UnknownHost,
    UnknownPath,
    /// With the id of the app.
    Hidden(Arc<str>),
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
        for route in http {
            self.path_route(route).target.backends.push(backend.clone());
        }
        if let Some(port) = port {
            let (known, target) =
                self.service_ports.entry(port.number).or_insert((port, Target::default()));
            // As TCP, the port would bypass what an app of the group does with requests.
            known.is_http |= port.is_http;
            target.backends.push(backend.clone());
        }
        self.backends.push(backend);
    }

    pub(super) fn hide(&mut self, route: HttpRoute, app: &Arc<str>) {
        self.path_route(route).hidden_app = Some(app.clone());
    }

    fn path_route(
        &mut self,
        HttpRoute { host, path, ignore_case, .. }: HttpRoute,
    ) -> &mut PathRoute {
        let prefix = path::canonical(&path).map_or_else(|| path.clone().into(), Cow::into_owned);
        // Without letters, the case makes no other route.
        let ignore_case = ignore_case && prefix.iter().any(u8::is_ascii_alphabetic);
        let routes = self.hosts.entry(host).or_default();
        let new = (Reverse(prefix.len()), ignore_case, &prefix);
        let found = routes.binary_search_by(|it| {
            (Reverse(it.prefix.len()), it.ignore_case, &it.prefix).cmp(&new)
        });
        let index = found.unwrap_or_else(|index| {
            routes.insert(
                index,
                PathRoute { prefix, ignore_case, target: Target::default(), hidden_app: None },
            );
            index
        });
        &mut routes[index]
    }

    /// Tries the routes of `host`, of its wildcard, and of the default app. `host` must be in lower
    /// case, and without a port. For the other arguments, see [`Target::route`].
    pub fn find(
        &self,
        host: &str,
        path: &str,
        client: IpAddr,
        has_session: impl Fn(&Backend) -> bool,
    ) -> Result<Route, Miss> {
        let (path, mut miss) = (LazyCell::new(|| path::canonical(path)), Miss::UnknownHost);
        let wildcard =
            std::iter::once_with(|| self.hosts.get(&format!("*.{}", host.split_once('.')?.1)));
        let any = std::iter::once_with(|| self.hosts.get(ANY_HOST));
        for routes in [self.hosts.get(host)].into_iter().chain(wildcard).chain(any).flatten() {
            let route = match &routes[..] {
                [route] if route.prefix == b"/" => Some(route),
                _ => {
                    let path = path.as_ref().ok_or(Miss::AmbiguousPath)?;
                    routes.iter().find(|route| route.matches(path))
                }
            };
            if let Some(PathRoute { target, hidden_app, .. }) = route {
                let hidden = || hidden_app.clone().map_or(Miss::UnknownPath, Miss::Hidden);
                return target.route(client, has_session).ok_or_else(hidden);
            }
            if routes.iter().any(PathRoute::is_public) {
                miss = Miss::UnknownPath;
            }
        }
        Err(miss)
    }

    /// Whether the port forwards requests; `None` if no app has it.
    pub fn is_http_port(&self, number: u16) -> Option<bool> {
        self.service_ports.get(&number).map(|(port, _)| port.is_http)
    }

    pub fn find_port(
        &self,
        number: u16,
        client: IpAddr,
        has_session: impl Fn(&Backend) -> bool,
    ) -> Option<Route> {
        self.service_ports.get(&number)?.1.route(client, has_session)
    }

    /// Each service port with the id of an app that has it.
    pub fn service_ports(&self) -> impl Iterator<Item = (u16, &str)> {
        let ports = self.service_ports.iter();
        ports.filter_map(|(number, (_, target))| Some((*number, &*target.backends.first()?.app)))
    }

    /// The names that have a public route.
    pub fn host_names(&self) -> impl Iterator<Item = &str> {
        let public =
            self.hosts.iter().filter(|(_, routes)| routes.iter().any(PathRoute::is_public));
        public.map(|(host, _)| host.as_str())
    }

    pub fn backends_of(&self, host: &str) -> impl Iterator<Item = &Arc<Backend>> {
        self.hosts.get(host).into_iter().flatten().flat_map(|route| &route.target.backends)
    }

    /// The backends of all routes for HTTP. One with several routes comes several times.
    pub fn http_backends(&self) -> impl Iterator<Item = &Arc<Backend>> {
        self.hosts.values().flatten().flat_map(|route| &route.target.backends)
    }

    /// In the order of the apps' ids.
    pub fn backends(&self) -> &[Arc<Backend>] {
        &self.backends
    }
}

impl PathRoute {
    fn matches(&self, path: &[u8]) -> bool {
        match path.get(..self.prefix.len()) {
            Some(start) if self.ignore_case => start.eq_ignore_ascii_case(&self.prefix),
            start => start == Some(&self.prefix[..]),
        }
    }

    fn is_public(&self) -> bool {
        !self.target.backends.is_empty()
    }
}
