//! A machine, as the API describes it.

use super::uuid;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

pub(super) struct Device {
    pub id: String,
    pub address: Ipv4Addr,
    /// The body of the request that created it.
    pub order: Value,
    pub hostname: String,
    /// Number of responses that contained this device since its installation began. As the number
    /// grows, the state changes from `queued` to `provisioning` and `active`.
    pub responses: u32,
    /// Overrides the state that follows from `responses`.
    pub state: Option<&'static str>,
    pub events: Vec<Value>,
}

impl Device {
    /// `nulls`: optional fields are null or have a wrong type.
    pub fn response(&mut self, nulls: bool) -> Value {
        self.responses += 1;
        let (state, percent) = match (self.state, self.responses) {
            (Some(state), _) => (state, 0),
            // Each page of a list counts as a response.
            (None, ..=3) => ("queued", 0),
            (None, 4 | 5) => ("provisioning", 40),
            (None, _) => ("active", 100),
        };
        let address = json!({ "address": self.address, "address_family": 4, "public": true, "management": true });
        let addresses = if state == "active" { vec![address] } else { Vec::new() };
        let mut response = json!({
            "id": self.id,
            "hostname": self.hostname,
            "state": state,
            "tags": self.order["tags"],
            "plan": { "slug": self.order["plan"] },
            "metro": { "code": "sv" },
            "ip_addresses": addresses,
            "created_at": "2026-01-01T00:00:00Z",
            "provisioning_percentage": percent,
        });
        if let Some(end) = self.order.get("termination_time") {
            response["termination_time"] = end.clone();
        }
        if nulls {
            for field in
                ["hostname", "plan", "metro", "created_at", "provisioning_percentage", "facility"]
            {
                response[field] = Value::Null;
            }
            response["description"] = json!(7);
            response["image_url"] = json!([null]);
        }
        response
    }

    pub fn add_event(&mut self, text: &str) {
        self.push_event(json!({ "type": "event", "body": text }));
    }

    /// Adds the event of a machine that reports its user state: `running`, `succeeded` or `failed`. The types of such
    /// events are `user.1000` to `user.1099`.
    pub fn add_user_state(&mut self, state: &str, message: &str) {
        self.push_event(json!({ "type": "user.1000", "state": state, "body": message }));
    }

    fn push_event(&mut self, mut event: Value) {
        event["id"] = json!(uuid());
        event["created_at"] = json!(format!("2026-01-01T00:00:{:02}Z", self.events.len()));
        self.events.push(event);
    }
}
