//! The tasks of one stream of logs, and how far each was read. No IO.

use crate::api::streams::target::{display_name, task_of};
use crate::core::State;
use crate::model::Instance;
use indexmap::IndexMap;
use mesoform_api::agents::AgentRow;
use mesoform_api::logs::{LogEvent, LogStream, Resume};
use mesoform_streams::agent::{FoundTask, Period, ReadFrom, TaskOutput, TaskRead, TaskRef};
use std::collections::BTreeSet;

/// The maximum number of tasks of one agent that a stream reads at the same time.
const MAX_TASKS_PER_REQUEST: usize = 4000;
/// Without `follow`, reading a task stops after this number of gaps. It writes faster than the client
/// reads, so its end would never be reached.
const MAX_GAPS: u32 = 3;
/// The position of a task without further lines.
const FINISHED: &str = "finished";

#[derive(Debug, Clone)]
pub struct Task {
    pub id: TaskRef,
    pub agent_id: String,
    pub host: String,
    pub has_ended: bool,
    /// Whether the scheduler has a record of it. Such a task has ended when the record is gone.
    is_recorded: bool,
    /// Where to continue each stream of [`Tasks::streams`]; `None` after the last line.
    cursors: Option<Vec<ReadFrom>>,
    gaps: u32,
}

#[derive(Debug)]
pub struct Tasks {
    pub streams: Vec<LogStream>,
    pub follow: bool,
    pub period: Period,
    pub is_exact: bool,
    /// By id, in the order in which they were added.
    tasks: IndexMap<String, Task>,
}

impl Task {
    pub fn of_instance(instance: &Instance, task_id: String, state: &State) -> Self {
        let task = Self::new(task_of(task_id, state), &instance.agent_id, &instance.host);
        Self { is_recorded: true, ..task }
    }

    pub fn on_agent(agent: &AgentRow, found: &FoundTask) -> Self {
        Self { has_ended: found.has_ended, ..Self::new(found.task.clone(), &agent.id, &agent.host) }
    }

    fn new(id: TaskRef, agent_id: &str, host: &str) -> Self {
        let (agent_id, host) = (agent_id.to_owned(), host.to_owned());
        Self { id, agent_id, host, has_ended: false, is_recorded: false, cursors: None, gaps: 0 }
    }

    /// The cursors as text. An empty one stands for the place that the query names.
    fn position(&self) -> String {
        let Some(cursors) = &self.cursors else { return FINISHED.to_owned() };
        let texts = cursors.iter().map(|cursor| match cursor {
            ReadFrom::Start => "start",
            ReadFrom::Tail(_) => "",
            ReadFrom::Position(text) => text,
        });
        texts.collect::<Vec<_>>().join(",")
    }

    fn announcement(&self) -> LogEvent {
        LogEvent::Instance {
            task: self.id.task.clone(),
            name: display_name(&self.id.task),
            host: self.host.clone(),
            ended: self.has_ended,
            position: self.position(),
        }
    }

    fn finish(&mut self) -> LogEvent {
        self.cursors = None;
        LogEvent::Finished { task: self.id.task.clone(), position: self.position() }
    }
}

impl Tasks {
    pub fn new(streams: Vec<LogStream>, follow: bool) -> Self {
        Self { streams, follow, period: Period::default(), is_exact: false, tasks: IndexMap::new() }
    }

    /// Adds the tasks that exist when the stream begins. If it is resumed, those that the client does
    /// not know have started in the meantime, and are read from their start.
    pub fn add_first(
        &mut self,
        found: Vec<Task>,
        from: &ReadFrom,
        resume: &Resume,
    ) -> Vec<LogEvent> {
        for mut task in found {
            task.cursors = match resume.positions.get(&task.id.task) {
                Some(position) => self.parse_position(position, from),
                None if resume.positions.is_empty() => Some(vec![from.clone(); self.streams.len()]),
                None => Some(vec![ReadFrom::Start; self.streams.len()]),
            };
            self.tasks.insert(task.id.task.clone(), task);
        }
        self.unfinished().map(Task::announcement).collect()
    }

    fn parse_position(&self, position: &str, from: &ReadFrom) -> Option<Vec<ReadFrom>> {
        let texts = position.split(',').chain(std::iter::repeat("")).take(self.streams.len());
        let cursors = texts.map(|text| match text {
            "start" => ReadFrom::Start,
            "" => from.clone(),
            text => ReadFrom::Position(text.to_owned()),
        });
        (position != FINISHED).then(|| cursors.collect())
    }

    /// Adds a task that has started after the stream, unless it is known.
    pub fn add(&mut self, mut task: Task) -> Option<LogEvent> {
        if self.tasks.contains_key(&task.id.task) {
            return None;
        }
        task.cursors = Some(vec![ReadFrom::Start; self.streams.len()]);
        Some(self.tasks.entry(task.id.task.clone()).or_insert(task).announcement())
    }

    /// Marks the tasks whose record is gone as ended, and returns their agents. Forgets finished ones.
    pub fn update_ended(&mut self, has_record: impl Fn(&str) -> bool) -> BTreeSet<String> {
        let mut agents = BTreeSet::new();
        self.tasks.retain(|id, task| {
            let is_gone = !has_record(id);
            if is_gone && task.is_recorded && !task.has_ended {
                task.has_ended = true;
                agents.insert(task.agent_id.clone());
            }
            !is_gone || task.cursors.is_some()
        });
        agents
    }

    pub fn unfinished(&self) -> impl Iterator<Item = &Task> {
        self.tasks.values().filter(|task| task.cursors.is_some())
    }

