use super::account_plan::AccountPlan;
use super::user::{self, User};
use super::{Distro, Module, sudo};
use crate::fields::{Fields, texts, wrong_type};
use crate::host::HostReader;
use crate::yaml::{Node, Value};
use crate::{Action, CloudInitError, Result};
use std::collections::BTreeSet;

/// Groups and users in a document.
#[derive(Debug, Clone, Default)]
pub struct RequestedAccounts {
    /// The name of each group, and its members.
    groups: Vec<(String, Vec<String>)>,
    users: Vec<User>,
}

/// `defaults` is `default_user` of `system_info`.
pub fn read(fields: &mut Fields<'_>, defaults: Option<&Node>) -> RequestedAccounts {
    let groups = fields.node("groups").map(|node| read_groups(node, fields)).unwrap_or_default();
    let users = fields.node_or_null("users");
    let mut all = match users {
        Some(node) => read_users(node, fields),
        None => Vec::new(),
    };
    // Without `users`, cloud-init always creates the default user. This implementation only does so
    // if the document has settings for it.
    let keys = ["ssh_authorized_keys", "ssh_import_id", "password"];
    if users.is_none()
        && (defaults.is_some() || keys.into_iter().any(|key| fields.node(key).is_some()))
    {
        all.push(User::with_name("default"));
    }
    let own = fields.node("user");
    if let Some(user) = read_default_user(own, defaults, fields) {
        let listed: Vec<_> = all.extract_if(.., |user| user.is_default).collect();
        if defaults.is_some() && listed.iter().any(|user| *user != User::with_name("default")) {
            fields.invalid(
                "users",
                "has settings for the default user",
                "move them to system_info",
            );
        }
        match defaults.filter(|_| own.is_none() && listed.is_empty()) {
            Some(node) => fields.errors.warn(
                node.line,
                "system_info: default_user has no effect",
                "add default to users",
            ),
            None => all.push(User { is_default: true, ..user }),
        }
    }
    // cloud-init creates the default user last, whatever its position in the list.
    all.sort_by_key(|user| user.is_default);
    // Merged parts often repeat `default`.
    all.dedup();
    let mut names = BTreeSet::new();
    for user in &all {
        if !names.insert(user.name.clone()) {
            let name = user.name.as_deref().unwrap_or("default");
            fields.errors.add(
                fields.line,
                format!("the user {name} is defined twice"),
                "remove one of them",
            );
        }
    }
    RequestedAccounts { groups, users: all }
}

/// Reads the key `user`, whose settings have priority over `defaults`.
fn read_default_user(
    own: Option<&Node>,
    defaults: Option<&Node>,
    fields: &Fields<'_>,
) -> Option<User> {
    let Some(own) = own else {
        return User::read(defaults?, "system_info: default_user", fields.errors);
    };
    let mut merged = own.clone();
    if let Value::Text(_) = own.value {
        merged = Node::mapping(own.line);
        merged.set_default("name", own.clone());
    }
    if let Some(Value::Map(entries)) = defaults.map(|node| &node.value) {
        entries.iter().for_each(|entry| merged.set_default(&entry.key, entry.node.clone()));
    }
    User::read(&merged, "user", fields.errors)
}

impl RequestedAccounts {
    pub fn users(&self) -> &[User] {
        &self.users
    }

    pub fn modules(&self) -> Vec<Box<dyn Module>> {
        if self.groups.is_empty() && self.users.is_empty() {
            return Vec::new();
        }
        vec![Box::new(UsersGroups(self.clone()))]
    }

    pub fn has_default_user(&self) -> bool {
        self.users.iter().any(|user| user.is_default)
    }

    /// The user who gets the document's keys and `password`.
    pub fn default_user(&self, distro: &Distro) -> Result<Option<User>> {
        let default_user = self.users.iter().find(|user| user.is_default).cloned();
        default_user.map(|user| user.with_defaults_of(distro)).transpose()
    }
}

