//! What release 0.2.0 accepts and answers, and Mesos and Marathon do not.

use mesoform_tests::{Cluster, Host, Run, eventually};
use serde_json::{Value, json};

use super::{Mesoform, TIMEOUT, Workload, get};

pub struct LenientApps<'a> {
    pub hosts: &'a [Host; 3],
}

impl Workload for LenientApps<'_> {
    fn variables(&self) -> String {
        "mesoform_attributes=os:22.10\n".into()
    }

    fn create(&self, cluster: &Cluster<'_>, _: Mesoform<'_>) {
        let constraints = json!([["os", "LIKE", r"22\.10"], ["os", "CLUSTER"]]);
        let labels = json!({ "MARATHON_SINGLE_INSTANCE_APP": "true" });
        for (id, field, value) in
            [("/placed", "constraints", constraints), ("/single", "labels", labels)]
        {
            let definition = json!({ "cmd": "exec sleep 10000", "instances": 2, field: value });
            cluster.create_app(id, &definition).expect_running(2);
        }
    }

    fn check(&self, cluster: &Cluster<'_>, up: Run) {
        up.expect_output("/single");
        // The new task must join one that the release has placed.
        let placed = cluster.app("/placed");
        let killed = placed.expect_running(2).remove(0);
        let path = format!("/v2/apps/placed/tasks/{}", killed.id);
        cluster.call_api("DELETE", &path, None).expect_status(200);
        placed.expect("the task is replaced", |app| {
            Some(app.tasks()).filter(|tasks| tasks.len() == 2 && !tasks.contains(&killed))
        });
        self.short_tasks_hide_no_running_one(cluster);
    }

    fn check_after_changes(&self, cluster: &Cluster<'_>) {
        let mut root = get(cluster, "/v2/groups");
        // With a version, the request would be a rollback.
        root.as_object_mut().unwrap().remove("version");
        cluster
            .call_api("PUT", "/v2/groups?force=true", Some(&root.to_string()))
            .expect_status(200);
    }
}

impl LenientApps<'_> {
    fn short_tasks_hide_no_running_one(&self, cluster: &Cluster<'_>) {
        let ids = |path: &str| -> Vec<Value> {
            let answers =
                self.hosts.iter().map(|it| cluster.send(&cluster.request("GET", it, 5050, path)));
            let tasks =
                answers.filter(|it| it.ok()).find_map(|it| it.json()["tasks"].as_array().cloned());
            tasks.into_iter().flatten().map(|mut task| task["id"].take()).collect()
        };
        let running = cluster.app("/placed").expect_running(2);
        let short = json!({ "cmd": "true", "cpus": 0.01, "instances": 10, "backoffSeconds": 0 });
        let short = cluster.create_app("/short", &short);
        eventually("short tasks fill the first page", TIMEOUT * 2, || {
            ids("/tasks?limit=100").iter().filter(|id| id.to_string().contains("short.")).count()
                == 100
        });
        short.remove();
        eventually("/tasks has the running tasks", TIMEOUT, || {
            let listed = ids("/tasks");
            running.iter().all(|task| listed.contains(&json!(task.id)))
        });
    }
}
