//! A fake of the Hetzner Cloud API. Its sources are the published definition, and the official
//! clients hcloud-go and hcloud-python.

mod catalog;
mod networking;
mod objects;

use super::fault::{ApiFault, PlannedFaults};
use super::http::{Reply, Request, serve};
use super::machines::Machines;
use crate::host::Host;
use crate::network::OPERATOR;
use crate::rig::Rig;
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::AtomicU8;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The API for one project.
pub struct Hetzner {
    address: SocketAddr,
    inner: Arc<Inner>,
}

struct Inner {
    machines: Machines,
    state: Mutex<State>,
    faults: PlannedFaults,
}

#[derive(Default)]
struct State {
    servers: Vec<Server>,
    keys: Vec<Value>,
    networking: networking::Networking,
    actions: Vec<Action>,
    /// The last id that was assigned to a server, key or action.
    id: u64,
    /// The next action with this command fails after the API has accepted it.
    failing_command: Option<&'static str>,
    /// If set, the API accepts new servers, but does not list them (see `Server::held`).
    holds_servers: bool,
    /// Number of requests for the list of running actions.
    action_lists: usize,
    /// The maximum number of servers.
    quota: Option<usize>,
}

struct Server {
    id: u64,
    address: Ipv4Addr,
    /// The body of the request that created it.
    order: Value,
    /// The number of responses that contained this server. The first two report `initializing`.
    responses: u32,
    /// Overrides the status that follows from `responses`.
    status: Option<&'static str>,
    /// The API refuses the next action once, as if another action were still running.
    locked: bool,
    /// The server is still being created, and the API does not list it yet.
    held: bool,
}

/// An asynchronous operation of the API. It has already ended when the client polls it, unless its
/// server is still being created (`Server::held`).
struct Action {
    id: u64,
    command: String,
    /// The id of the server.
    server: u64,
    fails: bool,
}

impl Hetzner {
    pub const TOKEN: &'static str = "hetzner-secret-token";
    /// Smaller than the page size in requests, so that clients have to read several pages.
    const PER_PAGE: usize = 2;

