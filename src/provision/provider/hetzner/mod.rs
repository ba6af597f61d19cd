//! The Hetzner Cloud API, version 1.

mod catalog;
mod keys;
mod perimeter;
mod placement;
mod read;
mod remedies;
mod write;

pub(crate) use remedies::REMEDIES;

use crate::http::Call;
use crate::{
    Action, Capabilities, Client, Device, Event, Labels, NewDevice, NotOffered, OnAccepted,
    Perimeter, Protection, Provider, ProviderError, ProviderFuture, QueuedOrder,
};
use catalog::Catalog;
use keys::ProjectKey;
use perimeter::Membership;
use serde_json::{Value, json};
use std::time::Duration;

/// The largest page size that the API allows.
const PER_PAGE: &str = "50";
/// Interval between requests for the state of an action.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of requests for the state of an action. An installation takes up to a minute. An
/// action that is still running after these requests counts as successful, since the API has
/// accepted it.
const MAX_POLLS: u32 = 300;
/// What the operator can do about servers whose creation failed.
const DELETE_INCOMPLETE: &str = "`mesoform hosts delete HOST` deletes a server that is incomplete";

/// A client for the project that the token belongs to.
pub struct Hetzner {
    client: Client,
}

impl Hetzner {
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    async fn list(
        &self,
        path: &str,
        query: &[(&str, &str)],
        name: &str,
    ) -> Result<Vec<Value>, ProviderError> {
        let query = [query, &[("per_page", PER_PAGE)]].concat();
        self.client.pages(path, &query, name, read::page).await
    }

    /// Orders one server and returns the response. `key_cache` holds the public keys of the previous
    /// server, and the same keys in the project.
    async fn create_one<'d>(
        &self,
        device: &'d NewDevice,
        key_cache: &mut (&'d [String], Vec<ProjectKey>),
        membership: Option<&Membership>,
    ) -> Result<Value, ProviderError> {
        // Most servers have the same keys.
        if key_cache.0 != device.keys {
            *key_cache = (&device.keys, self.add_missing_keys(&device.keys).await?);
        }
        let group = self.placement_group(device).await?;
        let body = write::server(device, &key_cache.1, membership, group);
        self.client.call(Call::post("/servers", Some(&body))).await
    }

    async fn server_action(
        &self,
        device: &Device,
        action: &str,
        body: Option<&Value>,
    ) -> Result<(), ProviderError> {
        let path = format!("/servers/{}/actions/{action}", device.id);
        self.call_and_wait(Call::post(&path, body)).await
    }

    /// Sends a request, and waits for the actions that it starts.
    async fn call_and_wait(&self, call: Call<'_>) -> Result<(), ProviderError> {
        let (service, request) = (self.client.service(), call.name());
        let response = self.client.call(call).await?;
        let Some(cause) = self.wait_for_actions(&response).await? else { return Ok(()) };
        let remedy = self.client.remedy(&cause);
        Err(ProviderError::Failed { service, request, cause, remedy })
    }

