//! Clones and updates a git repository.

use crate::error::Result;
use crate::shell_words::quoted;
use crate::system::Attributes;
use crate::{Arguments, Command, ModuleError, System};
use std::collections::BTreeSet;
use std::path::Path;

/// A local clone of a repository, and the version that it should be at.
pub struct Checkout {
    program: String,
    folder: String,
    repo: String,
    /// The name of the remote repository, such as `origin`.
    remote: String,
    /// `HEAD`, or the name of a branch, a tag or a commit.
    version: String,
    is_bare: bool,
    /// The option for a shallow clone, such as `--depth=1`.
    depth: Option<String>,
    /// References to fetch in addition to branches and tags.
    refspec: Option<String>,
    /// The value of `GIT_SSH_COMMAND`.
    ssh: Option<String>,
    umask: Option<String>,
}

/// The task's `version`, resolved against the remote repository.
pub struct RemoteVersion {
    /// `None` if the remote has no such branch or tag.
    pub hash: Option<String>,
    /// The full ref name, such as `refs/heads/main`. `None` for `HEAD` and for commits.
    reference: Option<String>,
    /// The names of all remote branches. Empty if the version is a full hash.
    branches: BTreeSet<String>,
}

impl Checkout {
    pub fn new(folder: &Path, arguments: &Arguments) -> Self {
        Self {
            program: arguments.text("executable").unwrap_or_else(|| "git".to_owned()),
            folder: folder.display().to_string(),
            repo: repository(arguments),
            remote: arguments.value("remote"),
            version: arguments.value("version"),
            is_bare: arguments.flag("bare"),
            depth: arguments.integer("depth").map(|depth| format!("--depth={depth}")),
            refspec: arguments.text("refspec"),
            ssh: ssh_command(arguments),
            umask: arguments.text("umask"),
        }
    }

    fn command(&self) -> Command {
        let command = Command::new(&self.program).env("GIT_TERMINAL_PROMPT", "0");
        match &self.ssh {
            Some(ssh) => command.env("GIT_SSH_COMMAND", ssh),
            None => command,
        }
    }

    /// The command that runs git in the folder.
    pub fn command_in_folder(&self, args: &[&str]) -> Command {
        self.command().args(["-C", &self.folder]).args(args)
    }

    pub fn query(&self, args: &[&str], system: &System) -> Result<String> {
        Ok(system.query(&self.command_in_folder(args))?.text().trim().to_owned())
    }

    fn run_change(&self, args: &[&str], system: &System) -> Result<()> {
        let command = self.command_in_folder(args);
        system.run_change(&command.umask(self.umask.as_deref())).map(drop)
    }

    /// The hash of the current commit.
    pub fn head(&self, system: &System) -> Result<String> {
        self.query(&["rev-parse", "HEAD"], system)
    }

    /// Resolves the task's version with `git ls-remote`. A full hash needs no lookup.
    pub fn remote_version(&self, system: &System) -> Result<RemoteVersion> {
        let version = &self.version;
        if version.len() == 40 && is_hash(version) {
            let (hash, branches) = (Some(version.clone()), BTreeSet::new());
            return Ok(RemoteVersion { hash, reference: None, branches });
        }
        let output = system.query(&self.command().args(["ls-remote", &self.repo]))?;
        if !output.is_success() {
            return Err(ModuleError::new(format!(
                "Failed to reach {}: {}",
                self.repo,
                output.error_text().trim()
            )));
        }
        let text = output.text();
        let find = |name: &str| {
            let named = text.lines().filter_map(|line| line.split_once('\t'));
            named.filter(|(_, known)| *known == name).map(|(hash, _)| hash.to_owned()).next()
        };
        let (branch, tag) = (format!("refs/heads/{version}"), format!("refs/tags/{version}"));
        // For an annotated tag, the line `refs/tags/NAME^{}` has the hash of the commit.
        let names = [version, &branch, &format!("{tag}^{{}}"), &tag];
        let hash = names.into_iter().find_map(|name| find(name));
        let reference = [branch, tag].into_iter().find(|name| find(name).is_some());
        let branches = text.lines().filter_map(|line| line.split_once("\trefs/heads/"));
        let branches = branches.map(|(_, name)| name.to_owned()).collect();
        Ok(RemoteVersion { hash, reference, branches })
    }

