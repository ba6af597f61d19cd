//! Loads a backup into a scratch copy, beside the running app.

use super::Operation;
use super::load::{Load, LoadError, Purpose};
use super::steps::Transfer;
use crate::core::{Destination, TransferStep};
use crate::model::Instance;
use mesoform_api::backups::STARTED_WITH_FILES;
use mesoform_streams::exec::Frame;
use std::io;
use std::sync::Arc;

struct ScratchCopy {
    _transfer: Transfer,
    instance: Arc<Instance>,
    /// Whether it has the memory for a scratch instance.
    may_run: bool,
}

impl Operation {
    /// Only a fault of the backup is an error. If the cluster cannot try it, the client gets the cause as data.
    pub(super) async fn verify(&self) -> io::Result<()> {
        let result = async {
            let scratch = self.create_scratch().await.map_err(LoadError::NoRoom)?;
            let (copy, may_run) = (&*scratch.instance, scratch.may_run);
            let load = Load { purpose: Purpose::Verification, transfer: &copy.id, copy, may_run };
            self.load(&load, async { Ok(()) }).await
        };
        match result.await {
            Ok(((), loaded)) if !loaded.missing.is_empty() => Err(io::Error::other(format!(
                "the rows were loaded, but not: {}",
                loaded.missing.join("; ")
            ))),
            Ok(((), loaded)) if loaded.has_run && !self.data.has_dump => {
                self.say(STARTED_WITH_FILES.to_owned()).await
            }
            Ok(_) => Ok(()),
            Err(LoadError::Failed(cause)) => Err(cause),
            Err(LoadError::NoRoom(cause)) => {
                self.client.send(Frame::Stdout(cause.to_string().into())).await
            }
        }
    }

    async fn create_scratch(&self) -> io::Result<ScratchCopy> {
        let (source, has_dump) = (&self.instance, self.data.has_dump);
        if has_dump {
            self.reader_of_dump()?;
        }
        let is_database = self.app().is_some_and(|app| app.database_server().is_some());
        let mut runs_app = (has_dump || is_database) && self.can_run_in_scratch();
        if has_dump && !runs_app {
            return Err(io::Error::other(
                "only an app with an image and without a pullConfig can be cut off from the network",
            ));
        }
        let transfer = self.steps.begin(std::slice::from_ref(source)).await?;
        let mut copy = self.steps.reserve(source, Destination::Scratch { runs_app }).await;
        // Files can be unpacked without the memory for a second server.
        if copy.is_err() && runs_app && !has_dump {
            runs_app = false;
            copy = self.steps.reserve(source, Destination::Scratch { runs_app }).await;
        }
        let instance = copy?;
        let _transfer = transfer.continue_as(&instance, TransferStep::Detach).await?;
        Ok(ScratchCopy { _transfer, instance, may_run: runs_app })
    }
}
