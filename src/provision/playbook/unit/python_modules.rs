//! What modules in Python receive and return with each version of ansible-core, and that they do not notice their server.

use super::ansible::programs_of;
use super::harness::Site;
use super::hosts::TestHosts;
use crate::run::RunOptions;
use crate::{LoadOptions, Python, load};

/// Runs its argument `code`, which can add to `out`.
const PROBE: &str = "\
import os, subprocess, sys
from ansible.module_utils.basic import AnsibleModule

module = AnsibleModule({'code': {'default': ''}, 'value': {'type': 'raw'}, 'password': {'no_log': True}})
out, value = {'server': os.getppid()}, module.params['value']
exec(module.params['code'])
module.exit_json(**out)
";

/// Returns the lines of the tasks whose names begin with `see`. `None`: the test is skipped.
fn run(version: &[&str], tasks: &str) -> Option<String> {
    let python = Python::in_folders(vec![programs_of(version)?], &[]);
    let options = LoadOptions { python, ..LoadOptions::default() };
    let play = format!("- hosts: localhost\n  gather_facts: no\n  tasks:{tasks}");
    let site = Site::new(&[("site.yml", &play), ("library/probe.py", PROBE), ("site/empty", "")]);
    assert_eq!(load(&[site.path("site.yml")], &options).unwrap().warnings, [""; 0]);
    let options =
        RunOptions { load: options, connection: Some("local".to_owned()), ..RunOptions::default() };
    let text = site.run_on("localhost\n", options, &TestHosts::default()).normalized().text();
    assert!(!text.contains("=failed"), "{text}");
    Some(text.split_inclusive('\n').filter(|line| line.starts_with("see")).collect())
}

#[test]
#[ignore = "needs ansible"]
fn values_arrive_and_secrets_are_masked_with_the_oldest_and_newest_version() {
    let tasks = r#"
  - {probe: {code: "out['all'] = [2**2048, float('inf'), b'caf\\xe9']"}, register: sent}
  - probe: {code: "assert value == [2**2048, float('inf'), 'caf\\udce9'], value", value: '{{ sent.all }}'}
  - probe: {password: VERSION-sesame, code: "out['text'] = 'is ' + module.params['password']"}
    register: secret
  - {name: see, debug: {msg: '{{ secret.text }} {{ secret | sort | join(",") }}'}}
"#;
    for (version, mask) in [("oldest", "********"), ("newest", "$REDACTED$")] {
        let Some(text) = run(&[version], &tasks.replace("VERSION", version)) else { continue };
        assert_eq!(text, format!("see: localhost=is {mask} changed,failed,server,text\n"));
    }
}

#[test]
#[ignore = "needs ansible"]
fn modules_do_not_notice_their_server() {
    let tasks = r#"
  - probe:
      value: '{{ playbook_dir }}/unclosed'
      code: |
        file = open(value, 'w'); file.write('kept')
        import uuid; os.chdir('/proc'); os.umask(0o777); os.environ['LEFT'] = sys.left = 'over'
    register: first
  - {probe: {code: 'os.kill(os.getpid(), 9)'}, register: crash, ignore_errors: yes}
  - {probe: {code: "out['pid'] = subprocess.Popen(['sleep', '600']).pid"}, register: daemon}
  - probe:
      value: '{{ playbook_dir }}/unclosed'
      code: |
        os.kill({{ daemon.pid }}, 9)
        assert os.getcwd() != '/proc' and os.umask(0) != 0o777 and 'LEFT' not in os.environ and not hasattr(sys, 'left')
        assert open(value).read() == 'kept' and sys.stdin.read() == ''
    register: last
  # Its server may still be busy when the next task begins, which then gets another one.
  - {probe: {code: 'import time; time.sleep(600)'}, timeout: 2, register: late, ignore_errors: yes}
  - {name: see, debug: {msg: '{{ daemon.server == last.server }} {{ crash.rc }} {{ late.timedout.period }}'}}
  - probe: {code: 'from ansible.module_utils.common import respawn; respawn.has_respawned() or respawn.respawn_module(sys.executable)'}
  - environment: {PYTHONPATH: '{{ playbook_dir }}/site'}
    block:
    - probe: {code: "assert sys.path[1].endswith('/site')"}
    - copy: {dest: '{{ playbook_dir }}/site/sitecustomize.py', content: 'import sys; sys.installed = True'}
    - probe: {code: assert sys.installed}
"#;
    let Some(text) = run(&[], tasks) else { return };
    assert_eq!(text, "see: localhost=True -9 2\n");
}
