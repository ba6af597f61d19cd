//! Plays run where sudo requires a terminal, where homes are closed, and where the usual folders cannot hold the binary.

use std::fs;

use mesoform_tests::{Host, Rig, Run};

/// Starts each kind of process: that of `become_user`, also with a login shell, and background jobs.
const PROCESSES: &str = r"
- {shell: 'test $(id -un) = app -a ! -e mesoform', become: true, become_user: app}
- {shell: 'test $PWD = /home/app', become: true, become_user: app, become_flags: -i}
- become: true
  become_user: app
  block: &job
    - {command: 'true', async: 60, poll: 0, register: job}
    - {async_status: {jid: '{{ job.ansible_job_id }}'}, register: r, until: r.finished, retries: 60, delay: 1}
- {block: *job, when: ansible_user == 'admin'}
";
const START_PROCESSES: &str = "import_tasks: processes.yml";
const RECONNECT: &str = "meta: reset_connection";
/// The session holds the lock.
const IS_LOCKED: &str = "command: pgrep -u root -f 'mesoform apply --session'";

#[test]
fn plays_run_on_hardened_hosts_long() {
    let Some(rig) = Rig::with_binary("plays_run_on_hardened_hosts") else { return };
    let host = rig.host("h1");
    host.run(
        "useradd -m app && useradd -m -u 2000 -p '*' deploy && chmod 700 /home/deploy &&
        echo 'deploy ALL=(app,nobody) NOPASSWD: ALL' >/etc/sudoers.d/deploy &&
        install -m 644 /home/admin/.ssh/authorized_keys /etc/ssh/keys &&
        echo AuthorizedKeysFile /etc/ssh/keys >/etc/ssh/sshd_config.d/keys.conf && systemctl reload ssh",
    )
    .expect_success();
    fs::write(rig.dir().join("processes.yml"), PROCESSES).unwrap();
    sudo_requires_a_terminal(&rig);
    opt_is_unusable(&rig, &host);
    home_is_unusable(&rig, &host);
}

fn sudo_requires_a_terminal(rig: &Rig) {
    let require = as_root("echo Defaults requiretty,use_pty >/etc/sudoers.d/tty");
    play(rig, "admin", &[&require, START_PROCESSES, RECONNECT, IS_LOCKED, "command: sudo true"])
        .expect_success();
    play(rig, "guarded ansible_become_password='correct horse'", &[START_PROCESSES, IS_LOCKED])
        .expect_success();
    play(rig, "guarded ansible_become_password=wrong", &[START_PROCESSES])
        .expect_output("Incorrect sudo password");
}

fn opt_is_unusable(rig: &Rig, host: &Host) {
    let hide = as_root("mount -t tmpfs -o mode=755 none /opt");
    let forbid = as_root("mount -o remount,noexec /opt");
    let tasks = [&hide, START_PROCESSES, RECONNECT, &forbid, START_PROCESSES, RECONNECT, IS_LOCKED];
    play(rig, "admin", &tasks).expect_success();
    host.run("mount -t tmpfs -o ro none /opt").expect_success();
    let hide_home = as_root("mount -t tmpfs none /home/admin");
    play(rig, "admin", &[IS_LOCKED, &hide_home, "command: touch new", START_PROCESSES])
        .expect_success();
    host.run("test -e /home/admin/new -a -d /usr/local/lib/mesoform-0").expect_success();
}

fn home_is_unusable(rig: &Rig, host: &Host) {
    host.run("for it in /tmp /var/tmp /dev/shm; do mount -t tmpfs -o noexec none $it; done")
        .expect_success();
    // `nobody` has no folder for a copy of the binary.
    play(rig, "deploy", &[START_PROCESSES, "{ping: , become: true, become_user: nobody}"])
        .expect_success();
    host.run(
        "mount -t tmpfs -o noexec,uid=2000,mode=700 none /home/deploy &&
        mount -o remount,exec /var/tmp && install -d -o app -m 777 /var/tmp/mesoform-2000 &&
        sed -i /pam_systemd/d /etc/pam.d/common-session",
    )
    .expect_success();
    play(rig, "deploy", &["ping:"])
        .expect_output("/home/deploy/.cache/mesoform (mounted with noexec)")
        .expect_output("another user can change /var/tmp/mesoform-2000");
    for change in [
        "mount -o remount,exec /dev/shm",
        "mount -o remount,exec,size=1m /home/deploy",
        "mount -o remount,ro,size=1g /home/deploy",
        "sed -i s,/home/deploy,/missing, /etc/passwd",
    ] {
        host.run(change).expect_success();
        play(rig, "deploy", &[START_PROCESSES, "command: pgrep -f ^/dev/shm/mesoform-2000/"])
            .expect_success();
    }
}

fn as_root(line: &str) -> String {
    format!("{{shell: '{line}', become: true}}")
}

/// `login` is the user, followed by further variables of the host.
fn play(rig: &Rig, login: &str, tasks: &[&str]) -> Run {
    rig.write_inventory(&format!("[web]\nh1 ansible_user={login}\n"));
    let tasks = tasks.join("\n  - ");
    let playbook = format!("- hosts: web\n  gather_facts: false\n  tasks:\n  - {tasks}\n");
    fs::write(rig.dir().join("site.yml"), playbook).unwrap();
    rig.mesoform(&["play", "site.yml", "-i", "cluster.ini"])
}
