//! The order of tasks on several hosts, and plays that are large.

use super::harness::{Site, remote};
use super::hosts::TestHosts;
use std::fs;
use std::time::{Duration, Instant};

/// Runs tasks on the hosts `a` and `b`. `LOG` stands for a file, whose words are returned.
fn logged(strategy: &str, tasks: &str, files: &[(&str, &str)]) -> String {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("log").display().to_string();
    let play = format!("- hosts: all\n  gather_facts: no\n  {strategy}\n  tasks:\n{tasks}");
    let files = [&[("site.yml", play.as_str())], files].concat();
    let files: Vec<_> =
        files.iter().map(|(name, text)| (*name, text.replace("LOG", &log))).collect();
    let site =
        Site::new(&files.iter().map(|(name, text)| (*name, text.as_str())).collect::<Vec<_>>());
    site.run_on("a delay=0.3\nb delay=0\n", remote(), &TestHosts::default());
    fs::read_to_string(log).unwrap().split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn no_host_starts_before_all_have_stopped() {
    let tasks = "  - shell: sleep {{ delay }}; echo stop >>LOG\n  - shell: echo start >>LOG\n";
    assert_eq!(logged("", tasks, &[]), "stop stop start start");
}

#[test]
fn hosts_do_not_wait_with_the_strategy_free() {
    let tasks =
        "  - shell: for i in $(seq 300); do test $HOST = b -o -s LOG && break; sleep 0.1; done
    environment: {HOST: '{{ inventory_hostname }}'}
  - shell: echo {{ inventory_hostname }} >>LOG
";
    assert_eq!(logged("strategy: free", tasks, &[]), "b a");
}

#[test]
fn included_files_run_one_after_the_other() {
    let tasks = "  - include_tasks: '{{ inventory_hostname }}.yml'
  - {include_tasks: item.yml, loop: [1, 2], when: item == 2 or inventory_hostname == 'a'}
";
    let files = [
        ("a.yml", "- shell: sleep 0.2; echo a1 >>LOG\n- shell: echo a2 >>LOG\n"),
        ("b.yml", "- shell: echo b1 >>LOG\n"),
        ("item.yml", "- shell: sleep {{ delay }}; echo {{ item }} >>LOG\n"),
    ];
    assert_eq!(logged("", tasks, &files), "a1 a2 b1 1 2 2");
}

#[test]
fn a_barrier_is_one_small_message() {
    let large = "  - set_fact: {large: \"{{ 'x' * 50000 }}\"}\n";
    let site = Site::with_handlers(&(large.to_owned() + &"  - ping:\n".repeat(20)), "");
    let test_hosts = TestHosts::default();
    site.run_on("a\nb\n", remote(), &test_hosts);
    let sizes = Vec::from_iter(test_hosts.received.lock().unwrap().iter().map(String::len));
    assert_eq!(sizes.len(), 40);
    assert!(sizes.iter().all(|size| *size < 1000), "{sizes:?}");
}

#[test]
fn hosts_see_a_new_order_of_keys() {
    let tasks = "  - {set_fact: {d: {x: 1, y: 2}}}
  - ping:
  - {set_fact: {d: {y: 2, x: 1}}}
  - {shell: 'echo {{ d | join }} >>LOG'}
";
    assert_eq!(logged("", tasks, &[]), "yx yx");
}

#[test]
#[ignore = "takes minutes"]
fn includes_that_never_end_name_their_file_long() {
    let play = "- {hosts: all, gather_facts: no, tasks: [{include_tasks: again.yml}]}\n";
    let site = Site::new(&[("site.yml", play), ("again.yml", "- include_tasks: again.yml\n")]);
    let log = site.run("a\n");
    assert_eq!((log.recap.0["a"].ok, log.recap.0["a"].failed), (1000, 1));
    let text = log.normalized().text();
    assert!(
        text.contains("again.yml:1:3: cannot include again.yml: includes are nested 1000"),
        "{text}"
    );
}

/// With quadratic time, this takes minutes.
#[test]
fn a_loop_converts_its_variables_once() {
    let users: String = (0..4000).map(|n| format!("      u{n}: {{id: {n}}}\n")).collect();
    let play = format!(
        "- hosts: all
  gather_facts: no
  vars:
    site:
     name: '{{{{ inventory_hostname }}}}'
     users: &users
{users}    users: *users
  tasks:
  - {{name: all, assert: {{that: 'users[item].id == site.users[item].id'}}, loop: '{{{{ users | list }}}}'}}
"
    );
    let start = Instant::now();
    assert_eq!(Site::new(&[("site.yml", &play)]).run("a\n").normalized().text(), "all: a=ok\n");
    assert!(start.elapsed() < Duration::from_secs(40), "{:?}", start.elapsed());
}

#[test]
fn large_files_are_streamed() {
    let tasks = "  - {name: copy, copy: {src: tree/large, dest: '{{ playbook_dir }}/copy', mode: '0600', validate: test -s %s}}
  - {name: remote, copy: {src: '{{ playbook_dir }}/copy', dest: '{{ playbook_dir }}/remote', remote_src: yes}}
  - {name: synchronize, synchronize: {src: tree/, dest: '{{ playbook_dir }}/synced', times: no}}
  - {name: unarchive, unarchive: {src: tree.tar, dest: '{{ playbook_dir }}/unpacked'}}
  - {name: fetch, fetch: {src: '{{ playbook_dir }}/copy', dest: fetched, flat: yes}}
";
    let site = Site::with_handlers(tasks, "");
    ["tree", "unpacked"].iter().for_each(|name| fs::create_dir(site.path(name)).unwrap());
    let run = |first_byte: u8, status: &str| {
        let content = [vec![first_byte], vec![7; 3 << 20]].concat();
        fs::write(site.path("tree/large"), &content).unwrap();
        let mut tar = std::process::Command::new("tar");
        assert!(
            tar.args(["cf", "tree.tar", "tree"])
                .current_dir(site.path(""))
                .status()
                .unwrap()
                .success()
        );
        let test_hosts = TestHosts::default();
        let text = site.run_on("a\n", remote(), &test_hosts).normalized().text();
        let names = ["copy", "remote", "synchronize", "unarchive", "fetch"];
        assert_eq!(text, names.map(|name| format!("{name}: a={status}\n")).concat());
        for name in ["copy", "remote", "synced/large", "unpacked/tree/large", "fetched"] {
            assert!(fs::read(site.path(name)).unwrap() == content, "{name}");
        }
        assert!(test_hosts.received.into_inner().unwrap().iter().all(|call| call.len() < 20_000));
    };
    run(1, "changed");
    run(1, "ok");
    run(2, "changed");
}
