use mesoform_mesos::{ExecutorId, ExecutorInfo, FrameworkId, Resources, TaskId};
use std::collections::{BTreeMap, BTreeSet};

/// The executors of the task groups on an agent. Each holds its resources as long as one of its tasks does.
#[derive(Debug, Clone, Default)]
pub struct Executors(BTreeMap<(FrameworkId, ExecutorId), Executor>);

#[derive(Debug, Clone)]
struct Executor {
    info: ExecutorInfo,
    resources: Resources,
    tasks: BTreeSet<TaskId>,
}

impl Executors {
    pub fn iter(&self) -> impl Iterator<Item = (&FrameworkId, &ExecutorInfo)> {
        self.0.iter().map(|((framework, _), executor)| (framework, &executor.info))
    }

    pub fn contains(&self, framework: &FrameworkId, executor: &ExecutorId) -> bool {
        self.0.contains_key(&(framework.clone(), executor.clone()))
    }

    /// Returns the executor's resources if this is its first task.
    pub fn add_task(
        &mut self,
        framework: &FrameworkId,
        info: &ExecutorInfo,
        task: &TaskId,
    ) -> Option<&Resources> {
        let new = || Executor {
            info: info.clone(),
            resources: Resources::read(&info.resources).unwrap_or_default(),
            tasks: BTreeSet::new(),
        };
        let executor =
            self.0.entry((framework.clone(), info.executor_id.clone())).or_insert_with(new);
        let is_first = executor.tasks.is_empty();
        executor.tasks.insert(task.clone());
        is_first.then_some(&executor.resources)
    }

    /// Returns the executor's resources if this was its last task.
    pub fn remove_task(
        &mut self,
        framework: &FrameworkId,
        info: &ExecutorInfo,
        task: &TaskId,
    ) -> Option<Resources> {
        let key = (framework.clone(), info.executor_id.clone());
        let executor = self.0.get_mut(&key)?;
        executor.tasks.remove(task);
        if executor.tasks.is_empty() { self.0.remove(&key).map(|it| it.resources) } else { None }
    }
}
