use super::user_entries::{
    PASSWORD_FIELD, change_account, expiry, expiry_date, is_password_hash, set_password,
    set_password_age, shadow_field,
};
use super::user_files::{make_home, make_ssh_key};
use super::user_groups::{GroupChange, check_group, supplementary_groups};
use crate::error::Result;
use crate::system::{Account, Attributes};
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};
use std::path::Path;

/// Manages a user account with the tools of the shadow package or of BusyBox.
pub struct User;

/// Arguments for other operating systems than Linux. They have no effect.
const NOT_FOR_LINUX: &[Argument] = &[
    Argument::flag("hidden"),
    Argument::text("login_class"),
    Argument::text("profile"),
    Argument::text("authorization"),
    Argument::text("role"),
];

impl Module for User {
    fn names(&self) -> &'static [&'static str] {
        &["user"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("name").aliases(&["user"]).required(),
                Argument::text("state").default("present").one_of(&["present", "absent"]),
                Argument::text("uid"),
                Argument::flag("non_unique"),
                Argument::text("group"),
                Argument::list("groups"),
                Argument::flag("append"),
                Argument::text("comment"),
                Argument::path("home"),
                Argument::flag("create_home").default("yes").aliases(&["createhome"]),
                Argument::flag("move_home"),
                Argument::path("skeleton"),
                Argument::text("umask"),
                Argument::text("shell"),
                Argument::text("password"),
                Argument::text("update_password")
                    .default("always")
                    .one_of(&["always", "on_create"]),
                Argument::flag("password_lock"),
                Argument::integer("password_expire_max"),
                Argument::integer("password_expire_min"),
                Argument::integer("password_expire_warn"),
                Argument::integer("password_expire_account_disable"),
                Argument::flag("system"),
                Argument::text("uid_min"),
                Argument::text("uid_max"),
                Argument::text("seuser"),
                Argument::flag("force"),
                Argument::flag("remove"),
                Argument::flag("local"),
                Argument::text("expires"),
                Argument::flag("generate_ssh_key"),
                Argument::text("ssh_key_type").default("rsa"),
                Argument::text("ssh_key_bits"),
                Argument::text("ssh_key_file"),
                Argument::text("ssh_key_comment"),
                Argument::text("ssh_key_passphrase"),
            ],
            NOT_FOR_LINUX,
        ];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        let unsupported =
            ["umask", "uid_min", "uid_max"].into_iter().find(|name| arguments.has(name));
        if let Some(name) = unsupported.filter(|_| arguments.flag("local")) {
            return Err(ModuleError::new(format!("'{name}' can not be used with 'local'")));
        }
        let existing = find_account(&name, arguments, system);
        let outcome =
            Outcome::new(false).with("name", name.clone()).with("state", arguments.value("state"));
        if arguments.value("state") == "absent" {
            if existing.is_none() {
                return Ok(outcome);
            }
            let has_userdel = system.which("userdel").is_some();
            system.run_change(&delete_command(&name, arguments, has_userdel))?;
            let outcome = outcome.with("force", arguments.flag("force"));
            let outcome = outcome.with("remove", arguments.flag("remove"));
            return Ok(Outcome { changed: true, ..outcome });
        }
        let mut changed = match &existing {
            None => add(&name, arguments, system)?,
            Some(account) => modify(account, arguments, system)?,
        };
        changed |= set_password_age(&name, arguments, system)?;
        let mut outcome = outcome;
        if existing.is_none() {
            outcome = outcome.with("system", arguments.flag("system"));
            outcome = outcome.with("create_home", arguments.flag("create_home"));
        } else {
            outcome = outcome.with("move_home", arguments.flag("move_home"));
            outcome = outcome.with("append", arguments.flag("append"));
        }
        if let Some(password) = arguments.text("password") {
            outcome = outcome.with("password", "NOT_LOGGING_PASSWORD");
            if !is_password_hash(&password) {
                outcome = outcome.with_warning(UNHASHED_PASSWORD);
            }
        }
        let Some(account) = find_account(&name, arguments, system) else {
            // In check mode, the new user has not been created.
            let comment = arguments.text("comment").unwrap_or_default();
            return Ok(Outcome { changed, ..outcome.with("comment", comment) });
        };
        outcome = outcome
            .with("uid", account.uid)
            .with("group", account.gid)
            .with("home", account.home.clone())
            .with("shell", account.shell.clone())
            .with("comment", account.comment.clone());
        if arguments.has("groups") {
            outcome = outcome.with("groups", arguments.list("groups").join(","));
        }
        changed |= make_home(&account, arguments, system)?;
        if arguments.flag("generate_ssh_key") {
            let (is_new, key_path, public_key) = make_ssh_key(&account, arguments, system)?;
            changed |= is_new;
            let output = system.query(&Command::new("ssh-keygen").args(["-l", "-f", &key_path]));
            if let Ok(output) = output {
                outcome = outcome.with("ssh_fingerprint", output.text().trim());
            }
            outcome = outcome.with("ssh_key_file", key_path).with("ssh_public_key", public_key);
        }
        Ok(Outcome { changed, ..outcome })
    }
}

