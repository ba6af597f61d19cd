//! `mesoform run`: one module on the hosts of a pattern, like the command `ansible`.

use super::grouped_output::GroupedOutput;
use super::{Printer, Setup, print_warnings};
use crate::cli::{AdHocArgs, OutputFormat, PlaybookArgs};
use crate::exit::Exit;
use crate::render::{self, Style, printable};
use anyhow::bail;
use mesoform_playbook::load::{AdHocTask, load_ad_hoc};
use mesoform_playbook::run::{Lookups, PlayKeywords, hosts_of};
use std::path::Path;

pub async fn run(args: AdHocArgs) -> anyhow::Result<Exit> {
    let task = task(&args)?;
    // As in Ansible, `group_vars` and `host_vars` of the working directory count.
    let folder = args.playbook_dir.as_deref().unwrap_or(Path::new(""));
    let args = args.play;
    let mut setup = Setup::new(&args, &PlaybookArgs::default(), Some(folder))?;
    let playbook = load_ad_hoc(&task, &setup.options.load)?;
    print_warnings(&args, &setup, &playbook);
    if setup.load_options.sources.is_empty()
        && let Some(file) = crate::commands::find_cluster::inventories().first()
    {
        crate::commands::find_cluster::note(&format!(
            "as in Ansible, only localhost is known without an inventory; add `-i {file}`"
        ));
    }
    setup.find_joined_agents(&args, &playbook).await?;
    if let Some(play) = playbook.plays.first().filter(|_| args.list_hosts) {
        let inventory = setup.whole_inventory()?;
        let keywords =
            PlayKeywords::before_run(play, &inventory, &setup.options, Lookups::ReadOnly);
        let hosts = hosts_of(&keywords).map_err(anyhow::Error::msg)?;
        let lines: String = hosts.iter().map(|host| format!("    {}\n", printable(host))).collect();
        render::print_result(&format!("  hosts ({}):\n{lines}", hosts.len()))?;
        return Ok(Exit::Success);
    }
    let printer = match args.output.output {
        OutputFormat::Json => Printer::Json,
        OutputFormat::Text => {
            let style = Style::of_stdout(args.output.color);
            Printer::Grouped(GroupedOutput::new(style, is_command(&task.module), args.diff).into())
        }
    };
    setup.run(&args, playbook, printer).await
}

fn task(args: &AdHocArgs) -> anyhow::Result<AdHocTask> {
    let AdHocArgs { pattern, module, .. } = args;
    let arguments = args.arguments.clone().unwrap_or_default();
    if is_command(module) && arguments.trim().is_empty() {
        match pattern.ends_with(".yml") || pattern.ends_with(".yaml") {
            true => bail!("{pattern} looks like a playbook; use `mesoform play {pattern}`"),
            false => bail!("the module {module} needs a command, for example: -a uptime"),
        }
    }
    let keywords =
        [("async", args.background), ("poll", args.poll), ("timeout", args.task_timeout)];
    let keywords =
        keywords.into_iter().filter_map(|(name, seconds)| Some((name.into(), seconds?.into())));
    Ok(AdHocTask {
        pattern: pattern.clone(),
        module: module.clone(),
        arguments,
        keywords: keywords.collect(),
        playbook_dir: args.playbook_dir.clone(),
    })
}

/// Whether the output of the module is shown as text, and not its result as JSON.
fn is_command(module: &str) -> bool {
    let name =
        ["ansible.builtin.", "ansible.legacy."].iter().find_map(|it| module.strip_prefix(it));
    matches!(name.unwrap_or(module), "command" | "raw" | "shell")
}
