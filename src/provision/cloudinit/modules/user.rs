use super::key_owner::KeyOwner;
use super::{Distro, Family};
use crate::accounts::Accounts;
use crate::document_error::ErrorCollector;
use crate::fields::{Fields, texts};
use crate::host::HostReader;
use crate::yaml::{Node, Value};
use crate::{CloudInitError, Result};
use mesoform_plan::Secret;

/// A user in a document.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct User {
    /// `None` for the distribution's default user, unless the document renames it.
    pub name: Option<String>,
    /// Whether this is the distribution's default user.
    pub is_default: bool,
    /// Options and values for `useradd`.
    pub options: Vec<(&'static str, String)>,
    /// Options for `useradd` without a value.
    pub flags: Vec<&'static str>,
    /// `None` if the document sets no groups. The default user then gets the distribution's
    /// default groups.
    pub groups: Option<Vec<String>>,
    pub primary_group: Option<String>,
    pub homedir: Option<String>,
    pub create_groups: bool,
    pub no_home: bool,
    /// A password hash that is set only for new users.
    pub passwd: Option<Secret>,
    /// A password hash that is also set for existing users.
    pub hashed_passwd: Option<Secret>,
    pub plain_text_passwd: Option<Secret>,
    pub lock_passwd: bool,
    /// The sudo rules, which also apply to existing users.
    pub sudo: Option<Vec<String>>,
    pub keys: Vec<String>,
    /// `ssh_import_id`
    pub key_owners: Vec<KeyOwner>,
}

const USERADD_OPTIONS: [(&str, &str); 6] = [
    ("gecos", "--comment"),
    ("expiredate", "--expiredate"),
    ("inactive", "--inactive"),
    ("selinux_user", "--selinux-user"),
    ("shell", "--shell"),
    ("uid", "--uid"),
];

impl User {
    pub fn with_name(name: &str) -> Self {
        let is_default = name == "default";
        let name = (!is_default).then(|| name.to_owned());
        Self { name, is_default, create_groups: true, lock_passwd: true, ..Self::default() }
    }

    /// Reads an item of the list `users`, or the value of the key `user`.
    pub fn read(node: &Node, location: &str, errors: &ErrorCollector) -> Option<Self> {
        let node = &with_underscores(node);
        let mut fields = Fields::of(node, location, errors)?;
        let name = fields.text("name").filter(|name| check_name(name, &fields));
        let mut user = Self::with_name(name.as_deref().unwrap_or("default"));
        for (key, option) in USERADD_OPTIONS {
            let text = fields.text(key).filter(|text| !text.is_empty());
            user.options.extend(text.map(|text| (option, text)));
        }
        user.homedir = fields.text("homedir");
        user.primary_group = fields.text("primary_group");
        user.groups = fields.node_or_null("groups").map(|n| groups(n, &fields));
        for (key, flag) in [
            ("no_user_group", "--no-user-group"),
            ("no_log_init", "--no-log-init"),
            ("system", "--system"),
        ] {
            user.flags.extend(fields.flag(key).unwrap_or(false).then_some(flag));
        }
        user.create_groups = fields.flag("create_groups").unwrap_or(true);
        let without_home = fields.flag("no_create_home").unwrap_or(false);
        user.no_home = without_home || user.flags.contains(&"--system");
        let mut secret = |key, refused: &[char], description: &str| {
            let text = fields.text(key).filter(|text| !text.is_empty())?;
            if text.contains(refused) {
                let cause = format!("{} contains {description}", fields.location_of(key));
                fields.errors.add(fields.line, cause, "remove it");
            }
            Some(Secret::new(text))
        };
        // A colon would end the field in /etc/shadow, and chpasswd would treat a second line as another user.
        let mut hash = |key| secret(key, &['\n', ':'], "a colon or a line break");
        user.passwd = hash("passwd");
        user.hashed_passwd = hash("hashed_passwd");
        user.plain_text_passwd = secret("plain_text_passwd", &['\n'], "a line break");
        user.lock_passwd = fields.flag("lock_passwd").unwrap_or(true);
        user.sudo = fields.node_or_null("sudo").map(|n| rules(n, &fields));
        user.keys = super::keys::read(&mut fields);
        user.key_owners = KeyOwner::read_all(&mut fields);
        if user.no_home && !user.keys.is_empty() {
            let cause = format!("{}: ssh_authorized_keys need a home folder", fields.location);
            fields.errors.add(fields.line, cause, "remove system or no_create_home, or the keys");
        }
        fields.unsupported("snapuser", "create the user with that name");
        fields.unsupported("ssh_redirect_user", "remove the keys of this user");
        fields.unsupported("doas", "write the rules with write_files");
        fields.finish_with_warnings();
        Some(user)
    }

    /// The home folder that the user has, or will get.
    pub fn home(&self, reader: &dyn HostReader) -> Result<String> {
        let name = self.name.as_deref().unwrap_or_default();
        let present = Accounts::of(reader)?.user(name).map(|user| user.home.clone());
        Ok(present.or(self.homedir.clone()).unwrap_or_else(|| format!("/home/{name}")))
    }

