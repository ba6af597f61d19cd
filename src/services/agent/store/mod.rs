//! The files of the agent. `<name>` is the [`TaskKey::short_name`] of a task.
//!
//! ```text
//! work_dir/agent.json                  the agent's id, and the newest leading master whose messages it has accepted
//! work_dir/accept-quorum.yml           written by the operator after the key-value store (the quorum) was replaced:
//!                                      its new id. The agent then accepts masters that were elected in it.
//! work_dir/agent.lock                  locked while the agent runs
//! work_dir/images.json                 the images that executors have pulled
//! work_dir/fetch-cache/                files that tasks have fetched
//! work_dir/volumes/                    reservations and persistent volumes, see `crate::volumes`
//! work_dir/tasks/<name>/launch.json    the task as the master has sent it, without its secrets
//! work_dir/tasks/<name>/progress.json  its state and its unacknowledged updates
//! work_dir/tasks/<name>/task.json      settings for the executor, until the task ends
//! work_dir/tasks/<name>/exit.json      the exit of the task (written by the executor)
//! work_dir/tasks/<name>/pulled.json    the image that the executor has pulled
//! work_dir/tasks/<name>/secrets/       files with secrets, which are mounted for the task
//! work_dir/tasks/<name>/lock           locked while the executor runs
//! work_dir/tasks/<name>/executor.log   messages of the executor
//! work_dir/tasks/<name>/sandbox/       the task's working directory
//! work_dir/tasks/<name>/driver         the address of a custom executor that uses libmesos
//! run_dir/executor-api                 the port at which custom executors reach the agent
//! run_dir/<name>.sock                  socket of the executor
//! ```

mod accept;
mod agent_state;
mod secrets;

pub use agent_state::AgentState;

use crate::core::{GroupRole, Launch, Progress, TaskKey};
use crate::disk::{self, DiskError};
use crate::paths::AgentPaths;
use mesoform_mesos::{StoredError, TaskState};
use std::fs;
use std::io::Write as _;
use std::path::PathBuf;

/// The size of the file with which the agent tests its disk: more than the files of a usual task.
const PROBE_BYTES: usize = 64 * 1024;

/// The agent's files. All methods block for a short time.
#[derive(Debug, Clone)]
pub struct Store {
    pub paths: AgentPaths,
}

impl Store {
    /// Creates the folders.
    pub fn open(work_dir: PathBuf, run_dir: PathBuf) -> Result<Self, DiskError> {
        let work_dir = absolute(work_dir)?;
        let run_dir = absolute(run_dir)?;
        let store = Self { paths: AgentPaths { work_dir, run_dir } };
        store.create_folders()?;
        Ok(store)
    }

    fn create_folders(&self) -> Result<(), DiskError> {
        // Tasks of other users must be able to reach their sandboxes, but not to list all tasks.
        disk::create_directory(&self.paths.work_dir, 0o711)?;
        disk::create_directory(&self.paths.tasks(), 0o711)?;
        disk::create_directory(&self.paths.run_dir, 0o700)
    }

    /// If the file is lost, running tasks still know the id. With a new one, the cluster would take them for unreachable.
    pub fn agent_state(&self) -> Result<AgentState, DiskError> {
        if let Some(state) = disk::read(&self.paths.agent_state())? {
            return Ok(state);
        }
        let running =
            self.load_tasks()?.into_iter().filter(|(_, progress)| !progress.state.is_terminal());
        let newest = running.map(|(launch, _)| launch).max_by_key(|launch| launch.requested_ms);
        Ok(AgentState {
            agent_id: newest.map(|launch| launch.task.agent_id),
            ..AgentState::default()
        })
    }

    /// Writes the agent's own state. Creates the folders again if they were deleted.
    pub fn save(&self, state: &AgentState) -> Result<(), DiskError> {
        self.create_folders()?;
        disk::write_durably(&self.paths.agent_state(), state)
    }

    /// Checks that a file can be written.
    pub fn probe(&self) -> Result<(), DiskError> {
        self.create_folders()?;
        let path = self.paths.work_dir.join("probe");
        let file = mesoform_files::create_temp_sibling(&path, 0o600);
        let written = file.and_then(|mut file| file.write_all(&[0; PROBE_BYTES]));
        written.map_err(DiskError::io("written", &path))
    }

    /// Creates the folder of a new task, and its parents if they were deleted.
    pub fn save_launch(&self, key: &TaskKey, launch: &Launch) -> Result<(), DiskError> {
        self.create_folders()?;
        let dir = self.paths.task(key);
        disk::create_directory(&dir, 0o711)?;
        disk::create_directory(&self.paths.sandbox(key), 0o750)?;
        let path = dir.join("launch.json");
        match launch.group {
            None | Some(GroupRole::Owner) => disk::write(&path, &launch.without_secrets()),
            Some(_) => disk::write(&path, launch),
        }
    }

