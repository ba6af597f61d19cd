//! Runs the commands that write and read dumps. The scripts beside this file are those for PostgreSQL and MySQL.

mod feed;
mod mysql;
mod postgres;
mod quoting;
mod script;
#[cfg(test)]
mod tests;

use super::Steps;
use crate::model::{AppDefinition, DumpTool, Instance};
use mesoform_streams::exec::{Frame, Message};
use mesoform_streams::transfer::{Channel, Receiver};
use postgres::{Postgres, Scope};
use script::{Dialect, Errors, Script};
use std::io;
use std::time::Duration;

/// A built-in script begins its last line on standard error like this if the user must know of it.
pub const DUMP_WARNING: &str = "mesoform: ";
const POSTGRES: &str = include_str!("postgres.sh");
const MYSQL: &str = include_str!("mysql.sh");
const REDIS: &str = include_str!("redis.sh");
/// The shells in which a pipe fails if any of its programs does. Debian's `sh` cannot do that before version 13.
const STRICT_SHELLS: [&[&str]; 2] =
    [&["sh", "-o", "pipefail"], &["bash", "--posix", "-O", "xpg_echo", "-o", "pipefail"]];
/// The start of a dump that has its first comment.
const HEAD_BYTES: usize = 100;
const MIN_START_SECONDS: u64 = 60;

/// Which passwords a database has after its data was loaded.
#[derive(Clone, PartialEq, Eq)]
pub enum Passwords {
    OfData,
    /// `POSTGRES_PASSWORD` stays.
    KeepMain,
    /// For the data of another app: the accounts that the image creates keep their passwords.
    KeepAll(Origin),
}

/// The main user and the main database of the PostgreSQL from which data is copied.
#[derive(Clone, PartialEq, Eq)]
pub struct Origin {
    pub user: String,
    pub database: String,
}

impl Origin {
    /// For a function of `postgres.sh`.
    pub fn arguments(&self) -> String {
        [&self.user, &self.database]
            .map(|word| format!("'{}'", word.replace('\'', r"'\''")))
            .join(" ")
    }
}

pub struct LoadedDump {
    /// The objects that could not be created. They have no rows.
    pub missing: Vec<String>,
    /// The last line of a user's command on standard error, or the warning of a built-in script.
    pub remark: Option<String>,
}

/// For a dump that begins with `start`: the function of the built-in script that loads it, and its dialect.
fn loader(
    tool: &DumpTool,
    start: &[u8],
    passwords: &Passwords,
) -> Option<(String, Box<dyn Dialect>)> {
    let head = String::from_utf8_lossy(&start[..start.len().min(HEAD_BYTES)]);
    let origin = if let Passwords::KeepAll(origin) = passwords { Some(origin) } else { None };
    Some(match tool {
        DumpTool::Postgres if head.contains("-- PostgreSQL database cluster dump") => {
            let scope = Scope::AllDatabases { keeps_passwords: *passwords != Passwords::OfData };
            let action = origin.map_or("load_all".to_owned(), |origin| {
                format!("load_copy {}", origin.arguments())
            });
            (action, Box::new(Postgres::new(scope)))
        }
        DumpTool::Postgres => ("load_one".to_owned(), Box::new(Postgres::new(Scope::OneDatabase))),
        DumpTool::Mysql => {
            (origin.map_or("load", |_| "load keep").to_owned(), Box::new(mysql::Mysql))
        }
        DumpTool::Command(_) => return None,
    })
}

fn warning_in(last_line: Option<String>) -> Option<String> {
    last_line?.strip_prefix(DUMP_WARNING).map(str::to_owned)
}

/// How long a dump waits for the health of its instance. The built-in scripts wait for their server themselves.
pub(super) fn start_time(app: &AppDefinition, tool: &DumpTool) -> Duration {
    let checks = app.health_checks.iter().filter(|_| matches!(tool, DumpTool::Command(_)));
    Duration::from_secs(
        checks
            .map(|it| u64::from(it.grace_period_seconds).max(MIN_START_SECONDS))
            .max()
            .unwrap_or(0),
    )
}

impl Steps {
    /// Returns the command, and whether it has a pipe whose failure would go unnoticed.
    pub async fn write_dump(
        &self,
        instance: &Instance,
        tool: &DumpTool,
    ) -> io::Result<(Channel, bool)> {
        let (command, is_lax) = self.run_tool(instance, tool, "dump").await?;
        command.sender.send(Message::EndOfInput.into()).await?;
        Ok((command, is_lax && matches!(tool, DumpTool::Command(_))))
    }