    /// Adds the distribution's settings for its default user. Settings in the document have
    /// priority.
    pub fn with_defaults_of(mut self, distro: &Distro) -> Result<Self> {
        let defaults = default_user(distro)?;
        self.name.get_or_insert(defaults.name);
        for (option, value) in
            [("--comment", defaults.gecos), ("--shell", defaults.shell.to_owned())]
        {
            if !self.options.iter().any(|(known, _)| *known == option) {
                self.options.push((option, value));
            }
        }
        let groups = || defaults.groups.iter().map(|group| (*group).to_owned()).collect();
        self.groups.get_or_insert_with(groups);
        self.sudo.get_or_insert_with(|| vec!["ALL=(ALL) NOPASSWD:ALL".to_owned()]);
        Ok(self)
    }
}

/// Replaces dashes in the keys of a mapping, since cloud-init also accepts keys such as
/// `lock-passwd`.
fn with_underscores(node: &Node) -> Node {
    let mut node = node.clone();
    if let Value::Map(entries) = &mut node.value {
        entries.iter_mut().for_each(|entry| entry.key = entry.key.replace('-', "_"));
    }
    node
}

/// The remedy for a name that [`is_valid_name`] refuses.
pub const VALID_NAMES: &str = "use letters, digits and ._-$@, without - or . at the start";

/// Whether `useradd`, `chpasswd` and sudo all accept the name.
pub fn is_valid_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-$@".contains(c);
    !name.is_empty() && name.chars().all(is_plain) && !name.starts_with(['-', '.'])
}

fn check_name(name: &str, fields: &Fields<'_>) -> bool {
    let is_valid = is_valid_name(name);
    if !is_valid {
        let cause = format!("{} {name:?} is not a valid user name", fields.location_of("name"));
        fields.errors.add(fields.line, cause, VALID_NAMES);
    }
    is_valid
}

/// Reads names from a comma-separated text, a list, or the keys of a mapping.
pub fn groups(node: &Node, fields: &Fields<'_>) -> Vec<String> {
    let names: Vec<String> = match &node.value {
        Value::Null => Vec::new(),
        Value::Map(entries) => entries.iter().map(|entry| entry.key.clone()).collect(),
        _ => texts(node, &fields.location_of("groups"), fields.errors).unwrap_or_default(),
    };
    let split = names.iter().flat_map(|name| name.split(','));
    split.map(|name| name.trim().to_owned()).filter(|name| !name.is_empty()).collect()
}

/// Reads sudo rules. `false`, null and empty values mean no rules, since an entry without rules
/// would not be valid.
fn rules(node: &Node, fields: &Fields<'_>) -> Vec<String> {
    match &node.value {
        Value::Null | Value::Bool(false) => Vec::new(),
        _ => {
            let mut rules =
                texts(node, &fields.location_of("sudo"), fields.errors).unwrap_or_default();
            rules.retain(|rule| !rule.trim().is_empty());
            for _ in rules.iter().filter(|rule| rule.contains('\n')) {
                let cause =
                    format!("{} contains a rule with several lines", fields.location_of("sudo"));
                fields.errors.add(node.line, cause, "write a list of rules");
            }
            rules
        }
    }
}

struct DefaultUser {
    name: String,
    gecos: String,
    groups: &'static [&'static str],
    shell: &'static str,
}

/// The default user of a distribution's images, from its `cloud.cfg`.
fn default_user(distro: &Distro) -> Result<DefaultUser> {
    const DEBIAN: &[&str] = &[
        "adm", "audio", "cdrom", "dialout", "dip", "floppy", "netdev", "plugdev", "sudo", "video",
    ];
    const DEBIAN_13: &[&str] =
        &["adm", "audio", "cdrom", "dialout", "dip", "floppy", "plugdev", "sudo", "video"];
    const UBUNTU: &[&str] = &[
        "adm", "audio", "cdrom", "dialout", "dip", "floppy", "lxd", "netdev", "plugdev", "sudo",
        "video",
    ];
    let id = distro.id.as_str();
    let (name, gecos, groups, shell) = match (distro.family, id) {
        (_, "ubuntu") => (id, "Ubuntu".to_owned(), UBUNTU, "/bin/bash"),
        (_, "debian") if !distro.has_old_defaults() => {
            (id, "Debian".to_owned(), DEBIAN_13, "/bin/bash")
        }
        (Family::Debian, _) => ("debian", "Debian".to_owned(), DEBIAN, "/bin/bash"),
        (_, "rhel") => {
            ("cloud-user", "Cloud User".to_owned(), &["adm", "systemd-journal"][..], "/bin/bash")
        }
        (Family::RedHat, _) => {
            (id, format!("{id} Cloud User"), &["adm", "systemd-journal"][..], "/bin/bash")
        }
        (Family::Alpine, _) => {
            (id, "alpine Cloud User".to_owned(), &["adm", "sudo", "wheel"][..], "/bin/ash")
        }
        (Family::Other, _) => {
            let cause = format!("it is unknown for {id:?}");
            return Err(CloudInitError::host(
                "the default user of the distribution",
                cause,
                "set the name of the user",
            ));
        }
    };
    Ok(DefaultUser { name: name.to_owned(), gecos, groups, shell })
}
