//! A cluster on local machines: `mesoform vagrant`, with `--backend nspawn` and with libvirt.

use std::env::var;
use std::net::Ipv4Addr;
use std::process::Command;
use std::time::Duration;

use mesoform_tests::{App, MachineLoad, Request, Rig, Run, eventually};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(240);
/// The longest time from an existing base image to a running cluster, on an idle machine.
const MAX_START: Duration = Duration::from_secs(15);
/// Extra time for a busy test machine. It is multiplied by the fraction of time in which processes
/// wait for a CPU or a disk, and added to `MAX_START`.
const MAX_LOAD_DELAY: Duration = Duration::from_secs(45);
const CURL_CANNOT_CONNECT: i32 = 7;

#[test]
fn local_machines() {
    let Some(rig) = Rig::new("local_machines") else { return };
    let vagrant = |words: &[&str]| rig.mesoform(&[&["vagrant"][..], words].concat());
    let (image, binary) = (rig.machine_image().display().to_string(), var("MESOFORM_BIN").unwrap());
    let log = "MESOFORM_LOG=mesoform_machines=debug";
    let words = [log, &binary, "vagrant", "--backend", "nspawn", "--image", &image];
    let (network, load) = (host_network(&rig), MachineLoad::measure());
    let up = rig.run("env", &words).expect_success();
    let limit = MAX_START + MAX_LOAD_DELAY.mul_f64(load.busy_fraction());
    // The output has the time of each step.
    println!("{}three machines with their cluster: {:.1?}", up.stderr, up.took);
    assert!(up.took < limit, "{:?}, not {limit:?}", up.took);
    up.expect_output("the cluster \"vagrant\" is running").expect_output("vagrant --internet");

    // The registry is outside of the machines' network.
    let registry = rig.start_registry();
    let url = format!("http://{}/v2/", registry.address());
    let ask_registry = || vagrant(&["ssh", "node1", "curl", "-sS", "--max-time", "20", &url]);
    ask_registry().expect_code(CURL_CANNOT_CONNECT);
    let variables = rig.dir().join("vagrant/group_vars");
    std::fs::create_dir(&variables).unwrap();
    let registries = format!("mesoform_docker_registries: {}\n", registry.address());
    std::fs::write(variables.join("all.yml"), registries).unwrap();
    vagrant(&["--internet"]).expect_success();
    assert_eq!(host_network(&rig), network);

    let machines = addresses(&rig);
    assert_eq!(machines.len(), 3, "{machines:?}");
    let mut app = App::web_in_container("/web", 3);
    app["container"]["docker"]["image"] =
        json!(format!("{}/example/webapp:v1", registry.address()));
    let apps = format!("https://{}:8080/v2/apps", machines[0].1);
    rig.http(&authenticated_request(&rig, "POST", &apps).body(&app.to_string())).expect_status(201);
    let answers = || count_answering(&rig, &apps, &machines) == 3;
    eventually("three instances answer", TIMEOUT, answers);
    rig.log("an app in containers answers");

    vagrant(&["up"]).expect_success().expect_output("0 changes on 3 hosts");
    // Other commands find the generated inventory without `-i`.
    let is_well = || rig.mesoform(&["status"]).has_output("all is well");
    eventually("the cluster is healthy", TIMEOUT, is_well);
    let restart = rig.mesoform(&["restart", "zookeeper-equivalent"]).expect_success();
    restart.expect_output("using vagrant/hosts.ini");
    eventually("the cluster is healthy after the restart", TIMEOUT, is_well);
    eventually("three instances answer after the restart", TIMEOUT, answers);
    rig.log("the quorum was restarted");

    // Simulates a power cut. The result is ignored, since the SSH connection breaks.
    vagrant(&["ssh", "node3", "poweroff", "-ff"]);
    eventually("node3 is off", TIMEOUT, || {
        state(&vagrant(&["status", "-o", "json"]), "node3") == "off"
    });
    vagrant(&["up"]).expect_success();
    rig.log("a machine was off, and runs");
    assert_eq!(vagrant(&["ssh", "node3", "hostname"]).expect_success().text(), "node3");
    let connections = rig.run("ss", &["-Htnp", "dport", "22"]).expect_success();
    assert!(!connections.text().contains("slirp4netns"), "{}", connections.text());
    eventually("three instances answer again", TIMEOUT, answers);
    rig.log("the app is complete again");

    vagrant(&["halt"]).expect_success();
    vagrant(&["status"]).expect_success().expect_output("`mesoform vagrant up` starts them");
    std::fs::remove_dir_all(rig.dir().join("vagrant/.nspawn/machines/node2")).unwrap();
    vagrant(&["up"]).expect_success();
    eventually("three instances respond after all machines were restarted", TIMEOUT, answers);
    rig.log("all machines were off, one lost its disk, and the cluster is back");

    ask_registry().expect_success();
    vagrant(&["--internet=false"]).expect_success();
    ask_registry().expect_code(CURL_CANNOT_CONNECT);
    // `destroy` must also end the gateway.
    vagrant(&["--internet"]).expect_success();
    std::fs::remove_dir_all(variables).unwrap();

    vagrant(&["up", "--count", "2"]).expect_refused().expect_output("--count");
    let id = site_id(&rig);
    vagrant(&["destroy", "--yes"]).expect_success();
    assert!(!rig.dir().join("vagrant").exists());
    let left = format!(
        "ls /run/netns | grep {id}; ip -o link | grep {id}; grep {id} /proc/mounts; \
         find /sys/fs/cgroup -maxdepth 2 -name '*{id}*'; pgrep -af {id} | grep -v pgrep"
    );
    // `pgrep` also finds this shell, whose command line contains the id.
    let left = rig.run("sh", &["-c", &left]);
    let left = left.text().lines().filter(|line| !line.contains("ls /run/netns"));
    assert_eq!(left.collect::<Vec<_>>(), Vec::<&str>::new());
    rig.log("nothing is left");
}

