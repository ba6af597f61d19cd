//! `mesoform vault`: creates and changes the files of Ansible Vault.

mod editor;
mod files;
mod passwords;
mod strings;

use crate::cli::{VaultAction, VaultArgs};
use crate::exit::{CommandError, Exit};
use anyhow::{Context as _, Error, Result, bail, ensure};
use files::{Access, Replacement};
use mesoform_inventory::vault::VaultKey;
use passwords::Passwords;
use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

pub async fn run(args: VaultArgs) -> Result<Exit> {
    let passwords = Passwords::new(&args);
    match &args.action {
        VaultAction::Create { file, skip_tty_check } => {
            ensure!(
                *skip_tty_check || std::io::stdout().is_terminal(),
                "there is no terminal for the editor; add --skip-tty-check if it needs none"
            );
            ensure!(
                !file.exists(),
                "{} exists; change it with `mesoform vault edit`",
                file.display()
            );
            let key = passwords.key()?;
            let folder = mesoform_files::folder_of(file);
            std::fs::create_dir_all(folder)
                .with_context(|| format!("cannot create {}", folder.display()))?;
            edit(file, None, b"", &key).await?;
        }
        VaultAction::Edit { files } => {
            let other_key = args.encrypt_vault_id.as_ref().map(|_| passwords.key()).transpose()?;
            let opened = read_all(files, |old| Ok((passwords.open(&old)?, old)))?;
            for (file, ((plaintext, key), old)) in files.iter().zip(opened) {
                edit(file, Some(old), &plaintext, other_key.as_ref().unwrap_or(&key)).await?;
            }
        }
        VaultAction::View { files } => editor::show(&decrypt_all(files, &passwords)?.concat())?,
        VaultAction::Encrypt(args) => {
            let outputs = outputs(&args.files, &args.output)?;
            let plaintexts = read_all(&args.files, |content| {
                ensure!(passwords::vault_text(&content).is_none(), "it is already encrypted");
                Ok(content)
            })?;
            files::replace_all(
                outputs,
                &encrypt_all(&plaintexts, &passwords.key()?)?,
                Access::Private,
            )?;
            note("Encryption successful");
        }
        VaultAction::Decrypt(args) => {
            let outputs = outputs(&args.files, &args.output)?;
            files::replace_all(outputs, &decrypt_all(&args.files, &passwords)?, Access::Private)?;
            note("Decryption successful");
        }
        VaultAction::EncryptString(args) => {
            let yaml = strings::encrypt(args, &passwords.key()?)?;
            Replacement::new(&args.output, yaml.as_bytes(), Access::AsBefore)?.commit()?;
        }
        VaultAction::Rekey { files, new_vault_password_file, new_vault_id } => {
            let plaintexts = decrypt_all(files, &passwords)?;
            let key =
                passwords.new_key(new_vault_id.clone().or(new_vault_password_file.clone()))?;
            files::replace_all(files, &encrypt_all(&plaintexts, &key)?, Access::AsBefore)?;
            note("Rekey successful");
        }
    }
    Ok(Exit::Success)
}

/// `old` is the encrypted content of the file, if it exists.
async fn edit(file: &Path, old: Option<Vec<u8>>, plaintext: &[u8], key: &VaultKey) -> Result<()> {
    let encrypt = |plaintext: &[u8]| key.encrypt(plaintext).map_err(Error::msg);
    // Find a read-only folder or a full disk before the user has typed anything.
    drop(Replacement::new(file, encrypt(plaintext)?.as_bytes(), Access::AsBefore)?);
    let edited = editor::edit(file, plaintext).await;
    let edited = edited.with_context(|| format!("{} is unchanged", file.display()))?;
    if old.is_some() && edited == plaintext {
        note(&format!("{} is unchanged", file.display()));
        return Ok(());
    }
    let new = encrypt(&edited)?;
    let save = || {
        ensure!(std::fs::read(file).ok() == old, "another program has changed {}", file.display());
        Replacement::new(file, new.as_bytes(), Access::AsBefore)?.commit()
    };
    let Err(error) = save() else { return Ok(()) };
    let mut copy = tempfile::NamedTempFile::with_prefix("vault-").context(format!("{error:#}"))?;
    copy.write_all(new.as_bytes()).context(format!("{error:#}"))?;
    bail!("{error:#}; your version is in {}, encrypted", copy.keep()?.1.display())
}

/// Reads and converts all files. The error names each file for which this fails.
fn read_all<T>(files: &[PathBuf], convert: impl Fn(Vec<u8>) -> Result<T>) -> Result<Vec<T>> {
    let (mut contents, mut errors) = (Vec::new(), Vec::new());
    for file in files {
        match files::read(file).and_then(&convert) {
            Ok(content) => contents.push(content),
            Err(error) => errors.push(format!("{}: {error:#}", file.display())),
        }
    }
    ensure!(errors.is_empty(), "{}\nNo file was changed.", errors.join("\n"));
    Ok(contents)
}

fn decrypt_all(files: &[PathBuf], passwords: &Passwords) -> Result<Vec<Vec<u8>>> {
    read_all(files, |content| Ok(passwords.open(&content)?.0))
}

fn encrypt_all(plaintexts: &[Vec<u8>], key: &VaultKey) -> Result<Vec<Vec<u8>>> {
    plaintexts
        .iter()
        .map(|it| key.encrypt(it).map(String::into_bytes).map_err(Error::msg))
        .collect()
}

fn outputs<'a>(files: &'a [PathBuf], output: &'a Option<PathBuf>) -> Result<&'a [PathBuf]> {
    match output {
        None => Ok(files),
        Some(_) if files.len() == 1 => Ok(output.as_slice()),
        Some(_) => bail!(CommandError::Usage("--output needs exactly one input file".to_owned())),
    }
}

/// Prints a line for a user at a terminal.
fn note(text: &str) {
    if std::io::stdout().is_terminal() {
        drop(writeln!(std::io::stderr(), "{}", crate::render::printable(text)));
    }
}
