//! Orders for several machines. The API accepts them, and creates the machines later.

use jiff::Timestamp;
use serde_json::{Value, json};

/// A part of an order. All machines of a batch have the same settings.
pub(super) struct Batch {
    id: String,
    created: Timestamp,
    state: &'static str,
    errors: Vec<String>,
    /// What the client has ordered.
    pub order: Value,
}

impl Batch {
    pub fn new(id: String, order: &Value) -> Self {
        let (created, errors) = (Timestamp::now(), Vec::new());
        Self { id, created, state: "queued", errors, order: order.clone() }
    }

    pub fn id(&self) -> &str {
        &self.id
    }

    pub fn is_queued(&self) -> bool {
        self.state == "queued"
    }

    pub fn hostnames(&self) -> Vec<String> {
        let names = self.order["hostnames"].as_array().into_iter().flatten();
        names.map(|name| name.as_str().unwrap().to_owned()).collect()
    }

    pub fn complete(&mut self) {
        self.state = "completed";
    }

    pub fn fail(&mut self, cause: &str) {
        self.state = "failed";
        self.errors.push(cause.to_owned());
    }

    /// As in the published API, the response does not repeat the names and tags of the order.
    pub fn response(&self) -> Value {
        json!({
            "id": self.id, "state": self.state, "quantity": self.order["quantity"], "error_messages": self.errors,
            "created_at": self.created.to_string(), "updated_at": self.created.to_string(), "devices": [],
        })
    }
}
