//! The parts of the admission that need IO. They precede the change of each route.

use super::role::LeaderHandle;
use crate::core::{Command, Refusal, RequestSource, State};
use mesoform_content::Store;
use mesoform_oci::{file_digest, image_digest};
use std::path::PathBuf;
use std::sync::Arc;

/// The file in which `mesoform up` leaves `mesoform_safeguards`.
#[derive(Debug, Clone, Default)]
pub struct SafeguardsFile(pub Option<PathBuf>);

impl SafeguardsFile {
    /// `None` if no inventory has set the variable for this host. Then the stored value holds.
    pub fn read(&self) -> Option<bool> {
        Some(std::fs::read_to_string(self.0.as_ref()?).ok()?.trim() == "yes")
    }

    /// Copies a new value to the quorum, for the masters that lack the file.
    pub async fn store(&self, handle: &LeaderHandle) {
        if let Some(is_on) = self.read().filter(|is_on| *is_on != handle.view().state.safeguards) {
            // After a failure, this leader refuses other changes, too.
            let _ =
                handle.execute_from(RequestSource::default(), Command::SetSafeguards(is_on)).await;
        }
    }
}

/// Refuses a return to a version whose image or files were pruned. Its app would stop, and not start again.
pub async fn check_content(
    store: &Arc<Store>,
    state: &State,
    command: &Command,
) -> Result<(), Refusal> {
    for app in state.returned_by(command) {
        let images = app.images().filter_map(|it| Some((image_digest(it)?, true)));
        let files = app.artifacts().filter_map(|it| Some((file_digest(&it.uri)?, false)));
        let content = Vec::from_iter(images.chain(files));
        for (digest, is_image) in content {
            if store.lacks(digest, is_image).await {
                let name = app.job_name().unwrap_or(app.id.as_str());
                return Err(Refusal::Conflict(format!(
                    "the image or the files of this version of {name} were pruned, or left out of a restored backup; nothing was changed. Deploy them again"
                )));
            }
        }
    }
    Ok(())
}
