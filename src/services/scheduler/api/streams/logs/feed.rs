//! Reads the tasks of one stream of logs from their agents. Each agent has at most one open request,
//! and the next one is sent only when the client has taken the lines. This bounds the memory.

use super::tasks::{Task, Tasks};
use crate::api::streams::agents::Agents;
use crate::api::streams::target::Target;
use crate::core::{Event, View};
use crate::model::{TaskId, Timestamp};
use mesoform_api::logs::LogEvent;
use mesoform_streams::agent::{Read, TaskOutput};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{MissedTickBehavior, interval, sleep};

/// Interval between two checks for new and ended instances.
const UPDATE_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// After this number of failed requests in a row, the ended tasks of an agent are not waited for.
const MAX_FAILURES: u32 = 20;
/// The size of the responses of all agents together. Each may return at least one piece of a log.
const MAX_BUFFERED_BYTES: usize = 4 << 20;

pub struct Feed {
    pub agents: Agents,
    pub target: Target,
    pub tasks: Tasks,
    pub is_ordered: bool,
    pub views: watch::Receiver<Arc<View>>,
    /// The number of the scheduler's first event that was not handled.
    pub next_event: usize,
    pub events: mpsc::Sender<LogEvent>,
}

/// An agent with tasks that are followed.
#[derive(Default)]
struct AgentReader {
    host: String,
    request: Option<AbortHandle>,
    /// Failed requests in a row.
    failures: u32,
}

type Requests = JoinSet<(String, Result<Vec<TaskOutput>, String>)>;

impl Feed {
    /// Returns without [`LogEvent::End`] if the leadership ends, so that the client resumes.
    pub async fn run(mut self, first_events: Vec<LogEvent>) {
        self.send(first_events).await;
        let mut complete =
            if self.is_ordered { self.read_by_time().await } else { self.read_in_order().await };
        if self.tasks.follow {
            let Some(has_all_lines) = self.follow().await else { return };
            complete = has_all_lines;
        }
        self.send([LogEvent::End { complete }]).await;
    }

    /// Reads the tasks that are not followed, one after the other. Returns whether all agents answered.
    async fn read_in_order(&mut self) -> bool {
        let tasks = self.tasks.unfinished().filter(|task| task.has_ended || !self.tasks.follow);
        let tasks: Vec<Task> = tasks.cloned().collect();
        let mut failed = BTreeSet::new();
        for Task { id, agent_id, host, .. } in tasks {
            while !failed.contains(&agent_id)
                && let Some(read) = self.tasks.next_read(&id.task)
            {
                let read = Read { tasks: vec![read], max_bytes: MAX_BUFFERED_BYTES, wait: false };
                match self.agents.read(&agent_id, &read).await {
                    Ok(outputs) => self.record(&agent_id, outputs).await,
                    Err(cause) => {
                        failed.insert(agent_id.clone());
                        // `follow` tries again, and reports its own failures.
                        if !self.tasks.follow {
                            self.report_failure(&host, &cause).await;
                        }
                    }
                }
            }
        }
        failed.is_empty()
    }

    /// Reads the existing lines, always from the stream that is furthest behind. So a client that sorts them holds
    /// about one piece of each stream. Returns whether all agents answered.
    async fn read_by_time(&mut self) -> bool {
        let tasks = Vec::from_iter(self.tasks.unfinished().cloned());
        let streams =
            tasks.iter().flat_map(|task| self.tasks.streams.iter().map(move |it| (task, *it)));
        let mut queue =
            BTreeMap::from_iter((0..).map(|number| (Timestamp::default(), number)).zip(streams));
        let (began, mut failed) = (Timestamp::now(), BTreeSet::new());
        while let Some(((time, number), (task, stream))) = queue.pop_first() {
            self.send([LogEvent::Reached { time: Some(time) }]).await;
            let read =
                self.tasks.next_read(&task.id.task).filter(|_| !failed.contains(&task.agent_id));
            let Some(mut read) = read else { continue };
            read.streams.retain(|(other, _)| *other == stream);
            let is_final = read.stop_at_end;
            let read = Read { tasks: vec![read], max_bytes: MAX_BUFFERED_BYTES, wait: false };
            let mut outputs = match self.agents.read(&task.agent_id, &read).await {
                Ok(outputs) => outputs,
                Err(cause) => {
                    failed.insert(&task.agent_id);
                    if !self.tasks.follow {
                        self.report_failure(&task.host, &cause).await;
                    }
                    continue;
                }
            };
            // The task's other stream may have further lines.
            let is_at_end =
                outputs.first_mut().is_some_and(|it| std::mem::take(&mut it.is_finished));
            let chunk = outputs.first().and_then(|output| output.chunks.first());
            let last = chunk.and_then(|chunk| chunk.times.last().copied());
            if !is_at_end && (is_final || last.is_some_and(|last| last < began)) {
                queue.insert((last.unwrap_or(time), number), (task, stream));
            }
            self.record(&task.agent_id, outputs).await;
        }
        self.send([LogEvent::Reached { time: None }]).await;
        if !self.tasks.follow {
            let finished = self.tasks.finish_all();
            self.send(finished).await;
        }
        failed.is_empty()
    }

