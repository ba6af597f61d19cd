//! Privilege escalation (`become`) settings. Some variables also have a method-specific name.

use super::reader::Reader;
use mesoform_secret::Secret;

/// Settings for changing the user after the login (`ansible_become`).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Become {
    pub enabled: Option<bool>,
    /// For example `sudo`, without the name of a collection.
    pub method: Option<String>,
    pub user: Option<String>,
    pub password: Option<Secret>,
    /// Name and position of the variable with the password, for messages.
    pub password_from: Option<String>,
    pub exe: Option<String>,
    pub flags: Option<String>,
}

impl Become {
    pub(super) fn read(reader: &mut Reader) -> Self {
        let method = reader.text(&["ansible_become_method"]);
        let method = method.map(|method| strip_collection_prefix(&method).to_owned());
        let names = BecomeVariables::of(method.as_deref().unwrap_or("sudo"));
        let (password, password_from) = reader.password_with_source(&names.password).unzip();
        Self {
            enabled: reader.boolean(&["ansible_sudo", "ansible_become"]),
            user: reader.text(&names.user),
            password,
            password_from,
            exe: reader.text(&names.exe),
            flags: reader.text(&names.flags),
            method,
        }
    }
}

/// The variable names for a become method. If several names for a setting are set, the last one
/// wins, as in Ansible.
#[derive(Clone, Copy, Debug)]
pub struct BecomeVariables {
    pub user: [&'static str; 2],
    pub password: [&'static str; 3],
    pub exe: [&'static str; 2],
    pub flags: [&'static str; 2],
}

impl BecomeVariables {
    /// `method` can begin with the name of a collection: `ansible.builtin.sudo`.
    pub fn of(method: &str) -> Self {
        let [user, password, exe, flags] = match strip_collection_prefix(method) {
            "su" => ["ansible_su_user", "ansible_su_pass", "ansible_su_exe", "ansible_su_flags"],
            "doas" => {
                ["ansible_doas_user", "ansible_doas_pass", "ansible_doas_exe", "ansible_doas_flags"]
            }
            // `sudosu` has the variables of `sudo`.
            _ => {
                ["ansible_sudo_user", "ansible_sudo_pass", "ansible_sudo_exe", "ansible_sudo_flags"]
            }
        };
        Self {
            user: ["ansible_become_user", user],
            password: ["ansible_become_password", "ansible_become_pass", password],
            exe: ["ansible_become_exe", exe],
            flags: ["ansible_become_flags", flags],
        }
    }
}

/// Strips the collection prefix: `ansible.builtin.sudo` becomes `sudo`.
pub fn strip_collection_prefix(method: &str) -> &str {
    method.rsplit('.').next().unwrap_or(method)
}
