use super::resources::resources_json;
use super::tasks;
use crate::core::Core;
use crate::core::framework::Framework;
use crate::core::task::Task;
use mesoform_mesos::{FrameworkId, Resources};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Core {
    /// Mesos' `/frameworks`.
    pub fn frameworks_json(&self) -> Value {
        json!({
            "frameworks": self.framework_list(),
            "completed_frameworks": self.completed_json(),
            "unregistered_frameworks": [],
        })
    }

    /// Mesos' `/roles`. All roles have the same weight, and none has a quota.
    pub fn roles_json(&self) -> Value {
        let mut roles: BTreeMap<String, (BTreeSet<&str>, Resources)> = BTreeMap::new();
        for (id, framework) in &self.frameworks {
            let mut add = |role: &str, allocated: &Resources| {
                let (frameworks, resources) = roles.entry(role.to_owned()).or_default();
                frameworks.insert(id.as_str());
                resources.add(allocated);
            };
            let subscribed = framework.info.effective_roles();
            for role in &subscribed {
                add(role, &Resources::new());
            }
            // As in Mesos, a framework is also listed in a role that it has left, as long as it
            // holds resources of that role.
            let first_role = subscribed.first().map_or("*", String::as_str);
            for task in framework.tasks.values().filter(|task| task.holds_resources()) {
                add(task.role().unwrap_or(first_role), &task.resources);
            }
            for offer in framework.offers.iter().filter_map(|offer| self.offers.get(offer)) {
                add(&offer.role, &offer.resources);
            }
        }
        let render = |(name, (frameworks, resources)): (String, (BTreeSet<&str>, Resources))| {
            let resources = resources_json(&resources);
            json!({ "name": name, "weight": 1.0, "resources": resources, "frameworks": frameworks })
        };
        json!({ "roles": roles.into_iter().map(render).collect::<Vec<_>>() })
    }

    pub(super) fn framework_list(&self) -> Vec<Value> {
        self.frameworks.iter().map(|(id, framework)| self.framework_json(id, framework)).collect()
    }

    /// The removed frameworks. The master keeps only their ids, so their lists of tasks, offers and
    /// executors are empty. Clients expect these lists to be present.
    pub(super) fn completed_json(&self) -> Vec<Value> {
        let render = |id: &FrameworkId| {
            json!({
                "id": id.value,
                "name": "",
                "active": false,
                "tasks": [],
                "unreachable_tasks": [],
                "completed_tasks": [],
                "offers": [],
                "executors": [],
            })
        };
        self.completed.iter().map(render).collect()
    }

    fn framework_json(&self, id: &FrameworkId, framework: &Framework) -> Value {
        let info = &framework.info;
        let used = used(framework);
        let offered = self.offered(framework);
        let (unreachable, reachable): (Vec<_>, Vec<_>) =
            framework.tasks.values().partition(|t| t.unreachable);
        let tasks_json = |list: Vec<&Arc<Task>>| {
            list.into_iter().map(|t| tasks::render(id, t)).collect::<Vec<_>>()
        };
        let kinds: Vec<_> = info.capabilities.iter().map(|c| &c.kind).collect();
        // As in Mesos, frameworks that use the HTTP API have no `pid`. Clients fail to parse an
        // empty `pid`.
        let mut rendered = json!({
            "id": id.value,
            "name": info.name,
            "user": info.user,
            "hostname": info.hostname.as_deref().unwrap_or(""),
            "webui_url": info.webui_url.as_deref().unwrap_or(""),
            "principal": info.principal.as_deref().unwrap_or(""),
            "failover_timeout": info.failover_timeout.unwrap_or(0.0),
            "checkpoint": info.checkpoint.unwrap_or(false),
            "capabilities": kinds,
            "labels": info.labels.as_ref().map_or(json!([]), |l| json!(l.labels)),
            "active": framework.stream_id.is_some(),
            "connected": framework.stream_id.is_some(),
            "recovered": framework.recovered,
            "registered_time": framework.registered_at,
            "unregistered_time": 0.0,
            "resources": resources_json(&sum(&used, &offered)),
            "used_resources": resources_json(&used),
            "offered_resources": resources_json(&offered),
            "tasks": tasks_json(reachable),
            "unreachable_tasks": tasks_json(unreachable),
            "completed_tasks": tasks_json(framework.completed_tasks.iter().collect()),
            "offers": framework.offers.iter().map(|o| json!({ "id": o.value })).collect::<Vec<_>>(),
            "executors": [],
        });
        rendered["roles"] = json!(info.effective_roles());
        if let [role] = info.effective_roles().as_slice() {
            rendered["role"] = json!(role);
        }
        if let Some(time) = framework.reregistered_at {
            rendered["reregistered_time"] = json!(time);
        }
        rendered
    }

    /// The resources in the framework's open offers.
    fn offered(&self, framework: &Framework) -> Resources {
        let mut offered = Resources::new();
        for id in &framework.offers {
            if let Some(offer) = self.offers.get(id) {
                offered.add(&offer.resources);
            }
        }
        offered
    }
}

/// The resources of the framework's tasks. Ports of several agents are merged, so that a port that is used on two of
/// them is shown once, as in Mesos.
fn used(framework: &Framework) -> Resources {
    let mut used = Resources::new();
    for task in framework.tasks.values().filter(|t| t.holds_resources()) {
        used.add(&task.resources);
    }
    used
}

fn sum(a: &Resources, b: &Resources) -> Resources {
    let mut sum = a.clone();
    sum.add(b);
    sum
}
