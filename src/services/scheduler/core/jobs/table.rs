use super::Job;
use crate::model::job::{JobName, JobRun};
use crate::records::{JobRecord, decode};
use mesoform_sharedmap::{SharedMap, SharedSet};
use std::sync::Arc;

/// All jobs. Clones are cheap.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Jobs {
    all: SharedMap<JobName, Arc<Job>>,
    /// Jobs without children have no entry.
    children: SharedMap<JobName, SharedSet<JobName>>,
}

impl Jobs {
    pub fn get(&self, name: &str) -> Option<&Arc<Job>> {
        self.all.get(name)
    }

    /// In the order of their names.
    pub fn all(&self) -> impl Iterator<Item = &Arc<Job>> {
        self.all.values()
    }

    pub fn children<'a>(&'a self, name: &JobName) -> impl Iterator<Item = &'a JobName> + use<'a> {
        self.children.get(name).into_iter().flat_map(|children| children.keys())
    }

    pub fn is_clone_of(&self, other: &Self) -> bool {
        self.all.is_clone_of(&other.all)
    }

    pub(super) fn completions_of(&self, name: &JobName) -> u64 {
        self.all.get(name).map_or(0, |job| job.state.completions)
    }

    pub(super) fn insert(&mut self, job: Job) {
        let (name, definition) = (job.name().clone(), job.definition.clone());
        let old = self.all.insert(name.clone(), Arc::new(job));
        if old.as_ref().is_some_and(|old| old.definition.parents == definition.parents) {
            return;
        }
        old.iter().for_each(|old| self.unlink(old));
        for parent in &definition.parents {
            let mut children = self.children.get(parent).cloned().unwrap_or_default();
            children.insert(name.clone(), ());
            self.children.insert(parent.clone(), children);
        }
    }

    pub(super) fn remove(&mut self, name: &JobName) -> Option<Arc<Job>> {
        self.all.remove(name).inspect(|job| self.unlink(job))
    }

    fn unlink(&mut self, job: &Job) {
        for parent in &job.definition.parents {
            let Some(children) = self.children.get_mut(parent) else { continue };
            children.remove(job.name());
            if children.is_empty() {
                self.children.remove(parent);
            }
        }
    }

    /// Adds a record. They must come in the order of their keys, in which a job's definition is first,
    /// and its state last.
    /// # Errors
    /// As for [`decode`].
    pub fn load(&mut self, key: &str, value: &[u8]) -> Result<(), String> {
        let Some((name, record)) = JobRecord::of_key(key) else { return Ok(()) };
        match (record, self.all.get_mut(name).map(Arc::make_mut)) {
            (JobRecord::Definition, _) => self.insert(Job::new(Arc::new(decode(value)?))),
            (JobRecord::State, Some(job)) => job.load_state(decode(value)?)?,
            (JobRecord::OpenRun, Some(job)) => job.state.runs.push(decode(value)?),
            (JobRecord::Run, Some(job)) => {
                let run: JobRun = decode(value)?;
                Arc::make_mut(&mut job.history).insert(run.number, Arc::new(run));
            }
            (_, None) => return Err("belongs to a job without a definition".to_owned()),
        }
        Ok(())
    }
}
