//! Frameworks and tools that were written for Mesos share the cluster with apps.

use std::path::Path;
use std::time::Duration;

use mesoform_skip::installed_by;
use mesoform_tests::{Request, Rig, Running, User, eventually};
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(300);
const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/oracles/mesos");
const SECRET: &str = "correct-horse";
/// A busy machine must not cause an election or rescind offers, since these frameworks expect neither.
const VARIABLES: &str = "mesoform_cpus=4 mesoform_mem=4096 mesoform_leadership_ttl_ms=60000 mesoform_agent_ping_ms=60000";
const LOCAL_MASTER: &str = "127.0.0.1:5050";

#[test]
fn frameworks_run() {
    let Some(python) = installed_by("libmesos.sh") else { return };
    let Some(package) = installed_by("mesos_framework.sh") else { return };
    let Some(rig) = Rig::new("frameworks_run") else { return };
    let user = User::new(&rig);
    user.run(&format!("umask 077; echo batch {SECRET} >principals")).expect_success();
    let mut cluster = user.start_local_cluster(&format!(
        "--data-dir data -e mesoform_libmesos_credentials=principals -e '{VARIABLES}'"
    ));
    cluster.expect_up();
    start_app(&rig);

    rig.log("libmesos");
    let driver = |secret| start_driver(&rig, &python, "127.0.0.1", &[LOCAL_MASTER, secret]);
    let [anonymous, wrong, right] = ["", "wrong", SECRET].map(driver);
    anonymous.wait(LIMIT).expect_output("error: The framework is not authenticated");
    wrong.wait(LIMIT).expect_output("error: Master refused authentication");
    expect_tasks(right);
    eventually("the ended framework is shown with its tasks", LIMIT, || {
        ended_tasks(&rig, "driver") == 3
    });

    rig.log("npm's mesos-framework");
    rig.run("node", &[&format!("{SCRIPTS}/framework.js"), text(&package), text(rig.dir())])
        .expect_success()
        .expect_output("TASK_FINISHED");

    rig.log("protobuf, and the operator API");
    rig.run(text(&python), &[&format!("{SCRIPTS}/http_apis.py")]).expect_success();
    eventually("the app runs again after the maintenance", LIMIT, || {
        app(&rig)["tasksRunning"] == 1
    });

    rig.log("a framework that keeps its offers");
    let subscribe = json!({"type": "SUBSCRIBE", "subscribe": {"framework_info": {"user": "", "name": "keeper"}}});
    let url = format!("http://{LOCAL_MASTER}/api/v1/scheduler");
    let _keeper =
        rig.start("curl", &["-sN", "--noproxy", "*", "--json", &subscribe.to_string(), &url]);
    eventually("status names it", LIMIT, || {
        user.run("./mesoform status --data-dir data").has_output("the framework keeper")
    });
}

