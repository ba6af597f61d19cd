use crate::{Host, Machine, PlanSecrets, Result, UnitCommand, UnitStatus, observe, single_change};
use mesoform_plan::{Change, Event, HostState, Plan, StateQuery, inputs_file};
use std::collections::BTreeMap;
use std::path::Path;

impl Machine for Host {
    fn observe(&self, query: &StateQuery) -> Result<HostState> {
        observe::observe(self, query)
    }

    fn text(&self, path: &Path, limit: u64) -> Option<String> {
        self.tree.text(path, limit).ok()?
    }

    fn make_change(
        &mut self,
        plan: &Plan,
        change: &Change,
        plan_secrets: &PlanSecrets,
        on_event: &mut dyn FnMut(Event),
    ) -> Result<()> {
        single_change::make_change(self, plan, change, plan_secrets, on_event)
    }

    fn reload_units(&mut self) -> Result<()> {
        if std::mem::take(&mut self.needs_reload) {
            self.systemd().run(UnitCommand::DaemonReload, &[])?;
        }
        Ok(())
    }

    fn units(&self, units: &[String]) -> Result<BTreeMap<String, UnitStatus>> {
        self.systemd().show(units)
    }

    fn control_units(&mut self, verb: UnitCommand, units: &[String]) -> Result<()> {
        self.systemd().run(verb, units)
    }

    fn record_inputs(&mut self, unit: &str, inputs: Option<&str>) -> Result<()> {
        let path = inputs_file(unit);
        match inputs {
            Some(inputs) => {
                let text = format!("{inputs}\n");
                self.tree.write(&path, text.as_bytes(), 0o644, Default::default())
            }
            None => self.tree.remove(&path),
        }
    }

    fn journal(&self, unit: &str, lines: u32) -> Result<Vec<String>> {
        self.systemd().journal(unit, lines)
    }
}