    /// Whether the version is a tag that the checkout does not have, or the checkout is on another branch. Both can be
    /// true even if the version's commit is checked out.
    pub fn lacks_reference(&self, wanted: &RemoteVersion, system: &System) -> Result<bool> {
        let Some(name) = &wanted.reference else { return Ok(false) };
        let branch = self.query(&["symbolic-ref", "--quiet", "HEAD"], system)?;
        Ok(match name.starts_with("refs/tags/") {
            true if !self.is_bare && !branch.is_empty() => true,
            true => self.query(&["rev-parse", "--verify", "--quiet", name], system)?.is_empty(),
            false => !self.is_bare && branch != *name,
        })
    }

    /// Sets the URL of the remote repository. Returns whether it has changed.
    pub fn set_url(&self, system: &System) -> Result<bool> {
        let (remote, repo) = (&self.remote, &self.repo);
        let url = self.query(&["config", "--get", &format!("remote.{remote}.url")], system)?;
        if url != *repo {
            let verb = if url.is_empty() { "add" } else { "set-url" };
            self.run_change(&["remote", verb, remote, repo], system)?;
        }
        Ok(url != *repo)
    }

    /// Clones the repository and checks out the version.
    pub fn create(&self, arguments: &Arguments, system: &mut System) -> Result<()> {
        let parent = Path::new(&self.folder).parent().unwrap_or(Path::new("/"));
        system.make_folders(parent, &Attributes::default())?;
        // `--branch` accepts neither hashes nor references that only `refspec` fetches.
        let is_hash = is_hash(&self.version);
        let clone_selects_version = self.version == "HEAD"
            || (!is_hash
                && (self.refspec.is_none() || self.remote_version(system)?.reference.is_some()));
        let mut command = self.command().args(["clone"]);
        command = match self.is_bare {
            true => command.args(["--bare"]),
            false => command.args(["--origin", &self.remote]),
        };
        command = command.args(self.depth.iter().filter(|_| !is_hash));
        if self.version != "HEAD" && clone_selects_version && !self.is_bare {
            command = command.args(["--branch", &self.version]);
        }
        command = command.args(arguments.flag("single_branch").then_some("--single-branch"));
        for (name, option) in
            [("reference", "--reference"), ("separate_git_dir", "--separate-git-dir")]
        {
            let path = arguments.path(name).map(|path| format!("{option}={}", path.display()));
            command = command.args(path);
        }
        let command = command.args(["--", &self.repo, &self.folder]);
        system.run_change(&command.umask(self.umask.as_deref()))?;
        if self.is_bare {
            // Old versions of git always name the remote of a bare clone `origin`.
            self.set_url(system)?;
        }
        if self.refspec.is_some() {
            self.fetch(None, system)?;
        }
        if !clone_selects_version && !self.is_bare {
            self.run_change(&["checkout", "--force", &self.version], system)?;
        }
        self.update_submodules(arguments, system)
    }

    /// Fetches and checks out the version.
    pub fn update(
        &self,
        wanted: &RemoteVersion,
        arguments: &Arguments,
        system: &System,
    ) -> Result<()> {
        let branch = self.branch(wanted, system)?;
        let remote = &self.remote;
        let spec = match (&branch, &wanted.reference) {
            // With `version: HEAD`, the checkout stays on its current branch. If the remote has
            // renamed or deleted that branch, it cannot be fetched.
            (Some(name), _) if !wanted.branches.contains(name) => None,
            (Some(name), _) => Some(format!("+refs/heads/{name}:refs/remotes/{remote}/{name}")),
            (None, Some(tag)) => Some(format!("+{tag}:{tag}")),
            (None, None) => None,
        };
        self.fetch(spec, system)?;
        if self.is_bare {
            return Ok(());
        }
        match branch {
            Some(branch) => {
                let newest = format!("refs/remotes/{remote}/{branch}");
                self.run_change(&["checkout", "--force", "-B", &branch, &newest], system)?;
            }
            None => self.run_change(&["checkout", "--force", &self.version], system)?,
        }
        self.update_submodules(arguments, system)
    }

