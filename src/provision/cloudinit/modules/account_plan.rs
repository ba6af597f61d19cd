use super::incomplete_users::IncompleteUsers;
use super::keys;
use super::user::User;
use crate::accounts::{Accounts, Passwords};
use crate::host::HostReader;
use crate::{Action, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind, Secret};
use std::collections::BTreeSet;

/// Collects the actions that create groups and users.
pub struct AccountPlan<'a> {
    reader: &'a dyn HostReader,
    /// The users and groups that exist before the actions run.
    present: Accounts,
    passwords: Passwords,
    /// The new users whose setup has not finished yet.
    incomplete: IncompleteUsers,
    /// Groups that earlier actions create.
    groups: BTreeSet<String>,
    actions: Vec<Action>,
}

impl<'a> AccountPlan<'a> {
    /// # Errors
    /// The state of the host cannot be read.
    pub fn of(reader: &'a dyn HostReader) -> Result<Self> {
        Ok(Self {
            reader,
            present: Accounts::of(reader)?,
            passwords: Passwords::of(reader)?,
            incomplete: IncompleteUsers::of(reader)?,
            groups: BTreeSet::new(),
            actions: Vec::new(),
        })
    }

    /// Returns all actions. The last one marks the users `names` as completely set up.
    pub fn into_actions(mut self, names: &[String]) -> Vec<Action> {
        self.actions.extend(self.incomplete.remove(names));
        self.actions
    }

    pub fn add_actions(&mut self, actions: Vec<Action>) {
        self.actions.extend(actions);
    }

    fn add_command(&mut self, command: Command) {
        self.actions.push(Action::Run(command));
    }

    pub fn create_group(&mut self, name: &str) {
        if self.present.group(name).is_none() && self.groups.insert(name.to_owned()) {
            let command = Command::new(ChangeKind::Create, ResourceKind::Group, name);
            self.add_command(command.program("groupadd", &["--", name]));
        }
    }

    /// cloud-init creates groups before users, and ignores members that do not exist yet.
    pub fn add_member(&mut self, group: &str, member: &str) {
        let is_member =
            self.present.group(group).is_some_and(|g| g.members.iter().any(|m| m == member));
        if self.present.user(member).is_none() {
            let text = format!("the user {member} does not exist yet, and is not added to {group}");
            self.actions.push(Action::Note(text));
        } else if !is_member {
            let command = Command::new(ChangeKind::Update, ResourceKind::User, member);
            let command = command.with_reason(format!("member of {group}"));
            self.add_command(command.program("usermod", &["-a", "-G", group, member]));
        }
    }

    /// Creates a user, or changes the settings that also apply to an existing one.
    pub fn set_up_user(&mut self, name: &str, user: &User) -> Result<()> {
        if self.present.user(name).is_none() {
            if user.create_groups {
                user.groups
                    .iter()
                    .flatten()
                    .chain(&user.primary_group)
                    .for_each(|group| self.create_group(group));
            }
            self.actions.extend(self.incomplete.add(name));
            let command = Command::new(ChangeKind::Create, ResourceKind::User, name);
            self.add_command(command.program("useradd", &useradd_arguments(name, user)));
        }
        let changes_password = self.set_passwords(name, user);
        let is_unlocked = self.present.user(name).is_some() && !self.passwords.is_locked(name);
        // `useradd` creates users with a locked password, so a new user has to be locked only if
        // a password was set.
        if user.lock_passwd && (changes_password || is_unlocked) {
            let command = Command::new(ChangeKind::Update, ResourceKind::Password, name)
                .with_reason("locked");
            let (program, option) = if self.reader.which("passwd").is_some() {
                ("passwd", "-l")
            } else {
                ("usermod", "-L")
            };
            self.add_command(command.program(program, &[option, name]));
        }
        let home = match (self.present.user(name), &user.homedir) {
            (Some(present), _) => present.home.clone(),
            (None, Some(home)) => home.clone(),
            (None, None) => format!("/home/{name}"),
        };
        self.actions.extend(keys::actions(self.reader, name, &home, &user.keys, None)?);
        Ok(())
    }

    /// Sets the requested passwords, and returns whether there are any. `chpasswd` reads them from
    /// standard input, since all users can read the arguments of processes.
    fn set_passwords(&mut self, name: &str, user: &User) -> bool {
        let is_new = self.incomplete.contains(name);
        // The document's key `passwd` applies only to new users.
        let hashes = [user.passwd.as_ref().filter(|_| is_new), user.hashed_passwd.as_ref()];
        let before = self.actions.len();
        if let Some(plain) = &user.plain_text_passwd {
            self.set_password(name, plain, &[]);
        }
        for hash in hashes.into_iter().flatten() {
            if !self.passwords.has_password(name, hash.expose()) {
                self.set_password(name, hash, &["-e"]);
            }
        }
        self.actions.len() > before
    }

    fn set_password(&mut self, name: &str, password: &Secret, args: &[&str]) {
        let command = Command::new(ChangeKind::Update, ResourceKind::Password, name)
            .program("chpasswd", args);
        self.add_command(command.with_input(format!("{name}:{}\n", password.expose())));
    }
}

fn useradd_arguments(name: &str, user: &User) -> Vec<String> {
    let mut args: Vec<String> = Vec::new();
    let mut option = |option: &str, value: &str| args.extend([option.to_owned(), value.to_owned()]);
    for (name, value) in &user.options {
        option(name, value);
    }
    if let Some(groups) = user.groups.as_ref().filter(|groups| !groups.is_empty()) {
        option("--groups", &groups.join(","));
    }
    if let Some(group) = &user.primary_group {
        option("--gid", group);
    }
    if let Some(home) = &user.homedir {
        option("--home", home);
    }
    args.extend(user.flags.iter().map(|flag| (*flag).to_owned()));
    args.push(if user.no_home { "-M" } else { "-m" }.to_owned());
    args.extend(["--".to_owned(), name.to_owned()]);
    args
}