    /// Lets Redis write what it has only in memory.
    pub async fn save_redis(&self, instance: &Instance, login: [&str; 3]) -> io::Result<()> {
        let mut command = self.run(instance, &["sh", "-c", REDIS]).await?;
        // If these fail, the command's exit has the cause.
        let _ = command.sender.send(Frame::Stdin((login.join("\n") + "\n").into())).await;
        let _ = command.sender.send(Message::EndOfInput.into()).await;
        command.receiver.finish().await
    }

    /// Runs a function of the built-in scripts that takes no input. Returns its warning.
    pub(super) async fn run_action(
        &self,
        instance: &Instance,
        tool: &DumpTool,
        action: &str,
    ) -> io::Result<Option<String>> {
        let (mut command, _) = self.run_tool(instance, tool, action).await?;
        command.receiver.finish().await?;
        Ok(warning_in(command.receiver.last_remark()))
    }

    /// Sends one stream to the standard input of the tool, which must take all of it, and succeed.
    pub(super) async fn load_dump(
        &self,
        instance: &Instance,
        tool: &DumpTool,
        passwords: Passwords,
        source: &mut Receiver,
    ) -> io::Result<LoadedDump> {
        let first = source.data().await?;
        let start = first.clone().unwrap_or_default();
        let ((to_next, received), mut errors) = (feed::link(), Errors::default());
        let receive = feed::receive(first, source, to_next);
        let Some((action, dialect)) = loader(tool, &start, &passwords) else {
            let (command, _) = self.run_tool(instance, tool, "").await?;
            let ((), remark) =
                tokio::try_join!(receive, feed::run(received, command, None, &mut errors))?;
            return Ok(LoadedDump { missing: Vec::new(), remark });
        };
        let (mut dump, mut unpacking) = (received, None);
        if *tool == DumpTool::Postgres && start.starts_with(b"PGDMP") {
            let ((command, _), (output, unpacked)) =
                (self.run_tool(instance, tool, "convert_to_sql").await?, feed::link());
            unpacking = Some((std::mem::replace(&mut dump, unpacked), command, output));
        }
        let unpack = async {
            let Some((input, command, output)) = unpacking else { return Ok(None) };
            feed::run(input, command, Some(output), &mut Errors::default()).await
        };
        let ((command, _), (to_command, converted)) =
            (self.run_tool(instance, tool, &action).await?, feed::link());
        let mut script = Script::new(dialect);
        let convert = feed::convert(dump, &mut script, to_command);
        let result = tokio::try_join!(
            receive,
            unpack,
            convert,
            feed::run(converted, command, None, &mut errors)
        );
        // An error of the server explains more than the exit code of its client.
        let missing = script.judge(&errors)?;
        result.map(|((), _, (), last_line)| LoadedDump { missing, remark: warning_in(last_line) })
    }

    /// `action` is a function of the built-in scripts. Also returns whether a pipe runs without `pipefail`.
    async fn run_tool(
        &self,
        instance: &Instance,
        tool: &DumpTool,
        action: &str,
    ) -> io::Result<(Channel, bool)> {
        let script = match tool {
            DumpTool::Postgres => format!("{POSTGRES}\n{action}"),
            DumpTool::Mysql => format!("{MYSQL}\n{action}"),
            DumpTool::Command(script) => script.clone(),
        };
        let has_pipe = script.replace("||", "").contains('|');
        let strict = if has_pipe { self.strict_shell(instance).await? } else { None };
        let command =
            self.run(instance, &[strict.unwrap_or(&["sh"]), &["-c", &script]].concat()).await?;
        Ok((command, has_pipe && strict.is_none()))
    }

    async fn strict_shell(
        &self,
        instance: &Instance,
    ) -> io::Result<Option<&'static [&'static str]>> {
        for shell in STRICT_SHELLS {
            let mut test = self
                .run(instance, &["sh", "-c", &format!("{} -c 'echo yes'; true", shell.join(" "))])
                .await?;
            if test.receiver.data().await?.is_some() {
                return Ok(Some(shell));
            }
        }
        Ok(None)
    }
}
