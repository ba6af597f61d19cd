//! Permissions and limits of tasks on their hosts, and separation of the services' files.

use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Request, Rig, eventually};
use serde_json::{Value, json};

use crate::task_limits::tasks_stay_within_limits;

const TIMEOUT: Duration = Duration::from_secs(120);

/// Log files are rotated at 1 MiB.
const INVENTORY: &str =
    "[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n\n[all:vars]\nmesoform_task_log_size=1\n";

/// Tries to read and write files that tasks must not have access to, and serves the results on its port.
const LIST_ACCESS: &str = r#"
report() { echo "$1: $(shift; eval "$@" 2>&1 | tr '\n' ' ')"; }
try_to_write() { for dir in "$@"; do touch $dir/mine && echo $dir; done 2>/dev/null; }
mkdir www
{
    report user id -un
    report sandbox stat -c %U:%a .
    report settings ls -A /etc/mesoform
    report data find /var/lib/mesoform -mindepth 1 -maxdepth 2
    report tasks 'ls -A /var/lib/mesoform/agent/tasks | wc -l'
    report key cat /etc/mesoform/pki/master.key
    report sudo 'sudo -n id -un >/dev/null 2>&1 && echo root'
    report wrote try_to_write . .. /etc /usr /opt/mesoform /etc/mesoform /var/lib/mesoform /var/lib
} > www/index.html
exec busybox httpd -f -p $PORT0 -h www"#;

#[test]
fn tasks_are_confined_long() {
    let Some(rig) = Rig::with_binary("tasks_are_confined") else { return };
    // Needs `container_host`: on other test hosts, cgroups are read-only, so systemd cannot limit
    // tasks.
    let h1 = &rig.container_host("h1");
    h1.boot();
    let cluster = &rig.cluster(INVENTORY);
    cluster.up().expect_success().expect_no_output("warning");
    every_service_has_its_own_user(h1);
    check_unit_exposure(h1);

    let default_user = accessible_resources(&rig, cluster, "/look", json!({}));
    let hidden = "settings: \ndata: /var/lib/mesoform/agent /var/lib/mesoform/agent/tasks \n\
                  tasks: 1 \nkey: cat: /etc/mesoform/pki/master.key: No such file or directory \n";
    assert_eq!(
        default_user,
        format!("user: mesoform-task \nsandbox: mesoform-task:750 \n{hidden}sudo: \nwrote: . \n")
    );
    // An app can select another user. `admin` may use sudo on the host, but not in a task.
    let admin = accessible_resources(&rig, cluster, "/admin", json!({ "user": "admin" }));
    assert_eq!(admin, format!("user: admin \nsandbox: admin:750 \n{hidden}sudo: \nwrote: . \n"));
    let root = accessible_resources(&rig, cluster, "/root", json!({ "user": "root" }));
    assert!(root.starts_with("user: root \nsandbox: root:750 \n"), "{root}");
    assert!(root.contains(hidden), "{root}");

    volumes_do_not_lead_to_hidden_files(&rig, cluster, h1);
    an_image_waits_for_an_engine(cluster);
    an_unknown_user_is_reported(cluster);
    output_is_bounded(cluster, h1);
    tasks_stay_within_limits(&rig, cluster, h1, &Value::Null);
    root_for_all_tasks_prints_a_warning(&rig, cluster);
}

/// The host has neither Docker nor Podman.
fn an_image_waits_for_an_engine(cluster: &Cluster<'_>) {
    let container = json!({ "type": "DOCKER", "docker": { "image": "nginx" } });
    let app = cluster.create_app("/image", &json!({ "container": container }));
    let reason = "no agent can run container images";
    app.expect("the queue says why the app waits", |_| {
        cluster.call_api("GET", "/v2/queue", None).body.contains(reason).then_some(())
    });
    cluster.status().expect_output(reason);
    app.remove();
}

fn every_service_has_its_own_user(host: &Host) {
    let who = "for service in quorum master scheduler agent; do
        pid=$(systemctl show --value -p MainPID mesoform-$service)
        stat -c \"$service %U\" /proc/$pid
        stat -c '%U:%G %a' /etc/mesoform/pki/$service.key /var/lib/mesoform/$service | xargs
    done";
    assert_eq!(
        host.run(who).expect_success().text(),
        "quorum mesoform-quorum\n\
         mesoform-quorum:mesoform-quorum 600 mesoform-quorum:mesoform-quorum 700\n\
         master mesoform-master\n\
         mesoform-master:mesoform-master 600 mesoform-master:mesoform-master 700\n\
         scheduler mesoform-scheduler\n\
         mesoform-scheduler:mesoform-scheduler 600 mesoform-scheduler:mesoform-scheduler 700\n\
         agent root\n\
         root:root 600 root:root 711"
    );
}

/// Uses the exposure levels of `systemd-analyze security`, from 0 (safe) to 100.
fn check_unit_exposure(host: &Host) {
    let verify = "systemd-analyze verify --man=no /etc/systemd/system/mesoform-*.service";
    assert_eq!(host.run(verify).expect_success().text(), "");
    for (service, max_exposure) in
        [("quorum", 20), ("master", 20), ("scheduler", 20), ("agent", 50)]
    {
        let unit = format!("mesoform-{service}.service");
        host.run(&format!("systemd-analyze security --threshold={max_exposure} {unit}"))
            .expect_success();
    }
}

