//! Removes what outlasts an agent or a balancer: rules of the packet filter, and the other hosts' trust.

use crate::commands::{CommandLine, run_checked};
use crate::{Host, Result};
use std::path::Path;
use std::time::Duration;

/// Includes the grace periods of tasks.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Call it for each unit that is about to be removed, so that the next run repeats what has failed.
pub fn before_removal(host: &Host, unit: &str) -> Result<()> {
    let service = match unit {
        "mesoform-agent.service" => "agent",
        "mesoform-balancer.service" => "balancer",
        _ => return Ok(()),
    };
    let program = format!("/opt/mesoform/bin/mesoform-{service}");
    let settings = format!("/etc/mesoform/{service}.yml");
    for needed in [&program, &settings] {
        if host.tree.entry(Path::new(needed))?.is_none() {
            return Ok(());
        }
    }
    // A service of an earlier version has left nothing, and does not know the option.
    let help = host.commands.run(&CommandLine::new(&program, &["--help"]));
    if !help.is_ok_and(|done| done.stdout.contains("--tear-down")) {
        return Ok(());
    }
    host.systemd().stop(unit)?;
    let tear_down = CommandLine::new(&program, &["--config", &settings, "--tear-down"]);
    run_checked(host.commands.as_ref(), &tear_down.with_timeout(TIMEOUT)).map(drop)
}
