//! The Packet / Equinix Metal API, version 1. Equinix Metal itself has shut down, but other
//! services offer a compatible API.

mod read;
mod remedies;
mod write;

pub(crate) use remedies::REMEDIES;

use crate::http::Call;
use crate::{
    Action, Capabilities, Client, Device, Event, Labels, NewDevice, OnAccepted, Provider,
    ProviderError, ProviderFuture, Purchase, QueuedOrder,
};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// The API's default is 10, and its maximum 1,000.
const PER_PAGE: &str = "100";
/// Interval between requests for the state of a batch.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum time to wait for the batches of an order, which usually take seconds. Afterwards, the
/// caller looks for the machines by their tags.
const BATCH_LIMIT: Duration = Duration::from_secs(60);

/// A client for one project.
pub struct Metal {
    client: Client,
    project: String,
}

impl Metal {
    /// `project` is the project's UUID.
    pub fn new(client: Client, project: &str) -> Self {
        Self { client, project: project.to_owned() }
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

    async fn create_one(&self, device: &NewDevice) -> Result<(), ProviderError> {
        let path = format!("/projects/{}/devices", self.project);
        let mut body = write::device(device);
        body["hostname"] = json!(device.hostname);
        self.client.call(Call::post(&path, Some(&body))).await.map(drop)
    }

    /// Sends one request per machine. These requests create no batches.
    async fn create_each(
        &self,
        devices: &[NewDevice],
        on_accepted: OnAccepted<'_>,
    ) -> Result<(), ProviderError> {
        for (index, device) in devices.iter().enumerate() {
            match self.create_one(device).await {
                Err(error) if index > 0 => return Err(self.client.incomplete(error)),
                result => result?,
            }
        }
        on_accepted(Vec::new());
        Ok(())
    }

    /// Sends one request with a batch per machine, since machines of a batch have the same tags and user-data.
    async fn create_batch(
        &self,
        devices: &[NewDevice],
        on_accepted: OnAccepted<'_>,
    ) -> Result<(), ProviderError> {
        let path = format!("/projects/{}/devices/batch", self.project);
        let batch = |device| {
            let mut body = write::device(device);
            body["hostnames"] = json!([device.hostname]);
            body["quantity"] = json!(1);
            body
        };
        let body = json!({ "batches": devices.iter().map(batch).collect::<Vec<_>>() });
        let response = self.client.call(Call::post(&path, Some(&body))).await?;
        let batches = response["batches"].as_array().into_iter().flatten();
        let ids: Vec<String> = batches.filter_map(|batch| read::text(batch, "id")).collect();
        if ids.len() == devices.len() {
            on_accepted(ids.clone());
        }
        let (begin, mut causes, mut all_ended) = (Instant::now(), Vec::new(), true);
        for id in ids {
            let errors = self.wait_for_batch(&id, begin).await;
            match errors.map_err(|error| self.client.unconfirmed(&error))? {
                Some(errors) => causes.extend(errors),
                None => all_ended = false,
            }
        }
        if causes.is_empty() {
            return Ok(());
        }
        causes.sort();
        causes.dedup();
        let (service, cause) = (self.client.service(), causes.join("; "));
        let remedy = self.client.remedy(&cause);
        let error = ProviderError::NotCreated { service, cause, remedy };
        // The provider may still create the machines of the other batches.
        Err(if all_ended { error } else { self.client.unconfirmed(&error) })
    }

    /// Whether the provider has removed the machine from the project, as it does after a failed
    /// installation. Some services then answer requests for the machine with HTTP 403.
    async fn is_withdrawn(&self, device: &Device) -> bool {
        let found = self.get(&device.id).await;
        found.is_err_and(|error| error.is_missing() || error.is_forbidden())
    }

    /// Waits until a batch is complete, and returns its errors. Returns `None` if it is still not complete
    /// [`BATCH_LIMIT`] after `begin`.
    async fn wait_for_batch(
        &self,
        id: &str,
        begin: Instant,
    ) -> Result<Option<Vec<String>>, ProviderError> {
        let path = format!("/batches/{id}");
        loop {
            let batch = match self.client.call(Call::get(&path, &[])).await {
                Ok(batch) => batch,
                // Some services delete a batch when it is complete.
                Err(error) if error.is_missing() => return Ok(Some(Vec::new())),
                Err(error) => return Err(error),
            };
            let errors = batch["error_messages"].as_array().into_iter().flatten();
            let errors: Vec<String> = errors.filter_map(Value::as_str).map(str::to_owned).collect();
            match batch["state"].as_str() {
                Some("failed") if errors.is_empty() => {
                    return Ok(Some(vec!["no reason is given".into()]));
                }
                Some("failed" | "completed") => return Ok(Some(errors)),
                _ if begin.elapsed() > BATCH_LIMIT => return Ok(None),
                _ => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }
}

impl Provider for Metal {
    fn capabilities(&self) -> Capabilities {
        Capabilities {
            // The limit is not documented. This is the smallest limit of other providers.
            user_data_limit: 16 << 10,
            // Physical servers boot several times, and install their system from the network.
            ready_within: Duration::from_secs(45 * 60),
            has_user_states: true,
        }
    }

    fn find<'a>(&'a self, cluster: &'a str) -> ProviderFuture<'a, Vec<Device>> {
        Box::pin(async move {
            let path = format!("/projects/{}/devices", self.project);
            let tag = write::tag("cluster", cluster);
            let found = self.list(&path, &[("tag", tag.as_str())], "devices").await?;
            Ok(found.iter().filter_map(read::device).collect())
        })
    }

    fn get<'a>(&'a self, id: &'a str) -> ProviderFuture<'a, Device> {
        Box::pin(async move {
            let path = format!("/devices/{id}");
            let found = self.client.call(Call::get(&path, &[])).await?;
            let missing = || self.client.malformed(&format!("GET {path}"), "it has no id");
            read::device(&found).ok_or_else(missing)
        })
    }

    fn create<'a>(
        &'a self,
        devices: &'a [NewDevice],
        on_accepted: OnAccepted<'a>,
    ) -> ProviderFuture<'a, ()> {
        Box::pin(async move {
            if devices.len() > 1 {
                match self.create_batch(devices, &mut *on_accepted).await {
                    // Some compatible services have no batches.
                    Err(ProviderError::Refused { status: 404 | 405, .. }) => {}
                    result => return result,
                }
            }
            self.create_each(devices, on_accepted).await
        })
    }

    fn queued_orders(&self) -> ProviderFuture<'_, Vec<QueuedOrder>> {
        Box::pin(async move {
            let path = format!("/projects/{}/batches", self.project);
            let response = self.client.call(Call::get(&path, &[])).await?;
            let batches = response["batches"].as_array().into_iter().flatten();
            Ok(batches.filter_map(read::queued_order).collect())
        })
    }