    /// Returns whether all lines were read, once no task is left and none can appear. `None`: the
    /// leadership has ended.
    async fn follow(&mut self) -> Option<bool> {
        let (mut readers, mut requests) = (BTreeMap::new(), Requests::new());
        let mut updates = interval(UPDATE_INTERVAL);
        updates.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut is_complete = true;
        loop {
            self.send_requests(&mut readers, &mut requests);
            if readers.is_empty() && !self.target.is_app() {
                return Some(is_complete);
            }
            tokio::select! {
                Some(joined) = requests.join_next_with_id() => {
                    let Ok((request, (agent_id, answer))) = joined else { continue };
                    let Some(reader) = readers.get_mut(&agent_id) else { continue };
                    // A request that was replaced may have ended before it was aborted.
                    if reader.request.take_if(|open| open.id() == request).is_some() {
                        is_complete &= self.handle_answer(&agent_id, reader, answer).await;
                    }
                }
                _ = updates.tick() => {
                    for agent_id in self.update_tasks().await? {
                        let reader = readers.get_mut(&agent_id);
                        if let Some(outdated) = reader.and_then(|reader| reader.request.take()) {
                            outdated.abort();
                        }
                    }
                }
            }
        }
    }

    /// Makes sure that each agent with unfinished tasks has an open request.
    fn send_requests(&self, readers: &mut BTreeMap<String, AgentReader>, requests: &mut Requests) {
        let hosts: BTreeMap<&String, &String> =
            self.tasks.unfinished().map(|task| (&task.agent_id, &task.host)).collect();
        readers.retain(|agent_id, _| hosts.contains_key(agent_id));
        for (&agent_id, &host) in &hosts {
            let reader = readers.entry(agent_id.clone()).or_default();
            if reader.request.is_some() {
                continue;
            }
            let is_retry = reader.failures > 0;
            let tasks = self.tasks.next_reads(agent_id);
            let read = Read { tasks, max_bytes: MAX_BUFFERED_BYTES / hosts.len(), wait: !is_retry };
            let (agents, agent_id) = (self.agents.clone(), agent_id.clone());
            reader.host.clone_from(host);
            reader.request = Some(requests.spawn(async move {
                if is_retry {
                    sleep(RETRY_DELAY).await;
                }
                let answer = agents.read(&agent_id, &read).await;
                (agent_id, answer)
            }));
        }
    }

    /// Returns false if tasks were abandoned.
    async fn handle_answer(
        &mut self,
        agent_id: &str,
        reader: &mut AgentReader,
        answer: Result<Vec<TaskOutput>, String>,
    ) -> bool {
        match answer {
            Ok(outputs) => {
                if std::mem::take(&mut reader.failures) > 0 {
                    let message = format!("the agent {} answers again", reader.host);
                    self.send([LogEvent::Notice { message }]).await;
                }
                self.record(agent_id, outputs).await;
            }
            Err(cause) if reader.failures == 0 => {
                reader.failures = 1;
                self.report_failure(&reader.host, &cause).await;
            }
            Err(_) if reader.failures < MAX_FAILURES => reader.failures += 1,
            Err(_) => {
                let abandoned = self.tasks.abandon_ended(agent_id);
                let is_complete = abandoned.is_empty();
                self.send(abandoned).await;
                return is_complete;
            }
        }
        true
    }

    /// Applies the scheduler's state. Returns the agents whose tasks have changed; `None` if the
    /// leadership has ended.
    async fn update_tasks(&mut self) -> Option<BTreeSet<String>> {
        let mut agents = BTreeSet::new();
        if !self.views.has_changed().ok()? {
            return Some(agents);
        }
        let view = self.views.borrow_and_update().clone();
        let first_event = std::mem::replace(&mut self.next_event, view.events.next_number());
        if self.target.is_app() {
            // An instance that fails at once may appear only in events.
            let reported = view.events.since(first_event).filter_map(|(_, event)| match &**event {
                Event::Status { instance, update } => {
                    Some((instance.clone(), update.task_id.clone()))
                }
                _ => None,
            });
            let mut tasks: Vec<_> = reported.collect();
            tasks.retain(|(_, id)| self.target.matches(id));
            for instance in self.target.instances(&view.state) {
                let ids = self.target.live_tasks(&instance).into_iter();
                tasks.extend(ids.map(|id| (instance.clone(), id)));
            }
            for (instance, id) in tasks {
                if let Some(event) = self.tasks.add(Task::of_instance(&instance, id, &view.state)) {
                    agents.insert(instance.agent_id.clone());
                    self.send([event]).await;
                }
            }
        }
        agents.extend(self.tasks.update_ended(|task_id| {
            TaskId::parse(task_id).is_some_and(|task| view.state.instance_of_task(&task).is_some())
        }));
        Some(agents)
    }

    async fn record(&mut self, agent_id: &str, outputs: Vec<TaskOutput>) {
        for output in outputs {
            let events = self.tasks.record(agent_id, output);
            self.send(events).await;
        }
    }

    async fn report_failure(&self, host: &str, cause: &str) {
        let message = format!("the logs on the agent {host} cannot be read: {cause}");
        self.send([LogEvent::Notice { message }]).await;
    }

    async fn send(&self, events: impl IntoIterator<Item = LogEvent>) {
        for event in events {
            // If the client is gone, this task is cancelled.
            let _ = self.events.send(event).await;
        }
    }
}
