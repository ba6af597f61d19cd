//! A fake of the Packet / Equinix Metal API, with the requests that mesoform sends.

mod batches;
mod device;

use super::fault::{ApiFault, PlannedFaults};
use super::http::{Reply, Request, serve};
use super::machines::Machines;
use crate::host::Host;
use crate::network::OPERATOR;
use crate::rig::Rig;
use batches::Batch;
use device::Device;
use serde_json::{Value, json};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The API for one project.
pub struct Metal {
    address: SocketAddr,
    inner: Arc<Inner>,
}

struct Inner {
    machines: Machines,
    devices: Mutex<Vec<Device>>,
    batches: Mutex<Vec<Batch>>,
    /// If set, new batches (orders for several machines) stay queued.
    holds_batches: AtomicBool,
    /// Number of requests for the list of batches.
    batch_lists: AtomicUsize,
    /// Number of requests for a single batch.
    batch_reads: AtomicUsize,
    /// The maximum number of machines.
    quota: AtomicUsize,
    /// Replaces the host key in the next report that a machine sends to the metadata service.
    wrong_host_key: Mutex<Option<String>>,
    /// The next batch for this host fails, because no hardware is available.
    sold_out: Mutex<Option<String>>,
    faults: PlannedFaults,
    /// If set, optional fields in responses are null or have a wrong type.
    nulls: AtomicBool,
    /// The installation of the next machine fails.
    fail_next: AtomicBool,
    /// If set, new machines skip the installation and run immediately.
    installs_at_once: AtomicBool,
    /// The SSH host key that each new machine reports.
    host_key: Mutex<Option<String>>,
    /// The host whose machine is deleted after the next page of a list.
    delete_after_next_page: Mutex<Option<String>>,
}

impl Metal {
    pub const PROJECT: &'static str = "11111111-2222-4333-8444-555555555555";
    pub const TOKEN: &'static str = "metal-secret-token";
    /// Smaller than the page size in requests, so that clients have to read several pages.
    const PER_PAGE: usize = 2;

