//! The placement group that keeps the masters on different physical machines. Only new servers
//! join it, since an existing server would have to be stopped.

use super::Hetzner;
use super::write::cluster_labels;
use crate::http::Call;
use crate::{Labels, NewDevice, ProviderError};
use serde_json::json;

/// Hetzner's limit for a group of the type `spread`.
const MAX_SERVERS: usize = 10;

impl Hetzner {
    /// Returns the id of the group that a new server joins. Creates the group if it is missing.
    pub(super) async fn placement_group(
        &self,
        device: &NewDevice,
    ) -> Result<Option<u64>, ProviderError> {
        if !device.is_master {
            return Ok(None);
        }
        let Labels { cluster, cluster_id, .. } = &device.labels;
        let found = match self.of_cluster("placement_groups", cluster_id).await {
            // Compatible services may have no placement groups.
            Err(error) if error.is_missing() => return Ok(None),
            found => found?,
        };
        if let Some(group) = found {
            let servers = group["servers"].as_array().map_or(0, Vec::len);
            return Ok(group["id"].as_u64().filter(|_| servers < MAX_SERVERS));
        }
        let (name, labels) =
            (format!("{cluster}-{cluster_id}"), cluster_labels(cluster, cluster_id));
        let body = json!({ "name": name, "labels": labels, "type": "spread" });
        let created = self.client.call(Call::post("/placement_groups", Some(&body))).await?;
        Ok(created["placement_group"]["id"].as_u64())
    }
}
