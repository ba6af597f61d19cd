//! Runs random plays with mesoform and with Ansible. Compares the order and results of tasks and
//! handlers, blocks with `rescue` and `always`, registered results, and the recap.

use super::ansible::{AnsibleLog, Line, Version, is_long_run, lines_of};
use super::harness::Site;
use crate::LoadOptions;
use crate::run::RunOptions;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::Path;

/// The number of plays in a run. Each play has two hosts of its own.
const PLAYS: usize = 20;

const HANDLERS: [&str; 2] = ["one", "two"];

struct Generator {
    state: u64,
    /// The plays use only features that this version has, and for which mesoform behaves like this
    /// version.
    version: Version,
    /// The number of tasks in the current play.
    tasks: usize,
}

impl Generator {
    /// A random number below `limit` (SplitMix64).
    fn below(&mut self, limit: usize) -> usize {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % limit as u64) as usize
    }

    /// A play whose last task writes the results of the other tasks to a file in the folder `out`.
    fn play(&mut self, number: usize, out: &Path) -> Value {
        self.tasks = 0;
        let tasks = self.steps(0);
        let result = |task: usize| (format!("r{task}"), json!(self.fields(&format!("r{task}"))));
        let mut values: Map<String, Value> = (1..=self.tasks).map(result).collect();
        values.insert("seen".to_owned(), json!("{{ seen | default([]) }}"));
        let dest = format!("{}/{{{{ inventory_hostname }}}}", out.display());
        let file = json!({ "dest": dest, "content": "{{ values | to_nice_json }}" });
        let write = json!({ "name": "write", "copy": file });
        let tasks = match self.version {
            Version::V1_9 => [tasks, vec![write]].concat(),
            _ => vec![json!({ "block": tasks, "always": [write] })],
        };
        let handler =
            |name: &str| json!({ "name": name, "debug": { "msg": "{{ seen | default([]) }}" } });
        json!({
            "hosts": format!("h{number}a:h{number}b"),
            "gather_facts": false,
            "vars": { "values": values },
            "tasks": tasks,
            "handlers": HANDLERS.map(handler),
        })
    }

    /// The template for the fields of a registered result that are compared.
    fn fields(&self, result: &str) -> String {
        let fields = match self.version {
            Version::Current => ["failed", "changed", "skipped", "msg"]
                .map(|name| format!("{result}.{name} | default('none')"))
                .join(", "),
            // mesoform returns the result fields of current Ansible in both dialects, so compare
            // the outcomes of Jinja2 tests such as `failed` instead of the fields.
            _ => {
                ["failed", "changed", "skipped"].map(|test| format!("{result} | {test}")).join(", ")
            }
        };
        format!("{{{{ [{fields}] if {result} is defined else 'none' }}}}")
    }

    fn steps(&mut self, depth: usize) -> Vec<Value> {
        let count = 1 + self.below(4);
        (0..count).map(|_| self.step(depth)).collect()
    }

    /// A task or a block.
    fn step(&mut self, depth: usize) -> Value {
        let number = self.below(4);
        let is_1_9 = self.version == Version::V1_9;
        let max_depth = match self.version {
            Version::V1_9 => 0,
            // Ansible 2.7 can lose a failure in more deeply nested blocks.
            Version::V2_7 => 1,
            Version::Current => 2,
        };
        let kinds = if depth < max_depth { 7 } else { 5 };
        let mut task = match self.below(kinds) {
            0 => json!({ "debug": { "msg": "{{ seen | default([]) | length }}" } }),
            1 => {
                // In Ansible 1.9, a loop item does not see the facts that earlier items have set.
                let seen =
                    if is_1_9 { "{{ [item] }}" } else { "{{ seen | default([]) + [item] }}" };
                // In old versions, the result of a loop whose items are all skipped has no `skipped`.
                let number = if self.version == Version::Current { number } else { number % 3 };
                json!({ "set_fact": { "seen": seen }, "with_items": [1, 2, 3], "when": format!("item > {number}") })
            }
            2 => {
                let handler = HANDLERS[number % 2];
                json!({ "command": "true", "changed_when": format!("{number} > 1"), "notify": handler })
            }
            // Omit `notify`: unlike mesoform, Ansible 1.9 runs the handlers of an ignored failure.
            3 if is_1_9 => json!({ "command": "false", "ignore_errors": true }),
            3 => json!({ "command": "false", "ignore_errors": true, "notify": "one" }),
            // Only one host fails, since no further play would run if all hosts failed.
            4 => json!({ "fail": { "msg": "x" }, "when": "'a' in inventory_hostname" }),
            _ => {
                let mut block = json!({ "block": self.steps(depth + 1) });
                for part in ["rescue", "always"] {
                    // Ansible 2.7 forgets a failure in `always` after a successful `rescue`.
                    let is_allowed = self.version != Version::V2_7 || block.get("rescue").is_none();
                    if self.below(2) == 1 && is_allowed {
                        block[part] = self.steps(depth + 1).into();
                    }
                }
                return block;
            }
        };
        self.tasks += 1;
        task["name"] = format!("task {}", self.tasks).into();
        task["register"] = format!("r{}", self.tasks).into();
        task
    }
}

