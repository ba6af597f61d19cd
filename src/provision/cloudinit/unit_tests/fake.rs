use crate::host::{FileStatus, HostReader, HostWriter, PathKind};
use crate::{Action, ApplyContext, ApplyOptions, CloudInitError, Document, Result, apply};
use mesoform_download::Proxies;
use mesoform_plan::{Event, Outcome};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// A file owned by root.
#[derive(Debug)]
struct File {
    content: Vec<u8>,
    mode: u32,
}

#[derive(Debug)]
struct Link {
    target: PathBuf,
    uid: u32,
}

#[derive(Debug, Default)]
struct State {
    files: BTreeMap<PathBuf, File>,
    /// The number of files that were written since the last flush.
    unflushed: usize,
    /// The mode of each folder.
    folders: BTreeMap<PathBuf, u32>,
    links: BTreeMap<PathBuf, Link>,
    programs: BTreeSet<String>,
    commands: Vec<String>,
    /// Programs that fail.
    broken: BTreeSet<String>,
    /// The stdout of read-only commands, by command line, and downloads by `GET URL`.
    outputs: BTreeMap<String, String>,
    /// Files that only root can read, for a dry run by an unprivileged user.
    unreadable: BTreeSet<PathBuf>,
}

/// A host in memory. Clones share their state.
#[derive(Debug, Clone, Default)]
pub struct FakeHost(Rc<RefCell<State>>);

pub const DEBIAN: &str = "ID=debian\nVERSION_ID=\"12\"\n";

impl FakeHost {
    pub fn new() -> Self {
        let fake = Self::default();
        fake.put("/etc/os-release", DEBIAN);
        fake.put(
            "/etc/passwd",
            "root:x:0:0:root:/root:/bin/sh\nadmin:x:1000:1000::/home/admin:/bin/sh\n",
        );
        fake.put("/etc/group", "root:x:0:\nadmin:x:1000:\nusers:x:100:\n");
        fake.put("/etc/shadow", "root:*:1::::::\nadmin:$6$x:1::::::\n");
        fake.put("/etc/sudoers", "@includedir /etc/sudoers.d\n");
        fake.put("/proc/sys/kernel/hostname", "old\n");
        for program in ["passwd", "useradd", "apt-get"] {
            fake.install(program);
        }
        fake
    }

    pub fn put(&self, path: &str, text: &str) {
        let file = File { content: text.as_bytes().to_vec(), mode: 0o644 };
        self.0.borrow_mut().files.insert(path.into(), file);
    }

    /// Creates a symlink that the user `admin` owns.
    pub fn link_of_admin(&self, path: &str, target: &str) {
        self.0.borrow_mut().links.insert(path.into(), Link { target: target.into(), uid: 1000 });
    }

    pub fn unlink(&self, path: &str) {
        self.0.borrow_mut().links.remove(Path::new(path));
    }

    pub fn set_broken(&self, program: &str, broken: bool) {
        let mut state = self.0.borrow_mut();
        if broken {
            state.broken.insert(program.to_owned())
        } else {
            state.broken.remove(program)
        };
    }

    pub fn install(&self, program: &str) {
        self.0.borrow_mut().programs.insert(program.to_owned());
    }

    /// Sets the output of a command, and installs its program.
    pub fn set_output(&self, command: &str, output: &str) {
        let mut state = self.0.borrow_mut();
        state.programs.extend(command.split(' ').next().map(str::to_owned));
        state.outputs.insert(command.to_owned(), output.to_owned());
    }

    pub fn forbid_reading(&self, path: &str) {
        self.0.borrow_mut().unreadable.insert(path.into());
    }

    pub fn read(&self, path: &str) -> String {
        let state = self.0.borrow();
        let file = state.files.get(Path::new(path));
        file.map(|file| String::from_utf8_lossy(&file.content).into_owned()).unwrap_or_default()
    }

    pub fn mode(&self, path: &str) -> u32 {
        self.0.borrow().files[Path::new(path)].mode
    }

    pub fn unflushed(&self) -> usize {
        self.0.borrow().unflushed
    }

    /// Returns and clears the recorded command lines.
    pub fn take_commands(&self) -> Vec<String> {
        std::mem::take(&mut self.0.borrow_mut().commands)
    }

    /// Applies a document, and returns the reported changes.
    pub fn apply(&self, text: &str) -> (Vec<String>, Outcome) {
        self.apply_as(text, ApplyOptions { check: false, diff: true })
    }