    /// Waits until an action has ended. Returns the cause if it failed.
    async fn wait_for_action(&self, action: &Value) -> Result<Option<String>, ProviderError> {
        let mut action = action.clone();
        for poll in 0..MAX_POLLS {
            let Some(id) = action["id"].as_u64().filter(|_| action["status"] == "running") else {
                break;
            };
            if poll > 0 {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            let path = format!("/actions/{id}");
            let response = self.client.call(Call::get(&path, &[])).await;
            let response = response.map_err(|error| self.client.unconfirmed(&error))?;
            action = response["action"].clone();
        }
        Ok((action["status"] == "error").then(|| read::action_error(&action)))
    }

    /// Waits for all actions of a response, such as the installation and the start of a server. Returns the cause if one
    /// failed.
    async fn wait_for_actions(&self, response: &Value) -> Result<Option<String>, ProviderError> {
        let lists = ["actions", "next_actions"].map(|name| response[name].as_array());
        let later: Vec<&Value> = lists.into_iter().flatten().flatten().collect();
        for action in std::iter::once(&response["action"]).chain(later) {
            if let Some(cause) = self.wait_for_action(action).await? {
                return Ok(Some(cause));
            }
        }
        Ok(None)
    }

    async fn catalog(&self) -> Result<Catalog, ProviderError> {
        let server_types = self.list("/server_types", &[], "server_types").await?;
        // Deprecated images can still be ordered.
        let query = [("type", "system"), ("type", "app"), ("include_deprecated", "true")];
        let images = self.list("/images", &query, "images").await?;
        Ok(Catalog { server_types, images, now: jiff::Timestamp::now() })
    }

    /// The name of the image that the server was created from, or the id of a snapshot, which has
    /// no name.
    async fn image(&self, device: &Device) -> Result<Value, ProviderError> {
        let path = format!("/servers/{}", device.id);
        let server = self.client.call(Call::get(&path, &[])).await?;
        let image = &server["server"]["image"];
        let name_or_id = [&image["name"], &image["id"]].into_iter().find(|one| !one.is_null());
        let missing =
            || self.client.malformed(&format!("GET {path}"), "its image no longer exists");
        name_or_id.cloned().ok_or_else(missing)
    }
}

impl Provider for Hetzner {
    fn capabilities(&self) -> Capabilities {
        Capabilities {
            user_data_limit: 32 << 10,
            ready_within: Duration::from_secs(10 * 60),
            has_user_states: false,
        }
    }

    fn find<'a>(&'a self, cluster: &'a str) -> ProviderFuture<'a, Vec<Device>> {
        Box::pin(async move {
            let selector = format!("{}cluster={cluster}", write::PREFIX);
            let found =
                self.list("/servers", &[("label_selector", selector.as_str())], "servers").await?;
            Ok(found.iter().filter_map(read::device).collect())
        })
    }

    fn get<'a>(&'a self, id: &'a str) -> ProviderFuture<'a, Device> {
        Box::pin(async move {
            let path = format!("/servers/{id}");
            let found = self.client.call(Call::get(&path, &[])).await?;
            let missing = || self.client.malformed(&format!("GET {path}"), "it has no id");
            read::device(&found["server"]).ok_or_else(missing)
        })
    }