    /// Listens on loopback. The API's servers exist only in its responses.
    pub fn on_loopback() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let hetzner =
            Self::new(listener.local_addr().unwrap(), Machines::Simulated(AtomicU8::new(0)));
        let handler = hetzner.handler();
        std::thread::spawn(move || serve(listener, handler));
        hetzner
    }

    /// Listens on the operator's machine in a rig (the hosts and the network of a test). The API's
    /// servers are `hosts`, which must have cloud-init and be switched off.
    pub fn of_rig(rig: &Rig, port: u16, hosts: &[Host]) -> Self {
        let address = SocketAddr::from((OPERATOR, port));
        let hetzner = Self::new(address, Machines::Hosts(hosts.to_vec()));
        let handler = hetzner.handler();
        let listener = rig.inside(move || TcpListener::bind(address).unwrap());
        rig.spawn_inside(move || serve(listener, handler));
        hetzner
    }

    fn new(address: SocketAddr, machines: Machines) -> Self {
        let (state, faults) = (Mutex::default(), PlannedFaults::default());
        Self { address, inner: Arc::new(Inner { machines, state, faults }) }
    }

    fn handler(&self) -> Arc<dyn Fn(&Request) -> Reply + Send + Sync> {
        let inner = Arc::clone(&self.inner);
        Arc::new(move |request| inner.faults.answer(request, || inner.answer(request)))
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Injects an error into the next request with this HTTP method, which the start of a path may follow.
    pub fn inject(&self, method: &'static str, fault: ApiFault) {
        self.inner.faults.add(method, fault);
    }

    /// Lets the next action with this command, such as `create_server`, fail after the API has
    /// accepted it.
    pub fn fail_next_action(&self, command: &'static str) {
        self.inner.state().failing_command = Some(command);
    }

    /// Lets the API accept requests for new servers (orders), but list these servers only after
    /// [`Self::release_orders`].
    pub fn hold_orders(&self) {
        self.inner.state().holds_servers = true;
    }

    pub fn release_orders(&self) {
        let mut state = self.inner.state();
        state.holds_servers = false;
        state.servers.iter_mut().for_each(|server| server.held = false);
    }

    /// How often a client has listed the running actions. The creation of a server keeps running
    /// while [`Self::hold_orders`] is in effect.
    pub fn queue_requests(&self) -> usize {
        self.inner.state().action_lists
    }

    /// The names of all servers that exist.
    pub fn names(&self) -> Vec<String> {
        let state = self.inner.state();
        let mut names: Vec<String> = state.servers.iter().map(Server::name).collect();
        names.sort();
        names
    }

    /// Refuses new servers while the project has this many.
    pub fn set_quota(&self, servers: usize) {
        self.inner.state().quota = Some(servers);
    }

    /// The body of the request that created a server.
    pub fn order(&self, name: &str) -> Value {
        self.inner.state().servers.iter().find(|one| one.name() == name).unwrap().order.clone()
    }

    /// The networks and the firewalls of the project.
    pub fn networks_and_firewalls(&self) -> (Vec<Value>, Vec<Value>) {
        let networking = &self.inner.state().networking;
        (networking.networks.clone(), networking.firewalls.clone())
    }

    pub fn placement_groups(&self) -> Vec<Value> {
        self.inner.state().networking.placement_groups.clone()
    }

    /// Adds a rule to all firewalls, as an operator does in the web console.
    pub fn add_rule(&self, rule: &Value) {
        for firewall in &mut self.inner.state().networking.firewalls {
            firewall["rules"].as_array_mut().unwrap().push(rule.clone());
        }
    }

    /// Adds a public key to the project, as if it had been uploaded before the test.
    pub fn add_key(&self, name: &str, public_key: &str) {
        let mut state = self.inner.state();
        let id = state.next_id();
        state.keys.push(objects::ssh_key(id, name, public_key));
    }

    /// The public keys of the project.
    pub fn keys(&self) -> Vec<String> {
        let state = self.inner.state();
        state.keys.iter().map(|key| key["public_key"].as_str().unwrap().to_owned()).collect()
    }

    /// The names of the project's keys that may log in to a server.
    pub fn keys_of(&self, server: &str) -> Vec<String> {
        let state = self.inner.state();
        let order = &state.servers.iter().find(|one| one.name() == server).unwrap().order;
        let ordered = order["ssh_keys"].as_array().unwrap().iter();
        let keys = ordered.map(|key| catalog::find(&state.keys, key).unwrap());
        keys.map(|key| key["name"].as_str().unwrap().to_owned()).collect()
    }
}

