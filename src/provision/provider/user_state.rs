//! What a machine reports while it applies its user-data. The provider lists each report as an event.

use crate::user_data::HOST_KEY_EVENT;
use crate::{Event, HostKey, Labels};

/// The labels store how many reports the machine sent before its last reinstallation, so that those
/// old reports can be skipped.
impl Labels {
    /// Marks the reports in `events` as old. Called before the machine is reinstalled.
    pub(crate) fn ignore_reports(&mut self, events: &[Event]) {
        self.old_reports = host_keys(events).count();
        self.old_failures = failures(events).count();
    }

    /// The host key of the machine. Only the first report of an installation is used, since any process on the machine
    /// can send later ones.
    pub(crate) fn reported_key(&self, events: &[Event]) -> Option<HostKey> {
        host_keys(events).nth(self.old_reports)
    }

    /// Why the user-data has failed.
    pub(crate) fn reported_failure<'e>(&self, events: &'e [Event]) -> Option<&'e str> {
        failures(events).skip(self.old_failures).last()
    }
}

fn host_keys(events: &[Event]) -> impl Iterator<Item = HostKey> {
    let key = |event: &Event| HostKey::from_openssh(event.text.split_once(HOST_KEY_EVENT)?.1);
    events.iter().filter_map(key)
}

fn failures(events: &[Event]) -> impl Iterator<Item = &str> {
    events.iter().filter(|event| event.user_data_failed).map(|event| event.text.as_str())
}