    /// Writes the state of a task. If its folder was deleted, creates it again, so that a restarted agent still knows
    /// the task.
    pub fn save_progress(
        &self,
        key: &TaskKey,
        launch: &Launch,
        progress: &Progress,
    ) -> Result<(), DiskError> {
        let dir = self.paths.task(key);
        if !dir.join("launch.json").exists() {
            self.save_launch(key, launch)?;
        }
        disk::write(&dir.join("progress.json"), progress)?;
        secrets::erase(&dir, progress.state)
    }

    /// Loads all tasks. The folder of a task that was never started is removed. Folders that cannot
    /// be read are logged and kept.
    pub fn load_tasks(&self) -> Result<Vec<(Launch, Progress)>, DiskError> {
        let tasks = self.paths.tasks();
        let entries = fs::read_dir(&tasks).map_err(DiskError::io("listed", &tasks))?;
        let mut found = Vec::new();
        for entry in entries.flatten() {
            match read_task(&entry.path()) {
                Ok(Some(task)) => found.push(task),
                Ok(None) => self.discard(entry.path()),
                Err(error) => tracing::error!(%error, "cannot read a task's folder; ignoring it"),
            }
        }
        Ok(found)
    }

    /// Removes the folder and the socket of a task.
    pub fn remove(&self, key: &TaskKey) {
        let _ = fs::remove_file(self.paths.socket(key));
        self.discard(self.paths.task(key));
    }

    fn discard(&self, dir: PathBuf) {
        if let Err(error) = fs::remove_dir_all(&dir) {
            tracing::warn!(dir = %dir.display(), %error, "cannot remove a task's folder");
        }
    }
}

/// Reads a task's folder; `None` if the task was never started.
fn read_task(dir: &std::path::Path) -> Result<Option<(Launch, Progress)>, DiskError> {
    let Some(launch) = disk::read(&dir.join("launch.json"))? else { return Ok(None) };
    let progress = match disk::read(&dir.join("progress.json")) {
        // The task may still run, so it must not be lost if only its progress is unreadable.
        Err(error @ DiskError::Content { source: StoredError::Json(_), .. }) => {
            tracing::error!(%error, "cannot read a task's progress; assuming that it was just started");
            Some(Progress { state: TaskState::Starting, ..Progress::default() })
        }
        read => read?,
    };
    Ok(progress.map(|progress| (launch, progress)))
}