    fn label<'a>(&'a self, device: &'a Device, labels: &'a Labels) -> ProviderFuture<'a, ()> {
        Box::pin(async move {
            let path = format!("/devices/{}", device.id);
            let body = json!({ "tags": write::tags(labels, &device.tags) });
            self.client.call(Call::put(&path, &body)).await.map(drop)
        })
    }

    fn delete<'a>(&'a self, device: &'a Device) -> ProviderFuture<'a, ()> {
        Box::pin(async move {
            let path = format!("/devices/{}", device.id);
            let Err(error) = self.client.call(Call::delete(&path)).await else { return Ok(()) };
            if error.is_missing() || error.is_forbidden() && self.is_withdrawn(device).await {
                return Ok(());
            }
            Err(error)
        })
    }

    fn act<'a>(
        &'a self,
        device: &'a Device,
        action: Action,
        _: &'a [String],
    ) -> ProviderFuture<'a, ()> {
        // The API accepts no keys for a rescue system.
        Box::pin(async move {
            let path = format!("/devices/{}/actions", device.id);
            let body = json!({ "type": match action {
                Action::PowerOn => "power_on",
                Action::PowerOff => "power_off",
                Action::Reboot => "reboot",
                Action::Rescue => "rescue",
                Action::Reinstall => "reinstall",
            }});
            self.client.call(Call::post(&path, Some(&body))).await.map(drop)
        })
    }

    fn events<'a>(&'a self, device: &'a Device) -> ProviderFuture<'a, Vec<Event>> {
        Box::pin(async move {
            let path = format!("/devices/{}/events", device.id);
            let found = self.list(&path, &[], "events").await?;
            let mut events: Vec<Event> = found.iter().filter_map(read::event).collect();
            // Times in ISO 8601 can be sorted as text.
            events.sort_by(|a, b| a.time.cmp(&b.time));
            Ok(events)
        })
    }

    fn price<'a>(&'a self, device: &'a NewDevice) -> ProviderFuture<'a, Option<String>> {
        Box::pin(async move {
            match &device.purchase {
                Purchase::OnDemand => {}
                Purchase::Spot(price) => {
                    return Ok(Some(format!("at most {price} USD an hour on the spot market")));
                }
                Purchase::Reserved(_) => return Ok(Some("on reserved hardware".to_owned())),
            }
            let path = format!("/projects/{}/plans", self.project);
            let query = [("include", "available_in_metros")];
            let plans = self.client.call(Call::get(&path, &query)).await?;
            let mut plans = plans["plans"].as_array().into_iter().flatten();
            let plan = plans.find(|plan| plan["slug"] == device.plan.as_str());
            let price = plan.and_then(|plan| read::price(plan, &device.location));
            Ok(price.map(|price| format!("{price:.2} USD an hour")))
        })
    }
}