fn read_groups(node: &Node, fields: &Fields<'_>) -> Vec<(String, Vec<String>)> {
    let mut groups: Vec<(String, Vec<String>)> = Vec::new();
    let mut add = |name: String, members: Vec<String>| match groups.iter_mut().find(|g| g.0 == name)
    {
        Some(group) => group.1.extend(members),
        None => groups.push((name, members)),
    };
    let items = match &node.value {
        Value::List(items) => items.as_slice(),
        _ => std::slice::from_ref(node),
    };
    for item in items {
        match &item.value {
            Value::Map(entries) => {
                for entry in entries {
                    let members = match entry.node.value {
                        Value::Null => Vec::new(),
                        _ => user::groups(&entry.node, fields),
                    };
                    add(entry.key.trim().to_owned(), members);
                }
            }
            _ => user::groups(item, fields).into_iter().for_each(|name| add(name, Vec::new())),
        }
    }
    groups
}

fn read_users(node: &Node, fields: &Fields<'_>) -> Vec<User> {
    let items = match &node.value {
        Value::Null => &[],
        Value::List(items) => items.as_slice(),
        Value::Text(_) => std::slice::from_ref(node),
        _ => {
            wrong_type(fields.errors, node, "users", "a list");
            &[]
        }
    };
    let mut users = Vec::new();
    for (number, item) in items.iter().enumerate() {
        let location = format!("users[{number}]");
        match &item.value {
            Value::Map(entries) => {
                if !entries.iter().any(|entry| entry.key == "name" || entry.key == "snapuser") {
                    fields.errors.add(item.line, format!("{location}: name is missing"), "add it");
                }
                users.extend(User::read(item, &location, fields.errors));
            }
            _ => {
                let names = texts(item, &location, fields.errors).unwrap_or_default();
                let names = names.iter().flat_map(|name| name.split(','));
                let names = names.map(str::trim).filter(|name| !name.is_empty());
                users.extend(names.filter_map(|n| user_with_name(n, item.line, &location, fields)));
            }
        }
    }
    users
}

/// A user that the document gives only by name. Reports an invalid name as an error.
fn user_with_name(name: &str, line: usize, location: &str, fields: &Fields<'_>) -> Option<User> {
    if !user::is_valid_name(name) {
        let cause = format!("{location}: {name:?} is not a valid user name");
        fields.errors.add(line, cause, user::VALID_NAMES);
        return None;
    }
    Some(User::with_name(name))
}

struct UsersGroups(RequestedAccounts);

impl UsersGroups {
    /// Whether a user other than the default user has this name.
    fn has_listed_user(&self, name: &str) -> bool {
        let mut others = self.0.users.iter().filter(|user| !user.is_default);
        others.any(|user| user.name.as_deref() == Some(name))
    }
}

impl Module for UsersGroups {
    fn name(&self) -> &'static str {
        "users_groups"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let mut plan = AccountPlan::of(reader)?;
        for (name, members) in &self.0.groups {
            plan.create_group(name);
            members.iter().for_each(|member| plan.add_member(name, member));
        }
        let mut rules = Vec::new();
        let mut names = Vec::new();
        for user in &self.0.users {
            let user = match user.is_default {
                false => user.clone(),
                true => user.clone().with_defaults_of(&Distro::of(reader)?)?,
            };
            let name = user.name.clone().unwrap_or_default();
            if user.is_default && self.has_listed_user(&name) {
                let cause = "the user is defined twice: it is the default user, which `default` \
                    creates";
                return Err(CloudInitError::host(format!("the user {name}"), cause, "keep one"));
            }
            plan.set_up_user(&name, &user)?;
            names.push(name.clone());
            plan.add_actions(Vec::from_iter(sudo::note_about_old_rules(
                reader,
                &name,
                user.sudo.as_deref().unwrap_or_default(),
            )));
            if let Some(wanted) = user.sudo.filter(|rules| !rules.is_empty()) {
                rules.push((name, wanted));
            }
        }
        plan.add_actions(sudo::actions(reader, &rules)?);
        Ok(plan.into_actions(&names))
    }
}
