//! Compares this crate with Ansible on random variable values and random group hierarchies.

use super::ansible::Ansible;
use super::{assert_same_lines, load};
use mesoform_inventory::Value;
use std::fmt::Write as _;

/// Thousands of random values from parts of literals, as host and as group variables.
#[test]
#[ignore = "needs ansible"]
fn random_values_have_same_types_as_in_ansible() {
    const COUNT: usize = 3000;
    let Some(ansible) = Ansible::find() else { return };
    let mut random = Random(20_240_601);
    let mut text = String::new();
    for index in 0..COUNT {
        let value = random.value();
        writeln!(text, "h{index} v='{}'", value.replace('\'', r"'\''")).unwrap();
    }
    text.push_str("[one]\none\n[one:vars]\n");
    for index in 0..COUNT {
        writeln!(text, "v{index} = {}", random.value()).unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("random.ini");
    std::fs::write(&path, text).unwrap();
    let source = path.to_str().unwrap();
    let ours: Value = serde_json::from_str(&load(source, &[]).list_json()).unwrap();
    let theirs = ansible.inventories(&[vec!["-i", source, "--list"]]).remove(0);
    let theirs = theirs.replace(": Infinity", ": \"Infinity\"");
    let theirs: Value = serde_json::from_str(&theirs).unwrap();
    let vars = |of: &Value, host: &str| of["_meta"]["hostvars"][host].as_object().unwrap().clone();
    let hosts = (0..COUNT).map(|index| format!("h{index}")).chain(["one".to_owned()]);
    for host in hosts {
        let theirs = vars(&theirs, &host);
        for (name, value) in vars(&ours, &host) {
            // JSON has no infinity, so this crate keeps the text.
            if theirs.get(&name) != Some(&Value::from("Infinity")) {
                assert_eq!(Some(&value), theirs.get(&name), "{host} {name}");
            }
        }
    }
}

/// Nested groups in random order, with variables that override each other.
#[test]
#[ignore = "needs ansible"]
fn random_groups_match_ansible() {
    const COUNT: usize = 12;
    let Some(ansible) = Ansible::find() else { return };
    let folder = tempfile::tempdir().unwrap();
    let mut random = Random(7);
    let texts: Vec<String> = (0..COUNT).map(|_| random.inventory()).collect();
    let sources: Vec<String> = (0..COUNT)
        .map(|index| folder.path().join(format!("{index}.ini")).to_str().unwrap().to_owned())
        .collect();
    for (source, text) in sources.iter().zip(&texts) {
        std::fs::write(source, text).unwrap();
    }
    let arguments: Vec<_> = sources.iter().map(|source| vec!["-i", source, "--list"]).collect();
    for ((source, text), theirs) in sources.iter().zip(texts).zip(ansible.inventories(&arguments)) {
        let ours = load(source, &[]).list_json();
        assert_same_lines(&ours, &theirs, &format!("{source}:\n{text}"));
    }
    // Let Ansible convert some of the inventories to YAML, and compare those files as well.
    let sources = &sources[..COUNT / 4];
    let arguments: Vec<_> =
        sources.iter().map(|source| vec!["-i", source, "--list", "--yaml", "--export"]).collect();
    let sources: Vec<String> =
        sources.iter().map(|source| source.replace(".ini", ".yml")).collect();
    for (source, text) in sources.iter().zip(ansible.inventories(&arguments)) {
        std::fs::write(source, text).unwrap();
    }
    let arguments: Vec<_> = sources.iter().map(|source| vec!["-i", source, "--list"]).collect();
    for (source, theirs) in sources.iter().zip(ansible.inventories(&arguments)) {
        let ours = load(source, &[]).list_json();
        assert_same_lines(
            &ours,
            &theirs,
            &format!("{source}:\n{}", std::fs::read_to_string(source).unwrap()),
        );
    }
}

/// A random number generator with a fixed seed, so that all runs test the same values.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % end
    }

    /// An inventory with twelve groups, whose sections are in random order. A group can contain
    /// only groups with a higher number.
    fn inventory(&mut self) -> String {
        let mut sections = Vec::new();
        for group in 0..12 {
            let mut hosts = format!("[g{group}]\n");
            for _ in 0..self.below(4) {
                let (host, value) = (self.below(15), self.below(100));
                writeln!(hosts, "h{host} line={value}").unwrap();
            }
            sections.push(hosts);
            if group < 11 && self.below(2) == 0 {
                let mut children = format!("[g{group}:children]\n");
                for _ in 0..=self.below(3) {
                    writeln!(children, "g{}", group + 1 + self.below(11 - group)).unwrap();
                }
                sections.push(children);
            }
            let mut vars = format!("[g{group}:vars]\nwho=g{group}\nx{}={group}\n", self.below(3));
            if self.below(4) == 0 {
                writeln!(vars, "ansible_group_priority={}", self.below(5)).unwrap();
            }
            sections.push(vars);
        }
        sections.push("[all:vars]\nwho=all\nx0=all\n".to_owned());
        sections.push("[ungrouped]\nh1\nh99\n".to_owned());
        for last in (1..sections.len()).rev() {
            let other = self.below(last + 1);
            sections.swap(last, other);
        }
        format!("h0\nh50 line=top\n{}", sections.concat())
    }

    fn value(&mut self) -> String {
        const PIECES: &[&str] = &[
            "1", "0", "07", "1.5", ".5", "2.", "1e3", "1_0", "0x1F", "0b1", "-", "+", "'a'",
            "\"b\"", "''", "r'\\d'", "u'd'", "'\\x41'", "'\\q'", "True", "False", "None", "true",
            "yes", "[", "]", "(", ")", "{", "}", ",", ", ", ":", " ", "#", "=", "x", "[1]", "(1,)",
            "{'k': 1}", "{1: 2}", "()", "[]", "{}", "a b", "ü",
        ];
        let count = 1 + self.below(5);
        (0..count).map(|_| PIECES[self.below(PIECES.len())]).collect()
    }
}
