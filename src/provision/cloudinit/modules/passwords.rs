//! Passwords of existing users, and whether sshd accepts password logins.

use super::user::{VALID_NAMES, is_valid_name};
use super::users::RequestedAccounts;
use super::{Distro, Module, sshd};
use crate::accounts::Passwords;
use crate::document_error::ErrorCollector;
use crate::fields::{Fields, items, texts};
use crate::host::HostReader;
use crate::yaml::{Node, Value};
use crate::{Action, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind, Secret};

/// The crypt(3) method ids that cloud-init recognizes in a hash.
const HASH_METHODS: [&str; 5] = ["1", "2a", "2y", "5", "6"];

struct SetPasswords {
    passwords: Vec<NewPassword>,
    /// The password of the default user. It is used only if `passwords` is empty.
    default_password: Option<Secret>,
    accounts: RequestedAccounts,
    /// Users must change their password at the next login. Does not apply to hashed passwords.
    expire: bool,
    /// Whether sshd accepts passwords. `None`: sshd keeps its setting.
    accepts_passwords: Option<bool>,
}

#[derive(Clone)]
struct NewPassword {
    user: String,
    password: Secret,
    is_hashed: bool,
}

pub fn read(fields: &mut Fields<'_>, accounts: &RequestedAccounts) -> Option<Box<dyn Module>> {
    let accepts_passwords = accepts_passwords(fields);
    let (mut passwords, mut expire) = (Vec::new(), true);
    if let Some(node) = fields.node("chpasswd")
        && let Some(mut section) = Fields::of(node, "chpasswd", fields.errors)
    {
        expire = section.flag("expire").unwrap_or(true);
        if let Some(node) = section.node("users") {
            let users = items(node, "chpasswd: users", section.errors).iter().enumerate();
            passwords.extend(users.filter_map(|(number, node)| {
                NewPassword::read(node, format!("chpasswd: users[{number}]"), section.errors)
            }));
        }
        if let Some(node) = section.node("list") {
            passwords.extend(read_list(node, section.errors));
        }
        section.finish();
    }
    let default_password = default_password(fields, accounts).filter(|_| passwords.is_empty());
    if passwords.is_empty() && default_password.is_none() && accepts_passwords.is_none() {
        return None;
    }
    let accounts = accounts.clone();
    Some(Box::new(SetPasswords {
        passwords,
        default_password,
        accounts,
        expire,
        accepts_passwords,
    }))
}

/// Reads `ssh_pwauth`: true, false or `unchanged`.
fn accepts_passwords(fields: &mut Fields<'_>) -> Option<bool> {
    let word = fields.node("ssh_pwauth")?.scalar_text().unwrap_or_default();
    if word.eq_ignore_ascii_case("unchanged") { None } else { fields.flag("ssh_pwauth") }
}

fn default_password(fields: &mut Fields<'_>, accounts: &RequestedAccounts) -> Option<Secret> {
    let line = fields.node("password")?.line;
    let password = fields.required("password")?;
    if !accounts.has_default_user() {
        let cause = "password is for the default user, whom the document does not create";
        fields.errors.add(line, cause, "add default to users, or use chpasswd");
    }
    check_password(&password, line, "password", fields.errors);
    Some(Secret::new(password))
}

/// Refuses line breaks, since `chpasswd` would read a second line as another user.
fn check_password(password: &str, line: usize, location: &str, errors: &ErrorCollector) {
    if password.contains('\n') {
        errors.add(line, format!("{location} contains a line break"), "remove it");
    }
}

/// Reads `chpasswd: list`: lines or items `USER:PASSWORD`.
fn read_list(node: &Node, errors: &ErrorCollector) -> Vec<NewPassword> {
    let lines: Vec<String> = match &node.value {
        Value::Text(text) => text.lines().map(str::to_owned).collect(),
        _ => texts(node, "chpasswd: list", errors).unwrap_or_default(),
    };
    let mut passwords = Vec::new();
    for (number, line) in lines.iter().enumerate() {
        let location = format!("chpasswd: list[{number}]");
        match line.split_once(':') {
            Some((_, "R" | "RANDOM")) => report_random(node.line, &location, errors),
            Some((user, password)) if is_valid_name(user) && !password.is_empty() => {
                check_password(password, node.line, &location, errors);
                passwords.push(NewPassword::of(user, password));
            }
            _ => errors.add(
                node.line,
                format!("{location} is not a user with a password"),
                "write USER:PASSWORD",
            ),
        }
    }
    passwords
}