    /// Listens on loopback. The API's machines exist only in its responses.
    pub fn on_loopback() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let metal =
            Self::new(listener.local_addr().unwrap(), Machines::Simulated(AtomicU8::new(0)));
        let handler = metal.handler();
        std::thread::spawn(move || serve(listener, handler));
        metal
    }

    /// Listens on the operator's machine in a rig (the hosts and the network of a test). The API's
    /// machines are `hosts`, which must have cloud-init and be switched off.
    pub fn of_rig(rig: &Rig, port: u16, hosts: &[Host]) -> Self {
        let address = SocketAddr::from((OPERATOR, port));
        let metal = Self::new(address, Machines::Hosts(hosts.to_vec()));
        let handler = metal.handler();
        let listener = rig.inside(move || TcpListener::bind(address).unwrap());
        rig.spawn_inside(move || serve(listener, handler));
        metal
    }

    fn new(address: SocketAddr, machines: Machines) -> Self {
        let inner = Inner {
            machines,
            devices: Mutex::default(),
            batches: Mutex::default(),
            holds_batches: false.into(),
            batch_lists: AtomicUsize::new(0),
            batch_reads: AtomicUsize::new(0),
            quota: AtomicUsize::new(usize::MAX),
            wrong_host_key: Mutex::default(),
            sold_out: Mutex::default(),
            faults: PlannedFaults::default(),
            nulls: false.into(),
            fail_next: false.into(),
            installs_at_once: false.into(),
            host_key: Mutex::default(),
            delete_after_next_page: Mutex::default(),
        };
        Self { address, inner: Arc::new(inner) }
    }

    fn handler(&self) -> Arc<dyn Fn(&Request) -> Reply + Send + Sync> {
        let (inner, address) = (Arc::clone(&self.inner), self.address);
        Arc::new(move |request| match inner.metadata(request, address) {
            Some(reply) => reply,
            None => inner.faults.answer(request, || inner.answer(request)),
        })
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Injects an error into the next request with this HTTP method.
    pub fn inject(&self, method: &'static str, fault: ApiFault) {
        self.inner.faults.add(method, fault);
    }

    /// Sets optional fields in later responses to null or a wrong type, contrary to the published schema.
    pub fn return_nulls(&self) {
        self.inner.nulls.store(true, Ordering::Relaxed);
    }

    /// Lets the installation of the next machine fail.
    pub fn fail_next(&self) {
        self.inner.fail_next.store(true, Ordering::Relaxed);
    }

    /// Lets new machines run at once, so that clients need not wait.
    pub fn install_at_once(&self) {
        self.inner.installs_at_once.store(true, Ordering::Relaxed);
    }

    /// Lets the API accept orders for several machines, and create the machines only after [`Self::release_orders`].
    pub fn hold_orders(&self) {
        self.inner.holds_batches.store(true, Ordering::Relaxed);
    }

    pub fn release_orders(&self) {
        self.inner.holds_batches.store(false, Ordering::Relaxed);
        for batch in self.inner.batches().iter_mut().filter(|batch| batch.is_queued()) {
            assert!(self.inner.provision_batch(batch).is_ok());
        }
    }

    /// Fails the queued batches. The API provisions later batches at once.
    pub fn cancel_orders(&self) {
        self.inner.holds_batches.store(false, Ordering::Relaxed);
        for batch in self.inner.batches().iter_mut().filter(|batch| batch.is_queued()) {
            batch.fail("The order was cancelled");
        }
    }

    /// Adds a queued batch that another client of the project has ordered.
    pub fn add_order(&self, hostname: &str) {
        let order = json!({ "plan": "c3.small.x86", "hostnames": [hostname], "quantity": 1 });
        self.inner.batches().push(Batch::new(uuid(), &order));
    }

    /// Whether a client has received the response to its order, and has asked for the result.
    pub fn order_was_polled(&self) -> bool {
        self.inner.batch_reads.load(Ordering::Relaxed) > 0
    }

    /// Refuses new machines while the project has this many.
    pub fn set_quota(&self, machines: usize) {
        self.inner.quota.store(machines, Ordering::Relaxed);
    }

    /// Replaces the host key in the next report that a machine sends to the metadata service.
    pub fn replace_next_reported_key(&self, key: &str) {
        *self.inner.wrong_host_key.lock().unwrap() = Some(key.to_owned());
    }

    /// Number of machines in queued batches. These machines do not exist yet.
    pub fn held_machines(&self) -> usize {
        let batches = self.inner.batches();
        batches.iter().filter(|batch| batch.is_queued()).map(|batch| batch.hostnames().len()).sum()
    }

    /// How often a client has requested the list of batches.
    pub fn queue_requests(&self) -> usize {
        self.inner.batch_lists.load(Ordering::Relaxed)
    }

    /// Lets the API accept the next order for several machines, although it has no hardware for
    /// `hostname`.
    pub fn fail_batch_for(&self, hostname: &str) {
        *self.inner.sold_out.lock().unwrap() = Some(hostname.to_owned());
    }

    /// Deletes the machine of a host after the next page of a list, while the client may still read further pages.
    pub fn delete_after_next_page(&self, hostname: &str) {
        *self.inner.delete_after_next_page.lock().unwrap() = Some(hostname.to_owned());
    }

    /// Lets each new machine report this host key, as a real machine does after its first boot.
    pub fn report_host_keys(&self, key: &str) {
        *self.inner.host_key.lock().unwrap() = Some(key.to_owned());
    }

    /// The host names of all machines that exist.
    pub fn hostnames(&self) -> Vec<String> {
        let mut names: Vec<String> =
            self.inner.devices().iter().map(|one| one.hostname.clone()).collect();
        names.sort();
        names
    }

    /// The body of the request that created the machine of a host.
    pub fn order(&self, hostname: &str) -> Value {
        let devices = self.inner.devices();
        devices.iter().find(|one| one.hostname == hostname).unwrap().order.clone()
    }

    /// Adds a machine of a cluster. The machine is running, unless [`Self::fail_next`] was called.
    pub fn add(&self, cluster: &str, cluster_id: &str, host: &str) {
        let labels = [("cluster", cluster), ("cluster-id", cluster_id), ("host", host)];
        let tags = labels.map(|(name, value)| format!("mesoform:{name}={value}"));
        let order =
            json!({ "plan": "c3.small.x86", "operating_system": "debian_12", "tags": tags });
        assert!(self.inner.create(host, &order).is_ok());
        self.inner.devices().last_mut().unwrap().state.get_or_insert("active");
    }

    /// Adds the event of a machine that reports its user state: `running`, `succeeded` or `failed`.
    pub fn report(&self, hostname: &str, state: &str, message: &str) {
        let mut devices = self.inner.devices();
        let device = devices.iter_mut().find(|one| one.hostname == hostname);
        device.unwrap().add_user_state(state, message);
    }
}