    fn not_offered<'a>(
        &'a self,
        devices: &'a [&'a NewDevice],
    ) -> ProviderFuture<'a, Option<NotOffered>> {
        Box::pin(async move {
            match self.catalog().await {
                Ok(catalog) => Ok(devices.iter().find_map(|device| catalog.check(device).err())),
                // Compatible services may have no catalog.
                Err(error) if error.is_missing() => Ok(None),
                Err(error) => Err(error),
            }
        })
    }

    fn protect<'a>(
        &'a self,
        wanted: &'a Perimeter,
        is_check: bool,
    ) -> ProviderFuture<'a, Protection> {
        Box::pin(self.update_perimeter(wanted, is_check))
    }

    fn delete_perimeter<'a>(&'a self, cluster_id: &'a str) -> ProviderFuture<'a, ()> {
        Box::pin(self.remove_perimeter(cluster_id))
    }

    /// Sends one request per server. Names are unique in a project, so a repeated request creates no second server.
    fn create<'a>(
        &'a self,
        devices: &'a [NewDevice],
        on_accepted: OnAccepted<'a>,
    ) -> ProviderFuture<'a, ()> {
        Box::pin(async move {
            let mut keys: (&[String], Vec<ProjectKey>) = (&[], Vec::new());
            let membership = match devices.iter().find(|device| device.labels.is_inside) {
                Some(device) => Some(self.membership(&device.labels.cluster_id).await?),
                None => None,
            };
            let mut responses = Vec::new();
            for device in devices {
                match self.create_one(device, &mut keys, membership.as_ref()).await {
                    Err(error) if !responses.is_empty() => {
                        return Err(self.client.incomplete(error));
                    }
                    response => responses.push(response?),
                }
            }
            let id = |response: &Value| Some(response["server"]["id"].as_u64()?.to_string());
            if let Some(ids) = responses.iter().map(id).collect::<Option<Vec<String>>>() {
                on_accepted(ids);
            }
            let mut causes = Vec::new();
            for (device, response) in devices.iter().zip(&responses) {
                let cause = self.wait_for_actions(response).await?;
                causes.extend(cause.map(|cause| format!("{}: {cause}", device.labels.host)));
            }
            if causes.is_empty() {
                return Ok(());
            }
            let (service, cause) = (self.client.service(), causes.join("; "));
            let remedy = self.client.remedy(&cause).or(Some(DELETE_INCOMPLETE));
            Err(ProviderError::NotCreated { service, cause, remedy })
        })
    }

    /// Lists the running actions that create servers. The id of an order is the id of its server.
    fn queued_orders(&self) -> ProviderFuture<'_, Vec<QueuedOrder>> {
        Box::pin(async move {
            let running =
                self.list("/servers/actions", &[("status", "running")], "actions").await?;
            let servers: Vec<_> = running.iter().flat_map(read::created_servers).collect();
            let mut orders = Vec::new();
            for (created, server) in servers {
                let id = server.to_string();
                let labels = match self.get(&id).await {
                    Ok(device) => Some(device.labels),
                    Err(error) if error.is_missing() => None,
                    Err(error) => return Err(error),
                };
                orders.push(QueuedOrder { id: Some(id), created, labels, hostname: None });
            }
            Ok(orders)
        })
    }

    fn label<'a>(&'a self, device: &'a Device, labels: &'a Labels) -> ProviderFuture<'a, ()> {
        Box::pin(async move {
            let path = format!("/servers/{}", device.id);
            let body = json!({ "labels": write::labels(labels, &device.tags) });
            self.client.call(Call::put(&path, &body)).await.map(drop)
        })
    }

    fn delete<'a>(&'a self, device: &'a Device) -> ProviderFuture<'a, ()> {
        Box::pin(async move {
            let path = format!("/servers/{}", device.id);
            match self.call_and_wait(Call::delete(&path)).await {
                Err(error) if !error.is_missing() => Err(error),
                _ => Ok(()),
            }
        })
    }

    fn act<'a>(
        &'a self,
        device: &'a Device,
        action: Action,
        keys: &'a [String],
    ) -> ProviderFuture<'a, ()> {
        Box::pin(async move {
            match action {
                Action::PowerOn => self.server_action(device, "poweron", None).await,
                Action::PowerOff => self.server_action(device, "poweroff", None).await,
                Action::Reboot => self.server_action(device, "reset", None).await,
                Action::Reinstall => {
                    let image = self.image(device).await?;
                    self.server_action(device, "rebuild", Some(&json!({ "image": image }))).await
                }
                Action::Rescue => {
                    let keys = self.add_missing_keys(keys).await?;
                    let ids: Vec<u64> = keys.iter().map(|key| key.id).collect();
                    let body = json!({ "type": "linux64", "ssh_keys": ids });
                    self.server_action(device, "enable_rescue", Some(&body)).await?;
                    self.server_action(device, "reset", None).await
                }
            }
        })
    }

    fn events<'a>(&'a self, device: &'a Device) -> ProviderFuture<'a, Vec<Event>> {
        Box::pin(async move {
            let path = format!("/servers/{}/actions", device.id);
            let found = self.list(&path, &[("sort", "id:asc")], "actions").await?;
            Ok(found.iter().filter_map(read::event).collect())
        })
    }

    fn price<'a>(&'a self, device: &'a NewDevice) -> ProviderFuture<'a, Option<String>> {
        Box::pin(async move {
            let found = self.client.call(Call::get("/pricing", &[])).await?;
            Ok(read::price(&found["pricing"], &device.plan, &device.location))
        })
    }
}