/// Makes a path absolute, since executors have another working directory.
fn absolute(path: PathBuf) -> Result<PathBuf, DiskError> {
    std::path::absolute(&path).map_err(DiskError::io("made absolute", &path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Stored;
    use crate::engine::images::{Images, PulledImage};
    use crate::executor::{Delivery, Exit, Outcome, TaskFile};
    use crate::volumes::ReservationsFile;
    use mesoform_mesos::{AgentId, CommandInfo, FrameworkInfo, TaskInfo};
    use std::path::Path;

    fn test_store() -> (tempfile::TempDir, Store, TaskKey, Launch) {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path().join("work"), dir.path().join("run")).unwrap();
        let command = CommandInfo::default();
        let task = TaskInfo::command("../t", AgentId::new("a"), command, vec![]);
        let launch = Launch::new(FrameworkInfo::new("m", ""), task, "boot".into(), 1.0);
        let key = TaskKey::of(&launch.framework, &launch.task);
        (dir, store, key, launch)
    }

    #[test]
    fn stored_state_is_read_back() {
        let (_dir, store, key, launch) = test_store();
        assert_eq!(store.agent_state().unwrap(), AgentState::default());
        let state = AgentState { seen_revision: 7, ..AgentState::default() };
        store.save(&state).unwrap();
        assert_eq!(store.agent_state().unwrap(), state);
        store.save_launch(&key, &launch).unwrap();
        store.save_progress(&key, &launch, &Progress::default()).unwrap();
        assert_eq!(store.load_tasks().unwrap(), [(launch.clone(), Progress::default())]);
        store.remove(&key);
        assert_eq!(store.load_tasks().unwrap(), []);
        let later = Launch { run: 1, ..launch };
        store.save_progress(&later.key(), &later, &Progress::default()).unwrap();
        assert_eq!(store.load_tasks().unwrap(), [(later, Progress::default())]);
    }

    fn copy_folder(from: &Path, to: &Path) {
        fs::create_dir_all(to).unwrap();
        for entry in fs::read_dir(from).unwrap() {
            let entry = entry.unwrap();
            let (source, target) = (entry.path(), to.join(entry.file_name()));
            if source.is_dir() {
                copy_folder(&source, &target);
            } else {
                fs::copy(&source, &target).unwrap();
            }
        }
    }

    /// Reads a file, and checks that writing it again would change nothing.
    fn read_whole<S: Stored>(path: &Path) -> Option<S> {
        let read: S = disk::read(path).unwrap()?;
        let stored: serde_json::Value = serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
        assert_eq!(serde_json::to_value(&read).unwrap(), stored, "{}", path.display());
        Some(read)
    }

    /// Reads the `work_dir` that a released commit wrote; these fixtures must never be changed. Returns
    /// the state of each task, the number of its unacknowledged updates, and its outcome.
    fn read_release(commit: &str) -> Vec<(TaskState, usize, Option<Outcome>)> {
        let (_dir, store, ..) = test_store();
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(commit);
        copy_folder(&fixture, &store.paths.work_dir);
        let state: AgentState = read_whole(&store.paths.agent_state()).unwrap();
        assert!(state.agent_id.is_some() && state.newest_leader().is_some(), "{state:?}");

        let mut tasks = store.load_tasks().unwrap();
        tasks.sort_by_key(|(launch, _)| launch.key());
        let mut found = Vec::new();
        for (launch, progress) in tasks {
            let dir = store.paths.task(&launch.key());
            // From 0.4.0 on, ended tasks lack this file, as do the tasks of a custom executor.
            if let Some(task) = read_whole::<TaskFile>(&TaskFile::path(&dir)) {
                // Executors of that version keep running after an upgrade, and listen on these sockets.
                assert_eq!(task.socket.file_name(), store.paths.socket(&launch.key()).file_name());
            }
            let outcome = read_whole::<Exit>(&Exit::path(&dir)).map(|exit| exit.outcome);
            found.push((progress.state, progress.pending.len(), outcome));
            assert_eq!(read_whole::<Launch>(&dir.join("launch.json")), Some(launch));
            assert_eq!(read_whole::<Progress>(&dir.join("progress.json")), Some(progress));
        }
        found
    }

    #[test]
    fn state_of_release_c2e32be_is_read_whole() {
        let expected = [
            (TaskState::Failed, 1, Some(Outcome::Code(3))),
            (TaskState::Killed, 0, Some(Outcome::Signal(15))),
            (TaskState::Running, 0, None),
        ];
        assert_eq!(read_release("c2e32be"), expected);
    }

    /// The first and the last task have containers.
    #[test]
    fn state_of_release_6e12f08e_is_read_whole() {
        let running = (TaskState::Running, 0, None);
        let failed = (TaskState::Failed, 0, Some(Outcome::Code(3)));
        assert_eq!(read_release("6e12f08e"), [failed, running, running]);
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/6e12f08e");
        let job = fixture.join("tasks/c865bb4d6eae8621");
        assert_eq!(read_whole::<TaskFile>(&TaskFile::path(&job)).unwrap().format, 2);
        assert_eq!(read_whole::<PulledImage>(&PulledImage::path(&job)).unwrap().name, "debian:12");
        read_whole::<Images>(&fixture.join("images.json")).unwrap();
    }

    /// Two runs of jobs, two instances with volumes, a pod with its owner, and three apps, two of them removed.
    #[test]
    fn state_of_release_90fa4a5d_is_read_whole() {
        let running = (TaskState::Running, 0, None);
        let finished = (TaskState::Finished, 0, Some(Outcome::Code(0)));
        let [killed, stopped] =
            [Outcome::Signal(15), Outcome::Code(143)].map(|it| (TaskState::Killed, 0, Some(it)));
        let expected = [
            finished, running, killed, running, running, finished, running, stopped, running,
            killed,
        ];
        assert_eq!(read_release("90fa4a5d"), expected);
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/90fa4a5d");
        let removed = fixture.join("tasks/d81930b03fb7fc3d");
        assert_eq!(read_whole::<TaskFile>(&TaskFile::path(&removed)).unwrap().format, 3);
        read_whole::<ReservationsFile>(&fixture.join("volumes/reservations.json")).unwrap();
    }

    /// A stopped instance whose volume is an old copy, a service of a Compose project with a stored
    /// image and a stored folder, and a custom executor with its task.
    #[test]
    fn state_of_release_b3d44e54_is_read_whole() {
        let running = (TaskState::Running, 0, None);
        let killed = (TaskState::Killed, 0, Some(Outcome::Signal(15)));
        let unacknowledged = (TaskState::Running, 1, None);
        assert_eq!(read_release("b3d44e54"), [killed, running, unacknowledged, running]);
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/b3d44e54");
        let service = fixture.join("tasks/d3a0dff4a88e5cbf");
        let task: TaskFile = read_whole(&TaskFile::path(&service)).unwrap();
        assert_eq!((task.stored_files().count(), Delivery::read(&service)), (1, Delivery::Done));
        read_whole::<ReservationsFile>(&fixture.join("volumes/reservations.json")).unwrap();
    }

    /// An ended migration, a running one that has the volume of its app, a service of a Compose project with a secret,
    /// and one that shares its volume with another instance.
    #[test]
    fn state_of_release_456984a7_is_read_whole() {
        let running = (TaskState::Running, 0, None);
        let finished = (TaskState::Finished, 0, Some(Outcome::Code(0)));
        assert_eq!(read_release("456984a7"), [finished, running, running, running]);
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/456984a7");
        read_whole::<ReservationsFile>(&fixture.join("volumes/reservations.json")).unwrap();
    }

    /// The secret is in variables, in a volume, and in the credentials of a registry.
    #[test]
    fn secrets_that_release_90fa4a5d_has_left_are_erased() {
        let (_dir, store, ..) = test_store();
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/90fa4a5d");
        copy_folder(&fixture, &store.paths.work_dir);
        let files_with_secret = || -> Vec<&str> {
            let mut files = crate::formats::files_with_format(&store.paths.work_dir);
            files.retain(|(_, path)| {
                let text = fs::read_to_string(path).unwrap();
                text.contains("correct-horse") || text.contains(r#""value":{"data":"#)
            });
            files.into_iter().map(|(name, _)| name).collect()
        };
        assert_eq!(files_with_secret().len(), 12);
        store.erase_leftover_secrets(&store.load_tasks().unwrap());
        assert_eq!(files_with_secret(), ["task.json"; 2], "two running tasks use the secret");
        assert_eq!(store.load_tasks().unwrap().len(), 10);
    }

    #[test]
    fn only_a_waiting_member_of_a_group_is_stored_with_its_command() {
        let (_dir, store, key, mut launch) = test_store();
        launch.task.command = Some(CommandInfo::shell("login hunter2"));
        let member = Some(GroupRole::Member { owner: "o".into(), run: 0 });
        for (group, state, is_whole) in [
            (None, TaskState::Staging, false),
            (member.clone(), TaskState::Staging, true),
            (member.clone(), TaskState::Starting, false),
            (member, TaskState::Killed, false),
        ] {
            launch.group = group;
            store.save_launch(&key, &launch).unwrap();
            store.save_progress(&key, &launch, &Progress { state, ..Progress::default() }).unwrap();
            assert_eq!(store.load_tasks().unwrap()[0].0 == launch, is_whole, "{state:?}");
        }
    }

    #[test]
    fn a_deleted_folder_of_a_task_is_created_again() {
        let (_dir, store, key, launch) = test_store();
        store.save_launch(&key, &launch).unwrap();
        fs::remove_dir_all(store.paths.task(&key)).unwrap();
        store.save_progress(&key, &launch, &Progress::default()).unwrap();
        assert_eq!(store.load_tasks().unwrap(), [(launch, Progress::default())]);
    }

    #[test]
    fn state_can_be_stored_after_all_folders_were_deleted() {
        let (dir, store, key, launch) = test_store();
        let delete_all = || {
            fs::remove_dir_all(&store.paths.work_dir).unwrap();
            fs::remove_dir_all(&store.paths.run_dir).unwrap();
        };
        delete_all();
        store.save(&AgentState::default()).unwrap();
        delete_all();
        store.save_launch(&key, &launch).unwrap();
        assert!(dir.path().join("run").exists());
    }

    #[test]
    fn unstarted_tasks_are_removed_and_damaged_ones_are_kept() {
        let (_dir, store, key, launch) = test_store();
        store.save_launch(&key, &launch).unwrap();
        assert_eq!(store.load_tasks().unwrap(), []);
        assert!(!store.paths.task(&key).exists());
        store.save_launch(&key, &launch).unwrap();
        std::fs::write(store.paths.task(&key).join("progress.json"), "").unwrap();
        assert_eq!(store.load_tasks().unwrap()[0].1.state, TaskState::Starting);
    }

    #[test]
    fn files_in_a_newer_format_are_not_changed() {
        let (_dir, store, key, launch) = test_store();
        store.save_launch(&key, &launch).unwrap();
        let path = store.paths.task(&key).join("progress.json");
        let later = serde_json::to_string(&Progress { format: 99, ..Progress::default() }).unwrap();
        for text in [later.as_str(), r#"{"format":99,"other_fields":1}"#] {
            fs::write(&path, text).unwrap();
            assert_eq!(store.load_tasks().unwrap(), []);
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
    }
}