/// What happened on a host: the results of its tasks, the file that it has written, and its line of the recap.
#[derive(Debug, Default, PartialEq)]
struct HostLog {
    lines: Vec<String>,
    written_file: Value,
    recap: Value,
}

/// The logs of a run by host. Removes the files that the hosts have written, since the next run writes them again.
/// `recap` has the task counts of the play recap, by host.
fn take_host_logs(
    lines: Vec<Line>,
    recap: &Value,
    version: Version,
    out: &Path,
) -> BTreeMap<String, HostLog> {
    let mut hosts: BTreeMap<String, HostLog> = BTreeMap::new();
    for (task, host, status) in lines {
        hosts.entry(host).or_default().lines.push(format!("{task}: {status}"));
    }
    for (host, log) in &mut hosts {
        let text = std::fs::read_to_string(out.join(host)).unwrap_or_default();
        log.written_file = serde_json::from_str(&text).unwrap_or_default();
        let counts = &recap[host];
        log.recap = match version {
            Version::Current => counts.clone(),
            // Old versions count ignored and rescued failures in other ways.
            _ => json!([counts["changed"], counts["unreachable"]]),
        };
        drop(std::fs::remove_file(out.join(host)));
    }
    hosts
}

/// Ansible takes a minute, so these tests run only if `MESOFORM_LONG` is set. Set `MESOFORM_SEED`
/// to reproduce a run.
fn compare_with(version: Version) {
    let Some(ansible) = is_long_run().then(|| version.install()).flatten() else { return };
    let seed = std::env::var("MESOFORM_SEED").ok().and_then(|seed| seed.parse().ok());
    let seed = seed.unwrap_or_else(rand::random::<u64>);
    let out = tempfile::tempdir().unwrap();
    let mut generator = Generator { state: seed, version, tasks: 0 };
    let plays: Vec<Value> = (0..PLAYS).map(|play| generator.play(play, out.path())).collect();
    let site = Site::new(&[("site.yml", &json!(plays).to_string())]);
    let hosts: String = (0..PLAYS).map(|play| format!("h{play}a\nh{play}b\n")).collect();

    let load = LoadOptions { dialect: Some(version.dialect()), ..LoadOptions::default() };
    let log = site.run_with(&hosts, RunOptions { load, ..RunOptions::default() }).normalized();
    let ours = take_host_logs(lines_of(&log), &json!(log.recap.0), version, out.path());
    let AnsibleLog { mut lines, recap } = ansible.run(&site, &hosts, &[]);
    if version == Version::V2_7 {
        // Only Ansible 2.7 runs the handlers of a host that has failed in a block with `always`.
        let has_failed = |host: &str| log.recap.0[host].failed > 0;
        lines.retain(|(task, host, _)| !(HANDLERS.contains(&task.as_str()) && has_failed(host)));
    }
    let theirs = take_host_logs(lines, &recap, version, out.path());
    for (number, play) in plays.iter().enumerate() {
        for host in [format!("h{number}a"), format!("h{number}b")] {
            let (ours, theirs) = (ours.get(&host), theirs.get(&host));
            assert_eq!(
                ours, theirs,
                "MESOFORM_SEED={seed}, {host}, Ansible on the right: {play:#}"
            );
        }
    }
}

#[test]
#[ignore = "needs ansible"]
fn random_plays_run_as_in_ansible() {
    compare_with(Version::Current);
}

#[test]
#[ignore = "needs ansible"]
fn random_plays_run_as_in_ansible_2_7() {
    compare_with(Version::V2_7);
}

#[test]
#[ignore = "needs ansible"]
fn random_plays_run_as_in_ansible_1_9() {
    compare_with(Version::V1_9);
}
