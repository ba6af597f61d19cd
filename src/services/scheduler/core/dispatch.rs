//! Passes each command of the API to the module that executes it, and sends the answer.

use super::{Command, CommandResult, Core, Effect, Now, Output};

impl Core {
    pub(super) fn handle_command(
        &mut self,
        id: u64,
        command: Command,
        now: Now,
        output: &mut Output,
    ) {
        let summary = super::history::Summary::of(&command);
        let answer = match command {
            Command::Create { change, force } => self.create(*change, force, now, output),
            Command::Update { changes, partial, may_create, force } => {
                self.update(changes, partial, may_create, force, now, output)
            }
            Command::PutPod { pod, is_new, force } => {
                self.put_pod(*pod, is_new, force, now, output)
            }
            Command::Delete { app, force } => self.delete(&app, force, now, output),
            Command::ChangeGroup { change, options } => {
                self.change_group(*change, options, now, output)
            }
            Command::DeleteGroup { group, force } => self.delete_group(&group, force, now, output),
            Command::Deploy { definitions, on_conflict, stage } => {
                self.deploy_definitions(*definitions, on_conflict, stage, now, output)
            }
            Command::RejectRelease { apps, failure, commit } => {
                Ok(self.reject_release(apps, failure, commit, now, output))
            }
            Command::StoreFailureOutput { version, lines } => {
                Ok(self.store_failure_output(version, lines, output))
            }
            Command::RunOnce { app, request } => self.run_once(&app, &request, now, output),
            Command::StopOnce { app, id } => self.stop_once(&app, &id, now, output),
            Command::StoreOutput { key, lines } => Ok(self.store_output(&key, lines, output)),
            Command::RemoveUnusedTags { before } => self.remove_unused_tags(before, output),
            Command::SetSafeguards(is_on) => Ok(self.set_safeguards(is_on, output)),
            Command::AdoptContainers(all) => Ok(self.adopt_containers(all, output)),
            Command::Promote { app } => self.promote(&app, now, output),
            Command::Restart { app, force } => self.restart(&app, force, now, output),
            Command::Kill { scope, scale, force } => self.kill(&scope, scale, force, now, output),
            Command::Wipe { scope } => self.wipe(&scope, now, output),
            Command::DeleteVolumes { instance, force } => {
                self.delete_volumes(&instance, force, output)
            }
            Command::Transfer { instances, step } => {
                self.transfer(&instances, &step, now, output).map(|()| CommandResult::Done)
            }
            Command::NotePause { has_ended } => {
                self.health.note_pause(has_ended, now);
                Ok(CommandResult::Done)
            }
            Command::TakeRisks(risks) => self.take_risks(&risks, now).map(|()| CommandResult::Done),
            Command::ConfirmRestore => self.confirm_restore(output).map(|()| CommandResult::Done),
            Command::Cancel { deployment, force } => self.cancel(&deployment, force, now, output),
            Command::Job(command) => {
                self.handle_job_command(command, now, output).map(CommandResult::Job)
            }
            Command::ResetDelay { app } => self.reset_delay(app),
            Command::PushDemand { app, value } => self.push_demand(&app, value, now, output),
            Command::PauseAutoscaling { app, paused } => {
                self.pause_autoscaling(&app, paused, now, output)
            }
            Command::TagImage(image) => self.tag_image(*image, now, output),
            Command::RemoveImage { name } => self.remove_image(&name, output),
            Command::ChangeSecret(change) => self.change_secret(*change, now, output),
            Command::RemoveSecret { name, force } => self.remove_secret(&name, force, output),
            Command::Drain { host } => Ok(self.drain(&host, now, output)),
            Command::Undrain { host } => Ok(self.undrain(&host, output)),
        };
        if let (Some(summary), Ok(result)) = (summary, &answer) {
            self.note_command(summary, result, now);
        }
        output.add_effect(Effect::Reply { id, answer });
    }
}
