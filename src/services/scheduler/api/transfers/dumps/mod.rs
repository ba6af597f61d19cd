//! Runs the commands that write and read dumps. The scripts beside this file are those for PostgreSQL and MySQL.

use super::Steps;
use crate::model::{AppDefinition, DumpTool, Instance};
use mesoform_streams::exec::{CHUNK_SIZE, Frame, INPUT_WINDOW, Message};
use mesoform_streams::transfer::{Channel, Receiver};
use std::io;
use std::time::Duration;
use tokio::sync::Semaphore;

const POSTGRES: &str = include_str!("postgres.sh");
const MYSQL: &str = include_str!("mysql.sh");
/// The shells in which a pipe fails if any of its programs does. Debian's `sh` cannot do that before version 13.
const STRICT_SHELLS: [&[&str]; 2] =
    [&["sh", "-o", "pipefail"], &["bash", "--posix", "-O", "xpg_echo", "-o", "pipefail"]];
/// The end of a dump that has its last comment.
const TAIL_BYTES: usize = 1024;
const MIN_START_SECONDS: u64 = 60;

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

    /// Sends one stream to the standard input of the tool, which must take all of it, and succeed. Returns its last line on standard error.
    pub(super) async fn load_dump(
        &self,
        instance: &Instance,
        tool: &DumpTool,
        source: &mut Receiver,
    ) -> io::Result<Option<String>> {
        let mut next = source.data().await?;
        let start = next.as_deref().unwrap_or_default();
        let (action, last_comment) = match tool {
            DumpTool::Postgres if start.starts_with(b"PGDMP") => ("load_archive", ""),
            DumpTool::Postgres if start.starts_with(b"--\n-- PostgreSQL database cluster dump") => {
                (
                    if self.has_changed_password(instance) { "load_all keep" } else { "load_all" },
                    "-- PostgreSQL database cluster dump complete",
                )
            }
            DumpTool::Postgres => ("load_one", "-- PostgreSQL database dump complete"),
            DumpTool::Mysql => ("load", "-- Dump completed"),
            DumpTool::Command(_) => ("", ""),
        };
        let (Channel { sender, mut receiver }, _) = self.run_tool(instance, tool, action).await?;
        let (window, mut tail) = (Semaphore::new(INPUT_WINDOW), Vec::new());
        let send = async {
            while let Some(mut data) = next.take() {
                tail.extend_from_slice(&data[data.len().saturating_sub(TAIL_BYTES)..]);
                tail.drain(..tail.len().saturating_sub(TAIL_BYTES));
                while !data.is_empty() {
                    window
                        .acquire()
                        .await
                        .map_err(|_| io::Error::other("the command has not read the whole dump"))?
                        .forget();
                    // If this fails, the command's exit has the cause.
                    let _ =
                        sender.send(Frame::Stdin(data.split_to(data.len().min(CHUNK_SIZE)))).await;
                }
                next = source.data().await?;
            }
            // The clients of both databases accept a dump that ends early.
            if !String::from_utf8_lossy(&tail).contains(last_comment) {
                return Err(io::Error::other(format!(
                    "the dump is incomplete, since it does not end with {last_comment:?}"
                )));
            }
            let _ = sender.send(Message::EndOfInput.into()).await;
            Ok(())
        };
        let wait = async {
            while let Some(frame) = receiver.frame().await? {
                window.add_permits(usize::from(frame == Message::InputTaken.into()));
            }
            window.close();
            Ok(())
        };
        tokio::try_join!(send, wait)?;
        Ok(receiver.last_remark())
    }

    /// Clients then use the secret's value. An unchanged secret may be older than the password in a dump.
    fn has_changed_password(&self, instance: &Instance) -> bool {
        let state = &self.handle.view().state;
        let app = state.launched_from(instance);
        let mut names = app.iter().flat_map(|app| app.database_passwords());
        names.any(|name| state.secrets.get(name.as_str()).is_some_and(|it| it.previous.is_some()))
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
