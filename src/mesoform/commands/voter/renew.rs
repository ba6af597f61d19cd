use crate::exit::Exit;
use crate::render;
use mesoform_settings::QuorumSettings;
use serde_json::json;

/// `mesoform voter renew`: moves the data of the stopped voter to another folder, so that the voter
/// joins the quorum (the key-value store) again as a learner. Prints that folder.
pub fn run(settings: &QuorumSettings) -> anyhow::Result<Exit> {
    let folder_with_old_data = mesoform_quorum::set_data_aside(settings)?;
    render::json_line(&json!({ "aside": folder_with_old_data }));
    Ok(Exit::Success)
}