impl Inner {
    fn devices(&self) -> MutexGuard<'_, Vec<Device>> {
        self.devices.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn batches(&self) -> MutexGuard<'_, Vec<Batch>> {
        self.batches.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn has_nulls(&self) -> bool {
        self.nulls.load(Ordering::Relaxed)
    }

    /// Answers requests to the metadata service, which identifies machines by their address.
    fn metadata(&self, request: &Request, address: SocketAddr) -> Option<Reply> {
        match (request.method.as_str(), request.parts().as_slice()) {
            ("GET", ["metadata"]) => {
                let url = format!("http://{address}/user-state");
                Some(Reply::Json(200, json!({ "id": "any", "user_state_url": url })))
            }
            ("POST", ["user-state"]) => {
                let text = |name: &str| request.body[name].as_str().unwrap_or_default();
                let message = match self.wrong_host_key.lock().unwrap().take() {
                    Some(key) => format!("mesoform host key: {key}"),
                    None => text("message").to_owned(),
                };
                let mut devices = self.devices();
                if let Some(device) = devices.iter_mut().find(|one| one.address == request.from) {
                    device.add_user_state(text("state"), &message);
                }
                Some(Reply::Json(200, json!({})))
            }
            _ => None,
        }
    }

    fn answer(&self, request: &Request) -> Reply {
        if request.header("x-auth-token") != Metal::TOKEN {
            return Reply::Json(401, json!({ "error": "Invalid authentication token" }));
        }
        match (request.method.as_str(), request.parts().as_slice()) {
            ("GET", ["projects", Metal::PROJECT, "devices"]) => self.list(request),
            ("POST", ["projects", Metal::PROJECT, "devices"]) => {
                let hostname = request.body["hostname"].as_str().unwrap_or_default();
                match self.create(hostname, &request.body) {
                    Ok(device) => Reply::Json(201, device),
                    Err(errors) => errors,
                }
            }
            ("POST", ["projects", Metal::PROJECT, "devices", "batch"]) => {
                self.create_batch(request)
            }
            ("GET", ["projects", Metal::PROJECT, "plans"]) => {
                let mut plan = json!({ "slug": "c3.small.x86", "pricing": { "hour": 0.75 } });
                if request.query("include") == Some("available_in_metros") {
                    plan["available_in_metros"] =
                        json!([{ "code": "sv", "price": { "hour": 0.9 } }]);
                }
                Reply::Json(200, json!({ "plans": [plan] }))
            }
            ("GET", ["projects", Metal::PROJECT, "batches"]) => {
                self.batch_lists.fetch_add(1, Ordering::Relaxed);
                let batches: Vec<Value> = self.batches().iter().map(Batch::response).collect();
                Reply::Json(200, json!({ "batches": batches }))
            }
            ("GET", ["batches", id]) => {
                self.batch_reads.fetch_add(1, Ordering::Relaxed);
                let batches = self.batches();
                let found = batches.iter().find(|batch| batch.id() == *id);
                found.map_or_else(not_found, |batch| Reply::Json(200, batch.response()))
            }
            (method, ["devices", id, rest @ ..]) => self.device(method, id, rest, request),
            _ => not_found(),
        }
    }

    /// The requested page of a list, and its pagination data.
    fn page(&self, request: &Request, all: &[Value]) -> (Vec<Value>, Value) {
        let page = request.query("page").and_then(|page| page.parse().ok()).unwrap_or(1_usize);
        let last = all.len().div_ceil(Metal::PER_PAGE).max(1);
        let mut meta = json!({ "current_page": page, "last_page": last, "total": all.len() });
        if page < last && !self.has_nulls() {
            meta["next"] = json!({ "href": format!("{}?page={}", request.path, page + 1) });
        }
        (all.chunks(Metal::PER_PAGE).nth(page - 1).unwrap_or_default().to_vec(), meta)
    }

    fn list(&self, request: &Request) -> Reply {
        let tag = request.query("tag").unwrap_or_default();
        let mut devices = self.devices();
        let has_tag = |device: &&mut Device| {
            device.order["tags"].as_array().is_some_and(|tags| tags.iter().any(|one| one == tag))
        };
        let nulls = self.has_nulls();
        let found: Vec<Value> =
            devices.iter_mut().filter(has_tag).map(|one| one.response(nulls)).collect();
        let (items, meta) = self.page(request, &found);
        if let Some(hostname) = self.delete_after_next_page.lock().unwrap().take() {
            devices.retain(|device| device.hostname != hostname);
        }
        let items = if nulls && items.is_empty() { Value::Null } else { json!(items) };
        Reply::Json(200, json!({ "devices": items, "meta": meta }))
    }

