//! The latest changes, which the API sends to clients as events.

use super::{Now, RequestSource, StatusUpdate};
use crate::model::{Action, AppDefinition, AppId, Deployment, GroupId, Instance, Timestamp};
use mesoform_mesos::TaskState;
use mesoform_sharedmap::SharedMap;
use std::sync::Arc;

/// The number of events that are kept. The stream of a client that needs older ones is closed.
const MAX_EVENTS: usize = 1000;

#[derive(Debug, Clone, PartialEq)]
pub enum Event {
    /// A request has created, changed or deleted a single app.
    App {
        app: Arc<AppDefinition>,
        source: RequestSource,
    },
    /// A request has created, changed or deleted a single pod.
    Pod {
        pod: AppId,
        action: Action,
        source: RequestSource,
    },
    /// The state of a task has changed.
    Status {
        instance: Arc<Instance>,
        update: StatusUpdate,
    },
    /// The result of a health check has changed.
    Health {
        instance: Arc<Instance>,
        alive: bool,
    },
    /// The state of a pod's instance has changed.
    PodInstance {
        instance: Arc<Instance>,
        state: TaskState,
    },
    /// The health check with this index has failed.
    FailedCheck {
        instance: Arc<Instance>,
        index: usize,
    },
    /// A task is killed after too many failed health checks.
    UnhealthyKill {
        instance: Arc<Instance>,
        cause: String,
    },
    Group {
        group: GroupId,
        version: Timestamp,
    },
    /// A deployment or its next step has begun.
    DeploymentStep(Arc<Deployment>),
    DeploymentEnded {
        deployment: Arc<Deployment>,
        succeeded: bool,
    },
}

/// The latest events, numbered from 0. Clones are cheap.
#[derive(Debug, Clone, PartialEq)]
pub struct EventLog<T = Event> {
    events: SharedMap<usize, (Timestamp, Arc<T>)>,
    next: usize,
}

impl<T> Default for EventLog<T> {
    fn default() -> Self {
        Self { events: SharedMap::default(), next: 0 }
    }
}

impl<T> EventLog<T> {
    pub(super) fn add(&mut self, now: Now, event: T) {
        self.events.insert(self.next, (now.wall, Arc::new(event)));
        if let Some(outdated) = self.next.checked_sub(MAX_EVENTS) {
            self.events.remove(&outdated);
        }
        self.next += 1;
    }

    /// The sequence number of the next event.
    pub fn next_number(&self) -> usize {
        self.next
    }

    /// Whether all events from this sequence number on are still kept.
    pub fn has_all_since(&self, number: usize) -> bool {
        self.next.saturating_sub(number) <= MAX_EVENTS
    }

    /// The events from this sequence number on, each with its time.
    pub fn since(&self, number: usize) -> impl Iterator<Item = &(Timestamp, Arc<T>)> {
        self.events.iter_from(&number).map(|(_, event)| event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_events_are_kept() {
        let mut log = EventLog::default();
        let event = |number: usize| Event::Group {
            group: GroupId::root(),
            version: Timestamp::from_millis(number as i64),
        };
        for number in 0..MAX_EVENTS + 5 {
            log.add(Now::default(), event(number));
        }
        assert_eq!((log.next_number(), log.since(0).count()), (MAX_EVENTS + 5, MAX_EVENTS));
        assert!(log.has_all_since(5) && !log.has_all_since(4));
        let last: Vec<&Event> = log.since(MAX_EVENTS + 3).map(|(_, event)| &**event).collect();
        assert_eq!(last, [&event(MAX_EVENTS + 3), &event(MAX_EVENTS + 4)]);
        assert_eq!(log.since(log.next_number()).count(), 0);
    }
}
