//! `mesoform voter stage` and `mesoform voter begin`: prepare and install the data for a new quorum
//! (key-value store) on the host of a voter.

use crate::exit::Exit;
use crate::render;
use mesoform_quorum::{StagedQuorum, activate_staged_data, stage_backup, stage_own_data};
use mesoform_settings::QuorumSettings;
use serde_json::json;

/// Limits for the deleted keys that the operator is shown.
const MAX_EXAMPLES: usize = 5;
const MAX_KEY_CHARS: usize = 100;

/// Prepares the data for the new quorum from a backup on standard input. The voter may be running.
pub fn from_backup(settings: &QuorumSettings) -> anyhow::Result<Exit> {
    print_staged(&stage_backup(settings, &mut std::io::stdin().lock())?)
}

/// Prepares the data for the new quorum from the data of this voter, which must be stopped.
pub fn from_own_data(settings: &QuorumSettings) -> anyhow::Result<Exit> {
    print_staged(&stage_own_data(settings)?)
}

fn print_staged(staged: &StagedQuorum) -> anyhow::Result<Exit> {
    // The services of mesoform write their own keys again.
    let leased = || staged.leased_keys.iter().filter(|key| !key.starts_with(b"/mesoform/"));
    let shorten = |key: &[u8]| key.escape_ascii().take(MAX_KEY_CHARS).map(char::from).collect();
    let examples: Vec<String> = leased().take(MAX_EXAMPLES).map(|key| shorten(key)).collect();
    render::json_line(&json!({
        "cluster_id": staged.cluster_id, "node_id": staged.node_id, "revision": staged.revision,
        "leased_keys": leased().count(), "leased_examples": examples,
    }));
    Ok(Exit::Success)
}

/// Replaces the data of the stopped voter by the prepared data. Prints the folder to which the old data was moved.
pub fn activate_prepared_data(settings: &QuorumSettings, overwrite: bool) -> anyhow::Result<Exit> {
    let folder_with_old_data = activate_staged_data(settings, overwrite)?;
    render::json_line(&json!({ "aside": folder_with_old_data }));
    Ok(Exit::Success)
}
