use crate::accounts::Accounts;
use crate::commands::{CommandLine, run_checked};
use crate::{ApplyError, Host, Result};
use std::path::Path;
use std::time::{Duration, Instant};

const SHELL: &str = "/usr/sbin/nologin";
/// The exit code of `userdel` for a user that has processes.
const USER_IN_USE: i32 = 8;
/// A load balancer finishes its requests for up to 15 seconds after its unit has stopped.
const PROCESS_END_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Creates a system user and a group of the same name, with `useradd` or with the `adduser` of
/// busybox.
pub fn add(host: &mut Host, name: &str, home: &Path) -> Result<()> {
    let home = home.display().to_string();
    let has_group = Accounts::read(&host.tree)?.has_group(name);
    let group: &[&str] = if has_group { &["--gid", name] } else { &["--user-group"] };
    let call = CommandLine::new("useradd", &["--system", "--no-create-home", "--home-dir", &home])
        .with_args(&["--shell", SHELL])
        .with_args(group)
        .with_args(&["--", name]);
    match run_checked(host.commands.as_ref(), &call) {
        Err(ApplyError::NoCommand { .. }) => add_on_busybox(host, name, &home, has_group),
        other => other.map(drop),
    }
}

fn add_on_busybox(host: &Host, name: &str, home: &str, has_group: bool) -> Result<()> {
    if !has_group {
        run_checked(host.commands.as_ref(), &CommandLine::new("addgroup", &["-S", name]))?;
    }
    let call =
        CommandLine::new("adduser", &["-S", "-D", "-H", "-h", home, "-s", SHELL, "-G", name, name]);
    run_checked(host.commands.as_ref(), &call).map(drop)
}

fn remove_when_unused(host: &Host, name: &str) -> Result<()> {
    let (call, began) = (CommandLine::new("userdel", &["--", name]), Instant::now());
    loop {
        match host.commands.run(&call)?.code {
            Some(0) => return Ok(()),
            Some(USER_IN_USE) if began.elapsed() < PROCESS_END_TIMEOUT => {
                std::thread::sleep(POLL_INTERVAL)
            }
            _ => return run_checked(host.commands.as_ref(), &call).map(drop),
        }
    }
}

/// Removes a user and the group of the same name.
pub fn remove(host: &mut Host, name: &str) -> Result<()> {
    match remove_when_unused(host, name) {
        Err(ApplyError::NoCommand { .. }) => {
            run_checked(host.commands.as_ref(), &CommandLine::new("deluser", &[name])).map(drop)?;
        }
        other => other?,
    }
    if !Accounts::read(&host.tree)?.has_group(name) {
        return Ok(());
    }
    match run_checked(host.commands.as_ref(), &CommandLine::new("groupdel", &["--", name])) {
        Err(ApplyError::NoCommand { .. }) => {
            run_checked(host.commands.as_ref(), &CommandLine::new("delgroup", &[name])).map(drop)
        }
        other => other.map(drop),
    }
}
