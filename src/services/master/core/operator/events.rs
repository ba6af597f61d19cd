//! The events after the operator's call SUBSCRIBE.

use crate::core::view::operator::task_json;
use crate::core::{Core, Effect, Now, Refusal, StreamId, StreamOwner, TaskKey, Timer};
use mesoform_mesos::{FrameworkId, TaskStatus};
use mesoform_mesosapi::views::tagged;
use serde_json::{Value, json};
use std::sync::Arc;

const MAX_SUBSCRIBERS: usize = 100;

impl Core {
    /// Sends all further changes to `stream_id`. The caller renders the first event from a snapshot.
    /// # Errors
    /// There are too many subscribers.
    pub fn add_subscriber(
        &mut self,
        stream_id: StreamId,
        now: Now,
    ) -> Result<Vec<Effect>, Refusal> {
        self.now = now;
        if self.subscribers.len() >= MAX_SUBSCRIBERS {
            return Err(Refusal::Busy("the master has its maximum of 100 subscribers"));
        }
        self.subscribers.insert(stream_id);
        self.streams.insert(stream_id, StreamOwner::Subscriber);
        self.effects
            .push(Effect::Publish { stream_id, event: Arc::new(tagged("HEARTBEAT", Value::Null)) });
        self.timers.set_at_latest(Timer::SubscriberHeartbeat, now + self.limits.heartbeat_interval);
        Ok(self.take_effects())
    }

    pub(in crate::core) fn send_heartbeat_to_subscribers(&mut self) {
        self.publish("HEARTBEAT", |_| Some(Value::Null));
        if !self.subscribers.is_empty() {
            self.timers.set(Timer::SubscriberHeartbeat, self.now + self.limits.heartbeat_interval);
        }
    }

    pub(in crate::core) fn publish(
        &mut self,
        kind: &str,
        content: impl FnOnce(&Self) -> Option<Value>,
    ) {
        if !self.subscribers.is_empty()
            && let Some(content) = content(self)
        {
            let event = Arc::new(tagged(kind, content));
            self.effects.extend(
                self.subscribers
                    .iter()
                    .map(|&stream_id| Effect::Publish { stream_id, event: event.clone() }),
            );
        }
    }

    pub(in crate::core) fn publish_framework(&mut self, kind: &str, id: &FrameworkId) {
        self.publish(kind, |core| {
            Some(json!({ "framework": core.framework_message(core.frameworks.get(id)?) }))
        });
    }

    pub(in crate::core) fn publish_new_task(&mut self, (framework, task): &TaskKey) {
        self.publish("TASK_ADDED", |core| {
            Some(json!({ "task": task_json(framework, core.frameworks.get(framework)?.tasks.get(task)?) }))
        });
    }

    pub(in crate::core) fn publish_status(&mut self, id: &FrameworkId, status: &TaskStatus) {
        self.publish("TASK_UPDATED", |_| {
            Some(json!({ "framework_id": id, "status": status, "state": status.state }))
        });
    }
}
