use crate::{Host, Result, UnitCommand};
use mesoform_plan::{ChangeKind, inputs_file, unit_file};

/// Enables or disables the unit for the next boot. Does not start it; a later phase starts units in
/// dependency order across all hosts.
pub fn enable_or_disable(host: &mut Host, unit: &str, kind: ChangeKind) -> Result<()> {
    match kind {
        ChangeKind::Enable | ChangeKind::Disable => {
            // `set_enabled` does not reload units.
            host.needs_reload = true;
            host.systemd().set_enabled(unit, kind == ChangeKind::Enable)
        }
        _ => Ok(()),
    }
}

pub fn remove(host: &mut Host, unit: &str) -> Result<()> {
    let systemd = host.systemd();
    let name = [unit.to_owned()];
    let state = systemd.show(&name)?.remove(unit).unwrap_or_default().state;
    if state.is_up() || state.active == "deactivating" {
        systemd.stop(unit)?;
    }
    if state.enabled {
        systemd.set_enabled(unit, false)?;
    }
    if state.active == "failed" {
        // Removes the unit from the list of failed units.
        drop(systemd.run(UnitCommand::ResetFailed, &name));
    }
    host.needs_reload = true;
    host.tree.remove(&unit_file(unit))?;
    host.tree.remove(&inputs_file(unit))
}