impl Inner {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answer(&self, request: &Request) -> Reply {
        if request.header("authorization") != format!("Bearer {}", Hetzner::TOKEN) {
            return error(401, "unauthorized", "unable to authenticate");
        }
        let body = &request.body;
        match (request.method.as_str(), request.parts().as_slice()) {
            ("GET", ["servers"]) => {
                let selector = request.query("label_selector").unwrap_or_default();
                let (name, value) = selector.split_once('=').unwrap_or_default();
                let mut state = self.state();
                let listed = state.servers.iter_mut().filter(|one| !one.held);
                let found = listed.filter(|one| one.order["labels"][name] == value);
                page(request, "servers", found.map(Server::response).collect())
            }
            ("POST", ["servers"]) => self.create(body),
            ("GET", ["ssh_keys"]) => page(request, "ssh_keys", self.state().keys.clone()),
            ("POST", ["ssh_keys"]) => {
                let mut state = self.state();
                let text = |name: &str| body[name].as_str().unwrap_or_default();
                if state.keys.iter().any(|key| key["name"] == body["name"]) {
                    return error(409, "uniqueness_error", "SSH key name is already used");
                }
                let key = objects::ssh_key(state.next_id(), text("name"), text("public_key"));
                state.keys.push(key.clone());
                Reply::Json(201, json!({ "ssh_key": key }))
            }
            (_, [kind @ ("networks" | "firewalls" | "placement_groups"), rest @ ..]) => {
                self.networking(kind, rest, request)
            }
            ("GET", ["locations"]) => page(
                request,
                "locations",
                ["fsn1", "nbg1", "ash"].map(|it| objects::location(&json!(it))).into(),
            ),
            ("GET", ["server_types"]) => page(request, "server_types", catalog::server_types()),
            ("GET", ["images"]) => page(request, "images", catalog::listed_images(request)),
            ("GET", ["pricing"]) => Reply::Json(200, json!({ "pricing": objects::pricing() })),
            ("GET", ["servers", "actions"]) if request.query("status") == Some("running") => {
                let mut state = self.state();
                state.action_lists += 1;
                let running = state.actions.iter().filter(|action| state.is_running(action));
                page(request, "actions", running.map(Action::running).collect())
            }
            ("GET", ["actions", id]) => {
                let state = self.state();
                match state.actions.iter().find(|action| action.id.to_string() == *id) {
                    Some(action) if state.is_running(action) => {
                        Reply::Json(200, json!({ "action": action.running() }))
                    }
                    Some(action) => Reply::Json(200, json!({ "action": action.ended() })),
                    None => error(404, "not_found", "action not found"),
                }
            }
            (method, ["servers", id, rest @ ..]) => self.server(method, id, rest, request),
            _ => error(404, "not_found", "not found"),
        }
    }

    fn create(&self, body: &Value) -> Reply {
        let mut state = self.state();
        if state.servers.iter().any(|server| server.order["name"] == body["name"]) {
            return error(409, "uniqueness_error", "server name is already used");
        }
        if state.quota.is_some_and(|quota| state.servers.len() >= quota) {
            return error(403, "resource_limit_exceeded", "server limit exceeded");
        }
        if body["ssh_keys"].as_array().is_none_or(Vec::is_empty) {
            return error(422, "invalid_input", "the fake sends no passwords");
        }
        let mut keys = body["ssh_keys"].as_array().into_iter().flatten();
        if keys.any(|key| catalog::find(&state.keys, key).is_none()) {
            return error(404, "not_found", "SSH key not found");
        }
        let zone = &objects::location(&body["location"])["network_zone"];
        let checked = catalog::check_order(body).and(state.networking.check_order(body, zone));
        if let Err((field, message)) = checked {
            return invalid_input(field, message);
        }
        let name = body["name"].as_str().unwrap_or_default();
        let address = self.machines.start(name, body["user_data"].as_str().unwrap_or_default());
        let id = state.next_id();
        let action = state.start_action("create_server", id);
        let start = state.start_action("start_server", id);
        let order = body.clone();
        let (status, locked, held) = (None, false, state.holds_servers);
        let mut server = Server { id, address, order, responses: 0, status, locked, held };
        let response = server.response();
        state.servers.push(server);
        let answer = json!({ "server": response, "action": action, "next_actions": [start], "root_password": null });
        Reply::Json(201, answer)
    }

