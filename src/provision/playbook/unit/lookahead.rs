//! Loops whose items are sent before the earlier ones have run.

use super::harness::{Site, remote};
use super::hosts::TestHosts;
use crate::run::{MODULES_WITH_FACTS, RunOptions};
use crate::{Dialect, LoadOptions};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::{Map, Value, json};
use std::fs;
use std::path::Path;

/// A site whose play has one task with these keys. `out` is an empty folder.
fn site_with(task: &str) -> Site {
    let play = format!(
        "\
- hosts: all
  gather_facts: no
  vars:
    out: '{{{{ playbook_dir }}}}/out'
    log: '{{{{ out }}}}/log'
    previous: '{{{{ r.changed | default(false) }}}}'
    lines: \"{{{{ lookup('pipe', 'cat ' ~ log ~ ' 2>/dev/null | wc -l') | int }}}}\"
    checks: [exists]
  handlers: [{{name: handler, debug: {{msg: notified}}}}]
  tasks:
  - {{{task}}}
  - {{debug: {{msg: '{{{{ r | default(0) }}}}'}}}}
"
    );
    let files = [
        ("site.yml", &*play),
        ("out/.keep", ""),
        ("0.j2", "zero {{ item }}"),
        ("1.j2", "one {% include '0.j2' %}"),
        ("2.j2", "two {{ r.dest | default('') | basename }}"),
    ];
    Site::new(&files)
}

/// The number of calls in each request.
fn requests_with(test_hosts: TestHosts, task: &str) -> Vec<usize> {
    let log = site_with(task).run_on("a\n", remote(), &test_hosts);
    assert_eq!(log.recap.0["a"].failed, 0, "{task}: {:?}", log.reports);
    test_hosts.requests.into_inner().unwrap()
}

fn requests(task: &str) -> Vec<usize> {
    requests_with(TestHosts::default(), task)
}

#[test]
fn independent_items_share_one_round_trip() {
    let task =
        "file: {path: '{{ out }}/{{ item }}', state: directory}, loop: '{{ range(200) | list }}'";
    assert_eq!(requests(task), [200]);
    for (task, expected) in [
        ("ping: {}, when: item != 1", 2),
        ("ping: {}, register: r, changed_when: r.ping | length > item, failed_when: false", 3),
        ("ping: {}, notify: handler, no_log: true, ignore_errors: true", 3),
        ("copy: {src: '{{ item }}.j2', dest: '{{ out }}/{{ item }}'}", 3),
        ("template: {src: '{{ item }}.j2', dest: '{{ out }}/{{ item }}'}", 3),
    ] {
        assert_eq!(requests(&format!("{task}, loop: [0, 1, 2]")), [expected], "{task}");
    }
}

#[test]
fn items_that_may_depend_on_earlier_ones_wait_for_them() {
    for task in [
        "ping: {data: '{{ previous }}'}, register: r",
        "ping: {}, register: r, when: r is undefined or r.ping == 'pong'",
        "ping: {data: \"{{ 'r' in vars.keys() }}\"}, register: r",
        "ping: {data: \"{{ q('varnames', '^r$') | length }}\"}, register: r",
        "template: {src: 2.j2, dest: '{{ out }}/{{ item }}'}, register: r",
        "ping: {data: '{{ lines }}'}",
        "ping: {data: '{{ now() }}'}",
        "ping: {}, changed_when: lines > 0",
        "ping: {}, failed_when: log is exists",
        "ping: {}, ignore_errors: '{{ lines > 0 }}'",
        "ping: {}, until: true",
        "ping: {}, loop_control: {pause: 0}",
        "ping: {}, loop_control: {break_when: false}",
        "ping: {}, remote_user: 'user{{ item }}'",
        "getent: {database: passwd, key: root}",
    ] {
        assert_eq!(requests(&format!("{task}, loop: [0, 1, 2]")), [1, 1, 1], "{task}");
    }
}

#[test]
fn requests_are_limited_in_items_and_bytes() {
    assert_eq!(requests("ping: {}, loop: '{{ range(600) | list }}'"), [256, 256, 88]);
    let task = "ping: {data: \"{{ 'x' * item }}\"}, loop: [400000, 400000, 400000, 1100000, 1, 1]";
    assert_eq!(requests(task), [2, 1, 1, 2]);
    // After each stop of the host, one item makes its own call.
    let slow = TestHosts { calls_per_request: Some(1), ..TestHosts::default() };
    let sizes = requests_with(slow, "ping: {}, loop: '{{ range(100) | list }}'");
    assert_eq!(sizes[..5], [100, 1, 8, 1, 8]);
}

#[test]
fn all_modules_with_facts_are_known() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../modules/modules");
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let has_facts = |file: &Path| fs::read_to_string(file).unwrap().contains("\"ansible_facts\"");
    let files: Vec<_> = files.filter(|file| file.is_file() && has_facts(file)).collect();
    assert!(!files.is_empty());
    for file in files {
        let name = file.file_stem().unwrap().to_str().unwrap();
        assert!(MODULES_WITH_FACTS.contains(&name), "add {name} to MODULES_WITH_FACTS");
    }
}

