//! Checks the rules that must hold when a step has ended.

use crate::clients::Clients;
use crate::look::Look;
use crate::model::Model;
use crate::rule::{Rule, Violation};
use crate::site::Site;
use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// After a command has ended, the cluster has this long to finish its work.
pub const SETTLING_TIME: Duration = Duration::from_secs(60);
/// A version that crashes has no container between its attempts, so one look is not enough.
const STABLE_LOOKS: usize = 3;
const PAUSE: Duration = Duration::from_secs(1);

pub struct Judge<'a> {
    pub site: &'a Site<'a>,
    pub project: &'a str,
    pub clients: &'a Clients<'a>,
}

impl Judge<'_> {
    /// Waits until the project looks like one of the models, and returns that one.
    pub fn expect_one_of(
        &self,
        models: &[Model],
        rule: Rule,
        limit: Duration,
    ) -> Result<Model, Violation> {
        self.expect(|| models.to_vec(), rule, limit)
    }

    /// Like [`Self::expect_one_of`], but computes the models again before each look, since a release may still run.
    pub fn expect(
        &self,
        models: impl Fn() -> Vec<Model>,
        rule: Rule,
        limit: Duration,
    ) -> Result<Model, Violation> {
        self.retry(rule, limit, || {
            let models = models();
            let expected = |model| Look::expected_from_outside(Some(model), self.project);
            let model = &models[self.stable_match(&Vec::from_iter(models.iter().map(expected)))?];
            let differences = Look::from_commands(self.site, self.project, model)
                .differences(&Look::expected_from_commands(model));
            if differences.is_empty() { Ok(model.clone()) } else { Err(differences) }
        })
    }

    pub fn expect_removed(&self) -> Result<(), Violation> {
        let expected = [Look::expected_from_outside(None, self.project)];
        self.retry(Rule::FileDecides, SETTLING_TIME, || self.stable_match(&expected).map(drop))
    }

    pub fn expect_confirmed_rows(&self) -> Result<(), Violation> {
        self.expect_rows(&self.clients.confirmed_rows(), Rule::ConfirmedDataStays)
    }

    pub fn expect_rows(&self, confirmed: &BTreeSet<usize>, rule: Rule) -> Result<(), Violation> {
        let db = format!("{}/db", self.project);
        let stored: BTreeSet<usize> = self.retry(rule, SETTLING_TIME, || {
            let read = self.site.mesoform(&["app", "exec", &db, "--", "cat", "/data/rows"]);
            if !read.success() {
                return Err(format!("the rows cannot be read\n{read}"));
            }
            Ok(read.stdout.lines().filter_map(|row| row.parse().ok()).collect())
        })?;
        let lost = confirmed - &stored;
        if !lost.is_empty() {
            return Err(rule.broken(format!("confirmed rows are lost: {lost:?}")));
        }
        Ok(())
    }

    /// Observes the project several times. If it matches the same entry of `expected` each time, returns the index of
    /// that entry. Otherwise, returns the lines that differ.
    fn stable_match(&self, expected: &[Look]) -> Result<usize, String> {
        let look = Look::from_outside(self.site, self.project);
        let index = expected.iter().position(|candidate| *candidate == look);
        let index = index.ok_or_else(|| look.differences(&expected[0]))?;
        for _ in 1..STABLE_LOOKS {
            sleep(PAUSE);
            let later = Look::from_outside(self.site, self.project);
            if later != look {
                return Err(later.differences(&look));
            }
        }
        Ok(index)
    }

    /// Gives up when `limit` has passed without an event of a host. The error of `attempt` is the evidence.
    pub fn retry<T>(
        &self,
        rule: Rule,
        limit: Duration,
        mut attempt: impl FnMut() -> Result<T, String>,
    ) -> Result<T, Violation> {
        let mut since = Instant::now();
        loop {
            let began = Instant::now();
            let evidence = match attempt() {
                Ok(result) => return Ok(result),
                Err(evidence) => evidence,
            };
            if self.site.was_disturbed_since(began) {
                since = Instant::now();
            } else if began.duration_since(since) > limit {
                return Err(rule.broken(evidence));
            }
            sleep(PAUSE);
        }
    }
}