const UNHASHED_PASSWORD: &str = "The input password appears not to have been hashed. The 'password' argument must be \
                                 encrypted for this module to work properly.";

/// The argument `shell`, with `~` expanded.
fn shell(arguments: &Arguments) -> Option<String> {
    arguments.text("shell").map(|shell| crate::system::expand_text(&shell, arguments.home(), &[]))
}

/// The account that the task changes. With `local`, users of a directory service do not count.
fn find_account(name: &str, arguments: &Arguments, system: &System) -> Option<Account> {
    match arguments.flag("local") {
        true => system.local_account(name),
        false => system.account(name),
    }
}

/// The command that deletes a user: `userdel`, or `deluser` of BusyBox.
fn delete_command(name: &str, arguments: &Arguments, has_userdel: bool) -> Command {
    let removes_home = arguments.flag("remove");
    if !has_userdel {
        let option = removes_home.then_some("--remove-home");
        return Command::new("deluser").args(option).args([name]);
    }
    let force = arguments.flag("force").then_some("-f");
    Command::new("userdel").args(force).args(removes_home.then_some("-r")).args([name])
}

fn add(name: &str, arguments: &Arguments, system: &mut System) -> Result<bool> {
    if system.which("useradd").is_none() {
        return add_with_busybox(name, arguments, system);
    }
    let groups = supplementary_groups(arguments);
    for group in groups.iter().chain(&arguments.text("group")) {
        check_group(group, system)?;
    }
    if arguments.flag("local") && system.account(name).is_some() {
        add_with_libuser(name, &groups, arguments, system)?;
        return set_first_password(name, arguments, system);
    }
    if let Some(home) = arguments.path("home").filter(|_| arguments.flag("create_home")) {
        // Old versions of useradd do not create the parents of the home folder.
        system.make_folders(home.parent().unwrap_or(Path::new("/")), &Attributes::default())?;
    }
    let mut args: Vec<String> = Vec::new();
    let option = |flag: &str, value: Option<String>| -> Vec<String> {
        value.into_iter().flat_map(|value| [flag.to_owned(), value]).collect()
    };
    let setting = |name: &str| {
        let value = arguments.text(&name.to_lowercase());
        option("-K", value.map(|value| format!("{name}={value}")))
    };
    args.extend(option("-u", arguments.text("uid")));
    args.extend(arguments.flag("non_unique").then(|| "-o".to_owned()));
    args.extend(option("-Z", arguments.text("seuser")));
    args.extend(option("-g", arguments.text("group")));
    if arguments.text("group").is_none() && system.group_id(name).is_some() {
        // Otherwise, useradd would fail to create a group of the same name.
        args.push("-N".to_owned());
    }
    args.extend(option("-G", Some(groups.join(",")).filter(|groups| !groups.is_empty())));
    args.extend(option("-c", arguments.text("comment")));
    args.extend(option("-d", arguments.text("home")));
    args.extend(option("-s", shell(arguments)));
    args.extend(option("-e", arguments.text("expires").and_then(|seconds| expiry(&seconds))));
    match arguments.flag("create_home") {
        true => {
            args.push("-m".to_owned());
            args.extend(option("-k", arguments.text("skeleton")));
            args.extend(setting("UMASK"));
        }
        false => args.push("-M".to_owned()),
    }
    args.extend(arguments.flag("system").then(|| "-r".to_owned()));
    args.extend(setting("UID_MIN"));
    args.extend(setting("UID_MAX"));
    system.run_change(&Command::new("useradd").args(&args).args([name]))?;
    set_first_password(name, arguments, system)
}

/// Creates a local user whose name also exists in a directory service. `useradd` refuses such names.
/// [`make_home`] creates the home folder.
fn add_with_libuser(
    name: &str,
    groups: &[String],
    arguments: &Arguments,
    system: &mut System,
) -> Result<()> {
    let option = |flag: &str, value: Option<String>| -> Vec<String> {
        value.into_iter().flat_map(|value| [flag.to_owned(), value]).collect()
    };
    let has_group = arguments.text("group").is_none() && system.group_id(name).is_some();
    let command = Command::new("luseradd")
        .args(["-M"])
        .args(arguments.flag("system").then_some("-r"))
        .args(has_group.then_some("-n"))
        .args(option("-u", arguments.text("uid")))
        .args(option("-g", arguments.text("group")))
        .args(option("-c", arguments.text("comment")))
        .args(option("-d", arguments.text("home")))
        .args(option("-s", shell(arguments)))
        .args([name]);
    system.run_change(&command).map_err(|error| error.with_package("libuser"))?;
    // `luseradd` has no options for supplementary groups, the expiry date and the SELinux user.
    let mut args = option("-G", Some(groups.join(",")).filter(|groups| !groups.is_empty()));
    args.extend(option("-e", arguments.text("expires").and_then(|seconds| expiry(&seconds))));
    args.extend(option("-Z", arguments.text("seuser")));
    if args.is_empty() { Ok(()) } else { change_account(name, &args, system) }
}

