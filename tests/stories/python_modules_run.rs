//! Modules that are not built in run with the Python of the hosts, and public roles leave the same files as under Ansible.

use std::fs;

use mesoform_tests::{Host, Rig};

const WHOAMI: &str = "\
import getpass
from ansible.module_utils.basic import AnsibleModule

AnsibleModule({}).exit_json(user=getpass.getuser())
";

const UPLOAD: &str = "\
from ansible.plugins.action import ActionBase

class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        path = self._transfer_data(self._make_tmp_path() + 'data', 'sent ')
        login = self._low_level_execute_command('cat %s; whoami' % path, sudoable=False)
        return dict(self._execute_module('whoami', {}), login=login['stdout'].strip())
";

const GENERATOR: &str = "\
plugin: generator
hosts: {name: '{{ tier }}1', parents: [{name: '{{ tier }}', vars: {a: plugin, b: plugin}}]}
layers: {tier: [web]}
";

const USERS: &str = "\
- hosts: python
  gather_facts: false
  tasks:
    - {whoami: {}, register: login}
    - {whoami: {}, register: homeless, become: true, become_user: nobody}
    - {user: {name: guest}, become: true}
    - {whoami: {}, become: true, become_user: guest}
    - {command: userdel guest, become: true}
    - {whoami: {}, register: job, become: true, async: 60, poll: 0}
    - {async_status: {jid: '{{ job.ansible_job_id }}'}, become: true, register: job, until: job.finished, retries: 300, delay: 0.2}
    - {upload: {}, register: action, become: true}
    - assert: {that: [action.login == 'sent admin', action.user == 'root']}
    - assert: {that: [hostvars.web1.a == 'plugin', hostvars.web1.b == 'file']}
    - debug: {msg: '{{ login.user }} {{ homeless.user }} {{ job.user }}'}
";

/// `machine` and `pam_access` use a module and a filter in Python.
const PUBLIC_ROLES: &str = "\
- hosts: all
  become: true
  vars:
    ansible_managed: Ansible managed
    machine__organization: Example
    machine__location: Rack 7
    pam_access__rules:
      - {name: sshd, divert: true, options: [{name: admins, permission: allow, groups: [admin], origins: ALL}]}
      - {name: global, filename: access.conf, divert: true, options: [{name: root, permission: allow, users: root, origins: ALL}]}
    sudo__sudoers:
      - {name: backup, options: [{name: admin, value: 'admin ALL = (root) NOPASSWD: /usr/bin/tar'}]}
  roles: [debops.debops.machine, debops.debops.pam_access, debops.debops.sudo]
";

#[test]
fn python_modules_run_long() {
    let Some(rig) = Rig::with_binary("python_modules_run") else { return };
    // cloud-init brings Python.
    rig.cloud_host("h1").boot();
    rig.host("h2");
    rig.write_inventory("[python]\nh1 ansible_user=admin\n\n[all:vars]\nansible_user=root\n");
    for (name, text) in [
        ("action_plugins/upload.py", UPLOAD),
        ("generator.yml", GENERATOR),
        ("group_vars/all.yml", "b: file\n"),
        ("library/whoami.py", WHOAMI),
        ("users.yml", USERS),
    ] {
        let path = rig.dir().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let ansible = rig.ansible();

    let play = ansible
        .mesoform(&["play", "users.yml", "-i", "cluster.ini", "-i", "generator.yml"])
        .expect_success();
    play.expect_output("the module 'whoami' needs Python").expect_output("admin nobody root");
    rig.log("the module ran as three users");

    let before = rig.bytes_sent();
    let args = ["run", "all", "-i", "cluster.ini", "-M", "library", "-m", "whoami"];
    let run = ansible.mesoform(&args).expect_problem().expect_output("h1 | SUCCESS");
    run.expect_output("h2 | FAILED!").expect_output("install the package python3");
    let sent = rig.bytes_sent() - before;
    assert!(
        sent < 150_000,
        "{sent} bytes: module_utils were sent again, or to the host without Python"
    );
}

#[test]
fn public_roles_leave_the_same_files_long() {
    let Some(rig) = Rig::with_binary("public_roles_leave_the_same_files") else { return };
    let hosts = ["h1", "h2"].map(|name| rig.server_host(name));
    rig.write_inventory("[all:vars]\nansible_user=admin\n");
    fs::write(rig.dir().join("site.yml"), PUBLIC_ROLES).unwrap();
    let ansible = rig.ansible().with_public_roles();
    let before = hosts.each_ref().map(Host::list_with_contents);

    ansible.playbook(&["site.yml", "-i", "cluster.ini", "-l", "h1"]).expect_success();
    rig.log("Ansible has run");
    let play = || ansible.mesoform(&["play", "site.yml", "-i", "cluster.ini", "-l", "h2"]);
    play().expect_success().expect_output("the module 'debops.debops.dpkg_divert' needs Python");
    rig.log("mesoform has run");

    // The programs keep their own files and caches in these folders.
    let own = [
        "/home/admin/.",
        "/root/.",
        "/opt/mesoform",
        "/var/lib/mesoform",
        "/var/cache/apt",
        "/var/log",
        "/tmp",
        "/var/tmp",
    ];
    let [by_ansible, by_mesoform] = [0, 1].map(|at| {
        let changes = before[at].difference(&hosts[at].list_with_contents());
        let is_compared = |line: &String| {
            !own.iter().any(|folder| line.starts_with(folder)) && !line.contains("__pycache__")
        };
        changes.into_iter().filter(is_compared).collect::<Vec<_>>()
    });
    assert!(by_ansible.iter().any(|line| line.contains("dpkg-divert")), "{by_ansible:#?}");
    assert_eq!(by_ansible.join("\n"), by_mesoform.join("\n"));
    play().expect_success().expect_output("changed=0");
}
