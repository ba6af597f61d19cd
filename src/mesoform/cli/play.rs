use super::{BinaryOptions, OutputOptions};
use clap::{Args, ValueEnum};
use std::path::PathBuf;

/// The options of `ansible-playbook`.
#[derive(Debug, Args)]
pub struct PlayCommandArgs {
    #[command(flatten)]
    pub playbook: PlaybookArgs,
    #[command(flatten)]
    pub play: PlayArgs,
}

/// The options that only playbooks have.
#[derive(Debug, Default, Args)]
pub struct PlaybookArgs {
    /// The playbooks
    #[arg(value_name = "PLAYBOOK", required = true)]
    pub playbooks: Vec<PathBuf>,
    /// Only run plays and tasks with these tags
    #[arg(short, long, value_name = "TAGS", value_delimiter = ',')]
    pub tags: Vec<String>,
    /// Leave out plays and tasks with these tags
    #[arg(long, value_name = "TAGS", value_delimiter = ',')]
    pub skip_tags: Vec<String>,
    /// Begin at the task with this name
    #[arg(long, value_name = "NAME")]
    pub start_at_task: Option<String>,
    /// Ask before each task whether it runs
    #[arg(long)]
    pub step: bool,
    /// List the tasks, and run none
    #[arg(long)]
    pub list_tasks: bool,
    /// List the tags, and run no task
    #[arg(long)]
    pub list_tags: bool,
    /// Only check the playbooks
    #[arg(long)]
    pub syntax_check: bool,
    /// Read playbooks like Ansible 2.19 and later (modern), or like older versions (legacy): with the
    /// keywords of 1.9 to 2.7, and templates as up to 2.18. Default: mesoform_dialect in the section
    /// [mesoform] of ansible.cfg; without it, legacy if playbooks use these keywords
    #[arg(long, value_enum)]
    pub dialect: Option<DialectChoice>,
    /// Run handlers also on hosts that have failed
    #[arg(long)]
    pub force_handlers: bool,
}

/// The options that `play` and `run` share.
#[derive(Debug, Args)]
pub struct PlayArgs {
    /// Ansible inventory (file, folder or script), or a list of hosts: 'h1,h2,'. Default: the one in
    /// ansible.cfg, or only localhost
    #[arg(short, long, alias = "inventory-file", value_name = "INV", env = "MESOFORM_INVENTORY")]
    pub inventory: Vec<String>,
    /// Only work on these hosts (Ansible patterns; @FILE: one pattern per line)
    #[arg(short, long, value_name = "PATTERN")]
    pub limit: Option<String>,
    /// Set a variable, with priority over all others: K=V, JSON, or @FILE
    #[arg(short, long = "extra-vars", value_name = "K=V")]
    pub extra_vars: Vec<String>,
    /// Show the changes without making them
    #[arg(short = 'C', long)]
    pub check: bool,
    /// Show the changes in files
    // Ansible has no `--dialect`, so this prefix is not ambiguous there.
    #[arg(short = 'D', long, alias = "di")]
    pub diff: bool,
    /// Maximum number of hosts at the same time. Default: all hosts of a play
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub forks: Option<u16>,
    /// User to log in as, unless the inventory or the play sets one
    #[arg(short, long = "user", value_name = "USER")]
    pub user: Option<String>,
    /// Private key to log in with, unless the inventory sets one
    #[arg(long, visible_alias = "key-file", value_name = "FILE")]
    pub private_key: Option<PathBuf>,
    /// Options of ssh, such as '-J jump'
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true)]
    pub ssh_common_args: Option<String>,
    /// More options of ssh
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true)]
    pub ssh_extra_args: Option<String>,
    /// Has no effect
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, hide = true)]
    pub scp_extra_args: Option<String>,
    /// Has no effect
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, hide = true)]
    pub sftp_extra_args: Option<String>,
    /// Seconds to wait for a connection
    #[arg(short = 'T', long, value_name = "SECONDS")]
    pub timeout: Option<u32>,
    /// Connection to the hosts, unless the inventory or the play sets one: ssh or local
    #[arg(short, long, value_name = "KIND")]
    pub connection: Option<String>,
    /// Ask for the password of the user who logs in
    #[arg(short = 'k', long)]
    pub ask_pass: bool,
    /// File with the password of the user who logs in, or a program that prints it
    #[arg(
        long,
        visible_alias = "conn-pass-file",
        value_name = "FILE",
        conflicts_with = "ask_pass"
    )]
    pub connection_password_file: Option<PathBuf>,
    /// Run tasks as another user, root unless --become-user says otherwise
    #[arg(short = 'b', long = "become")]
    pub is_become: bool,
    /// User of --become
    #[arg(long, value_name = "USER")]
    pub become_user: Option<String>,
    /// Program that changes the user: sudo, su or doas
    #[arg(long, value_name = "METHOD")]
    pub become_method: Option<String>,
    /// Ask for the password of --become
    #[arg(short = 'K', long)]
    pub ask_become_pass: bool,
    /// File with the password of --become, or a program that prints it
    #[arg(
        long,
        visible_alias = "become-pass-file",
        value_name = "FILE",
        conflicts_with = "ask_become_pass"
    )]
    pub become_password_file: Option<PathBuf>,
    /// File with the password of Ansible Vault, or a program that prints it
    #[arg(
        long,
        visible_alias = "vault-pass-file",
        value_name = "FILE",
        env = "ANSIBLE_VAULT_PASSWORD_FILE"
    )]
    pub vault_password_file: Vec<PathBuf>,
    /// Password of Ansible Vault with a label: LABEL@FILE, or LABEL@prompt to be asked for it
    #[arg(long, value_name = "ID")]
    pub vault_id: Vec<String>,
    /// Ask for the password of Ansible Vault
    #[arg(short = 'J', long, visible_alias = "ask-vault-pass")]
    pub ask_vault_password: bool,
    /// Folders with your own modules, besides library/: DIR:DIR [env: ANSIBLE_LIBRARY=]
    #[arg(short = 'M', long, value_name = "DIRS")]
    pub module_path: Vec<String>,
    /// Remove the cached facts of the hosts before the run
    #[arg(long)]
    pub flush_cache: bool,
    /// List the hosts, and run no task
    #[arg(long)]
    pub list_hosts: bool,
    /// Show the results of tasks; -vvv: with their arguments
    #[arg(short, long, action = clap::ArgAction::Count)]
    pub verbose: u8,
    #[command(flatten)]
    pub binary: BinaryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DialectChoice {
    Modern,
    Legacy,
}
