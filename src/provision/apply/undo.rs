//! Creates the plan that reverts the changes of another plan. It is kept in the memory of a session, so that old
//! passwords and keys neither leave the host nor stay on its disk.
//!
//! New users, folders, packages and versions of the binary are not reverted, nor is the container engine.

use crate::Machine;
use mesoform_plan::{
    Change, ChangeKind, FileKind, HostState, Ownership, Plan, Secret, Step, paths, sha256_hex,
    unit_file,
};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// In bytes. No plan can have written a larger file.
const MAX_FILE_SIZE: u64 = 16 << 20;

pub struct Undo {
    pub plan: Plan,
    pub secrets: BTreeMap<String, Secret>,
    /// Files whose old content is not text, or too large.
    pub skipped: Vec<PathBuf>,
}

impl Undo {
    /// Call this before `changes` are made to a machine in the state `before`.
    pub fn of(plan: &Plan, changes: &[Change], before: &HostState, machine: &dyn Machine) -> Self {
        let empty = Plan::new(&plan.cluster, &plan.host, Vec::new());
        let undo = Self { plan: empty, secrets: BTreeMap::new(), skipped: Vec::new() };
        let mut builder = UndoBuilder { undo, before, machine };
        // In reverse order, a new unit stops while its settings and its binary still exist.
        for change in changes.iter().rev() {
            if let Some(step) = plan.steps.get(change.step) {
                builder.revert(step, change.kind);
            }
        }
        builder.undo
    }
}

struct UndoBuilder<'a> {
    undo: Undo,
    before: &'a HostState,
    machine: &'a dyn Machine,
}

impl UndoBuilder<'_> {
    fn revert(&mut self, step: &Step, kind: ChangeKind) {
        match step {
            Step::File { path, .. } => match unit_name(path).filter(|_| kind == ChangeKind::Create)
            {
                Some(name) => self.add(Step::UnitAbsent { name }),
                None => self.restore(path, false),
            },
            Step::Link { path, .. } => self.restore(path, false),
            Step::Credential { path, .. } => self.restore(path, true),
            Step::Absent { path, recursive: false } if !is_for_first_boot(path) => {
                self.restore(path, true)
            }
            Step::Directory { path, .. } if kind == ChangeKind::Update => self.restore(path, false),
            Step::Certificate { dir, role, .. } => self.restore_certificate(dir, role),
            Step::Unit { name, inputs, .. } if self.before.paths.contains_key(&unit_file(name)) => {
                let enabled = kind == ChangeKind::Disable;
                self.add(Step::Unit { name: name.clone(), enabled, inputs: inputs.clone() });
            }
            _ => {}
        }
    }

    /// The old certificate has the host's old address. If the job ends between key and certificate, the marker makes
    /// the next run issue a new pair.
    fn restore_certificate(&mut self, dir: &Path, role: &str) {
        let [key, certificate, marker] = Step::certificate_paths(dir, role);
        let ownership = Ownership::current_user(0o644);
        self.add(Step::File { path: marker.clone(), ownership, content: String::new() });
        self.restore(&key, true);
        self.restore(&certificate, false);
        self.restore(&marker, false);
    }

    fn restore(&mut self, path: &Path, is_secret: bool) {
        match self.old_state(path.to_owned(), is_secret) {
            Some(step) => self.add(step),
            None => self.undo.skipped.push(path.to_owned()),
        }
    }

    fn old_state(&mut self, path: PathBuf, is_secret: bool) -> Option<Step> {
        let Some(old) = self.before.paths.get(&path) else {
            return Some(Step::Absent { path, recursive: false });
        };
        let ownership = Ownership::new(&old.user, &old.group, old.mode);
        match old.kind {
            FileKind::Link => return Some(Step::Link { path, target: old.target.clone()? }),
            FileKind::Directory => return Some(Step::Directory { path, ownership }),
            FileKind::File | FileKind::Other => {}
        }
        let content = self.machine.text(&path, MAX_FILE_SIZE)?;
        if !is_secret {
            return Some(Step::File { path, ownership, content });
        }
        let (name, sha256) = (path.display().to_string(), sha256_hex(&content));
        self.undo.secrets.insert(name.clone(), Secret::new(content));
        Some(Step::Credential { path, ownership, name, sha256 })
    }

    fn add(&mut self, step: Step) {
        self.undo.plan.steps.push(step);
    }
}

/// The unit that the file at `path` defines, if it can run.
fn unit_name(path: &Path) -> Option<String> {
    let name = path.file_name()?.to_str()?;
    let (stem, kind) = name.rsplit_once('.')?;
    let can_run =
        matches!(kind, "service" | "socket" | "timer" | "path" | "mount") && !stem.ends_with('@');
    (can_run && path == unit_file(name)).then(|| name.to_owned())
}

/// A host that has joined needs these files no more.
fn is_for_first_boot(path: &Path) -> bool {
    let names = [
        paths::JOIN_FILE,
        paths::JOIN_KEYS_FILE,
        paths::JOIN_UNIT,
        paths::FETCH_UNIT,
        paths::PACKAGES_UNIT,
    ];
    names.iter().any(|name| path.ends_with(name))
}
