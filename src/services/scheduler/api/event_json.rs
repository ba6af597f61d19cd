//! Converts an event of the core to Marathon's events, of which there are often several. Only names
//! that Marathon has are used, since the Python client fails on others.

use super::app_json::{address_json, deployment_json};
use super::groups;
use crate::core::{Event, StatusUpdate, View};
use crate::model::{Action, Deployment, Instance};
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

/// The events that a client has asked for.
#[derive(Debug)]
pub struct Filter {
    /// Empty: all types.
    pub types: Vec<String>,
    /// Whether the plans of deployments contain the definitions of their apps.
    pub full_plans: bool,
}

struct Converter<'a> {
    filter: &'a Filter,
    view: &'a View,
    events: Vec<(&'static str, Value)>,
}

impl Filter {
    pub fn includes(&self, event_type: &str) -> bool {
        self.types.is_empty() || self.types.iter().any(|wanted| wanted == event_type)
    }

    /// The types and fields of the wanted events.
    pub fn convert(&self, view: &View, event: &Event) -> Vec<(&'static str, Value)> {
        let mut converter = Converter { filter: self, view, events: Vec::new() };
        converter.convert(event);
        converter.events
    }
}

impl Converter<'_> {
    fn add(&mut self, event_type: &'static str, fields: impl FnOnce(&Self) -> Value) {
        if self.filter.includes(event_type) {
            let fields = fields(self);
            self.events.push((event_type, fields));
        }
    }

    fn convert(&mut self, event: &Event) {
        match event {
            Event::App { app, source } => self.add("api_post_event", |_| {
                json!({ "clientIp": source.client, "uri": source.path, "appDefinition": app.to_json() })
            }),
            Event::Pod { pod, action, source } => {
                let event_type = match action {
                    Action::Start => "pod_created_event",
                    Action::Scale | Action::Restart => "pod_updated_event",
                    Action::Stop => "pod_deleted_event",
                };
                self.add(event_type, |_| json!({ "clientIp": source.client, "uri": source.path, "podId": pod }));
            }
            Event::Status { instance, update } => {
                self.add("status_update_event", |_| status_fields(instance, update));
                if instance.tasks.is_empty() {
                    self.instance_changed(instance, update.state);
                }
            }
            Event::PodInstance { instance, state } => self.instance_changed(instance, *state),
            Event::Health { instance, alive } => {
                self.add("health_status_changed_event", |_| task_fields(instance, json!({ "alive": alive })));
                self.add("instance_health_changed_event", |_| instance_fields(instance, json!({ "healthy": alive })));
            }
            Event::FailedCheck { instance, index } => self.add("failed_health_check_event", |this| {
                let app = this.view.state.launched_from(instance);
                let check = app.as_ref().and_then(|app| app.health_checks.get(*index));
                task_fields(instance, json!({ "healthCheck": check }))
            }),
            Event::UnhealthyKill { instance, cause } => self.add("unhealthy_instance_kill_event", |_| {
                task_fields(instance, json!({ "reason": cause, "host": instance.host, "slaveId": instance.agent_id }))
            }),
            Event::Group { group, version } => {
                self.add("group_change_success", |_| json!({ "groupId": group, "version": version }));
            }
            Event::DeploymentStep(deployment) => self.step_started(deployment),
            Event::DeploymentEnded { deployment, succeeded } => self.deployment_ended(deployment, *succeeded),
        }
    }

    fn instance_changed(&mut self, instance: &Instance, state: TaskState) {
        self.add("instance_changed_event", |_| {
            let fields = json!({ "condition": condition(state), "host": instance.host, "agentId": instance.agent_id });
            instance_fields(instance, fields)
        });
    }

    fn step_started(&mut self, deployment: &Deployment) {
        let step = deployment.progress.step();
        if step > 1 {
            self.add("deployment_step_success", |this| this.step_fields(deployment, step - 1));
        }
        self.add("deployment_info", |this| {
            let actions = deployment_json(this.view, deployment)["currentActions"].take();
            json!({ "plan": this.plan(deployment), "currentStep": { "actions": actions } })
        });
        let view = self.view;
        let started = deployment
            .targets
            .iter()
            .filter(|it| it.step_number == step && it.action != Action::Scale);
        for app in
            started.filter_map(|it| view.state.versions.get(&it.app)?.get(&deployment.version))
        {
            for check in &app.health_checks {
                self.add(
                    "add_health_check_event",
                    |_| json!({ "appId": app.id, "version": app.version, "healthCheck": check }),
                );
            }
        }
    }

    fn deployment_ended(&mut self, deployment: &Deployment, succeeded: bool) {
        let (of_step, of_deployment) = match succeeded {
            true => ("deployment_step_success", "deployment_success"),
            false => ("deployment_step_failure", "deployment_failed"),
        };
        let replaced = deployment.targets.iter().zip(&deployment.originals);
        for (target, original) in replaced.filter(|(it, _)| succeeded && it.action != Action::Scale)
        {
            let checks =
                self.view.state.definition_of(original).map_or(0, |app| app.health_checks.len());
            (0..checks).for_each(|_| {
                self.add("remove_health_check_event", |_| json!({ "appId": target.app }))
            });
            if target.action == Action::Stop {
                self.add("app_terminated_event", |_| json!({ "appId": target.app }));
            }
        }
        if !deployment.targets.is_empty() {
            self.add(of_step, |this| this.step_fields(deployment, deployment.progress.step()));
        }
        self.add(of_deployment, |this| {
            let mut fields = json!({ "id": deployment.id, "plan": this.plan(deployment) });
            if let Some(rollback) = this.view.state.rollbacks.get(&deployment.version) {
                fields["reason"] = json!(rollback.reason);
            }
            fields
        });
    }

    fn step_fields(&self, deployment: &Deployment, step: u32) -> Value {
        json!({ "plan": self.plan(deployment), "currentStep": deployment.step_json(step) })
    }

    fn plan(&self, deployment: &Deployment) -> Value {
        let mut plan = deployment.plan_json();
        plan["id"] = json!(deployment.id);
        plan["version"] = json!(deployment.version);
        if self.filter.full_plans {
            let state = &self.view.state;
            let before = deployment.originals.iter().filter_map(|o| state.definition_of(o));
            let after = deployment.targets.iter().filter_map(|t| state.apps.get(&t.app).cloned());
            plan["original"] = groups::root_group_with(self.view, before);
            plan["target"] = groups::root_group_with(self.view, after);
        }
        plan
    }
}

