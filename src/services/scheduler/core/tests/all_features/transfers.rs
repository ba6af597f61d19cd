//! Clients that move volumes, import data, and return to old copies. They accept no risk.

use super::scenario::Scenario;
use crate::core::{Command, Destination, Switch, TransferStep};
use crate::model::{Awaited, Claim, Instance};

impl Scenario<'_> {
    /// After four steps, the new copy is in its trial. The fifth waits for its start, and has read the dump.
    pub fn transfer(&mut self, number: usize, awaits: Awaited, steps: usize) {
        let mut all = self.cluster.state().with_reservation();
        all.retain(|it| it.has_usable_volumes() && it.trial().is_none());
        let Some(old) = all.get(number % all.len().max(1)) else { return };
        let avoided = Vec::from_iter((awaits == Awaited::Start).then(|| old.host.clone()));
        for step in [
            TransferStep::Begin,
            TransferStep::Reserve(Destination::AnyExcept(avoided)),
            TransferStep::Pause,
        ]
        .into_iter()
        .take(steps)
        {
            if step == TransferStep::Pause || self.cluster.state().copy_of(&old.id).is_none() {
                self.take(old, step);
                self.run(4);
            }
        }
        let Some(new) = self.cluster.state().copy_of(&old.id).cloned() else { return };
        if steps < 4 || !self.switch(old, awaits, Some("a test".to_owned())) || steps == 4 {
            return;
        }
        self.run(8);
        let is_running =
            self.cluster.state().instance(&new.app, &new.id).is_some_and(|it| it.is_running());
        if !is_running || number.is_multiple_of(3) || !self.take(&new, TransferStep::Loaded) {
            self.take(&new, TransferStep::End);
        }
    }

    pub fn use_copy(&mut self, number: usize) {
        self.transfer(number, Awaited::Start, 5);
        let all = self.cluster.state().with_reservation();
        let Some(old) = all.iter().find(|it| {
            it.claim() == Some(Claim::Replaced)
                && self.has_stopped(it)
                && it.all_volumes().all(|it| self.cluster.volumes().contains(&it.persistence_id))
        }) else {
            return;
        };
        let Some(current) =
            all.iter().find(|it| it.id.lineage() == old.id.lineage() && it.has_usable_volumes())
        else {
            return;
        };
        if [TransferStep::Begin, TransferStep::Choose(old.id.clone()), TransferStep::Pause]
            .into_iter()
            .all(|it| self.take(current, it))
        {
            self.run(4);
            if self.switch(current, Awaited::Start, None) {
                self.rules.allow_return(old);
            }
        }
        self.take(current, TransferStep::End);
    }

    pub fn switch(&mut self, old: &Instance, awaits: Awaited, origin: Option<String>) -> bool {
        self.take(
            old,
            TransferStep::Switch(Switch {
                awaits,
                origin,
                is_stop_confirmed: self.has_stopped(old),
            }),
        )
    }

    /// What its agent would answer.
    fn has_stopped(&self, instance: &Instance) -> bool {
        self.cluster.agents.iter().any(|it| it.host == instance.host && it.reachable)
            && self.cluster.tasks_where(|it| it.instance.id == instance.id).is_empty()
    }

    pub fn take(&mut self, instance: &Instance, step: TransferStep) -> bool {
        if let (TransferStep::Pause, Some(current)) =
            (&step, self.cluster.state().instance_with_volumes(&instance.id))
        {
            self.rules.allow_end(current);
        }
        self.cluster
            .own_command(Command::Transfer { instances: vec![instance.id.clone()], step }, &[])
            .is_ok()
    }
}