#[test]
fn custom_executors_run_long() {
    let Some(python) = installed_by("libmesos.sh") else { return };
    let Some(with_drivers) = installed_by("executors.sh") else { return };
    let Some(rig) = Rig::new("custom_executors_run") else { return };
    // As root, who can read the Pythons.
    let data = rig.dir().join("data");
    let cluster = rig.start_mesoform(&["up", "--data-dir", text(&data), "-e", VARIABLES]);
    start_app(&rig);
    let arguments = [LOCAL_MASTER, SECRET, "drivers", text(&with_drivers), text(&python)];
    let framework = start_with_executors(&rig, &python, "127.0.0.1", &arguments);
    let shell = |script| rig.run("sh", &["-c", script, text(&data)]);
    shell(r#"curl -s --noproxy '*' "$(ss -Hltn src 127.0.0.51 | awk '{ print $4 }')/state""#)
        .expect_output("Only the processes of custom executors may use this port");
    // The rig's network has no other agent.
    shell("kill -9 $(ss -Hltnp sport 5051 | grep -oP 'pid=\\K[0-9]+')").expect_success();
    framework.wait(LIMIT).expect_output("all as expected");
    eventually("the idle executors are shut down with their framework", LIMIT, || {
        let agents = rig.http(&Request::get(&format!("http://{LOCAL_MASTER}/slaves"))).json();
        agents["slaves"][0]["used_resources"]["cpus"] == 0.1
    });
    shell(r#"find "$0" -name was-shut-down | wc -l"#).expect_output("3");
    cluster.interrupt();
    cluster.wait(LIMIT).expect_success();
}

#[test]
fn custom_executors_grow_with_their_tasks_long() {
    let Some(python) = installed_by("libmesos.sh") else { return };
    let Some(rig) = Rig::with_binary("custom_executors_grow") else { return };
    let [host] = rig.docker_hosts(["h1"]);
    host.run(
        "programs=$(which bash base64 cat dd head sleep) &&
        tar ch $programs $(ldd $programs | grep -o '/lib[^ ]*' | sort -u) | docker import - with-bash:1",
    ).expect_success();
    let file = rig.dir().join("principals");
    rig.run("sh", &["-c", &format!("umask 077; echo batch {SECRET} >\"$0\""), text(&file)])
        .expect_success();
    let cluster = rig.cluster(&format!(
        "[masters]\nh1\n[agents]\nh1\n[all:vars]\nmesoform_libmesos_credentials={}\n",
        file.display()
    ));
    cluster.up().expect_success();
    let (address, master) =
        (rig.operator_address().to_string(), format!("{}:5058", host.address()));
    let framework = start_with_executors(&rig, &python, &address, &[&master, SECRET, "limits"]);
    host.run("docker inspect -f '{{.HostConfig.CpuShares}}' $(docker ps -q)").expect_output("204");
    host.run("systemctl restart mesoform-agent").expect_success();
    framework.wait(LIMIT).expect_output("all as expected");
}

#[test]
fn toil_finishes_a_workflow_long() {
    let Some(python) = installed_by("toil.sh") else { return };
    let Some(rig) = Rig::new("toil_finishes_a_workflow") else { return };
    // Puts Toil's executor into the PATH of the agent.
    std::os::unix::fs::symlink(python.parent().unwrap(), rig.dir().join("bin")).unwrap();
    let cluster =
        rig.start_mesoform(&["up", "--data-dir", text(&rig.dir().join("data")), "-e", VARIABLES]);
    start_app(&rig);
    let script = r#"mkdir "$1/flow" && cd "$1/flow" && cp "$2/toil_workflow.py" . && "$0" toil_workflow.py file:store \
        --batchSystem mesos --mesosEndpoint 127.0.0.1:5050 --defaultMemory 500M --defaultDisk 10M --retryCount 0"#;
    let workflow = rig.start("sh", &["-c", script, text(&python), text(rig.dir()), SCRIPTS]);
    workflow.wait(LIMIT).expect_success().expect_output("sum of squares: 14");
    eventually("Toil has ended, and its jobs were tasks", LIMIT, || ended_tasks(&rig, "toil") >= 5);
    cluster.interrupt();
    cluster.wait(LIMIT).expect_success();
}

#[test]
fn spark_runs_beside_an_app_long() {
    let Some(python) = installed_by("libmesos.sh") else { return };
    let Some(spark) = installed_by("spark.sh") else { return };
    let Some(rig) = Rig::new("spark_runs_beside_an_app") else { return };
    // As root, since Spark needs a user with a name.
    let cluster =
        rig.start_mesoform(&["up", "--data-dir", text(&rig.dir().join("data")), "-e", VARIABLES]);
    start_app(&rig);
    let task_before = app(&rig)["tasks"][0]["id"].clone();
    let script = r#"cd "$2" && ln -s "$1" spark &&
        javac -proc:none -cp 'spark/jars/*' -d classes "$3"/*.java && jar cf job.jar -C classes . &&
        SPARK_HOME=$2/spark SPARK_LOCAL_IP=127.0.0.1 LIBPROCESS_IP=127.0.0.1 BRIDGE=$3/bridge.py BRIDGE_PYTHON=$4 \
        spark/bin/spark-submit --master mesos://127.0.0.1:5050 --name spark --class SparkJob --driver-class-path job.jar \
            -c spark.cores.max=1 -c spark.ui.enabled=false -c spark.executorEnv.SPARK_LOCAL_IP=127.0.0.1 \
            -c spark.executorEnv.SPARK_HOME="$2/spark" job.jar"#;
    let job = rig
        .start("sh", &["-c", script, "sh", text(&spark), text(rig.dir()), SCRIPTS, text(&python)]);
    job.wait(LIMIT).expect_success().expect_output("distinct numbers: 3");
    eventually("Spark has ended, and had one task", LIMIT, || ended_tasks(&rig, "spark") == 1);
    assert_eq!(app(&rig)["tasks"][0]["id"], task_before);
    cluster.interrupt();
    cluster.wait(LIMIT).expect_success();
}

#[test]
fn a_driver_follows_the_leader_through_zookeeper_long() {
    let Some(python) = installed_by("libmesos.sh") else { return };
    let Some(spark) = installed_by("spark.sh") else { return };
    let Some(rig) = Rig::with_binary("a_driver_follows_the_leader") else { return };
    let (jars, data) = (spark.join("jars/*"), rig.dir().join("zookeeper"));
    let server = "org.apache.zookeeper.server.ZooKeeperServerMain";
    let _zookeeper = rig.start_on_port(
        2181,
        "java",
        &["-Dzookeeper.admin.enableServer=false", "-cp", text(&jars), server, "2181", text(&data)],
    );
    let (hosts, address) = (rig.hosts(["h1", "h2"]), rig.operator_address().to_string());
    let (url, file) = (format!("zk://{address}:2181/test/mesos"), rig.dir().join("principals"));
    rig.run("sh", &["-c", &format!("umask 077; echo batch {SECRET} >\"$0\""), text(&file)])
        .expect_success();
    let cluster = rig.cluster(&format!(
        "[quorum]\nh1\n[masters]\nh1\nh2\n[agents]\nh1\n[all:vars]\nmesoform_zookeeper={url}\n\
         mesoform_libmesos_credentials={}\n",
        file.display()
    ));
    cluster.up().expect_success().expect_no_output(SECRET);
    hosts[0].run("stat -c %a /etc/mesoform/pki/master-libmesos").expect_output("600");

    let driver = start_driver(&rig, &python, &address, &[&url, SECRET, "failover"]);
    eventually("the tasks have started", LIMIT, || {
        ["long TASK_RUNNING", "good TASK_FINISHED", "bad TASK_FAILED"]
            .iter()
            .all(|it| driver.stdout().contains(it))
    });
    let get =
        |host: usize, path| cluster.send(&cluster.request("GET", &hosts[host], 5050, path)).json();
    let leader = usize::from(get(1, "/mesoform/status")["leading"] == true);
    let weights = json!([{"role": "batch", "weight": 2.0}]);
    cluster
        .send(&cluster.request("PUT", &hosts[leader], 5050, "/weights").body(&weights.to_string()))
        .expect_status(200);
    hosts[leader].service("master").stop();
    expect_tasks(driver);
    assert_eq!(get(1 - leader, "/weights"), weights);
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

fn start_app(rig: &Rig) {
    eventually("a scheduler leads", LIMIT, || {
        rig.http(&Request::get("http://127.0.0.1:8080/v2/queue")).ok()
    });
    let definition = r#"{"id": "/app", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 16}"#;
    rig.http(&Request::new("POST", "http://127.0.0.1:8080/v2/apps").body(definition))
        .expect_status(201);
    eventually("the app runs", LIMIT, || app(rig)["tasksRunning"] == 1);
}

fn app(rig: &Rig) -> Value {
    rig.http(&Request::get("http://127.0.0.1:8080/v2/apps/app")).json()["app"].take()
}

fn ended_tasks(rig: &Rig, name: &str) -> usize {
    let all = rig.http(&Request::get(&format!("http://{LOCAL_MASTER}/frameworks"))).json();
    let ended =
        all["completed_frameworks"].as_array().unwrap().iter().filter(|it| it["name"] == name);
    ended.map(|it| it["completed_tasks"].as_array().unwrap().len()).sum()
}

fn start_driver(rig: &Rig, python: &Path, address: &str, arguments: &[&str]) -> Running {
    let (variable, script) = (format!("LIBPROCESS_IP={address}"), format!("{SCRIPTS}/driver.py"));
    rig.start("env", &[&[variable.as_str(), text(python), &script], arguments].concat())
}

/// Returns when the framework waits for a restart of the agent.
fn start_with_executors(rig: &Rig, python: &Path, address: &str, arguments: &[&str]) -> Running {
    let (variable, script) =
        (format!("LIBPROCESS_IP={address}"), format!("{SCRIPTS}/with_executors.py"));
    let framework =
        rig.start("env", &[&[variable.as_str(), text(python), &script], arguments].concat());
    eventually("the executors run their tasks", LIMIT, || {
        let output = framework.stdout();
        assert!(!output.contains("TASK_FAILED"), "{output}");
        output.contains("restart the agent")
    });
    framework
}

fn expect_tasks(driver: Running) {
    driver
        .wait(LIMIT)
        .expect_output("registered with 1.11.0")
        .expect_output("good TASK_FINISHED")
        .expect_output("bad TASK_FAILED: Command exited with status 3")
        .expect_output("long TASK_KILLED")
        .expect_output("DRIVER_STOPPED");
}
