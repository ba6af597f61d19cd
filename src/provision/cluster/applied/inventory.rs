//! Writes the record as an inventory, for `mesoform adopt`.

use super::AppliedSettings;
use crate::resolve_path;
use crate::spec::shared::{Variables, is_path, is_shared};
use mesoform_transport::shell_word;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const USER: &str = "ansible_user";

impl AppliedSettings {
    /// Changes a variable of all hosts to the way in which this operator logs in.
    pub fn set_user(&mut self, user: &str) {
        for host in &mut self.inventory.hosts {
            if host.variables.insert(USER.to_owned(), Some(user.to_owned())).flatten().as_deref()
                != Some(user)
            {
                host.variables.remove("ansible_become");
            }
        }
    }

    /// Only what is needed to get credentials from the masters.
    #[must_use]
    pub fn for_logins(mut self) -> Self {
        self.inventory.variables.retain(|name, _| name == "mesoform_auth");
        let first_master = self
            .inventory
            .hosts
            .iter()
            .position(|host| host.groups.iter().any(|it| it == "masters"));
        for (index, host) in self.inventory.hosts.iter_mut().enumerate() {
            host.variables
                .retain(|name, _| name.starts_with("ansible_") || name == "mesoform_address");
            // With an external etcd, the number of masters may be no valid number of voters.
            host.groups.retain(|it| it == "masters");
            host.groups.extend((Some(index) == first_master).then(|| "quorum".to_owned()));
        }
        self
    }

    /// # Errors
    /// The record has something that `up` does not store. An inventory can run commands, so a host must not choose its text.
    pub fn to_ini(&self) -> Result<String, String> {
        self.check()?;
        let hosts = &self.inventory.hosts;
        let mut common = hosts.first().map(|host| host.variables.clone()).unwrap_or_default();
        common.retain(|name, value| {
            !["ansible_host", "mesoform_address", "zoo_id"].contains(&name.as_str())
                && hosts.iter().all(|it| it.variables.get(name) == Some(value))
        });
        let (mut text, mut groups) = (
            "# All hosts, in the order in which the cluster has them.\n[hosts]\n".to_owned(),
            BTreeMap::<_, String>::new(),
        );
        for host in hosts {
            let own = known(&host.variables).filter(|(name, _)| !common.contains_key(*name));
            text += &format!(
                "{}{}\n",
                host.name,
                String::from_iter(
                    own.map(|(name, value)| format!(" {name}={}", shell_word(value)))
                )
            );
            host.groups
                .iter()
                .for_each(|group| *groups.entry(group).or_default() += &format!("{}\n", host.name));
        }
        text.extend(groups.iter().map(|(name, members)| format!("\n[{name}]\n{members}")));
        text += &format!("\n[all:vars]\nmesoform_cluster_name=\"{}\"\n", self.cluster);
        text.extend(
            self.safeguards
                .map(|is_on| format!("mesoform_safeguards={}\n", if is_on { "yes" } else { "no" })),
        );
        text.extend(
            known(&common)
                .chain(known(&self.inventory.variables))
                .map(|(name, value)| format!("{name}={value}\n")),
        );
        Ok(text)
    }

    /// What an inventory in `folder` needs besides the text of [`Self::to_ini`].
    pub fn lacking(&self, folder: &Path) -> BTreeSet<String> {
        let describe = |(name, value): (&String, &Option<String>)| match value {
            None => Some(format!("the variable {name}, which may contain secrets")),
            Some(path) if is_path(name) && !resolve_path(path, folder).exists() => {
                Some(format!("{path} ({name})"))
            }
            Some(_) => None,
        };
        self.all_variables().filter_map(describe).collect()
    }

    fn all_variables(&self) -> impl Iterator<Item = (&String, &Option<String>)> {
        self.inventory
            .variables
            .iter()
            .chain(self.inventory.hosts.iter().flat_map(|host| &host.variables))
    }

    fn check(&self) -> Result<(), String> {
        let is_word = |text: &str| {
            !text.starts_with('-')
                && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-:@".contains(c))
        };
        let is_plain = |text: &str| {
            !text.contains(char::is_control)
                && !["{{", "{%", "{#", "\\"].iter().any(|it| text.contains(it))
        };
        let is_valid = |(name, value): &(&String, &Option<String>)| {
            is_word(name)
                && is_shared(name)
                && value.as_deref().is_none_or(|it| {
                    if name.starts_with("ansible_") { is_word(it) } else { is_plain(it) }
                })
        };
        let mut names = self
            .inventory
            .hosts
            .iter()
            .flat_map(|host| host.groups.iter().chain([&host.name]))
            .chain([&self.cluster]);
        match names
            .find(|it| !is_word(it))
            .or_else(|| Some(self.all_variables().find(|it| !is_valid(it))?.0))
        {
            Some(name) => Err(format!(
                "{name:?} in the cluster's settings cannot be written to an inventory; get that from another operator, and name it with -i"
            )),
            None => Ok(()),
        }
    }
}

fn known(variables: &Variables) -> impl Iterator<Item = (&String, &String)> {
    variables.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)))
}