    pub fn apply_as(&self, text: &str, apply_options: ApplyOptions) -> (Vec<String>, Outcome) {
        let document = Document::parse("d.yaml", text, self).unwrap();
        let mut changes = Vec::new();
        let mut on_event = |event: Event| match event {
            Event::ChangeDone { change } => {
                let diff = change.unified_diff().unwrap_or_default();
                changes.push(format!("{change}\n{diff}").trim().to_owned());
            }
            Event::Note { text } => changes.push(format!("note: {text}")),
            _ => {}
        };
        let mut writer = self.clone();
        let outcome = apply(
            &document,
            ApplyContext {
                reader: self,
                writer: &mut writer,
                options: apply_options,
                report: &mut on_event,
            },
        );
        (changes, outcome)
    }
}

impl HostReader for FakeHost {
    fn status(&self, path: &Path) -> Result<Option<FileStatus>> {
        let state = self.0.borrow();
        let status = |kind, uid, mode| Some(FileStatus { kind, uid, gid: 0, mode });
        if let Some(file) = state.files.get(path) {
            return Ok(status(PathKind::File, 0, file.mode));
        }
        if let Some(Link { target, uid }) = state.links.get(path) {
            return Ok(status(PathKind::Link(target.clone()), *uid, 0o777));
        }
        Ok(state.folders.get(path).and_then(|mode| status(PathKind::Folder, 0, *mode)))
    }

    fn bytes(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        let state = self.0.borrow();
        if state.unreadable.contains(path) {
            return Err(CloudInitError::io("reading", path)(ErrorKind::PermissionDenied.into()));
        }
        Ok(state.files.get(path).map(|file| file.content.clone()))
    }

    fn which(&self, program: &str) -> Option<PathBuf> {
        self.0.borrow().programs.contains(program).then(|| Path::new("/bin").join(program))
    }

    fn query(&self, program: &str, args: &[&str]) -> Option<String> {
        let command = [&[program], args].concat().join(" ");
        self.0.borrow().outputs.get(&command).cloned()
    }

    fn download(&self, url: &str, _: &Proxies) -> Result<Vec<u8>, String> {
        self.query("GET", &[url]).map(String::into_bytes).ok_or("status 404".to_owned())
    }

    fn canonicalize(&self, path: &Path) -> Option<PathBuf> {
        let state = self.0.borrow();
        let exists = state.files.contains_key(path) || state.folders.contains_key(path);
        exists
            .then(|| path.to_owned())
            .or_else(|| state.links.get(path).map(|link| link.target.clone()))
    }

    fn free_bytes(&self, _: &Path) -> Option<u64> {
        Some(1 << 40)
    }
}

impl HostWriter for FakeHost {
    fn perform(&mut self, reader: &dyn HostReader, action: &Action) -> Result<()> {
        match action {
            Action::File(file) | Action::StateFile(file) => {
                let content = file.new_content(reader.bytes(&file.path)?)?;
                let mode = reader
                    .status(&file.path)?
                    .filter(|_| file.keep_attributes)
                    .map_or(file.mode, |s| s.mode);
                let mut state = self.0.borrow_mut();
                state.files.insert(file.path.clone(), File { content, mode });
                state.unflushed += 1;
            }
            Action::Folder { path, mode, .. } => {
                self.0.borrow_mut().folders.insert(path.clone(), *mode);
            }
            Action::Link { path, target } => {
                let link = Link { target: target.clone(), uid: 0 };
                self.0.borrow_mut().links.insert(path.clone(), link);
            }
            Action::Rename { from, to } => {
                let mut state = self.0.borrow_mut();
                if let Some(file) = state.files.remove(from) {
                    state.files.insert(to.clone(), file);
                }
            }
            Action::Hostname(name) => self.put("/proc/sys/kernel/hostname", name),
            Action::Remove(path) => drop(self.0.borrow_mut().files.remove(path)),
            Action::Note(_) => {}
            Action::Run(command) => {
                let line = [&[command.program.clone()][..], &command.args].concat().join(" ");
                let mut state = self.0.borrow_mut();
                let broken = state.broken.contains(&command.program);
                state.commands.push(line);
                if broken {
                    return Err(CloudInitError::host(command.title(), "it fails", ""));
                }
            }
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<()> {
        self.0.borrow_mut().unflushed = 0;
        Ok(())
    }
}