    /// The request for the next lines of a task; `None` if it is finished.
    pub fn next_read(&self, id: &str) -> Option<TaskRead> {
        let task = self.tasks.get(id)?;
        Some(TaskRead {
            task: task.id.clone(),
            streams: self.streams.iter().copied().zip(task.cursors.clone()?).collect(),
            stop_at_end: task.has_ended || !self.follow,
            period: self.period,
            is_exact: self.is_exact,
        })
    }

    pub fn next_reads(&self, agent_id: &str) -> Vec<TaskRead> {
        let tasks = self.unfinished().filter(|task| task.agent_id == agent_id);
        tasks.filter_map(|task| self.next_read(&task.id.task)).take(MAX_TASKS_PER_REQUEST).collect()
    }

    /// Advances the cursors, and returns the events for the client. An agent can only answer for its own tasks.
    pub fn record(&mut self, agent_id: &str, output: TaskOutput) -> Vec<LogEvent> {
        let task = self.tasks.get_mut(&output.task).filter(|task| task.agent_id == agent_id);
        let Some(task) = task else { return Vec::new() };
        let mut events = Vec::new();
        for chunk in output.chunks {
            let mut cursors = self.streams.iter().zip(task.cursors.iter_mut().flatten());
            let Some((_, cursor)) = cursors.find(|(stream, _)| **stream == chunk.stream) else {
                continue;
            };
            *cursor = chunk.next;
            if chunk.has_gap {
                task.gaps = task.gaps.saturating_add(1);
                let name = display_name(&task.id.task);
                let message = format!("lines of {name} were removed before they could be read");
                events.push(LogEvent::Notice { message });
            }
            if let Some(base64) = chunk.base64 {
                let (has_gap, position) = (chunk.has_gap, task.position());
                events.push(LogEvent::Bytes {
                    task: output.task.clone(),
                    base64,
                    has_gap,
                    position,
                });
                continue;
            }
            let (stream, lines, position) = (chunk.stream, chunk.lines, task.position());
            events.push(LogEvent::Lines {
                task: output.task.clone(),
                stream,
                lines,
                times: chunk.times,
                position,
            });
        }
        if output.is_finished || (!self.follow && task.gaps >= MAX_GAPS) {
            events.push(task.finish());
        }
        events
    }

    pub fn finish_all(&mut self) -> Vec<LogEvent> {
        self.tasks.values_mut().filter(|task| task.cursors.is_some()).map(Task::finish).collect()
    }

    /// Stops reading the ended tasks of an agent that does not answer.
    pub fn abandon_ended(&mut self, agent_id: &str) -> Vec<LogEvent> {
        let tasks = self.tasks.values_mut().filter(|task| task.agent_id == agent_id);
        tasks.filter(|task| task.has_ended && task.cursors.is_some()).map(Task::finish).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_streams::agent::Chunk;

    const TAIL: ReadFrom = ReadFrom::Tail(5);

    fn task(id: &str) -> Task {
        let id = TaskRef { framework: "f".into(), task: id.into(), run: 0 };
        Task { is_recorded: true, ..Task::new(id, "a1", "h1") }
    }

    fn output(task: &str, has_gap: bool, is_finished: bool) -> TaskOutput {
        let next = ReadFrom::Position("1.2.3".into());
        let chunk = Chunk {
            stream: LogStream::Stderr,
            lines: vec!["x".into()],
            times: Vec::new(),
            base64: None,
            next,
            has_gap,
        };
        TaskOutput { task: task.into(), chunks: vec![chunk], is_finished }
    }

    fn open(ids: &[&str], follow: bool, resume: &mut Resume) -> Tasks {
        let mut tasks = Tasks::new(LogStream::ALL.into(), follow);
        let events = tasks.add_first(ids.iter().copied().map(task).collect(), &TAIL, resume);
        events.iter().for_each(|event| resume.record(event));
        tasks
    }

    #[test]
    fn a_resumed_stream_continues_each_task_where_the_client_is() {
        let mut resume = Resume::default();
        let mut tasks = open(&["done", "begun", "unread"], true, &mut resume);
        for output in [output("done", false, true), output("begun", false, false)] {
            tasks.record("a1", output).iter().for_each(|event| resume.record(event));
        }
        let resumed = open(&["done", "begun", "unread", "new"], true, &mut resume);
        let mut reads = resumed.next_reads("a1");
        let new = reads.pop().unwrap();
        assert_eq!(new.streams, LogStream::ALL.map(|stream| (stream, ReadFrom::Start)));
        assert_eq!((reads.len(), reads), (2, tasks.next_reads("a1")));
    }

    #[test]
    fn a_finished_task_is_not_read_again_while_it_has_a_record() {
        let mut tasks = open(&["a", "b"], true, &mut Resume::default());
        tasks.record("a1", output("a", false, true));
        assert_eq!(tasks.update_ended(|id| id == "a"), ["a1".to_owned()].into());
        assert_eq!(tasks.add(task("a")), None);
        assert!(tasks.next_read("b").unwrap().stop_at_end);
        assert_eq!(tasks.abandon_ended("a1").len(), 1);
        tasks.update_ended(|_| false);
        assert!(tasks.tasks.is_empty());
    }

    #[test]
    fn a_task_that_outruns_the_client_ends_only_a_stream_without_follow() {
        for follow in [true, false] {
            let mut tasks = open(&["a"], follow, &mut Resume::default());
            assert_eq!(tasks.record("another agent", output("a", false, true)), []);
            for _ in 0..MAX_GAPS {
                let events = tasks.record("a1", output("a", true, false));
                assert!(matches!(events[0], LogEvent::Notice { .. }));
            }
            assert_eq!(tasks.next_read("a").is_some(), follow);
        }
    }
}
