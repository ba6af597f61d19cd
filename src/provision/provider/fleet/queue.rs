//! Decides whether an order that the provider still works on belongs to the cluster. No IO.

use super::state_file::FleetState;
use crate::{NewDevice, QueuedOrder};
use jiff::SignedDuration;

/// How much the clocks of the operator and the provider may differ.
const MAX_CLOCK_DIFFERENCE: SignedDuration = SignedDuration::from_mins(10);

/// Whether the order may create one of the `missing` machines.
pub(super) fn may_create(order: &QueuedOrder, missing: &[&NewDevice], state: &FleetState) -> bool {
    if let Some(labels) = &order.labels {
        let is_same = |device: &&NewDevice| {
            (&device.labels.cluster, &device.labels.host) == (&labels.cluster, &labels.host)
        };
        return labels.cluster_id == state.id && missing.iter().any(is_same);
    }
    if let Some(hostname) = &order.hostname {
        return missing.iter().any(|device| device.hostname == *hostname);
    }
    // The published API of Equinix Metal reports neither labels nor a host name for a queued order.
    // Compare the order's id, or else its time.
    if let (Some(id), Some(ids)) = (&order.id, &state.order_ids) {
        return ids.contains(id);
    }
    let is_later = |since| {
        order.created.is_none_or(|created| created.duration_until(since) <= MAX_CLOCK_DIFFERENCE)
    };
    state.unconfirmed_order.is_some_and(is_later)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Labels, Purchase};

    const ID: &str = "0123456789ab";

    fn labels(cluster: &str, cluster_id: &str, host: &str) -> Labels {
        let [cluster, cluster_id, host] = [cluster, cluster_id, host].map(str::to_owned);
        Labels { cluster, cluster_id, host, ..Labels::default() }
    }

    /// Whether the order may create the machine `m1` of the cluster `c`.
    fn may_create_m1(order: &QueuedOrder, since: Option<&str>) -> bool {
        let device = NewDevice {
            hostname: "m1".to_owned(),
            plan: String::new(),
            location: String::new(),
            image: String::new(),
            labels: labels("c", "", "m1"),
            tags: Vec::new(),
            keys: Vec::new(),
            user_data: String::new(),
            is_master: false,
            purchase: Purchase::OnDemand,
            terminate_at: None,
        };
        let unconfirmed_order = since.map(|time| time.parse().unwrap());
        let state = FleetState { id: ID.to_owned(), unconfirmed_order, order_ids: None };
        may_create(order, &[&device], &state)
    }

    #[test]
    fn orders_are_recognised_by_their_machines() {
        for (labels, expected) in [
            (labels("c", ID, "m1"), true),
            (labels("c", ID, "m2"), false),
            (labels("c", "another cluster", "m1"), false),
            (labels("d", ID, "m1"), false),
            (Labels::default(), false),
        ] {
            let hostname = Some("m1".to_owned());
            let order = QueuedOrder { labels: Some(labels), hostname, ..QueuedOrder::default() };
            assert_eq!(may_create_m1(&order, Some("2026-01-01T00:00:00Z")), expected, "{order:?}");
        }
        for (hostname, expected) in [("m1", true), ("m2", false)] {
            let hostname = Some(hostname.to_owned());
            let order = QueuedOrder { hostname, ..QueuedOrder::default() };
            assert_eq!(may_create_m1(&order, None), expected, "{order:?}");
        }
    }

    #[test]
    fn orders_without_a_description_are_recognised_by_their_time() {
        let order =
            |created: &str| QueuedOrder { created: created.parse().ok(), ..QueuedOrder::default() };
        let since = Some("2026-01-01T01:00:00Z");
        assert!(may_create_m1(&order("2026-01-01T01:00:02Z"), since));
        assert!(may_create_m1(&order("2026-01-01T00:55:00Z"), since), "the clocks differ");
        assert!(!may_create_m1(&order("2026-01-01T00:00:00Z"), since));
        assert!(may_create_m1(&order("no time"), since));
        assert!(!may_create_m1(&order("2026-01-01T01:00:02Z"), None), "this cluster has no order");
    }
}
