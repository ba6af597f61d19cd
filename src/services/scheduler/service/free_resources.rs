//! Asks the leading master for the resources that no task uses.

use crate::SchedulerError;
use crate::api::FreeResources;
use crate::core::Offer;
use crate::mesos::read_offer;
use mesoform_identity::{Identity, Role};
use std::sync::Arc;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

pub fn reader(identity: &Identity) -> Result<FreeResources, SchedulerError> {
    let tls = identity.client_config_to(&[Role::Master], &[b"http/1.1"])?;
    let client = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none());
    let client = client.timeout(TIMEOUT).tls_backend_preconfigured((*tls).clone()).build()?;
    Ok(Arc::new(move |master| {
        let request = client.get(format!("https://{master}/mesoform/unused-resources"));
        Box::pin(async move { read(request).await.map_err(|e| mesoform_errors::cause(&e)) })
    }))
}

async fn read(request: reqwest::RequestBuilder) -> reqwest::Result<Vec<Offer>> {
    let response = request.send().await?.error_for_status()?;
    let offers: Vec<mesoform_mesos::Offer> = response.json().await?;
    Ok(offers.into_iter().map(read_offer).collect())
}
