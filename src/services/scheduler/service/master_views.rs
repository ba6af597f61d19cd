//! Asks the leading master for what offers do not show.

use crate::SchedulerError;
use crate::api::FreeResources;
use crate::core::TaskList;
use crate::mesos::{ListReservations, read_offer, read_reservations, read_task_list};
use futures::future::BoxFuture;
use mesoform_api::{Route as _, routes};
use mesoform_identity::{Identity, Role};
use mesoform_mesos::Offer;
use serde::de::DeserializeOwned;
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Takes the master's `host:port`.
pub type Reader<T> = Arc<dyn Fn(String) -> BoxFuture<'static, Result<T, String>> + Send + Sync>;

pub fn free_resources(identity: &Identity) -> Result<FreeResources, SchedulerError> {
    reader(identity, "/mesoform/unused-resources", |offers: Vec<Offer>| {
        offers.into_iter().map(read_offer).collect()
    })
}

pub fn reservations(identity: &Identity) -> Result<ListReservations, SchedulerError> {
    reader(identity, routes::ListReservations::PATH, read_reservations)
}

pub fn tasks(identity: &Identity) -> Result<Reader<TaskList>, SchedulerError> {
    reader(identity, "/mesoform/live-tasks", read_task_list)
}

fn reader<Json: DeserializeOwned + 'static, T: 'static>(
    identity: &Identity,
    path: &'static str,
    convert: fn(Json) -> T,
) -> Result<Reader<T>, SchedulerError> {
    let tls = identity.client_config_to(&[Role::Master], &[b"http/1.1"])?;
    let client = mesoform_client::builder(&tls, TIMEOUT).timeout(TIMEOUT).build()?;
    Ok(Arc::new(move |master| {
        let request = client.get(format!("https://{master}{path}"));
        Box::pin(
            async move { read(request).await.map(convert).map_err(|e| mesoform_errors::cause(&e)) },
        )
    }))
}

async fn read<Json: DeserializeOwned>(request: reqwest::RequestBuilder) -> reqwest::Result<Json> {
    request.send().await?.error_for_status()?.json().await
}