    fn create_batch(&self, request: &Request) -> Reply {
        let orders = request.body["batches"].as_array().into_iter().flatten();
        let mut batches: Vec<Batch> = orders.map(|order| Batch::new(uuid(), order)).collect();
        let responses: Vec<Value> = batches.iter().map(Batch::response).collect();
        if !self.holds_batches.load(Ordering::Relaxed) {
            for batch in &mut batches {
                if let Err(errors) = self.provision_batch(batch) {
                    return errors;
                }
            }
        }
        self.batches().extend(batches);
        Reply::Json(201, json!({ "batches": responses }))
    }

    /// Creates the machines of a batch.
    fn provision_batch(&self, batch: &mut Batch) -> Result<(), Reply> {
        let hostnames = batch.hostnames();
        if self.sold_out.lock().unwrap().take_if(|host| hostnames.contains(host)).is_some() {
            batch.fail("The metro sv has no provisionable c3.small.x86 servers");
            return Ok(());
        }
        for hostname in hostnames {
            self.create(&hostname, &batch.order)?;
        }
        batch.complete();
        Ok(())
    }

    fn create(&self, hostname: &str, order: &Value) -> Result<Value, Reply> {
        if order["plan"] != "c3.small.x86" {
            let errors = json!({ "errors": [format!("{} is not a valid plan", order["plan"])] });
            return Err(Reply::Json(422, errors));
        }
        if self.devices().len() >= self.quota.load(Ordering::Relaxed) {
            return Err(Reply::Json(422, json!({ "errors": ["Device quota exceeded"] })));
        }
        let user_data = order["userdata"].as_str().unwrap_or_default();
        let fails = self.fail_next.swap(false, Ordering::Relaxed);
        let address = match fails {
            true => Ipv4Addr::UNSPECIFIED,
            false => self.machines.start(hostname, user_data),
        };
        let runs = self.installs_at_once.load(Ordering::Relaxed);
        let mut device = Device {
            id: uuid(),
            address,
            order: order.clone(),
            hostname: hostname.to_owned(),
            responses: 0,
            state: fails.then_some("failed").or(runs.then_some("active")),
            events: Vec::new(),
        };
        device.add_event(if fails { "Provision failed: no disk" } else { "Provision started" });
        if let Some(key) = &*self.host_key.lock().unwrap() {
            device.add_user_state("succeeded", &format!("mesoform host key: {key}"));
        }
        let response = device.response(self.has_nulls());
        self.devices().push(device);
        Ok(response)
    }

    fn device(&self, method: &str, id: &str, rest: &[&str], request: &Request) -> Reply {
        let body = &request.body;
        let mut devices = self.devices();
        let Some(index) = devices.iter().position(|device| device.id == id) else {
            return not_found();
        };
        let device = &mut devices[index];
        match (method, rest) {
            ("GET", []) => Reply::Json(200, device.response(self.has_nulls())),
            ("GET", ["events"]) => {
                let (events, meta) = self.page(request, &device.events);
                Reply::Json(200, json!({ "events": events, "meta": meta }))
            }
            ("PUT", []) => {
                device.order["tags"] = body["tags"].clone();
                Reply::Json(200, device.response(self.has_nulls()))
            }
            ("POST", ["actions"]) => {
                let action = body["type"].as_str().unwrap_or_default();
                if action == "reinstall" {
                    device.responses = 0;
                    let user_data = device.order["userdata"].as_str().unwrap_or_default();
                    self.machines.reinstall(&device.hostname, user_data);
                }
                device.state = (action == "power_off").then_some("inactive");
                device.add_event(&format!("{action} requested"));
                Reply::Json(202, Value::Null)
            }
            ("DELETE", []) => {
                if device.state != Some("failed") {
                    self.machines.stop(&device.hostname);
                }
                devices.remove(index);
                Reply::Json(204, Value::Null)
            }
            _ => not_found(),
        }
    }
}

fn not_found() -> Reply {
    Reply::Json(404, json!({ "errors": ["Not found"] }))
}

fn uuid() -> String {
    let bits = format!("{:032x}", rand::random::<u128>());
    format!("{}-{}-4{}-8{}-{}", &bits[..8], &bits[8..12], &bits[13..16], &bits[17..20], &bits[20..])
}
