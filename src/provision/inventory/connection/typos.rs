//! Finds misspelt connection variables.

use super::NAMES;
use crate::notice::NoticeKind;
use crate::{Host, Notice, closest_name};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

const PREFIX: &str = "ansible_";

/// Valid Ansible variables that resemble connection variables and must not be reported as typos.
const OTHER_VARIABLES: &[&str] = &[
    "ansible_check_mode",
    "ansible_config_file",
    "ansible_diff_mode",
    "ansible_facts",
    "ansible_forks",
    "ansible_hostname",
    "ansible_hosts",
    "ansible_inventory_sources",
    "ansible_limit",
    "ansible_local",
    "ansible_nodename",
    "ansible_pipelining",
    "ansible_playbook_python",
    "ansible_python",
    "ansible_python_interpreter",
    "ansible_remote_tmp",
    "ansible_remote_user",
    "ansible_run_tags",
    "ansible_scp_extra_args",
    "ansible_scp_executable",
    "ansible_sftp_executable",
    "ansible_sftp_extra_args",
    "ansible_shell_executable",
    "ansible_shell_type",
    "ansible_skip_tags",
    "ansible_ssh_executable",
    "ansible_ssh_pipelining",
    "ansible_ssh_transfer_method",
    "ansible_ssh_use_tty",
    "ansible_system",
    "ansible_user_dir",
    "ansible_user_gid",
    "ansible_user_id",
    "ansible_user_shell",
    "ansible_user_uid",
    "ansible_verbosity",
    "ansible_version",
];

/// Returns a notice for each misspelt variable. A group variable gets only one notice, even if it
/// applies to many hosts.
pub(crate) fn notices<'h>(hosts: impl Iterator<Item = &'h Host>) -> Vec<Notice> {
    let mut suggestions: HashMap<&str, Option<String>> = HashMap::new();
    let (mut visited_shared_vars, mut reported) = (HashSet::new(), HashSet::new());
    let mut notices = Vec::new();
    let vars = hosts.flat_map(|host| {
        let shared = host.shared_vars();
        let shared = visited_shared_vars.insert(Arc::as_ptr(shared)).then(|| shared.iter());
        host.own_vars().iter().chain(shared.into_iter().flatten())
    });
    for (name, var) in vars {
        let is_prefixed =
            name.get(..PREFIX.len()).is_some_and(|it| it.eq_ignore_ascii_case(PREFIX));
        if !is_prefixed {
            continue;
        }
        let nearest = suggestions.entry(name).or_insert_with(|| suggestion(name));
        if let Some(nearest) = nearest
            && reported.insert((Arc::as_ptr(var), name))
        {
            let (name, nearest) = (name.to_string(), nearest.clone());
            let notice = NoticeKind::UnknownConnectionVariable { name, nearest };
            notices.push(Notice { origin: var.origin.clone(), kind: notice });
        }
    }
    notices.sort_by(|a, b| a.origin.cmp(&b.origin));
    notices
}

/// The supported variable that a misspelt name probably means.
fn suggestion(name: &str) -> Option<String> {
    let without_prefix = |name: &'static str| name.trim_start_matches(PREFIX);
    if NAMES.contains(&name) || OTHER_VARIABLES.contains(&name) {
        return None;
    }
    // In Ansible, these variables contain the key itself. mesoform reads keys only from files.
    if matches!(name, "ansible_private_key" | "ansible_ssh_private_key") {
        return Some(format!("{name}_file"));
    }
    let nearest_suffix =
        closest_name(name.get(PREFIX.len()..)?, NAMES.iter().map(|name| without_prefix(name)))?;
    Some(format!("{PREFIX}{nearest_suffix}"))
}

#[cfg(test)]
mod tests {
    use super::suggestion;

    #[test]
    fn typos_are_distinguished_from_ansible_variables() {
        for (name, wanted) in [
            ("ansible_hots", Some("ansible_host")),
            ("ANSIBLE_USER", Some("ansible_user")),
            ("ansible_sshuser", Some("ansible_ssh_user")),
            ("ansible_prot", Some("ansible_port")),
            ("ansible_become_pasword", Some("ansible_become_password")),
            ("ansible_ssh_private_keyfile", Some("ansible_ssh_private_key_file")),
            ("ansible_ssh_private_key", Some("ansible_ssh_private_key_file")),
            ("ansible_host", None),
            ("ansible_hostname", None),
            ("ansible_python_interpreter", None),
            ("ansible_user_id", None),
            ("ansible_winrm_transport", None),
            ("ansible_default_ipv4", None),
            ("ansible_os_family", None),
            ("ansible_", None),
        ] {
            assert_eq!(suggestion(name).as_deref(), wanted, "{name}");
        }
    }
}
