use super::git_checkout::Checkout;
use crate::error::Result;
use crate::system::{Attributes, MAX_DIFF};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System, checksum};
use serde_json::{Value, json};
use std::path::Path;
use tempfile::NamedTempFile;

/// Clones or updates a checkout of a git repository.
pub struct Git;

impl Module for Git {
    fn names(&self) -> &'static [&'static str] {
        &["git"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("repo").aliases(&["name"]).required(),
            Argument::path("dest"),
            Argument::text("version").default("HEAD"),
            Argument::text("remote").default("origin"),
            Argument::text("refspec"),
            Argument::flag("clone").default("yes"),
            Argument::flag("update").default("yes"),
            Argument::flag("force"),
            Argument::integer("depth"),
            Argument::flag("bare"),
            Argument::flag("recursive").default("yes"),
            Argument::flag("single_branch"),
            Argument::flag("accept_hostkey"),
            Argument::flag("accept_newhostkey"),
            Argument::path("key_file"),
            Argument::text("ssh_opts"),
            Argument::path("executable"),
            Argument::text("umask"),
            Argument::path("reference"),
            Argument::path("separate_git_dir"),
            Argument::flag("track_submodules"),
            Argument::flag("verify_commit"),
            Argument::list("gpg_allowlist").aliases(&["gpg_whitelist"]),
            Argument::path("archive"),
            Argument::text("archive_prefix"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let dest = arguments.path("dest");
        if dest.is_none() && arguments.flag("clone") {
            let message = "the destination directory must be specified unless clone=no";
            return Err(ModuleError::new(message));
        }
        let folder = dest.clone().unwrap_or_default();
        let checkout = Checkout::new(&folder, arguments);
        let is_bare = arguments.flag("bare");
        let exists =
            dest.is_some_and(|dest| dest.join(if is_bare { "config" } else { ".git" }).exists());
        if !exists {
            let outcome = Outcome::new(true).with("before", Value::Null);
            // As in Ansible, a missing checkout counts as a change with `clone: no`, too.
            if !arguments.flag("clone") || system.check {
                return Ok(outcome.with("after", checkout.remote_version(system)?.hash));
            }
            checkout.create(arguments, system)?;
            verify_commit(&checkout, arguments, system)?;
            write_archive(&checkout, arguments, system)?;
            return Ok(outcome.with("after", checkout.head(system)?));
        }
        let before = checkout.head(system)?;
        let mut outcome = Outcome::new(false).with("before", before.clone());
        if !arguments.flag("update") {
            let changed = write_archive(&checkout, arguments, system)?;
            return Ok(Outcome { changed, ..outcome }.with("after", before));
        }
        let is_dirty = !is_bare
            && !checkout
                .query(&["status", "--porcelain", "--untracked-files=no"], system)?
                .is_empty();
        let message = format!("Local modifications exist in the destination: {}", folder.display());
        if is_dirty && !arguments.flag("force") {
            let error = ModuleError::new(format!("{message} (force=no)."));
            return Err(error.with("before", before));
        }
        if is_dirty {
            outcome = outcome.with("msg", message);
        }
        let has_new_url = checkout.set_url(system)?;
        outcome = outcome.with("remote_url_changed", has_new_url);
        let mut changed = is_dirty || has_new_url;
        let wanted = checkout.remote_version(system)?;
        let is_current = wanted.hash.as_ref() == Some(&before) && !is_dirty;
        if system.check && !is_current {
            return Ok(Outcome { changed: true, ..outcome }.with("after", wanted.hash));
        }
        if !is_current || checkout.lacks_reference(&wanted, system)? {
            checkout.update(&wanted, arguments, system)?;
        }
        verify_commit(&checkout, arguments, system)?;
        changed |= write_archive(&checkout, arguments, system)?;
        let after = checkout.head(system)?;
        if system.diff && after != before {
            outcome = outcome.with("diff", commit_diff(&checkout, &before, &after, system)?);
        }
        Ok(Outcome { changed: changed || after != before, ..outcome }.with("after", after))
    }
}

/// The diff between two commits or, if it is large, the names of the changed files.
fn commit_diff(checkout: &Checkout, before: &str, after: &str, system: &System) -> Result<Value> {
    let mut text = checkout.query(&["diff", before, after], system)?;
    if text.len() > MAX_DIFF {
        text = checkout.query(&["diff", "--stat", before, after], system)?;
    }
    Ok(json!({ "prepared": text + "\n" }))
}

/// Checks the signature of the commit or, if the version is an annotated tag, that of the tag.
fn verify_commit(checkout: &Checkout, arguments: &Arguments, system: &System) -> Result<()> {
    // As in Ansible, check mode does not verify signatures: it fetches neither commits nor tags.
    if system.check || !arguments.flag("verify_commit") {
        return Ok(());
    }
    let version = arguments.value("version");
    let words = match checkout.query(&["cat-file", "-t", &version], system)?.as_str() {
        "tag" => ["verify-tag", "--raw", &version],
        _ => ["verify-commit", "--raw", "HEAD"],
    };
    let output = system.query(&checkout.command_in_folder(&words))?;
    let error = |message: String| {
        let error = ModuleError::new(message).with("rc", output.code);
        error.with("stdout", output.text()).with("stderr", output.error_text())
    };
    if !output.is_success() {
        let message = format!("Failed to verify GPG signature of commit/tag \"{version}\"");
        return Err(error(message));
    }
    let allowed = arguments.list("gpg_allowlist");
    let keys = signing_keys(&output.error_text());
    if !allowed.is_empty() && !keys.iter().any(|key| allowed.contains(key)) {
        return Err(error(format!(
            "The gpg_allowlist does not include the public key \"{}\" for this commit",
            keys.join(" ")
        )));
    }
    Ok(())
}

/// The fingerprints of the signing key and, if it is a subkey, of its primary key. `status` is GnuPG's status output.
fn signing_keys(status: &str) -> Vec<String> {
    let valid = status.lines().find_map(|line| line.strip_prefix("[GNUPG:] VALIDSIG "));
    let fields: Vec<&str> = valid.unwrap_or_default().split_whitespace().collect();
    let mut keys: Vec<String> =
        [0, 9].iter().filter_map(|at| fields.get(*at)).map(|key| (*key).to_owned()).collect();
    keys.dedup();
    keys
}

/// Writes the files of the checked-out version to an archive, if the task wants one. Returns whether the archive has
/// changed.
fn write_archive(checkout: &Checkout, arguments: &Arguments, system: &mut System) -> Result<bool> {
    let Some(path) = arguments.path("archive") else { return Ok(false) };
    let prefix = arguments.text("archive_prefix").map(|prefix| format!("--prefix={prefix}"));
    let name = path.display().to_string();
    let format = ["tar.gz", "tgz", "zip", "tar"].into_iter().find(|end| name.ends_with(end));
    let format = format.ok_or_else(|| {
        ModuleError::new(format!("the archive {name} must end with .zip, .tar, .tar.gz or .tgz"))
    })?;
    // git writes to a file, since captured stdout has a size limit.
    let temp_file = match system.check {
        true => NamedTempFile::new(),
        false => mesoform_files::create_temp_sibling(&path, 0o600),
    };
    let temp_file = temp_file.map_err(ModuleError::io("cannot write", &path))?;
    let options =
        [format!("--format={format}"), format!("--output={}", temp_file.path().display())];
    let command = checkout.command_in_folder(&["archive"]).args(options).args(prefix);
    let output = system.query(&command.args(["HEAD"]))?;
    if !output.is_success() {
        let cause = output.error_text();
        return Err(ModuleError::new(format!("Failed to perform archive operation: {cause}")));
    }
    let sum = |path: &Path| checksum::of_file("sha1", path).and_then(std::io::Result::ok);
    let changed = sum(temp_file.path()) != sum(&path);
    match (changed, system.check) {
        (false, _) => {}
        // In check mode, `write` only records for later tasks that the file would exist.
        (true, true) => drop(system.write(&path, b"", &Attributes::default())?),
        (true, false) => system.replace(temp_file, &path)?,
    }
    Ok(changed)
}
