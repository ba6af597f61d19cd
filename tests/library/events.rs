//! Parses the output of `--output json`.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::run::Run;

/// Changes by host.
pub type Changes = BTreeMap<String, BTreeSet<String>>;

impl Run {
    /// The objects in standard output, one per line.
    #[track_caller]
    pub fn events(&self) -> Vec<Value> {
        let object = |line: &str| {
            let value: Option<Value> = serde_json::from_str(line).ok().filter(Value::is_object);
            value.unwrap_or_else(|| panic!("no object: {line}\n{self}"))
        };
        self.stdout.lines().map(object).collect()
    }

    /// The last event with this name.
    #[track_caller]
    pub fn event(&self, name: &str) -> Value {
        let found = self.events().into_iter().rfind(|event| event["event"] == name);
        found.unwrap_or_else(|| panic!("no event {name:?}\n{self}"))
    }

    /// The reported changes. Checks that none is reported twice and that the total is right.
    #[track_caller]
    pub fn changes(&self) -> Changes {
        let mut changes = Changes::new();
        let events = self.events();
        for event in events.iter().filter(|event| event["event"] == "change") {
            let field = |name: &str| event[name].as_str().unwrap().to_owned();
            let (host, change) = (field("host"), field("change"));
            let is_new = changes.entry(host.clone()).or_default().insert(change.clone());
            assert!(is_new, "reported twice: {host}: {change}\n{self}");
        }
        let total: usize = changes.values().map(BTreeSet::len).sum();
        assert_eq!(self.event("summary")["changed"], total, "{changes:#?}\n{self}");
        changes
    }
}
