use crate::core::framework::{Framework, Suppressed, failover_timeout};
use crate::core::{Core, Effect, Now, Refusal, StreamId, StreamOwner, Timer};
use mesoform_mesos::scheduler::{Event, Subscribe, Subscribed};
use mesoform_mesos::{FrameworkId, FrameworkInfo, is_valid_role};

impl Core {
    /// Subscribes or resubscribes a framework, which gets its events on `stream_id`. If its
    /// `FrameworkInfo` is invalid, the framework gets an ERROR event.
    /// # Errors
    /// The framework id of the call differs from the id in its `FrameworkInfo`.
    pub fn subscribe_framework(
        &mut self,
        stream_id: StreamId,
        id: Option<FrameworkId>,
        subscribe: Subscribe,
        now: Now,
    ) -> Result<Vec<Effect>, Refusal> {
        self.now = now;
        let mut info = subscribe.framework_info;
        info.id = info.id.filter(|id| !id.value.is_empty());
        if id.filter(|id| !id.value.is_empty()) != info.id {
            return Err(Refusal::FrameworkIdDiffers);
        }
        match self.check_framework_info(&info) {
            Ok(()) => self.subscribe(stream_id, info, subscribe.suppressed_roles),
            Err(message) => {
                self.effects
                    .push(Effect::Event { stream_id, event: Box::new(Event::error(message)) });
                self.effects.push(Effect::Close { stream_id });
            }
        }
        Ok(self.take_effects())
    }

    /// The description of a framework, and whether it is connected.
    pub fn find_framework(&self, id: &FrameworkId) -> Option<(&FrameworkInfo, bool)> {
        self.frameworks.get(id).map(|framework| (&framework.info, framework.stream_id.is_some()))
    }

    pub(in crate::core) fn check_framework_info(&self, info: &FrameworkInfo) -> Result<(), String> {
        if info.id.as_ref().is_some_and(|id| self.completed.contains(id)) {
            return Err("Framework has been removed".to_owned());
        }
        if failover_timeout(info).is_none() {
            let timeout = info.failover_timeout.unwrap_or_default();
            return Err(format!("The framework failover_timeout ({timeout}) is invalid"));
        }
        let invalid = info.effective_roles().into_iter().find(|role| !is_valid_role(role));
        invalid.map_or(Ok(()), |role| Err(format!("Role '{role}' is invalid")))
    }

    fn subscribe(&mut self, stream_id: StreamId, mut info: FrameworkInfo, suppressed: Vec<String>) {
        let id = info.id.clone().unwrap_or_else(|| self.new_framework_id());
        info.id = Some(id.clone());
        self.end_previous_subscription(&id);
        let now = self.now;
        let is_resubscription = self.frameworks.contains_key(&id);
        let framework =
            self.frameworks.entry(id.clone()).or_insert_with(|| Framework::new(info.clone(), now));
        framework.reregistered_at = is_resubscription.then_some(now.unix);
        framework.info = info;
        framework.stream_id = Some(stream_id);
        framework.recovered = false;
        framework.offer_filters.remove_roles(&[]);
        framework.keeps_offers = false;
        framework.suppressed = Suppressed(suppressed.into_iter().collect());
        self.streams.insert(stream_id, StreamOwner::Framework(id.clone()));
        self.timers.cancel(&Timer::Failover(id.clone()));
        tracing::info!(framework = %id, "framework subscribed");
        self.send_subscribed(&id);
        self.resend_pending_updates(&id);
        self.renew_inverse_offers(&id);
        self.report_ignored_framework_fields(&id);
        self.count(if is_resubscription { "RESUBSCRIBE" } else { "SUBSCRIBE" });
        self.publish_framework(
            if is_resubscription { "FRAMEWORK_UPDATED" } else { "FRAMEWORK_ADDED" },
            &id,
        );
        self.offer_all_agents(&id);
    }

    /// Ends an earlier subscription of the same framework.
    fn end_previous_subscription(&mut self, id: &FrameworkId) {
        self.remove_offers_to_framework(id);
        self.send_event(id, Event::error("Framework failed over"));
        let stream_id = self.frameworks.get(id).and_then(|f| f.stream_id);
        self.effects.extend(stream_id.map(|stream_id| Effect::Close { stream_id }));
    }

    fn send_subscribed(&mut self, id: &FrameworkId) {
        let subscribed = Subscribed {
            framework_id: id.clone(),
            heartbeat_interval_seconds: Some(self.limits.heartbeat_interval.as_secs_f64()),
            master_info: Some(self.term.master_info()),
        };
        self.send_event(id, Event::Subscribed(Box::new(subscribed)));
        self.heartbeat(id);
    }

    /// Sends unacknowledged updates again at once. Their agents also resend them, but only after some time.
    fn resend_pending_updates(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.get(id) else { return };
        let pending = framework.tasks.values().filter(|t| !t.unreachable);
        let pending: Vec<_> =
            pending.filter_map(|t| t.pending.as_ref()).map(|u| u.status.clone()).collect();
        for status in pending {
            self.send_event(id, Event::update(status));
        }
    }

    pub(in crate::core) fn heartbeat(&mut self, id: &FrameworkId) {
        if self.frameworks.get(id).is_some_and(|f| f.stream_id.is_some()) {
            self.send_event(id, Event::Heartbeat);
            let next = self.now + self.limits.heartbeat_interval;
            self.timers.set(Timer::Heartbeat(id.clone()), next);
        }
    }

    fn new_framework_id(&mut self) -> FrameworkId {
        let id = format!("{}-{:04}", self.term.master_id, self.next_id.framework);
        self.next_id.framework += 1;
        FrameworkId::new(id)
    }
}
