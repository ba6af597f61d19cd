//! `machines.json` in the operator's folder: the cluster id in the machines' labels, and the orders whose result is
//! unknown.

use crate::FleetError;
use jiff::{SignedDuration, Timestamp};
use mesoform_identity::{FolderLock, lock_folder, write_public};
use serde::{Deserialize, Serialize};
use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const NAME: &str = "machines.json";

pub(super) struct StateFile {
    path: PathBuf,
}

/// The content of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FleetState {
    /// The id of the cluster in the labels of its machines. Empty before the first machine is created.
    #[serde(default)]
    pub id: String,
    /// When the last order was sent; `None` once its result is known. Stored as `creating`.
    #[serde(rename = "creating", default, skip_serializing_if = "Option::is_none")]
    pub unconfirmed_order: Option<Timestamp>,
    /// The provider's ids of all orders whose result is unknown. `None` if the ids are incomplete,
    /// because the response to an order has not arrived.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order_ids: Option<Vec<String>>,
}

impl FleetState {
    /// Records an order before it is sent. Returns the ids of the earlier orders whose result is unknown, or `None` if
    /// some of these ids are unknown.
    pub fn begin_order(&mut self) -> Option<Vec<String>> {
        let earlier = self.order_ids.take();
        match self.unconfirmed_order.replace(Timestamp::now()) {
            Some(_) => earlier,
            None => Some(Vec::new()),
        }
    }

    /// Records that the results of all orders are known.
    pub fn end_orders(&mut self) {
        (self.unconfirmed_order, self.order_ids) = (None, None);
    }

    /// How long ago a run was interrupted while it ordered machines. Zero if the clock was set back since.
    pub fn time_since_interruption(&self) -> Option<Duration> {
        let since = self.unconfirmed_order?.duration_until(Timestamp::now());
        Some(since.max(SignedDuration::ZERO).unsigned_abs())
    }
}

/// A new cluster id: 48 random bits, hex-encoded.
pub(super) fn new_id() -> String {
    format!("{:012x}", rand::random::<u64>() >> 16)
}

impl StateFile {
    pub fn in_dir(dir: &Path) -> Self {
        Self { path: dir.join(NAME) }
    }

    /// Prevents two runs from ordering the same machines. Creates the folder if necessary.
    pub fn lock(&self) -> Result<FolderLock, FleetError> {
        let dir = self.path.parent().unwrap_or(&self.path);
        let created = DirBuilder::new().recursive(true).mode(0o700).create(dir);
        created.map_err(|error| self.unusable(&error))?;
        Ok(lock_folder(dir)?)
    }

    pub fn read(&self) -> Result<FleetState, FleetError> {
        match std::fs::read(&self.path) {
            Ok(text) => serde_json::from_slice(&text).map_err(|error| self.unusable(&error)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(FleetState::default()),
            Err(error) => Err(self.unusable(&error)),
        }
    }

    pub fn write(&self, state: &FleetState) -> Result<(), FleetError> {
        let text = serde_json::to_vec(state).map_err(|error| self.unusable(&error))?;
        Ok(write_public(&self.path, &text)?)
    }

    fn unusable(&self, cause: &dyn std::fmt::Display) -> FleetError {
        FleetError::StateUnusable { path: self.path.clone(), cause: cause.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_orders_are_unknown_after_a_lost_response() {
        let mut state = FleetState::default();
        assert_eq!(state.begin_order(), Some(Vec::new()));
        state.order_ids = Some(vec!["first".to_owned()]);
        assert_eq!(state.begin_order(), Some(vec!["first".to_owned()]));
        assert_eq!(state.begin_order(), None, "the second order got no response");
        state.end_orders();
        assert_eq!(state.begin_order(), Some(Vec::new()));
    }

    #[test]
    fn order_is_recent_if_the_clock_was_set_back() {
        let ordered = Timestamp::now() + SignedDuration::from_hours(1);
        let state = FleetState { unconfirmed_order: Some(ordered), ..FleetState::default() };
        assert_eq!(state.time_since_interruption(), Some(Duration::ZERO));
    }
}