/// Uses apps without a container image, which can also have volumes.
fn volumes_do_not_lead_to_hidden_files(rig: &Rig, cluster: &Cluster<'_>, host: &Host) {
    host.run(
        "install -d -m 777 /srv/given && echo given >/srv/given/word && ln -s /etc/mesoform /home/admin/settings",
    )
    .expect_success();
    let container = |host_path: &str| {
        let given = json!({ "containerPath": "given", "hostPath": host_path, "mode": "RO" });
        let data = json!({ "containerPath": "data", "hostPath": "data", "mode": "RW" });
        json!({ "container": { "type": "MESOS", "volumes": [given, data] } })
    };
    let cmd = "mkdir www; { cat given/word; touch given/mine || echo read-only; touch data/mine; ls data; } \
               >www/index.html 2>/dev/null; exec busybox httpd -f -p $PORT0 -h www";
    let output = served_page(rig, cluster, "/volumes", cmd, container("/srv/given"));
    assert_eq!(output, "given\nread-only\nmine\n");
    // Home folders are hidden from the agent, so it cannot see that the path is a symlink.
    create(cluster, "/link", cmd, container("/home/admin/settings"))
        .expect_failure("must not access /etc/mesoform");
    for id in ["/volumes", "/link"] {
        cluster.app(id).remove();
    }
}

/// What a task with `overrides` in its definition can access.
fn accessible_resources(rig: &Rig, cluster: &Cluster<'_>, id: &str, overrides: Value) -> String {
    served_page(rig, cluster, id, LIST_ACCESS, overrides)
}

/// The page that an app with one instance serves.
fn served_page(rig: &Rig, cluster: &Cluster<'_>, id: &str, cmd: &str, overrides: Value) -> String {
    let app = create(cluster, id, cmd, overrides);
    app.expect("the task serves its output", |app| {
        let task = app.tasks().pop()?;
        let answer = rig.http(&Request::get(&format!("http://{}/", task.address)));
        answer.ok().then_some(answer.body)
    })
}

fn create<'a>(cluster: &'a Cluster<'_>, id: &str, cmd: &str, overrides: Value) -> App<'a> {
    let mut definition = json!({ "id": id, "instances": 1, "cpus": 0.1, "mem": 32, "cmd": cmd });
    let fields = definition.as_object_mut().unwrap();
    fields.extend(overrides.as_object().unwrap().clone());
    cluster.call_api("POST", "/v2/apps", Some(&definition.to_string())).expect_status(201);
    cluster.app(id)
}

fn an_unknown_user_is_reported(cluster: &Cluster<'_>) {
    let app = create(cluster, "/stranger", "sleep 1000", json!({ "user": "stranger" }));
    let failure = app.expect("the failure of the task is reported", |app| {
        let failure = app.state()["lastTaskFailure"].take();
        failure["message"].is_string().then_some(failure)
    });
    assert_eq!(failure["state"], "TASK_FAILED");
    assert_eq!(failure["message"], "there is no user 'stranger' on this host");
    app.remove();
}

fn output_is_bounded(cluster: &Cluster<'_>, host: &Host) {
    let app = create(cluster, "/talks", "seq 1 400000; echo done >&2; exec sleep 1000", json!({}));
    let sizes = "cd $(dirname $(grep -l done /var/lib/mesoform/agent/tasks/*/sandbox/stderr)) &&
                 stat -c '%n %U' stdout* && cat stdout.2 stdout.1 stdout | sha256sum &&
                 seq 1 400000 | sha256sum && find . -size +1024k";
    let output = app.expect("the task has written its output", |_| {
        let found = host.run(sizes);
        let lines: Vec<String> = found.text().lines().map(str::to_owned).collect();
        (found.success() && lines.get(3) == lines.get(4)).then_some(lines)
    });
    let names = ["stdout", "stdout.1", "stdout.2"].map(|name| format!("{name} mesoform-task"));
    assert_eq!(output[..3], names);
    assert_eq!(output.len(), 5, "a log file exceeds its maximum size: {output:?}");
}

fn root_for_all_tasks_prints_a_warning(rig: &Rig, cluster: &Cluster<'_>) {
    let root = ["-e", "mesoform_task_user=root"];
    let warning = "tasks run as root (mesoform_task_user=root)";
    cluster.run(&[&["up"][..], &root].concat()).expect_success().expect_output(warning);
    eventually("the status is healthy, with a warning", TIMEOUT, || {
        let status = cluster.run(&[&["status"][..], &root].concat());
        status.success() && status.has_output(warning)
    });
    let all = accessible_resources(rig, cluster, "/all", json!({}));
    assert!(all.starts_with("user: root \n"), "{all}");

    for args in [&["up"][..], &["up", "--check"]] {
        let unknown = cluster.run(&[args, &["-e", "mesoform_task_user=stranger"]].concat());
        unknown.expect_refused().expect_output("the user \"stranger\" for tasks");
    }
    cluster.up().expect_success().expect_no_output("warning");
}
