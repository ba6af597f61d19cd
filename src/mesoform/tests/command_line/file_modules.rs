//! Runs the generated comparison of `tests/oracles/file_modules`.

use crate::kit::CommandOutput;
use std::process::Command;

#[test]
#[ignore = "needs root and ansible"]
fn modules_change_files_as_their_originals_do() {
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip_outside_ci("only root can mount the folders of the cases");
    }
    let Some(python) = mesoform_skip::installed_by("file_modules.sh") else { return };
    let seeds = if std::env::var_os("MESOFORM_LONG").is_some() { "0-59" } else { "0-3" };
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/oracles/file_modules");
    let mut command = Command::new(python);
    command.args(["-B", folder, env!("CARGO_BIN_EXE_mesoform"), seeds]);
    CommandOutput::of(&mut command).expect_code(0).expect_text(", 0 differ");
}