/// Sets the password of a new user. Always returns true (changed).
fn set_first_password(name: &str, arguments: &Arguments, system: &System) -> Result<bool> {
    if let Some(password) = arguments.text("password") {
        set_password(name, &password, system)?;
        if arguments.flag("password_lock") {
            system.run_change(&Command::new("usermod").args(["-L", name]))?;
        }
    }
    Ok(true)
}

fn add_with_busybox(name: &str, arguments: &Arguments, system: &mut System) -> Result<bool> {
    let mut args = vec!["-D".to_owned()];
    for (flag, value) in [
        ("-u", arguments.text("uid")),
        ("-g", arguments.text("comment")),
        ("-h", arguments.text("home")),
        ("-s", shell(arguments)),
        ("-G", arguments.text("group")),
    ] {
        args.extend(value.into_iter().flat_map(|value| [flag.to_owned(), value]));
    }
    args.extend((!arguments.flag("create_home")).then(|| "-H".to_owned()));
    args.extend(arguments.flag("system").then(|| "-S".to_owned()));
    system.run_change(&Command::new("adduser").args(&args).args([name]))?;
    for group in supplementary_groups(arguments) {
        system.run_change(&Command::new("addgroup").args([name, &group]))?;
    }
    if let Some(password) = arguments.text("password") {
        let lock_prefix = if arguments.flag("password_lock") { "!" } else { "" };
        set_password(name, &format!("{lock_prefix}{password}"), system)?;
    }
    Ok(true)
}

fn modify(account: &Account, arguments: &Arguments, system: &mut System) -> Result<bool> {
    let mut args: Vec<String> = Vec::new();
    let changed_value =
        |name: &str, existing: &str| arguments.text(name).filter(|wanted| wanted != existing);
    if let Some(uid) = changed_value("uid", &account.uid.to_string()) {
        args.extend(["-u".to_owned(), uid]);
        args.extend(arguments.flag("non_unique").then(|| "-o".to_owned()));
    }
    if let Some(group) = arguments.text("group") {
        check_group(&group, system)?;
        if let Some(gid) = system.gid(&group).ok().filter(|gid| *gid != account.gid) {
            args.extend(["-g".to_owned(), gid.to_string()]);
        }
    }
    let mut has_new_groups = false;
    if arguments.has("groups")
        && let Some(groups) = GroupChange::new(account, arguments, system)?
    {
        match system.which("usermod") {
            Some(_) => args.extend(groups.options()),
            None => {
                for command in groups.busybox_commands(&account.name) {
                    system.run_change(&command)?;
                }
                has_new_groups = true;
            }
        }
    }
    if let Some(comment) = changed_value("comment", &account.comment) {
        args.extend(["-c".to_owned(), comment]);
    }
    if let Some(home) = changed_value("home", &account.home) {
        args.extend(["-d".to_owned(), home]);
        args.extend(arguments.flag("move_home").then(|| "-m".to_owned()));
    }
    if let Some(shell) = shell(arguments).filter(|shell| *shell != account.shell) {
        args.extend(["-s".to_owned(), shell]);
    }
    let expires = arguments.text("expires").and_then(|seconds| expiry(&seconds));
    if let Some(date) = expires.filter(|date| Some(date) != expiry_date(account, system).as_ref()) {
        args.extend(["-e".to_owned(), date]);
    }
    let mut changed = has_new_groups || !args.is_empty();
    if !args.is_empty() {
        change_account(&account.name, &args, system)?;
    }
    let shadow = shadow_field(&account.name, PASSWORD_FIELD, system);
    let lock = arguments.optional_flag("password_lock");
    let mut is_locked = shadow.as_deref().is_some_and(|existing| existing.starts_with('!'));
    let unlocked = |hash: &str| hash.trim_start_matches('!').to_owned();
    if let Some(password) = arguments.text("password")
        && arguments.value("update_password") == "always"
        && shadow.as_deref().map(unlocked) != Some(unlocked(&password))
    {
        is_locked = lock == Some(true);
        let lock_prefix = if is_locked { "!" } else { "" };
        set_password(&account.name, &format!("{lock_prefix}{password}"), system)?;
        changed = true;
    }
    if let Some(lock) = lock.filter(|lock| *lock != is_locked) {
        let command = match system.which("usermod") {
            Some(_) => Command::new("usermod").args([if lock { "-L" } else { "-U" }]),
            // Unlocking would leave the account without a password. `usermod` also refuses this.
            None if !lock && shadow.as_deref() == Some("!") => return Ok(changed),
            None => Command::new("passwd").args([if lock { "-l" } else { "-u" }]),
        };
        system.run_change(&command.args([&account.name]))?;
        changed = true;
    }
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_are_deleted_with_the_tool_of_the_host() {
        let raw_arguments = serde_json::json!({ "name": "joe", "state": "absent", "remove": true });
        let raw_arguments = raw_arguments.as_object().cloned().unwrap();
        let arguments = Arguments::new(&User, raw_arguments, "/").unwrap();
        let line = |has_userdel: bool| delete_command("joe", &arguments, has_userdel).line();
        assert_eq!(line(true), "userdel -r joe");
        assert_eq!(line(false), "deluser --remove-home joe");
    }
}
