//! The folders of roles.

use super::Builder;
use crate::{PlaybookError, SourceLocation};
use std::path::{Component, Path, PathBuf};

impl Builder<'_, '_> {
    /// Finds the folder of the role `name`, and reports an error if there is none. `parents` are
    /// the roles that depend on this role or include it, the nearest first.
    pub(super) fn find_role(
        &mut self,
        name: &str,
        location: &SourceLocation,
        parents: &[usize],
    ) -> Option<PathBuf> {
        let home = std::env::var("HOME").unwrap_or_default();
        let playbook = self.program.playbook_dir.clone();
        // The folder that contains the nearest parent role.
        let parent_roles_dir = parents.first().and_then(|parent| self.program.roles.get(*parent));
        let parent_roles_dir =
            parent_roles_dir.and_then(|role| role.path.parent()).map(PathBuf::from);
        let is_of_collection =
            |folder: &PathBuf| folder.iter().any(|part| part == "ansible_collections");
        // As in Ansible, collections have priority, starting with the parent role's collection.
        let own_collection = parent_roles_dir.iter().filter(|folder| is_of_collection(folder));
        let mut tried: Vec<PathBuf> = own_collection.map(|folder| folder.join(name)).collect();
        tried.extend(self.paths_in_collections(name));
        let mut folders = vec![playbook.join("roles")];
        folders.extend(self.loader.options.roles_path.iter().cloned());
        folders.extend([
            PathBuf::from(home).join(".ansible/roles"),
            "/usr/share/ansible/roles".into(),
            "/etc/ansible/roles".into(),
        ]);
        folders.extend(parent_roles_dir);
        folders.push(playbook);
        tried.extend(folders.iter().map(|folder| folder.join(name)));
        if let Some(path) = tried.iter().find_map(|path| existing_folder(path)) {
            return Some(path);
        }
        if let Some(path) = self.role_of_installed_collection(name) {
            return Some(path);
        }
        let what = format!("the role '{name}'");
        let error = PlaybookError::NotFound { location: location.clone(), what, tried };
        self.loader.errors.push(match self.requirements_file() {
            Some(file) => {
                let cause = format!(
                    "the role '{name}' was not found; install it with: ansible-galaxy install -r {}",
                    file.display()
                );
                PlaybookError::Other { location: location.clone(), cause }
            }
            None => error,
        });
        None
    }

    /// A role of a collection that only Ansible finds, since it is among the packages of Python.
    fn role_of_installed_collection(&self, name: &str) -> Option<PathBuf> {
        let in_collection = |collection: &str, role: &str| {
            let folder = self.loader.options.python.find_collection(collection)?;
            existing_folder(&folder.join("roles").join(role.replace('.', "/")))
        };
        match name.match_indices('.').nth(1) {
            _ if name.contains('/') => None,
            Some((end, _)) => in_collection(&name[..end], &name[end + 1..]),
            None => self.program.collections.iter().find_map(|it| in_collection(it, name)),
        }
    }

    /// The file that lists the roles and collections which the playbook needs.
    fn requirements_file(&self) -> Option<PathBuf> {
        let playbook = &self.program.playbook_dir;
        let folders = ["roles", "", "collections"].map(|folder| playbook.join(folder));
        let folders = folders.into_iter().chain(["roles", ""].map(PathBuf::from));
        let files =
            |folder: PathBuf| ["yml", "yaml"].map(|it| folder.join(format!("requirements.{it}")));
        folders.flat_map(files).find(|file| file.is_file())
    }

    /// The paths to search for `namespace.collection.role`, or for a role of the play's `collections`.
    fn paths_in_collections(&self, name: &str) -> Vec<PathBuf> {
        let parts: Vec<&str> = name.splitn(3, '.').collect();
        let roles: Vec<PathBuf> = match parts[..] {
            [namespace, collection, role] if !name.contains('/') => {
                vec![[namespace, collection, "roles", &role.replace('.', "/")].iter().collect()]
            }
            _ => {
                let role_path = |collection: &String| {
                    Path::new(&collection.replace('.', "/")).join("roles").join(name)
                };
                self.program.collections.iter().map(role_path).collect()
            }
        };
        let folders = self.loader.collection_folders(&self.program.playbook_dir);
        let in_folder =
            |folder: PathBuf| roles.iter().map(move |role| folder.join(role)).collect::<Vec<_>>();
        folders.into_iter().flat_map(in_folder).collect()
    }
}

/// The path if it is a folder. As in Ansible, `..` is also resolved after a folder that does not exist: in a playbook
/// in the folder `tests` of a role, `../..` means this role, although there is no folder `tests/roles`.
fn existing_folder(path: &Path) -> Option<PathBuf> {
    if path.is_dir() && !path.components().any(|part| part == Component::ParentDir) {
        return Some(path.to_owned());
    }
    let mut resolved = PathBuf::new();
    for part in std::path::absolute(path).ok()?.components() {
        match part {
            Component::ParentDir => {
                resolved.pop();
            }
            part => resolved.push(part),
        }
    }
    [resolved, path.to_owned()].into_iter().find(|path| path.is_dir())
}
