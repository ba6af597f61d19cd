//! Each task runs on the machine and as the user that it names, with Ansible's environment, and with files of any size.

use std::fs;

use mesoform_tests::Rig;

/// `probe` is a task that runs `line`, and checks that its output is `expected`.
const PLAYBOOK: &str = r#"
- hosts: h1
  gather_facts: false
  remote_user: admin
  tasks:
    - &probe
      shell: '{{ line }}'
      register: r
      failed_when: r.stdout != expected
      vars: {line: 'echo $PWD ${SSH_CONNECTION%% *} $LANG', expected: /home/admin 10.77.0.1 C.utf8}
    - {<<: *probe, become: true, vars: {line: 'echo $PWD $HOME $SUDO_USER', expected: /home/admin /root admin}}
    - {<<: *probe, become: true, become_flags: -i, vars: {line: pwd, expected: /root}}
    - {<<: *probe, vars: {line: ssh-add -l | wc -l && ssh-add -l >/dev/null && echo agent, expected: "1\nagent"}}
    - {user: {name: plain, groups: users}, become: true}
    - {authorized_key: {user: plain, key: '{{ lookup("file", ansible_ssh_private_key_file ~ ".pub") }}'}, become: true}
    - {<<: *probe, become: true, become_user: plain, vars: {line: id -Gn, expected: plain users}}
    - {user: {name: '{{ item }}', groups: staff, append: true}, become: true, loop: [plain, admin]}
    - {<<: *probe, become: true, become_user: plain, vars: {line: id -Gn, expected: plain staff users}}
    - synchronize: {src: site.yml, dest: /tmp/sent, rsync_path: sudo -u plain rsync, verify_host: true}
    - {<<: *probe, vars: {line: stat -c %U /tmp/sent, expected: plain}}
    - {user: {name: brief}, become: true}
    - {ping: , become: true, become_user: brief}
    - {user: {name: brief, state: absent}, become: true}
    - meta: reset_connection
    - {<<: *probe, vars: {line: id -Gn | grep -ow staff, expected: staff}}
    - {<<: *probe, delegate_to: '{{ hostvars.h2.ansible_host }}', vars: {line: hostname, expected: h2}}
    - add_host: {name: added, ansible_host: '{{ ansible_host }}', ansible_user: plain}
    - set_fact: {ansible_host: '{{ hostvars.h2.ansible_host }}'}
    - {<<: *probe, vars: {line: hostname, expected: h2}}
- hosts: added
  gather_facts: false
  tasks:
    - {<<: *probe, vars: {line: echo $USER@$(hostname), expected: plain@h1}}
    - {ping: , become: true, register: r, failed_when: "'Missing sudo password' not in r.msg"}
    - copy: {src: large, dest: large}
    - fetch: {src: large, dest: fetched, flat: true}
- hosts: h2
  gather_facts: false
  remote_user: guarded
  become: true
  vars: {ansible_become_password: correct horse}
  tasks:
    # A wrong entry leaves the old mount, and a bind mount follows its source.
    - mount: {path: '/mnt/{{ item.0 }}', src: '{{ item.1 }}', fstype: '{{ item.2 }}', opts: '{{ item.3 }}', state: mounted}
      loop: [[a, none, tmpfs, size=1m], [a, none, tmpfs, sizee=2m], [b, /usr, none, bind], [b, /etc, none, bind], [b, /missing, none, bind]]
      register: r
      ignore_errors: true
    - assert: {that: "r.results | map(attribute='failed') | list == [false, true, false, false, true]"}
    - shell: mountpoint /mnt/a && test -e /mnt/b/passwd
    - {copy: {src: large, dest: /tmp/large}, become_user: nobody}
    - ping:
      vars: {ansible_become_password: wrong}
      register: r
      failed_when: "'Incorrect sudo password' not in r.msg"
"#;

#[test]
fn tasks_run_where_and_as_whom_they_say_long() {
    let Some(rig) = Rig::with_binary("tasks_run_where_and_as_whom_they_say") else { return };
    let [h1, h2] = rig.hosts(["h1", "h2"]);
    let socket = rig.dir().join("agent");
    let (agent, key) = (socket.to_str().unwrap(), rig.key().display().to_string());
    let mut ssh_agent = rig.start("ssh-agent", &["-D", "-a", agent]);
    ssh_agent.expect_ready("the agent has the key", || {
        rig.run("env", &[&format!("SSH_AUTH_SOCK={agent}"), "ssh-add", &key]).success()
    });
    // With `ansible_user` for all hosts, `remote_user` would have no effect.
    rig.write_inventory("[unused]\nunused ansible_user=root\n");
    h1.run("echo AcceptEnv LANG >>/etc/ssh/sshd_config && systemctl reload ssh").expect_success();
    let large: Vec<u8> = (0..20_000_000_u32).map(|number| (number % 251) as u8).collect();
    fs::write(rig.dir().join("large"), &large).unwrap();
    fs::write(rig.dir().join("site.yml"), PLAYBOOK).unwrap();
    let options =
        format!("--ssh-extra-args=-o ForwardAgent={agent} -o SetEnv=LANG=C.utf8 -R 80:a:80");
    rig.mesoform(&["play", "site.yml", "-i", "cluster.ini", &options])
        .expect_success()
        .expect_output("the SSH option remoteforward has no effect");
    assert!(fs::read(rig.dir().join("fetched")).unwrap() == large);
    h2.run("stat -c '%U %s' /tmp/large").expect_output("nobody 20000000");

    // All names of one host share its lock.
    let address = format!("ansible_host={}", h1.address());
    rig.write_inventory(&format!("[names]\nname[1:6] {address}\n"));
    let ping = || rig.mesoform(&["run", "names", "-i", "cluster.ini", "-m", "ping"]);
    ping().expect_success();
    h1.run("echo MaxSessions 1 >>/etc/ssh/sshd_config && systemctl restart ssh").expect_success();
    ping().expect_unreachable().expect_output("MaxSessions");
}

#[test]
fn a_user_without_sudo_installs_the_binary_at_home_long() {
    let Some(rig) = Rig::new("a_user_without_sudo_installs_the_binary_at_home") else { return };
    let h1 = rig.host("h1");
    rig.write_inventory("[web]\nh1 ansible_user=guarded\n");
    fs::write(
        rig.dir().join("site.yml"),
        "- {hosts: web, tasks: [copy: {content: a, dest: file}]}\n",
    )
    .unwrap();
    for changed in ["changed=1", "changed=0"] {
        rig.mesoform(&["play", "site.yml", "-i", "cluster.ini"])
            .expect_success()
            .expect_output(changed);
    }
    h1.run("cd /home/guarded && test -e file -a -d .cache/mesoform -a ! -e /opt/mesoform")
        .expect_success();
}

#[test]
fn plays_about_connections_pass_as_under_ansible_long() {
    let Some(folder) = mesoform_skip::shared("inputs/plays-ssh") else { return };
    let Some(rig) = Rig::with_binary("plays_about_connections") else { return };
    let _hosts = rig.hosts(["h1", "h2"]);
    rig.write_inventory("[web]\nh1 ansible_user=admin\nh2 ansible_user=admin\n");
    for file in fs::read_dir(folder).unwrap() {
        let path = file.unwrap().path();
        let run = rig.mesoform(&["play", path.to_str().unwrap(), "-i", "cluster.ini"]);
        run.expect_success().expect_output("All assertions passed");
    }
}
