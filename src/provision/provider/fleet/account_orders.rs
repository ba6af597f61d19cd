use super::queue::may_create;
use super::state_file::FleetState;
use crate::order::{Order, ProviderKind};
use crate::setup::SetupDocuments;
use crate::{
    Device, FleetError, NewDevice, NotOffered, OneTimeKey, Provider, ProviderError, State, UserData,
};
use jiff::Timestamp;
use mesoform_render::hostname;
use std::sync::Arc;

/// One provider account, and the orders for its hosts. An order describes the machine that a host
/// needs.
pub(super) struct AccountOrders {
    pub kind: ProviderKind,
    pub provider: Arc<dyn Provider>,
    /// Never empty.
    pub orders: Vec<Order>,
}

impl AccountOrders {
    /// The machines of the cluster named `cluster` with this `id`. An empty `id` matches all
    /// clusters with that name.
    pub async fn devices(&self, cluster: &str, id: &str) -> Result<Vec<Device>, ProviderError> {
        let mut devices = self.provider.find(cluster).await?;
        devices.retain(|Device { labels, state, .. }| {
            labels.cluster == cluster
                && *state != State::Gone
                && (id.is_empty() || labels.cluster_id == id)
        });
        Ok(devices)
    }

    /// The orders of the hosts that have no machine in `devices`.
    pub fn missing(&self, devices: &[Device]) -> Vec<&Order> {
        let has = |order: &&Order| devices.iter().any(|one| one.labels.host == order.host);
        self.orders.iter().filter(|order| !has(order)).collect()
    }

    /// Whether the provider still works on an order that may create one of these machines.
    pub async fn is_queued(
        &self,
        missing: &[&Order],
        state: &FleetState,
    ) -> Result<bool, ProviderError> {
        let orders = match self.provider.queued_orders().await {
            Ok(orders) => orders,
            // API-compatible providers may not list queued orders, and the token may have no access
            // to the list. The status range excludes 429, which is only a rate limit.
            Err(
                ProviderError::Refused { status: 400..=428, .. }
                | ProviderError::Token { .. }
                | ProviderError::Malformed { .. },
            ) => return Ok(false),
            // The list only matters if the result of an earlier order is unknown.
            Err(_) if state.unconfirmed_order.is_none() => return Ok(false),
            Err(error) => return Err(error),
        };
        let missing: Vec<&NewDevice> = missing.iter().map(|order| &order.device).collect();
        Ok(orders.iter().any(|order| may_create(order, &missing, state)))
    }

    /// The price, formatted as a suffix for the machine's description. Empty if the provider does
    /// not publish the price.
    pub async fn price(&self, device: &NewDevice) -> Result<String, ProviderError> {
        match self.provider.price(device).await {
            Ok(price) => Ok(price.map(|price| format!(", {price}")).unwrap_or_default()),
            // API-compatible providers may have no price list, or the token may not read it.
            Err(ProviderError::Refused { .. } | ProviderError::Token { .. }) => Ok(String::new()),
            Err(error) => Err(error),
        }
    }

    /// Fails if the provider does not offer one of these machines.
    pub async fn check_offered(&self, orders: &[&Order]) -> Result<(), FleetError> {
        if orders.is_empty() {
            return Ok(());
        }
        let devices: Vec<&NewDevice> = orders.iter().map(|order| &order.device).collect();
        let Some(NotOffered { host, subject, variable, choices }) =
            self.provider.not_offered(&devices).await?
        else {
            return Ok(());
        };
        let (service, choices) = (self.kind.service(), Vec::from_iter(choices).join(", "));
        Err(FleetError::NotOffered { service, subject, variable, choices }.on_host(&host))
    }

    /// Fails if the termination time has passed: the provider would delete the new machine at once.
    pub fn check_termination_time(order: &Order) -> Result<(), FleetError> {
        match order.device.terminate_at {
            Some(end) if end <= Timestamp::now() => {
                Err(FleetError::Ended { host: order.host.clone(), end })
            }
            _ => Ok(()),
        }
    }

    /// Completes orders with the id of the cluster, new host keys and user-data.
    pub fn complete(
        &self,
        orders: &[&Order],
        cluster_id: &str,
        setup: Option<&SetupDocuments<'_>>,
    ) -> Result<Vec<NewDevice>, FleetError> {
        orders.iter().map(|order| self.complete_one(order, cluster_id, setup)).collect()
    }

    fn complete_one(
        &self,
        order: &Order,
        cluster_id: &str,
        setup: Option<&SetupDocuments<'_>>,
    ) -> Result<NewDevice, FleetError> {
        Self::check_termination_time(order)?;
        let limit = self.provider.capabilities().user_data_limit;
        let mut device = order.device.clone();
        cluster_id.clone_into(&mut device.labels.cluster_id);
        // A machine that reports its host key to the metadata service needs none in its user-data.
        let key = match order.metadata {
            Some(_) => None,
            None => Some(OneTimeKey::generate().map_err(FleetError::HostKey)?),
        };
        device.labels.keys.one_time = key.as_ref().map(|key| key.public);
        let login = UserData {
            hostname: hostname(&order.host),
            user: &order.user,
            keys: &device.keys,
            host_key: key.as_ref(),
            metadata: order.metadata.as_deref(),
            extra: order.extra_cloud_config.as_ref(),
        };
        login
            .check_host_keys()
            .map_err(|remedy| FleetError::ExtraHostKeys { host: order.host.clone(), remedy })?;
        device.user_data = match setup.filter(|_| order.sets_itself_up) {
            Some(setup) => setup.document(&order.host, &login.config(), limit)?,
            None => login.document(),
        };
        let (service, host, size) =
            (self.kind.service(), order.host.clone(), device.user_data.len());
        match size <= limit {
            true => Ok(device),
            false => Err(FleetError::UserData { service, host, size, limit }),
        }
    }
}
