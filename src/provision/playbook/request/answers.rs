//! A per-host cache of the controller's answers to [`ControllerRequest`]s.

use super::{Answer, ControllerRequest, FileKind, HostVars};
use crate::python::{Python, RunningAction};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Maximum size in bytes of the answers that stay cached for later tasks.
const MAX_KEPT_SIZE: usize = 1024 * 1024;

/// The variables of all hosts.
pub type AllHostVars = BTreeMap<String, HostVars>;

/// The answers for the tasks of one host, by request.
#[derive(Debug, Default)]
pub struct Answers(Mutex<StoredAnswers>);

/// The contents of [`Answers`].
#[derive(Debug, Clone, Default)]
struct StoredAnswers {
    answers: Vec<(ControllerRequest, Answer)>,
    /// The hosts whose variables the current task has used.
    hosts: BTreeMap<String, Option<HostVars>>,
    /// The variables of all hosts.
    all_hosts: Arc<AllHostVars>,
    /// The current task may have changed files on the controller, so later tasks must read them
    /// again.
    is_outdated: bool,
    /// Files on the controller may have changed since the last [`Answers::expire_reads`].
    has_changed_files: bool,
    /// Answers from before such a change. Keywords such as `notify` use them after an item, when no request is possible.
    expired: Vec<(ControllerRequest, Answer)>,
    is_in_item: bool,
    /// See [`Answers::note_converted_text`].
    converted: BTreeSet<String>,
    python: Option<Python>,
    /// The action plugin of the current loop item or attempt.
    action: Option<Arc<RunningAction>>,
}

impl Answers {
    /// Lets templates on the operator's machine call filters without a request for each call.
    pub fn set_python(&self, python: &Python) {
        self.lock().python = Some(python.clone());
    }

    /// Notes a variable whose text older versions of Ansible would have converted to a boolean, list or mapping.
    pub(crate) fn note_converted_text(&self, variable: &str) {
        self.lock().converted.insert(variable.to_owned());
    }

    /// A warning for each variable of [`Self::note_converted_text`].
    pub(crate) fn take_warnings(&self) -> Vec<String> {
        let warning = |name| {
            format!(
                "the variable '{name}' is a text that looks like a boolean, list or mapping. Ansible up to 2.18 converted \
             it, but here even 'False' counts as true. Write a value of YAML, or one expression such as {{{{ a > 1 }}}} or {{{{ [a, b] }}}}, or \
             use --dialect legacy"
            )
        };
        std::mem::take(&mut self.lock().converted).into_iter().map(warning).collect()
    }

    /// The Python that runs plugins.
    pub fn python(&self) -> Option<Python> {
        self.lock().python.clone()
    }

    pub(crate) fn running_action(&self) -> Option<Arc<RunningAction>> {
        self.lock().action.clone()
    }

    /// Stores the next step of an action plugin. It may send another content of the same file, or need other packages.
    pub(crate) fn start_step(&self, action: RunningAction) {
        let mut cache = self.lock();
        cache.action = Some(Arc::new(action));
        cache.answers.retain(|(request, _)| {
            !matches!(
                request,
                ControllerRequest::File { kind: FileKind::File, .. }
                    | ControllerRequest::PythonArchives(_)
            )
        });
    }

    /// Returns the cached answer. The answer to an action (a request with side effects) is removed,
    /// since it may be used only once.
    pub fn get(&self, request: &ControllerRequest) -> Option<Answer> {
        let mut cache = self.lock();
        if let ControllerRequest::HostVars { host } = request {
            if let Some(vars) = cache.hosts.get(host) {
                return Some(Answer::HostVars(vars.clone()));
            }
            let vars = cache.all_hosts.get(host).cloned()?;
            cache.hosts.insert(host.clone(), Some(vars.clone()));
            return Some(Answer::HostVars(Some(vars)));
        }
        let index = cache.answers.iter().position(|(cached, _)| request.is_answered_by(cached));
        let Some(index) = index else {
            let expired = if cache.is_in_item { &[] } else { &cache.expired[..] };
            return expired
                .iter()
                .find(|(cached, _)| cached == request)
                .map(|(_, answer)| answer.clone());
        };
        match request.is_action() {
            true => Some(cache.answers.swap_remove(index).1),
            false => cache.answers.get(index).map(|(_, answer)| answer.clone()),
        }
    }

    pub fn add(&self, request: ControllerRequest, answer: Answer) {
        let mut cache = self.lock();
        if let (ControllerRequest::HostVars { host }, Answer::HostVars(vars)) = (&request, &answer)
        {
            cache.hosts.insert(host.clone(), vars.clone());
            return;
        }
        cache.answers.retain(|(cached, _)| *cached != request);
        cache.answers.push((request, answer));
    }

    /// Removes an answer, so that the request is made again.
    pub fn forget(&self, request: &ControllerRequest) {
        self.lock().answers.retain(|(cached, _)| cached != request);
    }

    /// Provides the variables of all hosts, for the `hostvars` requests of the current task.
    pub fn set_vars_of_all_hosts(&self, hosts: &Arc<AllHostVars>) {
        self.lock().all_hosts = Arc::clone(hosts);
    }

    /// Begins a loop item or an attempt, or resumes it after a request.
    pub fn begin_item(&self) {
        self.lock().is_in_item = true;
    }