/// The script has the steps, since it shares the setup of libvirt with `tests/run --vagrant`.
#[test]
fn virtual_machine_from_a_cloud_image_long() {
    let Some(_rig) = Rig::new("virtual_machine_from_a_cloud_image_long") else { return };
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/rig/vagrant");
    let status = Command::new(script).arg("cloud-image").status().unwrap();
    assert!(status.success(), "{script}: {status}");
}

/// Routes, firewall and name resolution of the operator's machine, without its interface to the local machines.
fn host_network(rig: &Rig) -> Vec<String> {
    let print = "ip route; ip rule; iptables-save | grep ^-; cat /proc/sys/net/ipv4/ip_forward /etc/resolv.conf";
    let printed = rig.run("sh", &["-c", print]).expect_success();
    let lines = printed.text().lines().filter(|line| !line.contains(" dev mf-"));
    lines.map(str::to_owned).collect()
}

/// The id that `mesoform vagrant` puts into the names of the machines, networks and other objects
/// that it creates outside of its folder `vagrant`.
fn site_id(rig: &Rig) -> String {
    let text = std::fs::read_to_string(rig.dir().join("vagrant/machines.json")).unwrap();
    let options: Value = serde_json::from_str(&text).unwrap();
    options["site"]["id"].as_str().unwrap().to_owned()
}

/// The machines' names and addresses.
fn addresses(rig: &Rig) -> Vec<(String, Ipv4Addr)> {
    let inventory = std::fs::read_to_string(rig.dir().join("vagrant/hosts.ini")).unwrap();
    let machine = |line: &str| {
        let (name, rest) = line.split_once(" mesoform_address=")?;
        Some((name.to_owned(), rest.split(' ').next()?.parse().ok()?))
    };
    inventory.lines().filter_map(machine).collect()
}

fn authenticated_request(rig: &Rig, method: &str, url: &str) -> Request {
    let state = rig.dir().join("vagrant/.mesoform/vagrant");
    let text = std::fs::read_to_string(state.join("admin.yml")).unwrap();
    let password = text.lines().find_map(|line| line.strip_prefix("password:")).unwrap();
    let credentials = format!("admin:{}", password.trim().trim_matches(['"', '\'']));
    Request::new(method, url).ca(&state.join("ca.crt")).credentials(&credentials)
}

/// How many instances serve their own id.
fn count_answering(rig: &Rig, apps: &str, machines: &[(String, Ipv4Addr)]) -> usize {
    let tasks = rig.http(&authenticated_request(rig, "GET", &format!("{apps}/web/tasks")));
    let tasks: Value = serde_json::from_str(&tasks.body).unwrap_or_default();
    let answers = |task: &&Value| {
        let (host, port) = (task["host"].as_str().unwrap_or_default(), &task["ports"][0]);
        let address =
            machines.iter().find(|(name, address)| name == host || address.to_string() == host);
        let Some((_, address)) = address else { return false };
        let page =
            Request::get(&format!("http://{address}:{port}/")).within(Duration::from_secs(3));
        rig.http(&page).body.trim() == task["id"]
    };
    tasks["tasks"].as_array().into_iter().flatten().filter(answers).count()
}

fn state(status: &Run, machine: &str) -> String {
    let lines = status.stdout.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let found = lines.into_iter().find(|line| line["name"] == machine);
    found.map(|line| line["state"].as_str().unwrap_or_default().to_owned()).unwrap_or_default()
}
