//! `mesoform secret`.

use super::app::status::age;
use super::play::prompt;
use super::session::{Session, print_event};
use crate::cli::SecretAction;
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use anyhow::{Context as _, bail};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use mesoform_api::routes::{ListSecrets, RemoveSecret, RollBackSecret, SetSecret};
use mesoform_api::secrets::{SecretInfo, SecretValue};
use mesoform_api::{Route as _, Timestamp};
use serde_json::json;
use std::io::{IsTerminal as _, Read};
use std::path::Path;

/// Above the scheduler's limit, which it names itself.
const MAX_BYTES: u64 = 1 << 20;
/// A terminal drops the rest of a longer line.
const MAX_TYPED_BYTES: usize = 4095;
const BYTE_ORDER_MARKS: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];

pub async fn run(action: SecretAction) -> anyhow::Result<Exit> {
    let session = Session::new(action.api()).await?;
    match action {
        SecretAction::Set { name, file, .. } => {
            if name.contains('=') {
                bail!(
                    "a value on the command line would be visible to others; send it to standard input, or use --file"
                );
            }
            let value = read_value(&name, file.as_deref())?;
            // The API takes such a value, since a backup may have one.
            if !value.is_empty() && value.trim_ascii().is_empty() {
                bail!(
                    "the value has only blanks or line breaks, as from a variable that is not set"
                );
            }
            let value = SecretValue { value: None, base64: Some(BASE64_STANDARD.encode(value)) };
            let info = session.client.ask(SetSecret.at(&[&name]).body(&value)).await?;
            report(&session, &info, "is set")?;
            for app in info.databases.iter().filter(|app| info.stale_apps.contains(app)) {
                session.warn(&format!(
        "a database reads its password only at its first start. Before any client of {app} restarts, give it the same value \
         (PostgreSQL: `mesoform app exec {app} -- psql -U postgres -c '\\password'`), or run `mesoform secret rollback {}`",
        info.name
    ));
            }
        }
        SecretAction::Rollback { name, .. } => {
            let info = session.client.ask(RollBackSecret.at(&[&name])).await?;
            report(&session, &info, "has its previous value (a second rollback undoes this)")?;
        }
        SecretAction::List { .. } => {
            list(&session, &session.client.ask(ListSecrets.call()).await?.secrets)?
        }
        SecretAction::Remove { name, force, .. } => {
            session.client.ask(RemoveSecret.at(&[&name]).with("force", force)).await?;
            session.say(&format!("{name} was removed"), "removed", json!({ "name": name }))?;
        }
    }
    Ok(Exit::Success)
}

fn report(session: &Session, info: &SecretInfo, result: &str) -> anyhow::Result<()> {
    let stale = match info.stale_apps.join(", ") {
        apps if apps.is_empty() => apps,
        apps => format!(
            "; instances of {apps} keep an earlier value until `mesoform app deploy` or `mesoform app restart`"
        ),
    };
    session.say(&format!("{} {result}{stale}", info.name), "secret", info)
}

fn read_value(name: &str, file: Option<&Path>) -> anyhow::Result<Vec<u8>> {
    let source: Box<dyn Read> = match file.filter(|path| path.as_os_str() != "-") {
        Some(path) => Box::new(
            std::fs::File::open(path).with_context(|| format!("cannot read {}", path.display()))?,
        ),
        None if std::io::stdin().is_terminal() => {
            let value = prompt::secret(&format!("Value of {}: ", one_line(name)))
                .context("no value was entered")?;
            if prompt::discard_further_lines()? || value.len() >= MAX_TYPED_BYTES {
                bail!(
                    "the prompt takes one short line, so nothing was stored; use --file, or a pipe"
                );
            }
            return Ok(value.into_bytes());
        }
        None => Box::new(std::io::stdin()),
    };
    let mut bytes = Vec::new();
    source.take(MAX_BYTES).read_to_end(&mut bytes).context("cannot read the value")?;
    Ok(without_marks_of_windows(bytes))
}

/// Its editors and shells add a byte order mark and CRLF to a password. All other bytes stay.
fn without_marks_of_windows(bytes: Vec<u8>) -> Vec<u8> {
    let has_mark = BYTE_ORDER_MARKS.iter().any(|mark| bytes.starts_with(mark));
    let bytes = has_mark
        .then(|| mesoform_inventory::decode_text(&bytes))
        .flatten()
        .map_or(bytes, String::into_bytes);
    match std::str::from_utf8(&bytes).ok().and_then(|text| text.strip_suffix("\r\n")) {
        Some(line) if !line.contains(char::is_control) => format!("{line}\n").into_bytes(),
        _ => bytes,
    }
}

fn list(session: &Session, secrets: &[SecretInfo]) -> anyhow::Result<()> {
    if session.is_json() {
        secrets.iter().for_each(|secret| print_event("secret", secret));
        return Ok(());
    }
    if secrets.is_empty() {
        return Ok(render::print_result(
            "there are no secrets; `mesoform secret set NAME` stores one\n",
        )?);
    }
    let mut table = Table::new(&["NAME", "ORIGIN", "CHANGED", "USED BY"]);
    for SecretInfo { name, origin, changed_at, apps, jobs, stale_apps, has_previous, .. } in secrets
    {
        let apps = apps.iter().map(|app| {
            if stale_apps.contains(app) { format!("{app} (earlier value)") } else { app.clone() }
        });
        let changed = changed_at.map(|at| age(at.seconds_until(Timestamp::now()) as u64) + " ago");
        table.row(vec![
            name.clone(),
            origin.to_string(),
            changed.unwrap_or_default() + if *has_previous { " (previous value kept)" } else { "" },
            Vec::from_iter(apps.chain(jobs.clone())).join(", "),
        ]);
    }
    secrets
        .iter()
        .filter_map(|secret| Some(format!("{}: {}", secret.name, secret.problem.as_ref()?)))
        .for_each(|it| session.warn(&it));
    Ok(render::print_result(&table.text(render::width()))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_from_windows_is_the_same() {
        for bytes in [&b"pw\n"[..], b"pw\r\n", b"\xef\xbb\xbfpw\r\n", b"\xff\xfep\0w\0\r\0\n\0"] {
            assert_eq!(without_marks_of_windows(bytes.to_vec()), b"pw\n");
        }
        for bytes in [&b"a\r\nb\r\n"[..], b"\xff\x00\r\n"] {
            assert_eq!(without_marks_of_windows(bytes.to_vec()), bytes);
        }
    }
}