    /// Records that files on the controller may have changed, for [`Self::expire_reads`].
    pub fn mark_changed_files(&self) {
        self.lock().has_changed_files = true;
    }

    /// If files on the controller may have changed, lets conditions and later items read them again. The result of the
    /// module must be stored before, so that a request does not repeat the module.
    pub fn expire_reads(&self) {
        let StoredAnswers { answers, expired, has_changed_files, .. } = &mut *self.lock();
        if !std::mem::take(has_changed_files) {
            return;
        }
        for (request, answer) in answers.extract_if(.., |(request, _)| request.reads_files()) {
            // Keywords do not use the files of modules such as `copy`, which can be large.
            if !matches!(request, ControllerRequest::File { kind: FileKind::File, .. }) {
                expired.retain(|(older, _)| *older != request);
                expired.push((request, answer));
            }
        }
    }

    /// Removes answers that are valid for only one loop item or attempt.
    pub fn end_item(&self) {
        self.lock().action = None;
        let is_lasting =
            |request: &ControllerRequest| !request.is_volatile() && !request.is_action();
        self.expire_reads();
        let mut cache = self.lock();
        cache.is_in_item = false;
        cache.answers.retain(|(request, _)| is_lasting(request));
    }

    /// Removes the answers that are valid for only one task, such as the variables of other hosts,
    /// which may change before the next task.
    pub fn end_task(&self) {
        self.end_item();
        let mut cache = self.lock();
        cache.expired.clear();
        cache.hosts.clear();
        cache.all_hosts = Arc::default();
        if std::mem::take(&mut cache.is_outdated) {
            cache.answers.clear();
        }
    }

    /// Invalidates the cache at the end of the current task, so that later tasks read files again.
    pub fn mark_outdated(&self) {
        self.mark_changed_files();
        self.lock().is_outdated = true;
    }

    /// Clears the cached answers if their total size exceeds [`MAX_KEPT_SIZE`].
    pub fn limit_size(&self) {
        let mut cache = self.lock();
        if total_size(&cache) > MAX_KEPT_SIZE {
            cache.answers.clear();
        }
    }

    /// Evicts the files of earlier loop items if adding `new_size` bytes would make the cache exceed `max_size`.
    pub fn evict_to_fit(&self, new_size: usize, max_size: usize) {
        let mut cache = self.lock();
        if total_size(&cache) + new_size > max_size {
            cache.answers.retain(|(request, answer)| {
                let is_module =
                    matches!(request, ControllerRequest::File { kind: FileKind::Module, .. });
                is_module || answer.size() == 0
            });
        }
    }

    fn lock(&self) -> MutexGuard<'_, StoredAnswers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn total_size(cache: &StoredAnswers) -> usize {
    cache.answers.iter().map(|(_, answer)| answer.size()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::RemoteUser;
    use mesoform_modules::{Attachment, Call};
    use serde_json::{Map, Value};

    #[test]
    fn large_files_of_earlier_items_are_removed() {
        let request =
            |kind, name: &str| ControllerRequest::File { task: 0, kind, name: name.to_owned() };
        let content = Some(vec![0; 6]);
        let file = Attachment { content, mode: 0o644, ..Attachment::default() };
        let answer = Answer::Files { path: String::new(), files: vec![file] };
        let answers = Answers::default();
        answers.add(request(FileKind::Module, "m"), answer.clone());
        answers.add(request(FileKind::File, "a"), answer);
        answers.evict_to_fit(6, 20);
        assert!(answers.get(&request(FileKind::File, "a")).is_some(), "18 of 20 bytes");
        answers.evict_to_fit(9, 20);
        assert!(answers.get(&request(FileKind::File, "a")).is_none(), "21 of 20 bytes");
        assert!(answers.get(&request(FileKind::Module, "m")).is_some());
    }

    #[test]
    fn answers_to_actions_are_used_once() {
        let run = |salt: &str| {
            let arguments = Map::from_iter([("password".to_owned(), Value::from(salt))]);
            let call = Box::new(Call { module: "user".to_owned(), arguments, ..Call::default() });
            let user = RemoteUser::LocalConnection(None);
            ControllerRequest::RunModule { host: "a".to_owned(), call, user, delegate_facts: false }
        };
        let answers = Answers::default();
        answers.add(run("x"), Answer::Value(Value::Null));
        assert!(answers.get(&run("y")).is_some(), "the arguments of the request may differ");
        assert!(answers.get(&run("y")).is_none());
        answers.add(run("x"), Answer::Value(Value::Null));
        answers.end_item();
        assert!(answers.get(&run("x")).is_none());
    }

    #[test]
    fn variables_of_hosts_are_kept_for_one_task() {
        let request = |host: &str| ControllerRequest::HostVars { host: host.to_owned() };
        let hosts = ["a", "b"].map(|host| (host.to_owned(), HostVars::new()));
        let answers = Answers::default();
        answers.set_vars_of_all_hosts(&Arc::new(hosts.into_iter().collect()));
        assert!(answers.get(&request("a")).is_some());
        answers.add(request("c"), Answer::HostVars(None));
        assert_eq!(answers.get(&request("c")), Some(Answer::HostVars(None)));
        answers.end_task();
        assert!(answers.get(&request("a")).is_none());
    }
}
