use super::Module;
use super::shutdown::{Shutdown, ShutdownMode};
use crate::host::HostReader;
use crate::{Action, Result};
use std::path::Path;

/// Files with which packages request a restart.
const REBOOT_REQUIRED_FILES: [&str; 2] = ["/run/reboot-required", "/var/run/reboot-required"];

/// Restarts the host if a package requests it. cloud-init restarts immediately and continues after
/// the boot. This implementation cannot continue after a boot, so this module runs last.
pub struct RebootIfRequired;

impl Module for RebootIfRequired {
    fn name(&self) -> &'static str {
        "package_reboot_if_required"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        if !REBOOT_REQUIRED_FILES.iter().any(|file| reader.exists(Path::new(file))) {
            return Ok(Vec::new());
        }
        Ok(vec![Shutdown::immediate(ShutdownMode::Reboot).action(reader, "a package requests it")?])
    }

    fn ends_run(&self) -> bool {
        true
    }
}
