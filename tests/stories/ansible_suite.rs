//! The targets of Ansible's own integration suite pass, and the facts are those of Ansible's `setup`.
//! `tests/oracles/ansible_suite/differences` lists what differs, with the reasons.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use mesoform_tests::{Host, Rig};
use serde_json::Value;

const TARGETS: &str = include_str!("../oracles/ansible_suite/targets");
const DIFFERENCES: &str = include_str!("../oracles/ansible_suite/differences");
/// The name that selects the comparison of the facts, and begins the places of its differences.
const FACTS: &str = "facts";

#[test]
fn ansible_suite_long() {
    let Some(rig) = Rig::new("ansible_suite") else { return };
    let host = rig.ansible_suite_host("h1");
    assert_eq!(host.run("ip route show default; ip -6 route show default").text(), "");
    let selection = std::env::var("MESOFORM_TARGETS").ok();
    let is_selected = |name: &str| {
        selection.as_ref().is_none_or(|names| names.split(',').any(|selected| selected == name))
    };

    let mut results = Results::default();
    // The targets change the host, so its facts come first.
    if is_selected(FACTS) {
        compare_facts(&host, &mut results.differences);
    }
    let fact_count = results.differences.len();
    let targets = content_lines(TARGETS).filter_map(|line| line.split(' ').next());
    for target in targets.filter(|target| is_selected(target)) {
        let output = host.run(&format!("nice /suite/run {target} mesoform play")).stdout;
        fs::write(rig.dir().join(format!("{target}.log")), &output).unwrap();
        let list = host.root().join(format!("suite/integration/targets/{target}/assertions"));
        results.add(&output, &fs::read_to_string(list).unwrap());
    }
    let passed = results.passed.iter().filter(|place| !results.differences.contains_key(*place));
    let passed = passed.count();
    let total = passed + results.differences.len() - fact_count;
    let share = 100.0 * passed as f64 / total.max(1) as f64;
    rig.log(&format!("{passed} of {total} assertions hold ({share:.1} %)"));

    let listed = content_lines(DIFFERENCES).flat_map(str::split_whitespace);
    let listed: Vec<&str> =
        listed.filter(|entry| entry.split('/').next().is_some_and(is_selected)).collect();
    let mut problems = Vec::new();
    for (place, output) in &results.differences {
        if !listed.iter().any(|entry| covers(entry, place)) {
            problems.push(format!("{place} differs: {output:.400}"));
        }
    }
    // Facts such as the free memory differ only sometimes.
    for entry in listed.iter().filter(|entry| !entry.starts_with(&format!("{FACTS}/"))) {
        if !results.differences.keys().any(|place| covers(entry, place)) {
            problems.push(format!("{entry} is listed, but does not differ"));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn content_lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Whether an entry of the list of differences names this place, or the file or fact that contains it. A
/// part of an entry can be `*`, or have alternatives with commas.
fn covers(entry: &str, place: &str) -> bool {
    let (mut expected, mut found) = (entry.split(['/', ':']), place.split(['/', ':']));
    expected.all(|part| {
        found.next().is_some_and(|other| part == "*" || part.split(',').any(|it| it == other))
    })
}

#[derive(Default)]
struct Results {
    passed: BTreeSet<String>,
    /// The places of the failed assertions and steps, and of the assertions that were not reached, with the output.
    differences: BTreeMap<String, String>,
}

impl Results {
    /// Reads the output of a target. `prepare.py` has put `<<assertion PLACE>>` or `<<step PLACE>>` into the titles.
    fn add(&mut self, output: &str, assertions: &str) {
        let (mut playbook, mut assertion, mut step) = ("", None, None);
        let (mut seen, mut stopped) = (BTreeSet::new(), Vec::new());
        for line in output.lines() {
            if let Some(file) = marker(line, "playbook") {
                (playbook, assertion, step) = (file, None, None);
            } else if marker(line, "exit").is_some_and(|code| code != "0") {
                stopped.push(playbook);
            } else if ["TASK [", "RUNNING HANDLER", "PLAY "].iter().any(|it| line.starts_with(it)) {
                (assertion, step) = (marker(line, "assertion"), marker(line, "step"));
                seen.extend(assertion);
            } else if line.starts_with("fatal:") || line.starts_with("failed:") {
                let place = assertion.or(step).map(str::to_owned);
                self.differences.extend(place.map(|place| (place, line.to_owned())));
            } else if line.starts_with("ok:") || line.starts_with("changed:") {
                self.passed.extend(assertion.map(str::to_owned));
            }
        }
        // A playbook that stops loses its own assertions, or those of the whole target if it has none.
        for playbook in stopped {
            let has_own = assertions.lines().any(|place| covers(playbook, place));
            let all = assertions.lines().filter(|place| !has_own || covers(playbook, place));
            let mut lost: Vec<&str> = all.filter(|place| !seen.contains(place)).collect();
            if lost.is_empty() {
                lost.push(playbook);
            }
            for place in lost {
                self.differences.insert(place.to_owned(), format!("{playbook} has stopped"));
            }
        }
    }
}

/// The text of `<<KIND text>>` in a line.
fn marker<'a>(line: &'a str, kind: &str) -> Option<&'a str> {
    Some(line.split_once(&format!("<<{kind} "))?.1.split_once(">>")?.0)
}

fn compare_facts(host: &Host, differences: &mut BTreeMap<String, String>) {
    let facts = |program: &str| {
        let playbook = "[{hosts: localhost, tasks: [copy: {dest: /tmp/facts, content: '{{ ansible_facts | to_json }}'}]}]";
        fs::write(host.root().join("suite/facts.yml"), playbook).unwrap();
        let play =
            format!("cd /suite && PYTHONPATH=/suite/python {program} facts.yml </dev/null >&2");
        let output = host.run(&format!("{play} && cat /tmp/facts")).expect_success();
        serde_json::from_str::<Value>(&output.stdout).unwrap()
    };
    compare(FACTS, &facts("python3 -m ansible playbook"), &facts("mesoform play"), differences);
}

fn compare(place: &str, ansible: &Value, ours: &Value, differences: &mut BTreeMap<String, String>) {
    match (ansible, ours) {
        (Value::Object(left), Value::Object(right)) => {
            for name in left.keys().chain(right.keys()).collect::<BTreeSet<_>>() {
                let place = format!("{place}/{name}");
                match (left.get(name), right.get(name)) {
                    (Some(left), Some(right)) => compare(&place, left, right, differences),
                    sides => drop(differences.insert(place, format!("only one has it: {sides:?}"))),
                }
            }
        }
        // Ansible takes some lists from sets, whose order changes.
        (Value::Array(left), Value::Array(right))
            if left.iter().all(|it| right.contains(it))
                && right.iter().all(|it| left.contains(it)) => {}
        (Value::Array(left), Value::Array(right)) if left.len() == right.len() => {
            for (index, (left, right)) in left.iter().zip(right).enumerate() {
                compare(&format!("{place}/{index}"), left, right, differences);
            }
        }
        _ if ansible == ours => {}
        _ => drop(differences.insert(place.to_owned(), format!("{ours}, in Ansible {ansible}"))),
    }
}
