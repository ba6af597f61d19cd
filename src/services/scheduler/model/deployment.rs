use super::{AppDefinition, AppId, Group, GroupId, Progress, Release, Timestamp};
use mesoform_sharedmap::SharedSet;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What a deployment does to an app.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    #[serde(rename = "StartApplication")]
    Start,
    #[serde(rename = "ScaleApplication")]
    Scale,
    #[serde(rename = "RestartApplication")]
    Restart,
    #[serde(rename = "StopApplication")]
    Stop,
}

/// One app of a deployment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub app: AppId,
    pub action: Action,
    /// The step in which the app changes, which comes after the steps of its dependencies. Step 0
    /// starts immediately, and is used for deletions that nothing waits for. The field is stored under the name `order`.
    #[serde(default, rename = "order")]
    pub step_number: u32,
    #[serde(default, rename = "pod", skip_serializing_if = "std::ops::Not::not")]
    pub is_pod: bool,
    /// When the time for the app's deadline began, if that was in a replaced deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
}

impl Target {
    /// An action on this target in Marathon's JSON.
    fn action_json(&self, action: Action) -> Value {
        let action = match action {
            _ if !self.is_pod => return json!({ "action": action, "app": self.app }),
            Action::Start => "StartPod",
            Action::Scale => "ScalePod",
            Action::Restart => "RestartPod",
            Action::Stop => "StopPod",
        };
        json!({ "action": action, "pod": self.app })
    }
}

/// The state of an app before the deployment, for a rollback.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct OriginalApp {
    pub app: AppId,
    /// `None` if `version` is set, or if the app did not exist.
    pub definition: Option<Arc<AppDefinition>>,
    /// The version of the definition in the app's history. Set if the definitions are too large for
    /// the record of the deployment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<Timestamp>,
}

/// The state of an app before a deployment that a forced change has replaced, wholly or for this app.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InheritedApp {
    pub original: OriginalApp,
    /// What that deployment has left; `None`: it has removed the app. An app that is no target is
    /// not locked, and is only restored while it still has this configuration.
    pub config_version: Option<Timestamp>,
}

/// The record of a group before the deployment; `None` if it had none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OriginalGroup {
    pub id: GroupId,
    pub group: Option<Group>,
}

/// A release that has not ended, which Marathon calls a deployment. It locks its apps until it ends.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Deployment {
    pub id: String,
    pub version: Timestamp,
    pub targets: Vec<Target>,
    /// One for each target, in the same order.
    pub originals: Vec<OriginalApp>,
    /// A rollback prefers these to `originals`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inherited: Vec<InheritedApp>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups: Vec<OriginalGroup>,
    #[serde(flatten)]
    pub progress: Progress,
    #[serde(default, skip_serializing_if = "Release::is_empty")]
    pub release: Release,
}

/// Targets that change together, each with the action that the API shows.
type Step<'a> = Vec<(Action, &'a Target)>;

impl Deployment {
    pub fn may_have_deadline(&self) -> bool {
        !self.progress.is_rollback() && self.progress.canary_percent().is_none()
    }

    /// Whether the scheduler undoes it if it fails.
    pub fn is_undoable(&self) -> bool {
        self.release.is_all_or_nothing && !self.progress.is_rollback()
    }

    /// Whether it undoes a release that is all or nothing.
    pub fn is_undo(&self) -> bool {
        self.release.is_all_or_nothing && self.progress.is_rollback()
    }

    /// The state that the app `targets[target]` had before the deployment.
    pub fn original(&self, target: usize) -> Option<&OriginalApp> {
        self.originals.get(target)
    }

    /// The JSON of `/v2/deployments`; `unfinished` are apps that have not reached their goal yet.
    pub fn to_json(&self, unfinished: &SharedSet<AppId>) -> Value {
        let steps = self.steps();
        let affected = |pods: bool| -> Vec<&AppId> {
            self.targets.iter().filter(|t| t.is_pod == pods).map(|t| &t.app).collect()
        };
        let current = self.current_step(&steps, unfinished);
        let actions: Vec<Value> = steps
            .get(current)
            .into_iter()
            .flatten()
            .map(|(action, target)| {
                let mut action = target.action_json(*action);
                action["readinessCheckResults"] = json!([]);
                action
            })
            .collect();
        json!({
            "id": self.id,
            "version": self.version,
            "affectedApps": affected(false),
            "affectedPods": affected(true),
            "steps": Self::steps_json(&steps),
            "currentActions": actions,
            "currentStep": current + 1,
            "totalSteps": steps.len(),
        })
    }

    /// The JSON of a dry run, which only contains the steps.
    pub fn plan_json(&self) -> Value {
        json!({ "steps": Self::steps_json(&self.steps()) })
    }

    /// The JSON of the step with this [`Target::step_number`].
    pub fn step_json(&self, number: u32) -> Value {
        let has_number =
            |step: &Step<'_>| step.iter().any(|(_, target)| target.step_number == number);
        let step = self.steps().into_iter().rfind(has_number);
        Self::steps_json(step.as_slice()).pop().unwrap_or_default()
    }

    fn steps_json(steps: &[Step<'_>]) -> Vec<Value> {
        let action = |(action, target): &(Action, &Target)| target.action_json(*action);
        let step = |step: &Step<'_>| {
            let actions: Vec<Value> = step.iter().map(action).collect();
            json!({ "actions": actions })
        };
        steps.iter().map(step).collect()
    }

    /// Steps as in Marathon: first the apps that are stopped, then new apps (without instances, so
    /// that this step ends at once), then all others in the order of their dependencies.
    fn steps(&self) -> Vec<Step<'_>> {
        let with_action = |action: Action| -> Step<'_> {
            self.targets.iter().filter(|t| t.action == action).map(|t| (action, t)).collect()
        };
        let mut steps = vec![with_action(Action::Stop), with_action(Action::Start)];
        let changed = || self.targets.iter().filter(|t| t.action != Action::Stop);
        let orders: BTreeSet<u32> = changed().map(|t| t.step_number).collect();
        steps.extend(orders.into_iter().map(|order| {
            let targets = changed().filter(|t| t.step_number == order);
            let action = |t: &Target| match t.action {
                Action::Start => Action::Scale,
                action => action,
            };
            targets.map(|t| (action(t), t)).collect()
        }));
        steps.retain(|step| !step.is_empty());
        steps
    }

    /// The index of the latest step that has started and not ended. The step that stops apps does
    /// not delay other steps, so it is only shown when all other steps have ended.
    fn current_step(&self, steps: &[Step<'_>], unfinished: &SharedSet<AppId>) -> usize {
        let is_in_progress = |target: &Target| {
            target.step_number <= self.progress.step() && unfinished.contains_key(&target.app)
        };
        let last_with = |actions: &[Action]| {
            steps.iter().rposition(|step| {
                step.iter()
                    .any(|(action, target)| actions.contains(action) && is_in_progress(target))
            })
        };
        last_with(&[Action::Scale, Action::Restart])
            .or_else(|| last_with(&[Action::Stop]))
            .unwrap_or(steps.len().saturating_sub(1))
    }

    /// Whether the other apps wait until the removed ones have ended.
    pub fn removes_first(&self) -> bool {
        self.targets.iter().any(|it| it.action == Action::Stop && it.step_number > 0)
    }
}
