use crate::error::Result;
use crate::{Argument, Arguments, Module, Outcome, System, facts};

/// Gathers facts about the host.
pub struct Setup;

impl Module for Setup {
    fn names(&self) -> &'static [&'static str] {
        &["setup", "gather_facts"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::list("gather_subset").default("all"),
            Argument::integer("gather_timeout").default("10"),
            Argument::list("filter"),
            Argument::path("fact_path").default("/etc/ansible/facts.d"),
            // Ignored: this is the only fact module, so there is nothing to run in parallel.
            Argument::flag("parallel"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let timeout = arguments.seconds("gather_timeout");
        let words = arguments.list("gather_subset");
        let (subsets, fact_path) =
            (facts::Subsets::parse(&words)?, arguments.required_path("fact_path")?);
        let mut facts = facts::gather(&subsets, &fact_path, timeout, system);
        facts.insert("gather_subset".into(), words.into());
        let filters: Vec<super::find::Glob> =
            arguments.list("filter").iter().map(|glob| super::find::Glob::new(glob)).collect();
        if !filters.is_empty() {
            facts.retain(|name, _| {
                let short = name.trim_start_matches("ansible_");
                filters.iter().any(|filter| filter.is_match(name) || filter.is_match(short))
            });
        }
        Ok(Outcome::new(false).with("ansible_facts", facts))
    }
}
