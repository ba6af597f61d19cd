//! Counts the verdicts, and shows the shortest examples of each subject.

use super::generator::Case;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// We give the value of the newest Ansible.
    Same,
    BothRefuse,
    /// The newest Ansible refuses, and we give the value of an older one.
    AsOlder,
    /// A line of `differences.txt` matches.
    Listed,
    /// A filter or test is not built in, at least for this input: a play runs the original.
    InPython,
    /// Ansible has a value, and we have an error.
    Refused,
    /// We have a value that no version of Ansible has.
    Different,
}

#[derive(Default)]
pub struct Report {
    counts: BTreeMap<Verdict, usize>,
    /// The flag sorts nested cases last, since their cause may be another subject.
    examples: BTreeMap<(Verdict, String), Vec<(bool, String)>>,
}

impl Report {
    pub fn add(&mut self, verdict: Verdict, case: &Case, line: String) {
        *self.counts.entry(verdict).or_default() += 1;
        if verdict >= Verdict::Refused {
            self.examples
                .entry((verdict, case.subject.clone()))
                .or_default()
                .push((case.is_nested, line));
        }
    }

    pub fn count(&self, verdict: Verdict) -> usize {
        self.counts.get(&verdict).copied().unwrap_or(0)
    }

    /// How many of Ansible's values we give, in percent.
    pub fn share(&self) -> f64 {
        let all = [Verdict::Same, Verdict::Refused, Verdict::Different]
            .map(|verdict| self.count(verdict));
        100.0 * all[0] as f64 / all.iter().sum::<usize>() as f64
    }

    #[allow(clippy::print_stdout, reason = "the output of a test")]
    pub fn print(&mut self, limit: usize) {
        for ((verdict, subject), examples) in &mut self.examples {
            println!("{verdict:?}: {subject} ({})", examples.len());
            examples.sort_by_key(|(is_nested, line)| (*is_nested, line.len()));
            examples.iter().take(limit).for_each(|(_, line)| println!("    {line:.900}"));
        }
        let total: usize = self.counts.values().sum();
        println!("{total} templates, {:.2} % of Ansible's values: {:?}", self.share(), self.counts);
    }
}
