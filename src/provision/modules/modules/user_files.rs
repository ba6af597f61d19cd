//! Home folders and SSH keys of users.

use crate::error::Result;
use crate::system::{Account, Attributes, Mode, private_folder};
use crate::{Arguments, Command, ModuleError, System};
use mesoform_value::text::from_bytes;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// Creates the home folder if it is missing. As in Ansible, it does so for existing users, too.
pub fn make_home(account: &Account, arguments: &Arguments, system: &mut System) -> Result<bool> {
    let home = arguments.text("home").unwrap_or_else(|| account.home.clone());
    let path = Path::new(&home);
    if !arguments.flag("create_home") || !path.is_absolute() || system.stat(path)?.is_some() {
        return Ok(false);
    }
    system.make_folders(path, &Attributes::default())?;
    let skeleton = arguments.text("skeleton").unwrap_or_else(|| "/etc/skel".to_owned());
    if Path::new(&skeleton).is_dir() {
        system.run_change(&Command::new("cp").args(["-RPp", &format!("{skeleton}/."), &home]))?;
    }
    let owner = format!("{}:{}", account.uid, account.gid);
    system.run_change(&Command::new("chown").args(["-Rh", &owner, &home]))?;
    let defaults = system.read(Path::new("/etc/login.defs"))?.unwrap_or_default();
    let mode = home_mode(&from_bytes(&defaults));
    system.set_attributes(
        path,
        &Attributes { mode: Some(Mode::Exact(mode)), ..Attributes::default() },
    )?;
    Ok(true)
}

/// The mode of new home folders in `/etc/login.defs`.
fn home_mode(defaults: &str) -> u32 {
    let value = |name: &str| {
        let mut values = defaults.lines().filter_map(|line| line.strip_prefix(name));
        values.find_map(|value| u32::from_str_radix(value.trim(), 8).ok())
    };
    let umask = || value("UMASK").map(|umask| 0o777 & !umask);
    value("HOME_MODE").or_else(umask).unwrap_or(0o755)
}

/// Passes the passphrase to `ssh-keygen` through an askpass program, since all users can read the arguments of a process.
pub fn with_passphrase(
    command: Command,
    phrase: &str,
    folder: &Path,
    system: &System,
) -> Result<Command> {
    let program = folder.join("askpass");
    fs::write(&program, "#!/bin/sh\nprintf '%s\\n' \"$MESOFORM_PASSPHRASE\"\n")
        .and_then(|()| fs::set_permissions(&program, fs::Permissions::from_mode(0o700)))
        .map_err(ModuleError::io("cannot write", &program))?;
    let program = program.display().to_string();
    // Check that the askpass program can run. If it cannot, for example on a `noexec` file system,
    // `ssh-keygen` would create a key without a passphrase.
    system.query(&Command::new(&program))?;
    Ok(command
        .env("MESOFORM_PASSPHRASE", phrase)
        .env("SSH_ASKPASS", &program)
        .env("SSH_ASKPASS_REQUIRE", "force")
        // OpenSSH before 8.4 needs `DISPLAY` instead of `SSH_ASKPASS_REQUIRE`.
        .env("DISPLAY", ":0"))
}

/// Creates the SSH key of a user if it is missing. Returns whether it is new, its path, and the public key.
pub fn make_ssh_key(
    account: &Account,
    arguments: &Arguments,
    system: &mut System,
) -> Result<(bool, String, String)> {
    let kind = arguments.value("ssh_key_type");
    let file = arguments.text("ssh_key_file").unwrap_or_else(|| format!(".ssh/id_{kind}"));
    let path = Path::new(&account.home).join(file);
    let path_text = path.display().to_string();
    let public = PathBuf::from(format!("{path_text}.pub"));
    // As in Ansible, either half of a key is kept, unless the task has `force`.
    let mut exists = false;
    for file in [&path, &public] {
        match system.lstat(file)? {
            Some(_) if arguments.flag("force") => system.remove(file)?,
            found => exists |= found.is_some(),
        }
    }
    if !exists && !system.check {
        let owner_attributes = Attributes {
            owner: Some(account.name.clone()),
            group: Some(account.gid.to_string()),
            ..Attributes::default()
        };
        let private = Attributes { mode: Some(Mode::Exact(0o700)), ..owner_attributes.clone() };
        system.make_folders(path.parent().unwrap_or(Path::new("/")), &private)?;
        let bits = arguments.text("ssh_key_bits");
        let bits = bits.into_iter().flat_map(|bits| ["-b".to_owned(), bits]);
        let comment = arguments.text("ssh_key_comment").unwrap_or_else(|| {
            let host = nix::unistd::gethostname().unwrap_or_default();
            format!("ansible-generated on {}", host.to_string_lossy())
        });
        let folder = private_folder()?;
        let command = Command::new("ssh-keygen").args(["-q", "-t", &kind, "-f", &path_text]);
        let phrase = arguments.text("ssh_key_passphrase").filter(|phrase| !phrase.is_empty());
        let command = match phrase {
            Some(phrase) => with_passphrase(command, &phrase, folder.path(), system)?,
            None => command.args(["-N", ""]),
        };
        system.run_change(&command.args(bits).args(["-C", &comment]))?;
        system.set_attributes(&path, &owner_attributes)?;
        system.set_attributes(&public, &owner_attributes)?;
    }
    let text = system.read(&public)?.unwrap_or_default();
    Ok((!exists, path_text, from_bytes(&text).trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn home_folders_have_the_mode_of_login_defs() {
        assert_eq!(home_mode("UMASK\t\t022\nHOME_MODE\t0700\n"), 0o700);
        assert_eq!(home_mode("# UMASK 077\nUMASK 027\n"), 0o750);
        assert_eq!(home_mode(""), 0o755);
    }
}
