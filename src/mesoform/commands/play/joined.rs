//! Adds the agents that have joined by themselves to the inventory of a run, if a play or `--limit` names their group.
//!
//! Such a machine may belong to a thief of the token. So other runs do not even have them in `groups`.

use crate::cli::{InventoryOptions, LoginOptions, PlayArgs};
use crate::commands::find_cluster::note;
use crate::commands::joined_agents;
use crate::commands::spec::SpecBuilder;
use crate::commands::spec::load::reuse_vault_passwords;
use mesoform_api::agents::JoinedAgent;
use mesoform_cluster::{JoinOptions, joined_agent_lines, resolve};
use mesoform_inventory::{Inventory, JOINED_GROUP, LoadOptions, names_joined_agents};
use mesoform_playbook::Playbook;
use mesoform_playbook::run::{Lookups, PlayKeywords, RunOptions};

/// Whether the inventory lets agents join by themselves.
pub fn may_exist(inventory: &Inventory) -> bool {
    inventory.hosts().any(|host| host.var("mesoform_join_from").is_some())
}

pub fn are_named(playbook: &Playbook, inventory: &Inventory, options: &RunOptions) -> bool {
    let patterns = playbook.plays.iter().flat_map(|play| {
        let keywords = PlayKeywords::before_run(play, inventory, options, Lookups::ReadOnly);
        keywords.patterns().unwrap_or_default()
    });
    patterns.chain(options.limit.clone()).any(|pattern| names_joined_agents(&pattern))
}

/// The agents that `up` would upgrade.
pub async fn find(args: &PlayArgs, options: &LoadOptions) -> anyhow::Result<Vec<JoinedAgent>> {
    reuse_vault_passwords(&options.vault);
    let (user, private_key) = (args.user.clone(), args.private_key.clone());
    let hosts = InventoryOptions {
        inventory: options.sources.clone(),
        limit: None,
        extra_vars: args.extra_vars.clone(),
        forks: args.forks.unwrap_or(32).max(1),
        login: LoginOptions { user, private_key, ..LoginOptions::default() },
    };
    let builder = SpecBuilder::load_hosts(&hosts.inventory, &hosts.extra_vars)?;
    resolve(&builder.inventory)?;
    let agents = joined_agents::add(builder.find_machines().await?, &hosts).await?.joined_agents;
    if agents.is_empty() {
        note(&format!(
            "{JOINED_GROUP} is empty: no agent has joined, or the masters do not answer"
        ));
    }
    Ok(agents)
}

/// The INI lines that add `agents` to their groups.
pub fn lines(inventory: &Inventory, agents: &[JoinedAgent]) -> String {
    let hosts = Vec::from_iter(agents.iter().map(|agent| (agent.host.as_str(), agent.address)));
    joined_agent_lines(inventory, &JoinOptions::default(), &hosts)
}