    fn server(&self, method: &str, id: &str, rest: &[&str], request: &Request) -> Reply {
        let mut state = self.state();
        let Some(index) = state.servers.iter().position(|server| server.id.to_string() == id)
        else {
            return error(404, "not_found", "server not found");
        };
        let server = &mut state.servers[index];
        match (method, rest) {
            ("GET", []) => Reply::Json(200, json!({ "server": server.response() })),
            ("PUT", []) => {
                server.order["labels"] = request.body["labels"].clone();
                Reply::Json(200, json!({ "server": server.response() }))
            }
            ("GET", ["actions"]) => {
                let id = server.id;
                let actions = state.actions.iter().filter(|action| action.server == id);
                page(request, "actions", actions.map(Action::ended).collect())
            }
            ("POST", ["actions", _]) if std::mem::take(&mut server.locked) => {
                error(423, "locked", "server is locked")
            }
            ("POST", ["actions", "enable_rescue"])
                if request.body["ssh_keys"].as_array().is_none_or(Vec::is_empty) =>
            {
                error(422, "invalid_input", "the fake sends no passwords")
            }
            ("POST", ["actions", "rebuild"])
                if catalog::find(&catalog::images(), &request.body["image"]).is_none() =>
            {
                invalid_input("image", "image not found")
            }
            ("POST", ["actions", command]) => {
                server.locked = *command == "enable_rescue";
                server.status = (*command == "poweroff").then_some("off");
                let id = server.id;
                Reply::Json(201, json!({ "action": state.start_action(command, id) }))
            }
            ("DELETE", []) => {
                let (id, name) = (server.id, server.name());
                if state.failing_command != Some("delete_server") {
                    self.machines.stop(&name);
                    let order = state.servers.remove(index).order;
                    state.networking.detaching.extend(networking::firewalls_of(&order));
                }
                Reply::Json(200, json!({ "action": state.start_action("delete_server", id) }))
            }
            _ => error(404, "not_found", "not found"),
        }
    }
}

impl State {
    fn next_id(&mut self) -> u64 {
        self.id += 1;
        self.id
    }

    /// Starts an action, and returns its JSON with the status `running`.
    fn start_action(&mut self, command: &str, server: u64) -> Value {
        let id = self.next_id();
        let fails = self.failing_command.take_if(|failing| *failing == command).is_some();
        let action = Action { id, command: command.to_owned(), server, fails };
        let response = action.running();
        self.actions.push(action);
        response
    }

    /// Whether the API reports the action as still running.
    fn is_running(&self, action: &Action) -> bool {
        self.servers.iter().any(|server| server.held && server.id == action.server)
    }
}

impl Action {
    fn running(&self) -> Value {
        objects::action(self.id, &self.command, self.server, "running")
    }

    /// The API's JSON for the action after it has ended.
    fn ended(&self) -> Value {
        let status = if self.fails { "error" } else { "success" };
        objects::action(self.id, &self.command, self.server, status)
    }
}

impl Server {
    fn name(&self) -> String {
        self.order["name"].as_str().unwrap_or_default().to_owned()
    }

    fn response(&mut self) -> Value {
        self.responses += 1;
        let status = match (self.status, self.responses) {
            (Some(status), _) => status,
            (None, ..=2) => "initializing",
            (None, _) => "running",
        };
        let (server_types, images) = (catalog::server_types(), catalog::images());
        let server_type = catalog::find(&server_types, &self.order["server_type"]).unwrap();
        let image = catalog::find(&images, &self.order["image"]).unwrap();
        objects::server(self.id, &self.order, server_type, image, status, self.address)
    }
}

fn page(request: &Request, list: &str, all: Vec<Value>) -> Reply {
    let page = request.query("page").and_then(|page| page.parse().ok()).unwrap_or(1_usize);
    let last = all.len().div_ceil(Hetzner::PER_PAGE).max(1);
    let first = (page - 1) * Hetzner::PER_PAGE;
    let items: Vec<Value> = all.iter().skip(first).take(Hetzner::PER_PAGE).cloned().collect();
    let next = (page < last).then_some(page + 1);
    let pagination = json!({
        "page": page, "per_page": Hetzner::PER_PAGE, "previous_page": null, "next_page": next, "last_page": last,
        "total_entries": all.len(),
    });
    Reply::Json(200, json!({ list: items, "meta": { "pagination": pagination } }))
}

fn error(status: u16, code: &str, message: &str) -> Reply {
    Reply::Json(status, json!({ "error": { "code": code, "message": message, "details": null } }))
}

fn invalid_input(field: &str, message: &str) -> Reply {
    let details = json!({ "fields": [{ "name": field, "messages": [message] }] });
    let error = json!({ "code": "invalid_input", "message": "invalid input", "details": details });
    Reply::Json(422, json!({ "error": error }))
}
