//! Passwords and keys from the command line and from Ansible's configuration, for logins to hosts.

use crate::cli::LoginOptions;
use crate::commands::play::prompt;
use crate::render;
use anyhow::{anyhow, bail};
use mesoform_cluster::ClusterSpec;
use mesoform_inventory::vault::read_password;
use mesoform_inventory::{AnsibleSettings, Inventory, PasswordSource};
use mesoform_transport::{ConnectionLog, Prompt, Secret};
use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

/// Lets connections ask for passphrases, passwords and second factors, and wait out the limits of firewalls.
pub fn prepare_connections() {
    Prompt::install(Prompt::new(ask));
    if let Some(cache) = mesoform_artifact::cache_folder() {
        let report =
            |text: &str| render::above_progress(|| crate::commands::find_cluster::note(text));
        ConnectionLog { folder: cache.join("connections"), report }.install();
    }
}

/// Asks on the terminal, or with the program in `SSH_ASKPASS` in the cases in which `ssh` would use
/// that program.
fn ask(question: &str) -> Option<Secret> {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let has_display = is_set("DISPLAY") || is_set("WAYLAND_DISPLAY");
    let uses_program = match std::env::var("SSH_ASKPASS_REQUIRE").unwrap_or_default().as_str() {
        "never" => false,
        "force" => true,
        "prefer" => has_display,
        _ => has_display && File::open("/dev/tty").is_err(),
    };
    let answer = match uses_program {
        true => run_askpass(question),
        false => render::without_progress(|| prompt::secret(question)),
    };
    answer.map(Secret::new)
}

fn run_askpass(question: &str) -> Option<String> {
    let program = std::env::var_os("SSH_ASKPASS").filter(|program| !program.is_empty());
    let program = program.unwrap_or_else(|| "/usr/bin/ssh-askpass".into());
    let output = Command::new(program).arg(question).stdin(Stdio::null()).output().ok()?;
    let answer = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
    Some(answer.lines().next().unwrap_or_default().to_owned())
}

/// Default passwords for hosts whose variables set none. The operator has typed them for `-k` and
/// `-K`, or they come from a password file.
pub struct Passwords {
    pub login: Option<Secret>,
    pub root: Option<Secret>,
    /// Where `root` comes from, for messages.
    root_from: String,
}

/// The passwords of `-k` (login) and `-K` (root). A command may need them several times, and must ask only once.
static ANSWERS: [OnceLock<Option<Secret>>; 2] = [OnceLock::new(), OnceLock::new()];

/// The passwords for logins and for becoming root. Each is read or asked for once per process. `login_option` and
/// `root_option` come from the command line, and override Ansible's configuration.
///
/// # Errors
/// A password is needed, and there is no terminal for the question, or its file cannot be read.
pub fn passwords(
    login_option: &PasswordSource,
    root_option: &PasswordSource,
) -> anyhow::Result<Passwords> {
    let [login_answer, root_answer] = &ANSWERS;
    let settings = AnsibleSettings::from_environment();
    let login_source = ChosenSource::new(login_option, &settings.login_password);
    let root_source = ChosenSource::new(root_option, &settings.become_password);
    // As in Ansible, an empty answer means no password for `-k`, and the login password for `-K`.
    let is_non_empty = |answer: &Secret| !answer.expose().is_empty();
    let login = login_source.read_once("-k", "SSH password: ", login_answer)?.filter(is_non_empty);
    let question = match login_source.source.asks {
        true => "BECOME password (empty: the SSH password): ",
        false => "BECOME password: ",
    };
    let root = root_source.read_once("-K", question, root_answer)?;
    let root = root.and_then(|answer| match is_non_empty(&answer) {
        true => Some(answer),
        false => login.clone(),
    });
    let root_from = match &root_source.source.file {
        Some(file) if !root_source.source.asks => format!("the password in {}", file.display()),
        _ => "the password that you typed (-K)".to_owned(),
    };
    Ok(Passwords { login, root, root_from })
}

/// Adds user, key and passwords from the command line and `ansible.cfg` to the hosts whose variables do not set them.
///
/// # Errors
/// Same as [`passwords`].
pub fn apply_login_options(
    spec: &mut ClusterSpec,
    inventory: &Inventory,
    options: &LoginOptions,
) -> anyhow::Result<()> {
    let option = |asks| PasswordSource { asks, file: None };
    let Passwords { login, root, root_from } =
        passwords(&option(options.ask_pass), &option(options.ask_become_pass))?;
    for host in &mut spec.hosts {
        let connection = &mut host.connection;
        // Options have priority over ansible.cfg, but not over the inventory.
        let inventory_sets = |names: [&str; 2]| {
            let found = inventory.host(&host.name);
            found.is_some_and(|host| names.iter().any(|name| host.var(name).is_some()))
        };
        if options.user.is_some() && !inventory_sets(["ansible_user", "ansible_ssh_user"]) {
            connection.user.clone_from(&options.user);
        }
        let keys = ["ansible_private_key_file", "ansible_ssh_private_key_file"];
        if options.private_key.is_some() && !inventory_sets(keys) {
            connection.key.clone_from(&options.private_key);
        }
        connection.password = connection.password.take().or_else(|| login.clone());
        if connection.sudo_password.is_none() && root.is_some() {
            connection.sudo_password.clone_from(&root);
            connection.sudo_password_from = Some(root_from.clone());
        }
    }
    Ok(())
}

/// Where a password comes from.
struct ChosenSource<'a> {
    source: &'a PasswordSource,
    /// Whether the source comes from the command line rather than from Ansible's configuration.
    is_from_command_line: bool,
}

impl<'a> ChosenSource<'a> {
    fn new(option: &'a PasswordSource, configured: &'a PasswordSource) -> Self {
        match *option == PasswordSource::default() {
            true => Self { source: configured, is_from_command_line: false },
            false => Self { source: option, is_from_command_line: true },
        }
    }

    /// Returns the password cached in `answer`. On the first call, prompts the operator or reads the file.
    /// `asking_option` is the option that requests the prompt, for error messages.
    fn read_once(
        &self,
        asking_option: &str,
        question: &str,
        answer: &OnceLock<Option<Secret>>,
    ) -> anyhow::Result<Option<Secret>> {
        if !self.source.asks {
            let Some(file) = &self.source.file else { return Ok(None) };
            if answer.get().is_none() {
                // `set` fails if another thread has already stored the password, which is harmless.
                let _ = answer.set(Some(self.password_in(file)?));
            }
            return Ok(answer.get().cloned().flatten());
        }
        match answer.get_or_init(|| ask(question)) {
            Some(password) => Ok(Some(password.clone())),
            // A failed prompt is not an error if only Ansible's configuration requested it, since
            // the configuration also applies to commands and hosts that need no password.
            None if !self.is_from_command_line => Ok(None),
            None => bail!(
                "{asking_option} needs a password from the terminal; without a terminal, set it in the \
                 inventory, encrypted with Ansible Vault"
            ),
        }
    }

    fn password_in(&self, file: &Path) -> anyhow::Result<Secret> {
        let vault_label = None;
        let password = read_password(file, vault_label).map_err(|cause| {
            let named_by = if self.is_from_command_line {
                "the command line"
            } else {
                "Ansible's configuration"
            };
            let file = file.display();
            anyhow!("the password file {file}, which {named_by} names, cannot be read: {cause}")
        })?;
        Ok(Secret::new(password))
    }
}
