//! Playbooks run on hosts without Python, on all hosts at once or on one host at a time, and stop
//! where they should.

use std::fs;
use std::time::Duration;

use mesoform_tests::{Host, Rig, eventually};

const BASELINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/baseline.yml");

/// A rolling play that needs files and lookups from the operator's machine. It fails on the host
/// that the variable `bad` names.
const ROLLING: &str = "\
- hosts: web
  serial: 1
  max_fail_percentage: 0
  gather_facts: false
  become: true
  tasks:
    - copy: {src: page.html, dest: /srv/page.html}
    - command: test {{ inventory_hostname }} != {{ bad }}
      changed_when: false
    - script: tool.sh
    - fetch: {src: /etc/hostname, dest: '{{ playbook_dir }}/fetched/', flat: false}
    - shell: echo {{ lookup('file', 'page.html') }} of {{ hostvars[groups.web[0]].role }} >>/srv/log
- hosts: web
  gather_facts: false
  tasks:
    - command: touch /tmp/second
";

/// A playbook whose first task blocks until `/tmp/go` exists.
const BLOCKING_PLAYBOOK: &str = "\
- hosts: web
  gather_facts: false
  strategy: free
  tasks:
    - shell: touch /tmp/begun; until test -e /tmp/go; do sleep 0.1; done
    - command: touch /tmp/next
";

/// A playbook that starts a container, which serves its environment variables over HTTP.
const SITE: &str = "\
- hosts: web
  gather_facts: false
  become: true
  tasks:
    - iptables: {chain: INPUT, protocol: tcp, destination_port: 8080, jump: ACCEPT, comment: site}
    - docker_network: {name: inner, ipam_config: [{subnet: 172.30.0.0/24}]}
    - docker_volume: {name: data, labels: {use: site}}
    - docker_image: {name: 'example/webapp:v1', source: pull}
    - docker_container:
        name: site
        image: example/webapp:v1
        published_ports: ['8080:80']
        env: {COLOR: '{{ color }}'}
        volumes: ['data:/data', '/srv:/srv:ro']
        networks: [{name: inner, aliases: [www]}]
        restart_policy: always
        memory: 64m
        labels: {use: site}
    - uri: {url: 'http://127.0.0.1:8080/', return_content: true}
      register: page
      until: page.status | default(200) == 200
      retries: 50
      delay: 1
      failed_when: not ansible_check_mode and 'COLOR=' ~ color not in page.content
";

const NO_SITE: &str = "\
- hosts: web
  gather_facts: false
  become: true
  tasks:
    - docker_container: {name: site, state: absent}
    - docker_network: {name: inner, state: absent}
    - docker_volume: {name: data, state: absent}
    - docker_image: {name: 'example/webapp:v1', state: absent}
    - iptables: {chain: INPUT, protocol: tcp, destination_port: 8080, jump: ACCEPT, comment: site, state: absent}
";