fn task_fields(instance: &Instance, mut fields: Value) -> Value {
    fields["appId"] = json!(instance.app);
    fields["instanceId"] = json!(instance.id);
    fields["taskId"] = json!(instance.task_id());
    fields["version"] = json!(instance.version);
    fields
}

fn instance_fields(instance: &Instance, mut fields: Value) -> Value {
    fields["instanceId"] = json!(instance.id);
    fields["runSpecId"] = json!(instance.app);
    fields["runSpecVersion"] = json!(instance.version);
    fields
}

fn status_fields(instance: &Instance, update: &StatusUpdate) -> Value {
    let addresses = match &update.addresses[..] {
        [] => &instance.task_addresses,
        _ => &update.addresses,
    };
    let addresses: Vec<Value> = addresses.iter().map(|a| address_json(a)).collect();
    json!({
        "slaveId": instance.agent_id,
        "taskId": update.task_id,
        "taskStatus": update.state,
        "message": update.message,
        "appId": instance.app,
        "host": instance.host,
        "ipAddresses": addresses,
        "ports": instance.ports,
        "version": instance.version,
    })
}

/// Marathon's name for the state of an instance.
pub fn condition(state: TaskState) -> &'static str {
    match state {
        TaskState::Staging => "Staging",
        TaskState::Starting => "Starting",
        TaskState::Running => "Running",
        TaskState::Killing => "Killing",
        TaskState::Killed => "Killed",
        TaskState::Finished => "Finished",
        TaskState::Failed => "Failed",
        TaskState::Error => "Error",
        TaskState::Dropped => "Dropped",
        TaskState::Unreachable => "Unreachable",
        TaskState::Unknown => "Unknown",
        _ => "Gone",
    }
}