fn report_random(line: usize, location: &str, errors: &ErrorCollector) {
    let cause = format!("{location}: random passwords are not supported");
    errors.add(line, cause, "write a password or its hash");
}

impl NewPassword {
    /// Like cloud-init, detects a hashed password by its format.
    fn of(user: &str, password: &str) -> Self {
        let is_hashed = is_hash(password);
        Self { user: user.to_owned(), password: Secret::new(password), is_hashed }
    }

    /// Reads an item of `chpasswd: users`.
    fn read(node: &Node, location: String, errors: &ErrorCollector) -> Option<Self> {
        let mut fields = Fields::of(node, location, errors)?;
        let user = fields.required("name");
        let kind = fields.text("type").unwrap_or_else(|| "hash".to_owned());
        let password = match kind.as_str() {
            "RANDOM" => {
                report_random(fields.line, &fields.location, errors);
                fields.text("password")
            }
            _ => fields.required("password"),
        };
        if !["hash", "text", "RANDOM"].contains(&kind.as_str()) {
            let cause = format!("{} {kind:?} is unknown", fields.location_of("type"));
            errors.add(fields.line, cause, "use hash or text");
        }
        if user.as_ref().is_some_and(|user| !is_valid_name(user)) {
            let cause = format!("{} is not a valid user name", fields.location_of("name"));
            errors.add(fields.line, cause, VALID_NAMES);
        }
        let (line, at) = (fields.line, fields.location_of("password"));
        fields.finish();
        let (user, password) = (user?, password?);
        check_password(&password, line, &at, errors);
        Some(Self { user, password: Secret::new(password), is_hashed: kind == "hash" })
    }

    /// The commands that set the password. `chpasswd` reads it from standard input, since all users can read the
    /// arguments of processes.
    fn actions(&self, reader: &dyn HostReader, present: &Passwords, expire: bool) -> Vec<Action> {
        let Self { user, password, is_hashed } = self;
        let has_hash = *is_hashed && present.has_password(user, password.expose());
        if has_hash && !present.is_locked(user) {
            return Vec::new();
        }
        let command = || Command::new(ChangeKind::Update, ResourceKind::Password, user);
        let options: &[&str] = if *is_hashed { &["-e"] } else { &[] };
        let set = command().program("chpasswd", options);
        let mut actions =
            vec![Action::Run(set.with_input(format!("{user}:{}\n", password.expose())))];
        if expire && !*is_hashed {
            let command = command().with_reason("must be changed at the next login");
            actions.push(Action::Run(expire_password(command, reader, user)));
        }
        actions
    }
}

/// Expires the password by setting the day of its last change to 0.
/// On BusyBox, edits `/etc/shadow`: `chage` is missing, and `passwd` cannot expire a password.
fn expire_password(command: Command, reader: &dyn HostReader, user: &str) -> Command {
    if reader.which("chage").is_some() {
        return command.program("chage", &["-d", "0", user]);
    }
    let replace_third_field = format!(r"s/^\({}:[^:]*\):[^:]*/\1:0/", user.replace('.', r"\."));
    command.program("sed", &["-i", replace_third_field.as_str(), "/etc/shadow"])
}

/// Whether the text has the form `$6$salt$hash`.
fn is_hash(password: &str) -> bool {
    let Some((method, rest)) = password.strip_prefix('$').and_then(|text| text.split_once('$'))
    else {
        return false;
    };
    let has_salt =
        rest.split_once('$').is_some_and(|(salt, hash)| !(salt.is_empty() || hash.is_empty()));
    HASH_METHODS.contains(&method) && has_salt && !password.contains(':')
}

impl Module for SetPasswords {
    fn name(&self) -> &'static str {
        "set_passwords"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        // The restart of sshd runs if any earlier action has changed something. So sshd's actions
        // come first, and a changed password causes no restart.
        let mut actions = match self.accepts_passwords {
            Some(accepts) => sshd::actions(reader, accepts)?,
            None => Vec::new(),
        };
        let mut passwords = self.passwords.clone();
        if let Some(password) = &self.default_password {
            let user = self.accounts.default_user(&Distro::of(reader)?)?.and_then(|user| user.name);
            passwords.extend(user.map(|user| NewPassword::of(&user, password.expose())));
        }
        if !passwords.is_empty() {
            let present = Passwords::of(reader)?;
            let set = passwords.iter().flat_map(|new| new.actions(reader, &present, self.expire));
            actions.extend(set);
        }
        Ok(actions)
    }
}
