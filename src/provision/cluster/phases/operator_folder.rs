//! Creates the cluster's folder on the operator's machine (with the CA and the client certificate)
//! after all checks have passed, so that a refused run leaves no folder behind.

use super::{apply, host_plans};
use crate::OperatorDir;
use crate::run::{Run, RunError};

/// Reads the operator's folder again if another `mesoform up` has created it since this run began.
pub(super) fn reload_if_created_by_another_run(run: &mut Run) -> Result<(), RunError> {
    if run.operator_dir.is_new() && OperatorDir::exists(&run.operator_dir.dir) {
        let operator_dir = OperatorDir::read(&run.operator_dir.dir, &run.spec.name);
        replace(run, operator_dir.map_err(refused)?)?;
    }
    Ok(())
}

/// Creates the folder, or renews the operator's certificate in it if that is due. Called right
/// before hosts are changed.
pub(super) async fn create_folder_or_renew_certificate(run: &mut Run) -> Result<(), RunError> {
    let was_new = run.operator_dir.is_new();
    let operator_dir =
        OperatorDir::open_or_create(&run.operator_dir.dir, &run.spec.name).map_err(refused)?;
    if !was_new {
        run.operator_dir = operator_dir;
        return Ok(());
    }
    replace(run, operator_dir)?;
    apply::compare(run).await
}

/// Replaces the run's folder, and creates the plans again, since they contain the CA.
fn replace(run: &mut Run, operator_dir: OperatorDir) -> Result<(), RunError> {
    run.operator_dir = operator_dir;
    host_plans::recreate(run)
}

fn refused(error: crate::OperatorDirError) -> RunError {
    RunError::Refused(error.to_string())
}