const MODULES: &[&str] = &[
    "shell: 'echo {{ item }} >>{{ log }}; exit {{ item % 2 }}'",
    "shell: 'echo {{ item }} {{ previous }} >>{{ log }}'",
    "shell: 'echo {{ lines if item == 2 else item }} >>{{ log }}'",
    "lineinfile: {path: '{{ log }}', line: '{{ item }}', create: true}",
    "lineinfile: {path: '{{ log }}', line: '{{ 6 // item }}', create: true}",
    "copy: {content: '{{ item }}', dest: '{{ log }}'}",
    "copy: {src: '{{ [\"0.j2\", \"1.j2\", log, log][item] }}', dest: '{{ log }}{{ \"\" if item < 2 else item }}'}",
    "template: {src: '{{ item }}.j2', dest: '{{ out }}/{{ item }}'}",
    "ping: {data: '{{ \"last\" if item == 3 else item }}'}",
    "getent: {database: passwd, key: '{{ \"root\" if getent_passwd is undefined else \"none\" }}'}",
];

/// Each list has alternatives for one keyword.
const KEYWORDS: &[&[&str]] = &[
    &["register: r"],
    &["when: item != 1", "when: not previous", "when: lines < 2", "when: 4 // item > 1"],
    &[
        "changed_when: item > 1",
        "changed_when: lines > 1",
        "changed_when: r.rc | default(0) == 0",
        // The text does not show this request.
        "changed_when: \"[playbook_dir ~ item] | select(checks[0]) | list == []\"",
    ],
    &["failed_when: item == 2", "failed_when: false", "failed_when: missing"],
    &["ignore_errors: true", "ignore_errors: '{{ item == 1 }}'"],
    &["no_log: true", "no_log: '{{ item == 2 }}'"],
    &["notify: handler", "notify: '{{ [\"handler\"] if item > 1 else [] }}'"],
    &["check_mode: '{{ item == 1 }}'"],
    &["environment: {NUMBER: '{{ item }}'}"],
    &["remote_user: 'user{{ item // 2 }}'"],
    &["delegate_to: '{{ \"localhost\" if item == 2 else inventory_hostname }}'"],
    &[
        "loop_control: {label: '{{ item }} {{ previous }}', index_var: at, extended: true}",
        "loop_control: {break_when: item == 2}",
    ],
];

fn tasks() -> impl Strategy<Value = String> {
    let keywords = subsequence(KEYWORDS, 0..5)
        .prop_flat_map(|keywords| keywords.into_iter().map(select).collect::<Vec<_>>());
    let items = prop::collection::vec(0..4, 1..7);
    (select(MODULES), keywords, items).prop_map(|(module, keywords, items)| {
        [vec![module, &format!("loop: {items:?}")], keywords].concat().join(", ")
    })
}

/// Lets one result end its loop.
fn modify_result(result: &mut Map<String, Value>) {
    if result.get("ping").is_some_and(|data| data == "last") {
        result.insert("unreachable".to_owned(), true.into());
    }
}

/// The reports of a run, the calls that its host has run, and the files that they have written.
fn events(site: &Site, host: &str, options: &RunOptions, test_hosts: TestHosts) -> Value {
    let out = site.path("out");
    fs::remove_dir_all(&out).unwrap();
    fs::create_dir(&out).unwrap();
    let test_hosts = TestHosts { modify_result: Some(modify_result), ..test_hosts };
    let mut reports = json!(site.run_on(host, options.clone(), &test_hosts).reports);
    remove_times(&mut reports);
    if reports.to_string().contains("\"notified\"") {
        let pending = test_hosts.handlers_during_calls.lock().unwrap();
        assert!(pending.iter().all(|names| names == &["handler"]), "Ctrl-C would name {pending:?}");
    }
    let files =
        ["log", "log2", "log3", "0", "1", "2"].map(|name| fs::read_to_string(out.join(name)).ok());
    let targets = format!("{:?}", test_hosts.targets.lock().unwrap());
    json!([reports, test_hosts.received.into_inner().unwrap(), targets, files])
}

fn remove_times(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_times),
        Value::Object(fields) => {
            fields.retain(|name, _| !["start", "end", "delta"].contains(&name.as_str()));
            fields.values_mut().for_each(remove_times);
        }
        _ => {}
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn items_that_are_sent_early_give_the_same_events(
        task in tasks(),
        (check, diff, is_legacy) in (prop::bool::weighted(0.2), any::<bool>(), prop::bool::weighted(0.2)),
        host in prop_oneof![15 => Just("a\n"), 1 => Just("lost\n")],
        calls_per_request in prop::option::weighted(0.3, 0..3_usize),
    ) {
        let site = site_with(&task);
        let load = LoadOptions { dialect: is_legacy.then_some(Dialect::Legacy), ..LoadOptions::default() };
        let options = RunOptions { check, diff, load, ..remote() };
        let plain = TestHosts { has_no_lookahead: true, ..TestHosts::default() };
        let early = TestHosts { calls_per_request, ..TestHosts::default() };
        prop_assert_eq!(events(&site, host, &options, plain), events(&site, host, &options, early));
    }
}