const REBOOT: &str = "\
- hosts: web
  gather_facts: false
  become: true
  tasks:
    - reboot: {reboot_timeout: 120, msg: it's time}
      register: result
    - wait_for_connection:
    - shell: echo {{ result.rebooted }} >>/srv/reboots
";

const TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn plays_run() {
    let Some(rig) = Rig::with_binary("plays_run") else { return };
    let [h1, h2, h3] = rig.hosts(["h1", "h2", "h3"]);
    rig.write_inventory(
        "[web]\nh1 role=first\nh2 ansible_user=admin\nh3 ansible_user=guarded ansible_become_password='correct horse'\n",
    );
    let key = fs::read_to_string(rig.key().with_extension("pub")).unwrap();
    let variables = serde_json::json!({ "operators": [{ "name": "ada", "key": key.trim() }] });
    fs::write(rig.dir().join("operators.json"), variables.to_string()).unwrap();
    let baseline = |extra_args: &[&str]| {
        let args = ["play", BASELINE, "-i", "cluster.ini", "-e", "@operators.json"];
        rig.mesoform(&[&args, extra_args].concat())
    };
    // `play` may copy the binary to /opt, also with `--check`.
    let before = h1.list_with_contents().without(&["/opt"]);
    baseline(&["--check", "--diff"]).expect_success().expect_output("+h1: Debian");
    before.expect_same(&h1.list_with_contents().without(&["/opt"]));
    rig.log("a check changes nothing");

    baseline(&[]).expect_success().expect_output("RUNNING HANDLER [Restart the journal]");
    for host in [&h1, &h2, &h3] {
        host.ssh("ada", "sudo id -un").expect_output("root");
        // The kernel's default is 7200.
        host.run("cat /proc/sys/net/ipv4/tcp_keepalive_time /etc/motd").expect_output("600\n");
    }
    let again = baseline(&[]).expect_success();
    again.expect_output("h3 ").expect_output("changed=0").expect_no_output("changed=1");
    rig.log("the baseline is there");

    fs::write(rig.dir().join("rolling.yml"), ROLLING).unwrap();
    fs::write(rig.dir().join("page.html"), "page").unwrap();
    fs::write(rig.dir().join("tool.sh"), "#!/bin/sh\necho tool >>/srv/log\n").unwrap();
    // Many hosts mount /tmp with `noexec`.
    for host in [&h1, &h2] {
        host.run("mount -t tmpfs -o noexec,mode=1777 none /tmp").expect_success();
    }
    let rolling = |bad: &str| {
        rig.mesoform(&["play", "rolling.yml", "-i", "cluster.ini", "-e", &format!("bad={bad}")])
    };
    rolling("h2").expect_problem().expect_output("NO MORE HOSTS LEFT");
    h1.run("cat /srv/log").expect_output("tool\npage of first");
    h2.run("test -e /srv/page.html -a ! -e /srv/log").expect_success();
    h3.run("test ! -e /srv/page.html -a ! -e /tmp/second").expect_success();
    assert_eq!(fs::read_to_string(rig.dir().join("fetched/h1/etc/hostname")).unwrap().trim(), "h1");
    rig.log("a failure stops the rest");

    h3.kill();
    rolling("none").expect_unreachable().expect_output("unreachable=1");
    // As in Ansible, a batch without a working host ends the run, so the second play does not start.
    h2.run("cat /srv/log; test ! -e /tmp/second").expect_success().expect_output("page of first");
}

/// The disconnected host begins no further task, and the other host is not affected.
#[test]
fn connection_breaks_during_a_play_long() {
    let Some(rig) = Rig::with_binary("connection_breaks_during_a_play") else { return };
    let [h1, h2] = rig.hosts(["h1", "h2"]);
    rig.write_inventory("[web]\nh1\nh2\n");
    fs::write(rig.dir().join("long.yml"), BLOCKING_PLAYBOOK).unwrap();
    let mut play = rig.start_mesoform(&["play", "long.yml", "-i", "cluster.ini"]);
    for host in [&h1, &h2] {
        eventually("the first task runs", TIMEOUT, || {
            assert!(play.is_running(), "{}{}", play.stdout(), play.stderr());
            host.run("test -e /tmp/begun").success()
        });
    }
    rig.isolate(&h1);
    rig.log("h1 is isolated");
    for host in [&h1, &h2] {
        host.run("touch /tmp/go").expect_success();
    }
    let ended = play.wait(2 * TIMEOUT).expect_unreachable();
    let ended = ended.expect_output("fatal: [h1]: UNREACHABLE!").expect_output("ok=2    changed=2");
    ended.expect_output("the module 'shell' may have run");
    h1.run("test ! -e /tmp/next").expect_success();
    rig.log("the operator was informed");
}

#[test]
fn interrupted_plays_stop_or_continue() {
    let Some(rig) = &Rig::with_binary("interrupted_plays_stop_or_continue") else { return };
    let hosts @ [h1, _] = &rig.hosts(["h1", "h2"]);
    rig.write_inventory("[web]\nh1\n");
    plays_stop_when_told_to(rig, h1);
    long_loops_stop_after_their_current_item(rig, h1);
    plays_continue_after_a_lost_connection(rig, h1);
    loops_run_each_item_once_with_few_requests(rig, h1);
    rig.write_inventory("[web]\nh1\nh2 ansible_user=admin\n");
    plays_continue_after_reboots(rig, hosts);
}

/// The host completes its task, and a new connection gets the result. A second play is refused in
/// the meantime.
fn plays_continue_after_a_lost_connection(rig: &Rig, h1: &Host) {
    fs::write(rig.dir().join("long.yml"), BLOCKING_PLAYBOOK).unwrap();
    let mut play = rig.start_mesoform(&["play", "long.yml", "-i", "cluster.ini"]);
    eventually("the first task runs", TIMEOUT, || {
        assert!(play.is_running(), "{}{}", play.stdout(), play.stderr());
        h1.run("test -e /tmp/begun").success()
    });
    let second = rig.mesoform(&["play", "long.yml", "-i", "cluster.ini"]);
    assert!(!second.success(), "the first play has locked the host: {second}");
    second.expect_output("is changing this host");
    h1.run("kill $(ps -o ppid= -p $(pgrep -f 'apply --pla[y]'))").expect_success();
    h1.run("touch /tmp/go").expect_success();
    play.wait(TIMEOUT).expect_success().expect_output("ok=2    changed=2");
}

/// The host has received the later items when the signal arrives.
fn long_loops_stop_after_their_current_item(rig: &Rig, h1: &Host) {
    let playbook = "\
- hosts: web
  gather_facts: false
  tasks:
    - shell: |
        echo {{ item }} >>/tmp/stopped
        {% if item == 5 %}
        sshd=$(ps -o ppid= -p $PPID)
        while [ $(ps -o ppid= -p $PPID) = $sshd ]; do sleep 0.02; done
        {% endif %}
      loop: '{{ range(1000) | list }}'
      notify: reload
  handlers: [{name: reload, ping: {}}]
";
    fs::write(rig.dir().join("loop.yml"), playbook).unwrap();
    let binary = std::env::var("MESOFORM_BIN").unwrap();
    let line = ["--default-signal", &binary, "play", "loop.yml", "-i", "cluster.ini"];
    let mut play = rig.start("env", &line);
    play.expect_ready("the sixth item runs", || h1.run("grep -x 5 /tmp/stopped").success());
    eventually("the items that have ended are printed", TIMEOUT, || {
        play.stdout().contains("(item=4)")
    });
    rig.run("sh", &["-c", &format!("kill -INT {}", play.pid())]).expect_success();
    play.wait(TIMEOUT)
        .expect_code(130)
        .expect_output("may still run:\n  h1: shell")
        .expect_output("will not notify them: reload");
    eventually("the host is unlocked", TIMEOUT, || {
        !h1.run("pgrep -f 'apply --sessio[n]'").success()
    });
    // A play waits for the modules of the interrupted one.
    let next = "[{hosts: web, gather_facts: false, tasks: [ping: {}]}]";
    fs::write(rig.dir().join("next.yml"), next).unwrap();
    rig.mesoform(&["play", "next.yml", "-i", "cluster.ini"]).expect_success();
    assert_eq!(h1.run("xargs </tmp/stopped").text(), "0 1 2 3 4 5");
}

/// From the item 20 on, the results do not leave the host, and a new connection fetches them.
fn loops_run_each_item_once_with_few_requests(rig: &Rig, h1: &Host) {
    let playbook = "\
- hosts: web
  gather_facts: false
  tasks:
    - {ping: {}, loop: '{{ range(200) | list }}'}
    - name: the journal has the number of the request
      shell: |
        head -qn1 $(find /proc/$PPID/fd -lname '*(deleted)') | cut -d' ' -f2 >/tmp/request{{ item }}
        sleep {{ 1.1 if item == 0 else 0 }}
      loop: [0, 1]
    - shell: |
        echo {{ item }} | tee -a /tmp/items
        {% if item == 20 %}
        sshd=$(ps -o ppid= -p $PPID)
        kill -STOP $sshd
        (sleep 0.3; kill -KILL $sshd) >/dev/null 2>&1 &
        {% endif %}
      loop: '{{ range(50) | list }}'
      register: echoed
    - assert: {that: echoed.results | map(attribute='stdout') | map('int') | list == range(50) | list}
";
    fs::write(rig.dir().join("loop.yml"), playbook).unwrap();
    rig.mesoform(&["play", "loop.yml", "-i", "cluster.ini"]).expect_success();
    h1.run("seq 0 49 | cmp - /tmp/items").expect_success();
    let [first, second]: [u32; 2] =
        [0, 1].map(|item| h1.run(&format!("cat /tmp/request{item}")).text().parse().unwrap());
    // A busy machine needs more than the minimum of two.
    assert!(first < 50, "{first} requests for 200 items");
    assert_eq!(second, first + 1, "an item after a slow one waits for a new request");
}

fn plays_stop_when_told_to(rig: &Rig, h1: &Host) {
    let playbook = "\
- hosts: web
  gather_facts: false
  force_handlers: true
  handlers: [{name: handler, command: touch /tmp/run/handler}]
  tasks:
    - {shell: rm -rf /tmp/run; mkdir /tmp/run, notify: handler}
    - block:
        - shell: touch /tmp/run/{{ item }}; until rm /tmp/go; do sleep 0.1; done 2>/dev/null
          loop: [first, second]
      always: [{command: touch /tmp/run/always}]
";
    let next = r#"[{hosts: web, gather_facts: false, tasks: [shell: "! pgrep -f 'until r[m]'"]}]"#;
    fs::write(rig.dir().join("next.yml"), next).unwrap();
    fs::write(rig.dir().join("stopped.yml"), playbook).unwrap();
    let binary = std::env::var("MESOFORM_BIN").unwrap();
    for (signal, code) in [("INT", 130), ("TERM", 143), ("HUP", 129)] {
        // The tests may run with ignored signals, as under `nohup`.
        let line = ["--default-signal", &binary, "play", "stopped.yml", "-i", "cluster.ini"];
        let mut play = rig.start("env", &line);
        play.expect_ready("the first item runs", || h1.run("rm /tmp/run/first").success());
        rig.run("sh", &["-c", &format!("kill -{signal} {}", play.pid())]).expect_success();
        play.wait(TIMEOUT)
            .expect_code(code)
            .expect_output("may still run:\n  h1: shell")
            .expect_output("notify them: handler");
        eventually("the host is unlocked", TIMEOUT, || {
            !h1.run("pgrep -f 'apply --sessio[n]'").success()
        });
        let mut next = rig.start_mesoform(&["play", "next.yml", "-i", "cluster.ini"]);
        eventually("the next play waits for the item", TIMEOUT, || {
            assert!(next.is_running(), "{}{}", next.stdout(), next.stderr());
            next.stderr().contains("still runs a module of an interrupted play")
        });
        h1.run("touch /tmp/go").expect_success();
        next.wait(TIMEOUT).expect_success();
        assert_eq!(h1.run("ls /tmp/run").text(), "", "after SIG{signal}");
    }
}

/// By default, `play` connects again. With a longer keep-alive interval, it keeps its connection.
#[test]
fn plays_survive_an_outage_of_the_network_long() {
    let Some(rig) = Rig::with_binary("plays_survive_an_outage") else { return };
    let h1 = rig.host("h1");
    rig.write_inventory("[web]\nh1\n");
    let playbook = "\
- hosts: web
  gather_facts: false
  tasks:
    - shell: echo $PPID >/tmp/log; ip route add blackhole OPERATOR; sleep 40; ip route del blackhole OPERATOR
    - shell: echo $PPID >>/tmp/log
";
    let playbook = playbook.replace("OPERATOR", &rig.operator_address().to_string());
    fs::write(rig.dir().join("outage.yml"), playbook).unwrap();
    for (interval, connections) in [(0, "2"), (60, "1")] {
        let option = format!("--ssh-extra-args=-oServerAliveInterval={interval}");
        let play = rig.mesoform(&["play", "outage.yml", "-i", "cluster.ini", &option]);
        play.expect_success().expect_output("ok=2    changed=2");
        assert_eq!(h1.run("sort -u /tmp/log | wc -l").text(), connections, "{option}");
    }
}

#[test]
fn play_manages_containers_long() {
    let Some(rig) = Rig::with_binary("play_manages_containers") else { return };
    let _registry = rig.start_registry();
    let [h1] = rig.docker_hosts(["h1"]);
    rig.write_inventory("[web]\nh1\n");
    fs::write(rig.dir().join("site.yml"), SITE).unwrap();
    fs::write(rig.dir().join("no_site.yml"), NO_SITE).unwrap();
    let play = |playbook: &str, extra_args: &[&str]| {
        rig.mesoform(&[&["play", playbook, "-i", "cluster.ini"], extra_args].concat())
    };
    play("site.yml", &["-e", "color=red", "--check"]).expect_success().expect_output("changed=5");
    h1.run("test -z \"$(docker ps --all --quiet; docker volume ls --quiet)\"").expect_success();
    rig.log("a check changes nothing");

    play("site.yml", &["-e", "color=red"]).expect_success().expect_output("changed=5");
    play("site.yml", &["-e", "color=red"]).expect_success().expect_output("changed=0");
    h1.run("docker inspect --format '{{.HostConfig.Memory}}' site").expect_output("67108864");
    rig.log("a second run changes nothing");

    play("site.yml", &["-e", "color=blue"]).expect_success().expect_output("changed=1");
    play("no_site.yml", &[]).expect_success().expect_output("changed=5");
    play("no_site.yml", &[]).expect_success().expect_output("changed=0");
    let left = "docker ps --all --quiet; docker volume ls --quiet; docker image ls --quiet";
    h1.run(&format!("test -z \"$({left})\"")).expect_success();
    h1.run("! iptables --list-rules INPUT | grep site").expect_success();
}

fn plays_continue_after_reboots(rig: &Rig, hosts: &[Host]) {
    fs::write(rig.dir().join("reboot.yml"), REBOOT).unwrap();
    let mut play = rig.start_mesoform(&["play", "reboot.yml", "-i", "cluster.ini"]);
    for host in hosts {
        eventually("the host shuts down", TIMEOUT, || {
            assert!(play.is_running(), "{}{}", play.stdout(), play.stderr());
            !host.has_power()
        });
        // A reboot ends systemd-nspawn, so the test has to start the host again.
        host.boot();
    }
    play.wait(3 * TIMEOUT).expect_success().expect_output("ok=3    changed=2");
    for host in hosts {
        host.run("cat /srv/reboots").expect_output("True");
    }
}