    /// The branch of the remote repository that the checkout follows. `None` if the version
    /// is a tag or a commit.
    fn branch(&self, wanted: &RemoteVersion, system: &System) -> Result<Option<String>> {
        if self.version != "HEAD" {
            let name = wanted.reference.as_ref().and_then(|name| name.strip_prefix("refs/heads/"));
            return Ok(name.map(str::to_owned));
        }
        let name = |name: &str| self.query(&["symbolic-ref", "--quiet", "--short", name], system);
        let current = name("HEAD")?;
        if !current.is_empty() {
            return Ok(Some(current));
        }
        // `HEAD` is detached, since an earlier task checked out a tag or a commit. Use the remote's
        // default branch.
        let default = name(&format!("refs/remotes/{}/HEAD", self.remote))?;
        Ok(default.split_once('/').map(|(_, branch)| branch.to_owned()))
    }

    /// Fetches the configured refspecs and `spec`, such as `+refs/tags/v1:refs/tags/v1`. After a
    /// clone with `depth` or `single_branch`, the configured refspecs cover only one branch.
    fn fetch(&self, spec: Option<String>, system: &System) -> Result<()> {
        let remote = &self.remote;
        let spec = if self.is_bare { Some("+refs/heads/*:refs/heads/*".to_owned()) } else { spec };
        let specs = spec.iter().chain(&self.refspec);
        let options: Vec<String> =
            specs.map(|spec| format!("remote.{remote}.fetch={spec}")).collect();
        // A shallow fetch may not reach a commit that is given by hash.
        let depth = self.depth.as_deref().filter(|_| !is_hash(&self.version));
        let mut args: Vec<&str> = options.iter().flat_map(|option| ["-c", option]).collect();
        args.extend(["fetch", "--force"]);
        args.extend(depth.or(Some("--tags")));
        args.push(remote);
        self.run_change(&args, system)
    }

    fn update_submodules(&self, arguments: &Arguments, system: &System) -> Result<()> {
        let has_submodules = Path::new(&self.folder).join(".gitmodules").exists();
        if !has_submodules || !arguments.flag("recursive") || self.is_bare {
            return Ok(());
        }
        let mut args = vec!["submodule", "update", "--init", "--recursive"];
        args.extend(arguments.flag("track_submodules").then_some("--remote"));
        self.run_change(&args, system)
    }
}

/// Whether a version is a commit hash, possibly abbreviated.
fn is_hash(version: &str) -> bool {
    version.len() >= 7 && version.bytes().all(|b| b.is_ascii_hexdigit())
}

/// The repository's URL. A path on the host becomes a `file:` URL, as in Ansible, so that
/// Ansible and mesoform set the same remote.
fn repository(arguments: &Arguments) -> String {
    match arguments.path("repo") {
        Some(path) if arguments.value("repo").starts_with(['/', '~']) => {
            format!("file://{}", path.display())
        }
        _ => arguments.value("repo"),
    }
}

/// The value of `GIT_SSH_COMMAND`. `None` if the task has no options for SSH.
fn ssh_command(arguments: &Arguments) -> Option<String> {
    let mut words = Vec::new();
    // git passes this command to a shell.
    let key = arguments.path("key_file").map(|file| quoted(&file.display().to_string()));
    words.extend(key.map(|file| format!("-i {file} -o IdentitiesOnly=yes")));
    words
        .extend(arguments.flag("accept_hostkey").then(|| "-o StrictHostKeyChecking=no".to_owned()));
    let accepts_new = arguments.flag("accept_newhostkey");
    words.extend(accepts_new.then(|| "-o StrictHostKeyChecking=accept-new".to_owned()));
    words.extend(arguments.text("ssh_opts"));
    (!words.is_empty()).then(|| format!("ssh -o BatchMode=yes {}", words.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::modules::git::Git;
    use serde_json::json;

    #[test]
    fn key_files_are_quoted_for_the_shell() {
        let raw_arguments = json!({ "repo": "r", "dest": "/w", "key_file": "/home/joe/it's mine" });
        let raw_arguments = raw_arguments.as_object().cloned().unwrap();
        let arguments = Arguments::new(&Git, raw_arguments, "/").unwrap();
        let command = ssh_command(&arguments).unwrap();
        assert!(command.contains(r"-i '/home/joe/it'\''s mine' -o"), "{command}");
    }
}
