//! The options of `mesoform vault`, which are those of `ansible-vault`.

use clap::{ArgAction, Args, Subcommand};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct VaultArgs {
    #[command(subcommand)]
    pub action: VaultAction,
    /// File with the password, or a program that prints it
    #[arg(long, global = true, visible_alias = "vault-pass-file", value_name = "FILE")]
    pub vault_password_file: Vec<PathBuf>,
    /// Password with a label: LABEL@FILE, or LABEL@prompt to be asked for it
    #[arg(long, global = true, value_name = "ID")]
    pub vault_id: Vec<PathBuf>,
    /// Ask for the password; this is the default if no password is configured
    #[arg(short = 'J', long, global = true, visible_alias = "ask-vault-pass")]
    pub ask_vault_password: bool,
    /// Label of the password with which to encrypt, if there are several
    #[arg(long, global = true, value_name = "LABEL")]
    pub encrypt_vault_id: Option<String>,
    /// Accepted for scripts that were written for ansible-vault
    #[arg(short, long, global = true, hide = true, action = ArgAction::Count)]
    pub verbose: u8,
}

#[derive(Debug, Subcommand)]
pub enum VaultAction {
    /// Write a new encrypted file in your editor
    Create {
        /// The new file
        file: PathBuf,
        /// Start the editor even without a terminal
        #[arg(long)]
        skip_tty_check: bool,
    },
    /// Change encrypted files in your editor
    Edit {
        /// Encrypted files
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
    /// Show the content of encrypted files
    View {
        /// Encrypted files
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
    /// Encrypt files in place
    Encrypt(VaultFileArgs),
    /// Decrypt files in place
    Decrypt(VaultFileArgs),
    /// Encrypt texts, as values for a YAML file
    #[command(name = "encrypt_string", alias = "encrypt-string")]
    EncryptString(VaultStringArgs),
    /// Encrypt files with a new password
    Rekey {
        /// Encrypted files
        #[arg(required = true)]
        files: Vec<PathBuf>,
        /// File with the new password, or a program that prints it
        #[arg(long, value_name = "FILE", conflicts_with = "new_vault_id")]
        new_vault_password_file: Option<PathBuf>,
        /// The new password with a label: LABEL@FILE or LABEL@prompt
        #[arg(long, value_name = "ID")]
        new_vault_id: Option<PathBuf>,
    },
}

#[derive(Debug, Args)]
pub struct VaultFileArgs {
    /// The files; - is standard input
    #[arg(default_value = "-")]
    pub files: Vec<PathBuf>,
    /// Write to this file instead; - is standard output
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct VaultStringArgs {
    /// The texts; other users can see them in the list of processes [default: standard input]
    pub texts: Vec<String>,
    /// Name of the variable; once for each text
    #[arg(short, long)]
    pub name: Vec<String>,
    /// Name of the variable for the text on standard input
    #[arg(long, value_name = "NAME", conflicts_with = "prompt")]
    pub stdin_name: Option<String>,
    /// Ask for the text
    #[arg(short, long)]
    pub prompt: bool,
    /// Show the text while you type it
    #[arg(long)]
    pub show_input: bool,
    /// Write to this file; - is standard output
    #[arg(long, value_name = "FILE", default_value = "-")]
    pub output: PathBuf,
}
