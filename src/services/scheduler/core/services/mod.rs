//! What outlasts the instances of a service: its address, their host names, and that they have ended for good.

mod addresses;
mod ends;
mod host_names;

use super::{Core, Now, Op, Output, State};
use crate::model::{AppId, ServiceRecord};
use crate::records::SERVICES;
use std::sync::Arc;

/// The records of removed apps keep their addresses from passing to other apps.
const MAX_REMOVED: usize = 1000;

impl State {
    pub fn service(&self, app: &AppId) -> ServiceRecord {
        self.services.get(app).map(|it| ServiceRecord::clone(it)).unwrap_or_default()
    }

    /// The apps that have left only their record, oldest first.
    fn removed_services(&self) -> Vec<AppId> {
        let mut all = Vec::from_iter(
            self.services.iter().filter_map(|(app, it)| Some((it.removed_at?, app))),
        );
        all.sort_unstable();
        all.into_iter().map(|(_, app)| app.clone()).collect()
    }
}

impl Core {
    /// Brings the record of an app in line with its definition.
    pub(super) fn update_service(&mut self, id: &AppId, now: Now, output: &mut Output) {
        let app = self.state.apps.get(id).cloned();
        let wants_address =
            app.as_ref().is_some_and(|app| app.wants_lasting_address() && app.instances > 0);
        if !wants_address && !self.state.services.contains_key(id) {
            return;
        }
        let mut record = self.state.service(id);
        record.address = record.address.filter(|address| self.is_for_services(*address));
        if wants_address && record.address.is_none() {
            record.address = self.take_address(id, output);
        }
        // An app that is scaled down and up again starts new instances.
        let instances = self.state.versions_of(id).serving().map_or(0, |app| app.instances);
        record.ended.iter_mut().for_each(|ended| ended.count = ended.count.min(instances));
        record.image.take_if(|_| app.is_none());
        let is_removed = app.is_none()
            && !self.state.instances.contains_key(id)
            && !self.state.stopped.contains_key(id);
        record.removed_at = is_removed.then(|| record.removed_at.unwrap_or(now.wall));
        self.store_service(id, record, output);
        if is_removed && self.state.services.len() > MAX_REMOVED {
            for old in self.state.removed_services().iter().rev().skip(MAX_REMOVED) {
                self.store_service(old, ServiceRecord::default(), output);
            }
        }
    }

    /// An empty record is deleted.
    fn store_service(&mut self, app: &AppId, record: ServiceRecord, output: &mut Output) {
        if record == self.state.service(app) {
            return;
        }
        let key = format!("{SERVICES}{app}");
        if record == ServiceRecord::default() {
            output.ops.push(Op::Delete { key });
            self.state.services.remove(app);
        } else {
            output.put(key, &(app, &record));
            self.state.services.insert(app.clone(), Arc::new(record));
        }
    }
}
